/** The gateway's routes on a running cluster. */
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { get } from 'node:http'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { DebrosError } from '../../src/base/index.ts'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { createNode, MemoryDataDir } from '../../src/index.ts'
import { createIdentity } from '../../src/p2p/index.ts'
import { servicesOfNode } from '../../src/server/gateway/server.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { forServers } from './for-servers.ts'
import { startGateway } from './gateway.ts'

let cluster: TestCluster
const node = () => cluster.nodes[0]!.node

beforeAll(async () => {
  cluster = await startCluster({ nodes: 1 })
})

afterAll(() => cluster.close())

describe('gateway - without authentication', () => {
  test('health, status and version have the documented shapes', async () => {
    const { ask } = await startGateway(node, { build: { version: '1.2.3', commit: 'abc', buildTime: '' } })
    for (const path of ['/health', '/v1/health']) {
      const { status, json } = await ask('GET', path)
      expect(status).toBe(200)
      expect(json).toMatchObject({
        status: 'ok',
        server: { status: 'ok' },
        client: { response_time: expect.any(Number) },
      })
    }
    const checks = async () => (await ask('GET', '/health')).json.client.checks
    const works = { connection: 'ok', database: 'ok', storage: 'ok', pubsub: 'ok' }
    await expect.poll(checks).toEqual(works)
    const { json } = await ask('GET', '/v1/status')
    expect(json).toMatchObject({ healthy: true, peers: 0, network: { connected: true, peer_count: 0 } })
    expect((await ask('GET', '/v1/version')).json).toMatchObject({
      version: '1.2.3',
      commit: 'abc',
      build_time: '',
    })
  })

  test('a failed read is not reported as a missing key, and shows in health', async () => {
    const fail = async () => {
      throw new DebrosError('RAFT_NO_LEADER', 'there is no leader', { retryable: true })
    }
    const services = { ...servicesOfNode(forServers(node())), storage: { get: fail, exists: fail } }
    const { ask } = await startGateway(node, {}, services)
    expect(await ask('GET', '/v1/storage/get?key=a')).toMatchObject({ status: 503 })
    const { status, json } = await ask('GET', '/v1/health')
    expect([status, json.client.status]).toEqual([200, 'degraded'])
    expect(json.client.checks).toMatchObject({ database: 'ok', storage: expect.not.stringMatching('ok') })
  })

  test('a failed write is never reported as done, nor one that may have happened as failed', async () => {
    for (const [outcome, status] of [
      ['not-applied', 503],
      ['unknown', 520],
    ] as const) {
      const fail = async () => {
        throw new DebrosError('CALL_TIMEOUT', 'no answer', { outcome, retryable: outcome === 'not-applied' })
      }
      const all = { put: fail, delete: fail, batch: fail, execute: fail, publishWithReceipt: fail }
      const services = { ...servicesOfNode(forServers(node())), storage: all, database: all, pubsub: all }
      const { ask } = await startGateway(node, {}, services)
      const answers = await Promise.all([
        ask('PUT', '/v1/storage/put?key=a', { body: 'x' }),
        ask('DELETE', '/v1/storage/delete?key=a'),
        ask('POST', '/v1/storage/increment?key=a'),
        ask('POST', '/v1/db/exec', { body: { sql: 'DELETE FROM t' } }),
        ask('POST', '/v1/pubsub/publish', { body: { topic: 'a', data_base64: 'aGk=' } }),
      ])
      for (const answer of answers) expect(answer).toMatchObject({ status, json: { code: 'CALL_TIMEOUT' } })
    }
  })

  test('unknown paths, wrong methods and preflights are answered as browsers and clients expect', async () => {
    const { ask } = await startGateway(node, { requireAuth: true })
    expect(await ask('GET', '/v1/nothing')).toMatchObject({ status: 404, json: { error: 'not found' } })
    // Other systems give keys to anybody who names a wallet.
    expect((await ask('POST', '/v1/auth/simple-key', { body: { wallet: '0x1' } })).status).toBe(404)
    const wrong = await ask('DELETE', '/v1/version')
    expect(wrong).toMatchObject({ status: 405, json: { error: 'method not allowed' } })
    expect(wrong.headers.get('allow')).toBe('GET, OPTIONS')
    const preflight = await ask('OPTIONS', '/v1/storage/put')
    expect(preflight.status).toBe(204)
    expect(preflight.bytes.length).toBe(0)
    expect(preflight.headers.get('access-control-allow-origin')).toBe('*')
    expect(preflight.headers.get('access-control-allow-headers')).toBe(
      'Content-Type, Authorization, X-API-Key',
    )
  })

  test.each(['last-event-id', 'cache-control,last-event-id', 'Idempotency-Key, Cache-Control'])(
    'preflights - pages may send %s',
    async (asked) => {
      const { ask } = await startGateway(node)
      const headers = { origin: 'https://app.example', 'access-control-request-headers': asked }
      const preflight = await ask('OPTIONS', '/v1/storage/watch', { headers })
      const allowed = preflight.headers.get('access-control-allow-headers')?.toLowerCase().split(', ')
      expect(allowed).toEqual(expect.arrayContaining(['x-api-key', ...asked.toLowerCase().split(/, ?/)]))
    },
  )
})

