/** Anybody can make a wallet, so a login alone must never bypass rules or a login provider. */
import { Readable } from 'node:stream'
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { EndUsers } from '../../src/auth/oidc/end-users.ts'
import { RuledNamespaces } from '../../src/auth/ruled-namespaces.ts'
import { diagnose } from '../../src/cluster/doctor/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { startSignedProvider } from '../signed-provider.ts'
import { ethereumWallet } from '../wallets.ts'
import { type Gateway, startGateway } from './gateway.ts'
import { PATIENT_READS } from './timing.ts'

let cluster: TestCluster
let provider: Awaited<ReturnType<typeof startSignedProvider>>
const node = (position = 0) => cluster.nodes[position]!.node

beforeAll(async () => {
  provider = await startSignedProvider()
  const loginProviders = ['default', 'people', 'empty'].map((name) => provider.settings(`at-${name}`, name))
  cluster = await startCluster({ openToWallets: true, timing: PATIENT_READS, nodes: 2, loginProviders })
  return async () => {
    await cluster.close()
    provider.stop()
  }
})

const TABLE = ['CREATE TABLE notes (owner TEXT)', "INSERT INTO notes VALUES ('at-people:anna'), ('ben')"]
const RULE = "INSERT INTO debros_rules (on_table, action, allow) VALUES ('notes', 'read', 'owner = caller()')"
const run = (namespace: string, statements: string[]) => node().database.execute(statements, { namespace })
const grants = async (namespace: string) => [...(await node().login.grants({ namespace }))]
const gatewayFor = (namespace: string, threads = 0) =>
  startGateway(() => node(1), { namespace, requireAuth: true, threads })
const bearer = (text: string) => ({ Authorization: `Bearer ${text}` })
const query = (gateway: Gateway, text: string, sql = 'SELECT * FROM notes') =>
  gateway.ask('POST', '/v1/db/query', { headers: bearer(text), body: { sql } })
const status = async (...asked: Parameters<typeof query>) => (await query(...asked)).status
const findings = async (namespace: string, options = {}) =>
  diagnose(await node().cluster.checkups(options)).filter(({ problem }) => problem.includes(`"${namespace}"`))

async function logIn(gateway: Gateway, namespace?: string) {
  const { address: wallet, sign } = ethereumWallet()
  const { nonce } = (await gateway.ask('POST', '/v1/auth/challenge', { body: { wallet, namespace } })).json
  const body = { wallet, namespace, nonce, signature: sign(nonce) }
  return { wallet, ...(await gateway.ask('POST', '/v1/auth/verify', { body })).json }
}

/** As if the node had been restarted with a provider for this namespace. */
function addProvider(namespace: string): void {
  const spy = vi.spyOn(EndUsers.prototype, 'serves').mockImplementation((one) => one === namespace)
  onTestFinished(() => spy.mockRestore())
}

test.each([
  ['a provider', 'default', () => run('default', TABLE)],
  ['rules', 'ruled', () => run('ruled', [...TABLE, RULE])],
  [
    'a grant',
    'granted',
    () => node().login.grant(ethereumWallet().address, ['read'], { namespace: 'granted' }),
  ],
])('a login - does not open a namespace with %s', async (_, namespace, prepare) => {
  await prepare()
  const before = await grants(namespace)
  const gateway = await gatewayFor(namespace)
  const { access_token, api_key } = await logIn(gateway)
  expect([await status(gateway, access_token), api_key]).toEqual([403, undefined])
  expect(await grants(namespace)).toEqual(before)
})

test('a login - does not claim an empty namespace with a provider', async () => {
  const gateway = await gatewayFor('default')
  const { access_token, api_key } = await logIn(gateway, 'empty')
  expect([await status(gateway, access_token, 'SELECT 1'), api_key]).toEqual([403, undefined])
})

