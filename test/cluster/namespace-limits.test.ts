import { beforeAll, expect, test, vi } from 'vitest'
import { NEWEST_LEVEL } from '../../src/base/index.ts'
import { diagnose } from '../../src/cluster/doctor/index.ts'
import { createNode, type DebrosNode, MemoryDataDir } from '../../src/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { followRemedy } from '../operations/remedies.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { ethereumWallet } from '../wallets.ts'
import { forServers, responseOf } from './for-servers.ts'
import { startGateway } from './gateway.ts'
import { level } from './older-level.ts'
import { PATIENT_CATCH_UP, STOPPED_CLOCK } from './timing.ts'

vi.mock('../../src/base/feature-levels.ts', async (original) =>
  (await import('./older-level.ts')).levelsMock(await original()),
)
vi.mock('../../src/cluster/upgrade/feature-level.ts', async (original) =>
  (await import('./older-level.ts')).featureLevelMock(await original()),
)

let cluster: TestCluster
const node = (position = 0) => cluster.nodes[position]!.node

beforeAll(async () => {
  cluster = await startCluster({
    requireWalletGrant: false,
    timing: { ...PATIENT_CATCH_UP, ...STOPPED_CLOCK },
    nodes: 2,
  })
  return () => cluster.close()
})

const RULED = ['CREATE TABLE notes (x)', "INSERT INTO debros_rules VALUES ('notes', 'read', 'true')"]
const BYTES = Uint8Array.of(1)
const DENIED = { code: 'NOT_AUTHORIZED' }
const device = 'd'.repeat(32)

async function callerWith(text: string, namespace: string, at = node(1)) {
  return { namespace, principal: await at.identity.authenticate({ kind: 'key', text }, '127.0.0.1') }
}

async function keyOf(namespace: string, rights, options = {}) {
  return await callerWith(
    (await node().identity.issue({ rights }, { ...options, namespace })).text,
    namespace,
  )
}

async function claim(namespace: string, at: DebrosNode) {
  const gateway = await startGateway(() => at, { requireAuth: true })
  const { address: wallet, sign } = ethereumWallet()
  const { nonce } = (await gateway.ask('POST', '/v1/auth/challenge', { body: { wallet, namespace } })).json
  const body = { wallet, namespace, nonce, signature: sign(nonce) }
  return await callerWith(
    (await gateway.ask('POST', '/v1/auth/verify', { body })).json.api_key,
    namespace,
    at,
  )
}

test('limits - can return to their defaults', async () => {
  const defaults = await node().namespaces.limit('reset', {})
  await node().namespaces.limit('reset', { storedBytes: 2 ** 20, callerReadTimeMs: null })
  expect(
    await node(1).namespaces.limit('reset', { storedBytes: 'default', callerReadTimeMs: 'default' }),
  ).toEqual(defaults)
})

test('limits - are replicated, can be removed, and are in the audit log', async () => {
  await node(1).namespaces.limit('shop', { storedBytes: 2 ** 20, callerReadTimeMs: null, readTimeMs: 5 })
  const limits = await node().namespaces.limit('shop', { readTimeMs: null })
  expect(limits).toEqual({
    storedBytes: 2 ** 20,
    callerWriteTimeMs: 100,
    callerValueBytes: 16 * 2 ** 20,
    callerWrittenBytesPerDay: 2 ** 30,
    callerRequestsPerSecond: 1_000,
  })
  expect(await node(1).namespaces.show('shop')).toMatchObject({
    name: 'shop',
    isClaimedByLogin: false,
    limits,
  })
  expect((await node().identity.auditLog({ namespace: 'shop' })).map(({ about }) => about)).toEqual([
    '--read-time none',
    '--read-time 5ms --storage 1MiB --caller-read-time none',
  ])
  await expect(node().namespaces.show('misspelt')).rejects.toMatchObject({ code: 'NAMESPACE_NOT_FOUND' })
})

