export { permissionFor } from './api-permissions.ts'
export { assert, assertNever } from './assert.ts'
export { Backoff } from './backoff.ts'
export { plainBytes, varintBytes, viewOf } from './bytes.ts'
export {
  type CallLimits,
  callAborted,
  callTimeout,
  countdown,
  waitWithin,
  withinLimits,
} from './call-limits.ts'
export {
  type ArgsOf,
  type CallAnswer,
  type Callable,
  CallClient,
  type CallError,
  type CallMessage,
  CallServer,
  fromCallError,
  type Remote,
  type ResultOf,
  toCallError,
} from './calls.ts'
export { errorOfAttempt, isRejection, OUTCOME_HEADER, REJECTED_OUTCOME, withChosenId } from './chosen-ids.ts'
export { ChunkReader } from './chunk-reader.ts'
export { Counters } from './counters.ts'
export { decodeChunks, decodeKeyFile, decoderFor, decodeText } from './decode-text.ts'
export { formatDuration, parseDuration, TIMER_MS_MAX, timerMs } from './duration.ts'
export { embeddedFile, isSingleExecutable } from './embedded-file.ts'
export {
  DebrosError,
  type DebrosErrorOptions,
  detailsOf,
  errorMessage,
  failedPartOf,
  hasErrorCode,
  ifExists,
  isSystemError,
  type Outcome,
  type SqlCode,
  type SqlCodes,
  sqlCodesFor,
  sqlFailed,
  toError,
  withFailedPart,
} from './errors.ts'
export { batchesFrom, type EventBatch, EventStream, type Events, eventsIn } from './event-stream.ts'
export { AttemptFailure, Failover, randomRequestId } from './failover.ts'
export {
  cloneableHolder,
  FairScheduler,
  FairSlots,
  type Holder,
  SharedLimit,
  type Sharer,
} from './fair-shares.ts'
export {
  BATCH_LEVEL,
  checkLevel,
  checkRevised,
  DEFAULT_KEYS_LEVEL,
  DEPLOYMENTS_LEVEL,
  DETERMINISM_LEVEL,
  describeFeatureLevel,
  FAILURES_LEVEL,
  FEEDS_LEVEL,
  FIRST_LEVEL,
  FOREIGN_KEYS_LEVEL,
  HARMLESS_PRAGMAS_LEVEL,
  KEPT_ACCESS_LEVEL,
  KEPT_ROWIDS_LEVEL,
  LOG_TIME_LEVEL,
  LOST_COPIES_LEVEL,
  NEWEST_LEVEL,
  OWN_SNAPSHOT_LEVEL,
  otherRevision,
  READ_ONLY_CODE_LEVEL,
  REPORTED_CONVERSIONS_LEVEL,
  RESTRICTED_CALLERS_LEVEL,
  RESULT_BUDGET_LEVEL,
  REVISION,
  ROW_SECURITY_LEVEL,
  revised,
  SALT_LEVEL,
  SERVED_LEVEL_MIN,
  SHARED_LEASES_LEVEL,
  SQLITE_BUILD_LEVEL,
  STORED_SETTINGS_LEVEL,
  TENANT_LEVEL,
  WRITE_EFFECTS_LEVEL,
} from './feature-levels.ts'
export {
  CONNECTING,
  formatHostPort,
  type HostPort,
  hostKind,
  parseHostPort,
  tcpMultiaddr,
} from './host-port.ts'
export { exactInteger, NumberText, parseJson } from './json-exact.ts'
export { findJsonFault, JsonFault, JsonReader, parseWrittenJson } from './json-reader.ts'
export { legacyDetails } from './legacy/sql-messages.ts'
export { type Logger, PacedWarning, silentLogger } from './logger.ts'
export {
  checkNamespace,
  DEFAULT_NAMESPACE,
  DEPLOYMENTS_NAMESPACE,
  isNamespace,
  SYSTEM_NAMESPACE,
} from './namespace.ts'
export { paced } from './paced.ts'
export { createPrng, type Prng } from './prng.ts'
export { expandEnvironment, withDefaults } from './settings.ts'
export type { SqlErrorDetails, SqlFailure, SqlReason } from './sql-errors.ts'
export { KEPT } from './sql-errors.ts'
export { editDistance, HAS_OTHER_OPTIONS, suggest } from './suggest.ts'
export { syncDirectory, syncDirectorySync } from './sync-directory.ts'
export { TIMING, type Timing, type TimingOption } from './timing.ts'
export { Linked, LinkedList, TransitMap } from './transit-collections.ts'
export { Waker } from './waker.ts'
export { WeakCache } from './weak-cache.ts'
export { isOriginPattern, isProxied, OriginList, singleOrigin } from './web-origins.ts'
