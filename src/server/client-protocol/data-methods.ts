/** The common reads and writes, which I/O workers serve, too. The services authorize them. */

import {
  decodeBatchCall,
  encodeBatchResponse,
  encodeDescription,
  type GuardedBatches,
  type GuardedDatabase,
  type GuardedStorage,
  kvCommandFromWire,
  kvEntryToWire,
  kvResultToWire,
  type ReadLevel,
  type DatabaseResponse as Response,
  sqlRequestFromWire,
  sqlResultToWire,
} from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import type { KvListOptions } from '../../kv/index.ts'
import {
  ClientKvRead,
  ClientReadLevel,
  ClientSqlRequest,
  DatabaseResponse,
  decodeFrame,
  KvReadResponse,
  KvRequest,
  KvWriteResponse,
} from '../../wire/index.ts'
import { resultBytes } from '../sql-values.ts'
import { type DataCall, NO_RESULT, optionsOf } from './client-call.ts'

interface DataComponents {
  readonly services: {
    readonly database: Pick<GuardedDatabase, 'execute' | 'query' | 'request'>
    readonly batches: GuardedBatches
    readonly storage: Pick<GuardedStorage, 'get' | 'list' | 'batch'>
  }
}

type DataMethod = (components: DataComponents, request: Uint8Array, call: DataCall) => Promise<Uint8Array>

export const DATA_METHODS: Readonly<Record<string, DataMethod>> = {
  'sql/run': runSql,
  // Like `sql/run`, on behalf of a restricted caller named in the request.
  'sql/run-limited': runSql,
  'batch/run': async ({ services }, bytes, call) => {
    const response = encodeBatchResponse(await services.batches.run(decodeBatchCall(bytes), optionsOf(call)))
    call.hold(response.length)() // reserves and immediately releases, just to check the memory limit
    return response
  },
  'batch/describe': async ({ services }, bytes, call) => {
    const { steps, transaction } = decodeBatchCall(bytes)
    const request = { sql: steps[0]?.sql ?? '', transaction }
    return encodeDescription(await services.batches.describe(request, optionsOf(call)))
  },
  'batch/abandon': async ({ services }, bytes, call) => {
    await services.batches.abandon(decodeBatchCall(bytes).transaction ?? '', optionsOf(call))
    return NO_RESULT
  },
  'kv/read': readKeys,
  'kv/write': writeKeys,
}

const COUNTING = { ownCounts: true, wholeText: true }

const LEVELS = {
  [ClientReadLevel.NONE]: 'none',
  [ClientReadLevel.WEAK]: 'weak',
  [ClientReadLevel.LINEARIZABLE]: 'linearizable',
  [ClientReadLevel.STRONG]: 'strong',
  [ClientReadLevel.AUTO]: 'auto',
} as const satisfies Record<ClientReadLevel, ReadLevel>

async function runSql({ services }: DataComponents, bytes: Uint8Array, call: DataCall): Promise<Uint8Array> {
  const { results, raftIndex } = await answerSql(services, bytes, call)
  // Reserve and immediately release, just to check that the results fit in the memory limit. From here on, the encoded
  // response counts against that limit instead.
  call.hold(resultBytes(results))()
  return DatabaseResponse.encode({ results: results.map(sqlResultToWire), raftIndex: raftIndex ?? 0 })
}

export function readSql(bytes: Uint8Array, call: DataCall) {
  const wire = decodeFrame('SQL request', () => ClientSqlRequest.decode(bytes))
  if (wire.sql === undefined) throw new DebrosError('REQUEST_INVALID', 'the request has no statements')
  const { mode, statements, transaction, qualifyColumns = false, caller } = sqlRequestFromWire(wire.sql)
  const options = {
    ...optionsOf(call),
    transaction,
    // An unrestricted client may act for a restricted caller.
    ...(caller !== undefined && { caller }),
    ...(wire.executionTimeoutMs !== undefined && { executionTimeoutMs: wire.executionTimeoutMs }),
  }
  const reading = { ...options, qualifyColumns, level: LEVELS[wire.level] }
  return { mode, statements, messages: wire.messages, options, reading }
}

function answerSql(
  { database }: DataComponents['services'],
  bytes: Uint8Array,
  call: DataCall,
): Promise<Response> {
  const { mode, statements, messages, options, reading } = readSql(bytes, call)
  if (messages.length > 0) return database.request(statements, { ...reading, ...COUNTING, messages })
  return database[mode](statements, { ...(mode === 'execute' ? options : reading), ...COUNTING })
}

async function readKeys(
  { services }: DataComponents,
  bytes: Uint8Array,
  call: DataCall,
): Promise<Uint8Array> {
  const { read, level: wireLevel } = decodeFrame('key-value read', () => ClientKvRead.decode(bytes))
  const level = LEVELS[wireLevel]
  if (level === 'strong' || level === 'auto') {
    throw new DebrosError('REQUEST_INVALID', `the key-value store has no read level ${level}`)
  }
  const options = { ...optionsOf(call), level }
  if (read?.list !== undefined) {
    const { cursor, ...list } = read.list
    const listOptions: KvListOptions = { ...list, ...(cursor !== undefined && { cursor }) }
    const page = await services.storage.list({ ...options, ...listOptions })
    return KvReadResponse.encode({
      entries: page.entries.map(kvEntryToWire),
      ...(page.cursor !== undefined && { cursor: page.cursor }),
    })
  }
  const key = read?.get ?? new Uint8Array()
  const entry = await services.storage.get(key, options)
  return KvReadResponse.encode({ entries: entry === undefined ? [] : [kvEntryToWire(entry)] })
}

async function writeKeys(
  { services }: DataComponents,
  bytes: Uint8Array,
  call: DataCall,
): Promise<Uint8Array> {
  const { operations } = kvCommandFromWire(decodeFrame('key-value write', () => KvRequest.decode(bytes)))
  const result = await services.storage.batch(operations, optionsOf(call))
  if (result.kind === 'invalid') throw new DebrosError('REQUEST_INVALID', result.message)
  return KvWriteResponse.encode(kvResultToWire(result))
}
