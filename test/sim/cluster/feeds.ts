/** The followable data of one process: the real histories, as a node would have them. */
import type {
  Cursor,
  Feed,
  KeyChange,
  ReplayEvent,
  RowChange,
  TableRow,
  TopicSubscription,
} from '../../../src/api/index.ts'
import { FeedHistory } from '../../../src/feeds/core/history.ts'
import type { FeedState } from '../../../src/feeds/core/source.ts'
import { KeySource } from '../../../src/feeds/keys/key-feeds.ts'
import { selectionOf } from '../../../src/feeds/rows/row-filter.ts'
import { RowSource, rowState } from '../../../src/feeds/rows/row-source.ts'
import { SchemaCache } from '../../../src/feeds/rows/schema-cache.ts'
import type { KvEntry, KvMachine } from '../../../src/kv/index.ts'
import { DurablePages } from '../../../src/pubsub/durable/durable-pages.ts'
import { DurableSubscription } from '../../../src/pubsub/durable/durable-subscription.ts'
import { parseTopicCursor } from '../../../src/pubsub/durable/topic-cursor.ts'
import { rowEvents, type SqlMachine } from '../../../src/sql/index.ts'

export const FOLLOWED_NAMESPACE = 'followed'
export const FOLLOWED_TOPIC = 'news'
const EVERYTHING = new Uint8Array(0)
const ALL_ROWS = selectionOf({})
/** The log's name in cursors. */
const LOG = '00000001'

export interface SimFeedsComponents {
  readonly kv: KvMachine
  readonly sql: SqlMachine
}

export class SimFeeds {
  readonly #components: SimFeedsComponents
  readonly #keys: FeedHistory<KeyChange>
  readonly #rows: FeedHistory<RowChange>
  readonly #topics: DurablePages
  #applied = 0

  constructor(components: SimFeedsComponents) {
    this.#components = components
    const { kv, sql } = components
    const applied = (): number => this.#applied
    const keys = new KeySource({ kv, appliedIndex: applied }, FOLLOWED_NAMESPACE)
    const rows = new RowSource<RowChange>({ sql, applied, onEnded: () => {} }, FOLLOWED_NAMESPACE, rowEvents)
    this.#keys = new FeedHistory({ source: keys })
    this.#rows = new FeedHistory({ source: rows })
    this.#topics = new DurablePages(kv, { log: LOG })
  }

  /** Call this when entries have been applied. */
  applied(index: number): void {
    this.#applied = Math.max(this.#applied, index)
    this.#keys.applyThrough(index)
    this.#rows.applyThrough(index)
  }

  /** Begins with everything that exists, or continues after a cursor. A read index must have been applied here. */
  followKeys(from: Cursor | undefined): Feed<KvEntry, KeyChange> {
    return this.#keys.subscribe<KvEntry>({
      since: this.#applied,
      from,
      select: ({ changes }) => changes,
      state: () => this.#stateOfKeys(),
    })
  }

  async #stateOfKeys(): Promise<FeedState<KvEntry>> {
    const since = this.#applied
    const { appliedIndex, pages, release } = await this.#components.kv.view(FOLLOWED_NAMESPACE, EVERYTHING)
    return { index: Math.max(appliedIndex, since), pages, release }
  }

  /** The same for rows. */
  followRows(from: Cursor | undefined): Feed<TableRow, RowChange> {
    const components = { sql: this.#components.sql, applied: () => this.#applied }
    return this.#rows.subscribe<TableRow>({
      since: this.#applied,
      from,
      select: ({ changes }) => ALL_ROWS.select(changes),
      state: () => rowState(new SchemaCache(components, FOLLOWED_NAMESPACE), ALL_ROWS),
    })
  }

  /** Begins now, or continues after a cursor. `since`: reports nothing before this index, and everything after it. */
  followTopic(from: Cursor | undefined): {
    readonly since: number
    readonly subscription: TopicSubscription<ReplayEvent>
  } {
    const position = from === undefined ? { index: this.#applied } : parseTopicCursor(from)
    const subscription = new DurableSubscription(this.#topics, silence(), {
      reauthorize: () => undefined,
      catchUp: async () => {},
      name: { namespace: FOLLOWED_NAMESPACE, topic: FOLLOWED_TOPIC },
      from: position,
      liveAt: this.#topics.appliedIndex,
    })
    return { since: position.index, subscription }
  }
}

/** A live topic without events. */
function silence(): TopicSubscription {
  const { promise, resolve } = Promise.withResolvers<readonly []>()
  const close = async (): Promise<void> => resolve([])
  return {
    read: () => promise,
    update: () => {},
    drain: close,
    close,
    [Symbol.asyncDispose]: close,
    [Symbol.asyncIterator]: () => {
      throw new Error('it is only read')
    },
  }
}