/** Two namespaces with a key each. */
async function shopAndBank(init = {}) {
  const gateway = await startGateway(node, { requireAuth: true, ...init })
  const keyOf = async (namespace, settings = {}) =>
    (await node().identity.issue(settings, { namespace })).text
  const as =
    (key) =>
    (method, path, asked = {}) =>
      gateway.ask(method, path, { ...asked, headers: { 'X-API-Key': key, ...asked.headers } })
  return { gateway, keyOf, as, shop: as(await keyOf('shop')), bank: as(await keyOf('bank')) }
}

describe('gateway - credentials', () => {
  test('every form in which clients send a key is accepted; others are refused as documented', async () => {
    const { ask } = await startGateway(node, {
      requireAuth: true,
      apiKeys: [{ text: 'plain-key', namespace: 'shop' }],
    })
    const list = (headers) => ask('GET', '/v1/storage/list', { headers })
    for (const headers of [
      { 'X-API-Key': 'plain-key' },
      { 'X-API-Key': 'plain-key:shop' },
      { Authorization: 'Bearer plain-key' },
      { Authorization: 'bearer plain-key' },
      { Authorization: 'ApiKey plain-key' },
      { Authorization: 'plain-key' },
      { Authorization: 'Bearer a.b.c', 'X-API-Key': 'plain-key' },
    ]) {
      expect(await list(headers), JSON.stringify(headers)).toMatchObject({ status: 200 })
    }
    for (const headers of [{}, { Authorization: 'Bearer ' }]) {
      const missing = await list(headers)
      expect(missing).toMatchObject({
        status: 401,
        json: { error: 'missing API key', code: 'AUTH_REQUIRED' },
      })
      expect(missing.headers.get('www-authenticate')).toBe('Bearer realm="gateway", charset="UTF-8"')
    }
    for (const key of ['Plain-Key', 'plain-key:bank', 'a.b.c', 'ak_x']) {
      const wrong = await list({ Authorization: `Bearer ${key}` })
      expect(wrong, key).toMatchObject({
        status: 401,
        json: { error: 'invalid API key', code: 'AUTH_INVALID' },
      })
      expect(wrong.headers.get('www-authenticate')).toBe('Bearer error="invalid_token"')
    }
    // Keys in a URL end up in logs.
    expect(await ask('GET', '/v1/storage/list?api_key=plain-key')).toMatchObject({ status: 401 })
  })

  test('without RequireAuth, callers on this machine need none', async () => {
    const { ask } = await startGateway(node, { namespace: 'open' })
    expect(await ask('POST', '/v1/storage/put?key=a', { body: 'x' })).toMatchObject({ status: 201 })
    const stored = await node().storage.get(Buffer.from('a'), { namespace: 'open' })
    expect(Buffer.from(stored.value).toString()).toBe('x')
  })
})