test.each([0, 1])('the grant of a login - loses SQL when rules arrive (%d I/O workers)', async (threads) => {
  const namespace = `later${threads}`
  const gateway = await gatewayFor(namespace, threads)
  const { access_token, api_key, refresh_token } = await logIn(gateway)
  const client = cluster.client({ apiKey: api_key })
  // Changes of the schema do not interrupt it.
  for (const sql of TABLE) await client.database().query(sql)
  expect(await status(gateway, access_token)).toBe(200)
  const feed = await client.database().changes({ tables: ['notes'] })
  const ended = Array.fromAsync(feed).catch((error) => error)

  await run(namespace, [RULE])
  await node(1).database.query(['SELECT 1'], { namespace, level: 'linearizable' })
  await node(1).login.grants({ namespace }) // waits until this node has applied the rule
  const refreshed = (await gateway.ask('POST', '/v1/auth/refresh', { body: { refresh_token } })).json.token
  for (const text of [access_token, api_key, refreshed, (await logIn(gateway)).access_token]) {
    expect(await query(gateway, text)).toMatchObject({
      status: 403,
      json: { error: expect.stringContaining('has rules') },
    })
    expect(await status(gateway, text, 'DROP TABLE debros_rules')).toBe(403)
  }
  expect(await ended).toMatchObject({ code: 'NOT_AUTHORIZED' })
  const put = await gateway.ask('POST', '/v1/storage/put?key=a', { headers: bearer(api_key), body: 'b' })
  expect(put.status).toBe(201)
  expect(await findings(namespace)).toEqual([])

  await node(1).login.grant('*', ['rows'], { namespace })
  expect(await query(gateway, api_key)).toMatchObject({ status: 200, json: { items: [] } })
})

test('the grant of a login - loses SQL to a provider, and to rules that come with a load', async () => {
  const gateway = await gatewayFor('loaded')
  const { api_key } = await logIn(gateway)
  const other = await gatewayFor('provided')
  const { api_key: otherKey } = await logIn(other)
  expect([await status(gateway, api_key, 'SELECT 1'), await status(other, otherKey, 'SELECT 1')]).toEqual([
    200, 200,
  ])
  const dump = 'CREATE TABLE debros_rules (on_table, action, allow);'
  await node().database.load(Readable.from([Buffer.from(dump)]), { namespace: 'loaded' })
  await node(1).login.grants({ namespace: 'loaded' })
  addProvider('provided')
  expect([await status(gateway, api_key, 'SELECT 1'), await status(other, otherKey, 'SELECT 1')]).toEqual([
    403, 403,
  ])
})

test('a claim by a login - is suspended with all that it passed on, until an administrator confirms it', async () => {
  const namespace = 'claimed'
  const gateway = await gatewayFor('default')
  const [owner, friend] = [await logIn(gateway, namespace), await logIn(gateway, namespace)]
  const client = cluster.client({ apiKey: owner.api_key })
  await client.logins().grant(friend.wallet, ['admin'])
  await client.logins().grant(owner.wallet, ['admin'])
  const key = await client.keys().issue({ rights: ['admin'] })
  const keys = cluster.client({ apiKey: key.text }).keys()
  const second = await keys.rotate((await keys.issue()).id)
  const operators = await node().identity.issue({}, { namespace })
  const taken = await client.keys().rotate((await node().identity.issue({}, { namespace })).id)
  const texts = [owner.api_key, friend.access_token, key.text, second.text, taken.text, operators.text]
  const statuses = () => Promise.all(texts.map((text) => status(gateway, text)))

  await run(namespace, [...TABLE, RULE])
  await node(1).login.grants({ namespace })
  expect(await statuses()).toEqual([403, 403, 403, 403, 403, 200])
  await expect(client.logins().grant(owner.wallet, ['admin'])).rejects.toMatchObject({
    code: 'NOT_AUTHORIZED',
  })
  expect(await findings(namespace)).toMatchObject([
    { next: expect.stringContaining(`grant ${owner.wallet} admin`) },
  ])

  await node(1).login.grant(owner.wallet, ['admin'], { namespace })
  expect(await statuses()).toEqual([200, 200, 200, 200, 200, 200])
  expect(await findings(namespace)).toEqual([])
})

