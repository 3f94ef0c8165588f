/**
 * Decides when to take a snapshot, and how far to compact the log once the snapshot is durable.
 *
 * A local snapshot (`isOwn`) writes only the changes since the last one. A full snapshot (`isForAll`) writes the whole
 * state, and can be sent to lagging members.
 *
 * Taking a snapshot every N entries would increase write amplification as the database grows. So an expensive snapshot
 * is postponed until the log has grown by about as many bytes as the previous snapshot wrote. The postponement is
 * capped, because the log is held in memory and replayed at startup.
 *
 * A node that restarts often would never reach the snapshot threshold, and would replay more each time. So a long
 * replay at startup triggers a snapshot immediately.
 *
 * With equal thresholds, all members would take their snapshots at the same time, slowing down a majority. So each
 * member scales its thresholds by a factor of 0.5 to 1, derived from its id.
 */
import { createPrng, errorMessage, hasErrorCode } from '../base/index.ts'
import type { RaftCore } from './core/core.ts'
import type { NodeId, SnapshotMeta } from './core/types.ts'
import type { RaftSettings } from './settings.ts'
import type { Callback, RaftDriverComponents, StateSnapshot } from './types.ts'

/** Snapshots up to this size are cheap enough that they are never postponed because of their cost. */
const CHEAP_BYTES = 1024 * 1024
/** Restoring this many snapshot bytes takes as long as replaying one log entry. */
const BYTES_PER_ENTRY = 4096
/** Restoring this many snapshot bytes takes as long as replaying one byte of a large import from the log. */
const BYTES_PER_BYTE = 5
/** This many bytes of log are still quick to replay: about a third of a second if the entries are a bulk import. */
const QUICK_BYTES = 8 * 1024 * 1024
/**
 * After this long without new entries, the node counts as idle. An idle node can take a snapshot without delaying
 * writes, and does so if a restart would otherwise need a long replay.
 */
const QUIET_MS = 5_000
/** The number of entries or bytes at which a replay counts as long: about a tenth of a second. */
const LONG_REPLAY_ENTRIES = 1024
const LONG_REPLAY_BYTES = 1024 * 1024
/**
 * Snapshot writing is normally throttled, so that client writes can continue. It switches to full speed if the log
 * meanwhile grows by this fraction of the previous snapshot's size, because a restart would have to replay all those
 * entries. The resulting byte threshold is clamped between `snapshotBytes` and `snapshotBytesMax`.
 */
const HURRY_PART = 1 / 4
/**
 * If no member has needed the latest full snapshot for this long, the node takes a local-only snapshot, because those
 * are faster to restore.
 */
const OWN_AFTER_MS = 15_000
/**
 * A snapshot is due once this many bytes of state have changed, but no sooner than {@link STALE_AFTER_MS} after the
 * last one. Log size alone is not enough, because a few entries can write or delete gigabytes, which a restart would
 * have to redo.
 */
const STALE_BYTES = 128 * 1024 * 1024
const STALE_AFTER_MS = 15_000
/** The smallest factor by which a member scales its snapshot thresholds. */
const THRESHOLD_FACTOR_MIN = 0.5

interface SnapshotKeeperInit {
  /** This node's id. It seeds the jitter of the node's snapshot thresholds. */
  readonly id: NodeId
  readonly settings: RaftSettings
  /** Called when a saved snapshot is ready for log compaction. */
  readonly onSaved: () => void
  /** Called when a snapshot has become durable. */
  readonly onTaken?: (snapshot: SnapshotMeta) => void
}

/** A request to take a snapshot immediately. */
interface SnapshotRequest {
  /** How many entries to keep before the snapshot. @default as configured */
  readonly trailingEntries: number | undefined
  /** Called with false if the last snapshot already covers everything applied. */
  readonly done: Callback<boolean>
}

/** A durable snapshot that waits to be recorded in the log. */
interface SavedSnapshot {
  readonly snapshot: SnapshotMeta
  /** False if the log already records this snapshot, and only needs further compaction. */
  readonly isNew: boolean
  readonly keepsNoEntries?: boolean
}

