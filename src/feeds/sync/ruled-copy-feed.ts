/**
 * A copy for a caller whose rules read other tables, or depend on the time. Whatever has changed, a row, a rule, or another
 * table, a reader thread finds the parts of the tables that now differ for the caller. The node only remembers their digests,
 * and no rows.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cursor, FeedEvent } from '../../api/index.ts'
import {
  type CopiedEvent,
  type CopyPiece,
  monotonicMs,
  type TableDigests,
  type TablesRead,
  tablesRead,
} from '../../sql/index.ts'
import { quoteIdentifier } from '../../sql/portable/index.ts'
import { cursorOf, parseCursor } from '../core/cursor.ts'
import type { FeedEntry } from '../core/source.ts'
import { LIVE_QUERY_LIMITS } from '../limits.ts'
import { hasExpired, nextPollMs } from '../rows/polling.ts'
import { CopyFeed, digestsIn, type Messages, resetMessage } from './copy-feed.ts'

const { cheapMs, restFactor } = LIVE_QUERY_LIMITS

export class RuledCopyFeed extends CopyFeed {
  /** The tables that the client's rows depend on. Undefined during a read, so that no change is missed. */
  #reads: TablesRead | undefined
  readonly #digests = new Map<string, TableDigests>()
  #reading: Promise<readonly FeedEvent<never, CopiedEvent>[]> | undefined
  #readMs = 0
  #restsUntilMs = 0

  protected async *messages(): Messages {
    const { request } = this.init
    const { from, have } = request
    if (from !== undefined && have === undefined) {
      yield [resetMessage('what you may read can have changed since then')]
      return
    }
    for (const [name, digests] of digestsIn(request)) this.#digests.set(name, digests)
    await this.open((entry) => (this.#touches(entry) ? entry.changes : []))
    yield* this.#read()
    yield [this.live(this.index)]
    for (;;) {
      const told = await this.#untilChanged()
      if (told !== undefined) {
        yield [this.live(told)]
        continue
      }
      const restMs = this.#restsUntilMs - monotonicMs()
      if (restMs > 0) await sleep(restMs, undefined, { signal: this.signal })
      const before = JSON.stringify([this.device, this.closed])
      let isSame = true
      for await (const messages of this.#read()) {
        isSame = false
        yield messages
      }
      if (!isSame || before !== JSON.stringify([this.device, this.closed])) yield [this.live(this.index)]
    }
  }

  /** Marked as partial, because the caller may be allowed to read more when it comes back, even everything. */
  protected override cursorAt(index: number): Cursor {
    return cursorOf(index, { log: this.init.log, isPartial: true })
  }

  #read(): Messages {
    this.#reads = undefined
    this.#readMs = monotonicMs()
    return this.state(this.#digests, { tell: (piece) => this.#note(piece) })
  }

  #note(piece: CopyPiece): void {
    if (piece.type === 'schema' && piece.ruled !== undefined) {
      const { list, views, rules } = piece.ruled
      const results = [list, views, rules].map((values) => ({ kind: 'rows', values }) as const)
      const names = piece.tables.map(({ name }) => quoteIdentifier(name))
      this.#reads = tablesRead(names.join(), results)
    } else if (piece.type === 'digests') {
      this.#digests.set(piece.table.toLowerCase(), { parts: piece.parts, digests: piece.digests })
    } else if (piece.type === 'end') {
      const { costMs } = piece
      this.#restsUntilMs = costMs > cheapMs ? monotonicMs() + costMs * restFactor : 0
    }
  }

  #touches({ changes, reset }: FeedEntry<CopiedEvent>): boolean {
    const names = this.#reads?.names
    if (reset !== undefined || names === undefined) return true
    return (
      changes.some((change) => change.kind === 'schema' || names.has(change.table.toLowerCase())) ||
      this.deviceIn(changes) !== undefined
    )
  }

  /** Resolves when the rows must be read again, or with a later index up to which nothing has changed. */
  async #untilChanged(): Promise<number | undefined> {
    for (;;) {
      if (hasExpired(this.#reads, this.#readMs)) return undefined
      this.#reading ??= this.news()
      this.#reading.catch(() => {}) // the next call gets the error
      const lookMs = nextPollMs(this.#reads, this.#readMs)
      const look = lookMs === undefined ? [] : [sleep(lookMs, undefined, { ref: false })]
      const events = await Promise.race([this.#reading, ...look])
      if (events === undefined) {
        if (this.#reads?.isSilent === true && this.init.applied() > this.index) return undefined
        continue
      }
      this.#reading = undefined
      const later = events.filter(({ cursor }) => parseCursor(cursor).index > this.index)
      if (later.some(({ type }) => type !== 'live')) return undefined
      const last = later.at(-1)
      if (last !== undefined) return parseCursor(last.cursor).index
    }
  }
}
