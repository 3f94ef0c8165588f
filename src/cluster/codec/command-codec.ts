/** The content of log entries of type `command`. */

import { type IntegrityReport, kvCommandFromWire, kvCommandToWire } from '../../api/index.ts'
import {
  assert,
  checkLevel,
  checkRevised,
  DebrosError,
  FEEDS_LEVEL,
  FIRST_LEVEL,
  FOREIGN_KEYS_LEVEL,
  LOG_TIME_LEVEL,
  revised,
  TENANT_LEVEL,
} from '../../base/index.ts'
import type {
  KeysFollowed,
  KvCommand,
  KvStamp,
  StreamCommand,
  StreamLimits,
  StreamOperation,
} from '../../kv/index.ts'
import { requirementOf } from '../../kv/operations/index.ts'
import { REQUEST_ID_BYTES, type RequestTag } from '../../raft/dedup/index.ts'
import {
  type ChangeSettings,
  encodeSqlEntry,
  readSqlEntryHead,
  type SqlCommand,
  SqlEntryDecoder,
  type SqlEntryHead,
  type SqlLoad,
  spaceLimitsOf,
} from '../../sql/index.ts'
import {
  LoadAction,
  type LoadStep,
  type NamespaceChange,
  type StreamsRequest,
  Command as WireCommand,
} from '../../wire/index.ts'

export type Command =
  | { readonly kind: 'sql'; readonly request: RequestTag; readonly sql: SqlCommand }
  /**
   * One step of a database import. Only the commit step has a `request` for deduplication, because the other steps are
   * safe to repeat.
   */
  | { readonly kind: 'load'; readonly request: RequestTag | undefined; readonly load: SqlLoad }
  /** A key-value command. It carries a `stamp` if its operations need log time. */
  | { readonly kind: 'kv'; readonly request: RequestTag; readonly kv: KvCommand; readonly stamp?: KvStamp }
  | {
      readonly kind: 'streams'
      readonly request: RequestTag
      readonly streams: StreamCommand
      readonly stamp: KvStamp
    }
  /** A SQL request with outbox messages, which are stored only if the request succeeds. */
  | {
      readonly kind: 'sql-with-messages'
      /** The SQL request, encoded like a standalone entry; see `encodeSqlEntry`. */
      readonly entry: Uint8Array
      readonly messages: StreamCommand
      readonly stamp: KvStamp
    }
  /** Deletes or reopens a namespace. `entry` is the accompanying SQL command for the `_system` database. */
  | {
      readonly kind: 'namespace'
      readonly change: NamespaceChange
      readonly entry: Uint8Array
      readonly stamp: KvStamp
    }
  /** Deletes keys that have expired. */
  | { readonly kind: 'kv-expiry'; readonly stamp: KvStamp; readonly timeMs?: number }
  /** From this entry on, key changes are retained for a while, for change feeds. */
  | { readonly kind: 'kv-followed'; readonly followed: KeysFollowed; readonly stamp: KvStamp }
  /** Every replica computes a digest of its state here. */
  | { readonly kind: 'digest' }
  | { readonly kind: 'report'; readonly report: IntegrityReport }
  /** The settings of change data capture from here on. Undefined turns it off. */
  | { readonly kind: 'changes-configure'; readonly settings: ChangeSettings | undefined }
  | { readonly kind: 'changes-delivered'; readonly through: number }
  /**
   * Raises the cluster's feature level, from this entry on, to one that all members support. From level 5, it also sets
   * `foreignKeys`.
   */
  | { readonly kind: 'rules-raised'; readonly featureLevel: number; readonly foreignKeys?: boolean }
  /** A lease for change feeds: the namespace's row changes are recorded until it expires, some time after `timeMs`. */
  | { readonly kind: 'rows-followed'; readonly namespace: string; readonly timeMs: number }
  /**
   * Expires the outcomes stored for request deduplication, up to and including log index `through`. Not available at
   * the first feature level.
   */
  | { readonly kind: 'requests-forgotten'; readonly through: number }
  /** Replaces an entry that an operator has skipped. It rejects the key-value `request`, or that in the entry `sql`. */
  | {
      readonly kind: 'skipped'
      readonly skips: readonly number[]
      readonly request?: RequestTag | undefined
      readonly sql?: Uint8Array | undefined
    }

/** In the `skips` of a skipped entry: all of it, rather than one part. */
export const WHOLE = 0

