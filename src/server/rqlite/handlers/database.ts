/** Routes that run statements: /db/execute, /db/query, /db/request and /db/sql. */

import type { DatabaseResponse, GuardedDatabase, QueuedWrite } from '../../../api/index.ts'
import { DebrosError, hasErrorCode, timerMs } from '../../../base/index.ts'
import type { SqlRows, SqlStatement } from '../../../sql/index.ts'
import { badRequest, errorReply, type HttpReply, jsonReply, STREAM_HEADERS } from '../../http/index.ts'
import { resultBytes } from '../../sql-values.ts'
import {
  openNode,
  type RequestContext,
  readOptions,
  type ServerContext,
  servedByHeader,
  writeOptions,
} from '../context.ts'
import { failing, failureReply } from '../failures.ts'
import { type DocumentOptions, encodeDocument, encodeQueued, indentJson } from '../json/encode-document.ts'
import { columnEncoder, largeValuePieces } from '../json/encode-value.ts'
import { parseBody, readText } from '../json/parse-body.ts'
import { redirectToLeader } from '../redirect.ts'
import { textStatement } from '../statements.ts'

const STREAM_PIECE_LENGTH = 1024 * 1024

type Mode = DocumentOptions['mode']
type Database = Pick<GuardedDatabase, Mode>
export type StatementServer = Pick<ServerContext, 'host' | 'refusals'>

export function handleExecute(context: RequestContext): Promise<HttpReply> {
  return context.parameters.has('queue') ? handleQueuedWrite(context) : run(context, 'execute')
}

export function handleQuery(context: RequestContext): Promise<HttpReply> {
  return context.parameters.has('stream') ? handleStream(context) : run(context, 'query')
}

export function handleRequest(context: RequestContext): Promise<HttpReply> {
  return run(context, 'request')
}

async function run(context: RequestContext, mode: Mode): Promise<HttpReply> {
  const { server } = context
  try {
    server.node()?.database.admit(mode === 'query' ? 'read' : 'write')
  } catch (error) {
    await server.refusals.turn()
    return failureReply(error, 'read')
  }
  const given = await statementsOf(context)
  const node = openNode(server)
  const redirect = context.parameters.has('redirect')
    ? await redirectToLeader(context, node, mode)
    : undefined
  return redirect ?? (await runStatements(context, mode, node.database, given))
}

/**
 * Runs the statements of a /db/execute, /db/query or /db/request call, on the main thread or in an I/O worker. If the
 * statements are already parsed, pass them in the `read` parameter.
 */
export async function runStatements(
  context: RequestContext<StatementServer>,
  mode: Mode,
  database: Database,
  read?: readonly SqlStatement[],
): Promise<HttpReply> {
  const given = read ?? (await statementsOf(context))
  const statements = given.every(isNonEmpty) ? given : given.filter(isNonEmpty)
  if (statements.length === 0) return documentReply(context, mode, nothingDone(context))
  try {
    const options = mode === 'execute' ? writeOptions(context) : readOptions(context)
    return documentReply(context, mode, await database[mode](statements, options))
  } catch (error) {
    if (hasErrorCode(error, 'RAFT_BUSY')) await context.server.refusals.turn()
    return failureReply(error, mode === 'query' ? 'read' : 'write')
  }
}

/** Used to filter out empty statements, which get no result. */
function isNonEmpty({ sql }: SqlStatement): boolean {
  return sql !== ''
}

/**
 * Reads the statements from the body or, for a GET, from the `q` parameter. A missing `q` yields no statements rather
 * than an error.
 */
async function statementsOf(context: RequestContext<unknown>): Promise<readonly SqlStatement[]> {
  const { method, parameters } = context
  if (method !== 'GET') return await parseBody(context, await readText(context))
  const sql = parameters.get('q')
  return sql === undefined ? [] : [textStatement(sql)]
}

function nothingDone({ server }: RequestContext<StatementServer>): DatabaseResponse {
  return { results: [], raftIndex: undefined, servedBy: server.host.advertised }
}

export function documentReply(
  { parameters, receivedAt }: Pick<RequestContext, 'parameters' | 'receivedAt'>,
  mode: Mode,
  response: DatabaseResponse,
): HttpReply {
  const document = encodeDocument(response.results, {
    mode,
    associative: parameters.has('associative'),
    timings: parameters.has('timings'),
    blobArray: parameters.has('blob_array'),
    errorDetails: parameters.has('error_details'),
    errors: parameters.get('errors')?.toLowerCase(),
    raftIndex: parameters.has('raft_index') ? response.raftIndex : undefined,
    time: (performance.now() - receivedAt) / 1_000,
  })
  return {
    status: 200,
    type: 'json',
    body: parameters.has('pretty') ? indentJson(document) : document,
    headers: servedByHeader(response.servedBy),
    heldBytes: resultBytes(response.results),
    isRead: mode !== 'execute' && response.raftIndex === undefined,
    mustBeSent: mode !== 'query' && response.raftIndex !== undefined,
  }
}

/** GET and POST /db/sql: checks statements without running them. */
export const handleParse = failing('read', async (context) => {
  const { method, parameters, receivedAt, server } = context
  if (method === 'GET' && !parameters.has('q')) throw badRequest('query not specified')
  const statements = await statementsOf(context)
  const results = await openNode(server).database.parse(statements, writeOptions(context))
  const time = parameters.has('timings') ? { time: (performance.now() - receivedAt) / 1_000 } : {}
  return jsonReply({ results, ...time }, parameters.has('pretty'))
})

