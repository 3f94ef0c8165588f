/** The client library at a gateway's URL: in a node, in I/O workers, standalone, and behind nginx. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, connect as dial } from 'node:net'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { createAuthorizer } from '../../src/api/access/index.ts'
import { Counters, silentLogger } from '../../src/base/index.ts'
import { clientConfig } from '../../src/cli/connect/client-options.ts'
import { runGateway } from '../../src/cli/gateway/run-gateway.ts'
import { newClient } from '../../src/client/index.ts'
import { readGatewayConfig } from '../../src/node/config/index.ts'
import { createNode } from '../../src/node/index.ts'
import { createNodeGateway } from '../../src/server/gateway/index.ts'
import { openIoWorkers } from '../../src/server/spawn-worker.ts'
import { httpWorkers } from '../../src/server/workers/http/pool.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { isInstalled, startNginx } from '../conformance/gateway/reverse-proxies.ts'
import { need } from '../needs.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ethereumWallet } from '../wallets.ts'
import { PATIENT_CONNECTS } from './timing.ts'

const PER_ADDRESS = 20
const PATIENT = { timeout: 60_000 }
const main = {}

async function startNode(init) {
  const dataDir = await temporaryDirectory('one-url')
  let services = () => undefined
  const capture = (given) => {
    services = given
    return { url: undefined, start: async () => {}, stop: async () => {} }
  }
  const node = await createNode({
    dataDir,
    raftAddress: '127.0.0.1:0',
    listenAddresses: [],
    servers: [capture],
    ...init,
  })
  const { text: apiKey } = await node.identity.issue()
  const peer = `/ip4/${node.raftAddress.replace(':', '/tcp/')}`
  return { node, services, apiKey, peer, stop: () => node.stop().then(() => removeDirectory(dataDir)) }
}

beforeAll(async () => {
  Object.assign(
    main,
    await startNode({
      requireWalletGrant: false,
      maxClientsPerAddress: PER_ADDRESS,
      trustedOrigins: ['http://localhost:8000'],
    }),
  )
  await main.node.database.query('CREATE TABLE notes (id TEXT PRIMARY KEY, body)')
})
afterAll(() => main.stop())

async function inNode(init = {}, workers = undefined, { services } = main) {
  const components = { logger: silentLogger, counters: new Counters(), workers }
  const server = createNodeGateway(services, components, { host: '127.0.0.1', port: 0, ...init })
  await server.start()
  onTestFinished(() => server.stop())
  return server.url
}

/** With a key of its own, which no client may inherit. */
async function standalone(init = {}, peers = main.peer) {
  const [port] = await freePorts(1)
  const { gateway } = readGatewayConfig({
    env: { GATEWAY_ADDR: `127.0.0.1:${port}`, GATEWAY_BOOTSTRAP_PEERS: peers },
  })
  const stop = new AbortController()
  const running = runGateway(
    { ...gateway, options: { ...gateway.options, ...init } },
    { logger: silentLogger, build: { version: 'test' }, signal: stop.signal, apiKey: main.apiKey },
  )
  onTestFinished(async () => {
    stop.abort()
    await running
  })
  await vi.waitFor(() => fetch(`http://127.0.0.1:${port}/v1/version`), PATIENT)
  return `http://127.0.0.1:${port}`
}