const NO_REQUEST = {
  requestId: new Uint8Array(0),
  sinceIndex: 0,
  timeMs: 0,
  seed: 0,
  featureLevel: FIRST_LEVEL,
}

export function encodeCommand(command: Command): Uint8Array {
  switch (command.kind) {
    case 'sql':
      return encodeSqlEntry({ request: command.request, command: command.sql })
    case 'load': {
      const { request, load } = command
      const seed = load.step === 'commit' ? load.seed : 0
      const tag = request === undefined ? NO_REQUEST : requestToWire(request)
      return WireCommand.encode({
        ...tag,
        timeMs: load.timeMs,
        seed,
        featureLevel: load.featureLevel ?? FIRST_LEVEL,
        load: loadToWire(load),
      })
    }
    case 'kv': {
      const { request, stamp } = command
      const head = { ...requestToWire(request), timeMs: request.timeMs, seed: 0 }
      const kv = kvCommandToWire(command.kv)
      return WireCommand.encode(
        stamp === undefined
          ? { ...head, featureLevel: FIRST_LEVEL, kv }
          : {
              ...head,
              featureLevel: requirementOf(command.kv.operations)?.featureLevel ?? LOG_TIME_LEVEL,
              leveledKv: kv,
              stamp,
            },
      )
    }
    case 'streams': {
      const { request, stamp } = command
      const head = { ...requestToWire(request), timeMs: request.timeMs, seed: 0, featureLevel: FEEDS_LEVEL }
      return WireCommand.encode({ ...head, streams: streamsToWire(command.streams), stamp })
    }
    case 'sql-with-messages': {
      const { entry, stamp } = command
      const sqlWithMessages = { entry, messages: streamsToWire(command.messages) }
      return WireCommand.encode({ ...NO_REQUEST, featureLevel: FEEDS_LEVEL, sqlWithMessages, stamp })
    }
    case 'kv-expiry':
      return WireCommand.encode({
        ...NO_REQUEST,
        featureLevel: LOG_TIME_LEVEL,
        timeMs: command.timeMs ?? 0,
        kvExpiry: {},
        stamp: command.stamp,
      })
    case 'kv-followed': {
      const { namespace, leaseMs, limits } = command.followed
      const keysFollowed = {
        namespace,
        leaseMs,
        count: limits.count,
        ageMs: limits.ageMs ?? 0,
        bytes: limits.bytes,
      }
      return WireCommand.encode({
        ...NO_REQUEST,
        featureLevel: FEEDS_LEVEL,
        keysFollowed,
        stamp: command.stamp,
      })
    }
    case 'namespace': {
      const { stamp, ...namespaceEntry } = command
      return WireCommand.encode({ ...NO_REQUEST, featureLevel: TENANT_LEVEL, namespaceEntry, stamp })
    }
    case 'digest':
      return WireCommand.encode({ ...NO_REQUEST, digest: {} })
    case 'report': {
      const { index, agreeing, diverged, unchecked } = command.report
      const report = {
        index,
        agreeing: [...agreeing],
        diverged: [...diverged],
        unchecked: [...unchecked],
      }
      return WireCommand.encode({ ...NO_REQUEST, timeMs: command.report.timeMs, report })
    }
    case 'changes-configure': {
      const { serviceId = '', rowIdsOnly = false, tableFilter = '' } = command.settings ?? {}
      const enabled = command.settings !== undefined
      const changesConfigure = { enabled, serviceId, rowIdsOnly, tableFilter }
      return WireCommand.encode({ ...NO_REQUEST, changesConfigure })
    }
    case 'changes-delivered':
      return WireCommand.encode({ ...NO_REQUEST, changesDelivered: { through: command.through } })
    case 'rules-raised': {
      const { featureLevel: version, revision = 0 } = revised(command.featureLevel)
      const foreignKeys = version >= FOREIGN_KEYS_LEVEL && command.foreignKeys === true
      return WireCommand.encode({ ...NO_REQUEST, levelRaised: { version, revision, foreignKeys } })
    }
    case 'rows-followed': {
      const { namespace, timeMs } = command
      return WireCommand.encode({
        ...NO_REQUEST,
        featureLevel: FEEDS_LEVEL,
        timeMs,
        rowsFollowed: { namespace },
      })
    }
    case 'requests-forgotten':
      return WireCommand.encode({ ...NO_REQUEST, requestsForgotten: { through: command.through } })
    case 'skipped': {
      const { request, sql } = command
      const head = request && { ...requestToWire(request), timeMs: request.timeMs }
      return WireCommand.encode({ ...NO_REQUEST, ...head, skipped: { sql, skips: [...command.skips] } })
    }
  }
}

