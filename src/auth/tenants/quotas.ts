/**
 * Enforces storage quotas: `storedBytes` per namespace and for all wallet-claimed namespaces together,
 * `callerWrittenBytesPerDay`, and the free space on the leader's disk. The leader checks them just before it proposes
 * an entry.
 *
 * The size of a key or message write is known in advance. The leader rejects the write if it does not fit, and
 * otherwise reserves the space while the write is in flight.
 *
 * The size of a SQL write is known only after it has run. Its log entry therefore carries a maximum database size, and
 * the write is rolled back if the database grows beyond that. The maximum is a total size, not an increment, so
 * concurrent writes cannot each use all the free space.
 */
import { MAINTAINER, NODE, type Principal, rowCallerOf } from '../../api/access/index.ts'
import type { SqlRequest, StoredBytes } from '../../api/index.ts'
import { CLUSTER_LIMITS_LEVEL, DebrosError, TENANT_LEVEL } from '../../base/index.ts'
import { BackgroundJob, repeat } from '../../base/system/index.ts'
import { type DiskReserve, diskFull, type FeatureLevel } from '../../cluster/index.ts'
import { growthOf, type KvCommand, type KvSizes, type StreamCommand, writtenBy } from '../../kv/index.ts'
import {
  isDatabaseFull,
  onlyDeletes,
  type PublishedSchemas,
  type SqlMachine,
  type SqlResult,
} from '../../sql/index.ts'
import { type RowCaller, VISITOR } from '../../sql/portable/index.ts'
import type { Identity } from '../identity.ts'
import { DailyBytes, type DailyBytesComponents } from './daily-bytes.ts'
import type { Tenant } from './tenants.ts'

/** How often the daily byte counts are saved, and the total size of wallet-claimed namespaces is recomputed. */
const INTERVAL_MS = 1_000
/**
 * A delete-only request may exceed a quota by this fraction of the database's size, because deleting can need space:
 * full-text indexes record deletions, and triggers may write. The slack is added to the quota, not to the current size,
 * so repeated requests cannot accumulate it.
 */
const DELETION_SLACK = 1 / 4
const DEVICES_SLACK_BYTES = 1024 * 1024
/** The fraction of the disk's reserve that only deletions may use. */
const DELETIONS_ONLY = 1 / 2

type GrowingRequest = Pick<SqlRequest, 'namespace'> & Partial<Pick<SqlRequest, 'statements' | 'device'>>

/**
 * Who is charged for a write: a restricted caller's id, or '' for any other caller. Undefined exempts the write from
 * quotas.
 */
export type Payer = string | undefined

export function payerFor(caller: RowCaller | undefined): string {
  return caller === undefined ? '' : caller.id || VISITOR
}

interface QuotasComponents extends DailyBytesComponents {
  readonly sql: SqlMachine
  readonly identity: Identity
  readonly disk: DiskReserve
  readonly featureLevel: Pick<FeatureLevel, 'inForce'>
}

export class Quotas extends BackgroundJob {
  readonly #components: QuotasComponents
  readonly #daily: DailyBytes
  /** The bytes of keys and messages in flight, by namespace. */
  readonly #reserved = new Map<string, number>()
  /** The request ids of the key and message writes in flight. */
  readonly #inFlight = new Set<string>()
  /** Each database's size already counted against the disk budget, so that growth is not counted twice. */
  readonly #countedBytes = new Map<string, number>()
  /**
   * Caches the sizes of all wallet-claimed namespaces, so that not every write has to add them up. It is rebuilt at the
   * first write of each interval. Only the namespaces written since then (`active`) are measured again.
   */
  #wallets: { idle: Map<string, number>; idleBytes: number; active: Set<string> } | undefined

  constructor(components: QuotasComponents) {
    super()
    this.#components = components
    this.#daily = new DailyBytes(components)
  }

  protected async run(): Promise<void> {
    await repeat(INTERVAL_MS, this.signal, async () => {
      this.#wallets = undefined
      this.#countedBytes.clear()
      // Followers also keep the key-value sizes computed, so that a newly elected leader can check quotas without
      // delaying writes.
      if (this.#isInForce) this.#components.kv.sizes(true).catch(() => {})
      await this.#daily.save({ timeoutMs: INTERVAL_MS }).catch(() => {}) // another node may lead now
    })
  }

  get #isInForce(): boolean {
    return this.#components.featureLevel.inForce >= TENANT_LEVEL
  }

