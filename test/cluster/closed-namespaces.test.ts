/** A sign-in opens no namespace to every wallet, unless the node is set to allow that. */

import { expect, onTestFinished, test } from 'vitest'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { newClient } from '../../src/client/index.ts'
import { createNode, MemoryDataDir } from '../../src/index.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { ethereumWallet } from '../wallets.ts'
import { startGateway } from './gateway.ts'

/** Lets wallets claim unused namespaces. */
const CLAIMS = { requireWalletGrant: false }

async function signIn(node, namespace: string, { address: wallet, sign } = ethereumWallet()) {
  const gateway = await startGateway(() => node, { namespace: 'shop', requireAuth: true })
  const { nonce } = (await gateway.ask('POST', '/v1/auth/challenge', { body: { wallet, namespace } })).json
  return await gateway.ask('POST', '/v1/auth/verify', {
    body: { wallet, namespace, nonce, signature: sign(nonce) },
  })
}

test.each(['default', 'shop'])(
  'a new wallet gets into %s only by the command that its rejection names',
  { tags: 'ci' },
  async (namespace) => {
    await using node = await createNode({ dataDir: new MemoryDataDir() })
    const wallet = ethereumWallet()
    const rejected = await signIn(node, namespace, wallet)
    expect([rejected.status, rejected.json.code]).toEqual([403, 'NOT_AUTHORIZED'])
    expect([...(await node.login.grants({ namespace }))]).toEqual([])

    const command = /"debros (grant [^"]*)"/.exec(rejected.json.error)[1].split(' ')
    expect(await debros([...command, '--peers', node.multiaddrs[0]])).toMatchObject({ code: 0 })
    expect((await signIn(node, namespace, wallet)).json.api_key).toBeTruthy()
    expect((await signIn(node, namespace)).json.code).toBe('NOT_AUTHORIZED')
  },
)

test('a standalone gateway cannot open a namespace either', async () => {
  await using node = await createNode({ ...CLAIMS, dataDir: new MemoryDataDir() })
  await using gateway = newClient({ appName: 'default', bootstrapPeers: [node.multiaddrs[0]] })
  const { address: wallet, sign } = ethereumWallet()
  const { nonce } = await gateway.logins().challenge({ wallet })
  await expect(
    gateway.logins().verify({ wallet, nonce, signature: sign(nonce) }, { shared: true }),
  ).rejects.toThrow('debros grant')
})

test('a namespace that was opened admits no new wallet, and is reported until an administrator decides', {
  tags: 'ci',
}, async () => {
  const dataDir = new MemoryDataDir()
  const doctor = async (node) => (await debros(['doctor', '--peers', node.multiaddrs[0]])).out
  {
    await using open = await createNode({ dataDir, openToWallets: true })
    expect((await signIn(open, 'default')).json.api_key).toBeTruthy()
    expect(await doctor(open)).not.toContain('every wallet')
  }
  await using node = await createNode({ dataDir })
  expect((await signIn(node, 'default')).json.code).toBe('NOT_AUTHORIZED')
  expect(await doctor(node)).toContain("debros grant '*' none --namespace default")
  await node.login.grant('*', ['read'], { namespace: 'default' })
  expect(await doctor(node)).not.toContain('every wallet')
  expect((await signIn(node, 'default')).json.api_key).toBeTruthy()
})

test("no wallet claims the namespace of a node's gateway through another port", async () => {
  await using node = await createNode({
    ...CLAIMS,
    dataDir: new MemoryDataDir(),
    gateway: { namespace: 'shop' },
  })
  await using client = newClient({ appName: 'shop', bootstrapPeers: [node.multiaddrs[0]] })
  expect((await client.logIn(ethereumWallet())).apiKey).toBeUndefined()
})

