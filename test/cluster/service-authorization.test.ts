/** The SQL and key-value services as servers get them: they decide from the principal, whatever else a route passes. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { ANONYMOUS, NODE, type Principal, principalOf } from '../../src/api/access/index.ts'
import type { KeyInit, NodeServices } from '../../src/api/index.ts'
import { Counters } from '../../src/base/index.ts'
import { createAuthorizer, type DebrosNode, MemoryDataDir } from '../../src/index.ts'
import { createNode } from '../../src/node/index.ts'
import { bridgeTo } from '../../src/server/workers/bridge/index.ts'
import { servicesOf } from '../../src/server/workers/bridge/services.ts'
import { link } from '../unit/base/link.ts'

const SELECT = 'SELECT text FROM notes ORDER BY id'
const INSERT = "INSERT INTO other VALUES ('x')"
const DENIED = { code: 'NOT_AUTHORIZED', outcome: 'not-applied' }
const KEY = Buffer.from('mine/a')

const authorizer = createAuthorizer(
  JSON.stringify([
    { username: 'writer', password: 'right', perms: ['execute'] },
    { username: '*', perms: ['join'] },
  ]),
)

interface Started {
  readonly node: DebrosNode
  readonly services: NodeServices
}

async function start(joinAddresses: readonly string[]): Promise<Started> {
  let opened = (): NodeServices | undefined => undefined
  const server = (node: typeof opened) => {
    opened = node
    return { url: undefined, start: async () => {}, stop: async () => {} }
  }
  const init = { authorizer, clusterSecret: 'shared by both', joinAddresses, joinIntervalMs: 100 }
  const node = await createNode({ ...init, dataDir: new MemoryDataDir(), servers: [server] })
  return { node, services: opened() as NodeServices }
}

let leader: Started
let follower: Started
let restricted: Principal

async function keyWith(init: KeyInit): Promise<Principal> {
  const { text } = await leader.node.identity.issue(init)
  await follower.node.identity.authenticate({ kind: 'key', text }, '127.0.0.1')
  return await leader.node.identity.authenticate({ kind: 'key', text }, '127.0.0.1')
}

beforeAll(async () => {
  leader = await start([])
  follower = await start([leader.node.raftAddress])
  await vi.waitUntil(() => follower.node.cluster.ready)
  restricted = await keyWith({ rights: ['rows'] })
  await leader.node.database.transaction([
    'CREATE TABLE notes (id INTEGER PRIMARY KEY, owner, text)',
    'CREATE TABLE other (text)',
    { sql: "INSERT INTO notes VALUES (1, ?, 'mine'), (2, 'anna', 'hers')", positional: [restricted.id] },
    "INSERT INTO debros_rules VALUES ('notes', 'read', 'owner = caller()')",
  ])
})
afterAll(() => Promise.all([follower?.node.kill(), leader?.node.kill()]))

const valuesOf = ({ results }) => results[0].values

function inWorker(counters = new Counters()) {
  const bridge = bridgeTo(leader.services)
  const services = servicesOf(link(bridge).remote, bridge.describe(), counters)
  onTestFinished(() => services.lookups?.close())
  return services
}

describe.each([
  ['on the leader', () => leader.services],
  ['forwarded by a follower', () => follower.services],
  ['in an I/O worker', inWorker],
])('services %s', (_, open) => {
  test('a restricted principal sees only its rows, without a caller or with another', async () => {
    const { database } = open()
    for (const level of ['weak', 'linearizable', 'strong'] as const) {
      for (const caller of [undefined, { id: 'anna' }]) {
        const options = { principal: restricted, level, caller }
        expect(valuesOf(await database.query([SELECT], options))).toEqual([['mine']])
        expect(valuesOf(await database.request([SELECT], options))).toEqual([['mine']])
      }
    }
    await expect(database.query([SELECT], { principal: restricted, allRows: true })).rejects.toMatchObject(
      DENIED,
    )
  })

  test('neither a restricted principal nor a reader can write', async () => {
    const { database } = open()
    const reader = await keyWith({ rights: ['read'] })
    await expect(database.execute([INSERT], { principal: reader })).rejects.toMatchObject(DENIED)
    await expect(database.request([INSERT], { principal: reader, mustWrite: true })).rejects.toMatchObject(
      DENIED,
    )
    for (const principal of [reader, restricted])
      expect((await database.request([INSERT], { principal })).results).toMatchObject([{ kind: 'error' }])
    expect(valuesOf(await database.query(['SELECT count(*) FROM other'], { principal: NODE }))).toEqual([[0]])
  })

  test('an unrestricted principal may act for a caller', async () => {
    const options = { principal: await keyWith({ rights: ['read'] }), caller: { id: 'anna' } }
    expect(valuesOf(await open().database.query([SELECT], options))).toEqual([['hers']])
  })

  test('every key needs its rights', async () => {
    const { storage } = open()
    const principal = await keyWith({ rights: ['write'], patterns: { keys: ['mine/*'] } })
    await storage.put(KEY, KEY, { principal })
    const swap = { kind: 'compare-and-swap', key: KEY, expected: { kind: 'absent' }, value: KEY } as const
    for (const call of [
      () => storage.put(Buffer.from('theirs/a'), KEY, { principal }),
      () => storage.get(KEY, { principal }),
      () => storage.exists(KEY, { principal }),
      () => storage.list({ principal }),
      () => storage.changed(KEY, undefined, { principal }),
      () => storage.batch([swap], { principal }),
      () => storage.batch([{ kind: 'increment', key: KEY, by: 1 }], { principal, hidesEntries: true }),
      () => storage.delete(KEY, { principal: ANONYMOUS }),
    ])
      await expect(call(), String(call)).rejects.toMatchObject(DENIED)
    const hidden = await storage.batch([swap], { principal, hidesEntries: true })
    expect(hidden).toEqual({ kind: 'conflict', operation: 0, actual: undefined })
  })
})

test('reads in an I/O worker apply row-level security, also to a query that others have run', async () => {
  const counters = new Counters()
  const added = vi.spyOn(counters, 'add')
  const { database } = inWorker(counters)
  const read = async (principal: Principal) =>
    valuesOf(await database.query(['SELECT text FROM notes WHERE id = 2'], { principal }))
  await vi.waitFor(
    async () => {
      expect(await read(NODE)).toEqual([['hers']])
      expect(added).toHaveBeenCalledWith('http', 'lookups')
    },
    { timeout: 20_000, interval: 5 },
  )
  for (let i = 0; i < 20; i++) expect(await read(restricted)).toEqual([])
  await expect(read(ANONYMOUS)).rejects.toMatchObject(DENIED)
})

test('an I/O worker runs a read-only batch as the main thread does, with row-level security', async () => {
  const counters = new Counters()
  const { batches } = inWorker(counters)
  const step = { sql: 'SELECT text FROM notes WHERE id = ?', positional: [2], named: {} }
  const state = { lastInsertId: 7n, changes: 1n, totalChanges: 2n, settings: { foreign_keys: 1 } }
  const compare = async (changed: object, principal: Principal = NODE) => {
    const batch = { steps: [{ ...step, ...changed }], state }
    const response = await batches.run(batch, { principal })
    expect(response).toEqual(await leader.services.batches.run(batch, { principal }))
    return response.results[0]
  }
  await vi.waitUntil(async () => (await compare({})) && counters.toJSON().http?.lookups > 0, {
    timeout: 20_000,
    interval: 5,
  })
  expect(await compare({})).toMatchObject({ values: [['hers']] })
  expect(await compare({}, restricted)).toMatchObject({ values: [] })
  expect(await compare({ positional: [] })).toMatchObject({ code: 'ARGS_INVALID' })
  expect(await compare({ wantsRows: false })).toMatchObject({ values: [] })
  expect(await compare({ condition: { type: 'or', conds: [] } })).toEqual({ kind: 'skipped' })
  await expect(compare({}, ANONYMOUS)).rejects.toMatchObject(DENIED)
})

test('streamed rows are restricted, too', async () => {
  const parts = await Array.fromAsync(
    leader.services.database.parts(SELECT, undefined, { principal: restricted }),
  )
  expect(parts.flatMap(({ values }) => values)).toEqual([['mine']])
})

test('writes that cannot be restricted are denied to restricted principals', async () => {
  const { queuedWrites, database } = leader.services
  const options = { principal: restricted }
  for (const call of [
    () => queuedWrites.enqueue([INSERT], options),
    () => database.request([INSERT], { ...options, messages: [{ topic: 't', data: KEY }] }),
    () => database.backup(options),
    () => database.load((async function* () {})(), options),
  ])
    await expect(call(), String(call)).rejects.toMatchObject(DENIED)
})

test("only rqlite's API lets a user write who may not read", async () => {
  const principal = principalOf({ username: 'writer', password: 'right' })
  const { database } = leader.services
  const write = ['DELETE FROM other']
  await expect(database.execute(write, { principal })).rejects.toMatchObject(DENIED)
  await database.execute(write, { principal, byPermissions: true })
  await expect(database.query([SELECT], { principal, byPermissions: true })).rejects.toMatchObject(DENIED)
})

test.each([undefined, {}])('a call with the options %j is denied', async (options) => {
  const { database, storage, queuedWrites } = leader.services
  const source = (async function* () {})()
  for (const call of [
    ...['execute', 'query', 'request', 'parse'].map((name) => () => database[name]([SELECT], options)),
    ...['load', 'examine', 'boot'].map((name) => () => database[name](source, options)),
    ...['get', 'exists', 'delete', 'watch'].map((name) => () => storage[name](KEY, options)),
    () => Array.fromAsync(database.parts(SELECT, undefined, options)),
    () => database.changes({}, options),
    () => database.live(SELECT, options),
    () => database.backup(options),
    () => database.writeFromDevice({}, options),
    () => queuedWrites.enqueue([INSERT], options),
    () => queuedWrites.flush(options),
    () => storage.list(options),
    () => storage.put(KEY, KEY, options),
    () => storage.changed(KEY, undefined, options),
    () => storage.batch([], options),
    () => inWorker().database.query([SELECT], options),
    () => inWorker().storage.get(KEY, options),
  ])
    await expect(call(), String(call)).rejects.toMatchObject(DENIED)
})

test('the embedded node passes its own principal, unless the call has credentials', async () => {
  const credentials = { username: 'writer', password: 'wrong' }
  const { database } = leader.node
  expect(valuesOf(await database.query([SELECT]))).toEqual([['mine'], ['hers']])
  expect(valuesOf(await database.query([SELECT], { caller: { id: 'anna' } }))).toEqual([['hers']])
  await expect(database.query([SELECT], { credentials })).rejects.toMatchObject(DENIED)
  await expect(follower.node.database.query([SELECT], { credentials })).rejects.toMatchObject(DENIED)
})
