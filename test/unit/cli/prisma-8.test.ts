import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { deployProject } from '../../../src/cli/deploy/deploy.ts'
import { readProject } from '../../../src/cli/deploy/project.ts'
import { initExistingProject } from '../../../src/cli/init/existing-project.ts'
import { readMigrations } from '../../../src/cli/migrate/folder.ts'
import { temporaryDirectory } from './temporary-directory.ts'

const ADVICE = 'npm install prisma@7'
const CONFIG = { 'prisma.config.ts': "import { defineConfig } from '@prisma/orm-sqlite/config'" }
const SCHEMA = { 'prisma/schema.prisma': 'provider = "sqlite"' }
const manifest = (prisma) => ({ 'package.json': JSON.stringify({ devDependencies: { nuxt: '4', prisma } }) })

function enterProject(files) {
  const [before, dir] = [process.cwd(), join(temporaryDirectory(), 'shop')]
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true })
    writeFileSync(join(dir, path), text)
  }
  process.chdir(dir)
  onTestFinished(() => process.chdir(before))
  return dir
}

test.each([
  [{ ...manifest('latest'), ...CONFIG }, true],
  [{ ...manifest('^8.0.2'), ...SCHEMA }, true],
  [manifest('^8.0.2'), true],
  [{ ...manifest('latest'), ...SCHEMA, 'node_modules/prisma/package.json': '{"version": "8.0.2"}' }, true],
  [{ ...manifest('^7.10.1'), ...SCHEMA }, false],
])('init - names the version of Prisma for %j: %s', async (files, isNamed) => {
  const out = await initExistingProject(enterProject(files))
  expect(out.includes(ADVICE)).toBe(isNamed)
  expect(out).not.toContain('Move the schema')
})

test.each([
  { 'db/1_old/migration.sql': '', 'db/app/20270101T0000_new/migration.ts': '' },
  { 'db/20270101T0000_new/ops.json': '[]' },
  { 'db/1_old/migration.sql': '', 'db/migration_lock.toml': '', ...CONFIG },
])('migrate - does not ignore the migrations of Prisma 8 in %j', (files) => {
  enterProject(files)
  expect(() => readMigrations('db', () => {})).toThrow(ADVICE)
})

test('deploy - stops a project on Prisma 8, even if debros.json names no migrations', async () => {
  enterProject({ ...CONFIG, 'debros.json': '{"namespace": "shop"}' })
  const client = { project: readProject(), call: async () => ({ featureLevel: 99 }) }
  await expect(deployProject(client, {}, {})).rejects.toThrow(ADVICE)
})
