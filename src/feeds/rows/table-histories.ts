/**
 * The schema and the row history of each namespace, shared by its subscribers. Replicas record row changes only while a
 * lease in the log asks for it, so a node with subscribers renews the lease.
 */
import type { RowChange } from '../../api/index.ts'
import { checkNamespace, errorMessage, FEEDS_LEVEL } from '../../base/index.ts'
import { type CallLimits, encodeCommand, limitsOf } from '../../cluster/index.ts'
import {
  type CopiedEvent,
  copiedEvents,
  ROW_HISTORY_LIMITS,
  rowEvents,
  type SqlMachine,
} from '../../sql/index.ts'
import type { FeedSpec } from '../core/feeds.ts'
import type { Subscription, Watch } from '../core/subscriber.ts'
import type { LeaseComponents } from '../keys/key-feeds.ts'
import { type Decode, RowSource } from './row-source.ts'
import { SchemaCache } from './schema-cache.ts'

const METHOD = 'db/follow'
const EMPTY = new Uint8Array(0)
const RENEW_MS = ROW_HISTORY_LIMITS.keptMs / 3
const LOOK_MS = RENEW_MS / 4
/** Leases are renewed for this long after the last subscriber, so that one who comes back finds its changes. */
const LINGER_MS = ROW_HISTORY_LIMITS.keptMs
const NOTHING = { entriesMax: 0, bytesMax: 0 }

export interface TableHistoriesComponents extends LeaseComponents {
  readonly sql: Pick<SqlMachine, 'queryAt' | 'rowHistory'>
}

/** The part of a feed's description that all row feeds share. */
type RowFeedSpec<Change> = Omit<FeedSpec<never, Change>, 'select' | 'state'>

export class TableHistories {
  readonly #components: TableHistoriesComponents
  /** When this node last asked for the history of a namespace. */
  readonly #askedMs = new Map<string, number>()
  /** When a namespace was last known to have a subscriber. */
  readonly #usedMs = new Map<string, number>()
  readonly #schemas = new Map<string, SchemaCache>()
  readonly #timer: NodeJS.Timeout

  constructor(components: TableHistoriesComponents) {
    this.#components = components
    components.rpc.handle(METHOD, 'member', async (bytes, { signal }) => {
      await this.#propose(checkNamespace(Buffer.from(bytes).toString()), limitsOf({ signal }))
      return EMPTY
    })
    this.#timer = setInterval(() => this.#renew(), LOOK_MS).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  schemaOf(namespace: string): SchemaCache {
    const known = this.#schemas.get(namespace)
    if (known !== undefined) return known
    const { feeds, sql } = this.#components
    const schema = new SchemaCache({ sql, applied: () => feeds.appliedIndex }, namespace)
    this.#schemas.set(namespace, schema)
    return schema
  }

  /** For subscribers whose principal may read everything. */
  changes(namespace: string): RowFeedSpec<RowChange> {
    return this.#spec<RowChange>(historyNames(namespace)[0], namespace, rowEvents)
  }

  /** The same changes with exact value types, for offline sync and restricted callers. */
  exactChanges(namespace: string): RowFeedSpec<CopiedEvent> {
    return this.#spec(historyNames(namespace)[1], namespace, copiedEvents)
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
      onEnded: () => this.#hasEnded(namespace),
      onSchema: async ({ isReplaced }: { readonly isReplaced: boolean }) => {
        const schema = this.#schemas.get(namespace)
        if (isReplaced) schema?.replaced()
        await schema?.refresh()
      },
    }
    return {
      history,
      source: () => new RowSource(components, namespace, decode),
      right: 'read',
      resource: { kind: 'database', namespace },
      prepare: async (options) => {
        await this.#lease(namespace, limitsOf(options))
        this.#usedMs.set(namespace, performance.now())
      },
    }
  }

  /** Subscribes as the node itself, for a feed that derives the caller's events from the changes. */
  async subscribe<Change>(
    spec: RowFeedSpec<Change>,
    { from, ...watch }: Watch<Change>,
    { timeoutMs }: { readonly timeoutMs: number },
  ): Promise<Subscription<Change>> {
    const options = { timeoutMs, ...(from !== undefined && { from }) }
    return await this.#components.feeds.subscribe<never, Change>({ ...spec, ...watch }, options)
  }

  #hasEnded(namespace: string): void {
    if (this.#askedMs.get(namespace) === Number.NEGATIVE_INFINITY) return // it is just being requested
    this.#askedMs.set(namespace, Number.NEGATIVE_INFINITY)
    this.#renew()
  }

  /** Proposes a lease, unless a recent one is in force. */
  async #lease(namespace: string, limits: CallLimits): Promise<void> {
    const beganMs = performance.now()
    const isRecent = beganMs - (this.#askedMs.get(namespace) ?? Number.NEGATIVE_INFINITY) < RENEW_MS
    if (isRecent && (await this.#isRemembered(namespace))) return
    await this.#components.featureLevel.require(FEEDS_LEVEL, limits, 'change feeds and live queries')
    await this.#components.router.route(
      {
        kind: 'read', // it can be repeated like a read
        local: (attempt) => this.#propose(namespace, attempt),
        remote: async (leader, { timeoutMs, signal }) => {
          const call = { timeoutMs, signal }
          await this.#components.rpc.call(leader, METHOD, Buffer.from(namespace), call)
        },
      },
      limits,
    )
    this.#askedMs.set(namespace, beganMs)
  }

  async #isRemembered(namespace: string): Promise<boolean> {
    const page = await this.#components.sql.rowHistory(namespace, Number.MAX_SAFE_INTEGER, NOTHING)
    return page.completeSince !== undefined
  }

  async #propose(namespace: string, limits: CallLimits): Promise<void> {
    const entry = encodeCommand({ kind: 'rows-followed', namespace, timeMs: Date.now() })
    await this.#components.consensus.propose(entry, limits)
  }

  /** Renews the leases of histories with recent subscribers on this node, and drops the others. */
  #renew(): void {
    const { feeds, logger } = this.#components
    for (const [namespace, askedMs] of this.#askedMs) {
      const nowMs = performance.now()
      if (historyNames(namespace).some((name) => feeds.hasSubscribers(name)))
        this.#usedMs.set(namespace, nowMs)
      if (nowMs - askedMs < RENEW_MS) continue
      if (nowMs - (this.#usedMs.get(namespace) ?? Number.NEGATIVE_INFINITY) > LINGER_MS) {
        this.#askedMs.delete(namespace)
        this.#usedMs.delete(namespace)
        this.#schemas.delete(namespace)
      } else {
        this.#lease(namespace, limitsOf({})).catch((error: unknown) => {
          logger.debug({ namespace, error: errorMessage(error) }, 'a history of rows is renewed later')
        })
      }
    }
  }
}

/** There are two forms of the same changes. */
function historyNames(namespace: string): readonly [string, string] {
  return [`rows:${namespace}`, `exact-rows:${namespace}`]
}
