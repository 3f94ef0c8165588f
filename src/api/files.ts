/** Files are stored as column values, so row-level security and transactions apply to them too. */
import { DebrosError } from '../base/index.ts'
import type { SqlStatement, SqlValue } from '../sql/index.ts'
import { quoteIdentifier as quote } from '../sql/portable/index.ts'

type KeyValue = NonNullable<SqlValue>

export interface FileRef {
  readonly table: string
  readonly column: string
  /** The row's primary key, or values by column name that identify one row. */
  readonly key: KeyValue | Readonly<Record<string, KeyValue>>
}

export interface RowFile {
  /** A URL for `src` and `href` attributes. Its content never runs as a web page in the app's origin. */
  readonly url: string
  readonly blob: Blob
  /** Revokes the URL, which frees the memory that holds the file. */
  revoke(): void
}

export interface FileRequest extends FileRef {
  /** The digest of the content that the caller already has. */
  readonly known?: string | undefined
}

export interface FileContent {
  readonly digest: string
  /** The file's content. Undefined if its digest equals the request's `known`. */
  readonly bytes: Uint8Array | undefined
}

export interface FileService<Options> {
  /**
   * Reads a file. Returns undefined if the row is missing or hidden, or the value is NULL. Rejects with `SQL_FAILED`
   * for an unknown table or column.
   */
  readFile(request: FileRequest, options?: Options): Promise<FileContent | undefined>
}

export function isKeyValue(key: unknown): key is KeyValue {
  return ['string', 'number', 'bigint'].includes(typeof key) || key instanceof Uint8Array
}

/** Validates a file reference, and returns it without any extra fields. Throws `REQUEST_INVALID`. */
export function checkFileRef(ref: FileRef): FileRef {
  const { table, column, key } = ref ?? {}
  const values = isKeyValue(key) || Array.isArray(key) ? [key] : Object.values(key ?? {})
  const hasNames = [table, column].every((name) => typeof name === 'string' && name !== '')
  if (hasNames && values.length > 0 && values.every(isKeyValue)) return { table, column, key }
  throw invalid("a file is { table, column, key }, where key is the row's primary key or { column: value }")
}

export function selectPrimaryKey({ table }: FileRef): SqlStatement {
  return { sql: 'SELECT name FROM pragma_table_info(?) WHERE pk', positional: [table], named: {} }
}

/**
 * Builds a SELECT of the file followed by the `other` expressions. Column names are qualified, because SQLite would
 * otherwise read a misspelt name as a string literal.
 */
export function selectFile(ref: FileRef, primary: readonly SqlValue[], other: string[] = []): SqlStatement {
  if (isKeyValue(ref.key) && primary.length !== 1)
    throw invalid(
      `${ref.table} is not a table with a one-column primary key: check its name, or name the key's columns`,
    )
  const key = isKeyValue(ref.key) ? { [String(primary[0])]: ref.key } : ref.key
  const table = quote(ref.table)
  const selected = [`CAST(${table}.${quote(ref.column)} AS BLOB)`, ...other]
  const where = Object.keys(key).map((name) => `${table}.${quote(name)} = ?`)
  const sql = `SELECT ${selected} FROM ${table} WHERE ${where.join(' AND ')} LIMIT 2`
  return { sql, positional: Object.values(key), named: {} }
}

/** Returns the single row that a {@link selectFile} query found, if any. Throws if it found several. */
export function fileRowOf<Row>(rows: readonly Row[]): Row | undefined {
  if (rows.length > 1) throw invalid("the file's key matches several rows: name all columns of a unique key")
  return rows[0]
}

/** SHA-256 in hex, computed off the calling thread. */
export async function fileDigest(bytes: Uint8Array): Promise<string> {
  const digest = new Uint8Array(await crypto.subtle.digest('SHA-256', bytes as Uint8Array<ArrayBuffer>))
  return Array.from(digest, (byte) => byte.toString(16).padStart(2, '0')).join('')
}

/**
 * The media types that are safe to serve, with their magic bytes. Whatever such a file contains, browsers never run
 * scripts from it in the origin that displays it.
 */
const SIGNATURES = Object.entries({
  'image/png': /^\x89PNG/,
  'image/jpeg': /^\xff\xd8\xff/,
  'image/gif': /^GIF8[79]a/,
  'image/webp': /^RIFF.{4}WEBP/s,
  'image/avif': /^.{4}ftypavi[fs]/s,
  'image/heic': /^.{4}ftyp(?:hei[cx]|mif1)/s,
  'audio/mp4': /^.{4}ftypM4A/s,
  'audio/mpeg': /^(?:ID3|\xff[\xf2\xf3\xfb])/,
  'audio/ogg': /^OggS/,
  'audio/wav': /^RIFF.{4}WAVE/s,
  'video/mp4': /^.{4}ftyp/s,
  'video/webm': /^.E\xdf\xa3/s,
  'application/pdf': /^%PDF-/,
})

/**
 * Detects a media type that is safe to serve. Never empty, because browsers would then sniff the content and might
 * treat it as HTML.
 */
export function safeMediaType(bytes: Uint8Array): string {
  const head = String.fromCharCode(...bytes.subarray(0, 12))
  return SIGNATURES.find(([, signature]) => signature.test(head))?.[0] ?? 'application/octet-stream'
}

/** Encodes a file request as the parameters of an empty statement, so that it takes the same options as any SQL read. */
export function fileRequestToWire(request: FileRequest): SqlStatement {
  const { table, column, key } = checkFileRef(request)
  const positional = [table, column, request.known ?? '', isKeyValue(key) ? key : null]
  return { sql: '', positional, named: isKeyValue(key) ? {} : key }
}

export function fileRequestFromWire(statement: SqlStatement | undefined): FileRequest {
  const [table, column, known, key] = statement?.positional ?? []
  return { table, column, known, key: key ?? statement?.named } as FileRequest // the service checks it
}

function invalid(message: string): DebrosError {
  return new DebrosError('REQUEST_INVALID', message)
}