export class SnapshotKeeper {
  readonly #components: RaftDriverComponents
  readonly #init: SnapshotKeeperInit
  /** Index of the last snapshot that was taken, received or attempted. */
  #lastIndex = 0
  #busy = false
  /** The size of the trailing entries that the last compaction retained before its snapshot. */
  #keptBytes = 0
  #saved: SavedSnapshot | undefined
  /** Whether a compaction is in progress. If so, `#keptBytes` is already updated, but the log has not shrunk yet. */
  #compacting = false
  /** Index of the newest snapshot that is durable. */
  #durableIndex = 0
  /** Requests waiting for the next snapshot, and requests served by the snapshot in progress. */
  #requests: SnapshotRequest[] = []
  #activeRequests: SnapshotRequest[] = []
  /** The last snapshot is corrupt or unusable by other members, so a full one is due regardless of thresholds. */
  #replacing = false
  /** The snapshot in progress is a full one. */
  #isForAll = false
  /** When members stopped needing the latest full snapshot. Undefined if the latest snapshot is local-only. */
  #idleSinceMs: number | undefined
  /** The size of the last snapshot that was taken or restored. 0 if there is none. */
  #writtenBytes = 0
  /** If the log replay at startup is long, its last index, at which a snapshot becomes due. Otherwise 0. */
  #replayedIndex = 0
  /**
   * This member's jitter factor, between {@link THRESHOLD_FACTOR_MIN} and 1. It scales the thresholds that trigger
   * expensive snapshots.
   */
  readonly #thresholdFactor: number
  /** Size of the log when the current snapshot became due. */
  #bytesWhenDue = 0
  /** The applied index at the last check, and the time at which it last changed. */
  #appliedIndex = 0
  #quietSinceMs = 0
  /** When `due` was last called, and when the last snapshot began. */
  #checkedMs = 0
  #beganMs = 0
  taken = 0
  /** The snapshots that are being sent, or have only just been, to followers that lost their state (see state-loss.ts). */
  readonly shared = new Map<NodeId, SnapshotMeta>()

  constructor(components: RaftDriverComponents, init: SnapshotKeeperInit) {
    this.#components = components
    this.#init = init
    this.#thresholdFactor = THRESHOLD_FACTOR_MIN + (1 - THRESHOLD_FACTOR_MIN) * fractionOf(init.id)
  }

