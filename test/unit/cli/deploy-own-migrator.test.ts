import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { buildSync } from 'esbuild'
import { expect, test } from 'vitest'
import { checkOwnMigrator } from '../../../src/cli/deploy/own-migrator.ts'
import { installDrizzleKit } from './fake-drizzle-kit.ts'
import { temporaryDirectory } from './temporary-directory.ts'

/** Resolves with the reason to stop, or with an empty string. */
async function check(code, { path = 'server.js', role = 'server', migration = '1_a/migration.sql' } = {}) {
  const project = temporaryDirectory()
  const files = {
    'package.json': '{"type": "module"}',
    'drizzle.config.js': "export default { migrations: { table: 'mine' } }",
    [`drizzle/${migration}`]: '',
    [path]: code,
  }
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(project, name)), { recursive: true })
    writeFileSync(join(project, name), text)
  }
  installDrizzleKit(project)
  const uploaded = { [role]: { files: new Map([[path, join(project, path)]]) } }
  return await checkOwnMigrator(join(project, 'drizzle'), Object.values(uploaded)).then(
    () => '',
    ({ message }) => message,
  )
}

const CASES = [
  ["migrate(db, { migrationsFolder: 'drizzle' })", /^$/],
  ["migrate(db, { migrationsFolder: 'drizzle', migrationsTable: 'mine' })", /^$/],
  ["migrate(db, { migrationsTable: '__drizzle_migrations' })", /^$/],
  ["// migrationsTable: 'other'\nmigrate(db, {})", /^$/],
  ['export function upgrade(schema, migrationsTable, db) { migrate(db, schema + migrationsTable) }', /^$/],
  ['migrate(db, { "migrationsTable": `other` })', /to other, .*table: 'other'/],
  ["const options = {}; options.migrationsTable = 'other'; migrate(db, options)", /to other/],
  ["migrate(db, { migrationsTable: 'mine' + process.env.STAGE })", /computed/],
  [
    'const migrationsTable = process.env.T; migrate(db, { folder: f(), // here\nmigrationsTable })',
    /computed/,
  ],
]

test.each(CASES)('deploy - checks the table in %s, also when it is bundled', async (code, expected) => {
  expect(await check(code)).toMatch(expected)
  const contents = `import { migrate } from 'drizzle-orm/libsql/migrator'\n${code}`
  for (const minify of [false, true]) {
    const stdin = { contents, resolveDir: import.meta.dirname }
    const { outputFiles } = buildSync({ stdin, minify, bundle: true, platform: 'node', write: false })
    expect(await check(outputFiles[0].text)).toMatch(expected)
  }
})

test("deploy - checks release scripts and packages, but not other tools' options", async () => {
  const code = "run({ migrationsTable: 'other' })"
  const path = 'node_modules/db/index.js'
  expect(await check(code, { role: 'release' })).toContain('run twice')
  expect(await check(`${code}.migrationsFolder`, { path })).toContain('run twice')
  expect(await check(code, { path })).toBe('')
  expect(await check(code, { migration: '1.sql' })).toBe('')
})
