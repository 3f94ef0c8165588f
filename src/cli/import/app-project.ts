/** Finds the app whose schema an import loads into, and builds that schema from its migrations. */
import { existsSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { type AppSchema, type AppTool, importFailed, readAppSchema } from '../../import/postgres/index.ts'
import type { DatabaseBuilder } from '../../sql/index.ts'
import { foldCase } from '../../sql/portable/index.ts'
import { ancestorsOf } from '../deploy/code/workspace.ts'
import { readProject } from '../deploy/project.ts'
import { drizzleTablesOf } from '../migrate/drizzle-config.ts'
import { drizzleSteps } from '../migrate/drizzle-table.ts'
import { readMigrations } from '../migrate/folder.ts'
import { recordingSteps } from '../migrate/history.ts'
import { findOrm } from '../migrate/orms.ts'
import { keepingViews } from '../migrate/rebuilds.ts'
import { parseMigration } from '../migrate/script.ts'
import { textOf } from '../option-values.ts'
import { projectFolder } from '../project-folder.ts'
import { readDrizzleModes } from './drizzle-modes.ts'

export interface AppProject {
  /** The folder of its SQLite migrations. */
  readonly folder: string
  readonly tool: AppTool | undefined
  /** The folder of its ORM's configuration, if it has one. */
  readonly home: string | undefined
}

const STEPS: Readonly<Record<AppTool, readonly string[]>> = {
  prisma: [
    'In schema.prisma, set provider = "sqlite", remove the @db attributes, and turn scalar lists into Json.',
    'Move prisma/migrations aside, and run "npx prisma migrate dev --name init" with a local file as the URL.',
  ],
  drizzle: [
    'Rewrite the schema with drizzle-orm/sqlite-core, and set dialect: "turso" in drizzle.config.ts.',
    'Move the folder of migrations aside, and run "npx drizzle-kit generate".',
  ],
}

export function needsSchema(tool: AppTool, why: string): Error {
  const steps = [...STEPS[tool], "Run this command again in the app's folder."]
  return importFailed(
    [
      `${why}. The app needs its own SQLite schema, or it would misread times, and its next migration would fail:`,
      ...steps.map((step, at) => `  ${at + 1}. ${step}`),
      'See docs/moving.md. To copy only the data, add --plain',
    ].join('\n'),
  )
}

/** Undefined outside a project with SQLite migrations. `given` is from `--migrations`. */
export function findApp(given: string | undefined): AppProject | undefined {
  const root = projectFolder()
  const configured = given === undefined && root !== undefined ? readProject(root).migrations : undefined
  const named = given ?? (configured ? join(root ?? '.', configured) : undefined)
  // In a monorepo, the ORM's configuration is near its migrations.
  const nearby = ['.', projectFolder('package.json') ?? '.', root ?? '.']
  const homes = named ? ancestorsOf(resolve(named)).map((one) => relative('.', one) || '.') : nearby
  const [home, orm] =
    homes
      .filter((one) => nearby.includes(one) || !one.startsWith('..') || named?.startsWith(one))
      .map((one) => [one, findOrm(one)] as const)
      .find(([, found]) => found) ?? []
  const folder = named ?? (orm?.isSqlite ? join(home ?? '.', orm.folder) : undefined)
  if (folder === undefined) return undefined
  const tool = orm?.name ?? (existsSync(join(folder, 'migration_lock.toml')) ? 'prisma' : undefined)
  const about = textOf(folder, '{migration_lock.toml,meta/_journal.json,*/snapshot.json}')
  if (tool && !existsSync(folder)) throw needsSchema(tool, `there are no migrations in ${folder}`)
  if (/(?:provider|"dialect")\s*[=:]\s*"(?:postgres|pg)/.test(about))
    throw needsSchema(tool ?? 'drizzle', `the migrations in ${folder} are for PostgreSQL`)
  return { folder, tool, home }
}

interface Building {
  readonly builder: DatabaseBuilder
  readonly scratch: string
  readonly signal: AbortSignal
  readonly warn: (message: string) => void
}

/** Runs the migrations, and records them as `debros migrate` does. */
export async function buildAppSchema(
  { folder, tool, home }: AppProject,
  building: Building,
): Promise<AppSchema> {
  const { builder, warn } = building
  const files = readMigrations(folder, warn).filter(({ undoes }) => undoes === undefined)
  const strictQuotes = !files.some(({ isDbmate }) => isDbmate)
  const tables = await drizzleTablesOf(folder, files)
  for (const [recorded, file] of files.entries()) {
    const records = tables.flatMap((name) => drizzleSteps(file, { name, columns: [] }))
    const recording = recordingSteps({ ...file, records }, recorded)
    builder.migrate([...recording, ...keepingViews(parseMigration(file, warn).statements)], strictQuotes)
  }
  if (tool === 'drizzle' && home !== undefined) {
    const schema = readAppSchema(builder, tool, await readDrizzleModes({ ...building, project: home }))
    // The source's table of that name lists PostgreSQL's migrations, and must not be loaded into this one.
    const own = [...schema.tables].filter(([name]) => !tables.map(foldCase).includes(name))
    return { ...schema, tables: new Map(own) }
  }
  const mapsEnums =
    tool === 'prisma' && /^enum [^}]*[^@]@map\(/m.test(textOf(join(folder, '..'), '{,*/}*.prisma'))
  return readAppSchema(builder, tool, () => ({ mapsEnums }))
}
