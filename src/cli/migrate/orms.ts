/** Finds a project's ORM and its migrations, from the text of its configuration. */
import { posix } from 'node:path'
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
    sqlite: /provider\W+sqlite/,
    folder: /\bmigrations:\s*\{[^}]*\bpath:\s*['"`]([^'"`]+)/,
    usualFolder: 'prisma/migrations',
    generate: 'npx prisma migrate dev',
  },
] as const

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
