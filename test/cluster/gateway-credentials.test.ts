/** Which credentials a gateway needs by default, and how they end. */
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { newClient } from '../../src/client/index.ts'
import { createNode, type DebrosNode, MemoryDataDir } from '../../src/index.ts'
import { keyTextOf } from '../../src/server/gateway/configured-keys.ts'
import { ethereumWallet } from '../wallets.ts'
import { startGateway } from './gateway.ts'

const INVALID = { code: 'AUTH_INVALID' }
let node: DebrosNode

beforeAll(async () => {
  node = await createNode({ dataDir: new MemoryDataDir(), gateway: {}, http: {} })
  return () => node.stop()
})

async function post(url: string, headers = {}, body = {}) {
  return await (await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })).json()
}

test('a gateway and its console require a credential of callers and pages on this machine', async () => {
  const required = { code: 'AUTH_REQUIRED' }
  for (const headers of [{}, { origin: 'http://localhost:3000' }])
    expect(await post(`${node.gatewayUrl}/v1/db/query`, headers, { sql: 'SELECT 1' })).toMatchObject(required)
  expect(await post(`${node.gatewayUrl}/console/api/session`)).toMatchObject(required)
})

test.each([
  ...['true', '', 'Local', 0].map((requireAuth) => [{ gateway: { requireAuth } }, 'requireAuth']),
  [{ requireWalletGrant: '' }, 'requireWalletGrant'],
  [{ openToWallets: 'false' }, 'openToWallets'],
  [{ trustedGateways: ['10.0.0.0/'] }, 'trustedGateways'],
  [{ gateway: { trustedProxies: ['10.0.0.0/'] } }, 'trustedProxies'],
  [{ gateway: { apiKeys: [{ text: '', namespace: 'shop' }] } }, 'apiKeys'],
  [{ authorizer: Promise.resolve() }, 'authorizer'],
])('a node does not start with %j', async (options, name) => {
  await expect(createNode({ dataDir: new MemoryDataDir(), ...options })).rejects.toMatchObject({
    code: 'NODE_INIT_INVALID',
    message: expect.stringContaining(name),
  })
})

test('a gateway takes an unknown value of requireAuth for true', async () => {
  const { ask } = await startGateway(() => node, { requireAuth: 'Local' })
  expect((await ask('GET', '/v1/auth/whoami')).json).toMatchObject({ code: 'AUTH_REQUIRED' })
})

test('a wallet without a grant is told the command for end users', async () => {
  const { address: wallet, sign } = ethereumWallet()
  const { nonce } = await post(`${node.gatewayUrl}/v1/auth/challenge`, {}, { wallet })
  const proof = { wallet, nonce, signature: sign(nonce) }
  expect(await post(`${node.gatewayUrl}/v1/auth/verify`, {}, proof)).toMatchObject({
    code: 'NOT_AUTHORIZED',
    error: expect.stringMatching(/debros grant 0x\w+ rows --namespace default/),
  })
})

async function gatewayWith(kind: string, apiKeys) {
  const standalone = new CallerServices({ appName: 'default', bootstrapPeers: [node.multiaddrs[0]] })
  onTestFinished(() => standalone.close())
  const { ask } = await startGateway(() => node, { apiKeys }, kind === 'standalone' ? standalone : undefined)
  return async (key: string) => (await ask('GET', '/v1/auth/whoami', { headers: { 'x-api-key': key } })).json
}

describe.each(['embedded', 'standalone'])('%s gateway', (kind) => {
  test('a configured key works only where it is listed', async () => {
    const text = `the key of the ${kind}`
    const listing = await gatewayWith(kind, [{ text, namespace: 'shop' }])
    expect(await listing(text)).toMatchObject({ namespace: 'shop' })

    const [without, moved] = [
      await gatewayWith(kind, []),
      await gatewayWith(kind, [{ text, namespace: 'lib' }]),
    ]
    // Whoever has the key can compute its regular form.
    for (const key of [text, keyTextOf(text)]) {
      expect(await without(key)).toMatchObject(INVALID)
      expect(await moved(key)).toMatchObject(INVALID)
      for (const url of [node.gatewayUrl, node.apiUrl])
        expect(await post(`${url}/console/api/session`, { 'x-api-key': key })).toMatchObject(INVALID)
    }
    await using client = newClient({ appName: 'shop', url: node.gatewayUrl, apiKey: keyTextOf(text) })
    await expect(client.keys().whoAmI()).rejects.toMatchObject(INVALID)
    expect(await listing(text)).toMatchObject({ namespace: 'shop' })
  })
})

test('a configured key cannot be rotated, and stays valid', async () => {
  const text = 'a key to keep'
  const listing = await gatewayWith('embedded', [{ text, namespace: 'kept' }])
  await listing(text)
  const [{ id }] = await node.identity.list({ namespace: 'kept' })
  await expect(node.identity.rotate(id, { overlapMs: 0 })).rejects.toMatchObject({
    code: 'KEY_INVALID',
    message: expect.stringContaining('gateway.api_keys'),
  })
  expect(await listing(text)).toMatchObject({ namespace: 'kept' })
})

test('the console rejects a configured key that is now listed for another namespace', async () => {
  const [text, dataDir] = ['a key that moves', new MemoryDataDir()]
  const sessionWith = async (namespace) => {
    await using own = await createNode({ dataDir, gateway: { apiKeys: [{ text, namespace }] } })
    const headers = { 'x-api-key': text }
    await fetch(`${own.gatewayUrl}/v1/auth/whoami`, { headers }) // waits until the key is registered
    return await post(`${own.gatewayUrl}/console/api/session`, headers)
  }
  expect(await sessionWith('shop')).toMatchObject({ namespace: 'shop' })
  expect(await sessionWith('test')).toMatchObject(INVALID)
})

test("logging out everywhere ends the wallet's API key, and no token buys another", async () => {
  const { address: wallet, sign } = ethereumWallet()
  await node.login.grant(wallet, ['read'])
  const auth = (route: string, headers, body) => post(`${node.gatewayUrl}/v1/auth/${route}`, headers, body)
  const signIn = async () => {
    const { nonce } = await auth('challenge', {}, { wallet })
    return await auth('verify', {}, { wallet, nonce, signature: sign(nonce) })
  }
  for (const withToken of [false, true]) {
    const { api_key, access_token: accessToken, refresh_token } = await signIn()
    expect(await auth('token', { 'x-api-key': api_key })).toHaveProperty('access_token')
    const body = { all: true, ...(withToken && { refresh_token }) }
    expect((await auth('logout', { authorization: `Bearer ${accessToken}` }, body)).revoked).toBe('all')
    expect(await auth('token', { 'x-api-key': api_key })).toMatchObject(INVALID)
    await using client = newClient({ appName: 'default', url: node.gatewayUrl, accessToken })
    await expect(client.logins().issueToken()).rejects.toMatchObject({ code: 'AUTH_REQUIRED' })
  }
})