/** A SQL command whose full decoding is deferred until it is applied. */
interface SqlEntryCommand {
  readonly kind: 'sql-entry'
  readonly head: SqlEntryHead
}

/** Like `decodeCommand`, but decodes only the header of a SQL command. The rest is decoded when the command is applied. */
export function readCommand(bytes: Uint8Array): Exclude<Command, { kind: 'sql' }> | SqlEntryCommand {
  const head = readSqlEntryHead(bytes)
  if (head !== undefined) return { kind: 'sql-entry', head }
  const command = decodeCommand(bytes)
  assert(command.kind !== 'sql', 'SQL commands have a head')
  return command
}

/**
 * Decodes a log entry's command. Throws if the bytes are not a valid command of any released version. That error is
 * fatal for the state machine.
 */
export function decodeCommand(bytes: Uint8Array): Command {
  if (readSqlEntryHead(bytes) !== undefined) {
    const { request, command } = new SqlEntryDecoder().decode(bytes)
    return { kind: 'sql', request, sql: command }
  }
  const wire = WireCommand.decode(bytes)
  const { timeMs, seed } = wire
  if (wire.kv !== undefined) {
    return { kind: 'kv', request: requestFromWire(wire), kv: kvCommandFromWire(wire.kv) }
  }
  if (wire.stamp !== undefined) {
    checkLevel(wire.featureLevel)
    const { stamp } = wire
    if (wire.kvExpiry !== undefined) return { kind: 'kv-expiry', stamp, timeMs }
    const { change, entry } = wire.namespaceEntry ?? {}
    if (change && entry) return { kind: 'namespace', change, entry, stamp }
    if (wire.keysFollowed !== undefined) {
      const { namespace, leaseMs, count, ageMs, bytes } = wire.keysFollowed
      const limits = { count, bytes, ageMs: ageMs || undefined }
      return { kind: 'kv-followed', followed: { namespace, leaseMs, limits }, stamp }
    }
    if (wire.streams !== undefined) {
      return {
        kind: 'streams',
        request: requestFromWire(wire),
        streams: streamsFromWire(wire.streams),
        stamp,
      }
    }
    if (wire.sqlWithMessages !== undefined) {
      const { entry, messages } = wire.sqlWithMessages
      assert(messages !== undefined, 'there are messages')
      return { kind: 'sql-with-messages', entry, messages: streamsFromWire(messages), stamp }
    }
    if (wire.leveledKv !== undefined) {
      return { kind: 'kv', request: requestFromWire(wire), kv: kvCommandFromWire(wire.leveledKv), stamp }
    }
  }
  if (wire.load !== undefined) {
    const load = loadFromWire(wire.load, { timeMs, seed, featureLevel: checkLevel(wire.featureLevel) })
    return { kind: 'load', request: load.step === 'commit' ? requestFromWire(wire) : undefined, load }
  }
  if (wire.digest !== undefined) return { kind: 'digest' }
  if (wire.report !== undefined) return { kind: 'report', report: { ...wire.report, timeMs } }
  if (wire.changesConfigure !== undefined) {
    const { enabled, ...settings } = wire.changesConfigure
    return { kind: 'changes-configure', settings: enabled ? settings : undefined }
  }
  if (wire.changesDelivered !== undefined) {
    return { kind: 'changes-delivered', through: wire.changesDelivered.through }
  }
  if (wire.levelRaised !== undefined) {
    const { version, revision, foreignKeys } = wire.levelRaised
    const featureLevel = checkRevised({ featureLevel: version, revision })
    return { kind: 'rules-raised', featureLevel, ...(featureLevel >= FOREIGN_KEYS_LEVEL && { foreignKeys }) }
  }
  if (wire.requestsForgotten !== undefined) {
    return { kind: 'requests-forgotten', through: wire.requestsForgotten.through }
  }
  if (wire.rowsFollowed !== undefined) {
    checkLevel(wire.featureLevel)
    return { kind: 'rows-followed', namespace: wire.rowsFollowed.namespace, timeMs }
  }
  if (wire.skipped !== undefined) {
    const request = wire.requestId.length > 0 ? requestFromWire(wire) : undefined
    return { kind: 'skipped', request, sql: wire.skipped.sql, skips: wire.skipped.skips }
  }
  throw new Error('a log entry holds a command of a kind this version does not know')
}

