/**
 * Finds where an app makes times of another form than the imported ones. SQLite compares those without an error, and
 * wrongly: an expired session would be valid again. No search of code is complete, so the user still chooses the form.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { errorMessage } from '../../base/index.ts'
import type { Obstacle, PostgresPlan } from '../../import/postgres/index.ts'
import type { DatabaseBuilder } from '../../sql/index.ts'
import { ancestorsOf, isMonorepo } from '../deploy/code/workspace.ts'
import { projectFolder } from '../project-folder.ts'
import type { AppProject } from './app-project.ts'

/** What makes a time, and the forms with which that does not compare. */
const CLOCKS = [
  { source: /\bcurrent_timestamp\b|\bdatetime\(\s*'now'|\bfn\.now\(/i, breaks: /^(?:iso|unixepoch)/ },
  { source: /\bcurrent_date\b/i, breaks: /^unixepoch/ },
  { source: /\btoISOString\(/, breaks: /^datetime/ },
]
const CODE = /\.(?:[cm]?[jt]sx?|svelte|astro|vue|py|rb|go|php|sql)$/
/** Migrations may be PostgreSQL's. Those that count are in the built schema. */
const NOT_OWN = /^(?:node_modules|generated|vendor|venv|drizzle(?:\W.*)?|.*migrat.*|\.(?!server$|client$).*)$/
const BUILT = /^(?:dist|build|out)$/

interface Text {
  readonly name: string
  readonly read: () => string
}

export function clockUses(
  { tables }: PostgresPlan,
  app: AppProject | undefined,
  builder: DatabaseBuilder,
): Obstacle[] {
  const columns = tables.flatMap(({ columns }) => columns.filter(({ base }) => base.startsWith('timestamp')))
  const forms = [...new Set(columns.flatMap(({ mapping }) => mapping.form ?? []))]
  const clocks = CLOCKS.map(({ source, breaks }) => ({
    source,
    forms: forms.filter((form) => breaks.test(form)),
  }))
  if (clocks.every(({ forms }) => forms.length === 0)) return []
  const own = app ? dirname(resolve(app.folder)) : undefined
  const home = projectFolder('package.json') ?? projectFolder() ?? own
  const root = home && (ancestorsOf(resolve(home)).find(isMonorepo) ?? home)
  const found = (subject: string, message: string): Obstacle => ({ check: 'time-forms', subject, message })
  return [...schemaOf(app, builder), ...(root ? filesIn(root) : [])].flatMap(({ name, read }) => {
    try {
      return read()
        .split('\n')
        .flatMap((line, at) =>
          clocks.flatMap(({ source, forms }) => {
            const [used] = (forms.length > 0 && source.exec(line)) || []
            return used
              ? found(
                  `${name}:${at + 1}`,
                  `uses ${used.replace(/\(.*/, '()')}, but times become ${forms.join(' or ')}`,
                )
              : []
          }),
        )
    } catch (error) {
      return found(name, `could not be searched: ${errorMessage(error)}`)
    }
  })
}

function schemaOf(app: AppProject | undefined, builder: DatabaseBuilder): Text[] {
  const objects = builder.texts(
    "SELECT type, name, sql FROM sqlite_schema WHERE sql NOT NULL AND name NOT GLOB '*_migrations'",
  )
  // Prisma declares this default, but its client fills in the time.
  const unused = (sql: string): string =>
    app?.tool === 'prisma' ? sql.replaceAll('DEFAULT CURRENT_TIMESTAMP', '') : sql
  return objects.map(([type, name, sql = '']) => ({ name: `the ${type} ${name}`, read: () => unused(sql) }))
}

function* filesIn(folder: string): Generator<Text> {
  const textAt = (path: string): Text => ({
    name: relative('.', path) || '.',
    read: () => readFileSync(path, 'utf8'),
  })
  try {
    const entries = readdirSync(folder, { withFileTypes: true })
    const isPackage = entries.some(({ name }) => name === 'package.json')
    for (const entry of entries) {
      const { name } = entry
      if (!entry.isDirectory())
        yield* CODE.test(name) && !name.endsWith('.left-behind.sql') ? [textAt(join(folder, name))] : []
      else if (!NOT_OWN.test(name) && !(isPackage && BUILT.test(name))) yield* filesIn(join(folder, name))
    }
  } catch {
    yield textAt(folder) // reading it fails too, and says why
  }
}
