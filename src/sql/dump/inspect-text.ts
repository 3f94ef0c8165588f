/**
 * Inspects a SQL script before it is replicated.
 *
 * SQLite's shell dumps a virtual table as an INSERT into `sqlite_schema`, which is not allowed here. That INSERT is
 * rewritten as CREATE VIRTUAL TABLE, and the rest of the dump then fills the table.
 *
 * The script's schema is also built in an empty database, without the rows, to check that its tables will be writable.
 * The rows are loaded too if an index may refer to their rowids, see renumbered-rows.ts.
 */
import { DebrosError } from '../../base/index.ts'
import { partsOf } from '../engine/load-text.ts'
import { StatementError } from '../errors.ts'
import { BlockFile } from '../pages/block-file.ts'
import { namesIn, quoteIdentifier, SqlTokens, splitStatements, unquote } from '../portable/index.ts'
import type { SqliteSession } from '../session/session.ts'
import { monotonicMs } from '../sqlite/execution-guard.ts'
import { analyzeSql } from '../text/sql-filter.ts'
import { virtualTable } from './dump-schema.ts'
import { describeMissingFeatures, type FailedStatement } from './load-checks.ts'
import { checkIndex, type SuspectIndex, suspectIndexes } from './renumbered-rows.ts'

/** The table in which libSQL describes its vector indexes. */
const VECTOR_METADATA = 'libsql_vector_meta_shadow'
/** The tables of index samples, which ANALYZE fills in other builds of SQLite. Ours neither creates nor reads them. */
const SAMPLES = ['sqlite_stat2', 'sqlite_stat3', 'sqlite_stat4']
/** Keywords that trigger the inspection of a SQL script. A script that contains none of them is not inspected. */
const NOTABLE_WORDS =
  /virtual|trigger|writable_schema|defer_foreign_keys|libsql_vector_meta_shadow|sqlite_stat[234]/gi
/** The length of the longest notable word, which may straddle a chunk boundary. */
const WORD_LENGTH_MAX = VECTOR_METADATA.length
/**
 * Matches the start of every Cloudflare D1 export. Such an export may insert rows before their parent tables exist, so
 * foreign keys must be off, as in a dump.
 */
const D1_EXPORT = /^PRAGMA defer_foreign_keys=TRUE;/
/** The statements that `restore --replace` prepends to a dump. */
const CLEARING = /^(?:PRAGMA foreign_keys=OFF;|DROP )/

/** The beginnings of statements that change the schema. */
const SCHEMA = /^\s*(?:create|drop|alter)\b/i
/** The beginnings of statements that change rows. */
const ROWS = /^\s*(?:insert|replace|update|delete)\b/i
/** Time limit for one statement: CREATE TABLE … AS could compute forever. */
const STATEMENT_MS = 1_000
/** Time limit for loading the rows and checking their indexes, as long as that of the import itself. */
const TRIAL_MS = 600_000

interface InspectedText {
  /** The text to replicate: the original, or an equivalent one. */
  readonly text: BlockFile
  /** The reason for rejecting the SQL script instead of replicating it, if any. */
  readonly refusal?: string | undefined
}

/** Whether a short SQL script can skip inspection, because it contains none of {@link NOTABLE_WORDS}. */
export function isPlainText(text: Uint8Array): boolean {
  return (
    Buffer.from(text.buffer, text.byteOffset, text.byteLength).toString('latin1').search(NOTABLE_WORDS) < 0
  )
}

type Open = (file: BlockFile) => SqliteSession

/**
 * Inspects and, if necessary, rewrites a SQL script. Throws `LOAD_INVALID` if it could leave an index pointing at other
 * rows, unless `trustsIndexes` is set.
 */
export function inspectText(text: BlockFile, open: Open, trustsIndexes: boolean): InspectedText {
  const words = notableWords(text)
  if (words.size === 0) return { text }
  const skeleton = new Skeleton(open(new BlockFile()))
  const omitted = words.has(VECTOR_METADATA) ? vectorShadows(text) : new Set<string>()
  for (const table of SAMPLES) if (words.has(table)) omitted.add(table)
  const other =
    omitted.size > 0 || words.has('writable_schema') || words.has('defer_foreign_keys')
      ? text.newTemporary()
      : undefined
  const dump = new ShellDump(omitted)
  let isStart = true
  for (const statement of splitStatements(partsOf(text))) {
    const sql = other === undefined ? statement : dump.converted(statement)
    if (SCHEMA.test(sql)) skeleton.make(sql)
    other?.write(Buffer.from(isStart ? sql.replace(D1_EXPORT, 'PRAGMA foreign_keys=OFF;') : sql), other.size)
    isStart &&= CLEARING.test(sql)
  }
  const refusal = skeleton.missingFeatures()
  if (other !== undefined && refusal === undefined && !trustsIndexes)
    checkIndexes(other, skeleton.suspectIndexes(dump), open)
  return { text: other ?? text, refusal }
}

/** Tries the script in an empty database, and throws unless these indexes match their tables there. */
function checkIndexes(text: BlockFile, indexes: readonly SuspectIndex[], open: Open): void {
  if (indexes.length === 0) return
  const file = text.newTemporary()
  const atMs = monotonicMs() + TRIAL_MS
  const loading = open(file)
  const trial = new Skeleton(loading)
  loading.connection.run('PRAGMA foreign_keys = OFF')
  loading.connection.run('BEGIN')
  for (const sql of splitStatements(partsOf(text)))
    if (SCHEMA.test(sql) || ROWS.test(sql)) trial.make(sql, atMs)
  if (loading.connection.isInTransaction) loading.connection.run('COMMIT')
  if (monotonicMs() > atMs)
    throw new DebrosError(
      'LOAD_INVALID',
      'checking the indexes of this dump took too long: import the database file',
    )
  // A new connection, because virtual tables have cached what their shadow tables had at first.
  const { connection } = open(file)
  for (const index of indexes) checkIndex(connection, index)
}