  get #watchesDisk(): boolean {
    return this.#components.featureLevel.inForce >= CLUSTER_LIMITS_LEVEL
  }

  get #diskRoom(): number {
    return this.#watchesDisk ? this.#components.disk.roomBytes : Infinity
  }

  /** Charges these bytes to the leader's disk. Throws `DISK_FULL` if they do not fit. */
  takeDisk(bytes: number): void {
    if (this.#diskRoom < Infinity) this.#components.disk.take(bytes)
  }

  /** The local sizes of all non-empty namespaces. */
  async storedBytes(): Promise<ReadonlyMap<string, StoredBytes>> {
    const { sql, kv } = this.#components
    const [sizes, { namespaces }] = await Promise.all([kv.sizes(this.#isInForce), sql.stats()])
    const names = [...sizes.keys(), ...namespaces.flatMap(({ name, sizeBytes }) => (sizeBytes ? name : []))]
    const of = (name: string) => ({ sql: sql.usedBytes(name), keys: 0, topics: 0, ...sizes.get(name) })
    return new Map(names.map((name) => [name, of(name)]))
  }

  /**
   * Checks value sizes on the node that receives a write, and returns whom to charge. Throws `LIMIT_EXCEEDED` if a
   * value or message is too large.
   */
  check(principal: Principal, namespace: string, values: readonly Uint8Array[] = []): Payer {
    const { identity } = this.#components
    if (principal === MAINTAINER || !this.#isInForce) return undefined
    const tenant = identity.tenants.of(principal, namespace, identity.isRestricted(principal, namespace))
    for (const name of ['valueBytes', 'callerValueBytes'] as const) {
      const max = tenant.limits[name] ?? Infinity
      if (values.some(({ length }) => length > max)) throw identity.tenants.exceeded(tenant, name)
    }
    return payerFor(tenant.isRestricted ? rowCallerOf(principal) : undefined)
  }

  /** For the leader: calls `propose` if the keys or messages fit, and otherwise rejects with `LIMIT_EXCEEDED`. */
  async store<T>(
    command: KvCommand | StreamCommand,
    payer: Payer,
    id: string,
    propose: () => Promise<T>,
  ): Promise<T> {
    const { namespace } = command
    const tenant = this.#tenantOf(namespace, payer)
    let bytes = writtenBy(command)
    this.#components.identity.tenants.usage.add(namespace, 'writtenBytes', bytes)
    // Changes to a topic's retention (`keep`) skip the disk check, because lowering the retention frees space.
    if (this.#diskRoom < Infinity && command.operations.some(({ kind }) => kind !== 'keep')) {
      const { disk, kv } = this.#components
      const growth =
        bytes <= disk.roomBytes || disk.isBelow(DELETIONS_ONLY) ? bytes : await growthOf(command, kv)
      if (!this.#inFlight.has(id) && !kv.hasApplied(id)) disk.take(growth)
      if (tenant === undefined) return await this.#whileInFlight(id, propose)
    }
    if (tenant === undefined) return await propose()
    const roomNow = await this.#roomFor(tenant, payer)
    // Computing the net growth means reading the replaced values, so do it only if the gross size does not fit.
    if (bytes > roomNow().bytes) bytes = await growthOf(command, this.#components.kv)
    // Retries skip the quota check. They are deduplicated, so they need no space, and must return the original outcome
    // even if the first attempt filled the quota.
    if (this.#inFlight.has(id) || this.#components.kv.hasApplied(id)) return await propose()
    const room = roomNow()
    if (bytes > room.bytes) throw room.exceeded()
    if (room.today !== undefined) room.today.added += bytes
    this.#reserve(namespace, bytes)
    return await this.#whileInFlight(id, propose).finally(() => this.#reserve(namespace, -bytes))
  }

  async #whileInFlight<T>(id: string, propose: () => Promise<T>): Promise<T> {
    this.#inFlight.add(id)
    return await propose().finally(() => this.#inFlight.delete(id))
  }

  #reserve(namespace: string, change: number): void {
    const bytes = (this.#reserved.get(namespace) ?? 0) + change
    if (bytes === 0) this.#reserved.delete(namespace)
    else this.#reserved.set(namespace, bytes)
  }

  /**
   * Runs on the leader, and calls `propose` with the maximum database size for a SQL entry. Rejects with
   * `LIMIT_EXCEEDED` or `DISK_FULL` if the write exceeds that size.
   */
  grow<T extends { readonly result: readonly SqlResult[] }>(
    request: GrowingRequest,
    payer: Payer,
    propose: (databaseBytesMax?: number) => Promise<T>,
  ): Promise<T> {
    const { sql, disk } = this.#components
    // Check disk space for VACUUM up front. It copies every page without growing the database, so the size limit in the
    // log entry would not stop it.
    const isVacuum = this.#watchesDisk && request.statements?.some((one) => /^\s*vacuum\b/i.test(one.sql))
    if (isVacuum && 2 * sql.usedBytes(request.namespace) > (disk.space?.availableBytes ?? Infinity))
      return Promise.reject(diskFull())
    const isFree = payer === undefined || this.#diskRoom === Infinity
    return this.#growInQuota(
      request,
      payer,
      isFree ? propose : (max) => this.#growOnDisk(request, max, propose),
    )
  }

  async #growOnDisk<T extends { readonly result: readonly SqlResult[] }>(
    { namespace, statements = [], device }: GrowingRequest,
    quotaMax: number | undefined,
    propose: (databaseBytesMax?: number) => Promise<T>,
  ): Promise<T> {
    const { sql, disk } = this.#components
    const has = (pattern: RegExp): boolean => statements.some((statement) => pattern.test(statement.sql))
    const before = sql.usedBytes(namespace)
    const { availableBytes = 0 } = disk.space ?? {}
    // When the disk is full, most writes are still proposed, so that a retry gets its original outcome. The size limit
    // in the log entry keeps them from growing the database.
    //
    // That limit does not cover the Raft log or copy-on-write pages, which could use up the disk's reserve. So besides
    // offline writes, two cases are rejected up front: an UPDATE on a database that is large compared with the free
    // space, and any write that deletes nothing once the reserve is low.
    const endangersReserve = () =>
      (before > availableBytes / 2 && has(/(?:^|;)\s*update\b/i)) ||
      (disk.isBelow(DELETIONS_ONLY) && !statements.some(onlyDeletes) && !has(/(?:^|;)\s*(?:delete|drop)\b/i))
    if (disk.roomBytes === 0 && (device !== undefined || endangersReserve()))
      throw diskFull({ retryable: device !== undefined })
    const slackBytes =
      statements.length > 0 && statements.every(onlyDeletes) ? availableBytes * DELETION_SLACK : 0
    const diskMax = before + disk.roomBytes + Math.floor(slackBytes)
    // Do not put the disk limit on an offline write, because exceeding it would reject the write permanently.
    const isTighter = device === undefined && diskMax < (quotaMax ?? Infinity)
    const outcome = await propose(isTighter ? diskMax : quotaMax)
    // The measured growth includes that of concurrent writes, so charge only what has not been charged yet.
    disk.spend(sql.usedBytes(namespace) - Math.max(before, this.#countedBytes.get(namespace) ?? 0))
    this.#countedBytes.set(namespace, sql.usedBytes(namespace))
    if (isTighter && isDatabaseFull(outcome.result)) throw diskFull()
    return outcome
  }

  async #growInQuota<T extends { readonly result: readonly SqlResult[] }>(
    request: GrowingRequest,
    payer: Payer,
    propose: (databaseBytesMax?: number) => Promise<T>,
  ): Promise<T> {
    const { namespace } = request
    const tenant = this.#tenantOf(namespace, payer)
    if (tenant === undefined) return await propose()
    const { sql } = this.#components
    const roomNow = await this.#roomFor(tenant, payer)
    const slackBytes = Math.floor(sql.usedBytes(namespace) * DELETION_SLACK)
    const { bytes, exceeded } = roomNow(request.statements?.every(onlyDeletes) ? slackBytes : 0)
    // Offline writes grow the database even when it is at its quota, because sync clients and their rejected writes are
    // recorded in it. To bound that growth, tell sync clients to retry later once the database is far over quota.
    if (request.device !== undefined && roomNow(slackBytes + DEVICES_SLACK_BYTES).bytes === 0)
      throw new DebrosError('LIMIT_EXCEEDED', exceeded().message, { retryable: true })
    const outcome = await propose(Math.min(sql.usedBytes(namespace) + bytes, Number.MAX_SAFE_INTEGER))
    if (isDatabaseFull(outcome.result)) throw exceeded()
    return outcome
  }

  /** The size to which a write of an unrestricted caller could grow the database now. Undefined: no quota applies. */
  async databaseBytesMax(namespace: string): Promise<number | undefined> {
    const tenant = this.#tenantOf(namespace, '')
    const room = tenant && (await this.#roomFor(tenant))()
    return room && Math.min(this.#components.sql.usedBytes(namespace) + room.bytes, Number.MAX_SAFE_INTEGER)
  }

  /**
   * Charges database growth to the callers' daily quotas. This happens when the write is applied, so that a caller is
   * charged even if it does not wait for the result.
   */
  published({ growth = [] }: PublishedSchemas): void {
    const { consensus } = this.#components
    // Skip replayed entries, which earlier leaders have already counted.
    if (!consensus.isLeader || !consensus.inherited) return
    for (const { namespace, caller, bytes } of growth)
      this.#daily.of(namespace, payerFor(caller)).added += bytes
  }

  /** The tenant whose quotas apply to the write, or undefined if none apply. */
  #tenantOf(namespace: string, payer: Payer): Tenant | undefined {
    const tenant = this.#components.identity.tenants.of(NODE, namespace, Boolean(payer))
    const { limits, shareLimits } = tenant
    const limit = limits.storedBytes ?? shareLimits.storedBytes ?? limits.callerWrittenBytesPerDay
    return payer === undefined || limit === undefined ? undefined : tenant
  }

  /**
   * Resolves with a function that returns the headroom under the tightest quota. That function is synchronous, so that
   * no other write can interleave with the check.
   */
  async #roomFor(tenant: Tenant, payer = '') {
    const { identity, kv, sql } = this.#components
    const { namespace, limits, shareLimits } = tenant
    const { storedBytes = Infinity, callerWrittenBytesPerDay: perDay = Infinity } = limits
    const { storedBytes: shared = Infinity } = shareLimits
    const today = perDay < Infinity ? this.#daily.of(namespace, payer) : undefined
    const counting = Math.min(storedBytes, shared) < Infinity ? kv.sizes(true) : new Map<string, KvSizes>()
    const [sizes, storedToday = 0] = await Promise.all([counting, today?.stored])
    const bytesIn = (name: string): number => {
      const { keys = 0, topics = 0 } = sizes.get(name) ?? {}
      return sql.usedBytes(name) + keys + topics + (this.#reserved.get(name) ?? 0)
    }
    return (slackBytes = 0) => {
      const own = storedBytes - bytesIn(namespace)
      const common = shared < Infinity ? shared - this.#bytesOfWallets(namespace, bytesIn) : Infinity
      const least = Math.min(own, common, perDay - storedToday - (today?.added ?? 0))
      const name = least < Math.min(own, common) ? 'callerWrittenBytesPerDay' : 'storedBytes'
      const exceeded = () => identity.tenants.exceeded(tenant, name, least === common ? 'share' : 'namespace')
      return { bytes: Math.max(0, least + slackBytes), exceeded, today }
    }
  }

  #bytesOfWallets(written: string, bytesIn: (namespace: string) => number): number {
    const { identity } = this.#components
    if (this.#wallets === undefined) {
      const claimed = identity.namespaces.filter((name) => identity.logins.claimIn(name) !== undefined)
      const idle = new Map(claimed.map((name) => [name, bytesIn(name)]))
      this.#wallets = { idle, idleBytes: [...idle.values()].reduce((a, b) => a + b, 0), active: new Set() }
    }
    const { idle, active } = this.#wallets
    if (!active.has(written)) this.#wallets.idleBytes -= idle.get(written) ?? 0
    return [...active.add(written)].reduce((sum, name) => sum + bytesIn(name), this.#wallets.idleBytes)
  }
}