test.each([
  ['shop', { storage: 1 }],
  ['shop', { storedBytes: 0 }],
  ['shop', { storedBytes: -1 }],
  ['shop', { storedBytes: 0.5 }],
  ['shop', { storedBytes: Number.NaN }],
  ['shop', { storedBytes: '1' }],
  ['shop', null],
  ['_wallets', { writeTimeMs: 1 }],
])('limits - of %s cannot be %o', async (name, changes) => {
  await expect(node().namespaces.limit(name, changes as never)).rejects.toMatchObject({
    code: 'REQUEST_INVALID',
  })
})

test('limits - an administrator changes only those for callers, in its own namespace', async () => {
  const { namespaces } = node(1)
  const admin = await keyOf('team', ['admin'])
  expect(await namespaces.limit('team', { callerWriteTimeMs: 900 }, admin)).toMatchObject({
    callerWriteTimeMs: 900,
  })
  expect((await namespaces.list(admin)).map(({ name }) => name)).toEqual(['team'])
  await expect(namespaces.limit('team', { storedBytes: null }, admin)).rejects.toMatchObject(DENIED)
  await expect(namespaces.limit('shop', { callerWriteTimeMs: 1 }, admin)).rejects.toMatchObject(DENIED)
  await expect(namespaces.show('_wallets', admin)).rejects.toMatchObject(DENIED)
  await expect(namespaces.show('_system')).rejects.toMatchObject({ code: 'NAMESPACE_INVALID' })
  for (const caller of [await keyOf('team', ['rows']), await keyOf('team', ['read', 'write'])]) {
    await expect(namespaces.limit('team', { callerWriteTimeMs: 1 }, caller)).rejects.toMatchObject(DENIED)
    await expect(namespaces.show('team', caller)).rejects.toMatchObject(DENIED)
    expect(await namespaces.list(caller)).toEqual([])
  }
})

test('limits - a wallet that has claimed a namespace, and its keys, can only lower them', async () => {
  const { namespaces, database } = node(1)
  const owner = await claim('mine', node(1))
  await database.query('CREATE TABLE t (x)', [], owner)
  const shown = await namespaces.show('mine', owner)
  expect(shown).toMatchObject({ isClaimedByLogin: true, limits: { storedBytes: 256 * 2 ** 20 } })
  expect(await namespaces.show('_wallets')).toMatchObject({
    storedBytes: shown.storedBytes,
    usage: { requests: 2 },
  })
  for (const caller of [owner, await keyOf('mine', ['admin'], owner)]) {
    for (const changes of [{ callerWriteTimeMs: 101 }, { callerWriteTimeMs: null }, { storedBytes: 2 ** 40 }])
      await expect(namespaces.limit('mine', changes, caller)).rejects.toMatchObject(DENIED)
  }
  expect(await namespaces.limit('mine', { callerWriteTimeMs: 50 }, owner)).toMatchObject({
    callerWriteTimeMs: 50,
  })

  // The operator's change commits between the owner's check and its write.
  const { identity } = forServers(node(1)) as unknown as {
    identity: { write(...args: unknown[]): Promise<unknown> }
  }
  const write = identity.write.bind(identity)
  vi.spyOn(identity, 'write').mockImplementationOnce(async (...args) => {
    await node().namespaces.limit('mine', { callerWriteTimeMs: 10 })
    return await write(...args)
  })
  expect(await namespaces.limit('mine', { callerWriteTimeMs: 40 }, owner)).toMatchObject({
    callerWriteTimeMs: 10,
  })
})

test('request rates - count the lists of a wallet, because they ask every member', async () => {
  const { namespaces } = node()
  const owner = await claim('asking', node())
  await namespaces.limit('asking', { requestsPerSecond: 1 })
  const calls = await Promise.allSettled([1, 2, 3].map(() => namespaces.list(owner)))
  expect(calls.at(-1)).toMatchObject({ reason: { code: 'LIMIT_EXCEEDED' } })
})

