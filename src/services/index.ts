export { forApplication } from './application.ts'
export { Batches } from './batches/batch-service.ts'
export { clusterUsage } from './cluster-usage.ts'
export {
  type DeploymentItem,
  DeploymentReader,
  DeploymentStore,
  type StoredRecord,
  unsealRecord,
} from './deployment-store.ts'
export {
  embeddedBatches,
  embeddedDatabase,
  embeddedPubSub,
  embeddedQueue,
  embeddedStorage,
} from './embedded.ts'
export { Inspection } from './inspection/inspection.ts'
export { KvService } from './kv/storage-service.ts'
export { Namespaces } from './namespaces.ts'
export { QueuedWrites } from './queue/queued-writes.ts'
export { FailureLog } from './request-log/failure-log.ts'
export { loggedServices } from './request-log/logged-services.ts'
export { loggedSignIns } from './request-log/logged-sign-ins.ts'
export { whenServed } from './served.ts'
export { Activity } from './sql/activity.ts'
export { BACKUP_IDLE_MS, LentChunks } from './sql/backups.ts'
export { SqlService } from './sql/database-service.ts'
export { beginColumnHistory } from './sql/first-replica.ts'
export { FollowerReads } from './sql/follower-reads.ts'
export { Lookups } from './sql/lookups.ts'
export {
  checkKnown,
  hasData,
  type LeftOutComponents,
  leftOutOf,
  type Stores,
} from './sql/namespace-contents.ts'
export { TimeLimits } from './sql/time-limits.ts'
