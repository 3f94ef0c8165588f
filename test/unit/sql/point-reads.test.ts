/** Reads that run in the calling thread: which ones qualify, and that their results equal those of reader threads. */
import { expect, it } from 'vitest'
import { PublishedState } from '../../../src/sql/engine/publication.ts'
import { batchRequest, type SqlApplyItem, SqlEngine, type SqlResult } from '../../../src/sql/index.ts'
import { NEW_SESSION, readCostOf } from '../../../src/sql/portable/index.ts'
import { PointReadEngine } from '../../../src/sql/threads/point-read-engine.ts'
import { isPointRead, PointReads } from '../../../src/sql/threads/point-reads.ts'
import { binary, NAMESPACE, resultsOf, type Statement, statementsOf, stmt, timeless } from './support.ts'

/** More reads than a text needs to qualify. */
const OFTEN = 20
const BY_ID = 'SELECT id, name, note FROM t WHERE id = ?'

class TestReads {
  readonly engine = new SqlEngine({ binary, isShared: true })
  readonly #state = new PublishedState()
  /** The duration of reads in reader threads, in seconds. */
  seconds = 0.000_1
  loaded = 0
  asked = 0
  options: { batch?: string } = {}
  readonly quick = new PointReads({
    state: this.#state,
    load: async () => {
      this.loaded++
      return new PointReadEngine(binary)
    },
    ask: async (namespace, statements) => {
      this.asked++
      return this.engine.query(namespace, statements)
    },
  })
  #index = 0

  constructor() {
    this.write('CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT UNIQUE, note)')
    this.write("INSERT INTO t (name, note) VALUES ('a', 1.5), ('b', x'00ff'), ('c', zeroblob(5000000))")
  }