test('limits - for callers apply to wallets that may do everything only because all wallets may', {
  tags: 'ci',
}, async () => {
  await using cluster = await startCluster({
    openToWallets: true,
    timing: { ...PATIENT_CATCH_UP, ...STOPPED_CLOCK },
    nodes: 2,
  })
  const leading = await cluster.leader()
  const [leader, follower] = [cluster.nodes[leading]!.node, cluster.nodes[1 - leading]!.node]
  const wallet = await claim('default', follower)
  await follower.database.execute(['CREATE TABLE t (x)'], wallet)
  await follower.namespaces.limit('default', {
    callerValueBytes: 1_000,
    callerWriteTimeMs: 10,
    callerReadTimeMs: 20,
  })
  const endless = 'WITH c(i) AS (SELECT 1 UNION ALL SELECT i FROM c) SELECT max(i) FROM c'
  const slow =
    'WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 300000) INSERT INTO t SELECT max(i) FROM c'
  const failure = (call: Promise<unknown>) => call.then(JSON.stringify, String)
  for (const { database, storage } of [leader, follower]) {
    for (const call of [
      () => responseOf(database.execute([slow], { ...wallet, executionTimeoutMs: 3_600_000 })),
      () => database.query([endless], wallet),
      () => Array.fromAsync(database.rows(endless, [], wallet)),
      () => database.live(endless, wallet),
      () => storage.put(BYTES, new Uint8Array(2_000), wallet),
    ])
      expect(await failure(call()), String(call)).toMatch(/the limit caller|query timeout/)
  }
  await leader.database.transaction([slow])
  await follower.login.grant(wallet.principal.wallet, ['read', 'write'])
  await follower.database.transaction([slow], wallet)
})

test('request rates - count empty batches, which need no right, in the namespace of their caller', async () => {
  const outsider = { ...(await keyOf('idle', ['read'])), namespace: 'shop' }
  await node(1).namespaces.limit('idle', { requestsPerSecond: 1 })
  const batches = [1, 2].map(() => node(1).storage.batch([], outsider))
  await expect(Promise.all(batches)).rejects.toThrow('of the namespace "idle"')
})

test('request rates - apply to SQL, keys, topics, feeds and sync', async () => {
  const { database, queuedWrites, storage, pubsub, copies } = node(1)
  await database.transaction(RULED, { namespace: 'slow' })
  const [trusted, restricted] = [await keyOf('slow', ['admin']), await keyOf('slow', ['rows', 'publish'])]
  const outsider = { ...(await keyOf('team', ['admin'])), namespace: 'slow' }
  const closing = new AbortController()
  const { signal } = closing
  const routes = [
    (as) => database.query(['SELECT 1'], as),
    (as) => database.execute(['DELETE FROM notes'], as),
    (as) => database.writeFromDevice({ device, writes: [] }, as),
    (as) => Array.fromAsync(database.rows('SELECT 1', [], as)),
    (as) => database.live('SELECT * FROM notes', { ...as, signal }),
    (as) => database.changes({}, { ...as, signal }),
    (as) => copies.follow({ device, tables: [{ name: 'notes' }] }, { ...as, signal }),
    (as) => pubsub.publish('news', BYTES, as),
  ]
  const trustedRoutes = [
    (as) => queuedWrites.enqueue(['DELETE FROM notes'], as),
    (as) => storage.get(BYTES, as),
    (as) => storage.put(BYTES, BYTES, as),
    (as) => storage.watch(BYTES, { ...as, signal }),
  ]
  /** Two requests exceed a rate of 1. */
  const second = (route, as) => Promise.allSettled([route(as), route(as)]).then(([, last]) => last)
  const exceeded = (name) => ({ reason: { code: 'LIMIT_EXCEEDED', message: expect.stringContaining(name) } })

  await node(1).namespaces.limit('slow', { callerRequestsPerSecond: 1 })
  for (const route of routes) expect(await second(route, restricted)).toMatchObject(exceeded('--caller-rate'))
  await node(1).namespaces.limit('slow', { requestsPerSecond: 1 })
  for (const route of [...routes, ...trustedRoutes]) {
    expect(await second(route, trusted)).toMatchObject(exceeded('--rate'))
    expect(await second(route, outsider)).toMatchObject({ reason: DENIED })
  }
  closing.abort()
})

