/** By default, a new wallet is not a credential. */
import { setImmediate } from 'node:timers/promises'
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Identity } from '../../src/auth/identity.ts'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { newClient } from '../../src/client/index.ts'
import { createNode, MemoryDataDir } from '../../src/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { ethereumWallet } from '../wallets.ts'
import { startGateway } from './gateway.ts'
import { PATIENT_READS } from './timing.ts'

let cluster: TestCluster
const node = (position = 0) => cluster.nodes[position]!.node

beforeAll(async () => {
  cluster = await startCluster({ timing: PATIENT_READS, nodes: 2 })
  return () => cluster.close()
})

async function logIn(namespace: string, { address: wallet, sign } = ethereumWallet()) {
  const gateway = await startGateway(() => node(1), { namespace: 'own', requireAuth: true })
  const { nonce } = (await gateway.ask('POST', '/v1/auth/challenge', { body: { wallet, namespace } })).json
  const body = { wallet, namespace, nonce, signature: sign(nonce) }
  return { gateway, response: await gateway.ask('POST', '/v1/auth/verify', { body }) }
}

test('required grants - an unknown wallet neither claims nor opens a namespace', async () => {
  for (const namespace of ['unused', 'default', 'own']) {
    const { response } = await logIn(namespace)
    expect([response.status, response.json.code]).toEqual([403, 'NOT_AUTHORIZED'])
    expect([...(await node().login.grants({ namespace }))]).toEqual([])
  }
})

test.each(['one', 'every'])(
  'required grants - a grant to %s wallet gives just its rights',
  async (namespace) => {
    const wallet = ethereumWallet()
    const grantee = namespace === 'one' ? wallet.address : '*'
    await node().login.grant(grantee, ['read'], { namespace })
    const { gateway, response } = await logIn(namespace, wallet)
    const headers = { 'X-API-Key': response.json.api_key }
    expect((await gateway.ask('POST', '/v1/db/query', { headers, body: { sql: 'SELECT 1' } })).status).toBe(
      200,
    )
    expect((await gateway.ask('POST', '/v1/storage/put?key=a', { headers, body: 'b' })).status).toBe(403)

    const renew = async () => {
      const body = { refresh_token: response.json.refresh_token, namespace }
      const refreshed = await gateway.ask('POST', '/v1/auth/refresh', { body })
      return [refreshed.status, (await gateway.ask('POST', '/v1/auth/token', { headers })).status]
    }
    expect(await renew()).toEqual([200, 200])

    await node().login.grant(grantee, [], { namespace })
    expect(await renew()).toEqual([403, 403])
    expect((await logIn(namespace, wallet)).response.status).toBe(403)
  },
)

test('required grants - a refresh waits for grants that are loading', async () => {
  const [wallet, namespace] = [ethereumWallet(), 'loading']
  await node().login.grant(wallet.address, ['read'], { namespace })
  const { response } = await logIn(namespace, wallet)
  // As after a restart, nobody has rights until the load ends.
  using decide = vi.spyOn(Identity.prototype, 'decide').mockReturnValue({ allowed: false })
  using _loaded = vi.spyOn(Identity.prototype, 'loaded', 'get').mockImplementation(async () => {
    await setImmediate()
    decide.mockRestore()
  })
  await expect(node(1).login.refresh(response.json.refresh_token)).resolves.toBeDefined()
})

test('required grants - a wallet cannot claim a namespace at the peer port before its program runs', async () => {
  const stranger = cluster.client({ namespace: 'hello' })
  await expect(stranger.logIn(ethereumWallet())).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
  expect(node().identity.ownerOf('hello')).toBeUndefined()
})

test('required grants - an earlier owner stays', async () => {
  const [dataDir, wallet] = [new MemoryDataDir(), ethereumWallet()]
  for (const options of [{ requireWalletGrant: false }, {}]) {
    await using one = await createNode({ dataDir, ...options })
    await using client = newClient({ appName: 'mine', bootstrapPeers: [one.multiaddrs[0]] })
    await client.logIn(wallet)
    expect((await client.keys().whoAmI()).rights).toContain('admin')
  }
})

describe.each(['embedded', 'standalone'])('%s gateway', (kind) => {
  test('local sign-ins - only they claim, open or enter what was opened', async () => {
    const options = { requireWalletGrant: 'local', openToWallets: true }
    await using one = await createNode({ dataDir: new MemoryDataDir(), ...options })
    const standalone = new CallerServices({ appName: 'default', bootstrapPeers: [one.multiaddrs[0]] })
    onTestFinished(() => standalone.close())
    const { ask } = await startGateway(() => one, {}, kind === 'standalone' ? standalone : undefined)
    const signIn = async (namespace, headers, { address: wallet, sign } = ethereumWallet()) => {
      const { nonce } = (await ask('POST', '/v1/auth/challenge', { headers, body: { wallet, namespace } }))
        .json
      const body = { wallet, namespace, nonce, signature: sign(nonce) }
      const { json } = await ask('POST', '/v1/auth/verify', { headers, body })
      return json.code ?? (json.api_key ? 'has rights' : 'has none')
    }
    const strangers = [
      { origin: 'https://stranger.example' },
      { origin: 'null' },
      { 'x-forwarded-for': '192.0.2.1' },
    ]
    for (const namespace of ['unused', 'default']) {
      for (const headers of strangers) expect(await signIn(namespace, headers)).toBe('NOT_AUTHORIZED')
      expect(await signIn(namespace, { origin: 'http://localhost:5173' })).toBe('has rights')
      for (const headers of strangers) expect(await signIn(namespace, headers)).toBe('NOT_AUTHORIZED')
    }
    await one.login.grant('*', ['read'])
    expect(await signIn('default', strangers[0])).toBe('has rights')
  })
})
