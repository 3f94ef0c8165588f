/** Results of any size, read at the pace of the one who wants them. */
import { afterEach, expect, test } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import { createSqlMachine, type SqlMachine } from '../../../src/sql/index.ts'
import { ReadEngine } from '../../../src/sql/threads/reader-host.ts'
import type { SqlMachineInit } from '../../../src/sql/threads/sql-machine.ts'
import { steppingClock } from '../../clocks.ts'
import { binary, NAMESPACE, statementsOf, stmt } from './support.ts'

const machines: SqlMachine[] = []
afterEach(async () => {
  await Promise.all(machines.splice(0).map((machine) => machine.stop()))
})

async function started(init: SqlMachineInit = {}): Promise<SqlMachine> {
  const machine = createSqlMachine({ logger: silentLogger }, init)
  machines.push(machine)
  await machine.start()
  await write(machine, 1, 'CREATE TABLE t (x)')
  return machine
}

const write = (machine: SqlMachine, index: number, ...sql: string[]) => {
  const command = {
    ...{ namespace: NAMESPACE, mode: 'request' as const, statements: statementsOf(sql) },
    ...{ transaction: false, timeMs: 0, seed: index },
  }
  return machine.apply([{ index, command, wantResults: true }])
}

const numbers = (count: number, value = 'x'): string =>
  `WITH RECURSIVE r (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM r LIMIT ${count}) SELECT ${value} AS v FROM r`

const count = async (machine: SqlMachine) =>
  (await machine.query(NAMESPACE, [stmt('SELECT count(*) FROM t')]))[0]

/** A large result of which only the first part was read. */
async function begun(machine: SqlMachine, sql = numbers(1_000_000)) {
  const rows = machine.stream(NAMESPACE, stmt(sql))[Symbol.asyncIterator]()
  const first = await rows.next()
  return { first, rows }
}

test('a result has any size', { tags: 'ci', timeout: 60_000 }, async () => {
  const machine = await started()
  const sql = numbers(300, 'zeroblob(1000000)')
  let read = 0
  for await (const { columns, values } of machine.stream(NAMESPACE, stmt(sql))) {
    expect(columns).toEqual(['v'])
    expect(values.length).toBe(1)
    read += values.length
  }
  expect(read).toBe(300)
  await expect(machine.query(NAMESPACE, [stmt(sql)])).resolves.toMatchObject([{ kind: 'error' }])
})

test('every row comes once, in order, with the columns even if there is none', { tags: 'ci' }, async () => {
  const machine = await started()
  const read = async (sql: string) => {
    const parts = []
    for await (const part of machine.stream(NAMESPACE, stmt(sql))) parts.push(part)
    return parts
  }
  const parts = await read(numbers(100_000))
  expect(parts.length).toBeGreaterThan(3)
  expect(parts.flatMap(({ values }) => values.map(([x]) => x))).toEqual(
    Array.from({ length: 100_000 }, (_, i) => i + 1),
  )
  expect(await read('SELECT x FROM t')).toEqual([{ columns: ['x'], types: [''], values: [] }])
})

test('a statement that fails after some rows says why', async () => {
  const machine = await started()
  const { first, rows } = await begun(machine, numbers(30_000, "CASE x WHEN 29999 THEN json('?') ELSE x END"))
  expect(first.value?.values.length).toBeGreaterThan(1_000)
  const rest = async () => {
    while ((await rows.next()).done !== true);
  }
  await expect(rest()).rejects.toMatchObject({ code: 'SQL_FAILED', message: 'malformed JSON' })
  expect(await count(machine)).toMatchObject({ values: [[0]] })
})

test('a slow reader holds up nobody else, and sees the database as it was', {
  tags: 'ci',
  timeout: 60_000,
}, async () => {
  const machine = await started({ reads: { readersMax: 1 } })
  await write(machine, 2, `INSERT INTO t ${numbers(100_000)}`)
  const slow = await Promise.all([1, 2, 3].map(() => begun(machine, 'SELECT x FROM t')))
  for (let i = 3; i < 10; i++) {
    await write(machine, i, 'DELETE FROM t WHERE x % 9 = 0 OR x > 99000', 'INSERT INTO t VALUES (7)')
    expect(await count(machine)).toMatchObject({ kind: 'rows' })
  }
  for (const { first, rows } of slow) {
    let sum = 0
    for (let next = first; next.done !== true; next = await rows.next()) {
      for (const [x] of next.value.values) sum += Number(x)
    }
    expect(sum).toBe((100_000 * 100_001) / 2)
  }
})

test('the time for which rows wait for their reader does not count', () => {
  const pass = steppingClock()
  const engine = new ReadEngine(binary, { timeBudgetMs: 1_000 })
  let parts = 0
  const handOver = () => {
    if (parts++ < 2) pass(1_010)
  }
  const [last] = engine.stream(NAMESPACE, [stmt(numbers(50_000))], { runMs: 1_000, handOver })
  expect(parts).toBeGreaterThan(2)
  expect(last).toMatchObject({ kind: 'rows' })
})

test('the time limit of a read ends one that finds no rows', async () => {
  const machine = await started({ reads: { readersMax: 1, readTimeoutMs: 300 } })
  const endless =
    'WITH RECURSIVE r (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM r) SELECT x FROM r WHERE x < 0'
  await expect(begun(machine, endless)).rejects.toMatchObject({ code: 'SQL_READ_TIMEOUT' })
  const given = machine.stream(NAMESPACE, stmt(endless), { runMs: 50 })[Symbol.asyncIterator]()
  await expect(given.next()).rejects.toMatchObject({ code: 'SQL_FAILED', message: 'query timeout' })
})

test('too many large results are refused, until one is given up', {
  tags: 'ci',
  timeout: 60_000,
}, async () => {
  const machine = await started({ reads: { streamsMax: 2 } })
  const open = []
  for (let i = 0; i < 2; i++) open.push(await begun(machine))
  const busy = { code: 'SQL_BUSY', retryable: true }
  await expect(begun(machine)).rejects.toMatchObject(busy)
  expect(await count(machine)).toMatchObject({ values: [[0]] })
  const small = machine.stream(NAMESPACE, stmt('SELECT 1'))[Symbol.asyncIterator]()
  expect(await small.next()).toMatchObject({ value: { values: [[1]] } })
  await open[0]?.rows.return?.()
  await expect.poll(() => begun(machine).catch(({ code }) => code)).not.toBe('SQL_BUSY')
})

test('a signal ends a stream whose reader waits', async () => {
  const machine = await started()
  const left = new AbortController()
  const rows = machine.stream(NAMESPACE, stmt(numbers(1_000_000)), { signal: left.signal })
  const read = async () => {
    for await (const _ of rows) left.abort()
  }
  await expect(read()).rejects.toMatchObject({ code: 'CALL_ABORTED' })
})

test('a machine that stops ends the streams', async () => {
  const machine = await started()
  const { rows } = await begun(machine)
  const rest = async () => {
    while ((await rows.next()).done !== true);
  }
  await Promise.all([expect(rest()).rejects.toMatchObject({ code: 'SQL_NOT_RUNNING' }), machine.stop()])
})
