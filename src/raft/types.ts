/**
 * The Raft driver's ports (its interfaces to the outside world), options and status. Each port is small enough to be
 * simulated: production, in-process clusters and the simulator run the same core and driver, and differ only in how
 * they implement the ports. A port invokes each callback exactly once, and never synchronously.
 */

import type { Logger, Prng } from '../base/index.ts'
import type { CoreStatus } from './core/core.ts'
import type {
  ClusterConfig,
  Entry,
  HardState,
  LogPosition,
  Member,
  Message,
  NodeId,
  Role,
  SnapshotMeta,
} from './core/types.ts'
import type { Scopes } from './scoped-reads.ts'
import type { RaftSettings } from './settings.ts'

export type Callback<T = void> = (error: Error | undefined, value: T) => void

/** Turns a call with a callback into a promise. */
export function promised<T = void>(start: (done: Callback<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, value) => (error === undefined ? resolve(value) : reject(error)))
  })
}

export interface Timer {
  cancel(): void
}

export interface Clock {
  /** Milliseconds on a monotonic clock. */
  now(): number
  every(intervalMs: number, run: () => void): Timer
  after(delayMs: number, run: () => void): Timer
  /** Defers `run` until after all queued work, so that many inputs are batched into one driver pass. */
  defer(run: () => void): void
}

/** The log as a store found it on disk. */
export interface StoredLog {
  readonly hardState: HardState | undefined
  readonly snapshot: SnapshotMeta | undefined
  /** The stored entries, without gaps. They may begin at or before the snapshot's index (trailing entries). */
  readonly entries: readonly Entry[]
}

/** An atomic, durable write to the log. All of it is on disk once the callback runs; an incomplete write has no effect. */
export interface LogWrite {
  readonly hardState: HardState | undefined
  /** A snapshot to install: all entries are dropped, and the snapshot becomes the log's base. */
  readonly snapshot: SnapshotMeta | undefined
  /** Contiguous entries, which replace all stored entries from `entries[0].index` on. */
  readonly entries: readonly Entry[]
}

/**
 * Durable log of one Raft group. Calls are made one at a time. Any error is final: the driver stops
 * the node and never writes again (a retried sync may falsely succeed; see docs/consistency.md).
 */
export interface LogStore {
  load(done: Callback<StoredLog | undefined>): void
  write(write: LogWrite, done: Callback): void
  /** Records `snapshot` (already durable) and drops entries with index <= `through`. */
  compact(snapshot: SnapshotMeta, through: number, done: Callback): void
}

/** Stores chunks of the catch-up log, keyed by their first index. Chunks need not be durable, and errors are not fatal. */
export interface CatchUpStore {
  write(first: number, entries: readonly Entry[], done: Callback): void
  read(first: number, done: Callback<readonly Entry[]>): void
  /** Deletes a chunk, if it exists. */
  remove(first: number, done: Callback): void
}

/** A state machine's consistent state at one index. It can be read once, while applying continues. */
export interface StateSnapshot {
  chunks(): AsyncIterable<Uint8Array>
  /**
   * Whether the snapshot is local-only: it refers to other files on this disk, so no other node can restore it.
   * @default false
   */
  readonly isOwn?: boolean
  /** Bytes written for this snapshot in addition to its chunks. @default 0 */
  readonly writtenBytes?: number
  /** Called before `release` if the chunks are durable. */
  saved?(): void
  /** Frees its resources; called once, whether or not it was read to the end. */
  release(): void
}

/** Snapshot files. A snapshot exists once `save` or a completed transfer has made it durable. */
export interface SnapshotStore {
  /** Calls back with the number of bytes written. */
  save(snapshot: SnapshotMeta, state: StateSnapshot, done: Callback<number>): void
  /** The size of a snapshot from which the state was restored. Undefined if that is not known. */
  sizeOf?(snapshot: SnapshotMeta): number | undefined
  /** Asks to finish the current `save` as fast as possible, because the log is growing fast. */
  hurry?(): void
  /**
   * Deletes snapshots that are older than `snapshot` and not in `inUse`, once their readers have finished. Newer
   * snapshots stay, because one may have been saved or received before the log recorded `snapshot`.
   */
  retain(snapshot: SnapshotMeta, inUse: readonly SnapshotMeta[]): void
}