describe('gateway - operation', () => {
  test('HTTPS - in a program that has its own node', async () => {
    const fixture = (name) => fileURLToPath(new URL(`../fixtures/tls/${name}`, import.meta.url))
    const tls = { certFile: fixture('server.pem'), keyFile: fixture('server.key.pem') }
    await using one = await createNode({
      ...{ dataDir: new MemoryDataDir(), http: {} },
      gateway: { tls, requireAuth: true, apiKeys: [{ text: 'its-key', namespace: 'shop' }] },
    })
    expect(one.gatewayUrl).toMatch(/^https:/)
    expect(one.apiUrl).toMatch(/^http:/)
    const { port } = new URL(one.gatewayUrl)
    const options = { headers: { 'X-API-Key': 'its-key' }, ca: readFileSync(fixture('ca.pem')) }
    const socket = new WebSocket(`wss://127.0.0.1:${port}/v1/pubsub/ws?topic=a`, options)
    await once(socket, 'open')
    socket.send('private')
    expect((await once(socket, 'message'))[0].toString()).toBe('private')
    await one.stop()
    expect(one.gatewayUrl).toBeUndefined()
  })

  test('a list of origins - listed pages may read, others are refused', async () => {
    const { ask } = await startGateway(node, { allowedOrigins: ['https://app.example'] })
    const from = (origin) => ask('GET', '/v1/version', { headers: { Origin: origin } })
    const allowed = await from('https://app.example')
    expect(allowed.status).toBe(200)
    expect(allowed.headers.get('access-control-allow-origin')).toBe('https://app.example')
    expect(allowed.headers.get('vary')).toBe('Origin')
    expect(await from('https://evil.example')).toMatchObject({
      status: 403,
      json: { code: 'GATEWAY_ORIGIN_REFUSED' },
    })
  })

  test('strangers - web pages and callers behind a proxy need a key, even from a local address', async () => {
    const { url } = await startGateway(node)
    const { text } = await node().identity.issue({ rights: ['read'] }, { namespace: 'default' })
    // `fetch` cannot send a different host name.
    const list = async (headers) => {
      const [response] = await once(get(`${url}/v1/storage/list`, { headers }), 'response')
      response.resume()
      return response.statusCode
    }
    const strangers = [
      { origin: 'https://evil.example' },
      { origin: 'null' },
      { origin: 'http://localhost.example' },
      // This name was made to point here, so the browser considers it the same origin.
      { host: 'evil.example:80', 'accept-language': 'en' },
      { 'x-forwarded-for': '203.0.113.9' },
    ]
    for (const headers of strangers) {
      expect(await list(headers), JSON.stringify(headers)).toBe(401)
      expect(await list({ ...headers, 'x-api-key': text })).toBe(200)
    }
    const known = [{}, { origin: 'http://localhost:3000' }, { origin: url }, { 'accept-language': 'en' }]
    for (const headers of known) expect(await list(headers), JSON.stringify(headers)).toBe(200)
    const open = await startGateway(node, { requireAuth: false })
    expect((await open.ask('GET', '/v1/storage/list', { headers: strangers[0] })).status).toBe(200)
  })

  test('every request is logged without its query; errors are counted by code', async () => {
    const requestLog = join(mkdtempSync(join(tmpdir(), 'gateway-')), 'requests')
    onTestFinished(() => rmSync(dirname(requestLog), { recursive: true }))
    const { ask, url, stop, counters } = await startGateway(node, {
      requestLog,
      trustedProxies: ['127.0.0.1'],
    })
    const { id, text } = await node().identity.issue({}, { namespace: 'shop' })
    const headers = { 'X-API-Key': text, 'X-Forwarded-For': '192.0.2.7' }
    await ask('GET', '/v1/storage/get?key=secret', { headers })
    await ask('POST', '/v1/auth/refresh', { body: { refresh_token: 'secret' } })
    const socket = new WebSocket(`${url}/v1/pubsub/ws?topic=secret&api_key=${text}`)
    await once(socket, 'open')
    await ask('GET', `/v1/version?token=${text}`)
    await stop()
    await vi.waitFor(() => expect(readFileSync(requestLog, 'utf8')).toMatch(/version/))
    const lines = readFileSync(requestLog, 'utf8')
    expect(lines).not.toContain('secret')
    expect(lines).not.toContain(text.slice(id.length + 1))
    expect(lines).toMatch(/"path":"\/v1\/pubsub\/ws","status":101,.*"namespace":"shop"/)
    expect(JSON.parse(lines.split('\n')[0])).toMatchObject({
      ...{ method: 'GET', path: '/v1/storage/get', status: 404, ip: '192.0.2.7', namespace: 'shop' },
      ...{ caller: `key:${id}`, ms: expect.any(Number), bytes: expect.any(Number) },
    })
    expect(statSync(requestLog).mode & 0o777).toBe(0o600)
    expect(counters.get('gateway', 'GATEWAY_KEY_MISSING')).toBe(1)
  })

  test('OpenAPI - describes every route, and so does the page', async () => {
    const { ask } = await startGateway(node, { requireAuth: true })
    const { json } = await ask('GET', '/v1/openapi.json')
    expect(json.openapi).toBe('3.1.0')
    const { post } = json.paths['/v1/db/query']
    expect(post.requestBody.content['application/json'].schema).toMatchObject({ required: ['sql'] })
    expect(post.security).toEqual([{ key: [] }, { bearer: [] }, { user: [] }])
    expect(json.paths['/v1/apps/{id}'].get.parameters).toMatchObject([{ name: 'id', in: 'path' }])
    const verify = json.paths['/v1/auth/verify'].post.requestBody.content['application/json'].schema
    expect(verify.required).toEqual(['wallet', 'nonce', 'signature'])
    const page = (await ask('GET', '/')).bytes.toString()
    expect(page).toContain('{wallet, nonce, signature, message?, namespace?, chain_type?}')
    for (const path of Object.keys(json.paths)) expect(page).toContain(`<code>${path}</code>`)
  })

  test('malformed requests - get JSON too', async () => {
    const { url } = await startGateway(node, { limits: { headerBytesMax: 1_024 } })
    const send = async (text) => {
      const socket = connect(Number(new URL(url).port), '127.0.0.1')
      socket.write(text)
      const [head, body] = Buffer.concat(await socket.toArray())
        .toString()
        .split('\r\n\r\n')
      expect(head).toContain('application/json')
      return JSON.parse(body)
    }
    const long = await send(`GET / HTTP/1.1\r\nHost: a\r\nX-Long: ${'x'.repeat(2_000)}\r\n\r\n`)
    expect(long).toMatchObject({ code: 'HTTP_HEADERS_TOO_LARGE' })
    expect(await send('nonsense\r\n\r\n')).toMatchObject({ code: 'GATEWAY_REQUEST_INVALID' })
  })

  test("IPFS and functions of DeBros's SDK - are named as unsupported", async () => {
    const { ask } = await startGateway(node)
    for (const [method, path, feature] of [
      ['POST', '/v1/storage/upload', 'IPFS'],
      ['POST', '/v1/storage/pin', 'IPFS'],
      ['GET', '/v1/storage/status/Qm1', 'IPFS'],
      ['GET', '/v1/storage/get/Qm1', 'IPFS'],
      ['DELETE', '/v1/storage/unpin/Qm1', 'IPFS'],
      ['GET', '/v1/functions', 'functions'],
      ['POST', '/v1/invoke/shop/hello', 'functions'],
    ] as const) {
      const json = { code: 'GATEWAY_UNSUPPORTED', error: expect.stringContaining(feature) }
      expect(await ask(method, path), path).toMatchObject({ status: 501, json })
    }
    expect((await ask('GET', '/v1/storage/pinned')).status).toBe(404)
  })

  test("metrics - include the gateway's counters", async () => {
    const { ask } = await startGateway(node)
    await ask('GET', '/nowhere')
    const { bytes } = await ask('GET', '/metrics')
    expect(bytes.toString()).toContain('{group="gateway",name="GATEWAY_NOT_FOUND"} 1')
    const { text } = await node().identity.issue({ rights: ['rows'] })
    expect((await ask('GET', '/metrics', { headers: { 'x-api-key': text } })).status).toBe(403)
  })
})

