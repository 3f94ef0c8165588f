import { MemoryLevel } from 'memory-level'
import { expect, it, onTestFinished, vi } from 'vitest'
import { FIRST_LEVEL, SQLITE_BUILD_LEVEL, silentLogger } from '../../../../src/base/index.ts'
import { encodeCommand, NodeStateMachine } from '../../../../src/cluster/index.ts'
import { createKvMachine } from '../../../../src/kv/index.ts'
import { KV_ENCODINGS } from '../../../../src/kv/leveldb/database.ts'
import type { KvOperation } from '../../../../src/kv/operations/index.ts'
import type { Entry, SnapshotMeta, StateSnapshot } from '../../../../src/raft/index.ts'
import { createNoSqlMachine, createSimSqlMachine } from '../../../sim/cluster/sql-machine.ts'

const key = Uint8Array.of(1)
const stamp = { source: 1, readingMs: 5, seenIndex: 0, seenMs: 0 }

function entry(index: number, data: Uint8Array): Entry {
  return { index, term: 1, kind: 'command', data, config: undefined }
}

function write(index: number, operation: KvOperation): Entry {
  const request = { id: `${index}`.padEnd(16, '.'), since: 0, timeMs: 0 }
  return entry(
    index,
    encodeCommand({ kind: 'kv', request, kv: { namespace: 'default', operations: [operation] }, stamp }),
  )
}

async function started() {
  const database = new MemoryLevel<Uint8Array, Uint8Array>(KV_ENCODINGS)
  const kv = createKvMachine({ database: () => database, logger: silentLogger }, { location: 'memory' })
  await kv.start()
  onTestFinished(() => kv.stop())
  const machine = new NodeStateMachine(
    { kv, sql: createNoSqlMachine(), openSnapshot: () => expect.unreachable('there is no snapshot') },
    { awaited: () => true },
  )
  return { kv, machine }
}

it('state as a whole - nothing is applied while somebody looks at it', async () => {
  const { kv, machine } = await started()
  const apply = (...entries: Entry[]) =>
    new Promise<void>((resolve) => machine.apply(entries, () => resolve()))
  const first = apply(write(1, { kind: 'increment', key, by: 1 }))
  let second: Promise<void> | undefined
  const seen = await machine.withApplyPaused(async (index) => {
    second = apply(write(2, { kind: 'increment', key, by: 1 }))
    // Time enough for it, if it did not wait.
    for (let i = 0; i < 20; i++) await new Promise((resolve) => setImmediate(resolve))
    return [index, kv.appliedIndex]
  })
  expect(seen).toEqual([1, 1])
  await Promise.all([first, second])
  expect(kv.appliedIndex).toBe(2)
})

it('state as a whole - an entry that arrives during two overlapping pauses is applied after them', async () => {
  const { kv, machine } = await started()
  const release = Promise.withResolvers<void>()
  const first = machine.withApplyPaused(() => release.promise)
  const second = machine.withApplyPaused(async (index) => index)
  const applied = new Promise((resolve) =>
    machine.apply([write(1, { kind: 'increment', key, by: 1 })], resolve),
  )
  release.resolve()
  await Promise.all([first, applied])
  expect([await second, kv.appliedIndex]).toEqual([0, 1])
})

it('key-value commands - each gets its own result, even next to one that expires keys', async () => {
  const { machine } = await started()
  const entries = [
    write(1, { kind: 'increment', key, by: 7 }),
    entry(2, encodeCommand({ kind: 'kv-expiry', stamp })),
    write(3, { kind: 'increment', key, by: 1 }),
    write(4, { kind: 'increment', key, by: 1 }),
  ]
  const results = await new Promise((resolve) =>
    machine.apply(entries, (_error, results) => resolve(results)),
  )
  expect(results).toMatchObject([
    { outcome: { index: 1, result: { counts: [7] } } },
    { kind: 'kv-expiry' },
    { outcome: { index: 3, result: { counts: [8] } } },
    { outcome: { index: 4, result: { counts: [9] } } },
  ])
})

