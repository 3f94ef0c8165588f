/** `debros key rotate-signing`: nothing that was made from the old secrets works afterwards. */
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createAuthorizer, isSamePrincipal } from '../../src/api/access/index.ts'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { principalFromWire, principalToWire } from '../../src/cluster/codec/principal-codec.ts'
import { createNode, MemoryDataDir } from '../../src/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { ethereumWallet } from '../wallets.ts'
import { forServers } from './for-servers.ts'
import { startGateway } from './gateway.ts'

const SLOW = { tags: 'ci', timeout: 120_000 }
const WAIT = { timeout: 30_000 }
const INVALID = { code: 'AUTH_INVALID' }
const SHOP = { namespace: 'shop' }
const wallet = ethereumWallet()

const authenticate = (node, credential) => node.identity.authenticate(credential, '127.0.0.1')
const rotate = (node, flags = ['--yes'], env = {}) =>
  debrosWith('', ['key', 'rotate-signing', ...flags], { BOOTSTRAP_PEERS: node.multiaddrs[0], ...env })

async function prove(node) {
  const { nonce } = await node.login.challenge({}, SHOP)
  return { wallet: wallet.address, nonce, signature: wallet.sign(nonce) }
}

/** One of everything that depends on the secrets, and an issued API key, which does not. */
async function signIn(node) {
  const { accessToken, apiKey, refreshToken } = await node.login.verify(await prove(node), SHOP)
  const issued = { kind: 'key', text: (await node.identity.issue({ rights: ['admin'] }, SHOP)).text }
  const exchanged = await node.login.issueToken({ principal: await authenticate(node, issued) })
  const credentials = [
    { kind: 'token', text: accessToken.text },
    { kind: 'key', text: apiKey },
    { kind: 'token', text: exchanged.text },
  ]
  return { credentials, issued, refreshToken, proof: await prove(node) }
}

async function expectEnded(node, { credentials, refreshToken, proof }) {
  await expect(node.login.refresh(refreshToken)).rejects.toMatchObject({ code: 'REFRESH_TOKEN_INVALID' })
  await expect(node.login.verify(proof, SHOP)).rejects.toMatchObject({ code: 'NONCE_INVALID' })
  for (const credential of credentials)
    await expect(authenticate(node, credential)).rejects.toMatchObject(INVALID)
}

async function expectValid(node, { credentials }) {
  for (const credential of credentials) {
    const principal = await authenticate(node, credential)
    await node.storage.put(Buffer.from('k'), Buffer.from('v'), { ...SHOP, principal })
  }
}

test('signing keys - are replaced on every node, also through a snapshot and a restart', SLOW, async () => {
  await using cluster = await startCluster({
    requireWalletGrant: false,
    nodes: 3,
    raft: { catchUpMs: 1, catchUpBytes: 1, catchUpDiskBytes: 0 },
  })
  const leader = await cluster.leader()
  const [follower, away] = [1, 2].map((step) => (leader + step) % 3)
  const node = (position) => cluster.nodes[position].node
  const old = await signIn(node(leader))
  for (const { node } of cluster.nodes) await expectValid(node, old)
  const [oldKey] = await node(leader).login.tokenKeys()
  const ended = vi.fn()
  node(away).identity.watch(await authenticate(node(away), old.credentials[1]), ended)
  const restored = vi.spyOn(forServers(node(away)).identity, 'reload')

  cluster.isolate(away)
  expect(await rotate(node(follower))).toMatchObject({
    code: 0,
    out: expect.stringContaining('sign in again'),
  })
  const fresh = await signIn(node(follower))
  // The leader keeps its log for a member that it has heard from recently.
  const awayAt = (await node(away).cluster.status()).raft.lastLogIndex
  await vi.waitFor(async () => {
    for (const position of [leader, follower]) {
      await expectValid(node(position), fresh)
      await node(position).cluster.snapshot({ trailingEntries: 0 })
      const { lastLogIndex, logEntries } = (await node(position).cluster.status()).raft
      expect(lastLogIndex - logEntries).toBeGreaterThan(awayAt + 5)
    }
  }, WAIT)
  cluster.heal()
  await vi.waitFor(() => expect(ended.mock.calls).toMatchObject([[INVALID]]), WAIT)
  expect(restored).toHaveBeenCalled()
  await cluster.kill(follower)
  await cluster.restart(follower)
  await cluster.converged()
  for (const { node } of cluster.nodes) {
    await expectEnded(node, old)
    await expectValid(node, { credentials: [...fresh.credentials, old.issued] })
    await node.login.refresh(fresh.refreshToken)
    expect(await node.login.tokenKeys()).toEqual([expect.not.objectContaining({ kid: oldKey.kid })])
  }
  await rotate(node(leader))
  await expectEnded(node(away), fresh)
})