function headOf(tokens: SqlTokens): string[] {
  return Array.from({ length: 6 }, () => (tokens.next() ? tokens.name() : ''))
}

/** The name after CREATE TABLE, CREATE INDEX or INSERT INTO. */
function objectOf(head: readonly string[]): string {
  if (!/^(?:create (?:table|index)|insert into)$/.test(`${head[0]} ${head[1]}`)) return ''
  return head[head[2] === 'if' ? 5 : 2] ?? ''
}

/**
 * Collects the names of the shadow tables and indexes in which libSQL stores the graphs of its vector indexes. This
 * needs a separate pass, because a dump lists them before the vector indexes that they belong to.
 */
function vectorShadows(text: BlockFile): Set<string> {
  const names: string[] = []
  for (const sql of splitStatements(partsOf(text))) {
    const head = headOf(new SqlTokens(sql))
    if (head[1] === 'index' && namesIn(sql).has('libsql_vector_idx'))
      names.push(VECTOR_METADATA, `${objectOf(head)}_shadow`, `${objectOf(head)}_shadow_idx`)
  }
  return new Set(names)
}

function notableWords(text: BlockFile): Set<string> {
  const words = new Set<string>()
  let end = ''
  for (const part of partsOf(text)) {
    for (const [word] of (end + part).matchAll(NOTABLE_WORDS)) words.add(word.toLowerCase())
    end = part.slice(-WORD_LENGTH_MAX)
  }
  return words
}

/**
 * Rewrites the virtual tables in a dump from SQLite's shell, using only statements that any client may run. Other
 * statements are unchanged, and line numbers are preserved for error messages.
 *
 * The shell inserts a virtual table directly into `sqlite_schema`, and then creates and fills its shadow tables. That
 * INSERT becomes CREATE VIRTUAL TABLE, which itself creates the shadow tables and may put rows in them. So a DELETE is
 * added to empty each shadow table before the dump fills it.
 */
class ShellDump {
  /** The name prefixes of shadow tables: each virtual table's name in lower case, plus an underscore. */
  readonly #owners: string[] = []
  /** The tables whose rows are inserted without a rowid, in lower case. */
  readonly filled = new Set<string>()

  readonly #omitted: ReadonlySet<string>

  /** `omitted` holds the lower-case names of the tables and indexes to leave out. */
  constructor(omitted: ReadonlySet<string>) {
    this.#omitted = omitted
  }

  converted(sql: string): string {
    const tokens = new SqlTokens(sql)
    const head = headOf(tokens)
    const [first, second, third] = head
    const blank = sql.replaceAll(/[^\n]+/g, '')
    if (this.#omitted.has(objectOf(head))) return blank
    if (first === 'create') return `${sql}${this.#emptied(head)}`
    if (first === 'pragma') return second === 'writable_schema' ? blank : sql
    if (first === 'insert' && !/^(?:rowid|_rowid_|oid)$/.test(head[4] ?? '')) this.filled.add(objectOf(head))
    if (first !== 'insert' || (third !== 'sqlite_schema' && third !== 'sqlite_master')) return sql
    let text = ''
    while (tokens.next()) {
      if (tokens.kind === 'string') text = unquote(sql.slice(tokens.start, tokens.end))
    }
    const table = virtualTable(text)
    if (table === undefined) return sql
    this.#owners.push(`${table.name.toLowerCase()}_`)
    return `${blank.slice(text.split('\n').length - 1)}${text};`
  }

  /** Whether the shell has dumped this virtual table. Our own dumps create theirs directly, and keep rowids. */
  has(table: string): boolean {
    return this.#owners.includes(`${table.toLowerCase()}_`)
  }

  #emptied([, ...words]: readonly string[]): string {
    const name = words.slice(0, 4).join(' ') === 'table if not exists' ? (words[4] ?? '') : ''
    if (!this.#owners.some((owner) => name.startsWith(owner))) return ''
    return ` DELETE FROM ${quoteIdentifier(name)};`
  }
}

/** Builds a SQL script's schema in an empty database, without the rows. */
class Skeleton {
  readonly #session: SqliteSession
  readonly #failed: FailedStatement[] = []

  constructor(session: SqliteSession) {
    this.#session = session
  }

  /**
   * Runs a statement. It is allowed to fail, because it may depend on data in the real database. Forbidden
   * statements are skipped, because the replicas will reject them.
   */
  make(sql: string, atMs = monotonicMs() + STATEMENT_MS): void {
    if (analyzeSql(sql).refusal !== undefined) return
    const { connection, guard } = this.#session
    guard.begin({ kind: 'deadline', atMs })
    try {
      connection.useOnce(sql, (statement) => {
        while (statement.step(guard));
      })
    } catch (error) {
      if (!(error instanceof StatementError)) throw error
      const table = virtualTable(sql)
      if (table !== undefined)
        this.#failed.push({ type: 'table', name: table.name, sql, complaint: error.message })
    }
  }

  suspectIndexes(dump: ShellDump): SuspectIndex[] {
    return suspectIndexes(this.#session.connection, dump.filled).filter(({ name }) => dump.has(name))
  }

  /** See {@link describeMissingFeatures}. */
  missingFeatures(): string | undefined {
    return describeMissingFeatures(this.#session.connection, this.#failed)
  }
}
