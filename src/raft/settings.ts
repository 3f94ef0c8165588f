/** Settings of a Raft member, validated once. Times in milliseconds, sizes in bytes. */
import { DebrosError, withDefaults } from '../base/index.ts'
import { ENTRY_BYTES_MAX } from '../wire/index.ts'
import type { NodeId } from './core/types.ts'

export interface RaftSettings {
  /** The clock's resolution. All other times are rounded up to it. @default 20 */
  readonly tickMs: number
  /** The interval between the leader's heartbeats. @default 100 */
  readonly heartbeatMs: number
  /**
   * Maximum delay before a follower is sent a new commit index, if no other message carries it. 0 sends it immediately.
   * @default 20
   */
  readonly commitNoticeMs: number
  /** A follower campaigns after hearing from no leader for a random time between 1x and 2x this value. @default 1000 */
  readonly electionTimeoutMs: number
  /**
   * When the leader's connection closes, one follower campaigns immediately. The others campaign one after another,
   * staggered by one to two times this delay. @default 100
   */
  readonly crashHintMs: number
  /** Largest entry. Never more than the network protocol allows, {@link ENTRY_BYTES_MAX}. @default 8 MiB */
  readonly entryBytesMax: number
  /** Bytes of entries per message to a follower. @default 1 MiB */
  readonly appendBytesMax: number
  /** Maximum messages in flight to one follower. A busy leader sends hundreds within 150 ms. @default 1024 */
  readonly inflightMessagesMax: number
  /** Maximum bytes in flight to one follower. The last message may overshoot this limit. @default 8 MiB */
  readonly inflightBytesMax: number
  /** Maximum bytes proposed but not yet committed. Further proposals are rejected as busy. @default 64 MiB */
  readonly uncommittedBytesMax: number
  /**
   * Maximum bytes committed but not yet applied. Beyond this, a leader rejects proposals as busy, and a follower
   * applies backpressure to the leader. @default 64 MiB
   */
  readonly unappliedBytesMax: number
  /** Entries and bytes per call of the state machine. @default 1024, 4 MiB */
  readonly applyEntriesMax: number
  readonly applyBytesMax: number
  /** How long a follower that serves no reads delays applying, to batch entries. 0: no delay. @default 25 */
  readonly applyDelayMs: number
  /**
   * A snapshot is taken once this many entries or bytes have been applied, provided that the log has also grown enough
   * relative to the size of the last snapshot. @default 8192, 4 MiB
   */
  readonly snapshotEntries: number
  readonly snapshotBytes: number
  /**
   * Log growth, in entries or bytes, that forces a snapshot regardless of cost. The entry limit is raised if restoring
   * the snapshot would take longer than replaying that many entries. The byte limit is lowered for small snapshots.
   * @default 32_768, 64 MiB
   */
  readonly snapshotEntriesMax: number
  readonly snapshotBytesMax: number
  /**
   * How many entries and bytes of log preceding the snapshot survive compaction, so that slightly lagging followers can
   * still catch up from the log. @default 4096, 16 MiB
   */
  readonly trailingEntries: number
  readonly trailingBytes: number
  /** Maximum bytes of log retained in memory for followers that lag beyond the trailing entries. @default 128 MiB */
  readonly catchUpBytes: number
  /** Maximum additional bytes of log retained on disk for lagging followers. @default 4 GiB */
  readonly catchUpDiskBytes: number
  /** How long a lagging follower may be silent before entries are no longer retained for it. @default 60_000 */
  readonly catchUpMs: number
  /** Maximum concurrent snapshot transfers. Further followers are queued. @default 2 */
  readonly snapshotSendsMax: number
  /** The total rate for sending snapshots, in bytes per second. 0: no limit. @default 32 MiB */
  readonly snapshotBytesPerSecond: number
  /** The initial and maximum backoff after a failed snapshot transfer. @default 200, 10_000 */
  readonly snapshotRetryMs: number
  readonly snapshotRetryMaxMs: number
  /** A joining voter is promoted once it is at most this many entries behind. @default 256 */
  readonly promoteLagEntries: number
  /** A joining voter is also promoted once it has everything that was committed this long ago. @default 500 */
  readonly promoteLagMs: number
  /** After losing leadership, how long to wait for the outcome of unfinished proposals. @default 2000 */
  readonly outcomeWaitMs: number
}

const MIB = 1024 * 1024

