import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { rejectUnnamedMigrations } from '../../../src/cli/migrate/orms.ts'
import { temporaryDirectory } from './temporary-directory.ts'

test.for([
  ['migrations', { 'migrations/1/migration.sql': '' }],
  ['drizzle', { 'drizzle/0000.sql': '' }],
  ['db/out', { 'db/out/0000.sql': '', 'drizzle.config.ts': "{ dialect: 'turso', out: './db/out' }" }],
  [
    'prisma/migrations',
    { 'prisma/migrations/1/migration.sql': '', 'prisma.config.ts': "{ schema: 'db/a.prisma' }" },
  ],
  [undefined, { 'drizzle/0000.sql': '', 'drizzle.config.ts': "{ dialect: 'postgresql' }" }],
  [undefined, { 'migrations/1.js': '' }],
])('deploy - without "migrations", stops at %s in %j', ([folder, files]) => {
  const dir = temporaryDirectory()
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true })
    writeFileSync(join(dir, path), text)
  }
  const check = () => rejectUnnamedMigrations(dir)
  if (folder) expect(check).toThrow(`"migrations": "${folder}"`)
  else expect(check).not.toThrow()
})
