/**
 * What `debros cluster host` tells `cluster up` about a machine. The two may be of different versions, so fields are only
 * ever added.
 */
import type { ArchiveEnd } from '../../backup/format/index.ts'

export interface NodeReport {
  readonly commit: string
  /** The newest that its executable supports. Undefined in versions that cannot compare or try a bucket. */
  readonly featureLevel?: number | undefined
  /** Undefined if the data directory belongs to no cluster. */
  readonly clusterId?: string | undefined
  /** The cluster's ids before recoveries. */
  readonly ancestors: readonly string[]
  /** Empty if unknown. */
  readonly members: readonly { readonly id: string; readonly votes: boolean; readonly address?: string }[]
  /** The term and index of the last log entry. */
  readonly position: readonly [number, number]
  /** Why the directory's cluster is unknown. */
  readonly problem?: string
  /** Undefined unless the node responds as a member. */
  readonly running?: RunningReport | undefined
}

export interface RunningReport {
  /** Whether it has a leader, and has applied all that was committed. */
  readonly isCaughtUp: boolean
  /** The node's own reason, such as a full disk. */
  readonly whyNotReady?: string | undefined
  readonly isLeader: boolean
  /** The members without which the others still have a connected majority. */
  readonly canStop: readonly string[]
  /** The members that respond to it. */
  readonly reaches: readonly string[]
  /** The apps that it serves now. */
  readonly readyApps: readonly string[]
  readonly isFinalized: boolean
  /** The log index of the last SQL write that it has applied. Earlier versions wait for its upload. */
  readonly lastWrite: number
  /** Why the last backup or upload has failed. */
  readonly backupProblem?: string | undefined
  /** Whether it leads, and has yet to compare its log with the bucket. */
  readonly isArchiveUntried?: boolean
  /** The leader's timelines with writes that the cluster has lost. */
  readonly stranded?: readonly number[]
}

/** The off-site archive, after a check of the restore point. */
export interface ArchiveReport extends ArchiveEnd {
  readonly point?: { readonly index: number; readonly timeMs?: number | undefined }
}
