/**
 * Encodes requests that span several log entries, and requests to branch a database. For ordinary entries, see
 * `entry-codec.ts`.
 */
import { assert, DebrosError } from '../../base/index.ts'
import { ByteReader } from '../bytes/byte-reader.ts'
import { ByteWriter } from '../bytes/byte-writer.ts'
import type { SqlParameter, SqlStatement } from '../types.ts'
import { encodeSqlEntry, type SqlEntry, SqlEntryDecoder } from './entry-codec.ts'

/**
 * A request's statements are encoded in chunks of about this size. A chunk can be larger, because statements are never
 * split.
 */
const PART_BYTES = 512 * 1024
/** The size of a statement or parameter besides its text or bytes. */
const OVERHEAD_BYTES = 16

/**
 * Encodes a request that is too large for one log entry as a byte stream. The stream consists of parts, each encoded as
 * an entry with some of the statements, because encoding 20 MB in one go would block the event loop for 0.1 s. Requires
 * at least one statement.
 */
export function* encodeSqlParts({ request, command }: SqlEntry): Generator<Uint8Array<ArrayBuffer>> {
  const writer = new ByteWriter()
  const { statements } = command
  for (let from = 0; from < statements.length; ) {
    let to = from
    for (let bytes = 0; bytes < PART_BYTES && to < statements.length; to++) {
      bytes += bytesOf(statements[to] as SqlStatement) // in bounds
    }
    const part = { statements: statements.slice(from, to), batch: from === 0 ? command.batch : undefined }
    writer.bytes(encodeSqlEntry({ request, command: { ...command, ...part } }))
    yield writer.take()
    from = to
  }
}

/**
 * Decodes the output of {@link encodeSqlParts}. Throws if no released version could have written these bytes, which is
 * fatal for the replica.
 */
export function decodeSqlParts(bytes: Uint8Array): SqlEntry {
  const reader = new ByteReader(bytes)
  const decoder = new SqlEntryDecoder()
  const parts: SqlEntry[] = []
  while (!reader.isAtEnd) parts.push(decoder.decode(reader.part()))
  const [first] = parts
  assert(first !== undefined, 'a request has parts')
  const statements = parts.flatMap(({ command }) => command.statements)
  return { ...first, command: { ...first.command, statements } }
}

function bytesOf({ sql, positional, named }: SqlStatement): number {
  let bytes = OVERHEAD_BYTES + sql.length
  for (const value of positional) bytes += OVERHEAD_BYTES + lengthOf(value)
  for (const name in named) bytes += OVERHEAD_BYTES + lengthOf(named[name])
  return bytes
}

function lengthOf(value: SqlParameter | undefined): number {
  return typeof value === 'string' || value instanceof Uint8Array ? value.length : 0
}

/** The content of a log entry that copies the database of one namespace to another. */
export interface Branch {
  /** The source namespace. */
  readonly from: string
  /** Whether the branch may replace an existing database. */
  readonly replace: boolean
}

export function encodeBranch({ from, replace }: Branch): Uint8Array {
  return new TextEncoder().encode(JSON.stringify({ from, replace }))
}

/** Decodes a {@link Branch} from JSON. Throws `REQUEST_INVALID` if it is malformed. */
export function decodeBranch(bytes: Uint8Array): Branch {
  try {
    const { from, replace } = JSON.parse(new TextDecoder().decode(bytes)) as Partial<Branch> // checked here
    if (typeof from === 'string' && typeof replace === 'boolean') return { from, replace }
  } catch {
    // Malformed JSON gets the same error as invalid fields.
  }
  throw new DebrosError('REQUEST_INVALID', 'this does not say which database to copy')
}
