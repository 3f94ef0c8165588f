/** Wallets log in over the client protocol, and through a gateway that runs without a node. */
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { createAuthorizer } from '../../src/api/access/index.ts'
import { Counters, silentLogger } from '../../src/base/index.ts'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { type ClientConfig, newClient } from '../../src/client/index.ts'
import { createNode, type DebrosNode, MemoryDataDir } from '../../src/index.ts'
import { createGatewayServer } from '../../src/server/gateway/index.ts'
import { ethereumWallet, solanaWallet } from '../wallets.ts'

let started: DebrosNode
const node = () => started

/** Strangers have no rights. */
beforeAll(async () => {
  const authorizer = createAuthorizer('[{"username": "ops", "password": "secret", "perms": ["all"]}]')
  started = await createNode({ dataDir: new MemoryDataDir(), authorizer, openToWallets: true })
  await vi.waitUntil(() => started.cluster.ready, { timeout: 20_000 })
})

afterAll(() => started.stop())

function clientOf(config: Partial<ClientConfig> = {}) {
  const client = newClient({ appName: 'chat', bootstrapPeers: node().multiaddrs, ...config })
  onTestFinished(() => client.disconnect())
  return client
}

test('client login - a client without a credential becomes a wallet, and does what its owner allows', async () => {
  const [owner, guest] = [clientOf(), clientOf()]
  await expect(owner.connect()).rejects.toMatchObject({ code: 'AUTH_REQUIRED' })
  const [wallet, other] = [ethereumWallet(), solanaWallet()]
  const { apiKey, refreshToken } = await owner.logIn(wallet)
  expect(await owner.keys().whoAmI()).toMatchObject({
    kind: 'wallet',
    name: wallet.address,
    namespace: 'chat',
  })
  await owner.storage().put('room', 'hello')

  await guest.logIn(other)
  const refused = { code: 'NOT_AUTHORIZED' }
  await expect(guest.storage().get('room')).rejects.toMatchObject(refused)
  await expect(guest.logins().grant('*', ['read'])).rejects.toMatchObject(refused)
  await owner.logins().grant('*', ['read'])
  expect(await guest.storage().get('room')).toBeDefined()
  await expect(guest.storage().put('room', 'x')).rejects.toMatchObject(refused)
  expect(
    await guest
      .logins()
      .grants()
      .catch(({ code }) => code),
  ).toBe('NOT_AUTHORIZED')
  expect([...(await owner.logins().grants())]).toEqual([['*', ['read']]])

  const { text } = await clientOf().logins().refresh(refreshToken)
  for (const credential of [{ accessToken: text }, { apiKey }]) {
    expect(await clientOf(credential).keys().whoAmI()).toMatchObject({ kind: 'wallet', name: wallet.address })
  }
  const app = await owner.apps().create({ name: 'bot' })
  expect(await guest.apps().list()).toEqual([app])
  expect(await owner.apps().update(app.id, { name: 'robot' })).toBe(true)
  expect(await owner.apps().get(app.id)).toEqual({ ...app, name: 'robot' })
  expect([await owner.apps().remove(app.id), await owner.apps().remove(app.id)]).toEqual([true, false])
})

test('client login - a wallet that has not finished logging in can do nothing else', async () => {
  const stranger = clientOf({ namespace: 'default' })
  const logins = stranger.logins()
  expect((await logins.challenge()).nonce).toHaveLength(43)
  for (const call of [logins.grants, logins.issueToken, logins.logoutAll, logins.revokeWalletKey]) {
    await expect(call.call(logins)).rejects.toMatchObject({ code: 'AUTH_REQUIRED' })
  }
  await expect(stranger.storage().get('k')).rejects.toMatchObject({ code: 'AUTH_REQUIRED' })
  const wallet = ethereumWallet()
  const { nonce } = await logins.challenge({ wallet: wallet.address })
  const proof = { wallet: wallet.address, nonce, signature: wallet.sign(nonce) }
  // Only administrators of a namespace can open it to everybody.
  const shared = { shared: true } as object
  await expect(logins.verify(proof, shared)).rejects.toMatchObject({ code: 'GATEWAY_NOT_ADMITTED' })
  await logins.verify(proof)
})

test('client login - a gateway without a node logs wallets in once an operator has admitted it', async () => {
  const gatewayWith = async (config: Partial<ClientConfig>) => {
    const bootstrapPeers = node().multiaddrs
    const services = new CallerServices({
      appName: 'gateway',
      namespace: 'default',
      bootstrapPeers,
      ...config,
    })
    const server = createGatewayServer(
      { services: () => services, logger: silentLogger, counters: new Counters() },
      { host: '127.0.0.1', port: 0, requireAuth: true },
    )
    await server.start()
    onTestFinished(async () => {
      await server.stop()
      await services.close()
    })
    return async (path: string, body?: object, headers = {}) => {
      const method = body === undefined ? 'GET' : 'POST'
      const init = { method, headers, ...(body !== undefined && { body: JSON.stringify(body) }) }
      const response = await fetch(`${server.url}/v1/auth/${path}`, init)
      return { status: response.status, json: await response.json() }
    }
  }
  const logIn = async (
    ask: Awaited<ReturnType<typeof gatewayWith>>,
    wallet = ethereumWallet(),
    body = {},
  ) => {
    const { json } = await ask('challenge', { wallet: wallet.address, ...body })
    const signature = wallet.sign(json.nonce)
    return await ask('verify', { wallet: wallet.address, nonce: json.nonce, signature, ...body })
  }
  const unknown = await gatewayWith({})
  expect(await logIn(unknown)).toMatchObject({ status: 403, json: { code: 'GATEWAY_NOT_ADMITTED' } })
  // A wallet needs nobody's permission for its own namespace.
  expect(await logIn(unknown, ethereumWallet(), { namespace: 'mine' })).toMatchObject({ status: 200 })

  const { text: apiKey } = await node().identity.issue({ rights: ['admin'] })
  const admitted = await gatewayWith({ apiKey })
  const wallet = ethereumWallet()
  const { json } = await logIn(admitted, wallet)
  expect(json).toMatchObject({ namespace: 'default', api_key: expect.any(String) })
  // Any gateway serves any client.
  for (const credential of [json.access_token, json.api_key]) {
    const who = await unknown('whoami', undefined, { authorization: `Bearer ${credential}` })
    expect(who).toMatchObject({ status: 200, json: { authenticated: true, address: wallet.address } })
  }
  expect((await logIn(unknown)).status).toBe(200)
  expect((await unknown('jwks')).json.keys).toHaveLength(1)
  const all = await unknown('logout', { all: true }, { authorization: `Bearer ${json.access_token}` })
  expect(all.json).toEqual({ status: 'ok', revoked: 'all' })
  expect((await admitted('refresh', { refresh_token: json.refresh_token })).status).toBe(401)
})
