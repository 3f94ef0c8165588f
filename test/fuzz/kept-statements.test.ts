/**
 * A virtual table compiles its statements during one request, and keeps them for the next. Generated scripts rarely use the
 * same one from two kinds of request, so this pairs each kind with an ordinary write.
 */
import { describe, expect, test } from 'vitest'
import { type Counts, Judge } from './oracles/judge.ts'
import type { Request } from './script.ts'

const command = (name: string): string => `INSERT INTO x (x) VALUES ('${name}')`
const FULL_TEXT = [command('optimize'), command('rebuild')]
const MODULES: Record<string, string[]> = {
  'fts3(a, b)': FULL_TEXT,
  'fts4(a, b)': FULL_TEXT,
  'fts5(a, b)': FULL_TEXT.slice(0, 1), // its 'rebuild' reopens the connection
  'rtree(id, a, b)': [],
}

const KINDS: Record<string, Partial<Request>> = {
  'an offline write': { as: 'offline' },
  'a restricted write': { caller: { id: 'a' } },
  'a restricted offline write': { as: 'offline', caller: { id: 'a' } },
  "a libSQL client's batch": { as: 'batch', isStream: true, isMarked: true },
  'an interactive transaction': { as: 'draft' },
  'a write with limits': { countsWork: true, stepsMax: 1e9, valueBytesMax: 100_000 },
}

describe.each(Object.entries(MODULES))('kept statements - %s', { tags: 'ci' }, (module, commands) => {
  const writes = [
    'INSERT INTO x (a, b) SELECT n, n + 1 FROM numbers',
    'UPDATE x SET b = b + 1 WHERE rowid % 50 = 0',
    ...commands,
    'DELETE FROM x',
  ]
  // Restricted callers and sync clients reach a virtual table through triggers.
  const schema = [
    `CREATE VIRTUAL TABLE x USING ${module}`,
    'CREATE TABLE numbers AS WITH RECURSIVE s (n) AS (SELECT 1 UNION SELECT n + 1 FROM s LIMIT 200) SELECT n FROM s',
    'CREATE TABLE steps (id TEXT PRIMARY KEY, step)',
    ...writes.map(
      (sql, i) => `CREATE TRIGGER t${i} AFTER INSERT ON steps WHEN new.step = ${i} BEGIN ${sql}; END`,
    ),
    "INSERT INTO debros_rules (on_table, action, allow) VALUES ('steps', 'read', '1'), ('steps', 'insert', '1')",
  ]

  test.each(Object.entries(KINDS))('replicas agree before and after %s', async (_, kind) => {
    const ordinary = kind.as && kind.caller ? { caller: kind.caller } : {}
    for (const order of [
      [kind, ordinary],
      [ordinary, kind],
    ]) {
      const counts: Counts = {}
      using judge = new Judge({ paths: ['cold', 'unawaited'] }, counts)
      await judge.run({ statements: schema })
      for (const [round, options] of order.entries())
        for (const i of writes.keys())
          await judge.run({ ...options, statements: [`INSERT INTO steps VALUES ('${round}.${i}', ${i})`] })
      judge.finish()
      expect(Object.keys(counts).filter((what) => what.startsWith('error'))).toEqual([])
    }
  })
})
