/** Databases that are larger than the memory for them. */
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { EngineFailure } from '../../../../src/sql/errors.ts'
import { createSqlMachine, type SqlMachine } from '../../../../src/sql/index.ts'
import { PageStore } from '../../../../src/sql/pages/page-store.ts'
import { SLAB_BYTES, SLAB_SLOTS } from '../../../../src/sql/pages/pages.ts'
import {
  checkpointOf,
  NAMESPACE,
  restoreInto,
  snapshotOf,
  statementsOf,
  stmt,
  TestEngine,
} from '../support.ts'
import { TestDisk } from '../test-disk.ts'

const directory = mkdtempSync(join(tmpdir(), 'debros-cache-'))
afterAll(() => rmSync(directory, { recursive: true }))

/** Adds rows of a page each. */
const fill = (rows: number): string =>
  `INSERT INTO t (x) WITH RECURSIVE r (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM r LIMIT ${rows})
   SELECT hex(randomblob(2000)) FROM r`
const SUM = 'SELECT count(*), sum(unicode(substr(x, 1 + id % 4000, 1))), total(length(x)) FROM t'

function engineOn(disk: TestDisk): TestEngine {
  return new TestEngine({}, { disk: { file: disk, cacheBytes: 1024 * 1024 } })
}

test('an engine with little memory has the same results, snapshots and digests', { tags: 'ci' }, () => {
  const disk = new TestDisk()
  const small = engineOn(disk)
  const large = new TestEngine()
  const both = (...sql: string[]): void => expect(small.execute(...sql)).toEqual(large.execute(...sql))
  both('CREATE TABLE t (id INTEGER PRIMARY KEY, x)', fill(1_000), 'CREATE INDEX i ON t (x)')
  for (let i = 0; i < 50; i++) both(`UPDATE t SET x = hex(randomblob(2000)) WHERE id % 50 = ${i}`)
  expect(disk.writes).toBeGreaterThan(10)
  expect(small.query(SUM)).toEqual(large.query(SUM))
  const before = small.engine.snapshot()
  both('DELETE FROM t WHERE id % 3 = 0', 'VACUUM')
  const state = snapshotOf(large.engine)
  expect(snapshotOf(small.engine).equals(state)).toBe(true)
  before.release()
  restoreInto(small.engine, state)
  expect(small.digest()).toBe(large.digest())
})

test('the cache gives up to half of its memory to the tables of a large file', { tags: 'ci' }, () => {
  const forgetful = Object.assign(new TestDisk(), { write: () => {} })
  const store = new PageStore({ disk: { file: forgetful, cacheBytes: 8 * SLAB_BYTES } })
  const slabsInMemory = (more: number) => {
    for (let i = 0; i < more * SLAB_SLOTS; i++) {
      store.allocate()
      if (i % SLAB_SLOTS === 0) store.versions.close()
    }
    return store.pages.memory.reduce((sum, slab) => sum + (slab?.length ?? 0), 0) / SLAB_BYTES
  }
  expect([slabsInMemory(100), slabsInMemory(200), slabsInMemory(500)]).toEqual([8, 6, 4])
})

test('a full disk - keeps pages in memory, and no checkpoint until there is room', async () => {
  const disk = new TestDisk()
  const engine = engineOn(disk)
  const write = disk.write.bind(disk)
  disk.write = () => {
    throw new EngineFailure('cannot write', { cause: Object.assign(new Error(), { code: 'ENOSPC' }) })
  }
  engine.execute('CREATE TABLE t (id INTEGER PRIMARY KEY, x)')
  engine.execute(fill(1_000))
  const failed = engine.engine.checkpoint()
  await expect(failed.persist()).rejects.toThrow('cannot write')
  failed.release()
  disk.write = write
  engine.execute('UPDATE t SET x = 1 WHERE id = 1')
  const state = await checkpointOf(engine.engine)
  const next = engineOn(disk)
  disk.crash(() => false)
  restoreInto(next.engine, state)
  expect(next.query(SUM)).toEqual(engine.query(SUM))
})

test('any other error of the disk - ends the engine, with the reason', async () => {
  const disk = new TestDisk()
  const engine = engineOn(disk)
  engine.execute('CREATE TABLE t (id INTEGER PRIMARY KEY, x)')
  disk.sync = () => Promise.reject(new Error('input/output error'))
  const failure = { code: 'SQL_ENGINE_FAILED', message: expect.stringContaining('input/output error') }
  await expect(checkpointOf(engine.engine)).rejects.toMatchObject(failure)
  expect(() => engine.execute('SELECT 1')).toThrow(expect.objectContaining(failure))
})

test('a damaged page - is no result', () => {
  const disk = new TestDisk()
  const engine = engineOn(disk)
  engine.execute('CREATE TABLE t (id INTEGER PRIMARY KEY, x)')
  engine.execute(fill(1_000))
  disk.spoil(disk.size)
  const message = expect.stringContaining('the disk returns other bytes than were written to it')
  expect(engine.query(SUM)).toEqual([{ kind: 'error', message }])
  expect(disk.damagedSlot).toBeDefined()
  expect(() => engine.execute('UPDATE t SET x = x || 1')).toThrow(
    expect.objectContaining({
      code: 'SQL_DATABASE_DAMAGED',
      message: expect.stringMatching(/^the database default is damaged on this node: the disk returns/),
    }),
  )
})

