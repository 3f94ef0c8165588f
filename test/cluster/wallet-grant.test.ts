/** With `node.require_wallet_grant`, a new wallet is not a credential. */
import { setImmediate } from 'node:timers/promises'
import { beforeAll, expect, test, vi } from 'vitest'
import { Identity } from '../../src/auth/identity.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { ethereumWallet } from '../wallets.ts'
import { startGateway } from './gateway.ts'
import { PATIENT_READS } from './timing.ts'

let cluster: TestCluster
const node = (position = 0) => cluster.nodes[position]!.node

beforeAll(async () => {
  cluster = await startCluster({ timing: PATIENT_READS, nodes: 2, requireWalletGrant: true })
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
