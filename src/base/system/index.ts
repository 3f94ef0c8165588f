export * from './app-link.ts'
export {
  bytesTakenBy,
  callerMemory,
  collectBeforeCopying,
  forgetMemoryOf,
  holdShared,
} from './caller-memory.ts'
export {
  CertificateFiles,
  type CertificatePaths,
  certificateFault,
  certificatesInUse,
  describeValidity,
  type TlsMaterial,
} from './certificate-files.ts'
export {
  allSecrets,
  type ClusterSecrets,
  chooseSecret,
  deriveKey,
  fingerprintOf,
  formatSecrets,
  parseSecrets,
  SECRET_LENGTH_MIN,
  seal,
  unseal,
} from './cluster-secret.ts'
export { diskSpaceOf } from './disk-space.ts'
export { planMemory, usableMemoryBytes } from './memory.ts'
export {
  MEMORY_LIMITS,
  MEMORY_USES,
  memoryBusy,
  type Reservation,
  type ReservationInit,
  Usage,
} from './memory-account.ts'
export { collectWhileMemoryIsShort } from './memory-pressure.ts'
export { randomLatin1, randomUint32 } from './random.ts'
export { abortable, BackgroundJob, pause, repeat } from './repeat.ts'
export {
  duration,
  type Environment,
  fields,
  invalid,
  parseServiceConfig,
  readServiceFile,
  version,
} from './service-config.ts'
export { Outbox, ownBytes } from './threads/outbox.ts'
export {
  type IoWorkerPlan,
  planIoWorkers,
  threadsForConnections,
} from './threads/plan.ts'
export {
  createIoWorkerPool,
  type OpenIoWorker,
  type PartData,
  Replacements,
  serveParts,
  type WorkerLink,
} from './threads/pool.ts'
export { Relay, type RelayEnd, type RelayListener } from './threads/relay.ts'
export { Saturation } from './threads/saturation.ts'
export { type CountsTable, SharedCounts } from './threads/shared-counts.ts'
export { sharePort } from './threads/shared-port.ts'
