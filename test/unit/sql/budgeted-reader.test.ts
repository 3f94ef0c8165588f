/** The reader of an I/O worker and the main thread's feed, without the messages between them. */
import { afterAll, expect, it, onTestFinished, vi } from 'vitest'
import { Counters } from '../../../src/base/index.ts'
import { WorkerReads } from '../../../src/server/workers/bridge/reads.ts'
import { PublishedState } from '../../../src/sql/engine/publication.ts'
import { batchRequest, type SqlApplyItem, SqlEngine } from '../../../src/sql/index.ts'
import { FileView } from '../../../src/sql/pages/file-view.ts'
import { Pages } from '../../../src/sql/pages/pages.ts'
import { NEW_SESSION } from '../../../src/sql/portable/index.ts'
import { sqliteCode } from '../../../src/sql/shipped-sqlite.ts'
import { BudgetedReader } from '../../../src/sql/threads/budgeted-reader.ts'
import { FEED, VersionFeed } from '../../../src/sql/threads/version-feed.ts'
import { binary, NAMESPACE, statementsOf } from './support.ts'

const ROWS = 100
const ALL = 'SELECT min(v), max(v) FROM t'
const ENDLESS = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n'

// Only counted work ends a read here, however busy the machine is.
vi.useFakeTimers({ toFake: ['performance'] })
afterAll(() => void vi.useRealTimers())

const readOf = (...sql: string[]) => ({ namespace: NAMESPACE, statements: statementsOf(sql) })

