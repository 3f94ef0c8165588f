/**
 * Stops code that would apply the migrations a second time, because it gives Drizzle's `migrate()` a table in which
 * debros does not record them. Bundlers and minifiers keep the names of options, so this searches the text.
 */
import { readFileSync } from 'node:fs'
import { relative } from 'node:path'
import { deployFailed } from '../../deploy/format/index.ts'
import { drizzleTablesOf } from '../migrate/drizzle-config.ts'
import { isDrizzleFile, readMigrations } from '../migrate/folder.ts'
import type { CodeFiles } from './code/collect.ts'
import { isInstalled } from './code/workspace.ts'

const SCRIPT = /(?<!\.d)\.[cm]?[jt]sx?$/
const DRIZZLE = /node_modules[/\\]drizzle-(?:orm|kit)[/\\]/
const COMMENT_LINE = /^[ \t]*(?:\/\/|\* ).*/gm
/** A property or an assignment, and its value if that is a plain string. Drizzle itself only reads the option. */
const SETTING =
  /(?:\bmigrationsTable(?<!(?:[$.]|\?\s*)migrationsTable)['"]?\s*:(?!\s*string\b)|\.migrationsTable\s*=(?!=))\s*(?:(['"`])([^'"`$\\]*)\1(?!\s*[+.]))?/g
/** Matches a parameter too. The name comes first, because a bundle is too large to look behind everywhere. */
const SHORTHAND = /migrationsTable(?=\s*[,}])(?<=(?:(?<!\$)\{|,)\s*(?:\/\/.*\s*)?migrationsTable)/g

export async function checkOwnMigrator(
  folder: string,
  programs: readonly (CodeFiles | undefined)[],
): Promise<void> {
  const paths = new Set(programs.flatMap((code) => [...(code?.files.values() ?? [])]))
  const settings = [...paths]
    .filter((path) => SCRIPT.test(path) && !DRIZZLE.test(path))
    .flatMap((path) => tablesSetIn(path).map((table) => ({ file: relative('.', path), table })))
  if (settings.length === 0) return
  const files = readMigrations(folder, () => {})
  if (!files.some(isDrizzleFile)) return
  const recorded = await drizzleTablesOf(folder, files)
  for (const { file, table } of settings) {
    if (table !== undefined && recorded.includes(table)) continue
    const remedy =
      table === undefined
        ? 'Write its name there as a string, the same as "migrations.table" in drizzle.config.ts'
        : `Set migrations: { table: '${table}' } in the drizzle.config.ts whose "out" is ${folder}`
    throw deployFailed(
      `${file} sets Drizzle's migrationsTable to ${table ?? 'a computed value'}, but debros records migrations in ` +
        `${recorded.join(' and ')}, so they could run twice. ${remedy}. Nothing was changed`,
    )
  }
}

/** Undefined stands for a computed name. */
function tablesSetIn(path: string): (string | undefined)[] {
  const bytes = readFileSync(path)
  // Other packages have an option of that name, but Drizzle's always comes with the folder.
  if (!bytes.includes('migrationsTable') || (isInstalled(path) && !bytes.includes('migrationsFolder')))
    return []
  const text = bytes.toString().replaceAll(COMMENT_LINE, '')
  const shorthands = [...text.matchAll(SHORTHAND)].filter(({ index }) => bracketAround(text, index) === '{')
  return [...text.matchAll(SETTING), ...shorthands].map(([, , table]) => table)
}

function bracketAround(text: string, index: number): string | undefined {
  for (let at = index, depth = 0; at >= 0; at--) {
    const character = text.charAt(at)
    if (')]}'.includes(character)) depth++
    if ('([{'.includes(character) && depth-- === 0) return character
  }
  return undefined
}
