/**
 * Reserves disk space, so that a node with a full disk can still log deletions. Every node monitors its own disk and
 * compacts its log. Only the leader rejects writes for lack of space (see `Quotas`), so a committed entry has the same
 * effect on every replica, however full its disk.
 */

import type { Checkup, DiskSpace } from '../../api/index.ts'
import { Backoff, DebrosError, errorMessage, type Logger } from '../../base/index.ts'
import { BackgroundJob, diskSpaceOf, pause } from '../../base/system/index.ts'
import type { KvMachine } from '../../kv/index.ts'
import type { Rpc } from '../../p2p/index.ts'
import type { Consensus } from '../consensus.ts'
import { adjustBallast } from './ballast.ts'
import { countsAsFull } from './fullness.ts'
import { KeySpace } from './key-space.ts'

/** With more room than this, keys and uploads are not counted, because they cannot use it all between two measurements. */
const PLENTY_BYTES = 2 * 1024 ** 3
const MEASURE_MS = { plenty: 1_000, scarce: 100 }
/** With plenty of free space, the ballast file is only created after this uptime, so short-lived nodes never write it. */
const BALLAST_AFTER_MS = 10 * 60_000
/** Within the reserve, one write may change pages worth this share of the free space beyond {@link SPARE_BYTES}. */
const RESERVE_SHARE = 1 / 4
const SPARE_BYTES = 16 * 1024 * 1024
/** The share of the reserve that writes may use if they only replace data. It excludes the part for LevelDB. */
const OVERWRITE_SHARE = 1 / 2
/** A leader that has little room says so to the others, who remember it for this long. */
const TIGHT = { method: 'cluster/disk-tight', timeoutMs: 3_000 }
const HAS_ROOM = { method: 'cluster/disk-has-room', timeoutMs: 3_000 }
const RELIEVE_MS = 1_000
const SNAPSHOT_RETRY = { delayMs: 1_000, delayMaxMs: 10_000, jitter: false }
const HAND_OVER_MS = 5_000
const LIMITS = { timeoutMs: 60_000 }
/** Short, because a snapshot waits for the no-op entry. */
const TOUCH_LIMITS = { timeoutMs: 5_000 }
/**
 * How many snapshots to force in order to reclaim freed pages. A freed page stays on disk while either of the last two
 * snapshots references it. Compaction then moves other pages, and their old locations take further snapshots to free.
 */
const SNAPSHOTS_TO_FREE = 8
/** While writes still fit, such a series starts only this often, because most writes free nothing. */
const FREEING_MS = 60_000

interface LeaderRoom {
  readonly hasRoom: boolean
}

interface DiskReserveComponents {
  readonly consensus: Consensus
  readonly dataDir: { readonly kind: string; readonly location: string }
  readonly kv: KvMachine
  readonly archive: { readonly backlogBytes: number } | undefined
  readonly rpc: Rpc
  readonly logger: Logger
}

/** The services needed to relieve a full disk. They are created after the disk reserve. */
interface Relief {
  readonly checkups: () => Promise<readonly Checkup[]>
  /** Commits a no-op entry, because a new snapshot needs at least one new entry. */
  readonly touch: (limits: typeof LIMITS) => Promise<unknown>
}

export class DiskReserve extends BackgroundJob {
  readonly #components: DiskReserveComponents
  readonly #keys: KeySpace
  #relief: Relief | undefined
  /** The latest disk space measurement. Undefined for in-memory nodes, and on file systems that report no size. */
  space: DiskSpace | undefined
  /**
   * How many bytes keys and uploads have added that may not be on disk yet. `#saving` tracks a portion of this growth: its
   * `bytes` will be on disk once a snapshot reaches its `index`.
   */
  #unsavedBytes = 0
  #saving = { index: 0, bytes: 0, pageBytes: 0 }
  /** The archive's backlog at the last measurement. It can exceed the reserve of a small disk. */
  #backlogBytes = 0
  /** The size of all SQL pages, and how much of that the last measurement includes. */
  readonly #pages = { bytes: 0, measured: Infinity }
  /** The most that SQL pages can wait in memory. */
  readonly #cacheBytes: number
  #leaderTightMs = -Infinity
  #announcedMs = -Infinity
  #mayHaveFreed = true
  #snapshotsDue = 0
  #nextFreeingMs = 0
  readonly #snapshotBackoff = new Backoff(SNAPSHOT_RETRY)
  #snapshotRetryMs = 0
  #relievedMs = 0
  #askedMs = -Infinity

