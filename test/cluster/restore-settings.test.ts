/** A SQLite file replaces the database's header, which holds the namespace's settings. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { keepingSettings, STORED_SETTINGS } from '../../src/sql/portable/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

const DUMP = `PRAGMA foreign_keys = OFF; CREATE TABLE p (id INTEGER PRIMARY KEY);
  CREATE TABLE c (p REFERENCES p); INSERT INTO c VALUES (1), (2);`
const ORPHANS = 'Foreign keys of c: 2 rows without a parent in p.'

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, http: true })
})
afterAll(() => cluster.close())

const node = () => cluster.nodes[0].node
const query = (namespace, sql) => node().database.query(sql, [], { namespace })
const settings = (namespace) =>
  Promise.all(STORED_SETTINGS.map(async (name) => (await query(namespace, `PRAGMA ${name}`)).values[0][0]))

function foreignFile() {
  const file = join(temporaryDirectory(), 'app.db')
  using database = new DatabaseSync(file)
  database.exec(DUMP)
  return file
}

async function debros(namespace, args, input = '') {
  const { code, out, error } = await debrosWith(input, [
    ...args,
    '--api',
    node().apiUrl,
    '--namespace',
    namespace,
  ])
  expect(code, error).toBe(0)
  return out + error
}

const restore = (namespace, file) => debros(namespace, ['restore', '--replace', file])

async function throughConsole(namespace, file) {
  const request = { method: 'POST', body: readFileSync(file), headers: { 'x-namespace': namespace } }
  return await (await fetch(`${node().apiUrl}/console/api/restore?check`, request)).text()
}

test.each([
  ['debros restore', 'command', restore],
  ['.restore', 'shell', (namespace, file) => debros(namespace, ['shell'], `.restore ${file}\n`)],
  ['.boot', 'default', (namespace, file) => debros(namespace, ['shell'], `.boot ${file}\n`)],
  ['the console', 'console', throughConsole],
])('%s - turns the settings back on, and reports violations', async (_, namespace, load) => {
  for (const name of STORED_SETTINGS) await query(namespace, `PRAGMA ${name} = ON`)
  const said = await load(namespace, foreignFile())
  expect(await settings(namespace)).toEqual([1, 1])
  expect(said).toContain('Turned debros_foreign_keys and debros_extended_errors back on')
  expect(said).toContain(ORPHANS)
})

test('restore - a setting that was off stays off', async () => {
  await query('one', 'PRAGMA debros_foreign_keys = OFF; PRAGMA debros_extended_errors = ON')
  expect(await restore('one', foreignFile())).toContain(ORPHANS)
  expect(await settings('one')).toEqual([0, 1])
})

test('restore - reports the violations of a dump', async () => {
  const file = join(temporaryDirectory(), 'dump.sql')
  writeFileSync(file, DUMP)
  await query('dump', 'PRAGMA debros_foreign_keys = ON')
  expect(await restore('dump', file)).toContain(ORPHANS)
  expect(await settings('dump')).toEqual([1, 0])
})

test.each([
  ['plain', DUMP],
  ['enforcing', `${DUMP} PRAGMA debros_foreign_keys = 1;`],
])('restore - reports the violations of a dump in the new namespace %s', async (namespace, dump) => {
  const file = join(temporaryDirectory(), 'dump.sql')
  writeFileSync(file, dump)
  expect(await debros(namespace, ['restore', file])).toContain(ORPHANS)
})

test('restore - says so if the settings may be off', async () => {
  const target = { query: vi.fn().mockResolvedValue([]), run: vi.fn(), note: vi.fn(), checksKeys: true }
  const on = [{ kind: 'rows', values: [[1]] }]
  const advice = 'Run: PRAGMA debros_foreign_keys = ON;'
  const load = async () => ({ kind: 'write' })
  target.query.mockResolvedValueOnce(on)
  await expect(keepingSettings(target, load)).rejects.toThrow(advice)
  target.query.mockResolvedValueOnce(on)
  await expect(keepingSettings(target, () => Promise.reject(new Error('lost')))).rejects.toThrow('lost')
  target.query.mockRejectedValueOnce(new Error('unauthorized'))
  expect(await keepingSettings(target, load)).toEqual({ kind: 'write' })
  expect(target.note.mock.calls.flat()).toEqual(
    [advice, 'unauthorized'].map((text) => expect.stringContaining(text)),
  )
})

test('debros restore - a dump of nothing replaces nothing', async () => {
  await query('blank', 'CREATE TABLE t AS SELECT 1')
  const file = join(temporaryDirectory(), 'typo.sql')
  writeFileSync(file, '-- create\nPRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCOMMIT;\n')
  await expect(restore('blank', file)).rejects.toThrow('creates no table')
  expect((await query('blank', 'SELECT * FROM t')).values).toEqual([[1]])
})
