/** Uploads a SQLite file or SQL text into a database. */

import { createReadStream } from 'node:fs'
import { open, stat } from 'node:fs/promises'
import { pipeline, Readable } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { isBackup } from '../../backup/format/index.ts'
import { DebrosError, decoderFor, parseJson } from '../../base/index.ts'
import { POSTGRES_DUMP, USE_IMPORT } from '../../import/index.ts'
import {
  keepingSettings,
  type RestoreTarget,
  SqlTokens,
  scriptBytes,
  splitStatements,
} from '../../sql/portable/index.ts'
import type { NodeResponse } from '../http/endpoint.ts'
import {
  askJson,
  asObject,
  invalidResponse,
  parseResult,
  requestFailed,
  requestRejected,
  responseText,
  resultsOf,
  type ShellResult,
  succeeded,
} from '../http/responses.ts'
import { visible } from '../terminal/display.ts'
import { TransferProgress } from '../terminal/progress.ts'
import type { BackupCall } from './backup-call.ts'
import { isSqliteFile, openSqliteReading } from './sqlite-file.ts'

type Transfer = Pick<BackupCall, 'endpoint' | 'signal' | 'showProgress'>

interface LoadFileOptions extends Pick<RestoreTarget, 'note'> {
  /** The namespace to import into. @default 'default' */
  readonly namespace?: string | undefined
  /** Returns one line of SQL to run before the file's statements. May reject, in which case nothing is sent. */
  readonly prepare?: (kind: Upload['kind']) => Promise<string | undefined>
}

interface Loaded {
  readonly kind: Upload['kind']
  /** The result of the import. Undefined if the SQL file has no statements. */
  readonly result: ShellResult | undefined
}

/** Replaces the database with a SQLite file, or runs SQL text. */
export async function loadFile(
  transfer: Transfer,
  path: string,
  { namespace, prepare, note }: LoadFileOptions,
): Promise<Loaded> {
  const store = await storeStatus(transfer)
  const upload = await openUpload(path)
  const prefix = (await prepare?.(upload.kind)) ?? ''
  if (prefix !== '') await checkNotBlank(upload, path)
  const suffix = upload.kind === 'sql' ? `\nPRAGMA foreign_keys=${foreignKeys(store)};` : ''
  const result = await keepingSettings(targetOf(transfer, { namespace, note }), () =>
    send(transfer, 'db/load', upload, { prefix, suffix, namespace }).then(loadResult),
  )
  return { kind: upload.kind, result }
}

/**
 * `sqlite3 typo.db .dump` writes a valid dump of nothing, which must not replace a database. Nor must a script of any
 * length whose statements are all inside comments, so this splits it as the nodes will.
 */
async function checkNotBlank(upload: Upload, path: string): Promise<void> {
  const decoder = new TextDecoder()
  let last = ''
  for await (const chunk of bodyOf(upload, {}, undefined)) {
    // The last statement may be unfinished, so it is scanned again with the next chunk.
    const statements = [...splitStatements([last + decoder.decode(chunk, { stream: true })])]
    last = statements.pop() ?? ''
    if (statements.some(createsTable)) return
  }
  if (createsTable(last)) return
  throw new DebrosError(
    'SHELL_FILE_INVALID',
    `${path} creates no table, so it would only delete data. Nothing was changed`,
  )
}

/** Temporary tables do not count, because they end with the import. */
function createsTable(sql: string): boolean {
  const tokens = new SqlTokens(sql)
  const head = Array.from({ length: 8 }, () => (tokens.next() ? tokens.name() : '')).join(' ')
  return /^create (?:virtual )?table (?!(?:if not exists )?temp \. )/.test(head)
}

function targetOf({ endpoint, signal }: Transfer, { namespace, note }: LoadFileOptions): RestoreTarget {
  const post = async (path: string, type: string, body: string): Promise<ShellResult[]> => {
    const query = {
      ...(path === 'db/query' && { level: 'linearizable' }),
      ...(namespace !== undefined && { namespace }),
    }
    const headers = { 'Content-Type': type }
    const response = await askJson(endpoint, { method: 'POST', path, query, headers, body, signal })
    return resultsOf(response).map(parseResult)
  }
  return {
    query: async (statements) => {
      const results = await post('db/query', 'application/json', JSON.stringify(statements))
      return results.map((one) => (one.kind === 'rows' ? { kind: 'rows', values: one.rows.rows } : one))
    },
    run: (sql) => post('db/load', 'text/plain', sql),
    note: (text) => note(visible(text)),
    checksKeys: true,
  }
}

async function loadResult(response: NodeResponse): Promise<Loaded['result']> {
  if (response.status === 413) {
    const reason = (await responseText(response)).trim()
    throw requestRejected(
      `${reason}. Nothing was changed. Raise http.load_limit on the node to import larger files`,
    )
  }
  const text = await responseText(await succeeded(response))
  const [first] = resultsOf(parseJson(text))
  return first === undefined ? undefined : parseResult(first)
}

/** Boots a cluster of one node with a SQLite file. */
export async function bootFromFile(
  transfer: Transfer,
  path: string,
  note: RestoreTarget['note'],
): Promise<void> {
  await storeStatus(transfer)
  const upload = await openUpload(path)
  if (upload.kind !== 'sqlite')
    throw new DebrosError('SHELL_FILE_INVALID', `${path} is not a valid SQLite file`)
  const target = targetOf(transfer, { note })
  await keepingSettings(target, () => send(transfer, 'boot', upload).then(checkBooted))
}

