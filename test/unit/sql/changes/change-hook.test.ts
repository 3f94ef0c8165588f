/** What change capture and followers get of rows that a statement does not name. */
import { describe, expect, it } from 'vitest'
import { KEPT } from '../../../../src/base/index.ts'
import { rowEvents } from '../../../../src/sql/index.ts'
import { error, NAMESPACE, type Statement, TestEngine, TIME_MS } from '../support.ts'

const SETTINGS = { serviceId: '', rowIdsOnly: false, tableFilter: '' }

function capturing(schema: readonly Statement[], foreignKeys = false): TestEngine {
  const engine = new TestEngine({ foreignKeys })
  engine.execute(...schema)
  engine.engine.configureChanges(SETTINGS, 1)
  return engine
}

/** What an endpoint is sent, as `INSERT t 1,2`. */
function sent(engine: TestEngine): string[] {
  return engine.engine.changes(0, { bytesMax: 1e9, messagesMax: 1e9 }).messages.flatMap(({ events }) => {
    const list = JSON.parse(Buffer.from(events).toString()) as Record<string, unknown>[]
    return list.map(
      ({ op, table, before, after }) => `${op} ${table} ${Object.values(before ?? after ?? {})}`,
    )
  })
}

/** What followers of rows get. */
function followed(engine: TestEngine): string[] {
  const { entries } = engine.engine.rowHistory(NAMESPACE, 0, { entriesMax: 1e9, bytesMax: 1e9 })
  return entries.flatMap(({ changes }) =>
    rowEvents(changes).events.map((event) =>
      event.kind === 'schema'
        ? `schema ${event.tables.map(({ name }) => name)}`
        : `${event.kind} ${event.table} ${Object.values(event.before ?? event.after ?? {})}`,
    ),
  )
}

