/** Finds a project's ORM and its migrations, from the text of its configuration. */
import { globSync } from 'node:fs'
import { join, posix } from 'node:path'
import { DebrosError } from '../../base/index.ts'
import { textOf } from '../option-values.ts'

const ORMS = [
  {
    name: 'drizzle',
    files: 'drizzle.config.*',
    sqlite: /dialect\W+(?:sqlite|turso)/,
    folder: /\bout['"]?:\s*['"`]([^'"`]+)/,
    usualFolder: 'drizzle',
    generate: 'npx drizzle-kit generate',
  },
  {
    name: 'prisma',
    files: '{prisma.config.*,prisma/**/*.prisma}',
    sqlite: /provider\W+sqlite|@prisma\/orm-sqlite/,
    folder: /\bmigrations:\s*\{[^}]*\bpath:\s*['"`]([^'"`]+)/,
    usualFolder: 'prisma/migrations',
    generate: 'npx prisma migrate dev',
  },
] as const

const OTHER_DATABASE = /(?:dialect|provider)\W+(?:postgres|mysql|singlestore|mongodb|sqlserver|cockroach|gel)/
const SQL_FOLDERS = ['migrations', 'db/migrations', 'database/migrations']

/** Prisma 8 opens SQLite only as a local file, through `node:sqlite`, and has no driver for libSQL. */
const NEEDS_PRISMA_7 =
  "For debros's database, use Prisma 7. Prisma 8 cannot connect to it, and its migrations are not SQL: " +
  'npm install prisma@7 @prisma/client@7 @prisma/adapter-libsql@7 (see docs/libsql.md)'

interface FoundOrm {
  readonly name: (typeof ORMS)[number]['name']
  readonly isSqlite: boolean
  /** The folder of its migrations, relative to the project. */
  readonly folder: string
  /** The command that writes a migration. */
  readonly generate: string
}

export function findOrm(dir: string): FoundOrm | undefined {
  for (const { name, files, sqlite, folder, usualFolder, generate } of ORMS) {
    const text = textOf(dir, files)
    if (text === '') continue
    return {
      name,
      isSqlite: sqlite.test(text),
      folder: posix.normalize(folder.exec(text)?.[1] ?? usualFolder),
      generate,
    }
  }
  return undefined
}

/** The usual folder of plain SQL files that the project has. */
export function findSqlFolder(dir: string): string | undefined {
  return SQL_FOLDERS.find((folder) => globSync(`${folder}/*.sql`, { cwd: dir }).length > 0)
}

/** Keeps code from going live on an old schema, when the first migration came after `debros init`. */
export function rejectUnnamedMigrations(dir: string): void {
  const orm = findOrm(dir)
  if (orm && OTHER_DATABASE.test(textOf(dir, ORMS.find(({ name }) => name === orm.name)?.files ?? ''))) return
  const usual = [...ORMS.map(({ usualFolder }) => usualFolder), ...SQL_FOLDERS]
  const folder = [orm?.folder ?? [], usual]
    .flat()
    .find((one) => globSync('{*,*/migration}.sql', { cwd: join(dir, one) }).length > 0)
  if (folder === undefined) return
  throw new DebrosError(
    'CONFIG_INVALID',
    `nothing was deployed, because debros.json does not say who applies the migrations in ${folder}. ` +
      `If your code or a release script does, add "migrations": false. To let deploy do it, add "migrations": "${folder}"`,
  )
}

/** What to tell a project whose schema or command is Prisma 8's. */
export function prismaAdvice(dir: string): string[] {
  const installed = /"version":\s*"(\d+)/.exec(textOf(dir, 'node_modules/prisma/package.json'))
  const declared = /"prisma":\s*"[\^~]?(\d+)/.exec(textOf(dir, 'package.json'))
  const [, major] = installed ?? declared ?? []
  return Number(major) >= 8 || prisma8TargetOf(dir) !== undefined ? [NEEDS_PRISMA_7] : []
}

/** The database in Prisma 8's configuration, which imports a package for it. */
function prisma8TargetOf(dir: string): string | undefined {
  return /@prisma\/orm-(\w+)\/config/.exec(textOf(dir, 'prisma.config.*'))?.[1]
}

/** A project that keeps its PostgreSQL or MongoDB applies its own migrations, and may use any version. */
export function rejectPrisma8Project(dir: string): void {
  if (prisma8TargetOf(dir) === 'sqlite')
    throw new DebrosError('CONFIG_INVALID', `the project is set up for Prisma 8. ${NEEDS_PRISMA_7}`)
}

/** Prisma 8 compiles each `migration.ts` to an `ops.json`, both usually in `app/NAME`. */
export function rejectPrisma8Migrations(folder: string): void {
  const [found] = globSync(['{*,*/*}/ops.json', 'app/*/migration.ts'], { cwd: folder })
  if (found !== undefined)
    throw new DebrosError('CONFIG_INVALID', `${join(folder, found)} is Prisma 8's. ${NEEDS_PRISMA_7}`)
}