/**
 * POST /db/execute?queue: responds before the write is applied. It only checks that there is a leader, to fail fast if
 * the cluster cannot write. Once queued, a write waits for a leader if necessary.
 */
async function handleQueuedWrite(context: RequestContext): Promise<HttpReply> {
  const { parameters, server } = context
  const node = openNode(server)
  if (!parameters.has('noleader') && node.cluster.leader() === undefined) {
    return errorReply(503, 'leader not found')
  }
  const statements = await queuedStatementsOf(context)
  try {
    const { queuedWrites } = node
    const options = writeOptions(context)
    const deadlineMs = performance.now() + parameters.timeoutMs
    const queued = await (statements
      ? queuedWrites.enqueue(statements, options)
      : queuedWrites.flush(options))
    if (parameters.has('wait') && !(await isWritten(queued, deadlineMs, context.signal))) return stillQueued()
    return queuedReply(context, queued)
  } catch (error) {
    return hasErrorCode(error, 'QUEUE_WAIT_TIMEOUT') ? stillQueued() : failureReply(error, 'write')
  }
}

function stillQueued(): HttpReply {
  return errorReply(408, 'queue wait timeout')
}

/**
 * Parses the statements of a queued write. Returns undefined for a `wait` request without statements, which just waits
 * for all earlier queued writes.
 */
async function queuedStatementsOf(context: RequestContext): Promise<readonly SqlStatement[] | undefined> {
  const text = await readText(context)
  if (context.parameters.has('wait') && /^\s*(?:\[\s*\]\s*)?$/.test(text)) return undefined
  return (await parseBody(context, text)).filter(isNonEmpty)
}

/** Waits until a queued write is done. Returns false on timeout, or if the client disconnects. */
async function isWritten(
  { written }: QueuedWrite,
  deadlineMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  const givenUp = Promise.withResolvers<false>()
  const giveUp = (): void => givenUp.resolve(false)
  const timer = setTimeout(giveUp, timerMs(deadlineMs - performance.now()))
  signal.addEventListener('abort', giveUp)
  try {
    return await Promise.race([written.then(() => true), givenUp.promise])
  } finally {
    clearTimeout(timer)
    signal.removeEventListener('abort', giveUp)
  }
}

function queuedReply({ parameters, receivedAt, server }: RequestContext, queued: QueuedWrite): HttpReply {
  const time = parameters.has('timings') ? (performance.now() - receivedAt) / 1_000 : undefined
  const document = encodeQueued(queued.sequenceNumber, time)
  const body = parameters.has('pretty') ? indentJson([document]) : document
  return { status: 200, type: 'json', body, headers: servedByHeader(server.host.advertised) }
}

/**
 * /db/query?stream: streams one statement's result, with no limit on the number of rows. The first line lists the
 * columns, each following line is a row, and the last line holds the row count or an error.
 */
async function handleStream(context: RequestContext): Promise<HttpReply> {
  const [statement, ...others] = await statementsOf(context)
  if (statement === undefined || others.length > 0) throw badRequest('stream is for one statement')
  const node = openNode(context.server)
  try {
    const parts = node.database.parts(statement, undefined, readOptions(context))[Symbol.asyncIterator]()
    const first = await parts.next()
    const body = linesOf(first, parts, context)
    return { status: 200, type: 'ndjson', body, headers: STREAM_HEADERS }
  } catch (error) {
    if (!isStatementError(error)) return failureReply(error, 'read')
    return { status: 200, type: 'ndjson', body: errorLine(context, error) }
  }
}

async function* linesOf(
  first: IteratorResult<SqlRows>,
  parts: AsyncIterator<SqlRows>,
  context: RequestContext,
): AsyncGenerator<Uint8Array> {
  const blobArray = context.parameters.has('blob_array')
  let count = 0
  try {
    for (let next = first; next.done !== true; next = await parts.next()) {
      const { columns, types, values } = next.value
      const encoders = types.map((type) => columnEncoder(type, blobArray))
      let text = next === first ? line({ columns, types }) : ''
      for (const row of values) {
        for (const [i, value] of row.entries()) {
          text += i === 0 ? '[' : ','
          // Escaped, a single row can exceed the length of a string.
          for (const piece of largeValuePieces(value, blobArray) ?? [encoders[i]?.(value)]) {
            text += piece
            if (text.length < STREAM_PIECE_LENGTH) continue
            yield Buffer.from(text)
            text = ''
          }
        }
        text += ']\n'
      }
      count += values.length
      yield Buffer.from(text)
    }
    yield Buffer.from(line({ rows: count }))
  } catch (error) {
    if (!isStatementError(error)) throw error // aborts the response
    yield Buffer.from(errorLine(context, error))
  } finally {
    await parts.return?.()
  }
}

function isStatementError(error: unknown): error is DebrosError {
  return error instanceof DebrosError && error.code === 'SQL_FAILED'
}

function errorLine({ parameters }: RequestContext, { message, details }: DebrosError): string {
  return line({ error: message, ...(parameters.has('error_details') && { error_details: details }) })
}

function line(value: object): string {
  return `${JSON.stringify(value)}\n`
}