describe('gateway - storage', () => {
  test('values come back byte by byte, in both forms of requests', async () => {
    const { shop } = await shopAndBank()
    const value = Buffer.from(Array.from({ length: 256 }, (_, i) => i))
    const headers = { 'Content-Type': 'application/json' }
    expect(await shop('POST', '/v1/storage/put?key=a%2Fb%20c', { headers, body: value })).toMatchObject({
      status: 201,
      json: { status: 'ok', key: 'a/b c', size: 256 },
    })
    const read = await shop('POST', '/v1/storage/get', { body: { key: 'a/b c' } })
    expect(read.headers.get('content-type')).toBe('application/octet-stream')
    expect(read.bytes.equals(value)).toBe(true)
    const base64 = value.toString('base64')
    await shop('POST', '/v1/storage/put', { body: { key: 'json', value: base64 } })
    expect((await shop('GET', '/v1/storage/get?key=json')).bytes.equals(value)).toBe(true)
    expect((await shop('GET', '/v1/storage?key=json')).bytes.equals(value)).toBe(true)
    expect(await shop('PUT', '/v1/storage?key=empty')).toMatchObject({ status: 201, json: { size: 0 } })
    expect((await shop('GET', '/v1/storage/exists?key=empty')).json).toEqual({ exists: true })
    expect((await shop('POST', '/v1/storage/delete?key=empty')).json).toEqual({ status: 'ok', key: 'empty' })
    expect((await shop('GET', '/v1/storage/exists?key=empty')).json).toEqual({ exists: false })
  })

  test('keys expire, and counters count', async () => {
    const { shop } = await shopAndBank()
    await shop('PUT', '/v1/storage/put?key=brief&ttl=100ms', { body: 'x' })
    await expect
      .poll(async () => (await shop('GET', '/v1/storage/exists?key=brief')).json)
      .toEqual({ exists: false })
    await shop('POST', '/v1/storage/increment?key=visits')
    expect((await shop('POST', '/v1/storage/increment?key=visits&by=-3&ttl=1m')).json).toMatchObject({
      value: -2,
    })
    expect(await shop('PUT', '/v1/storage/put?key=a&ttl=soon', { body: 'x' })).toMatchObject({ status: 400 })
  })

  test('a lock has one holder, in the order of the queue', { tags: 'ci' }, async () => {
    const { shop } = await shopAndBank()
    const lock = (action: string, body: object) => shop('POST', `/v1/lock/${action}`, { body })
    const first = await lock('acquire', { name: 'job' })
    expect(first).toMatchObject({ status: 200, json: { name: 'job', ttl_ms: 15_000 } })
    expect(await lock('acquire', { name: 'job' })).toMatchObject({
      status: 409,
      json: { code: 'LOCK_TAKEN' },
    })
    const waiting = lock('acquire', { name: 'job', wait_ms: 20_000, ttl_ms: 60_000 })
    const { token } = first.json
    expect(await lock('renew', { name: 'job', token })).toMatchObject({ status: 200 })
    expect(await lock('release', { name: 'job', token })).toMatchObject({ status: 200 })
    const second = await waiting
    expect(second.json.token).toBeGreaterThan(token)
    expect(await lock('renew', { name: 'job', token })).toMatchObject({
      status: 409,
      json: { code: 'LOCK_LOST' },
    })
    await lock('renew', { name: 'job', token: second.json.token, ttl_ms: 1_000 })
    expect(await lock('acquire', { name: 'job', wait_ms: 20_000 })).toMatchObject({ status: 200 }) // it expires
    expect(await lock('acquire', {})).toMatchObject({ status: 400 })
  })

  test('errors have the documented statuses', async () => {
    const { shop } = await shopAndBank()
    const missing = { status: 404, json: { error: 'key not found: nowhere', code: 'GATEWAY_KEY_MISSING' } }
    expect(await shop('POST', '/v1/storage/get?key=nowhere')).toMatchObject(missing)
    expect(await shop('POST', '/v1/storage/delete?key=nowhere')).toMatchObject(missing)
    for (const path of ['put', 'get', 'delete', 'exists']) {
      const answer = await shop('POST', `/v1/storage/${path}`)
      expect(answer).toMatchObject({ status: 400, json: { error: "missing 'key'" } })
    }
    const large = await shop('POST', '/v1/storage/put?key=large', { body: Buffer.alloc(1024 * 1024 + 1) })
    expect(large).toMatchObject({ status: 413, json: { code: 'HTTP_BODY_TOO_LARGE' } })
    const elsewhere = await shop('GET', '/v1/storage/list?namespace=bank')
    expect(elsewhere).toMatchObject({ status: 403, json: { error: 'namespace mismatch' } })
  })

  test('lists are sorted, paged, and of one namespace', async () => {
    const { keyOf, as } = await shopAndBank()
    const [one, two] = [as(await keyOf('lists1')), as(await keyOf('lists2'))]
    for (const key of ['p%_b', 'p%_a', 'pxxa', 'P%_c']) {
      await one('PUT', `/v1/storage/put?key=${encodeURIComponent(key)}`, { body: 'x' })
    }
    const { json } = await one('GET', '/v1/storage/list?prefix=p%25_&limit=1')
    expect(json).toEqual({ keys: ['p%_a'], next_cursor: expect.any(String) })
    const next = await one('GET', `/v1/storage/list?prefix=p%25_&limit=1&cursor=${json.next_cursor}`)
    expect(next.json.keys).toEqual(['p%_b'])
    expect((await one('GET', '/v1/storage/list?limit=junk')).json.keys).toHaveLength(4)
    expect((await two('GET', '/v1/storage/list')).json).toEqual({ keys: [] })
  })

  test('a key with fewer rights can do no more than they allow', async () => {
    const { keyOf, as } = await shopAndBank()
    const limited = as(await keyOf('shop', { rights: ['read'], patterns: { keys: ['carts/*'] } }))
    expect(await limited('PUT', '/v1/storage/put?key=carts/1', { body: 'x' })).toMatchObject({ status: 403 })
    expect(await limited('GET', '/v1/storage/get?key=carts/1')).toMatchObject({ status: 404 })
    expect(await limited('GET', '/v1/storage/get?key=other')).toMatchObject({ status: 403 })
    expect(await limited('POST', '/v1/db/query', { body: { sql: 'SELECT 1' } })).toMatchObject({
      status: 403,
    })
  })
})

