/** What nodes report to operators: their status, the checkups of all members, and their current work. */
import type { ApplyingEntry } from '../sql/index.ts'
import type { InspectionService } from './inspection.ts'
import type { NamespaceUsage } from './namespaces/index.ts'

/** Why a running node is no longer part of its cluster. */
export interface Detached {
  /**
   * - `removed`: the node was removed from the membership;
   * - `superseded`: the cluster was recovered by hand, under a new id, without this node.
   */
  readonly reason: 'removed' | 'superseded'
  /** What happened, and what an operator can do. */
  readonly message: string
}

export interface LeaderAddress {
  readonly id: string
  readonly address: string
}

export interface NodeStatus {
  readonly nodeId: string
  readonly peerId: string
  readonly clusterId: string
  readonly address: string
  readonly apiAddress: string
  readonly ready: boolean
  readonly detached: Detached | undefined
  readonly dataDir: string
  readonly dataDirBytes: number
  /** The earliest expiry among the apps' automatic certificates. 0 if any certificate is missing. */
  readonly appCertificateExpiresMs?: number | undefined
  /** The data directory's disk space. Undefined for an in-memory node. */
  readonly disk?: DiskSpace | undefined
  readonly leader: LeaderAddress | undefined
  readonly raft: {
    readonly state: 'Leader' | 'Follower' | 'Candidate' | 'Shutdown'
    readonly voter: boolean
    readonly term: number
    readonly lastLogIndex: number
    readonly lastLogTerm: number
    readonly commitIndex: number
    readonly appliedIndex: number
    /** Term of the last applied entry. */
    readonly appliedTerm: number
    readonly pendingApply: number
    readonly snapshotIndex: number
    readonly snapshotTerm: number
    readonly logEntries: number
    readonly logBytes: number
    /** The size of the older log entries that the leader keeps on disk for lagging members. */
    readonly catchUpLogBytes: number
    /** Milliseconds since the leader was heard from; 0 on the leader, undefined if never. */
    readonly lastContactMs: number | undefined
  }
  readonly members: readonly {
    readonly id: string
    readonly address: string
    readonly voter: boolean
    /** Whether this node is connected to the member; true for the node itself. */
    readonly connected?: boolean
  }[]
  readonly snapshots: {
    /** Where the snapshots are stored. */
    readonly location: string
    /** Size on disk, including a partial transfer. */
    readonly bytes: number
    /** The complete snapshots, oldest first. */
    readonly stored: readonly { readonly index: number; readonly term: number }[]
  }
  /** Index of the last entry that changed a database. */
  readonly dbAppliedIndex: number
  /** The feature level in force. */
  readonly featureLevel?: number
  readonly applying?: ApplyingEntry | undefined
  /** The usage of this node's busiest namespaces, busiest first, followed by the total of the rest as `_other`. */
  readonly usage?: readonly (NamespaceUsage & { readonly namespace: string })[]
  readonly outbound: OutboundStatus
  /** The SOCKS5 proxy for connections to non-local addresses. Undefined if no proxy is used. */
  readonly proxy?:
    | { readonly address: string; readonly reachable: boolean; readonly error: string | undefined }
    | undefined
  /** The last consistency check; undefined before the first. */
  readonly integrity: IntegrityReport | undefined
  readonly settings: {
    readonly heartbeatMs: number
    readonly electionTimeoutMs: number
    readonly snapshotThreshold: number
    readonly trailingLogs: number
    readonly leaderPriority: number
    /** How long members may be silent before they are removed; 0: forever. */
    readonly reapNodeTimeoutMs: number
    readonly reapReadOnlyNodeTimeoutMs: number
    readonly foreignKeys: boolean
  }
  readonly sqlite: {
    readonly version: string
    readonly compileOptions: readonly string[]
    readonly sizeBytes: number
    readonly namespaces: readonly { name: string; sizeBytes: number }[]
  }
}

export interface IntegrityReport {
  /** The log index at which every replica computed a digest of its state. */
  readonly index: number
  /** When the check ended, by the leader's wall clock, in milliseconds since the epoch. */
  readonly timeMs: number
  /** Ids of members whose states are equal. */
  readonly agreeing: readonly string[]
  /**
   * Ids of members whose state is corrupt or differs from the majority's. If there is no majority, all disagreeing
   * members are listed.
   */
  readonly diverged: readonly string[]
  /** Ids of members that could not be asked, or had no digest for this index. */
  readonly unchecked: readonly string[]
}

/** The state of automatic backups and change data capture, as shown by `/status`. */
export interface OutboundStatus {
  /** Undefined if there are no automatic backups. */
  readonly autoBackup: AutoBackupStatus | undefined
  readonly changeCapture: ChangeCaptureStatus
}