/** A proxy that adds a header, and sends each connection to the next gateway. */
async function proxy(urls, header) {
  const sockets = []
  const server = createServer((near) => {
    const far = dial(Number(new URL(urls[(sockets.push(near) - 1) % urls.length]).port), '127.0.0.1')
    near.on('error', () => {}).on('close', () => far.destroy())
    far.on('error', () => near.destroy())
    near.once('data', (head) => {
      far.write(String(head).replace('\r\n', `\r\n${header}\r\n`).replace('keep-alive', 'close'))
      near.pipe(far).pipe(near)
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const cut = () => sockets.map((socket) => socket.destroy())
  onTestFinished(() => void [cut(), server.close()])
  return { url: `http://127.0.0.1:${server.address().port}`, cut, sockets }
}

const via = async (url, header) => (await proxy([url], header)).url

function clientAt(url, config = { apiKey: main.apiKey }) {
  const client = newClient({ appName: 'default', url, timing: PATIENT_CONNECTS, ...config })
  onTestFinished(() => client.disconnect())
  return client
}

const isDenied = (url) =>
  expect(clientAt(url, {}).database().query('SELECT 1')).rejects.toMatchObject({ code: 'AUTH_REQUIRED' })

/** Clients retry until their time is up. */
const fails = (client, why) => expect(client.connect({ timeoutMs: 1 })).rejects.toThrow(why)

async function echoesLargeValue(client) {
  const bytes = randomBytes(6_000_000)
  const { rows } = await client.database().query('SELECT ? AS bytes', [bytes])
  expect(bytes.equals(rows[0].bytes)).toBe(true)
}

describe.each([
  ['in a node', inNode, '10.0.1'],
  ['standalone', standalone, '10.0.2'],
])('%s', (_, start, network) => {
  test('carries large values, after failing over from a dead URL', async () => {
    const url = await start()
    const [dead] = await freePorts(1)
    await echoesLargeValue(clientAt([`http://127.0.0.1:${dead}`, url.replace('http', 'ws')]))
  })

  test('strangers inherit no trust', async () => {
    const url = await start({ requireAuth: false })
    await isDenied(await via(url, 'X-Forwarded-For: 127.0.0.1'))
    await isDenied(await via(url, 'Origin: https://other.example'))
    await isDenied(await via(url, 'Origin: http://localhost:8000'))
    await isDenied(await via(await start(), 'X-Silent-Proxy: 1'))
    await isDenied(await start({ trustedProxies: ['127.0.0.1'] }))
  })

  test('only allowed origins connect', async () => {
    const url = await start({ allowedOrigins: ['https://app.example'] })
    await clientAt(await via(url, 'Origin: https://app.example')).connect()
    await fails(clientAt(await via(url, 'Origin: https://other.example')), /allowed_origins does not list it/)
  })

  test('limits count real addresses, until their clients leave', { tags: 'ci' }, async () => {
    const url = await start({ trustedProxies: ['127.0.0.1'] })
    const office = await via(url, `X-Forwarded-For: ${network}.1`)
    const clients = Array.from({ length: PER_ADDRESS }, () => clientAt(office))
    await Promise.all(clients.map((client) => client.connect()))
    await fails(clientAt(office), /too many clients/)
    await clientAt(await via(url, `X-Forwarded-For: ${network}.2`)).connect()
    await clients[0].disconnect()
    await clientAt(office).connect()
  })

  test('works below a path of nginx, and explains mistakes', { tags: 'ci' }, async () => {
    need(isInstalled('nginx'), 'the package nginx-light')
    await using nginx = await startNginx(new URL(await start()).host)
    await echoesLargeValue(clientAt(`${nginx.url}/sockets/`))
    await isDenied(`${nginx.url}/sockets`)
    await fails(clientAt(`${nginx.url}/api`), /must forward the Upgrade/)
    await fails(clientAt(`${nginx.url}/wrong`), /status 404/)
  })
})

test('a password opens no tunnel, because it is valid in all namespaces', async () => {
  const credentials = { username: 'ops', password: 'secret' }
  const guarded = await startNode({
    authorizer: createAuthorizer(JSON.stringify([{ ...credentials, perms: ['all'] }])),
  })
  onTestFinished(guarded.stop)
  await clientAt(undefined, { credentials, bootstrapPeers: [guarded.peer] }).connect()
  for (const url of [await inNode({}, undefined, guarded), await standalone({}, guarded.peer)])
    await expect(clientAt(url, { credentials }).connect()).rejects.toThrow(/needs an API key/)
})

test('wallets log in, but not with a signature for a site that the gateway does not allow', async () => {
  const client = clientAt(await inNode({ allowedOrigins: ['https://app.example'] }), { appName: 'forum' })
  const { address: wallet, sign } = ethereumWallet()
  const site = { domain: 'other.example', uri: 'https://other.example' }
  const { nonce, message } = await client.logins().challenge({ wallet, site })
  for (const named of [{}, { site }, { message }]) {
    const proof = { wallet, nonce, signature: sign(message), ...named }
    await expect(client.logins().verify(proof)).rejects.toThrow('/v1/auth/verify')
  }
  await client.logIn({ address: wallet, sign })
  await client.database().query('SELECT 1')
})

test.each([
  ['inside', inNode],
  ['alone', standalone],
])("no wallet claims the gateway's own namespace: %s", async (namespace, start) => {
  const client = clientAt(await start({ namespace }), { appName: namespace })
  await client.logIn(ethereumWallet())
  await expect(client.database().query('CREATE TABLE mine (v)')).rejects.toMatchObject({
    code: 'NOT_AUTHORIZED',
  })
})

test('a node ignores the addresses that an unlisted gateway reports', async () => {
  const { peer, apiKey, stop } = await startNode({ maxClientsPerAddress: 1, trustedGateways: [] })
  onTestFinished(stop)
  const url = await standalone({ trustedProxies: ['127.0.0.1'] }, peer)
  await clientAt(await via(url, 'X-Forwarded-For: 10.0.0.1'), { apiKey }).connect()
  await fails(clientAt(await via(url, 'X-Forwarded-For: 10.0.0.2'), { apiKey }), /too many clients/)
})

test('a standalone gateway skips dead nodes, and those with another peer id', async () => {
  const [dead] = await freePorts(1)
  await clientAt(
    await standalone({}, `/ip4/127.0.0.1/tcp/${dead},${main.peer}/p2p/${main.node.peerId}`),
  ).connect()
  const other = `${main.peer}/p2p/12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA`
  await fails(clientAt(await standalone({}, other)), /no node is responding/)
})

test('a standalone gateway gives up on a silent node, and its open tunnels outlast that timeout', {
  tags: 'ci',
}, async () => {
  const silent = createServer((socket) => socket.on('error', () => {}).resume())
  await once(silent.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void silent.close())
  const gateway = await standalone({}, `${main.peer},/ip4/127.0.0.1/tcp/${silent.address().port}`)
  const { url, sockets } = await proxy([gateway], 'Via: proxy')
  const first = clientAt(url)
  await first.connect()
  const connections = sockets.length
  await clientAt(gateway).connect()
  await first.connect()
  expect(sockets.length).toBe(connections)
})

test.runIf(process.platform === 'linux')('I/O workers carry clients', { tags: 'ci' }, async () => {
  const pool = openIoWorkers()
  let isInWorker = false
  const workers = httpWorkers((data, listener) => {
    const onMessage = (messages) => {
      isInWorker ||= messages.some(({ method }) => method === 'openTunnel')
      listener.onMessage(messages)
    }
    return pool(data, { ...listener, onMessage })
  })
  const client = clientAt(await inNode({ threads: 2 }, workers))
  await vi.waitUntil(async () => {
    await client.disconnect()
    await client.connect()
    return isInWorker
  }, PATIENT)
  await echoesLargeValue(client)
})

test('a local replica follows a load balancer to another gateway', async () => {
  const { url, cut } = await proxy([await inNode(), await standalone()], 'Via: balancer')
  await using replica = await clientAt(url).replica({ tables: ['notes'], inMemory: true })
  cut()
  await replica.write("INSERT INTO notes VALUES ('up', 1)")
  await main.node.database.query("INSERT INTO notes VALUES ('down', 1)")
  for (const side of [replica, main.node.database])
    await vi.waitUntil(async () => (await side.query('SELECT * FROM notes')).rows.length === 2, PATIENT)
})

test('a client asks the load balancer again if its node knows no leader', { tags: 'ci' }, async () => {
  const [clusterSecret, raft] = [randomBytes(32).toString('hex'), { electionTimeoutMs: 300, heartbeatMs: 50 }]
  const first = await startNode({ clusterSecret, raft })
  const second = await startNode({ clusterSecret, raft, joinAddresses: [first.node.raftAddress] })
  onTestFinished(() => Promise.all([first.stop(), second.stop()]))
  await first.node.kill()
  const { url } = await proxy([await inNode({}, undefined, second), await inNode()], 'X-Balancer: 1')
  await clientAt(url).database().query('SELECT * FROM notes')
})

test('wrong URLs get clear errors', async () => {
  for (const url of [
    '',
    '/db',
    'localhost:1',
    'ftp://localhost',
    'http://a:b@localhost',
    'http://localhost?a',
    [],
  ])
    expect(() => clientAt(url)).toThrow(expect.objectContaining({ code: 'CLIENT_CONFIG_INVALID' }))
  expect(() => clientAt('http://localhost', { bootstrapPeers: [main.peer] })).toThrow(/not both/)
  const [dead] = await freePorts(1)
  await fails(clientAt(`http://127.0.0.1:${dead}`), /ECONNREFUSED/)
  await fails(clientAt(undefined, { bootstrapPeers: [`/ip4/127.0.0.1/tcp/${dead}/ws`] }), /did not open/)
})

test('commands take --url and DEBROS_URL', async () => {
  const env = { DEBROS_URL: await inNode(), DEBROS_API_KEY: main.apiKey }
  await clientAt(undefined, clientConfig({ timeout: 30_000 }, { env })).connect()
  expect(clientConfig({ url: 'a,b' }, { env }).url).toEqual(['a', 'b'])
  expect(clientConfig({ peers: [main.peer] }, { env }).url).toBeUndefined()
})