describe('gateway - apps', () => {
  test('are registered, changed and removed in their own namespace', async () => {
    const { shop, bank } = await shopAndBank()
    const { status, json: app } = await shop('POST', '/v1/apps', {
      body: { name: 'till', public_key: '0x1' },
    })
    expect(status).toBe(201)
    expect(app).toMatchObject({ app_id: expect.stringMatching(/^app_/), name: 'till', namespace: 'shop' })
    const path = `/v1/apps/${app.app_id}`
    expect((await shop('GET', '/v1/apps/')).json).toEqual({ items: [app], count: 1 })
    expect((await bank('GET', '/v1/apps')).json).toEqual({ items: [], count: 0 })
    for (const method of ['GET', 'DELETE']) expect(await bank(method, path)).toMatchObject({ status: 404 })
    const nothing = await shop('PUT', path, { body: {} })
    expect(nothing).toMatchObject({ status: 400, json: { error: 'no fields to update' } })
    expect((await shop('PUT', path, { body: { name: 'desk' } })).json).toEqual({ status: 'ok' })
    expect((await shop('GET', path)).json).toMatchObject({ name: 'desk', public_key: '0x1' })
    expect((await shop('DELETE', path)).json).toEqual({ status: 'ok' })
    expect(await shop('GET', path)).toMatchObject({ status: 404, json: { error: 'app not found' } })
  })
})

