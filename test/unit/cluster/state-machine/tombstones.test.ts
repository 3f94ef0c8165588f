/** The same log of deletions must give the same state, however a replica comes by it. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { SYSTEM_NAMESPACE, silentLogger, TENANT_LEVEL } from '../../../../src/base/index.ts'
import { type Command, encodeCommand, findKvOrigin, NodeStateMachine } from '../../../../src/cluster/index.ts'
import { createKvMachine, type KvMachine, PURGING } from '../../../../src/kv/index.ts'
import { MemoryKvDatabase } from '../../../../src/kv/leveldb/database.ts'
import { EMPTY_CONFIG } from '../../../../src/raft/core/config.ts'
import { type Entry, promised, type StateSnapshot } from '../../../../src/raft/index.ts'
import { NamespaceAction } from '../../../../src/wire/index.ts'
import { createSimSqlMachine } from '../../../sim/cluster/sql-machine.ts'

const log: Entry[] = []
const stamp = () => ({ source: 1, readingMs: 10 * log.length, seenIndex: 0, seenMs: 0 })
const request = () => ({ id: `${log.length}`.padEnd(16, '.'), since: 0, timeMs: 0 })
const add = (command: Command): number =>
  log.push({
    index: log.length + 1,
    term: 1,
    kind: 'command',
    data: encodeCommand(command),
    config: undefined,
  })

function sql(namespace: string, text: string): Command {
  const statements = [{ sql: text, positional: [], named: {} }]
  const command = { namespace, mode: 'execute', transaction: false, statements, timeMs: 1, seed: 1 } as const
  return { kind: 'sql', request: request(), sql: { ...command, featureLevel: TENANT_LEVEL } }
}

function put(namespace: string, count: number): number {
  const operations = Array.from({ length: count }, (_, i) => ({
    kind: 'put' as const,
    key: Buffer.from(`${log.length} ${i}`),
    value: Buffer.from('value'),
  }))
  return add({ kind: 'kv', request: request(), kv: { namespace, operations } })
}

function change(action: NamespaceAction, seen: number): number {
  const entry = encodeCommand(sql(SYSTEM_NAMESPACE, 'SELECT 1'))
  return add({ kind: 'namespace', change: { namespace: 'shop', action, seen }, entry, stamp: stamp() })
}
const expire = () => add({ kind: 'kv-expiry', stamp: stamp() })

add({ kind: 'rules-raised', featureLevel: TENANT_LEVEL })
add(sql('shop', 'CREATE TABLE old (a)'))
put('shop', 700)
put('shop2', 1)
const append = {
  kind: 'append',
  stream: 't',
  data: Buffer.from('a'),
  orKeep: { count: 600, bytes: 1e6 },
} as const
add({
  kind: 'streams',
  request: request(),
  streams: { namespace: 'shop', operations: Array(600).fill(append) },
  stamp: stamp(),
})
const deleted = change(NamespaceAction.DELETE, 0)
const firstStep = expire()
const purged = Array.from({ length: 8 }, expire).at(-1)!
const late = [put('shop', 1), add(sql('shop', 'CREATE TABLE late (a)'))]
change(NamespaceAction.REOPEN, deleted)
put('shop', 2)
change(NamespaceAction.DELETE, 0) // a late retry
expire()
change(NamespaceAction.ERASE, 0)

async function startedKv() {
  const database = new MemoryKvDatabase()
  const kv = createKvMachine({ database: () => database, logger: silentLogger }, { location: 'memory' })
  await kv.start()
  onTestFinished(() => kv.stop())
  return kv
}

async function replica(kv: KvMachine, snapshot?: StateSnapshot) {
  const sql = createSimSqlMachine(() => 0)
  await sql.start()
  onTestFinished(() => sql.died())
  const changed: string[] = []
  const onSystemApplied = vi.fn()
  const machine = new NodeStateMachine(
    { kv, sql, openSnapshot: async () => snapshot! },
    { awaited: () => true, onSystemApplied, onTombstoneChanged: (namespace) => changed.push(namespace) },
  )
  return {
    machine,
    changed,
    onSystemApplied,
    sql,
    apply: (after: number, through = log.length) =>
      promised<readonly unknown[]>((done) => machine.apply(log.slice(after, through), done)),
    digests: async () => [await sql.digest(), (await kv.digest()).digest],
  }
}

const count = async (kv: KvMachine, namespace: string) =>
  (await kv.list(namespace, { limit: 10_000 })).entries.length

test('a deletion - purges in bounded steps, rejects late writes, and is not repeated by a retry', async () => {
  const kv = await startedKv()
  const { apply, sql } = await replica(kv)
  await apply(0, firstStep)
  expect([await count(kv, 'shop'), await count(kv, PURGING)]).toEqual([700 - 512, 1])
  await apply(firstStep, purged)
  expect([await count(kv, 'shop'), await count(kv, PURGING), kv.streams.size()]).toEqual([0, 0, 0])
  expect((await apply(purged)).slice(0, late.length)).toEqual(late.map(() => ({ kind: 'deleted' })))
  expect([await count(kv, 'shop'), await count(kv, 'shop2')]).toEqual([2, 1])
  expect((await sql.stats()).namespaces.map(({ name }) => name)).not.toContain('shop')
})

test('a deletion - has the same effect after a snapshot, a restart and a repair', async () => {
  const kv = await startedKv()
  const first = await replica(kv)
  for (let index = 0; index < firstStep; index++) await first.apply(index, index + 1)
  const taken = await promised<StateSnapshot>((done) => first.machine.snapshot(true, done))
  const chunks = await Array.fromAsync(taken.chunks())
  taken.release()
  const stored = {
    ...taken,
    chunks: async function* () {
      yield* chunks
    },
  }
  await first.apply(firstStep)
  const expected = await first.digests()

  const snapshot = { index: firstStep, term: 1, configIndex: 1, config: EMPTY_CONFIG }
  // The second store is ahead of the log that is replayed.
  for (const store of [await startedKv(), kv]) {
    const other = await replica(store, stored)
    await promised((done) => other.machine.restore(snapshot, done))
    expect(other.changed).toEqual(['shop']) // so that the node drops the owner and grants that it knew
    await other.apply(firstStep)
    expect(await other.digests()).toEqual(expected)
  }

  const driver = { role: 'follower', log: () => ({ snapshot, entries: log.slice(firstStep) }) } as never
  const origin = await findKvOrigin({
    driver,
    openSnapshot: async () => stored,
    messages: first.machine.messages,
  })
  const repaired = await startedKv()
  await repaired.restore(origin.snapshot!.chunks, origin.snapshot!.appliedIndex)
  await repaired.apply([...origin.items(log.length)])
  expect((await repaired.digest()).digest).toBe(expected[1])
})

test('a retried write to _system - does not announce its rows again, which a deletion may have removed', async () => {
  const { machine, onSystemApplied } = await replica(await startedKv())
  const data = encodeCommand(sql(SYSTEM_NAMESPACE, 'SELECT 1'))
  const entries = [log[0]!, { ...log[0]!, index: 2, data }, { ...log[0]!, index: 3, data }]
  await promised((done) => machine.apply(entries, done))
  expect(onSystemApplied).toHaveBeenCalledOnce()
})
