/** The gateway's routes for wallets, tokens and keys, as clients use them. */

import { createRemoteJWKSet, decodeJwt, jwtVerify } from 'jose'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { parseWallet } from '../../src/auth/index.ts'
import { fromBase62 } from '../../src/auth/wallets/nonces.ts'
import { writeLoginMessage } from '../../src/auth/wallets/wallet-message.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { ethereumWallet, solanaWallet } from '../wallets.ts'
import { type Gateway, startGateway } from './gateway.ts'

let cluster: TestCluster
const node = () => cluster.nodes[0]!.node

beforeAll(async () => {
  cluster = await startCluster({ openToWallets: true, nodes: 1 })
  await cluster.leader()
})

afterAll(() => cluster.close())

const bearer = (token: string) => ({ authorization: `Bearer ${token}` })

async function prove({ ask }: Gateway, wallet = ethereumWallet(), body = {}) {
  const { json } = await ask('POST', '/v1/auth/challenge', { body: { wallet: wallet.address, ...body } })
  return { wallet: wallet.address, nonce: json.nonce, signature: wallet.sign(json.nonce), ...body }
}

async function logIn(gateway: Gateway, wallet = ethereumWallet(), body = {}) {
  const { json } = await gateway.ask('POST', '/v1/auth/verify', { body: await prove(gateway, wallet, body) })
  return json
}

test('gateway login - challenge, verify, whoami, refresh and logout have the documented shapes', async () => {
  const gateway = await startGateway(node, { requireAuth: true })
  const { ask, url } = gateway
  expect((await ask('GET', '/v1/auth/jwks')).status).toBe(200)
  const wallet = ethereumWallet()
  const upper = `0x${wallet.address.slice(2).toUpperCase()}`
  const asked = await ask('POST', '/v1/auth/challenge', { body: { wallet: upper, purpose: 'test' } })
  expect(asked.json).toEqual({
    ...{
      wallet: upper,
      namespace: 'default',
      purpose: 'test',
      nonce: expect.stringMatching(/^[0-9A-Za-z]{43,}$/),
    },
    ...{
      expires_at: expect.stringMatching(/^\d{4}-.*\.\d{3}Z$/),
      message: expect.stringContaining('wants you'),
    },
  })
  const { nonce } = asked.json
  const proof = { wallet: upper, nonce, signature: wallet.sign(nonce) }
  const verified = await ask('POST', '/v1/auth/verify', { body: proof })
  expect(verified.status).toBe(200)
  expect(verified.json).toEqual({
    ...{ access_token: expect.any(String), token_type: 'Bearer', expires_in: 900, nonce },
    ...{ refresh_token: expect.any(String), subject: upper, namespace: 'default', signature_verified: true },
    api_key: expect.stringMatching(/^ak_\w+:default$/),
  })
  const { access_token: token, refresh_token: refreshToken, api_key: key } = verified.json

  for (const path of ['/v1/auth/jwks', '/.well-known/jwks.json']) {
    const { protectedHeader } = await jwtVerify(token, createRemoteJWKSet(new URL(url + path)))
    expect(protectedHeader.alg).toBe('RS256')
  }
  const { iat, nbf, exp } = decodeJwt(token)
  const common = { authenticated: true, namespace: 'default', require_auth: true, address: wallet.address }
  expect((await ask('GET', '/v1/auth/whoami', { headers: bearer(token) })).json).toEqual({
    ...{ ...common, method: 'jwt', subject: upper, issuer: 'debros-gateway', audience: 'gateway' },
    ...{ issued_at: iat, not_before: nbf, expires_at: exp },
  })
  // Clients send both. In that case an expired token does not matter.
  const both = { authorization: 'Bearer a.b.c', 'x-api-key': key }
  const who = await ask('GET', '/v1/auth/whoami', { headers: both })
  expect(who.json).toEqual({ ...common, method: 'api_key', api_key: 'ak_…' })

  const refreshed = await ask('POST', '/v1/auth/refresh', { body: { refresh_token: refreshToken } })
  expect(refreshed.json).toEqual({
    ...{ access_token: expect.any(String), token_type: 'Bearer', expires_in: 900, token: expect.any(String) },
    ...{ refresh_token: refreshToken, subject: upper, namespace: 'default' },
  })
  const logout = (body, headers = {}) => ask('POST', '/v1/auth/logout', { body, headers })
  expect((await logout({ all: true })).json).toMatchObject({ error: 'jwt required for all=true' })
  expect((await logout({ refresh_token: refreshToken })).json).toEqual({ status: 'ok', revoked: 1 })
  expect(await ask('POST', '/v1/auth/refresh', { body: { refresh_token: refreshToken } })).toMatchObject({
    ...{ status: 401, json: { error: 'invalid or expired refresh token', code: 'REFRESH_TOKEN_INVALID' } },
  })
  const other = await logIn(gateway, wallet)
  expect((await logout({ all: true }, bearer(token))).json).toEqual({ status: 'ok', revoked: 'all' })
  expect(
    (await ask('POST', '/v1/auth/refresh', { body: { refresh_token: other.refresh_token } })).status,
  ).toBe(401)
})