  constructor(components: DiskReserveComponents, { cacheBytes }: { readonly cacheBytes: number }) {
    super()
    this.#cacheBytes = cacheBytes
    this.#keys = new KeySpace(components.kv)
    components.rpc.handle(TIGHT.method, 'member', async () => {
      this.#leaderTightMs = performance.now()
      return new Uint8Array()
    })
    components.rpc.handle(HAS_ROOM.method, 'member', async () => Buffer.from(JSON.stringify(this.#ownRoom())))
    this.#components = components
  }

  async watch(relief: Relief): Promise<void> {
    if (this.#components.dataDir.kind === 'memory') return
    this.#relief = relief
    await this.#measure(false)
    this.start()
  }

  get #pendingBytes(): number {
    return this.#unsavedBytes + Math.max(0, this.#pages.bytes - this.#pages.measured)
  }

  get #freeBytes(): number {
    return (this.space?.availableBytes ?? Infinity) - this.#pendingBytes - this.#backlogBytes
  }

  /** By how much the data may grow; Infinity if that is plenty. */
  get roomBytes(): number {
    const bytes = this.#freeBytes - (this.space?.reserveBytes ?? 0)
    return bytes > PLENTY_BYTES ? Infinity : Math.max(0, bytes)
  }

  /** The size of the SQL pages that writes may add or change. Deleting changes pages, so this reaches into the reserve. */
  get changeableBytes(): number {
    const free = this.#freeBytes
    return Math.max(0, free - (this.space?.reserveBytes ?? 0), (free - SPARE_BYTES) * RESERVE_SHARE)
  }

  /** The space that remains once recent writes are on disk. This is what limits further writes. */
  get remainingSpace(): DiskSpace | undefined {
    return this.space && { ...this.space, availableBytes: Math.max(0, Math.floor(this.#freeBytes)) }
  }

  get isFull(): boolean {
    const space = this.remainingSpace
    return space !== undefined && countsAsFull(space)
  }

  /** Whether even an overwrite does not fit. It adds no data, but fills the log and the archive, and causes compactions. */
  get allowsOnlyDeletions(): boolean {
    if (this.space === undefined) return false
    const { availableBytes, reserveBytes } = this.space
    const usableBytes = (reserveBytes - this.#keys.reserveBytes) * OVERWRITE_SHARE
    return availableBytes - this.#backlogBytes < reserveBytes - usableBytes
  }

  /** Whether this node's disk or the leader's may reject a write soon. */
  get isTight(): boolean {
    return this.#hasLittleRoom || performance.now() < this.#leaderTightMs + TIGHT.timeoutMs
  }

  /** Asks the leader, because {@link isTight} also ends when it falls silent. No response counts as no room. */
  async leaderRoom(signal: AbortSignal): Promise<LeaderRoom> {
    const { consensus, rpc } = this.#components
    if (consensus.isLeader) return this.#ownRoom()
    const leader = consensus.config.members.find(({ id }) => id === consensus.leaderId)
    if (leader === undefined) return { hasRoom: false }
    return await rpc.call(leader, HAS_ROOM.method, new Uint8Array(), { ...HAS_ROOM, signal }).then(
      (response) => JSON.parse(Buffer.from(response).toString()) as LeaderRoom,
      () => ({ hasRoom: false }),
    )
  }

  #ownRoom(): LeaderRoom {
    return { hasRoom: this.#components.consensus.isLeader && !this.#hasLittleRoom }
  }

  get #hasLittleRoom(): boolean {
    return this.roomBytes < (this.space?.reserveBytes ?? 0) / 2
  }

  /** Call this with the size of all SQL pages, whenever it has changed. */
  notePages(bytes: number): void {
    this.#pages.bytes = bytes
    this.#pages.measured = Math.min(this.#pages.measured, bytes)
  }

  /** Whether free space is below this multiple of the reserve. */
  isBelow(reserves: number): boolean {
    return this.space !== undefined && this.space.availableBytes < reserves * this.space.reserveBytes
  }

  /**
   * Charges a write against the headroom. Call this for every write, including deletions, while {@link roomBytes} is
   * finite.
   */
  spend(bytes: number): void {
    this.#unsavedBytes += Math.max(0, bytes)
    this.#mayHaveFreed = true
  }

  /** Charges the bytes against the headroom, or throws if they do not fit. */
  take(bytes: number): void {
    if (bytes > this.roomBytes) throw diskFull()
    this.spend(bytes)
  }

  protected async run(): Promise<void> {
    const sinceMs = performance.now()
    let relieving: Promise<void> | undefined
    while (await pause(MEASURE_MS[this.roomBytes < Infinity ? 'scarce' : 'plenty'], this.signal)) {
      await this.#measure(this.roomBytes < Infinity || performance.now() - sinceMs > BALLAST_AFTER_MS)
      this.#announceTight()
      if (this.roomBytes < Infinity)
        this.#keys.update(this.isBelow(2) ? this.#freeBytes : 0).then(
          (isCompacted) => isCompacted && this.spend(0),
          (error: unknown) => this.#logFailure(error),
        )
      if (relieving !== undefined) continue
      relieving = this.#reclaimSpace()
        .catch((error: unknown) => this.#logFailure(error))
        .finally(() => {
          relieving = undefined
        })
    }
  }

  #announceTight(): void {
    const { consensus, rpc } = this.#components
    if (!consensus.isLeader || !this.#hasLittleRoom || performance.now() < this.#announcedMs + RELIEVE_MS)
      return
    this.#announcedMs = performance.now()
    for (const member of consensus.config.members.filter(({ id }) => id !== consensus.leaderId))
      rpc.call(member, TIGHT.method, new Uint8Array(), TIGHT).catch(() => {}) // it may be down, or too old
  }

  async #measure(mayCreate: boolean): Promise<void> {
    const { archive, consensus, dataDir, logger } = this.#components
    const { snapshot, applied } = consensus.status
    const pageBytes = this.#pages.bytes
    const backlogBytes = archive?.backlogBytes ?? 0
    const [wasLow, wasFull] = [this.isBelow(2), this.isBelow(1)]
    await adjustBallast(dataDir.location, { mayCreate }).catch((error: unknown) => this.#logFailure(error))
    const found = await diskSpaceOf(dataDir.location).catch((error: unknown) => this.#logFailure(error))
    if (!found?.totalBytes) return
    this.space = {
      availableBytes: found.availableBytes,
      reserveBytes: found.reserveBytes + this.#keys.reserveBytes,
    }
    this.#backlogBytes = backlogBytes
    let onDisk = pageBytes - this.#cacheBytes
    if ((snapshot?.index ?? 0) >= this.#saving.index) {
      onDisk = Math.max(onDisk, this.#saving.pageBytes)
      this.#unsavedBytes -= this.#saving.bytes
      this.#saving = { index: applied, bytes: this.#unsavedBytes, pageBytes }
    }
    this.#pages.measured = Math.max(this.#pages.measured, Math.min(onDisk, this.#pages.bytes))
    if (this.isBelow(1) && !wasFull)
      logger.error(
        { ...this.space },
        'the disk is full: only reserved space remains; delete data or enlarge the disk',
      )
    else if (this.isBelow(2) && !wasLow)
      logger.warn({ ...this.space }, 'the disk is nearly full; delete data or enlarge the disk')
    else if (wasFull && !this.isBelow(1)) logger.info({ ...this.space }, 'the disk is no longer full')
  }

  /**
   * Reclaims disk space by taking a snapshot. The snapshot persists recently added data, and frees both the log and the
   * pages of deleted rows.
   */
  async #reclaimSpace(): Promise<void> {
    const { consensus } = this.#components
    const reserveBytes = this.space?.reserveBytes ?? 0
    if (this.roomBytes > reserveBytes) return
    const isUrgent = this.#pendingBytes > reserveBytes / 4
    if (!isUrgent && performance.now() < this.#relievedMs + RELIEVE_MS) return
    this.#relievedMs = performance.now()
    const isTight = this.#hasLittleRoom
    if (isTight && consensus.isLeader)
      await this.#transferLeadership().catch((error: unknown) => this.#logFailure(error))
    if (performance.now() < this.#snapshotRetryMs) return
    // Not only when tight, or deleting data would never end the warning of a nearly full disk.
    if (this.#mayHaveFreed && (isTight || performance.now() >= this.#nextFreeingMs)) {
      this.#mayHaveFreed = false
      this.#snapshotsDue = SNAPSHOTS_TO_FREE
      this.#nextFreeingMs = isTight ? 0 : performance.now() + FREEING_MS
    }
    const isFreeing = consensus.isLeader && this.#snapshotsDue > 0 && (await this.#touch())
    if (isFreeing || isTight || isUrgent || consensus.status.logBytes > reserveBytes / 4)
      await this.#takeSnapshot()
    if (isFreeing) this.#snapshotsDue--
  }

  /** Whether a no-op entry was committed. A failure must not prevent the snapshot that makes room for the next entry. */
  async #touch(): Promise<boolean> {
    try {
      await this.#relief?.touch(TOUCH_LIMITS)
      return true
    } catch (error) {
      this.#logFailure(error)
      return false
    }
  }

  async #takeSnapshot(): Promise<void> {
    try {
      await this.#components.consensus.takeSnapshot(0, LIMITS)
      this.#snapshotBackoff.reset()
    } catch (error) {
      this.#snapshotRetryMs = performance.now() + this.#snapshotBackoff.next()
      throw error
    }
  }

  /** Transfers leadership away, so that the leader's full disk does not block writes while a majority has room. */
  async #transferLeadership(): Promise<void> {
    const { consensus, logger } = this.#components
    const { voters } = consensus.config
    if (voters.length < 3 || performance.now() < this.#askedMs + HAND_OVER_MS) return
    this.#askedMs = performance.now()
    const roomy = ((await this.#relief?.checkups()) ?? []).filter(
      ({ voter, leader, found }) =>
        voter &&
        !leader &&
        found?.ready &&
        found.disk &&
        found.disk.availableBytes > 3 * found.disk.reserveBytes,
    )
    const to = roomy[0]?.id
    if (to === undefined || 2 * roomy.length <= voters.length) return
    logger.warn({ to }, `transferring leadership to node ${to}, which has more disk space`)
    await consensus.transferLeadership(to, LIMITS)
  }

  #logFailure(error: unknown): undefined {
    this.#components.logger.debug({ error: errorMessage(error) }, 'disk space check failed; retrying')
  }
}

/**
 * The error for a write that does not fit on the leader's disk. Set `retryable` for sync clients, whose writes stay
 * pending instead of being rejected. `rolledBackAt` is the index at which the log has recorded this outcome for the
 * request's id, so no earlier attempt was applied either.
 */
export function diskFull({
  retryable = false,
  rolledBackAt,
}: {
  retryable?: boolean
  rolledBackAt?: number
} = {}): DebrosError {
  const message =
    "the leader's disk is too full for this write. Enlarge the disk, drop a table, or delete keys or a range of rows; delete scattered rows in small batches"
  const details = rolledBackAt ? ({ reason: 'database-full', keptChanges: false } as const) : undefined
  return new DebrosError('DISK_FULL', message, { retryable, details, rolledBackAt })
}
