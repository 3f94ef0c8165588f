/** Members, leadership and snapshots. */
import type { ArchiveService, ClusterBackup, Restored, RestoreOptions } from './backups.ts'
import type { CallOptions } from './options.ts'
import type { Checkup, Detached, LeaderAddress, NodeStatus } from './status.ts'

/** The state of a node, as it reports it. */
export interface NodeRegistration {
  /** Whether the node has caught up and accepts requests. */
  readonly ready: boolean
  /** Solana address of its operator; "" if there is none. */
  readonly wallet: string
  /** Multiaddrs of its libp2p listeners. */
  readonly multiaddrs: readonly string[]
  /** CPU cores in use, averaged over a few seconds. */
  readonly cpu: number
  readonly memoryBytes: number
  /** Number of connections of peers and clients. */
  readonly connections: number
  readonly uptimeMs: number
  /** Leadership moves to the healthy voter with the highest priority. */
  readonly leaderPriority: number
  /** Set if its disk has only reserved space left. */
  readonly isDiskFull?: boolean | undefined
}

/** A member, as in `/nodes` and `/leader`. */
export interface NodeDescription {
  readonly id: string
  readonly peerId: string
  /** Full URL of its HTTP API; "" if the member does not respond. */
  readonly apiAddress: string
  /** Full URL of its gateway. Undefined if there is none, or the member does not respond. */
  readonly gatewayAddress?: string
  /** `host:port` of its node-to-node listener. */
  readonly address: string
  readonly version: string
  readonly voter: boolean
  readonly reachable: boolean
  readonly leader: boolean
  /** Response time in seconds. */
  readonly time: number
  /** Why the member did not respond; "" if it responded. */
  readonly error: string
  /**
   * When an unresponsive member was last heard from, in milliseconds since the epoch. Undefined if there has been no
   * contact since this node started.
   */
  readonly lastSeenMs?: number
  /** The member's self-reported state. Undefined if the member does not respond, or runs an older version. */
  readonly registration?: NodeRegistration
  /** Ids of the members to which it is connected, itself included. Undefined in the same cases. */
  readonly connected?: readonly string[]
}

export interface TransferOptions extends CallOptions {
  /** Node id of the voter that should lead. @default the most up-to-date one */
  readonly to?: string
}

export interface Transferred {
  /** Node id of the new leader. */
  readonly leader: string
  /** The previous leader's address: its HTTP address if it is this node, otherwise its node-to-node address. */
  readonly servedBy: string
}

export interface Removed {
  /** Whether the node was removed. False if it was not a member. */
  readonly removed: boolean
  readonly servedBy: string
}

export interface SnapshotOptions extends CallOptions {
  /**
   * Log entries to keep before the snapshot, besides those that followers still need. @default as configured
   */
  readonly trailingEntries?: number
}

export interface SnapshotTaken {
  /** Whether a new snapshot was taken. False if an existing snapshot already covered all applied entries. */
  readonly taken: boolean
}

export interface SnapshotsReaped {
  /** The number of deleted snapshots. */
  readonly snapshots: number
}

export interface BranchOptions extends CallOptions {
  /** Allow the branch to replace an existing database. @default false */
  readonly replace?: boolean
}

