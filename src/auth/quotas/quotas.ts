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
 * concurrent writes cannot each use all the free space. For the disk, also see `PageBudgets`.
 */
import { MAINTAINER, NODE, type Principal, rowCallerOf } from '../../api/access/index.ts'
import type { SqlRequest, StoredBytes } from '../../api/index.ts'
import { type CallLimits, countdown, DebrosError } from '../../base/index.ts'
import { BackgroundJob, repeat } from '../../base/system/index.ts'
import { type DiskReserve, diskFull, type FeatureLevel, PageBudgets } from '../../cluster/index.ts'
import { growthOf, type KvCommand, type KvSizes, type StreamCommand, writtenBy } from '../../kv/index.ts'
import {
  exceededSpace,
  onlyDeletes,
  type PublishedSchemas,
  type SpaceLimits,
  type SqlMachine,
  type SqlResult,
} from '../../sql/index.ts'
import { type RowCaller, VISITOR } from '../../sql/portable/index.ts'
import type { Identity } from '../identity.ts'
import type { Tenant } from '../tenants/tenants.ts'
import { DailyBytes, type DailyBytesComponents } from './daily-bytes.ts'

/** How often the daily byte counts are saved, and the total size of wallet-claimed namespaces is recomputed. */
const INTERVAL_MS = 1_000
/**
 * A delete-only request may exceed a quota by this fraction of the database's size, because deleting can need space:
 * full-text indexes record deletions, and triggers may write. The slack is added to the quota, not to the current size,
 * so repeated requests cannot accumulate it.
 */
const DELETION_SLACK = 1 / 4
const DEVICES_SLACK_BYTES = 1024 * 1024

type GrowingRequest = Pick<SqlRequest, 'namespace'> & Partial<Pick<SqlRequest, 'statements' | 'device'>>

type Applied = { readonly result: readonly SqlResult[]; readonly index: number }
type Propose<T> = (space: SpaceLimits & { isProvisional?: boolean }, limits: CallLimits) => Promise<T>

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
  readonly featureLevel: Pick<FeatureLevel, 'isServed'>
}

export class Quotas extends BackgroundJob {
  readonly #components: QuotasComponents
  readonly #daily: DailyBytes
  /** The bytes of keys and messages in flight, by namespace. */
  readonly #reserved = new Map<string, number>()
  /** The request ids of the key and message writes in flight. */
  readonly #inFlight = new Set<string>()
  readonly #budgets: PageBudgets
  /**
   * Caches the sizes of all wallet-claimed namespaces, so that not every write has to add them up. It is rebuilt at the
   * first write of each interval. Only the namespaces written since then (`active`) are measured again.
   */
  #wallets: { idle: Map<string, number>; idleBytes: number; active: Set<string> } | undefined

  constructor(components: QuotasComponents) {
    super()
    this.#components = components
    this.#budgets = new PageBudgets(components)
    this.#daily = new DailyBytes(components)
  }

  protected async run(): Promise<void> {
    await repeat(INTERVAL_MS, this.signal, async () => {
      this.#wallets = undefined
      // Followers also keep the key-value sizes computed, so that a newly elected leader can check quotas without
      // delaying writes.
      if (this.#keepsSizes) this.#components.kv.sizes(true).catch(() => {})
      await this.#daily.save({ timeoutMs: INTERVAL_MS }).catch(() => {}) // another node may lead now
    })
  }

  /** Whether the key-value store may persist its sizes, which older versions would leave stale. */
  get #keepsSizes(): boolean {
    return this.#components.featureLevel.isServed
  }

