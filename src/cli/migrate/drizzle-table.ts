/**
 * Also records Drizzle's migrations in its own table. Many apps call Drizzle's `migrate()` when they start, which would
 * otherwise apply each file a second time.
 */
import { quoteIdentifier, quoteString } from '../../sql/portable/index.ts'
import type { MigrationStep } from './connection.ts'
import type { MigrationFile } from './folder.ts'

export const DRIZZLE_TABLE = '__drizzle_migrations'

/** The columns that Drizzle 0 and Drizzle 1 create. The latter adds its columns to an older table itself. */
const LAYOUTS = {
  journal: 'id SERIAL PRIMARY KEY, hash text NOT NULL, created_at numeric',
  folders: 'id INTEGER PRIMARY KEY, hash text NOT NULL, created_at numeric, name text, applied_at TEXT',
}

export interface DrizzleTable {
  readonly name: string
  /** Empty if the table does not exist. */
  readonly columns: readonly string[]
}

/** Returns no steps for another tool's file. */
export function drizzleSteps(file: MigrationFile, { name, columns }: DrizzleTable): MigrationStep[] {
  const when = file.isDrizzleFolder ? timeOfFolder(file.name) : file.when
  if (when === undefined) return []
  const table = quoteIdentifier(name)
  // A table of that name with other columns is not Drizzle's.
  if (columns.length > 0 && !['hash', 'created_at'].every((column) => columns.includes(column))) return []
  const hash = `'${file.checksums.at(-1)}'` // Drizzle hashes the file as it is
  const hasNames = file.isDrizzleFolder && (columns.length === 0 || columns.includes('applied_at'))
  const names = hasNames ? ', name, applied_at' : ''
  const values = hasNames ? `, ${quoteString(file.name)}, strftime('%Y-%m-%dT%H:%M:%fZ')` : ''
  const isThere = hasNames ? `name = ${quoteString(file.name)}` : `hash = ${hash} AND created_at = ${when}`
  return [
    `CREATE TABLE IF NOT EXISTS ${table} (${LAYOUTS[file.isDrizzleFolder ? 'folders' : 'journal']})`,
    `INSERT INTO ${table} (hash, created_at${names}) SELECT ${hash}, ${when}${values}
      WHERE NOT EXISTS (SELECT 1 FROM ${table} WHERE ${isThere})`,
  ].map((sql) => ({ sql, place: file.path }))
}

/** A hand-written folder may have no time in its name. Drizzle then finds its row by name or hash. */
function timeOfFolder(name: string): number {
  if (!/^\d{14}/.test(name)) return 0
  return Date.parse(name.replace(/^(....)(..)(..)(..)(..)(..).*/s, '$1-$2-$3T$4:$5:$6Z')) || 0
}
