/** Routes that move whole databases: backup, load, restore, branch and the archive. */

import { pipeline, Readable } from 'node:stream'
import { createGzip } from 'node:zlib'
import type { Authenticated } from '../../../api/access/index.ts'
import type {
  ArchiveService,
  BackupOptions,
  CallOptions,
  LoadOptions,
  RestoreOptions,
} from '../../../api/index.ts'
import { checkNotFuture, NEWEST_MS, parseTime } from '../../../backup/format/index.ts'
import { DebrosError, errorMessage } from '../../../base/index.ts'
import { BodyRefused, emptyReply, errorReply, type HttpReply, jsonReply } from '../../http/index.ts'
import { openNode, type RequestContext, servedByHeader } from '../context.ts'
import { failing, failureReply } from '../failures.ts'
import { redirectRequest } from '../redirect.ts'
import { documentReply } from './database.ts'

/**
 * GET /db/backup: sends the leader's database (this node's with `noleader`), as a file or as SQL. A failure midway
 * aborts the response, so a response that ends normally is a complete backup.
 */
export const handleBackup = failing('read', async (context) => {
  const { parameters, server } = context
  const options = backupOptions(context)
  const node = openNode(server)
  if (options.local !== true) {
    const redirect = await redirectRequest(context, node)
    if (redirect !== undefined) return redirect
  }
  const backup = await node.database.backup(options)
  const chunks = await prefetchFirst(backup.chunks)
  return {
    status: 200,
    type: options.format === 'sql' ? 'sql' : 'binary',
    isBackup: true,
    body: parameters.has('compress') ? compressed(chunks) : chunks,
    headers: {
      ...servedByHeader(backup.servedBy),
      ...(backup.leftOut.length > 0 && { 'x-debros-left-out': backup.leftOut.join('; ') }),
    },
  }
})

/** Reads the backup options from the query. An unknown format falls back to the default, as in rqlite. */
function backupOptions({ principal, parameters, signal }: RequestContext): BackupOptions & Authenticated {
  const format = parameters.get('fmt')?.toLowerCase()
  const tables = namesOf(parameters.get('tables'))
  const namespace = parameters.get('namespace')
  return {
    principal,
    signal,
    timeoutMs: parameters.timeoutMs,
    format: format === 'delete' || format === 'sql' ? format : 'binary',
    vacuum: parameters.has('vacuum'),
    local: parameters.has('noleader'),
    ...(tables.length > 0 && { tables }),
    ...(namespace !== undefined && { namespace, mustExist: true }),
  }
}

function namesOf(list = ''): string[] {
  return list
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '')
}

/** Waits for the first chunk, so that an early failure can still be reported as an error. */
async function prefetchFirst(chunks: AsyncIterable<Uint8Array>): Promise<AsyncIterable<Uint8Array>> {
  const iterator = chunks[Symbol.asyncIterator]()
  const first = await iterator.next()
  let next = async (): Promise<IteratorResult<Uint8Array>> => {
    next = () => iterator.next()
    return first
  }
  const end = async (): Promise<IteratorResult<Uint8Array>> => {
    await iterator.return?.()
    return { done: true, value: undefined }
  }
  return { [Symbol.asyncIterator]: () => ({ next: () => next(), return: end }) }
}

/**
 * Gzips a backup. The response omits `Content-Encoding`, because HTTP clients would otherwise transparently decompress
 * the file.
 */
function compressed(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  const gzip = createGzip()
  // The callback can ignore errors: `pipeline` tears down both streams together, so the reader of `gzip` gets them.
  pipeline(Readable.from(chunks, { objectMode: false }), gzip, () => {})
  return gzip
}

/**
 * POST /db/load: imports a SQLite file or SQL text, optionally compressed. The Content-Type is ignored. The response's
 * result list is empty for a file, and has one entry for SQL text.
 */
export async function handleLoad(context: RequestContext): Promise<HttpReply> {
  const { body, server } = context
  const node = openNode(server)
  const redirect = await redirectRequest(context, node)
  if (redirect !== undefined) return redirect
  try {
    const reply = documentReply(
      context,
      'execute',
      await node.database.load(body.stream(), loadOptions(context)),
    )
    return {
      ...reply,
      headers: { ...reply.headers, 'x-debros-load-limit': String(server.host.limits.loadBytesMax) },
    }
  } catch (error) {
    return failure(error, context)
  }
}

/** POST /boot: like /db/load, but only for a single-node cluster. Then takes a snapshot for nodes that join later. */
export async function handleBoot(context: RequestContext): Promise<HttpReply> {
  const { body, server, signal } = context
  const node = openNode(server)
  try {
    await node.database.boot(body.stream(), loadOptions(context))
  } catch (error) {
    return failure(error, context)
  }
  // A failed snapshot loses nothing, because the imported data is in the log.
  await node.cluster.snapshot({ signal }).catch((error: unknown) => {
    server.logger.warn(
      { error: errorMessage(error) },
      'the snapshot after /boot failed; the imported data is safe in the Raft log',
    )
  })
  return emptyReply(200)
}

