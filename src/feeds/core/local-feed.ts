/** Pull-based streams that a node produces itself. Unread events are dropped when the stream ends. */
import type { Feed, FeedEvent } from '../../api/index.ts'
import { DebrosError, EventStream, type Holder, toError } from '../../base/index.ts'
import { callerMemory } from '../../base/system/index.ts'

/** Smaller events go out without asking for memory. */
const LARGE_BYTES = 64 * 1024
/** A server holds events as text, as bytes, and as a frame. */
const COPIES = 3

export abstract class LocalStream<Event> extends EventStream<Event> {
  #isReading = false
  #end: { readonly error: Error | undefined } | undefined
  readonly #onEnd: (() => void)[] = []

  #ending: AbortController | undefined
  /** Whose memory the stream uses. */
  holder: Holder | undefined
  /** `next` sets this to the size of its events, if they may be large. */
  protected nextBytes = 0

  /** Called before the consumer gets events or an error, see `reauthorize` in `api/access`. An error ends the stream. */
  reauthorize: (() => Promise<void> | undefined) | undefined

  /** Waits for the next events. After an empty result, this method is called again, unless the feed has ended. */
  protected abstract next(): Promise<readonly Event[]>

  /** Releases the feed's resources, and must wake any pending read. Called once, however the feed ends. */
  protected abstract release(): void

  protected get hasEnded(): boolean {
    return this.#end !== undefined
  }

  /** Whether the consumer is waiting for events. */
  get isReading(): boolean {
    return this.#isReading
  }

  /** Aborted when the stream ends. */
  protected get ending(): AbortSignal {
    this.#ending ??= new AbortController()
    if (this.hasEnded) this.#ending.abort()
    return this.#ending.signal
  }

  /** Undoes the last `next`, if its events can be read again. They then take no memory while the stream waits. */
  protected putBack(): boolean {
    return false
  }

  /** Subscribers share their events, but each has them encoded. The server counts that, once it has done it. */
  async #nextWithRoom(): Promise<readonly Event[]> {
    let events = await this.next()
    const bytes = Math.min(COPIES * this.nextBytes, callerMemory.limitBytes)
    this.nextBytes = 0
    if (bytes <= COPIES * LARGE_BYTES || events.length === 0) return events
    const init = { use: 'responses', holder: this.holder } as const
    let room = callerMemory.open(init)
    try {
      if (room.tryResize(bytes)) return events
      if (this.putBack()) events = []
      room = await callerMemory.reserve(bytes, init, this.ending)
      return events.length > 0 ? events : await this.next()
    } finally {
      this.nextBytes = 0
      setImmediate(() => room.release())
    }
  }

  async read(): Promise<readonly Event[]> {
    if (this.#isReading)
      throw new DebrosError('REQUEST_INVALID', 'the previous call of `read` has not returned yet')
    this.#isReading = true
    try {
      while (this.#end === undefined) {
        let events: readonly Event[]
        try {
          events = await this.#nextWithRoom()
        } finally {
          const waiting = this.hasEnded ? undefined : this.reauthorize?.()
          if (waiting !== undefined) await waiting
        }
        if (events.length > 0 && !this.hasEnded) return events
      }
    } catch (error) {
      this.fail(toError(error)) // a no-op if the feed has already ended
    } finally {
      this.#isReading = false
    }
    if (this.#end?.error !== undefined) throw this.#end.error
    return []
  }

  /** Calls the listeners once, however the stream ends. */
  onEnd(...listeners: (() => void)[]): void {
    if (this.#end === undefined) this.#onEnd.push(...listeners)
    else for (const listener of listeners) listener()
  }

  fail(error: Error): void {
    this.#finish(error)
  }

  async close(): Promise<void> {
    this.#finish(undefined)
  }

  #finish(error: Error | undefined): void {
    if (this.#end !== undefined) return
    this.#end = { error }
    this.#ending?.abort()
    this.release()
    for (const listener of this.#onEnd.splice(0)) listener()
  }
}

export abstract class LocalFeed<Item, Change>
  extends LocalStream<FeedEvent<Item, Change>>
  implements Feed<Item, Change> {}
