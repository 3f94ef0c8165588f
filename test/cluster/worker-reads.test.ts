/** The reads of an I/O worker, on real nodes but in this thread, so that its calls to the main thread can be counted. */

import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { ANONYMOUS, NODE, principalOf } from '../../src/api/access/index.ts'
import type { NodeServices } from '../../src/api/index.ts'
import { Counters, callTimeout } from '../../src/base/index.ts'
import { createAuthorizer, MemoryDataDir } from '../../src/index.ts'
import { createNode } from '../../src/node/index.ts'
import { bridgeTo } from '../../src/server/workers/bridge/index.ts'
import { servicesOf } from '../../src/server/workers/bridge/services.ts'
import { ReadRouting } from '../../src/services/sql/read-routing.ts'
import { NEW_SESSION } from '../../src/sql/portable/index.ts'
import { ApplyProgress } from '../../src/sql/threads/apply-progress.ts'
import { link } from '../unit/base/link.ts'
import { ethereumWallet } from '../wallets.ts'

const authorizer = createAuthorizer(
  JSON.stringify([
    { username: 'reader', password: 'right', perms: ['query'] },
    { username: '*', perms: ['join'] },
  ]),
)

async function start(joinAddresses: readonly string[]) {
  let opened = (): NodeServices | undefined => undefined
  const server = (node: typeof opened) => {
    opened = node
    return { url: undefined, start: async () => {}, stop: async () => {} }
  }
  const init = { authorizer, clusterSecret: 'shared by both', joinAddresses, joinIntervalMs: 100 }
  const node = await createNode({ ...init, dataDir: new MemoryDataDir(), servers: [server] })
  return { node, services: opened() as NodeServices }
}

let first: Awaited<ReturnType<typeof start>>
let second: typeof first

beforeAll(async () => {
  first = await start([])
  second = await start([first.node.raftAddress])
})
afterAll(() => Promise.all([second?.node.kill(), first?.node.kill()]))
afterEach(() => void vi.restoreAllMocks())
// Neither a permit nor a budget ends by the clock, however busy the machine is. The nodes' clocks still advance.
beforeEach(() => {
  const now = performance.now.bind(performance)
  const isWorker = () =>
    /bridge\/reads|budgeted-reader|sql\/lookups/.test(new Error().stack?.split('\n', 4)[3] ?? '')
  const slow = () => (isWorker() ? 0 : now())
  Object.defineProperty(performance, 'now', { value: slow, configurable: true })
  return () => void Reflect.deleteProperty(performance, 'now')
})

async function inWorker(namespace: string, { services } = first) {
  const write = (sql: string) => first.node.database.execute([sql], { namespace })
  await write('CREATE TABLE t (v); INSERT INTO t VALUES (0)')
  // A slow read index would send the read to the main thread.
  const readIndex = services.consensus.readIndex.bind(services.consensus)
  vi.spyOn(services.consensus, 'readIndex').mockImplementation((limits, scope) =>
    readIndex({ ...limits, timeoutMs: 60_000 }, scope),
  )
  vi.spyOn(ApplyProgress.prototype, 'find').mockReturnValue(undefined) // as would a slow write
  // Nor does the leader's lease end by the clock.
  const lease = vi.spyOn(services.consensus, 'leaseMs', 'get')
  lease.mockImplementation(() => (services.consensus.inherited ? 1_000 : 0))
  const counters = new Counters()
  const grants = vi.fn()
  const share = services.lookups.share()
  const grant = (request) => grants() ?? share.grant(request)
  vi.spyOn(services.lookups, 'share').mockReturnValue({ ...share, grant })
  const bridge = bridgeTo(services)
  const { database, batches, lookups } = servicesOf(link(bridge).remote, bridge.describe(), counters)
  onTestFinished(() => {
    lookups?.close()
    share.close()
  })
  const query = (sql: string, options = {}) =>
    database.query([sql], { principal: NODE, namespace, level: 'weak', ...options })
  const read = async (options = {}) => (await query('SELECT v FROM t', options)).results[0].values[0][0]
  return { write, query, read, batches, grants, lease, local: () => counters.get('http', 'lookups') }
}

