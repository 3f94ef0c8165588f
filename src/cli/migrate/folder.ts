/** Finds the migrations in a folder: plain SQL files, or the layouts of drizzle-kit, Prisma and dbmate. */
import { hash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import { DebrosError, decodeText, errorMessage } from '../../base/index.ts'
import { rejectPrisma8Migrations, rejectPrisma8Project } from './orms.ts'

export interface MigrationFile {
  /** The file name without `.sql`, or the name of the migration's folder. */
  readonly name: string
  readonly path: string
  readonly text: string
  /**
   * SHA-256 hashes of the file with LF, with CRLF, and with its actual line endings. A recorded checksum may be any of
   * these, because Git converts line endings and other tools hash the raw file.
   */
  readonly checksums: readonly [string, ...string[]]
  /** When drizzle-kit generated the migration, according to drizzle-kit's journal. */
  readonly when: number | undefined
  readonly isDbmate: boolean
  readonly isPrisma?: boolean
  /** Whether Drizzle 1 would run it. That needs no snapshot, only a folder with a `migration.sql`. */
  readonly isDrizzleFolder?: boolean
  /** The forward migration that this file seems to undo. */
  readonly undoes?: string | undefined
}

const JOURNAL = z.object({ entries: z.array(z.object({ tag: z.string(), when: z.number() })) })
const SQL = /(?:\.up)?\.sql$/i
/** Hidden files, and the down migrations of golang-migrate and Flyway. */
const IGNORED = /^\.|(?:^|\.)down\.sql$|^U[\d._]+__/i
const NUMBERED = /^\d/
const UNDO = new Set<string | undefined>(['down', 'downgrade', 'undo', 'rollback', 'revert', 'reverse'])

/** Returns the migrations in the order in which they are applied. */
export function readMigrations(folder: string, warn: (message: string) => void): MigrationFile[] {
  const entries = reading(folder, () => readdirSync(folder))
    .filter((entry) => !IGNORED.test(entry))
    .sort()
  rejectPrisma8Migrations(folder)
  const journal = join(folder, 'meta', '_journal.json')
  const hasJournal = existsSync(journal)
  const found = hasJournal ? listedIn(journal, folder) : entries.flatMap((entry) => fileAt(folder, entry))
  const isDbmate = found.some((file) => file.isDbmate)
  const isPrisma = entries.includes('migration_lock.toml')
  // After an upgrade, the new migrations are in another folder.
  if (isPrisma) rejectPrisma8Project('.')
  const files = found
    .filter(({ name }) => !isDbmate || NUMBERED.test(name))
    .map((file) => ({ ...file, isPrisma, isDrizzleFolder: !isPrisma && file.isDrizzleFolder === true }))
  // Sort numerically, unless the folder belongs to a tool with its own order. For example, Prisma and dbmate sort
  // bytewise, which puts 20260101120000_a before 20260102_b.
  if (!hasJournal && entries.some((entry) => existsSync(join(folder, entry, 'snapshot.json'))))
    files.sort((a, b) => a.name.localeCompare(b.name, 'en'))
  else if (!hasJournal && !isDbmate && !isPrisma)
    files.sort((a, b) => sortKeyOf(a).localeCompare(sortKeyOf(b), 'en', { numeric: true }))
  for (const entry of entries) {
    const path = SQL.test(entry) ? join(folder, entry) : join(folder, entry, 'migration.sql')
    if (!existsSync(path) || files.some((file) => file.path === path)) continue
    if (hasJournal)
      throw invalidMigration(
        `${path} is not in ${journal}, so it would never run. Put its SQL into the file that ` +
          '"npx drizzle-kit generate --custom" creates, or move it out of the folder',
      )
    warn(`${path} is ignored, because it has no version number`)
  }
  if (files.length === 0)
    throw invalidMigration(`${folder} has no migrations, such as 001_init.sql or 001_init/migration.sql`)
  for (const [name, { length }] of Map.groupBy(files, (file) => file.name))
    if (length > 1) throw invalidMigration(`${folder} has ${length} migrations named ${name}`)
  return hasJournal ? files : files.map((file) => ({ ...file, undoes: forwardOf(file.name, files) }))
}

export function isDrizzleFile({ when, isDrizzleFolder }: MigrationFile): boolean {
  return when !== undefined || isDrizzleFolder === true
}

/** Flyway reads an underscore in a version as a dot, and runs the repeatable files last. */
function sortKeyOf({ name }: MigrationFile): string {
  return name.replace(/^V[\d._]+?(?=__)/, (version) => version.replaceAll('_', '.')).replace(/^R__/, 'W__')
}

/**
 * Knows yoyo's `2.mail.rollback`, Postgrator's `2.undo.mail` and `2_mail_down`. A shared version alone is not enough, or
 * `20260101_scale_down` would never run beside `20260101_users`.
 */
function forwardOf(name: string, files: readonly MigrationFile[]): string | undefined {
  const partsOf = (text: string) => {
    const [, prefix = '', version = '', rest = ''] =
      /^([a-z]+[._-])?(\D?\d+(?:[._-]+\d+)*)(.*)$/s.exec(text.toLowerCase()) ?? []
    return { version, words: (prefix + rest).split(/[._-]+/).filter(Boolean) }
  }
  const { version, words: own } = partsOf(name)
  if (/^V\d/i.test(name) || ![own[0], own.at(-1)].some((word) => UNDO.has(word))) return undefined
  const title = (words: readonly string[]): string =>
    words.filter((word) => !UNDO.has(word) && !/^(?:up|upgrade|do)$/.test(word)).join()
  return files.find((other) => {
    const { version: otherVersion, words } = partsOf(other.name)
    if (otherVersion !== version || words.some((word) => UNDO.has(word))) return false
    // Postgrator pairs files by their version alone.
    return title(words) === title(own) || (own[0] === 'undo' && words[0] === 'do')
  })?.name
}

function listedIn(journal: string, folder: string): MigrationFile[] {
  const { data } = JOURNAL.safeParse(reading(journal, () => JSON.parse(decodeText(readFileSync(journal)))))
  if (data === undefined) throw invalidMigration(`${journal} is not a journal of drizzle-kit`)
  return data.entries.map(({ tag, when }) => readFile(tag, join(folder, `${tag}.sql`), when))
}

function fileAt(folder: string, entry: string): MigrationFile | [] {
  const path = join(folder, entry)
  if (SQL.test(entry)) return readFile(entry.replace(SQL, ''), path)
  const nested = join(path, 'migration.sql')
  const isExpected = NUMBERED.test(entry) && reading(path, () => statSync(path)).isDirectory()
  if (!isExpected && !existsSync(nested)) return []
  return { ...readFile(entry, nested), isDrizzleFolder: true }
}

function readFile(name: string, path: string, when?: number): MigrationFile {
  const bytes = reading(path, () => readFileSync(path))
  const text = reading(path, () => decodeText(bytes))
  const ending = (end: string): string => hash('sha256', text.replaceAll(/\r?\n/g, end))
  const checksums = [ending('\n'), ending('\r\n'), hash('sha256', bytes)] as const
  return { name, path, text, checksums, when, isDbmate: /^--\s*migrate:up(?!\S)/m.test(text) }
}

function reading<T>(path: string, read: () => T): T {
  try {
    return read()
  } catch (cause) {
    throw new DebrosError('CONFIG_UNREADABLE', `cannot read ${path}: ${errorMessage(cause)}`, { cause })
  }
}

export function invalidMigration(message: string): DebrosError {
  return new DebrosError('CONFIG_INVALID', message)
}