  /** Initializes the bookkeeping from the snapshot and log that were loaded at startup. */
  begin(core: RaftCore): void {
    const { snapshot, firstIndex } = core.status()
    this.#lastIndex = snapshot?.index ?? 0
    this.#durableIndex = this.#lastIndex
    this.#keptBytes = core.bytesBetween(firstIndex - 1, Math.max(firstIndex - 1, this.#lastIndex))
    this.#restored(snapshot)
    if (snapshot !== undefined && this.#components.stateMachine.isOwn?.(snapshot) !== true)
      this.#idleSinceMs = 0
    const { commitIndex } = core
    const replayedBytes = core.bytesBetween(this.#lastIndex, commitIndex)
    const isLong =
      this.#hasManyEntries(commitIndex - this.#lastIndex) ||
      replayedBytes >= Math.max(LONG_REPLAY_BYTES, this.#writtenBytes / BYTES_PER_BYTE)
    if (isLong) this.#replayedIndex = commitIndex
  }

  #restored(snapshot: SnapshotMeta | undefined): void {
    const sizeBytes = snapshot && this.#components.snapshots.sizeOf?.(snapshot)
    if (sizeBytes !== undefined) this.#writtenBytes = sizeBytes
  }

  /** Whether replaying `count` entries is slow, both in absolute terms and compared with restoring a snapshot. */
  #hasManyEntries(count: number): boolean {
    return count >= Math.max(LONG_REPLAY_ENTRIES, this.#writtenBytes / BYTES_PER_ENTRY)
  }

  /** Makes a snapshot due, if anything was applied since the last one. */
  request(request: SnapshotRequest): void {
    this.#requests.push(request)
  }

  /**
   * Completes the pending requests if the last snapshot already covers everything applied. If a request sets
   * `trailingEntries`, the log is first compacted accordingly.
   */
  completeWithoutSnapshot(core: RaftCore): void {
    if (this.#requests.length === 0 || this.#occupied) return
    if (core.appliedIndex > this.#durableIndex) return
    const requests = this.#requests.splice(0)
    const { snapshot } = core.status()
    if (snapshot === undefined || requests.every(({ trailingEntries }) => trailingEntries === undefined)) {
      for (const { done } of requests) done(undefined, false)
      return
    }
    this.#activeRequests = requests
    this.#saved = { snapshot, isNew: false }
    this.#init.onSaved()
  }

  installed(snapshot: SnapshotMeta): void {
    this.#lastIndex = Math.max(this.#lastIndex, snapshot.index)
    this.#durableIndex = Math.max(this.#durableIndex, snapshot.index)
    this.#keptBytes = 0
    this.#restored(snapshot)
    this.#idleSinceMs = 0
  }

  /** Whether a snapshot or compaction is pending or in progress. */
  get #occupied(): boolean {
    return this.#busy || this.#saved !== undefined || this.#compacting || this.#activeRequests.length > 0
  }

  /** Whether a snapshot is due. Call this often, because it also detects idle periods. */
  due(core: RaftCore, nowMs: number): boolean {
    const isQuiet = this.#isQuiet(core, nowMs)
    this.#checkedMs = nowMs
    if (this.#busy) this.#hurry(core)
    if (this.#occupied) return false
    this.#bytesWhenDue = core.logBytes
    if (this.#replacing) return true
    if (this.#requests.length > 0 && core.appliedIndex > this.#durableIndex) return true
    if (this.#lastIndex < this.#replayedIndex && core.appliedIndex >= this.#replayedIndex) return true
    if (this.#isUnused(core, nowMs) || this.#isStale(nowMs)) return true
    if (isQuiet && this.#isReplayLong(core)) return core.appliedIndex > this.#lastIndex
    return this.#exceeds(core, this.#init.settings) && this.#isWorthIt(core, this.#init.settings)
  }

  /** The snapshots that followers need, which must not be deleted. */
  inUse(core: RaftCore): SnapshotMeta[] {
    return [...core.snapshotsInUse, ...this.shared.values()]
  }

  /** Whether the last snapshot is a full one that no member needs any more. */
  #isUnused(core: RaftCore, nowMs: number): boolean {
    if (this.#idleSinceMs === undefined || this.#components.stateMachine.hasOwnSnapshots !== true)
      return false
    if (this.#idleSinceMs === 0 || this.inUse(core).length > 0) this.#idleSinceMs = nowMs
    return nowMs - this.#idleSinceMs >= OWN_AFTER_MS
  }

  /**
   * Whether enough data has changed to warrant a snapshot, however few entries changed it. After large deletions, a new
   * snapshot frees the disk space.
   */
  #isStale(nowMs: number): boolean {
    const { hasOwnSnapshots, staleBytes = 0 } = this.#components.stateMachine
    if (hasOwnSnapshots !== true || staleBytes < STALE_BYTES) return false
    return nowMs - this.#beganMs >= STALE_AFTER_MS
  }

  /**
   * Stops throttling the snapshot if the log has grown too much. The log is in memory, and cannot be compacted until
   * the snapshot is saved.
   */
  #hurry(core: RaftCore): void {
    const { snapshotBytes, snapshotBytesMax } = this.#init.settings
    const grownBytes = core.logBytes - this.#bytesWhenDue
    const bytesMax = Math.max(snapshotBytes, HURRY_PART * this.#writtenBytes)
    if (grownBytes > Math.min(snapshotBytesMax, bytesMax)) this.#components.snapshots.hurry?.()
  }

  #isQuiet({ appliedIndex }: RaftCore, nowMs: number): boolean {
    if (appliedIndex !== this.#appliedIndex) this.#quietSinceMs = nowMs
    this.#appliedIndex = appliedIndex
    return nowMs - this.#quietSinceMs >= QUIET_MS * this.#thresholdFactor
  }

  /** How much the log has grown since the last compaction. */
  #grownBytes(core: RaftCore): number {
    return core.logBytes - this.#keptBytes
  }

  #isReplayLong(core: RaftCore): boolean {
    return (
      this.#grownBytes(core) >= LONG_REPLAY_BYTES || this.#hasManyEntries(core.appliedIndex - this.#lastIndex)
    )
  }

  /** Whether log growth since the last snapshot has reached the entry or byte limit in `bounds`, ignoring snapshot cost. */
  #exceeds(core: RaftCore, bounds: Pick<RaftSettings, 'snapshotEntries' | 'snapshotBytes'>): boolean {
    const since = core.appliedIndex - this.#lastIndex
    if (since >= bounds.snapshotEntries) return true
    const keptBytes = Math.max(this.#init.settings.trailingBytes, this.#keptBytes)
    return since > 0 && core.logBytes >= bounds.snapshotBytes + keptBytes
  }

  #isWorthIt(core: RaftCore, { snapshotEntriesMax, snapshotBytesMax }: RaftSettings): boolean {
    if (this.#writtenBytes <= CHEAP_BYTES) return true
    if (this.#grownBytes(core) >= this.#writtenBytes * this.#thresholdFactor) return true
    const entriesMax = Math.max(snapshotEntriesMax, this.#writtenBytes / BYTES_PER_ENTRY)
    const snapshotEntries = entriesMax * this.#thresholdFactor
    const replayedBytes = Math.max(QUICK_BYTES, this.#writtenBytes / BYTES_PER_BYTE)
    const snapshotBytes = Math.min(snapshotBytesMax, replayedBytes) * this.#thresholdFactor
    return this.#exceeds(core, { snapshotEntries, snapshotBytes })
  }

  /** Whether the snapshot in progress has to be a full one, which any member can restore. */
  get isForAll(): boolean {
    return this.#isForAll
  }

  began(): void {
    this.#busy = true
    this.#beganMs = this.#checkedMs
    this.#isForAll = this.#replacing
    this.#replacing = false
    // Logged because it takes minutes for a large database.
    if (this.#isForAll) this.#components.logger.info({}, 'writing a full snapshot to send to a member')
    this.#activeRequests = this.#requests.splice(0)
  }

  /** Schedules a full snapshot to replace one that cannot be sent. The state machine still has all the data. */
  replace({ index }: Pick<SnapshotMeta, 'index'>): void {
    const isUnderWay = this.#isForAll && this.#occupied
    if (!isUnderWay && index >= this.#durableIndex) this.#replacing = true
  }

  /**
   * Returns the last snapshot, for a member that needs the state at index `after` or later. If that snapshot is too old
   * or local-only, returns undefined and schedules a full snapshot.
   */
  snapshotToSend(core: RaftCore, after: number): SnapshotMeta | undefined {
    const { snapshot } = core.status()
    const isForAll = snapshot !== undefined && this.#components.stateMachine.isOwn?.(snapshot) !== true
    if (isForAll && snapshot.index >= after) {
      this.#idleSinceMs = 0
      return snapshot
    }
    if (core.appliedIndex >= after) this.replace({ index: this.#durableIndex })
    return undefined
  }

  /**
   * Makes a received snapshot the base of the log, even though the log already has its entries. Calls `done` when that
   * is durable or has failed. Returns false while another snapshot is being taken. With `keepsNoEntries`, no entry
   * that the snapshot covers stays in the log.
   */
  adopt(
    snapshot: SnapshotMeta,
    { keepsNoEntries }: { readonly keepsNoEntries: boolean },
    done: Callback<boolean>,
  ): boolean {
    if (this.#occupied) return false
    this.#activeRequests = [{ trailingEntries: undefined, done }]
    this.#saved = { snapshot, isNew: true, keepsNoEntries }
    this.#init.onSaved()
    return true
  }

  /** Call this when the snapshot that was started will not be taken. */
  abandon(): void {
    this.#busy = false
    this.#requests.unshift(...this.#activeRequests.splice(0))
  }

  save(snapshot: SnapshotMeta, state: StateSnapshot): void {
    const { snapshots, logger } = this.#components
    this.#lastIndex = snapshot.index
    snapshots.save(snapshot, state, (error, writtenBytes) => {
      this.#busy = false
      if (error === undefined) state.saved?.()
      state.release()
      if (error !== undefined) {
        // Not fatal, because the log is still complete. The next attempt follows when a threshold is reached again.
        const level = hasErrorCode(error, 'RAFT_STOPPED') ? 'debug' : 'error'
        logger[level](
          { index: snapshot.index, error: errorMessage(error) },
          'failed to write a snapshot; the Raft log keeps growing until a later one succeeds',
        )
        for (const { done } of this.#activeRequests.splice(0)) done(error, false)
        return
      }
      this.taken++
      this.#writtenBytes = writtenBytes + (state.writtenBytes ?? 0)
      this.#idleSinceMs = state.isOwn === true ? undefined : 0
      this.#init.onTaken?.(snapshot)
      this.#durableIndex = Math.max(this.#durableIndex, snapshot.index)
      this.#saved = { snapshot, isNew: true }
      this.#init.onSaved()
    })
  }

  /** Call this when the last compaction is durable, or when none was necessary. */
  compacted(isNew: boolean): void {
    this.#compacting = false
    for (const { done } of this.#activeRequests.splice(0)) done(undefined, isNew)
  }

  /** Rejects all requests. */
  stop(error: Error): void {
    for (const { done } of [...this.#activeRequests.splice(0), ...this.#requests.splice(0)])
      done(error, false)
  }

  /**
   * Returns a durable snapshot and the index up to which the log can be compacted. Undefined if there is
   * nothing to do.
   */
  takeCompaction(core: RaftCore): { snapshot: SnapshotMeta; through: number; isNew: boolean } | undefined {
    const saved = this.#saved
    this.#saved = undefined
    if (saved === undefined) return undefined
    const { snapshot, isNew } = saved
    const current = core.status().snapshot?.index ?? 0
    if (isNew ? snapshot.index <= current : snapshot.index !== current) {
      // Skip this compaction, because a newer snapshot has since arrived from the leader.
      this.compacted(isNew)
      return undefined
    }
    const through = saved.keepsNoEntries ? snapshot.index : this.#dropThrough(core, snapshot.index)
    this.#keptBytes = core.bytesBetween(through, snapshot.index)
    this.#compacting = true
    return { snapshot, through, isNew }
  }

  /**
   * Returns the index up to which the log can be compacted after a snapshot at `index`. Entries are retained for
   * followers that are receiving a snapshot, catching up or restarting. Otherwise, under continuous writes, they would
   * need one snapshot after another. At most `catchUpBytes` are retained for this, and nothing for long-silent
   * followers. A snapshot request can override the number of trailing entries, but cannot drop entries that followers
   * need.
   */
  #dropThrough(core: RaftCore, index: number): number {
    const { trailingEntries, trailingBytes, catchUpBytes, catchUpMs, electionTimeoutMs } = this.#init.settings
    const requested = this.#activeRequests.flatMap((request) => request.trailingEntries ?? [])
    const through =
      requested.length > 0
        ? core.trailingStart(index, Math.min(...requested), catchUpBytes)
        : core.trailingStart(index, trailingEntries, trailingBytes)
    const needed = core.neededAfter(Math.ceil(catchUpMs / electionTimeoutMs))
    if (needed >= through) return through
    const atMost = core.trailingStart(index, Number.POSITIVE_INFINITY, catchUpBytes)
    return Math.min(through, Math.max(needed, atMost))
  }
}

/**
 * Hashes a name to a number in [0, 1). Uses FNV-1a with an extra mixing step, because names mostly differ in their last
 * characters.
 */
function fractionOf(name: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < name.length; i++) hash = Math.imul(hash ^ name.charCodeAt(i), 0x01000193) >>> 0
  return createPrng(hash).nextUint32() / 0x1_0000_0000
}
