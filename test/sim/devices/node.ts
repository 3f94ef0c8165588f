/**
 * A node without Raft and threads: the real SQL engine, copy reader and feeds, on a log that commits immediately.
 * Requests and events pass through their wire forms.
 */
import type { Principal } from '../../../src/api/access/index.ts'
import {
  type DeviceWrites,
  type ReplicaEvent,
  type ReplicaRequest,
  replicaEventFromWire,
  replicaMessageToWire,
  replicaRequestFromWire,
  replicaRequestToWire,
  sqlRequestFromWire,
  sqlRequestToWire,
} from '../../../src/api/index.ts'
import { NEWEST_LEVEL, silentLogger } from '../../../src/base/index.ts'
import { Feeds, ReplicaFeeds, TableHistories } from '../../../src/feeds/index.ts'
import { decidedBy, prepareDeviceWrites } from '../../../src/services/sql/device-writes.ts'
import type { SqliteBinary } from '../../../src/sql/embedded.ts'
import {
  byColumn,
  encodeBranch,
  SqlEngine,
  type SqlResult,
  type SqlValue,
  syncedEvents,
} from '../../../src/sql/index.ts'

const NAMESPACE = 'default'
const EVERYTHING = { entriesMax: Infinity, bytesMax: Infinity }

export type Row = Readonly<Record<string, SqlValue>>

export interface Change {
  readonly table: string
  readonly before: Row | undefined
  readonly after: Row | undefined
}

/** A restricted caller, or undefined for a caller that may do everything. */
export type User = { readonly id: string; readonly claims: Readonly<Record<string, string>> } | undefined

export class SimulatedNode {
  readonly #engine: SqlEngine
  readonly #feeds: Feeds
  readonly #histories: TableHistories
  readonly #copies: Copies
  #index = 0

  constructor(binary: SqliteBinary, clusterId: string) {
    const engine = new SqlEngine({ binary })
    engine.useFeatureLevel(NEWEST_LEVEL, true)
    this.#engine = engine
    const sql = {
      query: async (...args) => engine.query(...args),
      queryAt: async (...args) => engine.queryAt(...args),
      rowHistory: async (...args) => engine.rowHistory(...args),
      async *readForReplica(namespace, read) {
        const pieces = []
        engine.readForReplica(namespace, read, (piece) => pieces.push(piece))
        yield* pieces
      },
    }
    const components = {
      sql,
      logger: silentLogger,
      consensus: {
        readIndex: async () => this.#index,
        resume: async () => this.#index,
        propose: async () => this.#lease(), // feeds propose nothing else
      },
      router: {
        onLeaderLost: () => () => {},
        attempt: (run, limits) => run(limits),
        route: ({ local }, limits) => local(limits),
      },
      rpc: { handle: () => {} },
      featureLevel: { inForce: NEWEST_LEVEL },
      identity: {
        decide: (principal, right) => ({ allowed: principal.kind !== 'person' || right === 'rows' }),
        holderOf: (principal) => ({ share: clusterId, caller: principal.name }),
        logins: { publicCaller: () => undefined },
        recheck: () => {},
        settling: () => undefined,
        tenants: { admit: () => {} },
        watch: () => () => {},
        watchRight: () => () => {},
      },
    }
    this.#feeds = new Feeds(components, { clusterId })
    this.#histories = new TableHistories({ ...components, feeds: this.#feeds })
    this.#copies = new ReplicaFeeds({ feeds: this.#feeds, sql, tables: this.#histories })
  }

  stop(): void {
    this.#feeds.end()
    this.#histories.stop()
  }

  #lease(): void {
    this.#engine.followRows(NAMESPACE, ++this.#index, Date.now())
    this.#feeds.applied(this.#index)
  }

  #apply(command: object): readonly SqlResult[] {
    const index = ++this.#index
    const whole = {
      namespace: NAMESPACE,
      timeMs: Date.now(),
      seed: index,
      featureLevel: NEWEST_LEVEL,
      ...command,
    }
    const [outcome] = this.#engine.apply([{ index, command: whole, wantResults: true }])
    this.#feeds.applied(index)
    return outcome.result
  }

  /** A transaction of the operator. */
  execute(...texts: readonly string[]): void {
    succeeded(this.#apply({ mode: 'execute', transaction: true, statements: texts.map(plain) }))
  }

  select(sql: string, user?: User): Row[] {
    const [result] = succeeded(this.#engine.query(NAMESPACE, [plain(sql)], { caller: user }))
    return result.values.map((values) => byColumn(result.columns, values))
  }

  backup(): Uint8Array {
    const snapshot = this.#engine.snapshotDatabase(NAMESPACE)
    const chunks = []
    for (let chunk = snapshot.next(); chunk !== undefined; chunk = snapshot.next()) chunks.push(chunk)
    snapshot.release()
    return Buffer.concat(chunks)
  }

  /** Replaces the database with a backup, directly or with a branch of another namespace. */
  restore(file: Uint8Array, content: 'file' | 'branch'): void {
    const commit = () => ({ mode: 'load', step: 'commit', loadId: `${this.#index}`.padEnd(16), offset: 0 })
    const namespace = content === 'file' ? NAMESPACE : 'old'
    succeeded(this.#apply({ ...commit(), namespace, content: 'file', data: file }))
    if (content === 'file') return
    succeeded(this.#apply({ ...commit(), content, data: encodeBranch({ from: 'old', replace: true }) }))
  }

  /** Applies one entry, as `writeFromDevice` does. `observe` gets all rows that it changed, in order. */
  write(writes: DeviceWrites, user: User, observe: (changes: readonly Change[]) => void): number {
    const { request } = prepareDeviceWrites(writes, { principal: principalOf(user), caller: user })
    this.#lease()
    const before = this.#index
    const results = this.#apply(sqlRequestFromWire(sqlRequestToWire(request)))
    const { entries } = this.#engine.rowHistory(NAMESPACE, before, EVERYTHING)
    const events = entries.flatMap(({ changes }) => syncedEvents(changes).events)
    observe(
      events
        .filter(({ kind }) => kind === 'row')
        .map(({ table, columns, before, after }) => {
          return {
            table,
            before: before && byColumn(columns, before),
            after: after && byColumn(columns, after),
          }
        }),
    )
    return decidedBy(results, writes)
  }

  /** Yields each event with its size on the wire. */
  async *follow(
    request: ReplicaRequest,
    user: User,
    signal: AbortSignal,
  ): AsyncGenerator<[ReplicaEvent, number]> {
    const options = { principal: principalOf(user), signal }
    const feed = await this.#copies.follow(replicaRequestFromWire(replicaRequestToWire(request)), options)
    try {
      for await (const message of feed) {
        const bytes = replicaMessageToWire(message)
        yield [replicaEventFromWire(bytes), bytes.length]
      }
    } finally {
      await feed.close()
    }
  }
}

function principalOf(user: User): Principal {
  if (user === undefined) return { kind: 'anonymous' }
  return {
    kind: 'person',
    name: user.id,
    namespace: NAMESPACE,
    claims: user.claims,
    expiresMs: Number.MAX_SAFE_INTEGER,
  }
}

function plain(sql: string) {
  return { sql, positional: [], named: {} }
}

function succeeded(results: readonly SqlResult[]): readonly SqlResult[] {
  const failed = results.find(({ kind }) => kind === 'error')
  if (failed !== undefined) throw new Error(failed.message)
  return results
}