test.each(['none', 'weak'])(
  '%s reads ask the main thread only after a write, and see it',
  { tags: 'ci' },
  async (level) => {
    const { write, read, grants, local } = await inWorker(level)
    for (let v = 1; v <= 5; v++) {
      await write(`UPDATE t SET v = ${v}`)
      for (let i = 0; i < 20; i++) expect(await read({ level })).toBe(v)
    }
    expect(local()).toBe(100)
    expect(grants.mock.calls.length).toBeLessThan(20)
  },
)

test('every linearizable read asks, and those of one turn together', async () => {
  const { read, grants } = await inWorker('linearizable')
  for (let i = 0; i < 5; i++) await Promise.all([1, 2, 3].map(() => read({ level: 'linearizable' })))
  expect(grants).toHaveBeenCalledTimes(5)
})

test('a follower serves weak reads itself', async () => {
  const { read, local } = await inWorker('followed', second)
  expect([await read(), local()]).toEqual([0, 1])
})

test("a follower's worker serves a user only after the leader has", async () => {
  const { query, local } = await inWorker('approved', second)
  const options = { principal: principalOf({ username: 'reader', password: 'right' }), byPermissions: true }
  expect((await query('SELECT v FROM t', options)).servedBy).toBe(first.node.raftAddress)
  await expect.poll(() => query('SELECT v FROM t', options).then(local)).toBe(1)
})

const WALLET = ethereumWallet()

/** A wallet that may read, as the follower knows it. */
async function reader(namespace: string) {
  const { login } = first.node
  await login.grant(WALLET.address, ['read'], { namespace })
  const { nonce } = await login.challenge({}, { namespace })
  const proof = { wallet: WALLET.address, nonce, signature: WALLET.sign(nonce) }
  const { text } = (await login.verify(proof, { namespace })).accessToken
  await second.node.cluster.sync()
  return await second.services.identity.authenticate({ kind: 'token', text }, '127.0.0.1')
}

test.each([
  ['a worker', 'key'],
  ['the main thread', 'key'],
  ['the main thread', 'right'],
])('on a follower, %s rejects a read whose %s was revoked while it caught up', async (thread, what) => {
  const namespace = `ended-${thread.length}-${what}`
  const { query } = await inWorker(namespace, second)
  const { consensus, database, identity } = second.services
  const { id, text } = await first.services.identity.issue({}, { namespace, principal: NODE })
  const principal =
    what === 'key' ? await identity.authenticate({ kind: 'key', text }, '127.0.0.1') : await reader(namespace)
  vi.mocked(consensus.readIndex).mockImplementationOnce(async (...args) => {
    if (what === 'key') await first.services.identity.revoke(id, { namespace, principal: NODE })
    else await first.node.login.grant(WALLET.address, [], { namespace })
    return await consensus.readIndex(...args)
  })
  const read =
    thread === 'a worker'
      ? query('SELECT v FROM t', { principal })
      : database.query(['SELECT v FROM t'], { namespace, principal })
  await expect(read).rejects.toThrow(what === 'key' ? 'revoked' : 'not an owner')
})

/** Runs `step` around the next read that a main thread routes. */
function aroundRead(step) {
  const { read } = ReadRouting.prototype
  vi.spyOn(ReadRouting.prototype, 'read').mockImplementationOnce(function (...args) {
    return step(() => read.apply(this, args))
  })
}

test('a follower does not serve a read whose right was lowered since it was authorized', async () => {
  const namespace = 'lowered'
  await inWorker(namespace, second)
  const principal = await reader(namespace)
  aroundRead((read) => first.node.login.grant(WALLET.address, ['rows'], { namespace }).then(read))
  await expect(
    second.services.database.query(['SELECT v FROM t'], { namespace, principal }),
  ).rejects.toMatchObject({ code: 'NOT_AUTHORIZED', retryable: true })
})