function requestToWire({ id, since }: RequestTag): { requestId: Uint8Array; sinceIndex: number } {
  return { requestId: requestIdToWire(id), sinceIndex: since }
}

function requestFromWire({ requestId, sinceIndex, timeMs }: WireCommand): RequestTag {
  return { id: requestIdFromWire(requestId), since: sinceIndex, timeMs }
}

const STEPS = { stage: LoadAction.STAGE, abort: LoadAction.ABORT } as const
const COMMITS = {
  file: LoadAction.COMMIT_FILE,
  text: LoadAction.COMMIT_TEXT,
  request: LoadAction.COMMIT_REQUEST,
  branch: LoadAction.COMMIT_BRANCH,
} as const

export function loadToWire(load: SqlLoad): LoadStep {
  const { namespace, loadId } = load
  const offset = load.step === 'abort' ? 0 : load.offset
  const data = load.step === 'abort' ? new Uint8Array(0) : load.data
  const action = load.step === 'commit' ? COMMITS[load.content] : STEPS[load.step]
  return { namespace, loadId: requestIdToWire(loadId), action, offset, data, ...spaceLimitsOf(load) }
}

/** The fields that the leader chooses. */
interface LeaderFields {
  readonly timeMs: number
  readonly seed: number
  readonly featureLevel: number
}

/** Decodes one step of a database import. An import's id has the same format as a request id. */
export function loadFromWire(
  { namespace, loadId: id, action, offset, data, ...limits }: LoadStep,
  { timeMs, seed, featureLevel }: LeaderFields,
): SqlLoad {
  const common = { mode: 'load', namespace, loadId: requestIdFromWire(id), timeMs, featureLevel } as const
  switch (action) {
    case LoadAction.STAGE:
      return { ...common, step: 'stage', offset, data }
    case LoadAction.ABORT:
      return { ...common, step: 'abort' }
    default:
      return {
        ...common,
        step: 'commit',
        offset,
        data,
        content: contentOf(action),
        seed,
        ...spaceLimitsOf(limits),
      }
  }
}

function contentOf(action: LoadAction): keyof typeof COMMITS {
  const content = (['file', 'text', 'request', 'branch'] as const).find((each) => COMMITS[each] === action)
  assert(content !== undefined, 'a load is committed as something')
  return content
}

type WireOperation = StreamsRequest['operations'][number]
type WireMemory = NonNullable<NonNullable<WireOperation['keep']>['memory']>

export function streamsToWire({ namespace, operations }: StreamCommand): StreamsRequest {
  return { namespace, operations: operations.map(operationToWire) }
}

export function streamsFromWire({ namespace, operations }: StreamsRequest): StreamCommand {
  return { namespace, operations: operations.map(operationFromWire) }
}

function operationToWire(operation: StreamOperation): WireOperation {
  const { stream } = operation
  if (operation.kind === 'keep') {
    const { limits } = operation
    return { keep: { stream, ...(limits !== undefined && { memory: memoryToWire(limits) }) } }
  }
  const { data, orKeep } = operation
  return { append: { stream, data, ...(orKeep !== undefined && { orKeep: memoryToWire(orKeep) }) } }
}

function operationFromWire({ keep, append }: WireOperation): StreamOperation {
  if (keep !== undefined) {
    const { stream, memory } = keep
    return { kind: 'keep', stream, limits: memory && memoryFromWire(memory) }
  }
  if (append === undefined) throw new Error('an operation on a stream of a kind this version does not know')
  const { stream, data, orKeep } = append
  return { kind: 'append', stream, data, ...(orKeep !== undefined && { orKeep: memoryFromWire(orKeep) }) }
}

function memoryToWire({ count, ageMs = 0, bytes }: StreamLimits): WireMemory {
  return { count, ageMs, bytes }
}

function memoryFromWire({ count, ageMs, bytes }: WireMemory): StreamLimits {
  return { count, ageMs: ageMs || undefined, bytes }
}

/** Request ids are bytes on the wire, and strings of one character per byte in memory. */
export function requestIdToWire(id: string): Uint8Array {
  return Buffer.from(id, 'latin1')
}

/** Decodes a request id. Throws `REQUEST_INVALID` if it has the wrong length. */
export function requestIdFromWire(bytes: Uint8Array): string {
  if (bytes.byteLength !== REQUEST_ID_BYTES) {
    const message = `a request id has ${REQUEST_ID_BYTES} bytes, not ${bytes.byteLength}`
    throw new DebrosError('REQUEST_INVALID', message)
  }
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1')
}