function loadOptions({ principal, parameters, server, signal }: RequestContext): LoadOptions & Authenticated {
  const namespace = parameters.get('namespace')
  const { loadBytesMax: bytesMax } = server.host.limits
  const limits = { signal, timeoutMs: parameters.timeoutMs, bytesMax }
  return { principal, ...limits, ...(namespace !== undefined && { namespace }) }
}

/**
 * Converts a failed import to a response. If the outcome is unknown, a SQLite file gets an ordinary error status,
 * because importing it again is safe. A SQL dump is not idempotent, so, like other writes, it gets a 200 with a
 * top-level `error`, which discourages retries.
 */
function failure(error: unknown, { body }: RequestContext): HttpReply {
  const isFile = error instanceof DebrosError && error.code === 'LOAD_FAILED'
  return refusal(failureReply(error, isFile ? 'order' : 'write'), body)
}

/**
 * Returns the error response `reply`. If `reply` is plain text and the request body was not fully read, throws
 * `BodyRefused` instead, which closes the connection.
 */
function refusal(reply: HttpReply, body: RequestContext['body']): HttpReply {
  if (body.isOver || reply.type !== 'text') return reply
  throw new BodyRefused(reply.status, String(reply.body).trimEnd(), reply.headers)
}

/** GET /backup: downloads a backup of the whole cluster, or of one namespace. rqlite has no such route. */
export const handleClusterBackup = failing('read', async (context) => {
  const { parameters, server } = context
  const { servedBy, index, chunks } = await openNode(server).cluster.backup(optionsOf(context))
  const body = await prefetchFirst(chunks)
  return {
    status: 200,
    type: 'binary',
    isBackup: true,
    body: parameters.has('compress') ? compressed(body) : body,
    headers: { ...servedByHeader(servedBy), 'x-debros-index': String(index) },
  }
})

/** POST /restore: the counterpart of `/backup`. */
export async function handleClusterRestore(context: RequestContext): Promise<HttpReply> {
  const { body, parameters, server } = context
  const node = openNode(server)
  const redirect = await redirectRequest(context, node)
  if (redirect !== undefined) return redirect
  try {
    const access = parameters.get('access') as RestoreOptions['access'] // the restore validates it
    const options = { ...optionsOf(context), replace: parameters.has('replace'), access }
    const { timeMs, ...restored } = await node.cluster.restore(body.stream(Number.POSITIVE_INFINITY), options)
    const document = { ...restored, time: new Date(timeMs).toISOString() }
    return { status: 200, type: 'json', body: `${JSON.stringify(document)}\n`, mustBeSent: true }
  } catch (error) {
    return refusal(failureReply(error, 'order'), body)
  }
}

/** POST /branch?from=shop&to=shop-test: copies a database. */
export const handleBranch = failing('order', async (context) => {
  const { parameters, server, signal } = context
  const node = openNode(server)
  const redirect = await redirectRequest(context, node)
  if (redirect !== undefined) return redirect
  const [from, to] = [parameters.get('from'), parameters.get('to')]
  if (from === undefined || to === undefined)
    return errorReply(400, 'say which namespaces: /branch?from=shop&to=shop-test')
  const replace = parameters.has('replace')
  await node.cluster.branch(from, to, { signal, ...parameters.givenTimeout, replace })
  return emptyReply(200)
})

function optionsOf({ parameters, signal }: RequestContext): CallOptions {
  const namespace = parameters.get('namespace')
  return { signal, ...parameters.givenTimeout, ...(namespace !== undefined && { namespace }) }
}

/**
 * GET /archive: returns the status of this node's point-in-time recovery archive. With `at`, returns the log entry for
 * that time instead. With `index`, returns the base snapshot and entries that rebuild the state as of that entry.
 */
export const handleArchive = failing('read', async ({ parameters, server, signal }) => {
  const { archive } = openNode(server).cluster
  if (archive === undefined) return errorReply(404, 'this node keeps no archive: see database.archive_keep')
  const options = { signal, ...parameters.givenTimeout }
  const [at, index] = [parameters.get('at'), parameters.get('index')]
  if (at !== undefined) return await momentReply(archive, at, options)
  if (index !== undefined) return await excerptReply(archive, index, options)
  return jsonReply(archive.status, parameters.has('pretty'))
})

async function momentReply(archive: ArchiveService, at: string, options: CallOptions): Promise<HttpReply> {
  const atMs = parseTime(/^[\d-]{10}$/.test(at) ? `${at}Z` : at) // a date alone is in UTC
  if (atMs === undefined) return errorReply(400, 'at must be a time such as 2026-12-24T09:41:00Z')
  const moment = await archive.momentAt(atMs, options)
  if (atMs !== NEWEST_MS) checkNotFuture(atMs, archive.status.spans.at(-1)?.to.timeMs ?? 0)
  return jsonReply(moment, false)
}

async function excerptReply(archive: ArchiveService, text: string, options: CallOptions): Promise<HttpReply> {
  const index = Number(text)
  if (!Number.isSafeInteger(index) || index < 0) return errorReply(400, 'index must be that of a log entry')
  const { servedBy, chunks } = await archive.excerpt(index, options)
  return {
    status: 200,
    type: 'binary',
    isBackup: true,
    body: await prefetchFirst(chunks),
    headers: servedByHeader(servedBy),
  }
}
