import type { ClosedTable } from '../../api/index.ts'

export interface ReplicaStatus {
  /** Whether the replica has a complete set of rows, as of some point in time. */
  readonly isReady: boolean
  /** Whether the replica is receiving the cluster's changes. */
  readonly isConnected: boolean
  /** Number of pending writes, which the cluster has not confirmed. */
  readonly waiting: number
  /** Number of rejected writes that the app has not dismissed. */
  readonly refused: number
  /** When the replica was last in sync with the cluster, in milliseconds since the epoch. */
  readonly syncedMs?: number
  /** Why the replica cannot connect, store or send. The replica keeps retrying, unless the problem has closed it. */
  readonly problem?: ReplicaProblem
  /** The progress of the current download, if there is one. */
  readonly progress?: ReplicaProgress
  /** The tables that have not been downloaded yet with their current conditions and columns. */
  readonly missingTables?: readonly string[]
  /** The tables that the cluster is currently not syncing, each with the reason. Other tables keep syncing. */
  readonly closedTables?: readonly ClosedTable[]
}

export interface ReplicaProgress {
  /** Rows received so far. */
  readonly rows: number
  /** The estimated total number of rows. Missing until the cluster has sent an estimate. */
  readonly rowsTotal?: number
  /** When data last arrived, in milliseconds since the epoch. */
  readonly receivedMs: number
}

export interface ReplicaProblem {
  readonly code: string
  readonly message: string
  /** Whether the problem may clear without intervention, as when the network returns. */
  readonly retryable: boolean
}
