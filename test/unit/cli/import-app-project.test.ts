import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { buildAppSchema } from '../../../src/cli/import/app-project.ts'
import { DatabaseBuilder } from '../../../src/sql/index.ts'
import { installDrizzleKit } from './fake-drizzle-kit.ts'
import { temporaryDirectory } from './temporary-directory.ts'

test("import - records migrations in the table of Drizzle's configuration, and loads no rows into it", async () => {
  const home = temporaryDirectory()
  const write = (path, text) => writeFileSync(join(home, path), text)
  mkdirSync(join(home, 'drizzle/1_a'), { recursive: true })
  write('drizzle/1_a/migration.sql', 'CREATE TABLE t (n)')
  write('package.json', '{"type": "module"}')
  write('schema.js', 'export {}')
  write('drizzle.config.js', "export default { schema: 'schema.js', migrations: { table: 'mine' } }")
  installDrizzleKit(home)
  using builder = new DatabaseBuilder(join(home, 'import.db'))
  const project = { folder: join(home, 'drizzle'), tool: 'drizzle', home }
  const { tables } = await buildAppSchema(project, { builder, scratch: home, warn() {} })
  expect(builder.texts('SELECT name FROM mine')).toEqual([['1_a']])
  expect([tables.has('t'), tables.has('mine')]).toEqual([true, false])
})