test('gateway login - mistakes get the documented errors', async () => {
  const gateway = await startGateway(node)
  const { ask } = gateway
  const [wallet, other] = [ethereumWallet(), ethereumWallet()]
  const good = await prove(gateway, wallet)
  const cases = [
    ['challenge', 'no json', 400, 'invalid json body'],
    ['challenge', { wallet: 5 }, 400, 'invalid json body'],
    ['challenge', { chain_type: 'BTC' }, 400, 'unsupported chain type'],
    ['challenge', { namespace: 'a::b' }, 400, expect.stringContaining('invalid namespace')],
    ['verify', {}, 400, 'wallet, nonce and signature are required'],
    ['verify', { ...good, nonce: 'a'.repeat(43) }, 400, 'invalid or expired nonce'],
    ['verify', { ...good, namespace: 'other' }, 400, 'invalid or expired nonce'],
    ['verify', { ...good, wallet: other.address }, 400, 'invalid or expired nonce'],
    ['verify', { ...good, signature: '0x12' }, 400, 'invalid signature format'],
    ['verify', { ...good, signature: wallet.sign(good.nonce, { v: 40 }) }, 401, 'signature recovery failed'],
    ['verify', { ...good, signature: other.sign(good.nonce) }, 401, 'signature does not match wallet'],
    ['refresh', {}, 400, 'refresh_token is required'],
    ['logout', {}, 400, 'nothing to revoke: provide refresh_token or all=true'],
    ['token', undefined, 401, 'missing API key'],
  ] as const
  for (const [path, body, status, error] of cases) {
    const answer = await ask('POST', `/v1/auth/${path}`, { ...(body !== undefined && { body }) })
    expect([path, answer.status, answer.json.error]).toEqual([path, status, error])
    expect(answer.json.code).toMatch(/^[A-Z_]+$/)
  }
  // None of these attempts has used up the nonce.
  expect((await ask('POST', '/v1/auth/verify', { body: good })).status).toBe(200)
  expect((await ask('POST', '/v1/auth/verify', { body: good })).json.error).toBe('invalid or expired nonce')
})