test('a checkpoint - has everything, and belongs to its own pages', async () => {
  const disk = new TestDisk()
  const engine = engineOn(disk)
  engine.execute('CREATE TABLE t (id INTEGER PRIMARY KEY, x)', fill(1_000), 'DELETE FROM t WHERE id % 3 = 0')
  const digest = engine.digest()
  const state = await checkpointOf(engine.engine)
  expect(state.length).toBeLessThan(100_000)
  engine.execute(fill(1_000))
  disk.crash(() => true)
  const next = engineOn(disk)
  restoreInto(next.engine, state)
  expect(next.digest()).toBe(digest)
  next.execute(fill(100))
  expect(snapshotOf(next.engine).length).toBeGreaterThan(1_000_000)
  expect(() => restoreInto(engineOn(new TestDisk()).engine, state)).toThrow('the pages is another one')
  expect(() => restoreInto(new TestEngine().engine, state)).toThrow('only its own node can read')
})

test('a checkpoint without any page - is one to start from, too', async () => {
  const disk = new TestDisk()
  const state = await checkpointOf(engineOn(disk).engine)
  disk.crash(() => false)
  const next = engineOn(disk)
  restoreInto(next.engine, state)
  next.execute('CREATE TABLE t (x)')
})

test('threads read what is on disk', { tags: 'ci', timeout: 120_000 }, async () => {
  const machines = [0, 1].map((i) =>
    createSqlMachine({ logger: silentLogger }, i === 0 ? { cache: { directory, bytes: 1 } } : {}),
  )
  const write = async (machine: SqlMachine, index: number, ...sql: string[]) => {
    const command = {
      ...{ namespace: NAMESPACE, mode: 'execute' as const, statements: statementsOf(sql) },
      ...{ transaction: false, timeMs: 0, seed: index },
    }
    await machine.apply([{ index, command, wantResults: false }])
    const [sum] = await machine.query(NAMESPACE, [stmt(SUM)])
    return sum?.kind === 'rows' ? sum.values : sum
  }
  try {
    const sums = machines.map(async (machine) => {
      await machine.start()
      const found = [await write(machine, 1, 'CREATE TABLE t (id INTEGER PRIMARY KEY, x)', fill(5_000))]
      for (let i = 2; i < 5; i++) {
        found.push(await write(machine, i, `UPDATE t SET x = hex(randomblob(2000)) WHERE id % 5 = ${i}`))
      }
      return [...found, await machine.digest()]
    })
    const [small, large] = await Promise.all(sums)
    expect(small).toEqual(large)
  } finally {
    await Promise.all(machines.map((machine) => machine.stop()))
  }
})

test('threads that read a damaged page - send their callers elsewhere, and tell the machine', {
  timeout: 120_000,
}, async () => {
  const machine = createSqlMachine({ logger: silentLogger }, { cache: { directory, bytes: 1 } })
  const failures: Error[] = []
  machine.onFailed = (error) => failures.push(error)
  await machine.start()
  try {
    const statements = statementsOf(['CREATE TABLE t (id INTEGER PRIMARY KEY, x)', fill(5_000)])
    const command = { namespace: NAMESPACE, mode: 'execute' as const, statements, transaction: false }
    await machine.apply([{ index: 1, command: { ...command, timeMs: 0, seed: 1 }, wantResults: false }])
    const path = join(directory, 'pages')
    writeFileSync(path, new Uint8Array(statSync(path).size))
    const damaged = { code: 'SQL_DATABASE_DAMAGED', retryable: true }
    await expect(machine.query(NAMESPACE, [stmt(SUM)])).rejects.toMatchObject(damaged)
    await expect.poll(() => failures, { timeout: 30_000 }).toMatchObject([{ code: 'SQL_DATABASE_DAMAGED' }])
  } finally {
    await machine.stop()
  }
})

test('updates during a checkpoint - survive later checkpoints and a restart', async () => {
  const disk = new TestDisk()
  const engine = new TestEngine({}, { disk: { file: disk, cacheBytes: 64 * SLAB_BYTES } })
  engine.execute('CREATE TABLE t (id INTEGER PRIMARY KEY, x, n DEFAULT 0)')
  engine.execute(fill(100))
  const held = engine.engine.snapshot() // keeps the pages that the update retires
  engine.execute('UPDATE t SET n = n + 1')
  const during = checkpointOf(engine.engine)
  held.release()
  engine.execute('UPDATE t SET n = n + 1')
  await during
  await checkpointOf(engine.engine)
  const state = await checkpointOf(engine.engine)
  const next = engineOn(disk)
  disk.crash(() => false)
  restoreInto(next.engine, state)
  expect(next.rows('SELECT n, count(*) FROM t GROUP BY n')).toEqual([[2, 100]])
})
