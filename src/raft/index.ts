export { type ConfigChange, initialConfig, MEMBERS_MAX } from './core/config.ts'
export { StaleCopyError } from './core/stale-copy.ts'
export type {
  ClusterConfig,
  Entry,
  LogPosition,
  Member,
  Message,
  NodeId,
  Role,
  SnapshotMeta,
} from './core/types.ts'
export { RaftDriver } from './driver.ts'
export { type AppliedFile, openAppliedFile } from './log/applied-file.ts'
export { openCatchUpFiles } from './log/catch-up-files.ts'
export type { FoundingRecord, NodeIdentity, RecoveryRecord } from './log/codec.ts'
export { decodeEntry, encodeEntry } from './log/codec.ts'
export { type LogDirectory, SegmentDirectory } from './log/log-directory.ts'
export {
  inspectLog,
  type LogContents,
  rewriteMembership,
  rewriteSnapshotMembership,
} from './log/membership-rewrite.ts'
export {
  finishRecovery,
  readFounding,
  readIdentity,
  readRecovery,
  writeFounding,
  writeIdentity,
} from './log/node-records.ts'
export {
  inspectLogDirectory,
  type OpenDirectory,
  openLogDirectory,
  type PeekedLog,
  peekLog,
  peekLogDirectory,
} from './log/open-log-directory.ts'
export { createMemoryFiles, MemoryDisk } from './log/segments/memory-files.ts'
export { createSnapshotFiles } from './log/snapshot-files.ts'
export type { SnapshotTransfer } from './log/snapshot-format.ts'
export { ownSnapshot } from './log/snapshot-format.ts'
export { createMemorySnapshots, MemorySnapshotDisk } from './log/snapshot-memory.ts'
export type { KnownBlocks, ListedBlock, SnapshotReader, Snapshots } from './log/snapshots.ts'
export type { Applied, Successors } from './requests.ts'
export type { ReadScope, Scopes, WriteScope } from './scoped-reads.ts'
export { type RaftSettings, resolveRaftSettings } from './settings.ts'
export type {
  Callback,
  Clock,
  LogStore,
  RaftDriverInit,
  RaftStatus,
  StateMachine,
  StateSnapshot,
  StoredLog,
  Timer,
  Transport,
} from './types.ts'
export { promised } from './types.ts'