test('no wallet claims a namespace that holds only a durable topic', async () => {
  await using node = await createNode({ ...CLAIMS, dataDir: new MemoryDataDir() })
  await node.pubsub.keep('news', { count: 5 }, { namespace: 'topics' })
  expect((await signIn(node, 'topics')).json.api_key).toBeFalsy()
  expect((await signIn(node, 'unused')).json.api_key).toBeTruthy()
})

async function gatewayOf(node, kind: string) {
  if (kind !== 'standalone') return await startGateway(() => node, { namespace: 'shop' })
  const services = new CallerServices({ appName: 'shop', bootstrapPeers: [node.multiaddrs[0]] })
  onTestFinished(() => services.close())
  return await startGateway(() => node, { namespace: 'shop' }, services)
}
const KINDS = ['standalone', 'embedded']

test.each(KINDS)(
  'the %s gateway reserves its namespace on nodes that do not know it',
  { tags: 'ci' },
  async (kind) => {
    await using node = await createNode({ dataDir: new MemoryDataDir(), openToWallets: true })
    expect((await (await gatewayOf(node, kind)).ask('GET', '/v1/storage/list')).status).toBe(200)
    await using client = newClient({ appName: 'shop', bootstrapPeers: [node.multiaddrs[0]] })
    expect((await client.logIn(ethereumWallet())).apiKey).toBeUndefined()
    expect([...(await node.login.grants({ namespace: 'shop' }))]).toEqual([])
    expect((await signIn(node, 'shop')).json.api_key).toBeTruthy()
  },
)

test.each(KINDS)(
  "the %s gateway stores none of the operator's data in a claimed namespace",
  { tags: 'ci' },
  async (kind) => {
    await using node = await createNode({ ...CLAIMS, dataDir: new MemoryDataDir() })
    const peers = ['--peers', node.multiaddrs[0]]
    await using stranger = newClient({ appName: 'shop', bootstrapPeers: [node.multiaddrs[0]] })
    const { apiKey } = await stranger.logIn(ethereumWallet())
    const issued = await node.identity.issue({}, { namespace: 'shop' })
    const gateway = await gatewayOf(node, kind)
    const put = (key?: string) =>
      gateway.ask('POST', '/v1/storage/put?key=k', { body: 'v', headers: key ? { 'x-api-key': key } : {} })

    for (const own of [apiKey, (await stranger.keys().issue()).text])
      expect((await put(own)).status).toBe(201)
    expect((await put(issued.text)).status).toBe(409)
    const { code, error } = (await put()).json
    expect(code).toBe('NAMESPACE_CLAIMED')
    await debros([.../"debros (grant .*?)"/.exec(error)[1].split(' '), ...peers])
    expect((await put()).status).toBe(201)
  },
)

test("nor does the client library, through the gateway's URL", { tags: 'ci' }, async () => {
  const dataDir = new MemoryDataDir()
  {
    await using node = await createNode({ ...CLAIMS, dataDir })
    await using stranger = newClient({ appName: 'shop', bootstrapPeers: [node.multiaddrs[0]] })
    await stranger.logIn(ethereumWallet())
  }
  await using node = await createNode({ dataDir, gateway: { namespace: 'shop' } })
  const { text: apiKey } = await node.identity.issue({}, { namespace: 'shop' })
  await using client = newClient({ appName: 'shop', url: node.gatewayUrl, apiKey })
  await expect(client.storage().put('k', 'v')).rejects.toMatchObject({ code: 'NAMESPACE_CLAIMED' })
})

test('a configured API key is not registered in a claimed namespace', { tags: 'ci' }, async () => {
  await using node = await createNode({ ...CLAIMS, dataDir: new MemoryDataDir() })
  await signIn(node, 'other')
  const apiKeys = ['other', 'unused'].map((namespace) => ({ text: `key-${namespace}`, namespace }))
  await startGateway(() => node, { apiKeys })
  await expect.poll(() => node.identity.list({ namespace: 'unused' })).toHaveLength(1)
  expect(await node.identity.list({ namespace: 'other' })).toEqual([])
})