describe('changed rows', () => {
  it.each([
    ['part of a table', 'CREATE UNIQUE INDEX i ON t (x) WHERE y > 0'],
    ['an expression', 'CREATE UNIQUE INDEX i ON t (abs(x))'],
  ])('include those that REPLACE removes because of a unique index on %s', (_, index) => {
    const engine = capturing(['CREATE TABLE t (x, y)', index, 'INSERT INTO t VALUES (1, 1)'])
    engine.execute('REPLACE INTO t VALUES (1, 2)', 'UPDATE OR REPLACE t SET y = 3')
    expect(sent(engine)).toEqual(['DELETE t 1,1', 'INSERT t 1,2', 'UPDATE t 1,2'])
  })

  it('include the rows with which a table is created, in capture and for followers', () => {
    const schema = ['CREATE TABLE t (x, y REAL)', "INSERT INTO t VALUES (9007199254740993, 2), (x'01', NULL)"]
    const engine = capturing(schema)
    const create = ['CREATE TABLE u AS SELECT * FROM t', 'CREATE VIEW v AS SELECT * FROM t']
    engine.execute(...create)
    expect(sent(engine)).toEqual(['INSERT u 9007199254740992,2', 'INSERT u AQ==,'])
    engine.engine.configureChanges(undefined, 2)
    engine.engine.followRows(NAMESPACE, 3, 0)
    engine.execute('DROP TABLE u', 'DROP VIEW v', ...create)
    const rows = ['insert u 9007199254740993,2', 'insert u 1,']
    expect(followed(engine)).toEqual(['schema u', 'schema v', 'schema u', ...rows, 'schema v'])
  })

  it('are none if a table only seems to be created with rows', () => {
    const engine = capturing([])
    const create = 'CREATE TABLE t (x PRIMARY KEY, y AS (x + 1)) WITHOUT ROWID'
    expect(engine.execute(create, 'INSERT INTO t VALUES (1)')).toMatchObject([
      { kind: 'write' },
      { kind: 'write' },
    ])
    expect(sent(engine)).toEqual(['INSERT t 1'])
  })

  it('include what a BEFORE trigger did before an error that keeps it', () => {
    const engine = capturing([
      'CREATE TABLE t (x UNIQUE)',
      'CREATE TABLE log (x)',
      'CREATE TRIGGER b BEFORE INSERT ON t BEGIN INSERT INTO log VALUES (new.x); END',
      'INSERT INTO t VALUES (1)',
    ])
    engine.execute('INSERT OR FAIL INTO t VALUES (1)', 'INSERT INTO t VALUES (1)')
    expect(sent(engine)).toEqual(['INSERT log 1'])
    expect(engine.rows('SELECT x FROM log')).toEqual([[1], [1]])
  })

  it('are what foreign keys do when a table is dropped, but not its own rows', () => {
    const engine = capturing(
      [
        'CREATE TABLE parent (id INTEGER PRIMARY KEY)',
        'CREATE TABLE child (p REFERENCES parent ON DELETE CASCADE)',
        'CREATE TABLE t (x)',
        'INSERT INTO parent VALUES (1)',
        'INSERT INTO child VALUES (1)',
      ],
      true,
    )
    engine.execute('DROP TABLE parent', 'INSERT INTO t VALUES (1)')
    expect(sent(engine)).toEqual(['DELETE child 1', 'INSERT t 1'])
  })

  it('are all rows of a table that is emptied', () => {
    const engine = capturing(['CREATE TABLE t (x)', 'INSERT INTO t VALUES (1), (2)'])
    engine.execute('DELETE FROM t')
    expect(sent(engine)).toEqual(['DELETE t 1', 'DELETE t 2'])
  })

  it('are not reset by VACUUM, and give way to an error if ALTER COLUMN converts them', () => {
    const engine = capturing(['CREATE TABLE t (x TEXT)', 'INSERT INTO t VALUES (1)'])
    engine.engine.followRows(NAMESPACE, 1, TIME_MS)
    engine.execute('VACUUM')
    expect(engine.engine.rowHistory(NAMESPACE, 1, { entriesMax: 9, bytesMax: 1e9 }).entries).toEqual([])
    engine.execute('ALTER TABLE t ALTER COLUMN x TO x TEXT NOT NULL')
    engine.execute('BEGIN', 'ALTER TABLE t ALTER COLUMN x TO x INTEGER', 'ROLLBACK')
    expect(sent(engine)).toEqual([])
    engine.execute('ALTER TABLE t ALTER COLUMN x TO x INTEGER')
    const [{ events }] = engine.engine.changes(0, { bytesMax: 1e9, messagesMax: 1e9 }).messages
    expect(JSON.parse(Buffer.from(events).toString())).toEqual([
      { error: expect.stringContaining('converted') },
    ])
  })

  it('are those of tables, not of virtual ones and what is behind them', () => {
    const engine = capturing(['CREATE VIRTUAL TABLE f USING fts4 (x)', 'CREATE TABLE t (x)'])
    engine.execute(
      "INSERT INTO f VALUES ('a')",
      'VACUUM',
      "INSERT INTO f VALUES ('b')",
      'INSERT INTO t VALUES (1)',
    )
    expect(sent(engine)).toEqual(['INSERT t 1'])
  })
})

describe('a statement that fails', () => {
  it.each([
    ['its own', 'CREATE TABLE t (x UNIQUE)', 'INSERT OR FAIL INTO t VALUES (1), (2), (1)'],
    ["its table's", 'CREATE TABLE t (x UNIQUE ON CONFLICT FAIL)', 'INSERT INTO t VALUES (1), (2), (1)'],
  ])('says that it keeps rows because of %s conflict clause', (_, table, insert) => {
    const engine = new TestEngine()
    engine.execute(table)
    expect(engine.execute(insert)).toEqual([error(`UNIQUE constraint failed: t.x${KEPT}`)])
    expect(engine.value('SELECT count(*) FROM t')).toBe(2)
    expect(engine.execute(insert)).toEqual([error('UNIQUE constraint failed: t.x')]) // this time, nothing was changed
    expect(engine.apply(['DELETE FROM t', insert], { transaction: true }).at(-1)).toEqual(
      error('UNIQUE constraint failed: t.x'),
    )
    expect(engine.value('SELECT count(*) FROM t')).toBe(2)
  })

  it('says so if a trigger raised the error', () => {
    const engine = new TestEngine()
    const trigger =
      "CREATE TRIGGER b BEFORE INSERT ON t WHEN new.x > 2 BEGIN SELECT raise(FAIL, 'too many'); END"
    engine.execute('CREATE TABLE t (x)', trigger)
    expect(engine.execute('INSERT INTO t VALUES (1), (2), (3)')).toEqual([error(`too many${KEPT}`)])
    expect(engine.execute('INSERT INTO t VALUES (3)')).toEqual([error('too many')])
    expect(engine.value('SELECT count(*) FROM t')).toBe(2)
  })
})