export interface ClusterService {
  /** The cluster's id. It is no secret: nothing is granted for knowing it. */
  readonly id?: string
  /** The leader, as far as this node knows. Undefined until this node is ready. */
  leader(): LeaderAddress | undefined
  /** Whether this node has a leader, but has not caught up with it since it started. */
  readonly catchingUp?: boolean
  /** Disk space, measured within the last second. Undefined for an in-memory node. */
  readonly disk?: NodeStatus['disk']
  /** Full URL of the leader's HTTP API. Asks the leader if necessary. */
  leaderApiAddress(options?: CallOptions): Promise<string | undefined>
  /** Every member, learners included, sorted by id. Asks all of them in parallel. */
  nodes(options?: CallOptions): Promise<readonly NodeDescription[]>
  /**
   * Whether this node has started (restore, replay, join), can read its database, and belongs to its cluster.
   */
  readonly ready: boolean
  /** The feature level in force, as far as this node has applied the log. `finalize` raises it. */
  readonly featureLevel?: number
  /** Set while the stored data is too old to be served: the members to upgrade or remove, worded to follow the node's name. */
  readonly upgradeProblem?: string | undefined
  /** Set while this node knows that it is no longer part of its cluster. */
  readonly detached: Detached | undefined
  /** Resolves once everything that the leader had committed at the time of the call is applied here. */
  sync(options?: CallOptions): Promise<void>
  /**
   * Transfers leadership, and resolves once another node is the leader. Rejects with:
   * - `RAFT_NO_LEADER` (not-applied, retryable);
   * - `NODE_UNKNOWN`, `TRANSFER_TARGET_INVALID` (not-applied): `to` cannot be the leader;
   * - `RAFT_TRANSFER_FAILED` (not-applied, retryable): no node took over in time;
   * - `RAFT_LEADERSHIP_LOST`, `CALL_TIMEOUT` (unknown).
   */
  transferLeadership(options?: TransferOptions): Promise<Transferred>
  /**
   * Removes a node from the cluster, whether it is running or not. If that node is the leader, it transfers leadership
   * first. Resolves once the removal is committed. Rejects with:
   * - `RAFT_CONFIG_REJECTED` (not-applied): the node is the last voter, or too few of the remaining voters respond;
   * - `RAFT_NO_LEADER`, `RAFT_TRANSFER_FAILED` (not-applied, retryable);
   * - `RAFT_LEADERSHIP_LOST`, `CALL_TIMEOUT` (unknown): retrying the call is harmless.
   */
  removeNode(id: string, options?: CallOptions): Promise<Removed>
  /**
   * Makes a read replica a voter, and resolves once it has caught up and votes. Idempotent. Rejects as `removeNode`
   * does, or with `NODE_UNKNOWN`. A node that does not respond is rejected with `RAFT_CONFIG_REJECTED`.
   */
  promote(id: string, options?: CallOptions): Promise<{ readonly servedBy: string }>
  /** Makes a voter a read replica. Idempotent. Rejects as `removeNode` does, or with `NODE_UNKNOWN`. */
  demote(id: string, options?: CallOptions): Promise<{ readonly servedBy: string }>
  /**
   * Finalizes an upgrade: new features become available, and members can no longer be downgraded. Idempotent. Rejects
   * with:
   * - `CLUSTER_VERSION_MIXED` (not-applied, retryable): a member runs an older version, or does not respond;
   * - `RAFT_NO_LEADER` (not-applied, retryable);
   * - `RAFT_LEADERSHIP_LOST`, `CALL_TIMEOUT` (unknown): retrying the call is harmless.
   */
  finalize(options?: CallOptions): Promise<void>
  /**
   * Continues without a log entry that no member can apply. Idempotent. Rejects with `SKIP_REFUSED` (not-applied) if a
   * member has applied it, or may have.
   */
  skipEntry(index: number, options?: SkipEntryOptions): Promise<void>
  /** Changes the cluster secret, in one log entry. All members must respond. Rejects with `SECRET_CHANGE_REFUSED`. */
  changeSecret(change: SecretChange): Promise<SecretChanged>
  /**
   * Takes a snapshot of this node's data and truncates its log, whatever the thresholds. Rejects with:
   * - `CALL_TIMEOUT` (unknown), after 5 minutes by default: the snapshot may still be taken;
   * - `RAFT_STORAGE_FAILED`, `RAFT_STOPPED`, or whatever else prevented it.
   */
  snapshot(options?: SnapshotOptions): Promise<SnapshotTaken>
  /** Deletes the snapshots of this node that are no longer needed. */
  reap(): Promise<SnapshotsReaped>
  /**
   * Backs up the whole cluster, or one `namespace`. Rejects with `BACKUP_BUSY` (retryable), or as linearizable reads
   * do.
   */
  backup(options?: CallOptions): Promise<ClusterBackup>
  /**
   * Restores a full backup, or one `namespace` from it. The file may be compressed, but not encrypted. The file is
   * validated first. Other namespaces are unchanged. Rejects with:
   * - `BACKUP_FILE_INVALID`, or as {@link DatabaseService.examine} does (not-applied);
   * - `RESTORE_REFUSED` (not-applied): there is data that would be replaced, or the namespace is not in the backup;
   * - `BACKUP_BUSY` (not-applied, retryable);
   * - `RESTORE_INTERRUPTED` (unknown): the backup was partly restored. Retry with `replace`.
   */
  restore(source: AsyncIterable<Uint8Array>, options?: RestoreOptions): Promise<Restored>
  /**
   * Branches the SQL database of namespace `from` into namespace `to`. The branch is copy-on-write, so it is instant at
   * any size. KV keys and topics are not copied. Rejects like other writes, and with `BRANCH_REFUSED` (not-applied) if
   * `from` has no database, or `to` has one and `replace` is not set.
   */
  branch(from: string, to: string, options?: BranchOptions): Promise<void>
  /** This node's archive for point-in-time recovery, if it has one. */
  readonly archive: ArchiveService | undefined
  /** Examines every member, to find out why the cluster is slow or does not work. */
  checkups(options?: CheckupOptions): Promise<readonly Checkup[]>
  /** The `store` part of `/status`. */
  status(): Promise<NodeStatus>
}

export interface SkipEntryOptions {
  /** Skip the entry even if it may have been acknowledged before a restart. @default false */
  readonly force?: boolean | undefined
  /** Skip all queued or offline writes in the entry, rather than the one that has failed. @default false */
  readonly whole?: boolean | undefined
  /** The ids of members that need not respond. They must never start with their data again. @default none */
  readonly lost?: readonly string[] | undefined
  /** Called if nothing was skipped, because the failing write is unknown. The nodes then apply each write on its own. */
  readonly onSplit?: (() => void) | undefined
}

/**
 * `rotate` switches to the `next:` secret of the nodes. `reset` continues after a secret was lost, and changes nothing
 * without `discard`.
 */
export type SecretChange = { readonly kind: 'rotate' } | { readonly kind: 'reset'; readonly discard: boolean }

export interface SecretChanged {
  /** How many records were encrypted again. */
  readonly resealed: number
  readonly discarded: readonly string[]
  /** Members that have not confirmed the change: they may still accept the old secret, or have not stored the new one. */
  readonly pending: readonly string[]
  /** Members whose file or variable still starts with the old secret. */
  readonly stale: readonly string[]
}

export interface CheckupOptions extends CallOptions {
  /** Read no database, and repeat the last findings about rules and foreign keys. @default false */
  readonly quick?: boolean
}
