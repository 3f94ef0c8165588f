/**
 * What was typed for a room, until it is in the room's log. It is stored on the device before it is sent, and is
 * encrypted for the room only then. A room's posts leave in order, so a message never overtakes a `/kick`.
 */
import type { Device } from './device.ts'
import { ChatError, errorText } from './errors.ts'
import { type Patience, persist } from './retry.ts'
import type { Bookmark, Post } from './room.ts'

const PREFIX = 'post '

export interface Waiting extends Post {
  readonly room: string
  /** When it was typed. Orders the posts. */
  readonly timeMs: number
  /** Why it is no longer being sent. */
  readonly failure?: string | undefined
}

export interface OutboxInit {
  readonly device: Device
  readonly patience: Patience
  readonly send: (post: Waiting) => Promise<void>
  readonly onChange: () => void
}

export class Outbox {
  readonly #init: OutboxInit
  #posts = new Map<string, Waiting>()
  /** The posts whose room this session is still opening. They are stored as failed, in case it never does. */
  readonly #held = new Set<string>()
  readonly #outcomes = new Map<string, (isSent: boolean) => void>()
  readonly #sending = new Set<string>()
  #isStarted = false

  constructor(init: OutboxInit) {
    this.#init = init
    this.#read()
  }

  /** Oldest first. */
  get posts(): readonly Waiting[] {
    return [...this.#posts.values()]
      .map((post) =>
        this.#held.has(post.id) && !this.#init.patience.signal.aborted
          ? { ...post, failure: undefined }
          : post,
      )
      .sort((a, b) => a.timeMs - b.timeMs)
  }

  postsIn(room: string): readonly Waiting[] {
    return this.posts.filter((post) => post.room === room)
  }

  start(): void {
    this.#isStarted = true
    this.#changed()
  }

  /** Call this when another tab has changed the store. */
  reload(): void {
    this.#read()
    this.#changed()
  }

  /**
   * Throws if the post cannot be stored, and otherwise resolves with whether it was sent. `after` is a promise while
   * the room is being opened: if that fails, the post must not go to another room of the same name.
   */
  add(what: Pick<Waiting, 'room' | 'kind' | 'text'>, after?: Bookmark | Promise<Bookmark>): Promise<boolean> {
    const id = crypto.randomUUID()
    const post = { ...what, id, timeMs: Math.max(Date.now(), (this.posts.at(-1)?.timeMs ?? 0) + 1) }
    if (after instanceof Promise) {
      this.#put({ ...post, failure: 'Not sent: the room was not open yet' })
      this.#held.add(id)
      void after.then(
        (bookmark) => this.#update(id, { after: bookmark, failure: undefined }),
        (error: unknown) => this.#update(id, { failure: `Not sent: ${errorText(error)}` }),
      )
    } else this.#put({ ...post, after })
    const outcome = new Promise<boolean>((resolve) => this.#outcomes.set(id, resolve))
    this.#changed()
    return outcome
  }

  /** Sends a failed post again. It is bound to `after` unless it has a room already. */
  retry(id: string, after: Bookmark | undefined): void {
    this.#update(id, { after: this.#posts.get(id)?.after ?? after, failure: undefined })
  }

  failAll(failure: string): void {
    for (const post of this.#posts.values())
      if (post.failure === undefined) this.#update(post.id, { failure })
  }

  /** Call this for a post that is in its room, or that has failed and is no longer wanted. */
  remove(id: string): void {
    if (!this.#posts.delete(id)) return
    this.#init.device.cache(PREFIX + id, undefined)
    this.#changed()
  }

  #read(): void {
    const { device } = this.#init
    const posts = device.names(PREFIX).flatMap((id) => device.get<Waiting>(PREFIX + id) ?? [])
    this.#posts = new Map(posts.map((post) => [post.id, post]))
  }

  #put(post: Waiting): void {
    this.#init.device.set(PREFIX + post.id, post)
    this.#posts.set(post.id, post)
  }

  #update(id: string, changes: Pick<Waiting, 'after' | 'failure'>): void {
    const post = this.#posts.get(id)
    this.#held.delete(id)
    if (post === undefined || this.#init.patience.signal.aborted) return
    try {
      this.#put({ ...post, ...changes })
    } catch (error) {
      this.#posts.set(id, { ...post, failure: changes.failure ?? `Not sent: ${errorText(error)}` })
    }
    this.#changed()
  }

  #changed(): void {
    for (const [id, resolve] of this.#outcomes) {
      const post = this.#posts.get(id)
      if (post !== undefined && (post.failure === undefined || this.#held.has(id))) continue
      this.#outcomes.delete(id)
      resolve(post === undefined)
    }
    for (const { room, failure } of this.#posts.values()) {
      if (this.#isStarted && failure === undefined && !this.#sending.has(room)) void this.#drain(room)
    }
    this.#init.onChange()
  }

  #due(room: string): readonly Waiting[] {
    return this.postsIn(room).filter(({ id, failure }) => failure === undefined && !this.#held.has(id))
  }

  async #drain(room: string): Promise<void> {
    const { device, patience } = this.#init
    this.#sending.add(room)
    while (!patience.signal.aborted && this.#due(room).length > 0) {
      try {
        await persist(() => device.exclusively(room, () => this.#sendFirst(room)), patience)
      } catch (error) {
        this.#fail(room, error)
      }
    }
    this.#sending.delete(room)
  }

  async #sendFirst(room: string): Promise<void> {
    const [post] = this.#due(room)
    if (post === undefined) return
    await this.#init.send(post)
    this.remove(post.id)
  }

  /** The later posts fail, too, since their author relied on this one. */
  #fail(room: string, error: unknown): void {
    const [first, ...later] = this.#due(room)
    // Only the room's own verdict follows a look at the log.
    const outcome = error instanceof ChatError ? 'Not sent' : 'It is unknown whether this was sent'
    if (first !== undefined) this.#update(first.id, { failure: `${outcome}: ${errorText(error)}` })
    for (const { id } of later) this.#update(id, { failure: 'Not sent, because an earlier one has failed' })
  }
}

/** The post as its author would type it. */
export function inputOf({ kind, text }: Post): string {
  const commands = { action: `/me ${text}`, invite: `/invite ${text}`, remove: `/kick ${text}` }
  return { ...commands, text, nick: '/nick', goodbye: '/leave', enter: '/join' }[kind]
}