  /** Charges these bytes to the leader's disk. Throws `DISK_FULL` if they do not fit. */
  takeDisk(bytes: number): void {
    if (this.#components.disk.roomBytes < Infinity) this.#components.disk.take(bytes)
  }

  /** The local sizes of all non-empty namespaces. */
  async storedBytes(): Promise<ReadonlyMap<string, StoredBytes>> {
    const { sql, kv } = this.#components
    const [sizes, { namespaces }] = await Promise.all([kv.sizes(this.#keepsSizes), sql.stats()])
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
    if (principal === MAINTAINER) return undefined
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
    if (
      this.#components.disk.roomBytes < Infinity &&
      command.operations.some(({ kind }) => kind !== 'keep')
    ) {
      const { disk, kv } = this.#components
      const growth = bytes <= disk.roomBytes || disk.allowsOnlyDeletions ? bytes : await growthOf(command, kv)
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
   * Runs on the leader, and calls `propose` with the limits for a SQL entry. Rejects with `LIMIT_EXCEEDED` or `DISK_FULL`
   * if the write exceeds one.
   */
  async grow<T extends Applied>(
    request: GrowingRequest,
    payer: Payer,
    limits: CallLimits,
    propose: Propose<T>,
  ): Promise<T> {
    const { sql, disk } = this.#components
    // VACUUM also copies the database to a temporary file, which the limits in the entry do not cover.
    const isVacuum = request.statements?.some((one) => /^\s*vacuum\b/i.test(one.sql))
    if (isVacuum && 2 * sql.usedBytes(request.namespace) > (disk.space?.availableBytes ?? Infinity))
      throw new DebrosError(
        'DISK_FULL',
        "nothing was done: VACUUM, which erasing runs too, needs twice the database's size free on the leader's disk",
      )
    const isFree = payer === undefined || disk.space === undefined
    const run = (databaseBytesMax?: number): Promise<T> =>
      isFree
        ? propose({ databaseBytesMax }, limits)
        : this.#growOnDisk(request, databaseBytesMax, limits, propose)
    const tenant = this.#tenantOf(request.namespace, payer)
    const outcome = await (tenant === undefined ? run() : this.#growInQuota(request, tenant, payer, run))
    // The result may be that of an earlier attempt, under limits that have since changed.
    const exceeded = exceededSpace(outcome.result)
    if (exceeded === 'disk') throw diskFull({ rolledBackAt: outcome.index })
    if (exceeded === 'quota')
      throw new DebrosError('LIMIT_EXCEEDED', 'an earlier attempt with this request id did not fit')
    return outcome
  }

  async #growOnDisk<T extends Applied>(
    request: GrowingRequest,
    databaseBytesMax: number | undefined,
    limits: CallLimits,
    propose: Propose<T>,
  ): Promise<T> {
    const { disk } = this.#components
    if (disk.roomBytes === 0) this.#checkReserve(request)
    disk.spend(0)
    // Exceeding a limit would reject an offline write permanently.
    if (request.device !== undefined) return await propose({ databaseBytesMax }, limits)
    const left = countdown(limits)
    const run = (changedBytesMax: number, isProvisional = false): Promise<T> =>
      propose(
        { databaseBytesMax, changedBytesMax, isProvisional, diskBytesMax: this.#diskBytesMax(request) },
        isProvisional ? limits : { ...limits, ...left() },
      )
    // An upload cannot run twice, because its commit consumes it.
    if (!this.#budgets.isIdle && request.statements !== undefined) {
      const outcome = await this.#budgets.small((bytes) => run(bytes, true))
      if (exceededSpace(outcome.result) !== 'disk') return outcome
    }
    return await this.#budgets.large(run, left())
  }

  #diskBytesMax({ namespace, statements = [] }: GrowingRequest): number | undefined {
    const { sql, disk } = this.#components
    if (disk.roomBytes === Infinity) return undefined
    const isDeletion = statements.length > 0 && statements.every(onlyDeletes)
    const slackBytes = isDeletion ? Math.floor((disk.space?.availableBytes ?? 0) * DELETION_SLACK) : 0
    return sql.usedBytes(namespace) + disk.roomBytes + slackBytes
  }

  /**
   * On a full disk, most writes are still proposed, so that a retry gets its original outcome. This rejects those that
   * the limits in an entry cannot keep out of the reserve: the log itself takes room.
   */
  #checkReserve(request: GrowingRequest): void {
    const { statements = [], device } = request
    const { disk } = this.#components
    if (device !== undefined) throw diskFull({ retryable: true })
    // Without statements, it marks a client that has turned foreign keys off, as tools do before they delete.
    if (request.statements?.length === 0) return
    const has = (pattern: RegExp): boolean => statements.some((statement) => pattern.test(statement.sql))
    const deletes = statements.some(onlyDeletes) || has(/(?:^|;)\s*(?:delete|drop)\b/i)
    if (disk.allowsOnlyDeletions && !deletes) throw diskFull()
  }

  async #growInQuota<T extends Applied>(
    request: GrowingRequest,
    tenant: Tenant,
    payer: Payer,
    propose: (databaseBytesMax: number) => Promise<T>,
  ): Promise<T> {
    const { namespace } = request
    const { sql } = this.#components
    const roomNow = await this.#roomFor(tenant, payer)
    const slackBytes = Math.floor(sql.usedBytes(namespace) * DELETION_SLACK)
    const { bytes, exceeded } = roomNow(request.statements?.every(onlyDeletes) ? slackBytes : 0)
    // Offline writes grow the database even when it is at its quota, because sync clients and their rejected writes are
    // recorded in it. To bound that growth, tell sync clients to retry later once the database is far over quota.
    if (request.device !== undefined && roomNow(slackBytes + DEVICES_SLACK_BYTES).bytes === 0)
      throw new DebrosError('LIMIT_EXCEEDED', exceeded().message, { retryable: true })
    const outcome = await propose(Math.min(sql.usedBytes(namespace) + bytes, Number.MAX_SAFE_INTEGER))
    if (exceededSpace(outcome.result) === 'quota') throw exceeded()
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
  published({ growth = [], pageBytes }: PublishedSchemas): void {
    const { consensus, disk } = this.#components
    if (pageBytes !== undefined) disk.notePages(pageBytes)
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
