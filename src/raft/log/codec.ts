/**
 * Encodes entries, and everything that is stored besides them, as records (see record.ts).
 *
 * An entry is encoded once, when it is proposed: the same bytes go to the leader's disk, to all followers and to their
 * disks. Every reader verifies the checksum, so a flipped bit is noticed whether memory, network or disk caused it.
 */
import { assert, errorMessage, viewOf } from '../../base/index.ts'
import type { ClusterConfig, Entry, HardState, LogPosition, Member, SnapshotMeta } from '../core/types.ts'
import { getUint64, putUint64 } from './bytes.ts'
import {
  damagedRecord,
  type OpenedRecord,
  openRecord,
  type RecordKind,
  recordPayload,
  sealRecord,
} from './record.ts'

const EMPTY = new Uint8Array(0)
const encoder = new TextEncoder()
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/**
 * Encodes an entry once, and keeps the result in `entry.record` for later callers. From then on, the entry's data is a
 * view into the record, so that it is in memory only once.
 */
export function encodeEntry(entry: Entry): Uint8Array {
  if (entry.record !== undefined) return entry.record
  const record = sealRecord(entry.kind, entry.term, entry.index, entryPayload(entry))
  entry.record = record
  if (entry.kind === 'command') entry.data = recordPayload(record)
  return record
}

/**
 * Decodes the entry in a record. Its `data` is a view into `bytes`, which the entry keeps as its `record`. Throws
 * `RAFT_RECORD_DAMAGED`, which names `expectedIndex` or else the index that the record claims.
 */
export function decodeEntry(bytes: Uint8Array, expectedIndex?: number): Entry {
  const { kind, term, index, payload } = openRecord(bytes, 'log entry', expectedIndex)
  const damaged = (reason: string, cause?: unknown) =>
    damagedRecord('log entry', expectedIndex ?? index, reason, cause)

  if (index === 0) throw damaged('no entry has index 0')
  if (expectedIndex !== undefined && index !== expectedIndex) {
    throw damaged(`the record is that of index ${index}`)
  }
  switch (kind) {
    case 'command':
      return { index, term, kind, data: payload, config: undefined, record: bytes }
    case 'noop':
      if (payload.byteLength > 0) throw damaged('a no-op carries no data')
      return { index, term, kind, data: EMPTY, config: undefined, record: bytes }
    case 'config':
      return { index, term, kind, data: EMPTY, config: decodeConfig(payload, damaged), record: bytes }
    default:
      throw damaged(`a record of kind ${kind} is not an entry`)
  }
}

function entryPayload(entry: Entry): Uint8Array {
  assert((entry.kind === 'config') === (entry.config !== undefined), 'exactly config entries have a config')
  if (entry.config !== undefined) return encodeClusterConfig(entry.config)
  assert(entry.kind === 'command' || entry.data.byteLength === 0, 'only commands have data')
  return entry.data
}

function decodeConfig(
  payload: Uint8Array,
  damaged: (reason: string, cause: unknown) => Error,
): ClusterConfig {
  try {
    return decodeClusterConfig(payload)
  } catch (error) {
    throw damaged(errorMessage(error), error)
  }
}

const CONFIG_VERSION = 1

/** Versioned UTF-8 JSON. The same configuration always yields the same bytes, because fields have a fixed order. */
export function encodeClusterConfig(config: ClusterConfig): Uint8Array {
  return encodeJson({
    version: CONFIG_VERSION,
    voters: config.voters,
    outgoing: config.outgoing,
    learners: config.learners,
    members: config.members.map(({ id, peerId, address, voter }) => ({ id, peerId, address, voter })),
  })
}

/**
 * Decodes a configuration, or throws an `Error` that names the invalid field. The caller adds the source of the bytes
 * to the message.
 */
export function decodeClusterConfig(bytes: Uint8Array): ClusterConfig {
  const fields = readObject(decodeJson(bytes), 'configuration', [
    'version',
    'voters',
    'outgoing',
    'learners',
    'members',
  ])
  if (fields.version !== CONFIG_VERSION) {
    throw new Error(`configuration version ${String(fields.version)} is not known to this version`)
  }
  return {
    voters: readList(fields.voters, 'voters', readString),
    outgoing: readList(fields.outgoing, 'outgoing', readString),
    learners: readList(fields.learners, 'learners', readString),
    members: readList(fields.members, 'members', readMember),
  }
}

function readMember(value: unknown, name: string): Member {
  const fields = readObject(value, name, ['id', 'peerId', 'address', 'voter'])
  return {
    id: readString(fields.id, `${name}.id`),
    peerId: readString(fields.peerId, `${name}.peerId`),
    address: readString(fields.address, `${name}.address`),
    voter: readBoolean(fields.voter, `${name}.voter`),
  }
}