test.each([0, 1])('a claim by a login - has no say in rules until it is confirmed (%d)', async (threads) => {
  const namespace = `own${threads}`
  const gateway = await gatewayFor('default', threads)
  const { api_key, wallet } = await logIn(gateway, namespace)
  const denied = { status: 403, json: { error: expect.stringContaining('debros grant WALLET admin') } }
  for (const sql of TABLE) expect(await status(gateway, api_key, sql)).toBe(200)
  for (const sql of ['DROP TABLE IF EXISTS debros_rules', RULE])
    expect(await query(gateway, api_key, sql)).toMatchObject(denied)
  await run(namespace, [RULE])
  await node(1).login.grants({ namespace })
  expect(await query(gateway, api_key)).toMatchObject(denied)
  expect(await findings(namespace)).toHaveLength(1)
  await node(1).login.grant(wallet, ['admin'], { namespace })
  expect(await status(gateway, api_key, 'DELETE FROM debros_rules')).toBe(200)
})

test('the grant of a login - cannot drop rules at a node that does not know them yet', async () => {
  const namespace = 'lagging'
  const gateway = await gatewayFor(namespace)
  const { api_key } = await logIn(gateway)
  const lag = vi.spyOn(RuledNamespaces.prototype, 'has').mockReturnValue(false)
  onTestFinished(() => lag.mockRestore())
  await run(namespace, [...TABLE, RULE])
  for (const sql of ['DROP TABLE "Debros_Rules"', 'ALTER TABLE debros_rules RENAME TO gone'])
    expect(await status(gateway, api_key, sql)).toBe(403)
})

test('doctor - reports an unmarked grant to all wallets beside rules, but not to users of other apps', async () => {
  const namespace = 'older'
  await node().login.grant('*', ['read', 'write', 'publish', 'subscribe'], { namespace })
  expect(await findings(namespace)).toEqual([])
  await run(namespace, [...TABLE, RULE])
  expect(await findings(namespace)).toMatchObject([
    { next: expect.stringContaining("debros grant '*' rows") },
  ])
  const { text } = await node().identity.issue({}, { namespace: 'other' })
  const principal = await node().identity.authenticate({ kind: 'key', text }, '127.0.0.1')
  expect(await findings(namespace, { principal })).toEqual([])
})

test('a grant to "*" - gives people the right "rows", and nothing else', async () => {
  const namespace = 'people'
  await run(namespace, [...TABLE, RULE])
  const gateway = await gatewayFor(namespace)
  // Also of a size that providers with many groups send.
  const anna = await provider.token('anna', namespace, { groups: 'x'.repeat(20_000) })
  const after = async (who: string, rights) => {
    await node(1).login.grant(who, rights, { namespace })
    const { status, json } = await query(gateway, anna)
    return status === 200 ? json.items : status
  }
  expect(await after('*', ['read', 'write'])).toBe(403)
  expect(await after('*', ['read', 'rows'])).toEqual([{ owner: 'at-people:anna' }])
  const client = cluster.client({ accessToken: anna, namespace })
  await expect.poll(async () => (await client.keys().whoAmI()).rights).toEqual(['rows'])
  expect(await after('at-people:anna', [])).toBe(403)
})

test('a 401 - names what is wrong with a token, and does not repeat it', async () => {
  const gateway = await gatewayFor('people')
  const wrong = (claims: object) => provider.token('anna', 'people', claims)
  for (const [text, cause] of [
    [await wrong({ iss: 'accounts.example.org' }), 'issuer'],
    [await wrong({ iss: undefined }), 'issuer'],
    [await wrong({ aud: null }), 'audience'],
    [await wrong({ exp: 1 }), 'expired'],
    [await wrong({ nbf: 2 ** 32 }), 'nbf'],
    [await wrong({ x: 'x'.repeat(200_000) }), 'characters'],
    ['ya29.opaque', 'signed JWT'],
  ]) {
    const { status, json } = await query(gateway, text)
    expect([status, json.error]).toEqual([401, expect.stringContaining(cause)])
    expect(json.error).not.toContain(text.slice(-10))
  }
})
