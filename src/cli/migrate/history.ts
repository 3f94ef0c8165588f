/** Finds out which migrations have been applied, from `debros_migrations` and the history tables of other tools. */
import type { RowValues } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { foldCase, quoteIdentifier, quoteString } from '../../sql/portable/index.ts'
import type { MigrationConnection, MigrationStep } from './connection.ts'
import { DRIZZLE_TABLE, type DrizzleTable } from './drizzle-table.ts'
import type { MigrationFinding } from './findings.ts'
import type { MigrationFile } from './folder.ts'

const TABLE = 'debros_migrations'
const CREATE = `CREATE TABLE IF NOT EXISTS ${TABLE} (name TEXT NOT NULL PRIMARY KEY, checksum TEXT NOT NULL, applied_at TEXT NOT NULL)`
const NOW = "strftime('%Y-%m-%dT%H:%M:%fZ')"
/** Matches the migration history tables of goose, Flyway, Atlas, sqlx, Knex and others. */
const HISTORY_TABLE = /migrations?$|^goose_db_version$|schema_(?:history|revisions)$/i

type Files = readonly MigrationFile[]

interface Applied {
  readonly name: string
  readonly checksum?: string
  /** Whether this history row refers to the file. Used for tools that do not record migration names. */
  readonly matches?: (file: MigrationFile) => boolean
}

const READERS: Readonly<Record<string, (row: RowValues, files: Files) => Applied | Applied[]>> = {
  [TABLE]: ({ name, checksum }) => ({ name: String(name), checksum: String(checksum) }),
  [DRIZZLE_TABLE]: readDrizzleRow,
  _prisma_migrations({ migration_name: name, checksum, finished_at, rolled_back_at }) {
    if (rolled_back_at !== null) return []
    if (finished_at !== null) return { name: String(name), checksum: String(checksum) }
    throw halfApplied(name, 'set its finished_at or rolled_back_at in _prisma_migrations')
  },
  d1_migrations: ({ name }) => ({ name: String(name).replace(/(?:\/migration|\.up)?\.sql$/i, '') }),
  schema_migrations({ version, dirty }, files) {
    if (version === undefined) return []
    if (dirty) throw halfApplied(version, 'correct version and dirty in schema_migrations')
    const distance = ({ name }: MigrationFile): number => Number.parseInt(name, 10) - Number(version)
    // golang-migrate (recognised by its `dirty` column) records only the latest version, so all earlier files count as
    // applied.
    const earlier = files.filter((file) => dirty !== undefined && distance(file) < 0)
    return [...earlier, { name: String(version), matches: (file) => distance(file) === 0 }]
  },
}

function readDrizzleRow({ name, hash, created_at }: RowValues): Applied {
  const when = Number(created_at)
  // In Drizzle's layout without a journal, a migration's folder name begins with `created_at` as YYYYMMDDhhmmss.
  const stamp = (new Date(when).toJSON() ?? '').replaceAll(/\D/g, '').slice(0, 14)
  const matches = (file: MigrationFile) => !name && (file.when === when || file.name.startsWith(`${stamp}_`))
  return { name: String(name ?? stamp), ...(hash ? { checksum: String(hash) } : {}), matches }
}

function halfApplied(name: unknown, advice: string): DebrosError {
  return new DebrosError('SQL_FAILED', `${name} may be partly applied: complete or undo it, and ${advice}`)
}

interface MigrationHistory {
  readonly pending: Files
  readonly findings: readonly MigrationFinding[]
  /** The number of rows in `debros_migrations`. */
  readonly recorded: number
  readonly hasTables: boolean
  /** Drizzle's tables, each with the applied files that it lacks. */
  readonly drizzle: readonly (DrizzleTable & { readonly lacks: Files })[]
}

