/**
 * The driver's ports, options and status. Each port is small enough to be simulated: production, in-process clusters
 * and the simulator run the same core and driver, and differ only in the implementations of these ports. A port calls
 * back exactly once, and never before the call returns.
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
  /** Runs soon, after everything that is already waiting, so that many inputs share one pass of the loop. */
  defer(run: () => void): void
}

/** The log as a store found it on disk. */
export interface StoredLog {
  readonly hardState: HardState | undefined
  readonly snapshot: SnapshotMeta | undefined
  /** Contiguous; may begin at or before the snapshot's index (trailing entries). */
  readonly entries: readonly Entry[]
}

/** One durable step. When the callback comes, all of it is on disk; otherwise none of it counts. */
export interface LogWrite {
  readonly hardState: HardState | undefined
  /** Install: drop every entry, then record this snapshot as the log's beginning. */
  readonly snapshot: SnapshotMeta | undefined
  /** Contiguous; stored entries at or after the first one's index are replaced. */
  readonly entries: readonly Entry[]
}

/**
 * Durable log of one Raft group. Calls are made one at a time. Any error is final: the driver stops
 * the node and never writes again (a retried sync may falsely succeed; see docs/consistency.md).
 */
export interface LogStore {
  load(done: Callback<StoredLog | undefined>): void
  write(batch: LogWrite, done: Callback): void
  /** Records `snapshot` (already durable) and drops entries with index <= `through`. */
  compact(snapshot: SnapshotMeta, through: number, done: Callback): void
}

/** Chunks of the catch-up log, by the index of their first entry. They need not be durable, and no error is final. */
export interface CatchUpStore {
  write(first: number, entries: readonly Entry[], done: Callback): void
  read(first: number, done: Callback<readonly Entry[]>): void
  /** Ignores a missing chunk. */
  remove(first: number, done: Callback): void
}

/** A state machine's consistent state at one index. It can be read once, while applying continues. */
export interface StateSnapshot {
  chunks(): AsyncIterable<Uint8Array>
  /** Only this node can restore it, because it refers to other files on its disk. @default false */
  readonly isOwn?: boolean
  /** How many bytes it has stored besides its chunks. @default 0 */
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
   * Drops every snapshot that is older than this one and not in use, once nobody reads it. Newer ones stay: one may
   * have been saved or received before the log learned of this one.
   */
  retain(snapshot: SnapshotMeta, inUse: readonly SnapshotMeta[]): void
}

export interface StateMachine {
  /**
   * Applies committed entries in order and returns one result per entry. A failing statement is a
   * result; an error means this replica can no longer be trusted, and stops the node.
   */
  apply(entries: readonly Entry[], done: Callback<readonly unknown[]>): void
  /**
   * Never called while an apply is in progress. The snapshot stands for the last applied index. `isForAll`: other members
   * have to be able to restore it.
   */
  snapshot(isForAll: boolean, done: Callback<StateSnapshot>): void
  /** Whether local snapshots cost less than full ones. @default false */
  readonly hasOwnSnapshots?: boolean
  /** Bytes freed since the last local snapshots but still held by them, or written since. @default 0 */
  readonly staleBytes?: number
  /** Whether only this node can restore a stored snapshot. @default false */
  isOwn?(snapshot: SnapshotMeta): boolean
  /** Replaces the state with the stored snapshot, even after an error. */
  restore(snapshot: SnapshotMeta, done: Callback): void
  /**
   * Whether the state can be replaced by that of another member after this error of `apply`, `snapshot` or `restore`.
   * @default never
   */
  isReplaceable?(error: Error): boolean
}

/**
 * Records how far this node has applied its log, for its next process. Everything applied was committed. So
 * the next process can apply it again without asking other nodes, and never shows an older state than this
 * one did.
 */
export interface AppliedNote {
  /** The record of the previous process. Undefined if there is none. */
  readonly left: LogPosition | undefined
  /**
   * When it returns, the record survives the end of the process. It need not survive a crash of the system:
   * an older record, or none, is also correct. Takes microseconds, because writes wait for it. Throws if it
   * fails.
   */
  write(position: LogPosition): void
}

export interface Transport {
  /** Best effort, in order within each class of messages. Never blocks, and may drop messages. */
  send(message: Message): void
  /**
   * Streams a stored snapshot. Calls back without an error once the receiver has all of it. The error
   * `SNAPSHOT_INTERRUPTED` means that the receiver has kept a part, and sending the same snapshot again would
   * continue from there.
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
  /** @default followers only get the entries in memory */
  readonly catchUpStore?: CatchUpStore
  readonly snapshots: SnapshotStore
  readonly transport: Transport
  readonly stateMachine: StateMachine
  /** @default nothing is recorded, and every process starts from the snapshot */
  readonly appliedNote?: AppliedNote
  /** @default every read waits for all entries */
  readonly scopes?: Scopes
  readonly prng: Prng
  readonly logger: Logger
}

export interface RaftDriverInit {
  readonly id: NodeId
  /** This node's key, as in its member entry. @default no id is ever reused by another node */
  readonly peerId?: string
  readonly settings: RaftSettings
  /** Bootstraps a cluster with these members. Ignored if there is a stored log. */
  readonly bootstrap?: readonly Member[]
  /** Role, term or leader changed. */
  readonly onRoleChange?: (state: { role: Role; term: number; leader: NodeId | undefined }) => void
  /** A snapshot was restored at the start, taken here, or received from a leader and installed. */
  readonly onSnapshot?: (what: 'restored' | 'taken' | 'installed', snapshot: SnapshotMeta) => void
  /** The membership in force changed. */
  readonly onConfigChange?: (config: ClusterConfig) => void
  /** The driver stopped because of an error. Nothing was or will be acknowledged after it. */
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
