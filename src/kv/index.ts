export type { KvDatabase } from './leveldb/database.ts'
export { MemoryKvDatabase } from './leveldb/database.ts'
export { hasCheckpointAt, revertToCheckpointAt } from './leveldb/level-checkpoints.ts'
export { levelDatabase, readBootId } from './leveldb/level-files.ts'
export { buffered } from './leveldb/write-buffer.ts'
export {
  checkKvCommand,
  checkKvKey,
  KV_KEY_BYTES_MAX,
  KV_LIST_LIMIT_DEFAULT,
  KV_OPERATIONS_MAX,
  KV_WAITS_MAX,
  KvLimitError,
} from './limits.ts'
export { decodeKeyChanges, historyOfKeys } from './machine/key-history.ts'
export { createKvMachine } from './machine/kv-machine.ts'
export { PURGING } from './machine/purge.ts'
export { refusalOf } from './machine/result-codec.ts'
export { growthOf, writtenBy } from './machine/sizes.ts'
export type {
  KeysFollowed,
  KvAnswer,
  KvApplyItem,
  KvCommand,
  KvContent,
  KvEntry,
  KvListOptions,
  KvMachine,
  KvOrigin,
  KvPage,
  KvResult,
  KvSizes,
  KvSnapshot,
  KvStamp,
  KvStreams,
  StreamCommand,
  StreamLimits,
  StreamName,
  StreamOperation,
  StreamPage,
  StreamPosition,
  StreamRecord,
} from './types.ts'
