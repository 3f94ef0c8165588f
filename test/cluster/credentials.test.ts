/**
 * One table for all doors of a node: each route of the gateway (HTTP, server-sent events, WebSockets), each call of the
 * console, and the client protocol, with each kind of credential, from each kind of place. The routes are the product's
 * own, so a new one has to refuse what the others refuse, unless it is listed here as open to everybody.
 */
import { once } from 'node:events'
import { Agent, type IncomingMessage, request } from 'node:http'
import { Socket } from 'node:net'
import { generateKeyPair, SignJWT } from 'jose'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { createAuthorizer } from '../../src/api/access/index.ts'
import { silentLogger } from '../../src/base/index.ts'
import { type ClientConfig, newClient } from '../../src/client/index.ts'
import { createNode, type DebrosNode, MemoryDataDir } from '../../src/index.ts'
import { CALLS } from '../../src/server/console/console.ts'
import { createConsole } from '../../src/server/console/index.ts'
import { ROUTES } from '../../src/server/gateway/routes.ts'
import { forServers } from './for-servers.ts'
import { startGateway } from './gateway.ts'

/** Open to everybody. They ignore credentials, so that an app whose token has ended can get a new one. */
const PUBLIC = new Set([
  ...['/health', '/v1/health', '/status', '/v1/status', '/v1/version', '/v2', '/v3', '/version'].map(
    (path) => `GET ${path}`,
  ),
  ...['/', '/v1/docs', '/v1/openapi.json', '/v1/auth/login'].map((path) => `GET ${path}`),
  ...['/v1/auth/jwks', '/.well-known/jwks.json'].map((path) => `GET ${path}`),
  ...['challenge', 'verify', 'register', 'api-key', 'refresh', 'logout'].map((one) => `POST /v1/auth/${one}`),
  ...['challenge', 'log-in', 'refresh', 'log-out'].map((one) => `POST /console/api/${one}`),
])

/** Open only to some credentials. */
const ONLY: Readonly<Record<string, (client: Partial<ClientConfig> | undefined) => boolean>> = {
  'POST /v1/auth/token': (client) => client?.apiKey !== undefined,
  'DELETE /v1/auth/api-key': () => false, // for wallets
}

interface Door {
  readonly name: string
  readonly method: string
  readonly path: string
  readonly isSocket: boolean
  /** Browsers put the credential for these in the URL. */
  readonly isLasting: boolean
}

const DOORS: readonly Door[] = [
  ...ROUTES.flatMap(({ path, methods, needs, replies, isLasting = false }) =>
    methods.map((method) => ({
      ...{ name: `${method} ${path}`, method, isLasting, isSocket: 101 in replies },
      path: path.replaceAll(/\{\w+\}/g, 'x') + (needs === undefined ? '' : `?${needs}=x`),
    })),
  ),
  ...[...CALLS.keys()].map((name) => {
    const path = `/console/api/${name}`
    return { name: `POST ${path}`, method: 'POST', path, isSocket: false, isLasting: false }
  }),
]

/** A gateway of the node that has a proxy on this machine. */
async function besideTheNode(): Promise<string> {
  const console = createConsole({ node: () => forServers(node), logger: silentLogger }, { isGateway: true })
  const { url } = await startGateway(() => node, { trustedProxies: ['127.0.0.1'], console })
  return url
}

type Outcome = 'nobody' | 'known' | 'refused'

interface Sent {
  readonly outcome: Outcome
  readonly text?: string
  readonly authorization?: string
  readonly client?: Partial<ClientConfig>
}

let node: DebrosNode
let sent: Readonly<Record<string, Sent>>

beforeAll(async () => {
  node = await createNode({
    ...{ dataDir: new MemoryDataDir(), http: { threads: 1 }, gateway: { requireAuth: 'local' } }, // `callFrom` only reaches this thread
    listenAddresses: ['/ip4/127.0.0.1/tcp/0/ws', '/ip4/127.0.0.1/tcp/0'],
    trustedOrigins: ['http://localhost:*'],
  })
  sent = await credentials()
})
afterAll(() => node.stop())