/** A replica in memory, which can start from what another one stored. */
async function replica(stored?: { readonly index: number; readonly chunks: readonly Uint8Array[] }) {
  const database = new MemoryLevel<Uint8Array, Uint8Array>(KV_ENCODINGS)
  const kv = createKvMachine({ database: () => database, logger: silentLogger }, { location: 'memory' })
  const sql = createSimSqlMachine(() => 0)
  await Promise.all([kv.start(), sql.start()])
  onTestFinished(() => kv.stop())
  const chunks = async function* () {
    yield* stored?.chunks ?? []
  }
  const machine = new NodeStateMachine(
    { kv, sql, openSnapshot: async () => ({ chunks }) },
    { awaited: () => true },
  )
  const { resolve, promise } = Promise.withResolvers<unknown>()
  if (stored === undefined) resolve(undefined)
  else machine.restore({ index: stored.index, term: 1 } as SnapshotMeta, resolve)
  expect(await promise).toBeUndefined()
  return {
    apply: (...entries: Entry[]) =>
      new Promise<readonly unknown[]>((resolve, reject) =>
        machine.apply(entries, (error, results) => (error ? reject(error) : resolve(results))),
      ),
    machine,
    kv,
    sql,
    digest: () => sql.digest(),
    snapshot: async (index: number) => {
      const snapshot = await new Promise<StateSnapshot>((resolve, reject) =>
        machine.snapshot(true, (error, made) => (error ? reject(error) : resolve(made))),
      )
      return { index, chunks: await Array.fromAsync(snapshot.chunks()) }
    },
  }
}

it('the databases - change to another SQLite right after the entry that says so, also from a snapshot', async () => {
  const write = (index: number, ...statements: string[]): Entry => {
    const request = { id: `${index}`.padEnd(16, '.'), since: 0, timeMs: 0 }
    const sql = {
      ...({ namespace: 'default', mode: 'execute', transaction: false, timeMs: 0, seed: index } as const),
      // As if proposed before the change, by a leader that had not applied it.
      ...{
        featureLevel: FIRST_LEVEL + 1,
        statements: statements.map((sql) => ({ sql, positional: [], named: {} })),
      },
    }
    return entry(index, encodeCommand({ kind: 'sql', request, sql }))
  }
  const create = 'CREATE VIRTUAL TABLE docs USING fts5 (x)'
  const raise = entry(3, encodeCommand({ kind: 'rules-raised', featureLevel: SQLITE_BUILD_LEVEL }))
  const done = (kind: string) => ({ outcome: { result: [{ kind }] } })

  const first = await replica()
  expect(await first.apply(write(1, 'CREATE TABLE t (x)'), write(2, create))).toMatchObject([
    done('write'),
    done('error'),
  ])
  const before = await replica(await first.snapshot(2))
  const batch = [raise, write(4, create), write(5, "INSERT INTO docs VALUES ('a quick fox')")]
  const results = [{ kind: 'level' }, done('write'), done('write')]
  expect(await first.apply(...batch)).toMatchObject(results)
  expect(await before.apply(...batch)).toMatchObject(results)
  const after = await replica(await first.snapshot(5))
  const last = write(6, "INSERT INTO docs SELECT x || ' again' FROM docs WHERE docs MATCH 'fox'")
  for (const each of [first, before, after]) expect(await each.apply(last)).toMatchObject([done('write')])
  expect(new Set(await Promise.all([first, before, after].map((each) => each.digest()))).size).toBe(1)
})

it.each([
  ['without', encodeCommand({ kind: 'kv-expiry', stamp }), 0],
  ['with', write(1, { kind: 'increment', key, by: 1 }).data, 1],
])('snapshots - remember that a cluster is %s requests', async (_, data, last) => {
  const { kv, machine } = await started()
  await new Promise((resolve) => machine.apply([entry(1, data)], resolve))
  const snapshot = await new Promise<StateSnapshot>((resolve) =>
    machine.snapshot(true, (_, one) => resolve(one)),
  )
  const restarted = new NodeStateMachine(
    { kv, sql: createNoSqlMachine(), openSnapshot: async () => snapshot },
    { awaited: () => true },
  )
  const error = await new Promise((resolve) => restarted.restore({ index: 1 } as SnapshotMeta, resolve))
  snapshot.release()
  expect([error, restarted.requests.last]).toEqual([undefined, last])
})