test('signing keys - end open feeds of clients and of every kind of gateway', SLOW, async () => {
  await using cluster = await startCluster({ requireWalletGrant: false, nodes: 1 })
  const [{ node }] = cluster.nodes
  const old = await signIn(node)
  const standalone = new CallerServices({ appName: 'gateway', bootstrapPeers: [node.multiaddrs[0]] })
  onTestFinished(() => standalone.close())
  const gateways = [
    await startGateway(() => node),
    await startGateway(() => node, { threads: 1 }),
    await startGateway(() => node, {}, standalone),
  ]
  const getAll = (path, { credentials }) =>
    Promise.all(
      gateways.flatMap(({ url }) =>
        credentials.map(({ text }) => fetch(url + path, { headers: { authorization: `Bearer ${text}` } })),
      ),
    )
  const statuses = (responses) => [...new Set(responses.map(({ status }) => status))]
  const streams = await getAll('/v1/storage/watch', old)
  expect(statuses(streams)).toEqual([200])
  const clients = old.credentials.map(({ kind, text }) =>
    cluster.client({ appName: 'shop', [kind === 'key' ? 'apiKey' : 'accessToken']: text }),
  )
  const feeds = await Promise.all(clients.map((client) => client.storage().watch('')))

  await rotate(node)
  expect(statuses(await getAll('/v1/storage/list', old))).toEqual([401])
  for (const stream of streams) expect(await stream.text()).toContain('AUTH_INVALID')
  for (const feed of feeds) await expect(Array.fromAsync(feed)).rejects.toMatchObject(INVALID)
  for (const client of clients) await expect(client.storage().get('k')).rejects.toMatchObject(INVALID)
  expect(statuses(await getAll('/v1/storage/list', await signIn(node)))).toEqual([200])
  await clients[0].logOut()
  await clients[0].logIn(wallet)
  await clients[0].storage().put('k', 'v')
})

test('signing keys - a request in flight gets no new token, and the leader rejects it', async () => {
  await using node = await createNode({ requireWalletGrant: false, dataDir: new MemoryDataDir() })
  const { credentials } = await signIn(node)
  const principals = await Promise.all(credentials.map((credential) => authenticate(node, credential)))
  await rotate(node)
  for (const principal of principals) {
    // A token never buys another.
    const code = principal.expiresMs === undefined ? 'AUTH_INVALID' : 'AUTH_REQUIRED'
    await expect(node.login.issueToken({ principal })).rejects.toMatchObject({ code })
    expect(node.identity.decide(principal, 'read', { kind: 'database', ...SHOP }).allowed).toBe(false)
    const forwarded = principalFromWire(principalToWire(principal))
    await expect(node.identity.checkForwarded(forwarded)).rejects.toMatchObject(INVALID)
    expect(isSamePrincipal(principal, { ...principal, generation: 1 })).toBe(false)
  }
})

test('signing keys - only an operator replaces them, after a confirmation', SLOW, async () => {
  const users = [
    { username: 'ops', password: 'p', perms: ['all'] },
    { username: 'bob', password: 'p', perms: ['query', 'execute'] },
  ]
  const authorizer = createAuthorizer(JSON.stringify(users))
  await using node = await createNode({ requireWalletGrant: false, dataDir: new MemoryDataDir(), authorizer })
  const old = await signIn(node)
  const keys = [old.issued, old.credentials[1]].map(({ text }) => ({ DEBROS_API_KEY: text }))
  for (const env of [...keys, { DEBROS_USER: 'bob:p' }])
    expect((await rotate(node, ['--yes'], env)).error).toContain('only an operator')
  expect(await rotate(node)).toMatchObject({
    code: 1,
    error: expect.stringContaining('needs to know who calls'),
  })
  expect((await rotate(node, [], { DEBROS_USER: 'ops:p' })).error).toContain('nothing was changed')
  await expectValid(node, old)
  await rotate(node, ['--yes'], { DEBROS_USER: 'ops:p' })
  await expectEnded(node, old)
})

test('signing keys - an older backup revives them only in a new cluster, and says so', SLOW, async () => {
  const start = () =>
    createNode({ requireWalletGrant: false, dataDir: new MemoryDataDir(), http: { port: 0 } })
  const run = async (node, ...args) => {
    await expect.poll(() => node.cluster.ready, WAIT).toBe(true)
    const { code, out, error } = await debrosWith('', [...args, '--api', node.apiUrl])
    expect(code, error).toBe(0)
    return out
  }
  const [before, after] = ['before.tar', 'after.tar'].map((name) => join(temporaryDirectory(), name))
  await using node = await start()
  const old = await signIn(node)
  await run(node, 'backup', '--all', before)
  await rotate(node)
  await run(node, 'restore', before)
  await expectEnded(node, old)
  const fresh = await signIn(node)
  await run(node, 'backup', '--all', after)

  await using successor = await start()
  for (const file of [after, before]) await run(successor, 'restore', file)
  await expectEnded(successor, old)
  await expectValid(successor, fresh)

  await using rotatedFirst = await start()
  await rotate(rotatedFirst)
  await run(rotatedFirst, 'restore', '--access', 'import', before)
  await expectEnded(rotatedFirst, old)
  await expectValid(rotatedFirst, { credentials: [old.issued] })

  await using unaware = await start()
  expect(await run(unaware, 'restore', before)).toContain('debros key rotate-signing')
  await expectValid(unaware, old)

  // A sign-in before the recovery must not lock out the lost cluster's wallets.
  await using visited = await start()
  await signIn(visited)
  await run(visited, 'restore', '--access', 'import', before)
  await expectValid(visited, old)
})