class TwoThreads {
  readonly engine = new SqlEngine({ binary, isShared: true })
  readonly #state = new PublishedState()
  readonly #words = new SharedArrayBuffer(FEED.words * Int32Array.BYTES_PER_ELEMENT)
  readonly feed = new VersionFeed(this.#state, this.#words, () => {})
  readonly init = { sqlite: sqliteCode(), words: this.#words, pageFile: undefined }
  readonly reader = new BudgetedReader(this.init)
  #index = 0

  constructor() {
    this.write('CREATE TABLE t (id INTEGER PRIMARY KEY, v, filling)')
    for (let id = 1; id <= ROWS; id++) this.write(`INSERT INTO t VALUES (${id}, 0, zeroblob(1000))`)
  }

  get pinned(): number[] {
    const inUse = new Set<number>()
    this.feed.addVersions(inUse)
    return [...inUse]
  }

  write(...sql: string[]): void {
    const command: SqlApplyItem['command'] = {
      ...{ namespace: NAMESPACE, mode: 'execute', statements: statementsOf(sql) },
      ...{ transaction: false, timeMs: 0, seed: this.#index },
    }
    const readers = { newest: this.#state.version, inUse: this.pinned }
    this.engine.apply([{ index: ++this.#index, command, wantResults: true }], readers)
    const publication = this.engine.publish()
    if (publication !== undefined) this.feed.publish(publication, this.#state.apply(publication))
  }

  overwrite(): void {
    for (let i = 1; i <= 5; i++) this.write(`UPDATE t SET v = -${i}`)
  }

  values(...sql: string[]) {
    return this.reader.query(readOf(...sql))?.map((result) => result.kind === 'rows' && result.values)
  }

  newest(...sql: string[]) {
    let values: unknown
    this.reader.move(this.feed.next(), () => (values = this.values(...sql)))
    return values
  }
}

it('a version stays as it is until the thread has read it', () => {
  const threads = new TwoThreads()
  for (let round = 1; round < 30; round++) {
    threads.write(`UPDATE t SET v = ${round}`)
    const update = threads.feed.next()
    threads.overwrite() // while the message is on its way
    threads.reader.move(update, () => expect(threads.values(ALL)).toEqual([[[round, round]]]))
  }
  expect(threads.pinned).toEqual([])
})

it('a version is pinned again while it is read again, and expires with the next one', () => {
  const threads = new TwoThreads()
  const { feed, reader } = threads
  const update = feed.next()
  reader.move(update, () => {})
  expect(threads.pinned).toEqual([])
  const values = reader.ifCurrent(update.stamp, () => {
    threads.overwrite()
    return threads.values(ALL)
  })
  expect(values).toEqual([[[0, 0]]])
  expect(threads.pinned).toEqual([])
  expect(reader.ifCurrent(update.stamp, () => 'read')).toBeUndefined()
})

it('runs several statements, joins and counts', () => {
  const join = 'SELECT a.id, b.id FROM t a JOIN t b ON b.id = a.id + 1 ORDER BY a.id LIMIT 1'
  expect(new TwoThreads().newest(join, 'SELECT count(*) FROM t')).toEqual([[[1, 2]], [[ROWS]]])
})

it.each([
  ['instructions', ENDLESS],
  ['a large value', 'SELECT length(randomblob(100000000))'],
  ['a large text', "SELECT printf('%.*c', 1000000, 'x') IS NULL"],
  ['a large aggregate', 'SELECT group_concat(hex(filling)) IS NULL FROM t'],
  ['large results', 'SELECT filling, filling FROM t'],
  ['a large stored value', 'SELECT length(CAST(v AS TEXT)) FROM large'],
  ['an error', 'SELECT * FROM missing'],
  ['a write', 'DELETE FROM t'],
])('gives up on %s, and runs the next read', (_, sql) => {
  const threads = new TwoThreads()
  threads.write('CREATE TABLE large AS SELECT zeroblob(4000000) AS v')
  expect(threads.newest(sql)).toBeUndefined()
  expect(threads.newest(ALL)).toEqual([[[0, 0]]])
})

it('gives up on a large schema', () => {
  const threads = new TwoThreads()
  expect(threads.newest(ALL)).toBeDefined()
  threads.write(`CREATE VIEW large AS SELECT '${'x'.repeat(3_000_000)}'`)
  expect(threads.newest(ALL)).toBeUndefined()
  threads.write('DROP VIEW large')
  expect(threads.newest(ALL)).toBeDefined()
})

it('leaves a namespace to the pool for a while after its pages were on disk', () => {
  const threads = new TwoThreads()
  const isInMemory = vi.spyOn(Pages.prototype, 'isInMemory').mockReturnValue(false)
  onTestFinished(() => isInMemory.mockRestore())
  let attempts = 0
  for (let id = 0; id < 300; id++) {
    const sql = `SELECT v FROM t WHERE id = ${id}`
    if (!threads.reader.accepts(readOf(sql))) continue
    attempts++
    expect(threads.newest(sql)).toBeUndefined()
  }
  expect(attempts).toBe(3)
  expect(threads.reader.accepts({ ...readOf(ALL), namespace: 'other' })).toBe(true)
})

it('asks for a page on disk to be loaded, since the pool may never read it again', () => {
  const threads = new TwoThreads()
  const noteUse = vi.fn()
  const isInMemory = vi.spyOn(Pages.prototype, 'isInMemory').mockImplementation(function () {
    this.disk = { noteUse }
    return false
  })
  onTestFinished(() => isInMemory.mockRestore())
  threads.newest(ALL)
  expect(noteUse).toHaveBeenCalledOnce()
})

it('tries a text less and less often while it fails', () => {
  const threads = new TwoThreads()
  const sql = 'SELECT * FROM later'
  const successes = (reads: number): boolean[] =>
    Array.from({ length: reads }).flatMap(() =>
      threads.reader.accepts(readOf(sql)) ? [threads.newest(sql) !== undefined] : [],
    )
  expect(successes(100).length).toBeLessThan(10)
  threads.write('CREATE TABLE later (v)')
  successes(100)
  expect(successes(3)).toEqual([true, true, true])
})

it('reads nothing after an update has failed halfway', () => {
  const threads = new TwoThreads()
  threads.newest(ALL)
  threads.write('UPDATE t SET v = 1')
  const update = threads.feed.next()
  const apply = vi.spyOn(FileView.prototype, 'apply').mockImplementationOnce(() => {
    throw new RangeError('Array buffer allocation failed')
  })
  onTestFinished(() => apply.mockRestore())
  try {
    threads.reader.move(update, () => {})
  } catch {
    // The worker continues in any case.
  }
  expect(threads.newest(ALL)).toBeUndefined()
  expect(threads.pinned).toEqual([])
})

it("late updates of a stopped engine do not unpin the next engine's version", () => {
  const words = new SharedArrayBuffer(FEED.words * Int32Array.BYTES_PER_ELEMENT)
  const reader = new BudgetedReader({ sqlite: sqliteCode(), words, pageFile: undefined })
  const stopped = new VersionFeed(new PublishedState(), words, () => {})
  const late = [stopped.next(), stopped.next()]
  const feed = new VersionFeed(new PublishedState(), words, () => {})
  feed.next()
  for (const update of late) reader.move(update, () => {})
  const pinned = new Set<number>()
  feed.addVersions(pinned)
  expect(pinned.size).toBe(1)
})

it('gives up on a batch with large results', () => {
  const { feed, reader } = new TwoThreads()
  const batch = (...sql: string[]) =>
    reader.query({
      namespace: NAMESPACE,
      ...batchRequest({ steps: statementsOf(sql), state: NEW_SESSION }),
    })
  reader.move(feed.next(), () => {
    expect(batch('SELECT filling FROM t')).toBeDefined()
    expect(batch('SELECT filling FROM t', 'SELECT filling FROM t')?.length).toBeUndefined()
  })
})

it('uses a speculative read only if the main thread admits it at the same version', async () => {
  const threads = new TwoThreads()
  const query = vi.spyOn(BudgetedReader.prototype, 'query')
  let respond = () => {}
  const call = async (method) => {
    if (method === 'describe') return { init: threads.init, revision: new Int32Array(1) }
    await new Promise((resolve) => setImmediate(() => setImmediate(resolve)))
    return respond()
  }
  const reads = new WorkerReads({ open: async () => ({ call, tell() {} }) }, new Counters())
  onTestFinished(() => {
    reads.close()
    query.mockRestore()
  })
  const grant = (admitted = ['trusted']) => ({ admitted, update: threads.feed.next() })
  const read = async (response = grant) => {
    let early = 0
    query.mockClear()
    respond = () => {
      early = query.mock.calls.length
      return response()
    }
    const { results } = await reads.attempt('linearizable', readOf('SELECT max(v) FROM t'), undefined)
    return { value: results?.[0].values[0][0], early, runs: query.mock.calls.length }
  }
  const afterWrite = () => {
    threads.write('UPDATE t SET v = 7')
    return grant()
  }
  await read()
  await read()
  expect(await read()).toEqual({ value: 0, early: 1, runs: 1 })
  expect(await read(afterWrite)).toEqual({ value: 7, early: 1, runs: 2 })
  for (const rejection of [() => undefined, () => grant([undefined])]) {
    expect(await read()).toEqual({ value: 7, early: 0, runs: 1 })
    expect(await read(rejection)).toEqual({ value: undefined, early: 1, runs: 1 })
  }
})

it('new statistics reach an open reader, also among later writes', () => {
  const threads = new TwoThreads()
  threads.write('CREATE TABLE s (a, b)', 'CREATE INDEX by_a ON s (a)', 'CREATE INDEX by_b ON s (b)')
  threads.write('INSERT INTO s SELECT id, 0 FROM t', 'ANALYZE')
  const plan = () => String(threads.newest('EXPLAIN QUERY PLAN SELECT * FROM s WHERE a = 0 AND b = 0'))
  expect(plan()).toContain('by_a')
  threads.write('UPDATE s SET a = b, b = a', 'ANALYZE')
  threads.overwrite()
  expect(plan()).toContain('by_b')
  threads.write("UPDATE sqlite_stat1 SET stat = iif(idx = 'by_a', '100 1', '100 100') WHERE tbl = 's'")
  expect(plan()).toContain('by_a')
})

it('no function hides that its result exceeds the budget', () => {
  const threads = new TwoThreads()
  const names = threads.engine
    .query(NAMESPACE, statementsOf(['SELECT DISTINCT name FROM pragma_function_list']))[0]
    .values.flat()
  const large = "printf('%.*c', 100000, char(34))"
  const calls = [
    [large],
    [large, large],
    [large, large, large],
    ["'%s%s'", large, large],
    ["printf('%.*c%%F', 131070, 'x')", '0'],
    [large, 'char(34)', "'12'"],
    ['geopoly_regular(0, 0, 1, 3)', large, large],
    [`geopoly_blob('[' || replace(printf('%.*c', 9000, 'x'), 'x', '[1e-9,1e-9],') || '[1e-9,1e-9]]')`],
  ]
  let compared = 0
  for (const sql of names.flatMap((name) => calls.map((list) => `SELECT typeof("${name}"(${list}))`))) {
    const inline = threads.newest(sql)
    if (inline === undefined) continue
    expect(inline, sql).toEqual([threads.engine.query(NAMESPACE, statementsOf([sql]))[0].values])
    compared++
  }
  expect(compared).toBeGreaterThan(100)
})
