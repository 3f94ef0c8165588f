/** Full backups, and point-in-time recovery from the archive of the log. */
import type { CallOptions } from './options.ts'

/**
 * A full backup: databases, keys, durable topics, API keys and rights. Select a namespace in {@link CallOptions}.
 * @default all namespaces, plus the cluster's secrets
 */
export interface ClusterBackup {
  readonly servedBy: string
  /** The backup covers the log up to exactly this index. */
  readonly index: number
  /** The backup file, which contains secrets. Read it like the `chunks` of a {@link Backup}. */
  readonly chunks: AsyncIterable<Uint8Array>
}

export interface RestoreOptions extends CallOptions {
  /** Overwrite existing data in the backup's namespaces. @default reject if they contain data */
  readonly replace?: boolean
  /**
   * What to do with another cluster's API keys, owners, rights, limits and signing keys. `import` them to recover a lost
   * cluster, or `keep` this cluster's and take only the data. A cluster never imports from its own backups, and from
   * another cluster only once. @default import them, but reject with `RESTORE_REFUSED` if they concern what is in use here
   */
  readonly access?: 'import' | 'keep' | undefined
}

export interface Restored {
  /** The restored namespaces. */
  readonly namespaces: readonly string[]
  readonly keys: number
  readonly messages: number
  /**
   * `taken` if API keys, owners and rights were restored from the backup; `kept` if the current ones were left in
   * place. They are kept when a cluster restores its own backup, so that revoked credentials stay revoked.
   */
  readonly access: 'taken' | 'kept'
  /** When the backup was made, in milliseconds since the epoch. */
  readonly timeMs: number
  /** Index of a log entry before the restore began. Point-in-time recovery can return to this index. */
  readonly beforeIndex: number
}

// Point-in-time recovery.

/** A restore point: the state after a log entry. */
export interface ArchiveMoment {
  /** Index of the log entry. */
  readonly index: number
  /** When the entry was proposed, by the leader's clock, in milliseconds since the epoch. */
  readonly timeMs: number
}

export interface FoundMoment extends ArchiveMoment {
  /**
   * Set if a clock went backwards, so that the requested time matches several log positions. The restore point is then
   * the last match, and this field is an earlier log entry that has a later timestamp.
   */
  readonly laterBefore?: ArchiveMoment
}

export interface ArchiveStatus {
  /** The ranges of restore points on this node, oldest first. The node was down during the gaps. */
  readonly spans: readonly { readonly from: ArchiveMoment; readonly to: ArchiveMoment }[]
  readonly bytes: number
  /** The archive's disk budget. Undefined until measured. */
  readonly bytesMax: number | undefined
  /** Age of the oldest applied entry that is not yet archived. 0 if there is none. */
  readonly behindMs: number
  /** Why recent entries or a new base snapshot are missing. Undefined if nothing is missing. */
  readonly problem: string | undefined
}

/** The off-site archive, which the leader writes to the destination of automatic backups. */
export interface ArchiveCopyStatus {
  readonly destination: string
  /**
   * Upper bound on the off-site archive's lag. Undefined until it has caught up under the current leader, which takes
   * less than a minute.
   */
  readonly behindMs: number | undefined
  /** Why the last attempt failed. Undefined if it did not. */
  readonly problem: string | undefined
  /** The credentials cannot delete objects, so expiry depends on the bucket's lifecycle rule. */
  readonly cannotDelete?: boolean
  /** The timelines with writes that the cluster has lost. They are kept until the operator gives them up. */
  readonly stranded?: readonly number[]
}

/** The data needed to reach a restore point: a base snapshot and the log after it. */
export interface ArchiveExcerpt {
  readonly servedBy: string
  readonly bytes: number
  /** The excerpt's bytes, as used by `restore --at`. They contain secrets. */
  readonly chunks: AsyncIterable<Uint8Array>
}

/** One node's archive for point-in-time recovery. Other nodes may cover periods when this node was down. */
export interface ArchiveService {
  readonly status: ArchiveStatus
  /** The off-site archive. Undefined if there is none, or this node is not the leader. */
  readonly copy: ArchiveCopyStatus | undefined
  /**
   * Finds the last log entry that was proposed at this time or before it. Rejects with `ARCHIVE_MOMENT_MISSING`, or as
   * linearizable reads do.
   */
  momentAt(atMs: number, options?: CallOptions): Promise<FoundMoment>
  /** Returns the data needed to restore to `index`. Rejects with `ARCHIVE_MOMENT_MISSING`, or as linearizable reads do. */
  excerpt(index: number, options?: CallOptions): Promise<ArchiveExcerpt>
  /**
   * Returns a namespace to its state after a log entry, and drops its later writes. Rejects like `excerpt` and
   * `ClusterService.restore`. The signal has no effect once that state has been rebuilt.
   */
  restore(index: number, options: CallOptions & { readonly namespace: string }): Promise<Restored>
}
