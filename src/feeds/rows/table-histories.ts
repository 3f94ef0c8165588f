/** The schema and the row history of each namespace, shared by its subscribers. */
import type { CallOptions, RowChange } from '../../api/index.ts'
import { encodeCommand, limitsOf } from '../../cluster/index.ts'
import { ROW_HISTORY_LIMITS, rowEvents, type SqlMachine, syncedEvents } from '../../sql/index.ts'
import type { FeedSpec, RowFeedAccess } from '../core/feeds.ts'
import { type LeaseComponents, Leases } from '../core/leases.ts'
import type { HistoryReader, Watch } from '../core/subscriber.ts'
import { feedLimit, LIVE_QUERY_LIMITS } from '../limits.ts'
import { type Decode, RowSource } from './row-source.ts'
import { SchemaCache } from './schema-cache.ts'
import type { VisibleChangesInit } from './visible-changes.ts'

const NOTHING = { entriesMax: 0, bytesMax: 0 }

interface TableHistoriesComponents extends LeaseComponents {
  readonly sql: Pick<SqlMachine, 'queryAt' | 'rowHistory'>
}

/** The part of a feed's description that all row feeds share. */
type RowFeedSpec<Change> = Omit<FeedSpec<never, Change>, 'select' | 'state'>

export class TableHistories {
  readonly #components: TableHistoriesComponents
  readonly #schemas = new Map<string, SchemaCache>()
  readonly #leases: Leases
  readonly #rereading = feedLimit(
    LIVE_QUERY_LIMITS.rereadingMax,
    'feeds whose rules make them read tables again',
  )

  constructor(components: TableHistoriesComponents) {
    this.#components = components
    const { feeds, sql } = components
    this.#leases = new Leases(components, {
      what: 'change feeds and live queries',
      method: 'db/follow',
      encode: (namespace) => Buffer.from(namespace),
      decode: (request) => Buffer.from(request).toString(),
      entryOf: (namespace) => encodeCommand({ kind: 'rows-followed', namespace, timeMs: Date.now() }),
      renewMs: ROW_HISTORY_LIMITS.keptMs / 3,
      exists: async (namespace) =>
        (await sql.rowHistory(namespace, Number.MAX_SAFE_INTEGER, NOTHING)).completeSince !== undefined,
      hasSubscribers: (namespace) => historyNames(namespace).some((name) => feeds.hasSubscribers(name)),
      onUnused: (namespace) => void this.#schemas.delete(namespace),
    })
  }

  stop(): void {
    this.#leases.stop()
  }

  schemaOf(namespace: string): SchemaCache {
    const known = this.#schemas.get(namespace)
    if (known !== undefined) return known
    const { feeds, sql } = this.#components
    const schema = new SchemaCache({ sql, applied: () => feeds.appliedIndex }, namespace)
    this.#schemas.set(namespace, schema)
    return schema
  }

  /** Describes the row feed for unrestricted subscribers, who may read everything. */
  changes(namespace: string): RowFeedSpec<RowChange> {
    return this.#spec<RowChange>(historyNames(namespace)[0], namespace, rowEvents)
  }

  /**
   * Returns the feed options for a local replica or a restricted caller. Both read the variant of the row history that
   * preserves exact value types.
   */
  visibleTo(access: RowFeedAccess, options: CallOptions): VisibleChangesInit {
    const { feeds, sql } = this.#components
    const { namespace } = access.resource
    const holder = feeds.holderOf(access, options)
    const spec = { ...this.#spec(historyNames(namespace)[1], namespace, syncedEvents), holder }
    return {
      sql,
      namespace,
      holder,
      caller: access.caller,
      log: feeds.log,
      schema: this.schemaOf(namespace),
      applied: () => feeds.appliedIndex,
      check: () => feeds.authorize(access, options),
      takeQuery: () => this.#rereading.take(holder),
      changes: (watch) => this.subscribe(spec, watch, limitsOf(options)),
    }
  }

  #spec<Change extends { readonly kind: string }>(
    history: string,
    namespace: string,
    decode: Decode<Change>,
  ): RowFeedSpec<Change> {
    const { feeds, sql } = this.#components
    const components = {
      sql,
      applied: () => feeds.appliedIndex,
      onEnded: () => this.#leases.hasEnded(namespace),
      onSchema: () => this.#schemas.get(namespace)?.refresh(),
    }
    return {
      history,
      source: () => new RowSource(components, namespace, decode),
      right: 'read',
      resource: { kind: 'database', namespace },
      prepare: (options) => this.#leases.ensure(namespace, limitsOf(options)),
    }
  }

  /**
   * Subscribes to row changes as the node itself, not as the caller. The calling feed derives the caller's events from
   * those changes.
   */
  async subscribe<Change>(
    spec: RowFeedSpec<Change>,
    { from, ...watch }: Watch<Change>,
    { timeoutMs }: { readonly timeoutMs: number },
  ): Promise<HistoryReader<Change>> {
    const options = { timeoutMs, ...(from !== undefined && { from }) }
    const reader = await this.#components.feeds.subscribe<never, Change>({ ...spec, ...watch }, options)
    reader.holder = undefined
    return reader
  }
}

/** Each namespace has two histories of the same changes: with plain values, and with exact value types. */
function historyNames(namespace: string): readonly [string, string] {
  return [`rows:${namespace}`, `exact-rows:${namespace}`]
}
