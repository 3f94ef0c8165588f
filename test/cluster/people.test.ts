/** People of a real OpenID Connect provider, on a whole cluster. For single tokens, see test/unit/auth/oidc/end-users.test.ts. */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import type { PersonPrincipal, Right, WalletPrincipal } from '../../src/api/access/index.ts'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { API, APP, startLoginProvider, type TestProvider } from '../login-provider.ts'
import { startGateway } from './gateway.ts'

let provider: TestProvider
let cluster: TestCluster
const node = (position = 0) => cluster.nodes[position]!.node

/** A second provider, which is no more than its keys, so that tests can make tokens that end soon. */
const SOON = 'https://soon.example.org'
let keys: Server
let tokenFor: (leftMs: number) => Promise<string>

beforeAll(async () => {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const jwk = { ...(await exportJWK(publicKey)), kid: '1' }
  keys = createServer((_, response) => response.end(JSON.stringify({ keys: [jwk] })))
  await new Promise<void>((resolve) => keys.listen(0, '127.0.0.1', resolve))
  tokenFor = async (leftMs) => {
    // Nodes tolerate a minute.
    const exp = (Date.now() + leftMs) / 1_000 - 60
    const claims = { iss: SOON, aud: APP, sub: 'anna', exp }
    return await new SignJWT(claims).setProtectedHeader({ alg: 'ES256', kid: '1' }).sign(privateKey)
  }
  const jwks_uri = `http://127.0.0.1:${(keys.address() as AddressInfo).port}/`
  provider = await startLoginProvider()
  const { issuer } = provider
  cluster = await startCluster({
    nodes: 2,
    loginProviders: [
      { name: 'acme', issuer, audience: [APP, API], namespace: 'shop', claims: ['email', 'groups'] },
      {
        name: 'soon',
        issuer: SOON,
        jwks_uri,
        audience: APP,
        namespace: 'shop',
        rights: ['read', 'subscribe'],
      },
      { name: 'other', issuer, audience: 'other', namespace: 'bank', rights: ['read'] },
    ],
  })
  for (const namespace of ['shop', 'bank']) {
    await node().database.execute(['CREATE TABLE t (v)', "INSERT INTO t VALUES ('tea')"], { namespace })
  }
  return async () => {
    await cluster.close()
    await provider.stop()
    keys.close()
  }
})

const bearer = (token: string) => ({ headers: { Authorization: `Bearer ${token}` } })
const READ = { sql: 'SELECT v FROM t' }

test('a person - may do what the namespace grants, over HTTP on any node', async () => {
  const gateways = [
    await startGateway(() => node(0)),
    await startGateway(() => node(1), { requireAuth: true }),
  ]
  const { id_token: anna, access_token: access } = await provider.logIn('anna')
  const { id_token: ben } = await provider.logIn('ben')
  const read = async (token: string) => {
    const answers = gateways.map(({ ask }) => ask('POST', '/v1/db/query', { ...bearer(token), body: READ }))
    return (await Promise.all(answers)).map(({ status }) => status)
  }
  expect(await read(anna)).toEqual([403, 403])
  await node().login.grant('acme:*', ['read'], { namespace: 'shop' })
  await node().login.grant('acme:ben', [], { namespace: 'shop' })
  await expect.poll(() => read(anna)).toEqual([200, 200])
  await expect.poll(() => read(ben)).toEqual([403, 403])
  expect(await read(access)).toEqual([200, 200])

  const who = await gateways[1]!.ask('GET', '/v1/auth/whoami', bearer(anna))
  expect(who.json).toMatchObject({
    method: 'jwt',
    issuer: provider.issuer,
    audience: APP,
    namespace: 'shop',
    name: 'acme:anna',
  })
  const { id_token: elsewhere } = await provider.logIn('anna', 'other')
  const allowed = await gateways[0]!.ask('POST', '/v1/db/query', { ...bearer(elsewhere), body: READ })
  expect(allowed).toMatchObject({ status: 200, json: { items: [{ v: 'tea' }] } })
})

test('grants - name people of known providers, and nobody gives everybody the right "admin"', async () => {
  const grant = (who: string, rights = ['read']) =>
    node().login.grant(who, rights as never, { namespace: 'shop' })
  await expect(grant('acne:anna')).rejects.toMatchObject({
    code: 'GRANT_INVALID',
    message: /no login provider "acne"/,
  })
  await expect(grant('acme:*', ['admin'])).rejects.toMatchObject({ code: 'GRANT_INVALID' })
  await grant('acme:chief', ['admin'])
  const { id_token: chief } = await provider.logIn('chief')
  const client = cluster.client({ accessToken: chief, namespace: 'shop' })
  await client.logins().grant('acme:anna', ['read'])
  expect((await client.logins().grants()).get('acme:anna')).toEqual(['read'])
})

test('a client - asks the program for a token, once for all calls', async () => {
  await node().login.grant('acme:carla', ['read', 'subscribe', 'publish'], { namespace: 'shop' })
  const tokens = [await provider.logIn('carla'), await provider.logIn('carla')].map(
    ({ id_token }) => id_token,
  )
  const asked: number[] = []
  const getAccessToken = async () => {
    asked.push(Date.now())
    return tokens[asked.length - 1] ?? ''
  }
  const client = cluster.client({ getAccessToken, namespace: 'shop' })
  const calls = Array.from({ length: 5 }, () => client.database().query('SELECT v FROM t'))
  for (const { rows } of await Promise.all(calls)) expect(rows).toEqual([{ v: 'tea' }])
  expect(asked).toHaveLength(1)
  expect(await client.keys().whoAmI()).toMatchObject({
    kind: 'person',
    name: 'acme:carla',
    credentialNamespace: 'shop',
  })
  const nobody = cluster.client({
    namespace: 'shop',
    getAccessToken: () => Promise.reject(new Error('log in first')),
  })
  const refused = { code: 'AUTH_REQUIRED', message: expect.stringContaining('log in first') }
  await expect(nobody.database().query('SELECT 1')).rejects.toMatchObject(refused)
})