test('a request reads a table that arrives after its first attempt', async () => {
  const { write } = await inWorker('arriving')
  aroundRead((read) => read().finally(() => write('CREATE TABLE late AS SELECT 1')))
  const options = { namespace: 'arriving', principal: NODE, level: 'none' }
  const { results } = await first.services.database.request(['SELECT * FROM late'], options)
  expect(results).toMatchObject([{ values: [[1]] }])
})

test("a request's second attempt has only the rest of its timeout", async () => {
  const { write } = await inWorker('second-attempt')
  aroundRead((read) => read().finally(() => write('CREATE TABLE late AS SELECT 1').then(() => sleep(5))))
  const options = { namespace: 'second-attempt', principal: NODE, level: 'none', timeoutMs: 60_000 }
  await first.services.database.request(['SELECT * FROM late'], options)
  const timeouts = ReadRouting.prototype.read.mock.calls
    .filter(([, { request }]) => request.namespace === options.namespace)
    .map(([, , { timeoutMs }]) => timeoutMs)
  expect(timeouts).toHaveLength(2)
  expect(timeouts[1]).toBeLessThan(timeouts[0])
})

test('a follower that cannot catch up forwards weak reads without trying again for each', {
  tags: 'ci',
}, async () => {
  const share = second.services.lookups.share()
  onTestFinished(() => share.close())
  const probe = Promise.withResolvers<number>()
  const { consensus } = second.services
  vi.spyOn(consensus, 'readIndex')
    .mockRejectedValueOnce(callTimeout(1, 'not-applied'))
    .mockReturnValueOnce(probe.promise)
  const grant = () => share.grant({ level: 'weak', namespace: 'behind', callers: [] })
  expect([await grant(), await grant()]).toEqual([undefined, undefined])
  probe.resolve(1)
  await expect.poll(grant).toBeDefined()
})

test('the main thread serves the reads of a worker that has no reader', async () => {
  const { read, local } = await inWorker('readerless')
  vi.mocked(first.services.lookups.share).mockImplementation(() => {
    throw new Error('out of memory')
  })
  expect([await read(), await read(), local()]).toEqual([0, 0, 0])
})

test("a namespace's own reads do not slow down its limited writes", async () => {
  await inWorker('limited')
  await first.node.namespaces.limit('limited', { writeTimeMs: 100 })
  const share = first.services.lookups.share()
  const noteTrusted = vi.spyOn(first.services.admission, 'noteTrusted')
  const grant = (namespace: string) => share.grant({ level: 'weak', namespace, callers: [undefined] })
  expect(await grant('limited')).toMatchObject({ admitted: ['trusted'] })
  expect(noteTrusted).not.toHaveBeenCalled()
  await grant('unlimited')
  expect(noteTrusted).toHaveBeenCalled()
})

test('a read that starts again in the pool counts once', async () => {
  const { query } = await inWorker('counted')
  const requests = async () => (await first.node.namespaces.show('counted')).usage.requests
  const before = await requests()
  expect((await query('SELECT length(zeroblob(1000000))')).results).toMatchObject([{ values: [[1_000_000]] }])
  expect((await query('SELECT * FROM missing')).results).toMatchObject([{ kind: 'error' }])
  expect(await requests()).toBe(before + 2)
})

test('a new limit and a deletion end a permit', async () => {
  const { query, read } = await inWorker('ending')
  await read()
  await first.node.namespaces.limit('ending', { valueBytes: 65_536 })
  expect((await query('SELECT length(randomblob(100000))')).results).toMatchObject([{ kind: 'error' }])
  await first.node.namespaces.limit('ending', { valueBytes: 1_000_000 })
  await read()
  await first.node.namespaces.delete('ending')
  await expect(read()).rejects.toMatchObject({ code: 'NAMESPACE_DELETED' })
})

