/**
 * The records that a node stores next to its log: its identity (so that data directories cannot be mixed up), its
 * consent to a cluster bootstrap, and the last manual recovery.
 *
 * A key is a Raft group id (4 bytes, big-endian) followed by a record class (1 byte), so each group's records form a
 * contiguous key range.
 */
import { assert, toError, viewOf } from '../../base/index.ts'
import {
  decodeFounding,
  decodeIdentity,
  decodeRecovery,
  encodeFounding,
  encodeIdentity,
  encodeRecovery,
  type FoundingRecord,
  type NodeIdentity,
  type RecoveryRecord,
} from './codec.ts'
import { RaftStorageError } from './errors.ts'
import { type OrderedStore, putRecord, type StoreOperation } from './record-store.ts'

const CLASS_VERSION = 5
const CLASS_IDENTITY = 1
const CLASS_RECOVERY = 2
const CLASS_FOUNDING = 3

/** The pseudo group id for records that belong to the node itself, rather than to a Raft group. */
const NODE_GROUP = 0xffff_ffff

/** The key that stores the log's current version number; see log-directory.ts. */
export function logKey(groupId: number): Uint8Array {
  return classKey(groupId, CLASS_VERSION)
}

export function identityKey(): Uint8Array {
  return classKey(NODE_GROUP, CLASS_IDENTITY)
}

export function recoveryKey(): Uint8Array {
  return classKey(NODE_GROUP, CLASS_RECOVERY)
}

export function foundingKey(): Uint8Array {
  return classKey(NODE_GROUP, CLASS_FOUNDING)
}

export function checkGroupId(groupId: number): number {
  assert(Number.isInteger(groupId) && groupId >= 0 && groupId < NODE_GROUP, `invalid group id ${groupId}`)
  return groupId
}

export function classKey(groupId: number, recordClass: number): Uint8Array {
  const key = new Uint8Array(5)
  const view = viewOf(key)
  view.setUint32(0, groupId)
  view.setUint8(4, recordClass)
  return key
}

/**
 * The data directory format. Version 1 (up to commit 5bd3c95) stored the log and records in LevelDB; version 2 uses
 * dedicated files.
 */
export const DATA_FORMAT_VERSION = 2

type Owner = Pick<NodeIdentity, 'nodeId' | 'clusterId'>

/**
 * Reads the node's identity; undefined if the store is new. Errors: `RAFT_LOG_DAMAGED` if the record is corrupt,
 * `DATA_DIR_UNREADABLE` if a newer version wrote it.
 */
export function readIdentity(store: OrderedStore): Promise<NodeIdentity | undefined> {
  const decode = (bytes: Uint8Array) => checkFormat(decodeIdentity(bytes), store.location)
  return readRecord(store, identityKey(), decode, unreadable)
}

/**
 * Records the identity. The node id never changes, and the cluster id can only be set once. Any other change means that
 * the directory belongs to another node, and fails with `DATA_DIR_MISMATCH`.
 */
export async function writeIdentity(store: OrderedStore, identity: Owner): Promise<void> {
  const stored = await readIdentity(store)
  const mismatch = stored && findMismatch(stored, identity)
  if (mismatch !== undefined) {
    const message = `the data directory ${store.location} ${mismatch}: give this node a directory of its own`
    throw new RaftStorageError('DATA_DIR_MISMATCH', message, { path: store.location })
  }
  if (stored !== undefined && stored.clusterId === identity.clusterId) return
  await store.batch([putIdentity(identity)])
}

/** The operation that stores the identity, always with the current format version. */
export function putIdentity(identity: Owner): StoreOperation {
  return putRecord(identityKey(), encodeIdentity({ ...identity, formatVersion: DATA_FORMAT_VERSION }))
}

function findMismatch(stored: NodeIdentity, wanted: Owner): string | undefined {
  if (stored.nodeId !== wanted.nodeId) return `belongs to node ${stored.nodeId}, not ${wanted.nodeId}`
  if (stored.clusterId !== undefined && stored.clusterId !== wanted.clusterId) {
    return `belongs to cluster ${stored.clusterId}, not ${wanted.clusterId ?? 'a new one'}`
  }
  return undefined
}

function checkFormat(identity: NodeIdentity, path: string): NodeIdentity {
  if (identity.formatVersion <= DATA_FORMAT_VERSION) return identity
  throw new RaftStorageError(
    'DATA_DIR_UNREADABLE',
    `the data directory ${path} has format ${identity.formatVersion}, this version reads formats up to ${DATA_FORMAT_VERSION}: ` +
      'start it with the version that wrote it',
    { path },
  )
}

function unreadable(cause: unknown, path: string): Error {
  if (cause instanceof RaftStorageError && cause.code === 'RAFT_RECORD_DAMAGED') {
    const message = `the identity stored in ${path} is damaged: ${cause.message}`
    return new RaftStorageError('RAFT_LOG_DAMAGED', message, { path, cause })
  }
  return toError(cause)
}

/** Reads the cluster bootstrap that this node has consented to, if any. Error: `RAFT_LOG_DAMAGED`. */
export function readFounding(store: OrderedStore): Promise<FoundingRecord | undefined> {
  return readRecord(store, foundingKey(), decodeFounding, corrupt('a founding'))
}

/**
 * Persists this node's consent to a cluster bootstrap, so that it cannot consent to a second one after a restart. Pass
 * undefined to withdraw consent.
 */
export function writeFounding(store: OrderedStore, record: FoundingRecord | undefined): Promise<void> {
  const key = foundingKey()
  return store.batch([
    record === undefined ? { type: 'delete', key } : putRecord(key, encodeFounding(record)),
  ])
}

/** Reads the record of the last manual recovery, if any. Error: `RAFT_LOG_DAMAGED`. */
export function readRecovery(store: OrderedStore): Promise<RecoveryRecord | undefined> {
  return readRecord(store, recoveryKey(), decodeRecovery, corrupt('the last recovery'))
}

/** Marks the recovery as finished. From now on, an identical request starts a new recovery. */
export function finishRecovery(store: OrderedStore, recovery: RecoveryRecord): Promise<void> {
  return store.batch([putRecord(recoveryKey(), encodeRecovery({ ...recovery, finished: true }))])
}

/** Reads and decodes a record; undefined if it does not exist. `explain` maps a decoding error to the error to throw. */
async function readRecord<T>(
  store: OrderedStore,
  key: Uint8Array,
  decode: (bytes: Uint8Array) => T,
  explain: (cause: unknown, path: string) => Error,
): Promise<T | undefined> {
  const [stored] = await store.scan(key, Uint8Array.of(...key, 0))
  try {
    return stored && decode(stored.value)
  } catch (cause) {
    throw explain(cause, store.location)
  }
}

function corrupt(what: string): (cause: unknown, path: string) => Error {
  return (cause, path) =>
    new RaftStorageError('RAFT_LOG_DAMAGED', `the record of ${what} in ${path} is damaged`, { path, cause })
}