async function checkBooted(response: NodeResponse): Promise<undefined> {
  if (response.status !== 200) {
    const reason = (await responseText(response)).trim()
    throw requestFailed(
      `boot failed, status code: ${response.statusLine}${reason === '' ? '' : `, ${reason}`}`,
    )
  }
  response.discard()
}

interface SendOptions {
  /** SQL to send before and after the content of the file. */
  readonly prefix?: string
  readonly suffix?: string
  readonly namespace?: string | undefined
}

/** Uploads a file. There is no timeout, because the size and the server's processing time are unknown. */
async function send(
  { endpoint, signal, showProgress }: Transfer,
  path: string,
  upload: Upload,
  options: SendOptions = {},
) {
  const { namespace } = options
  const headers = { 'Content-Type': upload.kind === 'sqlite' ? 'application/octet-stream' : 'text/plain' }
  const body = () => Readable.from(bodyOf(upload, options, showProgress), { objectMode: false })
  const query: Record<string, string> = namespace === undefined ? {} : { namespace }
  return await endpoint.call({ method: 'POST', path, query, headers, body, timeout: 'none', signal })
}

async function storeStatus({ endpoint, signal }: Transfer): Promise<Readonly<Record<string, unknown>>> {
  const { store } = asObject(await askJson(endpoint, { path: 'status', signal }))
  if (store === undefined || store === null)
    throw invalidResponse('unexpected server response: store status not found')
  return asObject(store)
}

/** The server's foreign key setting, which must be restored after a dump has turned it off. */
function foreignKeys(store: Readonly<Record<string, unknown>>): 'ON' | 'OFF' {
  const { rw } = asObject(asObject(store.sqlite3).pragmas)
  const on = asObject(store.db_conf).fk_constraints === true || asObject(rw).foreign_keys === '1'
  return on ? 'ON' : 'OFF'
}

interface Upload {
  readonly kind: 'sqlite' | 'sql'
  readonly isZipped: boolean
  /** The first bytes, after decompression. */
  /** Size in bytes of the file, or of the database with its write-ahead log applied. */
  readonly size: number
  chunks(): AsyncIterable<Buffer>
}

/** How many bytes to read to detect a file's type. */
const START_BYTES = 512

/** Opens a file for upload. Throws `SHELL_FILE_INVALID` if it is empty, or a truncated SQLite database. */
async function openUpload(path: string): Promise<Upload> {
  const zipped = await isGzip(path)
  const beginning = await readBeginning(path, zipped)
  if (isBackup(beginning))
    throw new DebrosError(
      'SHELL_FILE_INVALID',
      `${path} is a backup of a whole cluster: use "debros restore"`,
    )
  if (beginning.length === 0) throw new DebrosError('SHELL_FILE_INVALID', `${path} is empty`)
  const kind = isSqliteFile(beginning) ? 'sqlite' : 'sql'
  if (kind === 'sql' && POSTGRES_DUMP.test(decoderFor(beginning).decode(beginning)))
    throw new DebrosError(
      'SHELL_FILE_INVALID',
      `${path} is a PostgreSQL dump, whose values would change. ${USE_IMPORT}`,
    )
  // A gzipped database cannot be validated up front: its size and checksum are only known at the end.
  const database = kind === 'sqlite' && !zipped ? await openSqliteReading(path) : undefined
  const size = database?.size ?? (await stat(path)).size
  const chunks = (): AsyncIterable<Buffer> =>
    database?.chunks() ?? createReadStream(path, { highWaterMark: 256 * 1024 })
  return { kind, isZipped: zipped, size, chunks }
}

/** Streams the file as a request body. A gzipped file is decompressed, because servers do not accept gzip. */
async function* bodyOf(
  { chunks, isZipped, kind, size }: Upload,
  { prefix = '', suffix = '' }: SendOptions,
  showProgress: Transfer['showProgress'],
): AsyncGenerator<Uint8Array, void, undefined> {
  using progress = new TransferProgress(showProgress, size)
  if (prefix !== '') yield Buffer.from(prefix)
  // Progress counts bytes before decompression, because only that total is known.
  const counted = progress.count(chunks())
  const content = isZipped
    ? (unpacked(Readable.from(counted, { objectMode: false })) as AsyncIterable<Buffer>)
    : counted
  yield* kind === 'sql' ? scriptBytes(content) : content
  if (suffix !== '') yield Buffer.from(suffix)
}

async function isGzip(path: string): Promise<boolean> {
  await using file = await open(path, 'r')
  const { buffer, bytesRead } = await file.read(Buffer.alloc(2), 0, 2, 0)
  return bytesRead === 2 && buffer[0] === 0x1f && buffer[1] === 0x8b
}

async function readBeginning(path: string, zipped: boolean): Promise<Buffer> {
  const file = createReadStream(path, zipped ? {} : { end: START_BYTES - 1 })
  let beginning = Buffer.alloc(0)
  for await (const chunk of (zipped ? unpacked(file) : file) as AsyncIterable<Buffer>) {
    beginning = Buffer.concat([beginning, chunk]).subarray(0, START_BYTES)
    if (beginning.length === START_BYTES) break
  }
  return beginning
}

/** Gunzips a stream. A read or decompression error destroys the returned stream. */
function unpacked(source: Readable): Readable {
  return pipeline(source, createGunzip(), () => {})
}