test("rqlite's permissions apply", async () => {
  const { read, local } = await inWorker('permissions')
  const as = (password: string) => ({
    byPermissions: true,
    principal: principalOf({ username: 'reader', password }),
  })
  expect(await read(as('right'))).toBe(0)
  for (const options of [as('wrong'), { byPermissions: true, principal: ANONYMOUS }])
    await expect(read(options)).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
  expect(local()).toBe(1)
})

test('restricted callers use the pool while another share is active', { tags: 'ci' }, async () => {
  const { write, read, local } = await inWorker('shares')
  await write("INSERT INTO debros_rules VALUES ('t', 'read', 'true')")
  const restricted = { caller: { id: 'anna' } }
  await vi.waitUntil(async () => (await read(restricted)) === 0 && local() > 0, { timeout: 20_000 })
  const holderOf = first.services.identity.tenants.holderOf
  vi.spyOn(first.services.identity.tenants, 'holderOf').mockImplementation(function (...args) {
    return { ...holderOf.apply(this, args), isContended: () => true }
  })
  expect(await read(restricted)).toBe(0)
  expect(local()).toBe(1)
})

test('a read-only transaction runs here if its batch ends it', async () => {
  const { batches, local } = await inWorker('batches')
  const options = { principal: NODE, namespace: 'batches' }
  const batchOf = (...texts: string[]) => ({
    steps: texts.map((sql) => ({ sql, positional: [], named: {} })),
    state: NEW_SESSION,
  })
  const whole = batchOf('BEGIN TRANSACTION READONLY', 'SELECT v FROM t', 'COMMIT')
  const expected = await first.services.batches.run(whole, options)
  expect(await batches.run(whole, options)).toEqual(expected)
  expect(local()).toBe(1)
  const { transaction } = await batches.run(batchOf('BEGIN', 'SELECT v FROM t'), options)
  expect(transaction).toBeDefined()
  await batches.abandon(transaction, options)
})

test('a worker that ends while it waits for its first version pins none', async () => {
  const share = first.services.lookups.share()
  const granting = share.grant({ level: 'none', callers: [] })
  share.close()
  expect((await granting)?.servedBy).toBeUndefined()
})

test('waiting for a version counts against both time limits of a read', async () => {
  const { query, grants } = await inWorker('waiting')
  const forwarded = vi.spyOn(first.services.database, 'query').mockResolvedValue({ results: [] } as never)
  await query('SELECT 1', { level: 'linearizable', timeoutMs: 900 })
  expect(grants).not.toHaveBeenCalled()
  grants.mockImplementation(async () => {
    const askedMs = performance.now()
    await vi.waitUntil(() => performance.now() > askedMs + 1, { timeout: 20_000 })
  })
  await query('SELECT 1', { level: 'linearizable', timeoutMs: 5_000, linearizableTimeoutMs: 5_000 })
  const { timeoutMs, linearizableTimeoutMs } = forwarded.mock.lastCall[1]
  expect(timeoutMs).toBeLessThan(5_000)
  expect(linearizableTimeoutMs).toBe(timeoutMs)
})

test.each([
  [99, 0],
  [0, 3],
])('with a lease of %i ms, weak reads get no permit, and take %i read indexes', async (leaseMs, indexes) => {
  const { read, grants, lease } = await inWorker(`lease${leaseMs}`)
  lease.mockReturnValue(leaseMs)
  for (let i = 0; i < 3; i++) await read()
  expect(grants).toHaveBeenCalledTimes(3)
  expect(first.services.consensus.readIndex).toHaveBeenCalledTimes(indexes)
})

test('a former leader has no permit for weak reads', async () => {
  const { read, write } = await inWorker('deposed')
  await vi.waitUntil(async () => (await first.node.cluster.status()).members.every(({ voter }) => voter))
  await second.node.cluster.sync()
  await read()
  const expire = vi.spyOn(first.services.lookups, 'expire')
  await first.node.cluster.transferLeadership()
  expect(expire).toHaveBeenCalled()
  await write('UPDATE t SET v = 1')
  expect(await read()).toBe(1)
})