test('gateway login - the first wallet owns a namespace, and others cannot register in it', async () => {
  const gateway = await startGateway(node, { requireAuth: true, namespace: 'own' })
  const { ask } = gateway
  const [owner, other] = [ethereumWallet(), solanaWallet()]
  const namespace = 'shop'
  const body = { ...(await prove(gateway, owner, { namespace })), name: 'till' }
  const registered = await ask('POST', '/v1/auth/register', { body })
  expect(registered.status).toBe(201)
  const { client_id: id } = registered.json
  expect(registered.json).toEqual({
    client_id: expect.stringMatching(/^app_[\w-]{16}$/),
    app: {
      ...{ app_id: id, name: 'till', public_key: owner.publicKey, namespace },
      wallet: owner.address.slice(2),
    },
    signature_verified: true,
  })
  const sol = { namespace, chain_type: 'SOL' }
  for (const path of ['register', 'api-key']) {
    const refused = await ask('POST', `/v1/auth/${path}`, { body: await prove(gateway, other, sol) })
    expect(refused).toMatchObject({
      status: 403,
      json: { error: 'forbidden: not an owner of namespace', code: 'NOT_AUTHORIZED' },
    })
  }
  const { access_token: token } = await logIn(gateway, owner, { namespace })
  const grant = { wallet: '*', rights: ['read'] }
  const { access_token: late } = await logIn(gateway, other, sol)
  for (const path of ['storage/list', 'pubsub/topics', 'apps', 'rqlite/schema']) {
    const answer = await ask('GET', `/v1/${path}`, { headers: bearer(late) })
    const { error } = answer.json
    expect([path, answer.status, error]).toEqual([path, 403, 'forbidden: not an owner of namespace'])
  }
  expect((await ask('PUT', '/v1/auth/grants', { body: grant, headers: bearer(late) })).status).toBe(403)
  expect((await ask('PUT', '/v1/auth/grants', { body: grant, headers: bearer(token) })).status).toBe(200)
  expect((await ask('GET', '/v1/auth/grants', { headers: bearer(token) })).json).toEqual({
    ...{ grants: [grant], count: 1 },
  })

  const key = async () =>
    (await ask('POST', '/v1/auth/api-key', { body: await prove(gateway, other, sol) })).json
  const first = await key()
  expect(first).toEqual({
    ...{ api_key: expect.stringMatching(/:shop$/), namespace, plan: 'free', wallet: other.address },
  })
  expect((await key()).api_key).toBe(first.api_key)
  const headers = { 'x-api-key': first.api_key }
  expect((await ask('POST', '/v1/auth/token', { headers })).json).toEqual({
    ...{ access_token: expect.any(String), token_type: 'Bearer', expires_in: 900, namespace },
  })
  expect((await ask('DELETE', '/v1/auth/api-key', { headers })).json).toEqual({ status: 'ok' })
  expect((await ask('GET', '/v1/auth/whoami', { headers })).status).toBe(401)
  expect((await key()).api_key).not.toBe(first.api_key)

  // The gateway's own namespace is open to everybody, like `default`.
  for (const wallet of [ethereumWallet(), solanaWallet()]) {
    expect(await logIn(gateway, wallet)).toMatchObject({ namespace: 'own', api_key: expect.any(String) })
  }
})

test('gateway login - a wallet may sign the message, but only for the page that asks', async () => {
  const gateway = await startGateway(node)
  const wallet = solanaWallet()
  const ask = (path, body, origin) =>
    gateway.ask('POST', `/v1/auth/${path}`, { body, headers: { ...(origin && { origin }) } })
  for (const origin of [undefined, 'http://localhost:3000']) {
    const { nonce, message } = (await ask('challenge', { wallet: wallet.address }, origin)).json
    expect(message).toContain(`${new URL(origin ?? gateway.url).host} wants you to sign in`)
    const proof = { wallet: wallet.address, nonce, signature: wallet.sign(message) }
    expect((await ask('verify', proof, 'http://evil.example')).status).toBe(401)
    expect((await ask('verify', { ...proof, message }, 'http://evil.example')).status).toBe(400)
    expect((await ask('verify', proof, origin)).status).toBe(200)
  }
})