/** The state of automatic backups, as shown by `/status`. */
export interface AutoBackupStatus {
  /** The destination, for display: `dir:` followed by the directory, or an object's URL. */
  readonly destination?: string
  /** The backup directory; '' if backups go to an object store. */
  readonly directory: string
  /** Name of the file, or of the object. */
  readonly name: string
  readonly intervalMs: number
  readonly compress: boolean
  readonly timestamp: boolean
  readonly vacuum: boolean
  /** The newest backup contains everything up to this index. 0 if this node does not know of any backup. */
  readonly lastIndex: number
  /** Data that the last backup omits: see {@link Backup.leftOut}. */
  readonly leftOut?: readonly string[]
  /** The last backup that this process made, if any. */
  readonly last: { readonly timeMs: number; readonly durationMs: number; readonly bytes: number } | undefined
  /** The name of the full cluster backup stored next to the SQLite backup. Undefined if none is made. */
  readonly full?: string | undefined
  /** Time of the newest good backup by any node, in milliseconds since the epoch. Undefined: unknown, or none. */
  readonly newestMs?: number | undefined
  /** Why the last attempt failed. Cleared when an attempt succeeds or another node becomes the leader. */
  readonly failure: string | undefined
  /** The kinds of backups that are made, each with its own state. */
  readonly backups?: readonly BackupState[]
}

/** The state of one kind of automatic backup, as far as this node knows. */
export interface BackupState {
  /** True for a full cluster backup, false for a SQLite file of the namespace `default`. */
  readonly isFull: boolean
  /** Where the backups are stored, for display. */
  readonly destination: string
  /** Time of the newest good backup, in milliseconds since the epoch. 0: none is known. */
  readonly newestMs: number
  /** Whether nothing has been written since the newest backup. Only the leader knows. */
  readonly isCurrent: boolean
  /** How long the next backup is overdue, according to the leader. 0: not overdue. */
  readonly overdueMs: number
  /** The location of an unencrypted SQLite backup that remains beside backups for `recipients`. */
  readonly leftover?: string | undefined
}

export interface ChangeCaptureStatus {
  /** Whether change data capture (CDC) is enabled in the cluster. */
  readonly capturing: boolean
  /** Where this node sends changes while it is the leader. Undefined if it has no endpoint. */
  readonly endpoint: string | undefined
  readonly serviceId: string | undefined
  /** Everything up to this log index has been delivered. */
  readonly deliveredThrough: number
  /** The number of messages waiting to be delivered, and the size of their events. */
  readonly waiting: number
  readonly waitingBytes: number
  /** Why the last delivery failed. Undefined once deliveries succeed. */
  readonly failure: string | undefined
}

// The state of every member, to explain why a cluster is slow or does not work.

export interface Checkup {
  readonly id: string
  /** The member's advertised `host:port`. */
  readonly address: string
  readonly voter: boolean
  readonly leader: boolean
  /** The member's health report. Undefined if it does not respond. */
  readonly found: CheckupFindings | undefined
  /** Why the member does not respond. */
  readonly error: string
}