export const DEFAULT_RAFT_SETTINGS: RaftSettings = Object.freeze({
  tickMs: 20,
  heartbeatMs: 100,
  commitNoticeMs: 20,
  electionTimeoutMs: 1000,
  crashHintMs: 100,
  entryBytesMax: ENTRY_BYTES_MAX,
  appendBytesMax: MIB,
  inflightMessagesMax: 1024,
  inflightBytesMax: 8 * MIB,
  uncommittedBytesMax: 64 * MIB,
  unappliedBytesMax: 64 * MIB,
  applyEntriesMax: 1024,
  applyBytesMax: 4 * MIB,
  applyDelayMs: 25,
  snapshotEntries: 8192,
  snapshotBytes: 4 * MIB,
  snapshotEntriesMax: 32_768,
  snapshotBytesMax: 64 * MIB,
  trailingEntries: 4096,
  trailingBytes: 16 * MIB,
  catchUpBytes: 128 * MIB,
  catchUpDiskBytes: 4096 * MIB,
  catchUpMs: 60_000,
  snapshotSendsMax: 2,
  snapshotBytesPerSecond: 32 * MIB,
  snapshotRetryMs: 200,
  snapshotRetryMaxMs: 10_000,
  promoteLagEntries: 256,
  promoteLagMs: 500,
  outcomeWaitMs: 2000,
})

const MAY_BE_ZERO: ReadonlySet<string> = new Set<keyof RaftSettings>([
  'commitNoticeMs',
  'applyDelayMs',
  'trailingEntries',
  'trailingBytes',
  'catchUpBytes',
  'catchUpDiskBytes',
  'catchUpMs',
  'snapshotBytesPerSecond',
  'promoteLagEntries',
  'promoteLagMs',
])

/**
 * Fills in defaults and checks that the settings are consistent, or throws `RAFT_SETTINGS_INVALID`. `logScale` scales
 * down the default size limits of the in-memory log.
 */
export function resolveRaftSettings(settings: Partial<RaftSettings>, logScale = 1): RaftSettings {
  const defaults = { ...DEFAULT_RAFT_SETTINGS }
  for (const name of ['snapshotBytesMax', 'trailingBytes', 'catchUpBytes'] as const)
    defaults[name] *= logScale
  const resolved = withDefaults(defaults, settings)
  for (const [name, value] of Object.entries(resolved)) {
    const minimum = MAY_BE_ZERO.has(name) ? 0 : 1
    if (!Number.isSafeInteger(value) || value < minimum) {
      throw new DebrosError('RAFT_SETTINGS_INVALID', `${name} must be a whole number of at least ${minimum}`)
    }
  }
  if (resolved.electionTimeoutMs < 3 * resolved.heartbeatMs) {
    throw new DebrosError(
      'RAFT_SETTINGS_INVALID',
      `the election timeout (${resolved.electionTimeoutMs} ms) must be at least three heartbeats (${resolved.heartbeatMs} ms each)`,
    )
  }
  if (resolved.heartbeatMs < resolved.tickMs) {
    throw new DebrosError('RAFT_SETTINGS_INVALID', 'the heartbeat interval must be at least one tick')
  }
  if (resolved.entryBytesMax > ENTRY_BYTES_MAX) {
    throw new DebrosError('RAFT_SETTINGS_INVALID', `entryBytesMax must be at most ${ENTRY_BYTES_MAX}`)
  }
  return resolved
}

export function ticksOf(ms: number, settings: RaftSettings): number {
  return Math.max(1, Math.ceil(ms / settings.tickMs))
}

/** The part of these settings that the core needs. */
export function coreSettings(id: NodeId, peerId: string | undefined, settings: RaftSettings) {
  return {
    id,
    peerId,
    electionTicks: ticksOf(settings.electionTimeoutMs, settings),
    heartbeatTicks: ticksOf(settings.heartbeatMs, settings),
    commitNoticeTicks: settings.commitNoticeMs === 0 ? 0 : ticksOf(settings.commitNoticeMs, settings),
    crashHintTicks: ticksOf(settings.crashHintMs, settings),
    appendBytesMax: settings.appendBytesMax,
    inflightMessagesMax: settings.inflightMessagesMax,
    inflightBytesMax: settings.inflightBytesMax,
    uncommittedBytesMax: settings.uncommittedBytesMax,
  }
}
