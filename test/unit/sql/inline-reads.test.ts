import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import { NEWEST_LEVEL, silentLogger } from '../../../src/base/index.ts'
import { createSqlMachine } from '../../../src/sql/index.ts'
import { BudgetedReader } from '../../../src/sql/threads/budgeted-reader.ts'
import { SLICE_MS, TURNS_MAX } from '../../../src/sql/threads/inline-reads.ts'
import { ReaderPool } from '../../../src/sql/threads/reader-pool.ts'
import { NAMESPACE, statementsOf } from './support.ts'

/** V8's watchdog uses the real clock, so a busy machine would trigger it. */
const watchdog = vi.hoisted(() => ({ timeout: 100_000 }))
vi.mock('node:vm', async (original) => {
  const vm = await original<typeof import('node:vm')>()
  return {
    ...vm,
    runInNewContext: (code, context, options) => vm.runInNewContext(code, context, options && watchdog),
  }
})

const machine = createSqlMachine({ logger: silentLogger }, { readsInline: true })
const { query } = BudgetedReader.prototype
let index = 0

function write(...sql: string[]) {
  const command = { namespace: NAMESPACE, mode: 'execute', transaction: false, timeMs: 0, seed: 1 }
  return machine.apply([
    {
      index: ++index,
      command: { ...command, featureLevel: NEWEST_LEVEL, statements: statementsOf(sql) },
      wantResults: true,
    },
  ])
}

async function read(sql = 'SELECT v FROM t', options = {}, namespace = NAMESPACE) {
  const [result] = await machine.query(namespace, statementsOf([sql]), options)
  return result.kind === 'rows' ? result.values[0][0] : result.message
}

/** Makes each inline read take this long. */
function watch(ms = 0) {
  const inline = vi.spyOn(BudgetedReader.prototype, 'query').mockImplementation(function (given) {
    vi.advanceTimersByTime(ms)
    return query.call(this, given)
  })
  return { inline, pooled: vi.spyOn(ReaderPool.prototype, 'ask') }
}

beforeAll(async () => {
  vi.useFakeTimers({ toFake: ['performance'] })
  await machine.start()
  await machine.useFeatureLevel(NEWEST_LEVEL)
  await write('CREATE TABLE t (v)', 'INSERT INTO t VALUES (0)')
})
afterEach(() => {
  vi.restoreAllMocks()
  machine.holderOf = undefined
  watchdog.timeout = 100_000
  vi.advanceTimersByTime(60_000)
})
afterAll(async () => {
  vi.useRealTimers()
  await machine.stop()
})

test('short reads see each write, and need no thread', async () => {
  for (let v = 9; v > 0; v--) {
    await write(`UPDATE t SET v = ${v}`)
    expect(await read()).toBe(v)
  }
  expect(machine.hasReaders).toBe(false)
})

test('all namespaces share one slice per turn, and the backlog goes to the pool', async () => {
  const { inline, pooled } = watch(SLICE_MS / 2)
  const reads = Array.from({ length: 50 }, (_, i) => read(`SELECT ${i}`, {}, `n${i}`))
  for (let count = 0; count < 2 * TURNS_MAX; count = inline.mock.calls.length) {
    await new Promise(setImmediate)
    expect(inline.mock.calls.length - count).toBeLessThanOrEqual(2)
  }
  expect(await Promise.all(reads)).toEqual([...reads.keys()])
  expect(pooled).toHaveBeenCalledTimes(50 - 2 * TURNS_MAX)
})

test('a schema that is slow to parse is interrupted, and only its namespace stays in the pool', {
  tags: 'ci',
}, async () => {
  const columns = Array.from({ length: 50 }, (_, i) => `c${i}`)
  await write(
    `CREATE TABLE wide (${columns}, ${columns.flatMap((a) => columns.map((b) => `UNIQUE (${a}, ${b})`))})`,
  )
  const { inline, pooled } = watch()
  watchdog.timeout = 5
  expect(await read()).toBe(1)
  watchdog.timeout = 100_000
  inline.mockClear()
  expect([await read(), await read('SELECT 2', {}, 'other')]).toEqual([1, 2])
  expect([inline.mock.calls.length, pooled.mock.calls.length]).toEqual([1, 2])
  await write('DROP TABLE wide')
})

test('statements that reopen the database go to the pool, as do the reads after an overrun', async () => {
  await read()
  const { inline } = watch(500)
  for (const sql of ['EXPLAIN CREATE TABLE x (a)', 'BEGIN; SELECT 1; COMMIT']) await read(sql)
  expect(inline).not.toHaveBeenCalled()
  expect([await read(), await read(), inline.mock.calls.length]).toEqual([1, 1, 1])
})

test('opening databases gets only a share of the time', async () => {
  const { inline } = watch(40)
  for (let i = 0; i < 20; i++) {
    await write(`CREATE TABLE t${i} (v)`)
    expect(await read()).toBe(1)
  }
  expect(inline).toHaveBeenCalledTimes(8)
})

test('a read that overflows the stack is left to the pool', async () => {
  await write(`CREATE VIEW deep AS SELECT v${' + v'.repeat(600)} FROM t`)
  const { inline, pooled } = watch()
  inline.mockImplementationOnce(function (given) {
    let [frames, results] = [0, undefined]
    const descend = (): void => {
      try {
        descend()
      } catch {
        // The stack is full.
      }
      if (++frames === 300) results = query.call(this, given)
    }
    descend()
    return results
  })
  expect([await read('SELECT * FROM deep'), await read()]).toEqual([601, 1])
  expect(pooled).toHaveBeenCalledTimes(1)
  expect(await read('SELECT * FROM deep')).toBe(601)
  expect(pooled).toHaveBeenCalledTimes(1)
})

test('reads are charged to their tenant', async () => {
  const count = vi.fn()
  machine.holderOf = () => ({ share: 'a', count })
  watch(1)
  await read()
  expect(count.mock.calls).toEqual([['readTimeMs', 1]])
})

test.each([
  ['a restricted caller', 1, { caller: { id: 'ann' } }, false],
  ['a restricted caller under contention', 0, { caller: { id: 'ann' } }, true],
  ['a stranger without rules', 0, { publicCaller: { id: 'ann' } }, false],
])('%s gets %i attempts', async (_, attempts, options, isContended) => {
  machine.holderOf = () => ({ share: 'a', caller: 'ann', isContended: () => isContended })
  const { inline } = watch()
  expect(await read('SELECT 2', options)).toBe(2)
  expect(inline).toHaveBeenCalledTimes(attempts)
})

test('options and limits hold', async () => {
  expect(await read('SELECT unixepoch()', { timeMs: 7_000 })).toBe(7)
  expect(await read('SELECT length(randomblob(100000))', { valueBytesMax: 1_024 })).toBeTypeOf('string')
  await expect(read('SELECT 1', { signal: AbortSignal.abort() })).rejects.toMatchObject({
    code: 'CALL_ABORTED',
  })
  await expect(read('SELECT 1', { deadlineMs: 1 })).rejects.toMatchObject({ code: 'SQL_TIMEOUT' })
})

test('a waiting read is rejected when the machine stops', async () => {
  const rejected = expect(read()).rejects.toMatchObject({ code: 'SQL_NOT_RUNNING' })
  await new Promise(process.nextTick)
  await Promise.all([machine.stop(), rejected])
})