export interface StateMachine {
  /**
   * Applies committed entries in order, and calls back with one result per entry. A failed statement is reported as an
   * ordinary result. Calling back with an error means that this replica can no longer be trusted, and stops the node.
   */
  apply(entries: readonly Entry[], done: Callback<readonly unknown[]>): void
  /**
   * Takes a snapshot at the last applied index. Never called while an apply is in progress. If `isForAll` is set, other
   * members must be able to restore it.
   */
  snapshot(isForAll: boolean, done: Callback<StateSnapshot>): void
  /** Whether the state machine supports local-only snapshots, which cost less than full ones. @default false */
  readonly hasOwnSnapshots?: boolean
  /**
   * Bytes changed since the last local snapshots. Counts both newly written data, and deleted data that those snapshots
   * still keep on disk.
   * @default 0
   */
  readonly staleBytes?: number
  /** Whether only this node can restore a stored snapshot. @default false */
  isOwn?(snapshot: SnapshotMeta): boolean
  /** Replaces the state with the stored snapshot, even after an error. */
  restore(snapshot: SnapshotMeta, done: Callback): void
  /**
   * Whether this error from `apply`, `snapshot` or `restore` can be repaired by fetching another member's state.
   * @default never
   */
  isReplaceable?(error: Error): boolean
  /** The lowest index of a snapshot that can replace the state once it is lost. @default 0 */
  readonly replaceableFrom?: number
  /**
   * Whether other members may have replaced one of these entries. Such an entry is not sent, and does not stay in the log
   * after a repair. @default false
   */
  hasUnsettled?(entries: readonly Entry[]): boolean
  /** Set while the state machine is stuck before an entry that it cannot apply. */
  readonly stuck?: { readonly index: number } | undefined
}

/**
 * Records the applied position for use after a restart. Applied entries are committed, so the restarted node can replay
 * them without contacting other nodes, and never exposes an older state than before.
 */
export interface AppliedNote {
  /** The position recorded before the restart, if any. */
  readonly left: LogPosition | undefined
  /**
   * Records the position synchronously, or throws. The record must survive a process exit. It need not survive an OS
   * crash, because an older or missing record is still safe. The call must take only microseconds, because writes wait
   * for it.
   */
  write(position: LogPosition): void
}

export interface Transport {
  /** Sends a message, best effort: never blocks, and may drop it. Order is FIFO within each class of messages. */
  send(message: Message): void
  /**
   * Streams a stored snapshot, and reports success once the receiver has all of it. `SNAPSHOT_INTERRUPTED` means that
   * the receiver has a partial copy, so resending the same snapshot would resume the transfer.
   */
  sendSnapshot(message: Extract<Message, { type: 'snapshot' }>, done: Callback): void
  /** Sets which nodes may open streams, and their addresses. Called on every change. */
  setMembers(
    members: readonly { readonly id: NodeId; readonly peerId: string; readonly address: string }[],
  ): void
}

export interface RaftDriverComponents {
  readonly clock: Clock
  readonly logStore: LogStore
  /** Disk storage for compacted entries that lagging followers need. @default followers only get the entries in memory */
  readonly catchUpStore?: CatchUpStore
  readonly snapshots: SnapshotStore
  readonly transport: Transport
  readonly stateMachine: StateMachine
  /**
   * Records the applied position across restarts. @default nothing is recorded, and every process starts from the
   * snapshot
   */
  readonly appliedNote?: AppliedNote
  /** Lets reads skip waiting for entries that cannot affect them. @default every read waits for all entries */
  readonly scopes?: Scopes
  readonly prng: Prng
  readonly logger: Logger
}

export interface RaftDriverInit {
  readonly id: NodeId
  /** This node's peer id, as listed in the membership. @default node ids are assumed never to be reused */
  readonly peerId?: string
  readonly settings: RaftSettings
  /** Bootstraps a cluster with these members. Ignored if there is a stored log. */
  readonly bootstrap?: readonly Member[]
  /** Called when the role, term or leader changes. */
  readonly onRoleChange?: (state: { role: Role; term: number; leader: NodeId | undefined }) => void
  /** Called when a snapshot is restored at startup, taken locally, or received from a leader and installed. */
  readonly onSnapshot?: (what: 'restored' | 'taken' | 'installed', snapshot: SnapshotMeta) => void
  /** Called when the membership in force changes. */
  readonly onConfigChange?: (config: ClusterConfig) => void
  /** Called when an error has stopped the driver. Nothing is acknowledged after that error. */
  readonly onFatal: (error: Error) => void
}

export interface RaftStatus extends CoreStatus {
  readonly backlogEntries: number
  /** Size of the catch-up log on disk. */
  readonly catchUpLogBytes: number
  readonly pendingProposals: number
  /** Milliseconds since the leader was heard from; 0 on the leader, undefined if never. */
  readonly lastContactMs: number | undefined
  /** Snapshots taken here and received from a leader, since start. */
  readonly snapshotsTaken: number
  readonly snapshotsInstalled: number
}