test('limits - travel with a full backup, and leave those that are set already', async () => {
  await using other = await createNode({
    timing: { ...PATIENT_CATCH_UP, ...STOPPED_CLOCK },
    dataDir: new MemoryDataDir(),
    http: { port: 0 },
  })
  await node().namespaces.limit('default', { requestsPerSecond: 1, storedBytes: 2 ** 30 })
  await other.namespaces.limit('default', { storedBytes: 2 ** 31 })
  await other.cluster.restore((await node().cluster.backup({ namespace: 'default' })).chunks)
  const { limits } = await other.namespaces.show('default')
  expect(limits).toMatchObject({ requestsPerSecond: 1, storedBytes: 2 ** 31 })

  const responses = await Promise.all([1, 2, 3, 4].map(() => fetch(`${other.apiUrl}/db/query?q=SELECT+1`)))
  expect(responses.find(({ status }) => status === 429)?.headers.get('retry-after')).toBe('1')
})

test('an upgrade - exempts existing namespaces from the defaults, and doctor says how to limit them', {
  tags: 'ci',
}, async () => {
  const dataDir = temporaryDirectory()
  const start = async (newest: number) => {
    level.written = newest
    const started = await createNode({
      timing: { ...PATIENT_CATCH_UP, ...STOPPED_CLOCK },
      dataDir,
      requireWalletGrant: false,
      http: { host: '127.0.0.1', port: 0 },
    })
    await expect.poll(() => started.cluster.ready).toBe(true)
    return started
  }
  {
    await using old = await start(4)
    await old.database.transaction(RULED, { namespace: 'app' })
    await old.database.transaction(['CREATE TABLE t (x)'], { namespace: 'plain' })
    await claim('claimed', old)
  }
  {
    await using upgraded = await start(NEWEST_LEVEL)
    expect((await upgraded.namespaces.show('claimed')).limits).toEqual({})
    await claim('later', upgraded)
    await upgraded.cluster.snapshot({ trailingEntries: 0 })
  }
  await using restarted = await start(NEWEST_LEVEL)
  const limited = (await restarted.namespaces.list()).filter(({ limits }) => Object.keys(limits).length > 0)
  expect(limited.map(({ name }) => name)).toEqual(['default', 'later'])

  const commands = async () =>
    diagnose(await restarted.cluster.checkups()).flatMap(({ kind, next }) => (kind === 'limits' ? next : []))
  await expect
    .poll(commands)
    .toEqual([
      expect.stringMatching(/^debros namespace limit app --caller-write-time 100ms --caller-read-time 1s /),
      expect.stringMatching(/^debros namespace limit claimed --write-time 100ms .* --storage 256MiB /),
    ])
  await restarted.namespaces.limit('app', { ...limited[0]?.limits, callerReadTimeMs: null })
  expect(await commands()).toHaveLength(1)
  await followRemedy('debros namespace limit …', { at: ['--peers', restarted.multiaddrs[0]] })
  expect(await commands()).toEqual([])
})

test('default limits - stop an endless write in any namespace, and never raise those of wallets', {
  tags: 'ci',
}, async () => {
  await using own = await createNode({ dataDir: new MemoryDataDir(), requireWalletGrant: false })
  await own.namespaces.limit('*', { writeTimeMs: 150, storedBytes: 2 ** 20 })
  const endless = 'CREATE TABLE t AS WITH n(i) AS (SELECT 1 UNION ALL SELECT 1 FROM n) SELECT count(*) FROM n'
  await expect(own.database.transaction([endless], { namespace: 'new' })).rejects.toThrow('writeTimeMs')
  expect(await own.namespaces.limit('own', { writeTimeMs: null })).not.toHaveProperty('writeTimeMs')
  const wallet = await claim('claimed', own)
  expect((await own.namespaces.show('claimed')).limits).toMatchObject({
    writeTimeMs: 100,
    storedBytes: 2 ** 20,
  })
  await expect(own.namespaces.limit('*', { callerWriteTimeMs: 1 }, wallet)).rejects.toMatchObject(DENIED)

  await using restored = await createNode({ dataDir: new MemoryDataDir() })
  await restored.cluster.restore((await own.cluster.backup()).chunks)
  expect((await restored.namespaces.show('*')).limits).toMatchObject({ writeTimeMs: 150 })
})
