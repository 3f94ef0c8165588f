/**
 * Change feeds of keys. Replicas record key changes only in namespaces with a lease: the first subscriber proposes one,
 * and it expires some time after the last subscriber has left.
 */
import type { Feed, FollowOptions, KeyChange } from '../../api/index.ts'
import { checkNamespace, DEFAULT_NAMESPACE, DebrosError } from '../../base/index.ts'
import { encodeCommand, type LogTime, limitsOf } from '../../cluster/index.ts'
import {
  decodeKeyChanges,
  historyOfKeys,
  KV_KEY_BYTES_MAX,
  type KvEntry,
  KvLimitError,
  type KvMachine,
  type StreamRecord,
} from '../../kv/index.ts'
import { KvFollowRequest } from '../../wire/index.ts'
import { prefixInterest } from '../core/interests.ts'
import { type LeaseComponents, Leases } from '../core/leases.ts'
import type { FeedEntry, FeedPage, FeedReadLimits, FeedSource } from '../core/source.ts'
import { KEY_HISTORY } from '../limits.ts'

interface KeyFeedsComponents extends LeaseComponents {
  readonly kv: KvMachine
  readonly logTime: Pick<LogTime, 'stamp'>
}

export class KeyFeeds {
  readonly #components: KeyFeedsComponents
  readonly #sources = new Map<string, KeySource>()
  readonly #leases: Leases

  constructor(components: KeyFeedsComponents) {
    this.#components = components
    const { leaseMs, renewMs, historyCount: count, historyBytes: bytes, historyAgeMs: ageMs } = KEY_HISTORY
    this.#leases = new Leases(components, {
      what: 'change feeds on keys',
      method: 'kv/follow',
      encode: (namespace) => KvFollowRequest.encode({ namespace }),
      decode: (request) => KvFollowRequest.decode(request).namespace,
      entryOf: (namespace) => {
        const followed = { namespace, leaseMs, limits: { count, bytes, ageMs } }
        return encodeCommand({ kind: 'kv-followed', followed, stamp: components.logTime.stamp() })
      },
      renewMs,
      exists: (namespace) => this.#sourceOf(namespace).exists(),
      hasSubscribers: (namespace) => components.feeds.hasSubscribers(historyName(namespace)),
      onUnused: (namespace) => {
        this.#sources.get(namespace)?.close()
        this.#sources.delete(namespace)
      },
    })
  }

  stop(): void {
    this.#leases.stop()
    for (const source of this.#sources.values()) source.close()
  }

  async watch(prefix: Uint8Array, options: FollowOptions = {}): Promise<Feed<KvEntry, KeyChange>> {
    const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
    if (prefix.byteLength > KV_KEY_BYTES_MAX) {
      const message = `no key is longer than ${KV_KEY_BYTES_MAX} bytes, so none begins with this`
      throw new KvLimitError('KV_KEY_INVALID', message, KV_KEY_BYTES_MAX)
    }
    const { feeds, kv } = this.#components
    const interests = [prefixInterest<KeyChange>(prefix, ({ key }) => key)]
    const matches = ({ key }: KeyChange): boolean => prefix.every((byte, at) => key[at] === byte)
    return await feeds.subscribe(
      {
        history: historyName(namespace),
        source: () => this.#sourceOf(namespace),
        right: 'read',
        resource: { kind: 'keys', namespace, prefix },
        prepare: () => this.#leases.ensure(namespace, limitsOf(options)),
        select: ({ changes }) => (changes.every(matches) ? changes : changes.filter(matches)),
        interests: prefix.byteLength === 0 ? undefined : () => interests,
        state: async (since) => {
          const { appliedIndex, pages, release } = await kv.view(namespace, prefix)
          // Unrelated log entries do not advance the key-value store's applied index, so it may be below `since`.
          return { index: Math.max(appliedIndex, since), pages, release }
        },
      },
      options,
    )
  }

  #sourceOf(namespace: string): KeySource {
    const { kv, feeds } = this.#components
    const source =
      this.#sources.get(namespace) ?? new KeySource({ kv, appliedIndex: () => feeds.appliedIndex }, namespace)
    this.#sources.set(namespace, source)
    return source
  }
}

function historyName(namespace: string): string {
  return `keys:${namespace}`
}

/** The memory that an entry takes besides its data. */
const ENTRY_BYTES = 200

interface KeySourceComponents {
  readonly kv: Pick<KvMachine, 'streams'>
  /** Returns this node's applied index. */
  readonly appliedIndex: () => number
}

/** A feed source that reads the change history of a namespace's keys. */
export class KeySource implements FeedSource<KeyChange> {
  readonly #components: KeySourceComponents
  readonly #stream: ReturnType<typeof historyOfKeys>
  /**
   * Caches the position at which the last read reached the end of the key history. Cleared when the history changes.
   * While it is set, unrelated log entries cause no read of the store.
   */
  #quiet: { readonly after: number; readonly completeSince: number } | undefined
  #unwatch: (() => void) | undefined

  constructor(components: KeySourceComponents, namespace: string) {
    this.#components = components
    this.#stream = historyOfKeys(namespace)
  }

  async read(after: number, { entriesMax: limit, bytesMax }: FeedReadLimits): Promise<FeedPage<KeyChange>> {
    const { kv, appliedIndex } = this.#components
    // Capture the applied index before reading. A later index could cover entries that the read has missed.
    const applied = appliedIndex()
    if (this.#quiet !== undefined && after >= this.#quiet.after) {
      const { completeSince } = this.#quiet
      return { entries: [], through: Math.max(after, applied), completeSince }
    }
    const watch = this.#watch()
    const page = await kv.streams.read(this.#stream, { after: { index: after }, limit, bytesMax })
    if (page === undefined) throw interrupted()
    const { records, next, since: completeSince } = page
    const last = records.at(-1)
    const isAll = last === undefined || last.offset === next - 1
    const through = isAll ? Math.max(after, applied, last?.index ?? 0) : last.index
    // If the history changed during this read, a concurrent one may have started another watch.
    if (isAll && this.#unwatch === watch) this.#quiet = { after: through, completeSince }
    return { entries: records.map(entryOf), through, completeSince }
  }

  /** Whether the history exists. */
  async exists(): Promise<boolean> {
    const newest = { before: Number.MAX_SAFE_INTEGER, limit: 1, bytesMax: 1 }
    return (await this.#components.kv.streams.read(this.#stream, newest)) !== undefined
  }

  #watch(): () => void {
    this.#unwatch ??= this.#components.kv.streams.watch(this.#stream, () => {
      this.#unwatch = undefined
      this.#quiet = undefined
    })
    return this.#unwatch
  }

  close(): void {
    this.#unwatch?.()
    this.#unwatch = undefined
    this.#quiet = undefined
  }
}

function entryOf({ index, timeMs, data }: StreamRecord): FeedEntry<KeyChange> {
  const changes = decodeKeyChanges(data).map((change) => ({ ...change, revision: index }))
  return { index, timeMs, changes, sizeBytes: ENTRY_BYTES * (1 + changes.length) + data.byteLength }
}

function interrupted(): DebrosError {
  const message = 'changes of these keys were not recorded for a while; subscribe again'
  return new DebrosError('FEED_INTERRUPTED', message, { retryable: true })
}