/** Encodes snapshot metadata as a record. The payload is `configIndex` (8 bytes), then the configuration. */
export function encodeSnapshotMeta(meta: SnapshotMeta): Uint8Array {
  const config = encodeClusterConfig(meta.config)
  const payload = new Uint8Array(8 + config.byteLength)
  putUint64(viewOf(payload), 0, meta.configIndex)
  payload.set(config, 8)
  return sealRecord('snapshot', meta.term, meta.index, payload)
}

/** Decodes a snapshot metadata record. Throws `RAFT_RECORD_DAMAGED`. */
export function decodeSnapshotMeta(bytes: Uint8Array): SnapshotMeta {
  return decodeRecord(bytes, 'snapshot', 'snapshot record', ({ term, index, payload }) => {
    if (payload.byteLength < 8) throw new Error('it is too short')
    const configIndex = getUint64(viewOf(payload), 0)
    if (configIndex === undefined) throw new Error('configIndex is out of range')
    return { index, term, config: decodeClusterConfig(payload.subarray(8)), configIndex }
  })
}

/**
 * The hard state and last index, which the log store repeats in every batch. If a batch in the middle of the store's
 * journal is lost, later batches still have the current vote. If entries are lost from the log's tail, the last index
 * reveals that on load.
 */
export interface LogState {
  readonly hardState: HardState | undefined
  /** The log's last index after the batch. 0 if it is empty. */
  readonly lastIndex: number
}

const NO_HARD_STATE = 0
const NO_VOTE = 1
const VOTE = 2

/**
 * Encodes the log state as a record. The header holds the current term and `lastIndex`. The payload is one byte that
 * says which fields are set, then the vote in UTF-8.
 */
export function encodeLogState({ hardState, lastIndex }: LogState): Uint8Array {
  const vote = encoder.encode(hardState?.vote ?? '')
  const payload = new Uint8Array(1 + vote.byteLength)
  payload[0] = hardState === undefined ? NO_HARD_STATE : hardState.vote === undefined ? NO_VOTE : VOTE
  payload.set(vote, 1)
  return sealRecord('state', hardState?.term ?? 0, lastIndex, payload)
}

/** Decodes the hard state and last index. Throws `RAFT_RECORD_DAMAGED`. */
export function decodeLogState(bytes: Uint8Array): LogState {
  return decodeRecord(bytes, 'state', 'log state', ({ term, index, payload }) => {
    const vote = decoder.decode(payload.subarray(1))
    const set = payload[0]
    if (set !== VOTE && vote !== '') throw new Error('it has a vote where none is announced')
    if (set === NO_HARD_STATE) return { hardState: undefined, lastIndex: index }
    if (set === NO_VOTE) return { hardState: { term, vote: undefined }, lastIndex: index }
    if (set === VOTE) return { hardState: { term, vote }, lastIndex: index }
    throw new Error('it is malformed')
  })
}

/** Encodes the log version in the record header's index field. */
export function encodeLogVersion(version: number): Uint8Array {
  return sealRecord('log', 0, version, new Uint8Array(0))
}

/** Throws `RAFT_RECORD_DAMAGED`. */
export function decodeLogVersion(bytes: Uint8Array): number {
  return decodeRecord(bytes, 'log', 'version of the log', ({ index }) => index)
}

/** How far a node has applied its log. */
interface AppliedRecord {
  readonly position: LogPosition
  /** The cluster that the log belongs to. */
  readonly clusterId: string
}

/** Encodes the applied position in a record's header, with the cluster id in UTF-8 as the payload. */
export function encodeAppliedNote({ position, clusterId }: AppliedRecord): Uint8Array {
  return sealRecord('applied', position.term, position.index, encoder.encode(clusterId))
}

/** Decodes the applied position and its cluster id. Throws `RAFT_RECORD_DAMAGED`. */
export function decodeAppliedNote(bytes: Uint8Array): AppliedRecord {
  return decodeRecord(bytes, 'applied', 'note of what is applied', ({ term, index, payload }) => ({
    position: { index, term },
    clusterId: new TextDecoder().decode(payload),
  }))
}

/** The owner of a data directory. */
export interface NodeIdentity {
  readonly nodeId: string
  /** The cluster's id, or undefined until the node has bootstrapped or joined a cluster. */
  readonly clusterId: string | undefined
  /** The version of the data directory's layout. */
  readonly formatVersion: number
}

export function encodeIdentity({ nodeId, clusterId, formatVersion }: NodeIdentity): Uint8Array {
  return sealRecord('identity', 0, 0, encodeJson({ formatVersion, nodeId, clusterId: clusterId ?? null }))
}

/** Throws `RAFT_RECORD_DAMAGED`. */
export function decodeIdentity(bytes: Uint8Array): NodeIdentity {
  return decodeRecord(bytes, 'identity', 'identity record', ({ payload }) => {
    const fields = readObject(decodeJson(payload), 'identity', ['formatVersion', 'nodeId', 'clusterId'])
    if (!Number.isSafeInteger(fields.formatVersion)) throw new Error('formatVersion is not an integer')
    return {
      nodeId: readString(fields.nodeId, 'nodeId'),
      clusterId: fields.clusterId === null ? undefined : readString(fields.clusterId, 'clusterId'),
      formatVersion: Number(fields.formatVersion),
    }
  })
}

