/** Failed sign-ins and the gateway's denials in Failed requests; claims and EXPLAIN while acting as a user. */
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { NODE } from '../../src/api/access/index.ts'
import { readClaim } from '../../src/auth/index.ts'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { newClient } from '../../src/client/index.ts'
import { createNode } from '../../src/index.ts'
import { PUBSUB_METHODS } from '../../src/server/client-protocol/pubsub-methods.ts'
import { FailureLog } from '../../src/services/index.ts'
import { ClientSubscribe } from '../../src/wire/index.ts'
import { startSite } from '../browser/chromium.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { forServers } from './for-servers.ts'
import { startGateway } from './gateway.ts'

const shop = { namespace: 'shop', principal: NODE }
let node: Awaited<ReturnType<typeof createNode>>
let issuer: string

beforeAll(async () => {
  const [dataDir, site] = [await temporaryDirectory('refusals'), await startSite()]
  issuer = site.origin
  const loginProviders = [{ issuer, name: 'acme', namespace: 'shop', audience: 'shop' }]
  node = await createNode({ dataDir, loginProviders, gateway: { requireAuth: true, namespace: 'front' } })
  await node.database.query(
    `CREATE TABLE closed (a); CREATE TABLE notes (owner, body); CREATE INDEX by_owner ON notes (owner);
    INSERT INTO debros_rules SELECT 'notes', value, 'owner = caller()' FROM json_each('["read","delete"]')`,
    [],
    shop,
  )
  return async () => {
    await Promise.all([node.stop(), site.close()])
    await removeDirectory(dataDir)
  }
})

const listed = async (namespace = 'shop') =>
  (await node.activity.inspection.requests({ ...shop, namespace })).requests.filter(
    ({ kind }) => kind !== 'slow',
  )
const send = (path, credential?, body?) =>
  fetch(node.gatewayUrl + path, {
    headers: credential ? { authorization: `Bearer ${credential}` } : {},
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
  })

test.each([
  ['/v1/db/changes?tables=closed', /^no rule allows callers to read rows of closed$/, undefined],
  ['/v1/db/live?sql=SELECT a FROM closed', /^no rule allows callers to read rows of closed$/, undefined],
  ['/v1/storage/watch?prefix=tulip', /read/, undefined],
  ['/v1/storage/get?key=tulip', /read/, undefined],
  ['/v1/storage/put?key=tulip', /write/, 'tulip'],
  ['/v1/lock/acquire', /read/, { name: 'tulip' }],
])('failed requests - list a denied %s once, with its reason', async (path, reason, body) => {
  const { id, text } = await node.identity.issue({ rights: ['rows'] }, shop)
  await send(path, text, body)
  const own = (await listed()).filter(({ caller }) => caller === `key:${id}`)
  expect(own).toMatchObject([{ kind: 'denied', count: 1, reason: expect.stringMatching(reason) }])
  expect(JSON.stringify(own)).not.toContain('tulip')
})

test("failed requests - list a client's denied subscription, and no key outside a pattern", async () => {
  const { id, text } = await node.identity.issue({ rights: ['write'], patterns: { keys: ['a*'] } }, shop)
  const client = newClient({ appName: 'shop', apiKey: text, bootstrapPeers: [...node.multiaddrs] })
  onTestFinished(() => client.disconnect())
  await client.connect()
  await expect(client.services().pubsub.subscribe('tulip')).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
  await send('/v1/storage/put?key=tulip', text, 'tulip')
  const own = (await listed()).filter(({ caller }) => caller === `key:${id}`)
  expect(own.map(({ operation }) => operation).sort()).toEqual(['POST /v1/storage/put', 'pubsub.subscribe'])
  expect(JSON.stringify(own)).not.toContain('tulip')
})

test("failed requests - list sign-ins in the credential's namespace, without the credential", async () => {
  const { id, text } = await node.identity.issue({ rights: ['read'] }, shop)
  await node.identity.revoke(id, shop)
  const parts = [{ alg: 'RS256' }, { iss: issuer, sub: 'tulip', aud: 'other' }, 'tulip']
  const token = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
  for (const credential of [text, token, 'tulip', undefined]) await send('/v1/db/changes', credential)
  await send('/v1/auth/refresh', undefined, { refresh_token: 'tulip', namespace: 'shop' })
  const reasons = async (namespace) =>
    (await listed(namespace))
      .flatMap(({ kind, reason }) => (kind === 'credential' ? reason : []))
      .sort()
      .join()
  expect(await reasons('shop')).toMatch(/refresh token.*revoked.*another app/)
  expect(await reasons('front')).toBe('missing API key,this is not an API key')
  for (const secret of [text, token, 'tulip']) expect(JSON.stringify(await listed())).not.toContain(secret)
})