it('a snapshot that skips a digest entry ends the wait for that digest', async () => {
  const stored = await (await replica()).snapshot(3)
  const { machine } = await replica(stored)
  const digestAt = (index) => machine.digests.at(index, AbortSignal.timeout(30_000)).catch(({ code }) => code)
  const waiting = digestAt(5)
  await new Promise((resolve) => machine.restore({ index: 6, term: 1 }, resolve))
  expect(await Promise.all([waiting, digestAt(6)])).toEqual(['DIGEST_UNAVAILABLE', 'DIGEST_UNAVAILABLE'])
})

it('a lost key-value store - rejects a snapshot from before its index, and says which it needs', async () => {
  const leader = await replica()
  await leader.apply(write(1, { kind: 'increment', key, by: 1 }))
  const { apply, machine, kv, sql } = await replica(await leader.snapshot(1))
  const restore = () => new Promise((resolve) => machine.restore({ index: 1, term: 1 }, resolve))
  await apply(write(2, { kind: 'increment', key, by: 1 }))
  expect(machine.replaceableFrom).toBe(0)
  machine.kvLost()
  vi.spyOn(sql, 'restore')
  expect(machine.isReplaceable(await restore())).toBe(true)
  expect([machine.replaceableFrom, kv.appliedIndex]).toEqual([2, 2])
  expect(sql.restore).not.toHaveBeenCalled()
})

it('state as a whole - is not backed up after a failed restore, until one has succeeded', async () => {
  const { apply, machine, sql } = await replica(await (await replica()).snapshot(0))
  const restore = () => new Promise((resolve) => machine.restore({ index: 0, term: 1 }, resolve))
  await apply(write(1, { kind: 'increment', key, by: 1 }))
  vi.spyOn(sql, 'restore').mockRejectedValueOnce(new Error('corrupt'))
  await restore()
  await expect(machine.withApplyPaused(async (index) => index)).rejects.toThrow('corrupt')
  expect(await restore()).toBeUndefined()
  expect(await machine.withApplyPaused(async (index) => index)).toBe(0)
})

it('a failure of the databases - is reported once the key-value store has ended its part of the batch', async () => {
  const { apply, kv, sql } = await replica()
  const rebuild = Promise.withResolvers()
  vi.spyOn(kv, 'apply').mockReturnValue(rebuild.promise)
  vi.spyOn(sql, 'apply').mockRejectedValue(new Error('corrupt'))
  const request = { id: 'sql'.padEnd(16, '.'), since: 0, timeMs: 0 }
  const statements = [{ sql: 'CREATE TABLE t (x)', positional: [], named: {} }]
  const command = {
    namespace: 'default',
    mode: 'execute',
    transaction: false,
    timeMs: 0,
    seed: 1,
    statements,
  }
  const failed = vi.fn()
  const applying = apply(
    write(1, { kind: 'increment', key, by: 1 }),
    entry(2, encodeCommand({ kind: 'sql', request, sql: { ...command, featureLevel: FIRST_LEVEL } })),
  ).catch(failed)
  await new Promise((resolve) => setImmediate(resolve))
  expect(sql.apply).toHaveBeenCalled()
  expect(failed).not.toHaveBeenCalled()
  rebuild.resolve([])
  await applying
  expect(failed).toHaveBeenCalledWith(new Error('corrupt'))
})

it.each(['sql', 'kv'])('a snapshot that fails in %s - releases its other part', async (failing) => {
  const parts = await replica()
  const release = vi.fn()
  vi.spyOn(parts[failing], 'snapshot').mockRejectedValue(new Error('corrupt'))
  vi.spyOn(parts[failing === 'sql' ? 'kv' : 'sql'], 'snapshot').mockResolvedValue({ release })
  await expect(parts.snapshot(0)).rejects.toThrow('corrupt')
  expect(release).toHaveBeenCalledOnce()
})