/** A cluster bootstrap that this node has agreed to, or has initiated with the others' agreement. */
export interface FoundingRecord {
  /** The id of the future cluster. */
  readonly clusterId: string
  /** Peer id of the node that bootstraps the cluster. */
  readonly founder: string
  /** The bootstrapping node's `host:port` at the time of its request. Other nodes may know it by another address. */
  readonly address: string
}

export function encodeFounding({ clusterId, founder, address }: FoundingRecord): Uint8Array {
  return sealRecord('founding', 0, 0, encodeJson({ clusterId, founder, address }))
}

/** Decodes the record of a cluster bootstrap. Throws `RAFT_RECORD_DAMAGED`. */
export function decodeFounding(bytes: Uint8Array): FoundingRecord {
  return decodeRecord(bytes, 'founding', 'record of a founding', ({ payload }) => {
    const fields = readObject(decodeJson(payload), 'founding', ['clusterId', 'founder', 'address'])
    return {
      clusterId: readString(fields.clusterId, 'clusterId'),
      founder: readString(fields.founder, 'founder'),
      address: readString(fields.address, 'address'),
    }
  })
}

/** The manual recoveries that a data directory has been through. */
export interface RecoveryRecord {
  /** The cluster's ids before each recovery, oldest first. */
  readonly ancestors: readonly string[]
  /** The cluster's id since the last recovery. */
  readonly clusterId: string
  /**
   * Whether the operator's recovery request has been marked as done. While false, repeating the request resumes this
   * recovery instead of starting a new one.
   */
  readonly finished: boolean
}

const RECOVERY_VERSION = 1

export function encodeRecovery({ ancestors, clusterId, finished }: RecoveryRecord): Uint8Array {
  const payload = encodeJson({ version: RECOVERY_VERSION, ancestors, clusterId, finished })
  return sealRecord('recovery', 0, 0, payload)
}

/** Throws `RAFT_RECORD_DAMAGED`. */
export function decodeRecovery(bytes: Uint8Array): RecoveryRecord {
  return decodeRecord(bytes, 'recovery', 'recovery record', ({ payload }) => {
    const fields = readObject(decodeJson(payload), 'recovery', [
      'version',
      'ancestors',
      'clusterId',
      'finished',
    ])
    if (fields.version !== RECOVERY_VERSION) throw new Error('its version is not known to this one')
    return {
      ancestors: readList(fields.ancestors, 'ancestors', readString),
      clusterId: readString(fields.clusterId, 'clusterId'),
      finished: readBoolean(fields.finished, 'finished'),
    }
  })
}

function decodeRecord<T>(
  bytes: Uint8Array,
  kind: RecordKind,
  what: string,
  read: (record: OpenedRecord) => T,
): T {
  const record = openRecord(bytes, what)
  if (record.kind !== kind) throw damagedRecord(what, undefined, `it is of kind ${record.kind}`)
  try {
    return read(record)
  } catch (error) {
    throw damagedRecord(what, undefined, errorMessage(error), error)
  }
}

// JSON is parsed strictly: exactly the expected fields, with the expected types.

function encodeJson(value: unknown): Uint8Array {
  return encoder.encode(JSON.stringify(value))
}

/** Throws on invalid UTF-8 and invalid JSON. */
function decodeJson(bytes: Uint8Array): unknown {
  return JSON.parse(decoder.decode(bytes))
}

/** Reads an object with exactly these fields. */
function readObject<K extends string>(
  value: unknown,
  name: string,
  fields: readonly K[],
): Readonly<Record<K, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw new Error(`${name} is not an object`)
  }
  const unexpected = Object.keys(value).find((key) => !(fields as readonly string[]).includes(key))
  if (unexpected !== undefined) throw new Error(`${name} has an unknown field "${unexpected}"`)
  const missing = fields.find((field) => !Object.hasOwn(value, field))
  if (missing !== undefined) throw new Error(`${name} lacks the field "${missing}"`)
  // The two checks above make the keys exactly `fields`.
  return value as Readonly<Record<K, unknown>>
}

function readList<T>(
  value: unknown,
  name: string,
  readItem: (item: unknown, name: string) => T,
): readonly T[] {
  if (!Array.isArray(value)) throw new Error(`${name} is not a list`)
  return value.map((item, i) => readItem(item, `${name}[${i}]`))
}

function readString(value: unknown, name: string): string {
  if (typeof value !== 'string') throw new Error(`${name} is not a string`)
  return value
}

function readBoolean(value: unknown, name: string): boolean {
  if (typeof value !== 'boolean') throw new Error(`${name} is not true or false`)
  return value
}