export async function readMigrationHistory(
  connection: MigrationConnection,
  files: Files,
  drizzleTables: readonly string[],
  warn?: (message: string) => void,
): Promise<MigrationHistory> {
  const tables = await connection.rows("SELECT name FROM sqlite_schema WHERE type = 'table'")
  const done = new Set<MigrationFile>()
  const findings: MigrationFinding[] = []
  const inDrizzle = new Map(drizzleTables.map((table) => [foldCase(table), new Set<MigrationFile>()]))
  const readers = { ...READERS }
  for (const table of inDrizzle.keys()) readers[table] = readDrizzleRow
  let hasMissing = false
  let recorded = 0
  for (const [table, read] of Object.entries(readers)) {
    if (!tables.some(({ name }) => foldCase(String(name)) === table)) continue
    const rows = (await connection.rows(`SELECT * FROM ${quoteIdentifier(table)}`)).flatMap((row) =>
      read(row, files),
    )
    if (table === TABLE) recorded = rows.length
    for (const [{ name, checksum, matches }, file] of paired(rows, files)) {
      if (file === undefined) {
        // Drizzle's table repeats ours, and has a second row for a file that was generated again.
        const isRepeated = hasMissing || files.some(({ checksums }) => checksums.includes(checksum ?? ''))
        if (inDrizzle.has(table) && isRepeated) continue
        hasMissing ||= table === TABLE
        findings.push({ check: 'missing', migration: name, message: `it is in ${table}, but has no file` })
        continue
      }
      // Drizzle itself goes by time or name, and not by content.
      if (file.name === name || matches?.(file)) inDrizzle.get(table)?.add(file)
      // If several history tables record the file, use only the first record. `debros_migrations` comes first, and has
      // the updated checksum if the user accepted an edit to the file.
      if (done.has(file)) continue
      done.add(file)
      if (file.name !== name && !matches?.(file))
        warn?.(
          `${file.name} is skipped as a rename of the applied ${name}, which had the same content. If it is new, add a comment to it`,
        )
      if (checksum === undefined || file.checksums.includes(checksum)) continue
      const message = 'it was edited after it was applied; undo the edit, and put it in a new migration'
      findings.push({ check: 'changed', migration: file.name, message })
    }
  }
  for (const table of done.size === 0 ? tables.map(({ name }) => String(name)) : []) {
    if (!HISTORY_TABLE.test(table) || foldCase(table) in readers) continue
    if ((await connection.rows(`SELECT 1 FROM ${quoteIdentifier(table)} LIMIT 1`)).length === 0) continue
    const message = `the table ${table} suggests that another tool has applied it; pass the last applied migration to --baseline`
    findings.push({ check: 'unknown-history', migration: files[0]?.name ?? '', message })
  }
  const unapplied = files.filter((file) => !done.has(file))
  const pending = unapplied.filter(({ undoes }) => undoes === undefined)
  for (const { path, undoes } of unapplied)
    if (undoes !== undefined)
      warn?.(`${path} is skipped, because it seems to undo ${undoes}. To run it, rename it`)
  const last = files.findLastIndex((file) => done.has(file))
  for (const { name } of pending.filter((file) => files.indexOf(file) < last)) {
    const message = `it comes before ${files[last]?.name}, which is already applied`
    findings.push({ check: 'out-of-order', migration: name, message })
  }
  const drizzle: MigrationHistory['drizzle'][number][] = []
  for (const name of drizzleTables) {
    const columns = await connection.rows(`SELECT name FROM pragma_table_info(${quoteString(name)})`)
    const lacks = files.filter((file) => done.has(file) && !inDrizzle.get(foldCase(name))?.has(file))
    drizzle.push({ name, columns: columns.map((column) => String(column.name)), lacks })
  }
  return { pending, drizzle, findings, recorded, hasTables: tables.length > 0 }
}

/** Matches history rows to files by name, and then by checksum, because tools such as `drizzle-kit up` rename files. */
function paired(rows: readonly Applied[], files: Files) {
  const free = new Set(files)
  const take = (fits: (file: MigrationFile) => unknown): MigrationFile | undefined => {
    const file = [...free].find(fits)
    if (file !== undefined) free.delete(file)
    return file
  }
  const named = rows.map((row) => take((file) => file.name === row.name || row.matches?.(file)))
  const renamed = ({ checksum = '' }: Applied) => take((file) => file.checksums.includes(checksum))
  return rows.map((row, at) => [row, named[at] ?? renamed(row)] as const)
}

/** Records the current checksum of a file that was edited after it was applied. */
export function acceptingSteps({ name, checksums, path }: MigrationFile): MigrationStep[] {
  return [
    CREATE,
    `INSERT INTO ${TABLE} VALUES (${quoteString(name)}, '${checksums[0]}', ${NOW})
      ON CONFLICT DO UPDATE SET checksum = excluded.checksum`,
  ].map((sql) => ({ sql, place: path }))
}

/**
 * The steps that add a migration to the history table, at the start of its transaction. They act as a compare-and-set,
 * failing unless the table has exactly `recorded` rows. So concurrent runners and retries cannot apply a migration
 * twice, and need no lock.
 */
export function recordingSteps(
  { name, checksums, path, records = [] }: MigrationFile & { readonly records?: readonly MigrationStep[] },
  recorded: number,
): MigrationStep[] {
  const own = [
    CREATE,
    `INSERT INTO ${TABLE} SELECT CASE count(*) WHEN ${recorded} THEN ${quoteString(name)} END,
      '${checksums[0]}', ${NOW} FROM ${TABLE}`,
  ]
  return [...own.map((sql) => ({ sql, place: path })), ...records]
}