async function credentials(): Promise<typeof sent> {
  const shop = { namespace: 'shop' }
  const [good, revoked, expired] = await Promise.all([
    node.identity.issue({}, shop),
    node.identity.issue({}, shop),
    node.identity.issue({ lifetimeMs: 1 }, shop),
  ])
  const tokenOf = async ({ text }: { readonly text: string }): Promise<string> => {
    const principal = await node.identity.authenticate({ kind: 'key', text }, '127.0.0.1')
    return (await node.login.issueToken({ principal, ...shop })).text
  }
  const token = await tokenOf(good)
  const anHourAgo = Date.now() - 3_600_000
  const clock = vi.spyOn(Date, 'now').mockReturnValue(anHourAgo)
  const expiredToken = await tokenOf(good)
  clock.mockRestore()
  await node.identity.revoke(revoked.id, shop)
  const key = (outcome: Outcome, apiKey: string) => ({ outcome, text: apiKey, client: { apiKey } })
  const jwt = (outcome: Outcome, accessToken: string) => ({
    ...{ outcome, text: accessToken, client: { accessToken } },
  })
  const password = { username: 'ann', password: 'secret' }
  return {
    none: { outcome: 'nobody', client: {} },
    // Without users, it is for a proxy on the way.
    password: {
      ...{ outcome: 'nobody', client: { credentials: password } },
      authorization: `Basic ${Buffer.from('ann:secret').toString('base64')}`,
    },
    'key that never was': key('refused', `ak_${'a'.repeat(12)}_${'b'.repeat(32)}`),
    'expired key': key('refused', expired.text),
    'revoked key': key('refused', revoked.text),
    'expired token': jwt('refused', expiredToken),
    'forged token': jwt('refused', await forge(token)),
    'valid key': key('known', good.text),
    'valid token': jwt('known', token),
  }
}

/** The same claims, signed by somebody else. */
async function forge(token: string): Promise<string> {
  const [header, claims] = token.split('.').map((part) => {
    try {
      return JSON.parse(Buffer.from(part, 'base64url').toString())
    } catch {
      return undefined
    }
  })
  const { privateKey } = await generateKeyPair('RS256')
  return await new SignJWT(claims).setProtectedHeader(header).sign(privateKey)
}

interface Place {
  readonly headers?: Readonly<Record<string, string>>
  /** The address of the connection, if not that of this machine. */
  readonly from?: string
  /** Through a proxy that GATEWAY_TRUSTED_PROXIES names. */
  readonly isNamed?: boolean
  /** Without a credential, only callers on this machine are admitted. */
  readonly isLocal?: boolean
  /** The console only takes calls from its own pages. */
  readonly isOtherPage?: boolean
}

const behind = (name: string, value: string): Place => ({ headers: { [name]: value }, isNamed: true })

const PLACES: Readonly<Record<string, Place>> = {
  'a program on this machine': { isLocal: true },
  'a page of this machine': {
    ...{ headers: { origin: 'http://localhost:3000' }, isLocal: true, isOtherPage: true },
  },
  'a page from elsewhere': { headers: { origin: 'https://evil.example' }, isOtherPage: true },
  'a page whose host name points here': {
    ...{ headers: { host: 'evil.example', 'accept-language': 'en' }, isOtherPage: true },
  },
  'another machine': { from: '203.0.113.1' },
  'a proxy that is not named': { headers: { 'x-forwarded-for': '203.0.113.2' } },
  'a named proxy without a header': { isNamed: true },
  'a named proxy: address': behind('x-forwarded-for', '203.0.113.3'),
  'a named proxy: address and port': behind('x-forwarded-for', '203.0.113.4:4711'),
  'a named proxy: a local caller': behind('x-forwarded-for', '127.0.0.1'),
  'a named proxy: unknown': behind('x-forwarded-for', 'unknown'),
  'a named proxy: X-Real-IP': behind('x-real-ip', '127.0.0.1'),
  'a named proxy: Forwarded': behind('forwarded', 'for="[2001:db8:2::1]:4711";proto=https'),
}

/** Makes accepted connections seem to come from another address. */
function callFrom(address: string): void {
  const { _getpeername: own } = Socket.prototype as unknown as Peer
  const spy = vi.spyOn(Socket.prototype as unknown as Peer, '_getpeername')
  spy.mockImplementation(function (this: Socket & { readonly server?: unknown }) {
    return this.server ? { address, family: 'IPv4', port: 4_711 } : own.call(this)
  })
  onTestFinished(() => spy.mockRestore())
}

/** Where Node's sockets get their `remoteAddress`, which cannot be redefined. */
interface Peer {
  _getpeername(this: unknown): object
}