test('a gateway without a node - lets people in as its nodes do', async () => {
  await node(1).login.grant('acme:dora', ['read', 'subscribe'], { namespace: 'shop' })
  const services = new CallerServices({ appName: 'gateway', bootstrapPeers: node(1).multiaddrs })
  onTestFinished(() => services.close())
  const { ask, url } = await startGateway(node, { requireAuth: true }, services)
  const { id_token: token } = await provider.logIn('dora')
  expect(await ask('POST', '/v1/db/query', { ...bearer(token), body: READ })).toMatchObject({ status: 200 })
  const socket = new WebSocket(`${url.replace('http', 'ws')}/v1/pubsub/ws?topic=news&token=${token}`)
  onTestFinished(() => socket.terminate())
  await once(socket, 'open')
  const { id_token: other } = await provider.logIn('dora', 'unknown').catch(() => ({ id_token: `${token}x` }))
  const refused = await ask('POST', '/v1/db/query', { ...bearer(other), body: READ })
  expect(refused).toMatchObject({ status: 401, json: { code: 'AUTH_INVALID' } })
})

test('the provider - replaces its keys, and may be down for a while', async () => {
  const { identity } = node()
  const authenticate = (text: string) => identity.authenticate({ kind: 'token', text }, '192.0.2.7')
  const { id_token: old } = await provider.logIn('anna')
  await provider.rotate()
  const { id_token: later } = await provider.logIn('anna')
  const anna = {
    kind: 'person',
    name: 'acme:anna',
    claims: { email: 'anna@example.org', groups: '["staff","admins"]' },
  }
  expect(await authenticate(later)).toMatchObject(anna)
  await expect(authenticate(old)).rejects.toMatchObject({ code: 'AUTH_INVALID' })

  await provider.rotate()
  const { id_token: unknown } = await provider.logIn('anna')
  await provider.stop()
  expect(await authenticate(later)).toMatchObject(anna)
  const { ask } = await startGateway(node)
  const failed = await ask('POST', '/v1/db/query', { ...bearer(unknown), body: READ })
  expect(failed).toMatchObject({ status: 503, json: { code: 'LOGIN_PROVIDER_UNREACHABLE' } })
  await provider.start()
  expect(await authenticate(unknown)).toMatchObject(anna)
})

test('a token that ends - closes WebSockets, and ends feeds of clients', { tags: 'ci' }, async () => {
  const { url } = await startGateway(node)
  // The token cannot expire until both have connected.
  const nowMs = Date.now()
  using clock = vi.spyOn(Date, 'now').mockReturnValue(nowMs)
  const accessToken = await tokenFor(3_000)
  const socket = new WebSocket(`${url.replace('http', 'ws')}/v1/pubsub/ws?topic=news&token=${accessToken}`)
  await once(socket, 'open')
  const feed = await cluster.client({ accessToken, namespace: 'shop' }).database().live('SELECT v FROM t')
  const ended = Array.fromAsync(feed).catch((error: unknown) => error)
  clock.mockRestore()
  const [code] = await once(socket, 'close')
  expect(code).toBe(4401)
  expect(await ended).toMatchObject({ code: 'AUTH_INVALID', message: 'the access token has expired' })
})

test('what a person follows - ends with the token, unless the same person has another one', async () => {
  const { identity } = node()
  const { id_token: text } = await provider.logIn('anna')
  const anna = (await identity.authenticate({ kind: 'token', text }, '192.0.2.7')) as PersonPrincipal
  const ends = (next?: PersonPrincipal) => {
    const nowMs = Date.now()
    using _clock = vi.spyOn(Date, 'now').mockReturnValue(nowMs)
    const soon = { ...anna, expiresMs: nowMs + 50 }
    const { promise, resolve } = Promise.withResolvers<Error>()
    onTestFinished(identity.watch(soon, resolve))
    if (next !== undefined) identity.succeed(soon, next)
    return promise
  }
  const expired = { code: 'AUTH_INVALID', message: 'the access token has expired' }
  expect(await ends()).toMatchObject(expired)
  expect(await ends({ ...anna, name: 'acme:ben' })).toMatchObject(expired)
  expect(await ends({ ...anna, claims: {} })).toMatchObject(expired)
  const goesOn = ends(anna)
  await ends() // later than the first token
  expect(await Promise.race([goesOn, 'goes on'])).toBe('goes on')
})

test('rules for rows - what one caller follows does not go on for another with the same right', async () => {
  const { identity, login } = node()
  await login.grant('*', ['rows', 'subscribe'], { namespace: 'shop' })
  const wallet = (address: string, leftMs: number): WalletPrincipal => ({
    ...{ kind: 'wallet', wallet: address, namespace: 'shop', keyNumber: undefined },
    expiresMs: Date.now() + leftMs,
  })
  const may = (right: Right, nextAddress: string) => {
    const ended = wallet('0x1', -1)
    identity.succeed(ended, wallet(nextAddress, 60_000))
    return identity.decide(ended, right, { kind: 'database', namespace: 'shop' }).allowed
  }
  expect([may('rows', '0x1'), may('rows', '0x2'), may('subscribe', '0x2')]).toEqual([true, false, true])
})
