/**
 * The file of a full backup. It is a tar archive, so that people can take out a database or a list of keys with any
 * tool. It may be compressed with gzip and encrypted with age. In this order:
 *
 * ```
 *   about.json                  BackupAbout
 *   access/000001.jsonl         {"table":"keys","row":{…}}: API keys, owners, grants, secrets
 *   sql/shop.sqlite             the database of the namespace `shop`
 *   keys/shop/000001.jsonl      {"key":"a","value":"b","ttlMs":1000}, as "storage import" takes them
 *   topics/shop/000001.jsonl    {"topic":"t","keep":{…}}, then {"topic":"t","publishedMs":1,"data":"…"}
 *   deployments/000001.jsonl    {"app":"shop","kind":"chunk","data":…}, then each app's encrypted "state"
 *   SHA256SUMS                  of all files before; without it, the backup is incomplete
 * ```
 *
 * Lists are split into files of about a MiB. `{"base64":"…"}` stands for bytes that are not UTF-8.
 */
import { ReadableStream as NodeStream } from 'node:stream/web'
import { DebrosError, errorMessage, isNamespace } from '../../base/index.ts'

export const BACKUP_VERSION = 1
export const ABOUT_NAME = 'about.json'
export const SUMS_NAME = 'SHA256SUMS'

export interface BackupAbout {
  readonly format: 'debros backup'
  readonly version: number
  readonly cluster: {
    readonly id: string
    /** The cluster's ids before earlier recoveries. */
    readonly ancestors: readonly string[]
  }
  /** The only namespace in the backup. Undefined for a backup of the whole cluster. */
  readonly namespace?: string
  /** The backup holds the state as of this log index. */
  readonly index: number
  /** When the backup was made, in milliseconds since the epoch, by the clock of the node that made it. */
  readonly timeMs: number
  /** The version of debros that made it. */
  readonly madeBy: string
}

/** A file in the backup. Drain `chunks` before moving on to the next file. */
export interface BackupFile {
  readonly name: string
  readonly bytes: number
  readonly chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>
}

export type BackupPart =
  | { readonly kind: 'sql' | 'keys' | 'topics'; readonly namespace: string }
  | { readonly kind: 'access' }
  | { readonly kind: 'deployments' }

const LIST_FILE = String.raw`\d{6,}\.jsonl`
const ACCESS = new RegExp(`^access/${LIST_FILE}$`)
const DEPLOYMENTS = new RegExp(`^deployments/${LIST_FILE}$`)
const DATABASE = /^sql\/([^/]+)\.sqlite$/
const LIST = new RegExp(`^(keys|topics)/([^/]+)/${LIST_FILE}$`)

/** The section of the backup that a file belongs to. Throws `BACKUP_FILE_INVALID`. */
export function partOf(name: string): BackupPart {
  if (ACCESS.test(name)) return { kind: 'access' }
  if (DEPLOYMENTS.test(name)) return { kind: 'deployments' }
  const [, database] = DATABASE.exec(name) ?? []
  if (database !== undefined && isNamespace(database)) return { kind: 'sql', namespace: database }
  const [, kind, namespace] = LIST.exec(name) ?? []
  if (namespace !== undefined && isNamespace(namespace))
    return { kind: kind === 'keys' ? 'keys' : 'topics', namespace }
  throw invalidBackup(`it has a file ${JSON.stringify(name)}, which this version does not know`)
}

/** The path of one JSONL file in a section of the backup. Files are numbered from 1. */
export function listFileName(part: BackupPart, number: number): string {
  const folder = 'namespace' in part ? `${part.kind}/${part.namespace}` : part.kind
  return `${folder}/${String(number).padStart(6, '0')}.jsonl`
}

export function invalidBackup(why: string, cause?: unknown): DebrosError {
  return new DebrosError('BACKUP_FILE_INVALID', `this backup cannot be used: ${why}`, { cause })
}

/** Wraps a tar, gzip or decryption error as `BACKUP_FILE_INVALID`. A `DebrosError` is returned unchanged. */
export function asInvalidBackup(error: unknown, prefix = ''): DebrosError {
  return error instanceof DebrosError ? error : invalidBackup(prefix + errorMessage(error), error)
}

export async function* asAsync<T>(items: AsyncIterable<T> | Iterable<T>): AsyncGenerator<T> {
  yield* items
}

/**
 * Converts chunks to a web stream. Uses Node's class, because the DOM types that some packages pull in lack
 * `ReadableStream.from`.
 */
export function webStreamOf(chunks: AsyncIterable<Uint8Array>): ReadableStream<Uint8Array> {
  return NodeStream.from(chunks) as unknown as ReadableStream<Uint8Array>
}