async function knock(
  agent: Agent,
  url: string,
  { method, path, isSocket, isLasting }: Door,
  { text, authorization }: Sent,
  headers: Place['headers'] = {},
): Promise<{ readonly status: number; readonly text: string }> {
  const inUrl = isLasting && text !== undefined
  const query = inUrl ? `${path.includes('?') ? '&' : '?'}api_key=${text}` : ''
  const asked = request(url + path + query, {
    ...{ agent: isLasting ? false : agent, method },
    headers: {
      ...headers,
      ...(authorization !== undefined && { authorization }),
      ...(text !== undefined && !inUrl && { authorization: `Bearer ${text}` }),
      ...(isSocket && {
        ...{ connection: 'upgrade', upgrade: 'websocket', 'sec-websocket-version': '13' },
        'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==',
      }),
    },
  })
  asked.on('upgrade', (response, socket) => {
    socket.destroy()
    asked.emit('response', response)
  })
  asked.end(/^P/.test(method) ? '[]' : undefined) // no route accepts this
  const [response] = (await once(asked, 'response')) as [IncomingMessage]
  const status = response.statusCode ?? 0
  if (status === 401) return { status, text: Buffer.concat(await response.toArray()).toString() }
  if (isLasting) response.destroy()
  else response.resume()
  return { status, text: '' }
}

/** Over the client protocol. Web pages and proxies use WebSockets for that, too. */
async function greet({ client }: Sent, { headers }: Place): Promise<string> {
  const bootstrapPeers = node.multiaddrs.filter((address) => address.includes('/ws/') === Boolean(headers))
  const connection = newClient({ ...{ appName: 'shop', bootstrapPeers, timeoutMs: 30_000 }, ...client })
  try {
    await connection.keys().whoAmI()
    return 'admitted'
  } catch (error) {
    return `401 ${(error as { readonly code: string }).code}`
  } finally {
    await connection.disconnect()
  }
}

function sendWithWebSockets(headers: Place['headers']): void {
  const Sending = class extends WebSocket {
    constructor(url: string) {
      super(url, { headers })
    }
  }
  vi.stubGlobal('WebSocket', Sending)
  onTestFinished(() => void vi.unstubAllGlobals())
}

function expected(
  door: Pick<Door, 'name' | 'path'>,
  { outcome, client }: Sent,
  { isLocal, isOtherPage }: Place,
): string {
  if (isOtherPage && door.path.startsWith('/console/')) return '403'
  if (PUBLIC.has(door.name)) return 'admitted'
  if (outcome === 'refused') return '401 AUTH_INVALID'
  if (ONLY[door.name]?.(client) === false) return '401 AUTH_REQUIRED'
  return outcome === 'known' || isLocal ? 'admitted' : '401 AUTH_REQUIRED'
}

describe('credentials - every door refuses those that are not valid, and strangers without one', () => {
  async function knockEverywhere(place: Place) {
    const gateway = place.isNamed ? await besideTheNode() : node.gatewayUrl
    if (place.from !== undefined) callFrom(place.from)
    const agent = new Agent({ keepAlive: true, maxSockets: 16 })
    onTestFinished(() => agent.destroy())
    const apis = DOORS.filter(({ path }) => path.startsWith('/console/')).map((door) => ({
      ...{ door, url: node.apiUrl },
    }))
    // The HTTP API knows no proxies by name.
    const doors = [...DOORS.map((door) => ({ door, url: gateway })), ...(place.isNamed ? [] : apis)]
    const wrong = await Promise.all(
      doors.flatMap(({ door, url }) =>
        Object.entries(sent).map(async ([name, credential]) => {
          const { status, text } = await knock(agent, String(url), door, credential, place.headers)
          const code = status === 401 ? ` ${JSON.parse(text).code}` : ''
          const wanted = expected(door, credential, place)
          const isRight = wanted === 'admitted' ? status !== 401 : `${status}${code}` === wanted
          return isRight ? [] : [`${door.name} with ${name}: ${status}${code} instead of ${wanted}`]
        }),
      ),
    )
    expect(wrong.flat()).toEqual([])
    for (const { outcome, text = '' } of Object.values(sent)) {
      if (outcome !== 'known') continue
      // A pooled connection would keep the address of this place in later tests.
      const headers = { ...place.headers, 'x-api-key': text, connection: 'close' }
      const who = await fetch(`${gateway}/v1/auth/whoami`, { headers })
      expect(await who.json()).toMatchObject({ namespace: 'shop' })
    }
  }
  for (const [name, place] of Object.entries(PLACES)) {
    const tags = ['another machine', 'a page from elsewhere', 'a proxy that is not named'].includes(name)
      ? []
      : ['ci']
    test(`from ${name}`, { tags }, () => knockEverywhere(place))
  }
  const reached = Object.entries(PLACES).filter(([, { isNamed }]) => !isNamed)
  test.each(reached)('over the client protocol, from %s', async (_name, place) => {
    if (place.from !== undefined) callFrom(place.from)
    sendWithWebSockets(place.headers)
    const door = { name: 'the client protocol', path: '' }
    for (const [name, credential] of Object.entries(sent)) {
      expect(await greet(credential, place), name).toBe(expected(door, credential, place))
    }
  })
})