export interface CheckupFindings {
  readonly version: string
  /** Whether the node has caught up and accepts requests. */
  readonly ready: boolean
  /** How far the member's clock is ahead of the querying node's, and the error of this measurement. */
  readonly clockAheadMs: number
  readonly clockErrorMs: number
  /** The disk latency of a small write, in milliseconds. 0 for an in-memory node. */
  readonly diskMs: number
  /** Ids of the members to which it is connected. */
  readonly connected: readonly string[]
  /** Why another member does not reach it at its advertised address. '' if it does. Missing: unknown. */
  readonly addressProblem?: string | undefined
  /** Set while the checks of rules and foreign keys have not covered every namespace. */
  readonly scanIncomplete?: boolean | undefined
  /** Entries that are committed but not yet applied. */
  readonly behind: number
  /** Response time in milliseconds. */
  readonly answerMs: number
  /** Why the last automatic backup failed. '' or missing: no known failure. */
  readonly backupFailure?: string
  /** The state of automatic backups. Missing or empty: the member makes none. */
  readonly backups?: readonly BackupState[]
  /** The member's archive for point-in-time recovery. Missing: it has no archive. */
  readonly archive?: ArchiveState | undefined
  /** Readable descriptions of the data that backups of the namespace `default` omit. */
  readonly leftOut?: readonly string[]
  /** Current or upcoming certificate problems, each as `file: problem`. */
  readonly certificates?: readonly string[]
  /** Whether the last consistency check found this member's data corrupt, or different from the majority's. */
  readonly diverged?: boolean | undefined
  /** Login providers whose signing keys could not be fetched at the last attempt. */
  readonly loginProviders?: readonly string[]
  /** Namespaces that have row-level security or a login provider, yet let any wallet read or write all rows. */
  readonly openToWallets?: readonly string[]
  /** Namespaces that a sign-in has opened to every wallet, unless the node is set to allow that. */
  readonly openedBySignIn?: readonly string[]
  /** Copies of running members that have recently tried to rejoin. Each entry is `<node id> <address>`. */
  readonly duplicates?: readonly string[]
  /** The leader address of another cluster that has the same secret, and expects a member at this node's address. */
  readonly otherLeader?: string | undefined
  /**
   * Namespaces that a wallet has claimed by logging in, and that have row-level security or a login provider. Each
   * entry is `<namespace> <wallet>`.
   */
  readonly claimedByWallets?: readonly string[]
  /** Namespaces with a rule that no longer compiles. */
  readonly brokenRules?: readonly string[]
  /** Namespaces in which a view, trigger, rule or search index relies on a rowid that a rebuild would renumber. */
  readonly usedRowids?: readonly string[]
  /** Namespaces that declare foreign keys, but do not enforce them by default. */
  readonly unenforcedKeys?: readonly string[]
  /** Namespaces with a foreign key that is violated, or cannot be checked. Only the leader looks for them. */
  readonly orphanedRows?: readonly string[]
  /** The data directory's disk space. Undefined for an in-memory node. */
  readonly disk?: DiskSpace | undefined
  /** Problems of deployed apps. Each begins with the namespace. */
  readonly appProblems?: readonly string[]
  /** What is wrong with the node's cluster secret, and how to fix it. */
  readonly secretProblem?: string | undefined
  /** See `ClusterService.upgradeProblem`. */
  readonly upgradeProblem?: string | undefined
  /** Set if the node's memory for callers is nearly full, or work waits for it. It names no namespace. */
  readonly memoryProblem?: string | undefined
  /** With `memoryProblem`, the largest fair shares, in order. Each entry is `<share> <MiB>`. */
  readonly memoryHolders?: readonly string[]
  /** Statements that SQLite has failed to plan since the node started: a namespace, a space and a count. */
  readonly internalErrors?: readonly string[]
  /** The log entry before which the node waits, because it cannot apply it. 0 if there is none. */
  readonly stuckAt?: number
  readonly stuckReason?: string
  /** Why a test write to the data directory failed. */
  readonly diskProblem?: string | undefined
  /**
   * Namespaces created before feature level 5 that lack limits for untrusted callers. Each name is followed by the
   * command-line flags that would set the limits.
   */
  readonly missingLimits?: readonly string[]
}

/** A summary of an {@link ArchiveStatus}. */
export interface ArchiveState {
  /** The oldest restore point, in milliseconds since the epoch. 0: none. */
  readonly fromMs: number
  /** Age of the oldest change that is not yet archived. */
  readonly behindMs: number
  /** Why recent changes are missing from the archive. '' if none are missing. */
  readonly problem: string
  /**
   * The lag of the off-site archive. This and the other `copy…` fields come from the leader's {@link
   * ArchiveCopyStatus}.
   */
  readonly copyBehindMs?: number | undefined
  readonly copyProblem?: string | undefined
  readonly copyCannotDelete?: boolean | undefined
  readonly copyStranded: readonly number[]
}

export interface RunningStatement {
  /** The id to pass to `end` to cancel the statement. */
  readonly id: number
  readonly namespace: string
  readonly sql: string
  readonly ranForMs: number
}

export interface SlowStatement {
  readonly kind: 'read' | 'write'
  readonly namespace: string
  readonly sql: string
  readonly tookMs: number
  /** When it ended, in milliseconds since the epoch. */
  readonly timeMs: number
}

/** A Raft status summary that takes microseconds to collect, so it can be polled. */
export interface Pulse {
  readonly term: number
  /** Id of the leading node. Undefined if none is known. */
  readonly leader: string | undefined
  readonly commitIndex: number
  readonly appliedIndex: number
  readonly members: readonly { readonly id: string; readonly connected: boolean }[]
}

export interface ActivityService {
  /** Slow reads that are running on this node. */
  running(): readonly RunningStatement[]
  /** The write that is running. It cannot be cancelled, because all replicas must apply it identically. */
  applying(): ApplyingEntry | undefined
  /** Cancels a read, whose caller gets `CALL_ABORTED`. Returns false if the read has already ended. */
  end(id: number): boolean
  /** The latest slow statements, newest first: reads that ran on this node, and writes that it accepted. */
  slow(): readonly SlowStatement[]
  pulse(): Pulse
  readonly inspection: InspectionService
}

/** The file system of a node's data directory. */
export interface DiskSpace {
  readonly availableBytes: number
  /** A leader with less free space than this rejects writes that add data. */
  readonly reserveBytes: number
}