test('failed requests - omit a rejected credential if another is accepted, and an export while acting', async () => {
  const { text } = await node.identity.issue({ rights: ['admin'] }, shop)
  const all = () => Promise.all(['shop', 'front', 'default'].map(listed))
  const before = await all()
  for (const other of ['e30.e30.e30', 'for-a-proxy']) {
    const headers = { authorization: `Bearer ${other}`, 'x-api-key': text }
    expect((await fetch(`${node.gatewayUrl}/v1/storage/exists?key=a`, { headers })).status).toBe(200)
  }
  const exported = await send('/console/api/export', text, {
    sql: 'SELECT a FROM closed',
    user: { caller: 'ann' },
  })
  expect(await exported.text()).toContain('no rule')
  expect(await all()).toEqual(before)
})

test('failed requests - behind a standalone gateway, list a rejected credential, whatever the outcome', async () => {
  const services = new CallerServices({ appName: 'gateway', bootstrapPeers: node.multiaddrs.slice(0, 1) })
  onTestFinished(() => services.close())
  const { ask } = await startGateway(() => node, {}, services)
  const { text } = await node.identity.issue({ rights: ['read'] }, shop)
  for (const [key, status, count] of [
    [{ 'x-api-key': text }, 200, 1],
    [{}, 401, 2],
  ] as const) {
    const headers = { authorization: `Bearer e30.e30.e3${count}`, ...key }
    expect(await ask('GET', '/v1/storage/exists?key=a', { headers })).toMatchObject({ status })
    expect(await listed('default')).toMatchObject([{ kind: 'credential', operation: 'access token', count }])
  }
})

test('failed requests - invented namespaces evict no sign-ins', async () => {
  const refresh = (namespace) => send('/v1/auth/refresh', undefined, { refresh_token: 'tulip', namespace })
  await refresh('shop')
  const before = await listed()
  for (let i = 0; i < 70; i++) await Promise.all([refresh(`a${i}`), send('/v1/db/changes', `ak_tulip:b${i}`)])
  expect(await listed()).toEqual(before)
  expect([await listed('a69'), await listed('b69')]).toEqual([[], []])
})

test('a subscription is authorized before its id is checked', async () => {
  const request = ClientSubscribe.encode({ topic: 'room', subscription: 'taken', member: 'ann' })
  const services = { pubsub: forServers(node).pubsub }
  const subscribe = async (right) => {
    const { text } = await node.identity.issue({ rights: [right] }, shop)
    const principal = await node.identity.authenticate({ kind: 'key', text }, '127.0.0.1')
    const call = { ...shop, principal, signal: new AbortController().signal }
    return PUBSUB_METHODS['pubsub/subscribe']({ services }, request, call)
  }
  await subscribe('admin')
  await expect(subscribe('admin')).rejects.toThrow('already exists')
  await expect(subscribe('write')).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
})

test('failed requests - sign-ins are bounded, and never evict denials', () => {
  const log = new FailureLog('n')
  const refusal = { operation: 'x', namespace: 'shop', code: 'AUTH_INVALID', message: 'no' }
  log.addRefusal({ ...refusal, caller: 'acme:ann' })
  for (let i = 0; i < 100; i++) log.addRefusal({ ...refusal, message: String(i) })
  expect(log.of('shop')).toHaveLength(51)
  for (let i = 0; i < 100; i++) log.addRefusal({ ...refusal, namespace: `n${i}` })
  expect(log.of('shop')).toMatchObject([{ kind: 'denied' }])
})

test.each(['SELECT *', 'DELETE'])("acting - only an administrator's dry run explains %s", async (verb) => {
  const sql = `EXPLAIN QUERY PLAN ${verb} FROM notes`
  const explain = async (right, sql) => {
    const { text } = await node.identity.issue({ rights: [right] }, shop)
    return await (
      await send('/console/api/dry-run', text, { user: { caller: 'ann' }, statements: [{ sql }] })
    ).text()
  }
  expect(await explain('admin', sql)).toContain('INDEX by_owner')
  expect(await explain('admin', 'EXPLAIN PRAGMA foreign_keys = 0')).toContain('PRAGMA is not allowed')
  expect(await explain('read', sql)).toContain('NOT_AUTHORIZED')
  await expect(node.database.request([sql], { ...shop, caller: { id: 'ann' } })).rejects.toThrow(
    'EXPLAIN is not allowed',
  )
})

test.each([
  ['a="guest"', 'guest'],
  ['a= 1 ', ' 1 '],
  ['a="CORP\\nina"', 'CORP\\nina'],
  ["a='1'", '1'],
  ['a=“guest”', 'guest'],
  ['a=""', ''],
  ['a=" x="y""', ' x="y"'],
  ['a="CORP\\staff"', 'CORP\\staff'],
  ["a='t Hooft", "'t Hooft"],
])('acting - reads the claim %s', (text, a) => {
  expect(readClaim(text)).toEqual({ a })
})
