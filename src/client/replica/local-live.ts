/** A live query on the local replica, as the app sees it. */
import {
  applyLiveChange,
  changesEvent,
  differenceOf,
  type Feed,
  type FeedEvent,
  type LiveChange,
  liveEvent,
  type RowList,
  type RowValues,
  rowKeyOf,
  stateEvent,
} from '../../api/index.ts'
import { EventStream } from '../../base/index.ts'
import type { LiveUpdate } from './host/live-queries.ts'

/** Emits the same events as `database().live`. */
export interface LocalLive<Row = RowValues> extends Feed<Row, LiveChange<Row>> {
  /** Yields the whole result, initially and after each change. Use either this method or the events. */
  lists(): AsyncIterable<readonly Row[]>
}

type Event<Row> = FeedEvent<Row, LiveChange<Row>>

/** Fetches the next update, or undefined once the signal aborts. The first update from each host thread has all rows. */
type NextUpdate = (signal: AbortSignal) => Promise<LiveUpdate | undefined>

export class LocalLiveRows<Row> extends EventStream<Event<Row>> implements LocalLive<Row> {
  readonly #next: NextUpdate
  readonly #end = new AbortController()
  #rows: Row[] | undefined
  #count = 0

  constructor(next: NextUpdate) {
    super()
    this.#next = next
  }

  protected override get isOver(): boolean {
    return this.#end.signal.aborted
  }

  async read(): Promise<readonly Event<Row>[]> {
    while (!this.isOver) {
      const update = await this.#next(this.#end.signal)
      if (update === undefined || this.isOver) return []
      const events = this.#events(update)
      if (events.length > 0) return events
    }
    return []
  }

  #events({ rows, changes }: LiveUpdate): readonly Event<Row>[] {
    const cursor = `${++this.#count}`
    const known = this.#rows
    if (known === undefined) {
      const all = (rows ?? []) as readonly Row[] // the caller declares the type of the rows
      this.#rows = [...all]
      return [stateEvent(cursor, all, true), liveEvent(cursor)]
    }
    // After a takeover, the new host thread does not know what this subscriber has seen. It sends all rows, so compute
    // the diff here.
    const difference = changes ?? differenceOf(listOf(known), listOf(rows))
    if (difference.length === 0) return []
    for (const change of difference) applyLiveChange(known, change as LiveChange<Row>)
    return [changesEvent(cursor, Date.now(), difference as readonly LiveChange<Row>[])]
  }

  async *lists(): AsyncGenerator<readonly Row[]> {
    try {
      while ((await this.read()).length > 0) yield [...(this.#rows ?? [])]
    } finally {
      await this.close()
    }
  }

  async close(): Promise<void> {
    this.#end.abort()
  }
}

function listOf(rows: readonly unknown[]): RowList {
  const known = rows as readonly RowValues[] // the host thread sends rows in this form
  return {
    rows: known,
    keys: known.map((row) => rowKeyOf(Object.values(row))),
    columns: JSON.stringify(Object.keys(known[0] ?? {})),
  }
}