test.each([
  ['Ethereum', ethereumWallet, {}],
  ['Solana', solanaWallet, { chain_type: 'SOL' }],
])(
  "gateway login - any gateway, and the page's own server, can verify what an %s wallet signed",
  async (_, newWallet, chain) => {
    const [first, second] = [await startGateway(node), await startGateway(node)]
    const listed = await startGateway(node, { allowedOrigins: ['https://*.shop.example'] })
    const wallet = newWallet()
    const challenge = async (gateway: Gateway, headers) => {
      const body = { wallet: wallet.address, ...chain }
      const { json } = await gateway.ask('POST', '/v1/auth/challenge', { body, headers })
      const proof = {
        wallet: wallet.address,
        nonce: json.nonce,
        signature: wallet.sign(json.message),
        ...chain,
      }
      return { proof, message: json.message }
    }
    const verify = async ({ ask }: Gateway, body, headers = {}) => {
      const { status, json } = await ask('POST', '/v1/auth/verify', { body, headers })
      return json.error ?? status
    }
    const page = (name: string) => ({ origin: `https://${name}` })
    const isRefused = expect.stringContaining('evil.example')

    const byProgram = await challenge(first, {})
    expect(byProgram.message).toContain(new URL(first.url).host)
    expect(await verify(second, byProgram.proof)).toBe(200)
    const byPage = await challenge(first, page('www.shop.example'))
    expect(byPage.message).toMatch(/^www\.shop\.example wants you/)
    expect(await verify(second, byPage.proof, page('evil.example'))).toEqual(isRefused)
    expect(await verify(second, { ...byPage.proof, message: byPage.message })).toBe(200)
    expect(await verify(listed, (await challenge(listed, page('a.shop.example'))).proof)).toBe(200)
    const byOther = await challenge(first, page('a.shop.example'))
    expect(await verify(listed, byOther.proof, page('b.shop.example'))).toBe(200)
    // The list decides, whoever asks.
    for (const origin of ['http://evil.example', 'https://evil.example']) {
      const { proof, message } = await challenge(first, { origin })
      expect(await verify(listed, proof)).toEqual(isRefused)
      expect(await verify(listed, { ...proof, message })).toEqual(isRefused)
      expect(await verify(listed, proof, page('a.shop.example'))).toEqual(isRefused)
    }
    // The page's server asks for the nonce, and the page writes the message.
    const { proof, message } = await challenge(listed, {})
    const own = message.replaceAll(new URL(listed.url).host, 'www.shop.example')
    expect(await verify(listed, { ...proof, message: own, signature: wallet.sign(own) })).toBe(200)
  },
)

test('gateway login - a login that began at an earlier version can be finished', async () => {
  const gateway = await startGateway(node)
  const wallet = ethereumWallet()
  const { host } = new URL(gateway.url)
  // Earlier versions kept the site out of the nonce.
  const { nonce } = await node().login.challenge({ wallet: wallet.address })
  expect(nonce).toMatch(/^\w{43}$/)
  const issuedMs = Number(fromBase62(nonce.slice(0, 7)))
  const message = writeLoginMessage(parseWallet(wallet.address), {
    ...{ site: { domain: host, uri: `http://${host}` }, nonce, issuedMs, expiresMs: issuedMs + 300_000 },
  })
  const proof = { wallet: wallet.address, nonce, signature: wallet.sign(message) }
  expect((await gateway.ask('POST', '/v1/auth/verify', { body: proof })).status).toBe(200)
})

test('gateway login - the page hands keys only to programs on this machine, and echoes no parameter', async () => {
  const { ask } = await startGateway(node)
  const page = (parameters) => ask('GET', `/v1/auth/login?${new URLSearchParams(parameters)}`)
  expect((await page({})).json.error).toBe('callback parameter is required')
  const elsewhere = [
    ...['https://example.com/', 'http://localhost.example.com/', 'http://localhost@example.com/'],
    ...['javascript:alert(1)', 'http://user@localhost/', 'http://10.0.0.1/', '//localhost/', 'x'],
  ]
  for (const callback of elsewhere)
    expect([callback, (await page({ callback })).status]).toEqual([callback, 400])
  const markup = '"><script>alert(1)</script>'
  for (const callback of ['http://localhost:8123/', 'http://127.0.0.1/', 'http://[::1]:1/']) {
    const { status, headers, bytes } = await page({
      callback: callback + markup,
      state: markup,
      plan: markup,
    })
    expect([status, headers.get('content-type')]).toEqual([200, 'text/html; charset=utf-8'])
    expect(bytes.toString()).not.toContain('alert(1)')
    const policy = headers.get('content-security-policy')
    expect(policy).toContain(`form-action ${new URL(callback).origin};`)
    expect(policy).toContain("default-src 'none'")
  }
})