test('credentials - a feed and a socket end with the revocation, and cannot come back without a credential', async () => {
  const { id, text } = await node.identity.issue({}, { namespace: 'shop' })
  const feed = `${node.gatewayUrl}/v1/storage/watch?api_key=${text}`
  const events = await fetch(feed)
  expect(events.status).toBe(200)
  const paths = ['/v1/ws?', '/v1/pubsub/ws?topic=news&']
  const urls = paths.map((path) => `${node.gatewayUrl}${path}api_key=${text}`)
  const sockets = urls.map((url) => new WebSocket(url))
  await Promise.all(sockets.map((socket) => once(socket, 'open')))
  const closed = Promise.all(sockets.map((socket) => once(socket, 'close')))
  await node.identity.revoke(id, { namespace: 'shop' })

  expect(await events.text()).toMatch(/"type":"ended",.*"code":"AUTH_INVALID"/)
  expect((await closed).map(([code]) => code)).toEqual([4401, 4401])
  // An `EventSource` connects again by itself, and gives up after any status but 200.
  expect((await fetch(feed)).status).toBe(401)
  for (const url of urls) {
    const [error] = await once(new WebSocket(url), 'error')
    expect(error.message).toMatch(/401/)
  }
})

test('credentials - an ended token next to a valid key counts as nothing, unless it is for elsewhere', async () => {
  const tokenFor = async (namespace: string): Promise<string> => {
    const { privateKey } = await generateKeyPair('RS256')
    return await new SignJWT({ namespace }).setProtectedHeader({ alg: 'RS256' }).sign(privateKey)
  }
  const ask = async (headers: Record<string, string>): Promise<number> => {
    return (await fetch(`${node.gatewayUrl}/v1/storage/list`, { headers })).status
  }
  const [own, other] = [await tokenFor('shop'), await tokenFor('bank')]
  const key = sent['valid key']?.text ?? ''
  const revoked = sent['revoked key']?.text ?? ''
  expect(await ask({ authorization: `Bearer ${own}`, 'x-api-key': key })).toBe(200)
  expect(await ask({ authorization: `Bearer ${other}`, 'x-api-key': key })).toBe(401)
  // Proxies on the way have keys of their own.
  expect(await ask({ authorization: `Bearer ${key}`, 'x-api-key': 'for the proxy' })).toBe(200)
  expect(await ask({ authorization: `Bearer ${key}`, 'x-api-key': revoked })).toBe(401)
  expect(await ask({ authorization: `Token ${key}` })).toBe(401)
  expect(await ask({ authorization: 'Negotiate YII=' })).toBe(200)
  expect((await fetch(`${node.gatewayUrl}/v1/storage/list?api_key=${key}`)).status).toBe(401)
})

test('credentials - a gateway that requires them does so of everybody, at the console, too', async () => {
  await using one = await createNode({ dataDir: new MemoryDataDir(), gateway: { requireAuth: true } })
  const ask = async (method: string, path: string, headers = {}): Promise<number> => {
    return (await fetch(one.gatewayUrl + path, { method, headers })).status
  }
  const { text } = await one.identity.issue()
  const password = { authorization: `Basic ${Buffer.from('ann:secret').toString('base64')}` }
  for (const [method, path] of [
    ['GET', '/v1/storage/list'],
    ['POST', '/console/api/session'],
  ] as const) {
    expect(await ask(method, path)).toBe(401)
    expect(await ask(method, path, password)).toBe(401)
    expect(await ask(method, path, { 'x-api-key': text })).toBe(200)
  }
})

test('credentials - with users, a wrong or malformed password is refused', async () => {
  const authorizer = createAuthorizer(
    JSON.stringify([
      { username: 'ann', password: 'secret', perms: ['all'] },
      { username: '*', perms: ['query'] },
    ]),
  )
  await using one = await createNode({
    dataDir: new MemoryDataDir(),
    gateway: { requireAuth: 'local' },
    authorizer,
  })
  const ask = async (authorization?: string): Promise<number[]> => {
    const headers = { ...(authorization !== undefined && { authorization }) }
    const list = await fetch(`${one.gatewayUrl}/v1/storage/list`, { headers })
    const session = await fetch(`${one.gatewayUrl}/console/api/session`, { method: 'POST', headers })
    return [list.status, session.status]
  }
  const basic = (text: string): string => `Basic ${Buffer.from(text).toString('base64')}`
  expect(await ask()).toEqual([200, 200]) // `*`
  expect(await ask(basic('ann:secret'))).toEqual([200, 200])
  for (const wrong of [basic('ann:guess'), basic('bob:secret'), basic(':'), 'Basic ?', 'Basic']) {
    expect(await ask(wrong), wrong).toEqual([401, 401])
  }
})
