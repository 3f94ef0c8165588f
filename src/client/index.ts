/** The client library (`newClient`), and clients for the HTTP API. */

export type { Patterns, Right } from '../api/access/index.ts'
export {
  type AccessToken,
  type ApiKey,
  type App,
  type AppInit,
  type AppService,
  type ArchiveState,
  type BackupState,
  type Challenge,
  type ChallengeInit,
  type Checkup,
  type CheckupFindings,
  type ClosedTable,
  type ColumnCondition,
  type CopiedTable,
  type Cursor,
  type Erased,
  type Feed,
  type FeedEvent,
  type FileRef,
  type HistoryPage,
  type IssuedKey,
  type KeyInit,
  type LimitChanges,
  type LiveChange,
  type Login,
  type LoginService,
  type NamespaceInfo,
  type NamespaceLimits,
  type NamespaceService,
  type NetworkBytes,
  type NetworkExpectation,
  type NetworkInfo,
  type NetworkOperation,
  type NetworkStatus,
  type PeerInfo,
  type PeerLoad,
  type PublishReceipt,
  type QueryResult,
  type ReplayEvent,
  type ResetReason,
  type RowChange,
  type RowFile,
  type RowFilter,
  type RowValues,
  type SqlTransaction,
  StatementsError,
  sql,
  type TableRow,
  type TopicEvent,
  type TopicMember,
  type TopicMemberInit,
  type TopicMemory,
  type TopicMessage,
  type TransactionOptions,
  type WalletProof,
} from '../api/index.ts'
export {
  DebrosError,
  type Outcome,
  type SqlCode,
  type SqlErrorDetails,
  type SqlReason,
} from '../base/index.ts'
export type { RowCaller } from '../sql/portable/index.ts'
export type { AppContext, AppEnv, AppServer, ScheduledEvent } from './app-server.ts'
export {
  type ClientConfig,
  type ClientCredential,
  type ClientStatus,
  defaultBootstrapPeers,
  defaultClientConfig,
  defaultDatabaseEndpoints,
  mapAddrsToDatabaseEndpoints,
  type ResolvedClientConfig,
} from './config.ts'
export {
  type ClusterClient,
  type ClusterClientInit,
  type ClusterMember,
  createClusterClient,
} from './http/cluster-client.ts'
export type {
  ClientCredentials,
  ConnectionInit,
  Fetch,
  FetchInit,
} from './http/connection.ts'
export {
  createDatabaseClient,
  type DatabaseClient,
  DatabaseClientError,
  type DatabaseClientInit,
  type HttpQueryResult,
  type QueryCallOptions,
  type StatementInput,
  type StatementParameter,
  type StatementResult,
  type WriteCallOptions,
} from './http/database-client.ts'
export { type ClientServices, type HealthStatus, type NetworkClient, newClient } from './network-client.ts'
export type { WriteOutcome } from './replica/host/write-queue.ts'
export type { LocalLive } from './replica/local-live.ts'
export type {
  LocalReplica,
  LocalWrite,
  RefusedWrite,
  ReplicaWaitOptions,
  WaitingWrite,
} from './replica/local-replica.ts'
export type { ReplicaOptions } from './replica/open-replica.ts'
export type { ReplicaProblem, ReplicaProgress, ReplicaStatus } from './replica/replica-status.ts'
export type { ClientWallet, KeyRotateOptions, NetworkIdentity, NetworkKeys } from './services/network-auth.ts'
export type {
  NetworkColumn,
  NetworkDatabase,
  NetworkParameters,
  NetworkQueryOptions,
  NetworkResult,
  NetworkRow,
  NetworkRows,
  NetworkStatement,
  NetworkTable,
  NetworkTransactionOptions,
} from './services/network-database.ts'
export type { NetworkFollowOptions } from './services/network-feed.ts'
export type { NetworkLock, NetworkLockOptions, NetworkLocks } from './services/network-locks.ts'
export type {
  MessageHandler,
  NetworkHistoryOptions,
  NetworkPublishOptions,
  NetworkPubSub,
  NetworkReplayOptions,
  NetworkSubscribeOptions,
  NetworkSubscription,
} from './services/network-pubsub.ts'
export type {
  NetworkEntry,
  NetworkKeyChange,
  NetworkPage,
  NetworkPageOptions,
  NetworkReadOptions,
  NetworkStorage,
  NetworkSwap,
} from './services/network-storage.ts'
export type { NetworkCallOptions, NetworkWriteOptions } from './services/service-call.ts'
export { MUST_HAVE_CHANGED } from './stale-writes.ts'
