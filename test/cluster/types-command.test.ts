/** `debros types`: its output is compiled against Kysely, and against the rows that the database returns. */
import { spawnSync } from 'node:child_process'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { createNode, type DebrosNode } from '../../src/index.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

const ODD = ['a_b', 'a b', 'aB', '2fa', '💥', 'größe', 'class', 'DB', '__proto__', '*/"\n\\`']
const SCHEMA = `
  CREATE TABLE tasks (id INTEGER PRIMARY KEY, title TEXT NOT NULL, done BOOLEAN NOT NULL DEFAULT false, photo BLOB,
    due DATETIME, loud TEXT NOT NULL AS (upper(title)), cost DOUBLE, other);
  INSERT INTO tasks VALUES (9007199254740993, 'a', true, x'01', '2026-01-01', 1, 'x'), (1, 'b', 0, NULL, 5, NULL, 2);
  CREATE TABLE loose (id INTEGER PRIMARY KEY DESC); INSERT INTO loose VALUES (NULL);
  CREATE TABLE keyed (id INTEGER PRIMARY KEY, a ANY NOT NULL DEFAULT NULL) STRICT, WITHOUT ROWID;
  CREATE VIEW joined AS SELECT t.title, t.other, 1 + 1 FROM loose FULL JOIN tasks t USING (id);
  CREATE VIEW mixed AS SELECT id, title FROM tasks UNION ALL SELECT title, id FROM tasks;
  CREATE VIRTUAL TABLE search USING fts5(body); INSERT INTO search VALUES (1);
  ${ODD.map((name) => `CREATE TABLE [${name}] ([${name}] TEXT);`).join('')}`

const USE = `
import type { Insertable, Kysely, Updateable } from 'kysely'
import type { DB } from './db.js'
import type { KeyedInsert, Tables, TasksInsert } from './tables.js'
type Same<A, B> = [A, B] extends [B, A] ? true : false
declare const db: Kysely<DB>
const row = await db.selectFrom('tasks').select(['id', 'photo', 'loud']).where('done', '=', 1).executeTakeFirstOrThrow()
true satisfies Same<typeof row, { id: number; photo: ArrayBuffer | null; loud: string }>
true satisfies Same<keyof Tables['search'], 'body'>
true satisfies Same<Extract<keyof DB, 'search_data'>, never>
true satisfies Same<keyof Insertable<DB['joined']>, never>
true satisfies Same<keyof Updateable<DB['tasks']>, keyof TasksInsert>
true satisfies Same<KeyedInsert, Required<KeyedInsert>>
const task: TasksInsert = { title: 'a', photo: new Uint8Array() }
db.insertInto('tasks').values(task)
// @ts-expect-error: title is required
db.insertInto('tasks').values({ done: 1 })
// @ts-expect-error: loud is generated
db.insertInto('tasks').values({ title: 'a', loud: 'A' })
`

let node: DebrosNode
beforeAll(async () => {
  node = await createNode({ dataDir: new MemoryDataDir() })
  await node.database.query(SCHEMA)
})
afterAll(() => node.stop())

const types = (...args) => debrosWith('', ['types', ...args], { BOOTSTRAP_PEERS: node.multiaddrs[0] })

function literal(value) {
  if (value instanceof Uint8Array) return 'new Uint8Array()'
  return typeof value === 'bigint' ? `${value}n` : JSON.stringify(value)
}

test('types - compile, and describe the rows that are returned', {
  tags: 'ci',
  timeout: 120_000,
}, async () => {
  const cwd = temporaryDirectory()
  expect(await types('--out', join(cwd, 'tables.ts'))).toMatchObject({ code: 0 })
  writeFileSync(join(cwd, 'db.ts'), (await types('--kysely')).out)
  const lines = ODD.map(literal).map((name) => `true satisfies Same<keyof Tables[${name}], ${name}>`)
  for (const table of ['tasks', 'loose', 'joined', 'mixed', 'search'])
    for (const row of (await node.database.query(`SELECT * FROM ${table}`)).rows) {
      const fields = Object.entries(row).map((field) => field.map(literal).join(': '))
      lines.push(`void ({ ${fields} } satisfies Tables['${table}'])`)
    }
  writeFileSync(join(cwd, 'use.mts'), USE + lines.join('\n'))
  symlinkSync(resolve('node_modules'), join(cwd, 'node_modules'))
  const flags = '--noEmit --strict --skipLibCheck --module nodenext --target esnext use.mts'.split(' ')
  const { status, stdout } = spawnSync(resolve('node_modules/.bin/tsc'), flags, { cwd, encoding: 'utf8' })
  expect([status, stdout]).toEqual([0, ''])
  expect((await types('--no-bigint')).out).toContain('TasksRow = {\n  id: number\n  title: string\n')
})

test('types - a broken view is omitted with a warning', async () => {
  await node.database.query('CREATE TABLE good (a); CREATE VIEW bad AS SELECT * FROM gone', [], {
    namespace: 'partly',
  })
  const { code, out, error } = await types('--namespace', 'partly')
  expect([code, out.includes('GoodRow'), out.includes('BadRow')]).toEqual([0, true, false])
  expect(error).toMatch(/bad is omitted.*no such table/)
})

test('types - a failure leaves the file unchanged', async () => {
  const file = join(temporaryDirectory(), 'tables.ts')
  writeFileSync(file, 'before')
  await node.database.query('CREATE VIEW stale AS SELECT * FROM gone', [], { namespace: 'broken' })
  for (const [namespace, message] of [
    ['broken', /stale.*no such table/],
    ['misspelt', /has no tables/],
  ]) {
    const result = await types('--namespace', namespace, '--out', file)
    expect(result.code).not.toBe(0)
    expect(JSON.stringify(result)).toMatch(message)
  }
  expect(readFileSync(file, 'utf8')).toBe('before')
})