  write(...sql: string[]): void {
    const command: SqlApplyItem['command'] = {
      ...{ namespace: NAMESPACE, mode: 'execute', statements: statementsOf(sql) },
      ...{ transaction: false, timeMs: 0, seed: this.#index },
    }
    const item = { index: ++this.#index, command, wantResults: true }
    for (const result of resultsOf(this.engine.apply([item], { newest: 0, inUse: [] })[0])) {
      expect(result.kind).toBe('write')
    }
    const publication = this.engine.publish()
    if (publication !== undefined && this.#state.apply(publication)) this.quick.replaced()
  }

  /** Runs in its own turn of the event loop. Returns undefined if a reader thread had to answer. */
  async read(statement: Statement): Promise<SqlResult | undefined> {
    const read = { namespace: NAMESPACE, statements: statementsOf([statement]), options: this.options }
    const expected = this.engine.query(NAMESPACE, read.statements, this.options)
    const found = this.quick.answer(read)
    if (found !== undefined) expect(found.map(timeless)).toEqual(expected.map(timeless))
    else
      this.quick.answered(
        read,
        readCostOf(expected.map((one) => ({ ...one, time: this.seconds }) as SqlResult)),
      )
    for (let i = 0; i < 5; i++) await new Promise(setImmediate)
    return found?.[0]
  }

  async isQuick(statement: Statement): Promise<boolean> {
    for (let i = 0; i < OFTEN; i++) await this.read(statement)
    return (await this.read(statement)) !== undefined
  }
}

it('quick reads - a lookup by key that was quick runs here, and sees every change', async () => {
  const reads = new TestReads()
  expect(await reads.read(stmt(BY_ID, [1]))).toBeUndefined()
  expect(reads.loaded).toBe(0)
  expect(await reads.isQuick(stmt(BY_ID, [1]))).toBe(true)
  for (let i = 0; i < 50; i++) {
    reads.write(`UPDATE t SET note = ${i} WHERE id = 1`, `INSERT INTO t (note) VALUES (hex(randomblob(999)))`)
    expect(await reads.read(stmt(BY_ID, [1]))).toMatchObject({ values: [[1, 'a', i]] })
    expect(await reads.read(stmt(BY_ID, [4 + i]))).toMatchObject({
      values: [[4 + i, null, expect.any(String)]],
    })
    expect(await reads.read(stmt(BY_ID, [999]))).toMatchObject({ values: [] })
  }
})

it('quick reads - a batch with one lookup runs here, and a skipped script is never run', async () => {
  const reads = new TestReads()
  const state = { ...NEW_SESSION, lastInsertId: 5n, settings: { foreign_keys: 1 } }
  const skipped = { ...stmt('SELECT 1; SELECT 2'), condition: { type: 'or', conds: [] } as const }
  reads.options = { batch: batchRequest({ steps: [skipped], state }).batch }
  expect(await reads.isQuick(skipped.sql)).toBe(false)
  expect(reads.asked).toBe(0)
  reads.options = { batch: batchRequest({ steps: [stmt(BY_ID)], state }).batch }
  expect(await reads.isQuick(stmt(BY_ID, [1]))).toBe(true)
})

it('quick reads - slow reads, and those of several rows, stay with the reader threads', async () => {
  const reads = new TestReads()
  reads.seconds = 0.01
  expect(await reads.isQuick(stmt(BY_ID, [1]))).toBe(false)
  reads.seconds = 0.000_1
  const others = [
    'SELECT id FROM t',
    'SELECT id FROM t WHERE id > 2',
    'SELECT upper(name) FROM t WHERE id = 1',
  ]
  for (const sql of [...others, 'SELECT 1', `${BY_ID}; SELECT 1`]) {
    expect(await reads.isQuick(stmt(sql, [1]))).toBe(false)
  }
  expect(reads.loaded).toBe(0)
})

it('quick reads - a large value is given up, and its text does not qualify again', async () => {
  const reads = new TestReads()
  const byName = 'SELECT id FROM t WHERE name = ?'
  expect(await reads.isQuick(stmt(BY_ID, [1]))).toBe(true)
  expect(await reads.isQuick(stmt(byName, ['c']))).toBe(true)
  expect(await reads.read(stmt(BY_ID, [3]))).toBeUndefined()
  expect(await reads.isQuick(stmt(BY_ID, [1]))).toBe(false)
  expect(await reads.isQuick(stmt(byName, ['c']))).toBe(true)
})

it('quick reads - an error is answered by a reader thread, and changes nothing', async () => {
  const reads = new TestReads()
  expect(await reads.isQuick(stmt(BY_ID, [1]))).toBe(true)
  expect(await reads.read(stmt(BY_ID))).toBeUndefined()
  expect(await reads.read(stmt(BY_ID, [1]))).toBeDefined()
})

it('quick reads - a new schema has to be examined first', async () => {
  const reads = new TestReads()
  expect(await reads.isQuick(stmt(BY_ID, [1]))).toBe(true)
  reads.write('ALTER TABLE t RENAME TO u', 'CREATE VIEW t AS SELECT id, name, upper(note) AS note FROM u')
  expect(await reads.read(stmt(BY_ID, [1]))).toBeUndefined()
  expect(await reads.isQuick(stmt(BY_ID, [1]))).toBe(false)
  reads.write('DROP VIEW t', 'ALTER TABLE u RENAME TO t')
  expect(await reads.isQuick(stmt(`${BY_ID} `, [1]))).toBe(true)
})

it('quick reads - with many reads at once, all go to the reader threads', async () => {
  const reads = new TestReads()
  expect(await reads.isQuick(stmt(BY_ID, [1]))).toBe(true)
  const read = { namespace: NAMESPACE, statements: [stmt(BY_ID, [1])], options: {} }
  const answers = Array.from({ length: 4 }, () => reads.quick.answer(read))
  expect(answers.map((answer) => answer !== undefined)).toEqual([true, true, false, false])
  await new Promise(setImmediate)
  expect(reads.quick.answer(read)).toBeUndefined()
  await new Promise((resolve) => setTimeout(resolve, 150))
  expect(reads.quick.answer(read)).toBeDefined()
})

it("key lookups - are recognized by SQLite's query plan", () => {
  const { engine } = new TestReads()
  const isOne = (sql: string): boolean =>
    isPointRead(engine.query(NAMESPACE, [stmt(`EXPLAIN ${sql}`, [1])])[0])
  expect(isOne(BY_ID)).toBe(true)
  expect(isOne('SELECT * FROM t WHERE name = ? LIMIT 1')).toBe(true)
  expect(isOne('SELECT * FROM t WHERE id = ? AND note > 1')).toBe(true)
  expect(isOne('SELECT * FROM t WHERE note = ?')).toBe(false)
  expect(isOne('SELECT count(*) FROM t WHERE id = ?')).toBe(false)
  expect(isOne('SELECT * FROM t WHERE id = ? AND name LIKE name')).toBe(false)
  expect(isOne('SELECT * FROM t JOIN t AS u ON u.id > t.id WHERE t.id = ?')).toBe(false)
  expect(isOne('DELETE FROM t WHERE id = ?')).toBe(false)
  expect(isOne('SELECT nonsense')).toBe(false)
})