describe('gateway - network', () => {
  test('status and peers have the shapes that all clients read', async () => {
    const { shop } = await shopAndBank()
    const { peerId } = node()
    expect((await shop('GET', '/v1/network/status')).json).toMatchObject({
      ...{ node_id: peerId, connected: true, peer_count: 0 },
      ...{ database_size: expect.any(Number), uptime: expect.any(Number) },
    })
    const { json } = await shop('GET', '/v1/network/peers')
    expect(json).toMatchObject({ count: 1, peers: [{ id: peerId, connected: true }] })
    const [address] = json.peers[0].addresses
    expect(address).toMatch(/^\/ip4\/127\.0\.0\.1\/tcp\/\d+\/p2p\/\w+$/)
    for (const body of [{ multiaddr: address }, { peer_addr: address }]) {
      expect(await shop('POST', '/v1/network/connect', { body })).toMatchObject({ json: { status: 'ok' } })
    }
    expect(await shop('POST', '/v1/network/connect', { body: {} })).toMatchObject({
      status: 400,
      json: { error: 'invalid body: expected {multiaddr}' },
    })
    // Keys have rights within their namespace, and none over the cluster.
    const elsewhere = { multiaddr: address.replace(peerId, (await createIdentity()).peerId) }
    expect(await shop('POST', '/v1/network/connect', { body: elsewhere })).toMatchObject({ status: 403 })
    expect(await shop('POST', '/v1/network/disconnect', { body: { peer_id: peerId } })).toMatchObject({
      status: 403,
    })
    const { ask } = await startGateway(node)
    expect(await ask('POST', '/v1/network/disconnect', { body: { peer_id: 'foo' } })).toMatchObject({
      status: 400,
      json: { code: 'PEER_ID_INVALID' },
    })
  })
})

test('gateway - columns with the same name keep their values, also without a node of its own', async () => {
  const services = new CallerServices({ appName: 'default', bootstrapPeers: node().multiaddrs.slice(0, 1) })
  onTestFinished(() => services.close())
  for (const { ask } of [await startGateway(node), await startGateway(node, {}, services)]) {
    const body = { sql: 'SELECT 1 AS id, 2 AS id' }
    expect(await ask('POST', '/v1/db/query', { body })).toMatchObject({ json: { rows: [[1, 2]] } })
  }
})

describe.each(['/v1/rqlite', '/v1/db'])('gateway - SQL under %s', (mount) => {
  const table = mount.replaceAll('/', '_')

  test('published clients can work with a table', async () => {
    const { shop } = await shopAndBank()
    const sql = async (path, body) => (await shop('POST', `${mount}/${path}`, { body })).json
    const schema = `CREATE TABLE ${table} (id INTEGER PRIMARY KEY, name TEXT, big INTEGER, data BLOB)`
    expect(await shop('POST', `${mount}/create-table`, { body: { schema } })).toMatchObject({ status: 201 })
    const insert = `INSERT INTO ${table} (name, big, data) VALUES (?, ?, x'ff00')`
    expect(await sql('exec', { sql: insert, args: ['ann', 1] })).toEqual({
      ...{ rows_affected: 1, last_insert_id: 1, execution_state: 'ok' },
    })
    expect(await sql('exec', { sql: `CREATE INDEX ${table}_i ON ${table} (name)` })).toMatchObject({
      rows_affected: 0,
    })
    const exact = `{"sql": "${insert}", "args": ["bob", 9007199254740993]}`
    expect(await sql('exec', Buffer.from(exact))).toMatchObject({ last_insert_id: 2 })
    const read = await shop('POST', `${mount}/query`, { body: { sql: `SELECT * FROM ${table}` } })
    expect(read.bytes.toString()).toContain('9007199254740993')
    expect(read.json).toMatchObject({
      ...{
        count: 2,
        columns: ['id', 'name', 'big', 'data'],
        rows: [[1, 'ann', 1, '/wA='], expect.anything()],
      },
      items: [{ id: 1, name: 'ann', big: 1, data: '/wA=' }, { name: 'bob' }],
    })

    expect((await sql('query', { sql: `PRAGMA table_info(${table})` })).items[1].name).toBe('name')
    const headers = { 'Idempotency-Key': table }
    for (let i = 0; i < 2; i++) {
      const body = { sql: `UPDATE ${table} SET big = big + 1 WHERE id = 1` }
      expect((await shop('POST', `${mount}/exec`, { headers, body })).json.rows_affected).toBe(1)
    }

    expect((await sql('find', { table, criteria: { big: 2 } })).count).toBe(1)
    expect((await sql('find', { table, criteria: {} })).count).toBe(2)
    for (const where of [{ table: `${table}; DROP TABLE ${table}` }, { table, criteria: { '1=1 --': 1 } }]) {
      expect((await shop('POST', `${mount}/find`, { body: { criteria: {}, ...where } })).status).toBe(400)
    }
    const options = { order_by: ['id DESC'], limit: 1, select: ['name'] }
    expect(await sql('find', { table, criteria: {}, options })).toEqual({
      items: [{ name: 'bob' }],
      count: 1,
    })
    expect(await sql('find-one', { table, criteria: { name: 'ann' } })).toMatchObject({ id: 1, name: 'ann' })
    const nobody = await shop('POST', `${mount}/find-one`, { body: { table, criteria: { name: null } } })
    expect(nobody).toMatchObject({ status: 404, json: { error: 'not found' } })
    const where = [
      { expr: 'id > ?', args: [0] },
      { conj: 'AND', expr: "name = 'x' OR name = ?", args: ['bob'] },
    ]
    expect((await sql('select', { table, where, order_by: ['id'] })).items).toMatchObject([{ id: 2 }])
    const one = await sql('select', { table, select: ['COUNT(*) AS count'], one: true })
    expect(one).toEqual({ items: [{ count: 2 }], count: 2 })
    expect(await sql('select', { table, where: [{ expr: 'id < 0' }], one: true })).toEqual({
      items: [],
      count: 0,
    })

    const { json } = await shop('GET', `${mount}/schema`)
    const described = json.tables.find(({ name }) => name === table)
    expect(described).toMatchObject({
      type: 'table',
      sql: schema,
      columns: [{ name: 'id', type: 'INTEGER' }, {}, {}, {}],
    })
    expect(await sql('drop-table', { table })).toEqual({ status: 'ok' })
    expect(await sql('drop-table', { table })).toEqual({ status: 'ok' })
    expect(await shop('POST', `${mount}/drop-table`, { body: { table: 'a; b' } })).toMatchObject({
      status: 400,
    })
  })

  test('the schema lists a broken view with its error, and all other columns', async () => {
    const { as, keyOf } = await shopAndBank()
    const ask = as(await keyOf(`views${table}`))
    const statements = [
      'CREATE TABLE gone (a)',
      'CREATE TABLE kept (a NOT NULL)',
      'CREATE VIEW broken AS SELECT a FROM gone',
      'CREATE VIEW healthy AS SELECT a, 1 AS b FROM kept',
      'DROP TABLE gone',
    ]
    await ask('POST', `${mount}/transaction`, { body: { statements } })
    const { tables } = (await ask('GET', `${mount}/schema`)).json
    expect(tables.map(({ name, columns, error }) => [name, columns.map((one) => one.name), error])).toEqual([
      ['broken', [], 'no such table: main.gone'],
      ['healthy', ['a', 'b'], undefined],
      ['kept', ['a'], undefined],
    ])
    expect(tables[2].columns).toEqual([{ name: 'a', type: '', nullable: false, default: null }])
  })

  test('a transaction happens completely or not at all', async () => {
    const { shop } = await shopAndBank()
    const ask = (body) => shop('POST', `${mount}/transaction`, { body })
    const create = `CREATE TABLE IF NOT EXISTS t${table} (id INTEGER PRIMARY KEY)`
    const ops = [
      { kind: 'exec', sql: create },
      { kind: 'exec', sql: `INSERT INTO t${table} VALUES (?)`, args: [7] },
      { kind: 'query', sql: `SELECT * FROM t${table}` },
    ]
    expect((await ask({ ops, return_results: true })).json).toMatchObject({
      status: 'ok',
      results: [{}, { rows_affected: 1, last_insert_id: 7 }, [{ id: 7 }]],
    })
    const failing = [`INSERT INTO t${table} VALUES (8)`, `INSERT INTO t${table} VALUES (7)`]
    expect(await ask({ statements: failing })).toMatchObject({ status: 400, json: { code: 'SQL_ERROR' } })
    const { json } = await shop('POST', `${mount}/query`, { body: { sql: `SELECT * FROM t${table}` } })
    expect(json.count).toBe(1)
    const sql = `BEGIN; INSERT INTO t${table} VALUES (9); COMMIT; INSERT INTO nope VALUES (1)`
    const partly = { error: expect.stringContaining('may have been applied'), code: 'SQL_ERROR' }
    expect(await shop('POST', `${mount}/exec`, { body: { sql } })).toMatchObject({
      status: 400,
      json: partly,
    })
    expect(await ask({ ops: [] })).toMatchObject({ status: 400 })
  })

  test('one namespace sees no tables of another, and read-only callers cannot write', async () => {
    const { shop, bank, keyOf, as } = await shopAndBank()
    const sql = `CREATE TABLE IF NOT EXISTS secret${table} (id)`
    expect(await shop('POST', `${mount}/exec`, { body: { sql } })).toMatchObject({ status: 200 })
    const select = { sql: `SELECT * FROM secret${table}` }
    expect(await bank('POST', `${mount}/query`, { body: select })).toMatchObject({
      status: 400,
      json: { error: expect.stringContaining('no such table'), code: 'SQL_ERROR' },
    })
    for (const sql of ['SELECT * FROM api_keys', "ATTACH '_system' AS s", 'DROP TABLE namespaces']) {
      expect(await bank('POST', `${mount}/query`, { body: { sql } })).toMatchObject({ status: 400 })
    }
    const reader = as(await keyOf('shop', { rights: ['read'] }))
    expect(await reader('POST', `${mount}/query`, { body: select })).toMatchObject({ status: 200 })
    expect(await reader('POST', `${mount}/exec`, { body: { sql } })).toMatchObject({ status: 403 })
    const drop = { sql: `DROP TABLE secret${table}` }
    expect((await reader('POST', `${mount}/query`, { body: drop })).status).toBe(400)
    expect(await reader('POST', `${mount}/query`, { body: select })).toMatchObject({ status: 200 })
    expect(await shop('POST', `${mount}/query`, { body: { args: [] } })).toMatchObject({
      status: 400,
      json: { error: 'invalid body: {sql, args?}' },
    })
  })
})
