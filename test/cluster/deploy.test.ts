/** An app on three real nodes, through the commands. */
import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { beforeAll, expect, test } from 'vitest'
import { deployKeyOf, operatorOf } from '../../src/deploy/format/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { STEADY_LEADER } from '../processes/cluster.ts'
import { ProcessNode } from '../processes/node.ts'
import { ethereumWallet } from '../wallets.ts'

const SECRET = 'the secret of this test cluster'
const ORIGIN = 'http://localhost'
const OPERATOR = `operator:${operatorOf(SECRET).password}`
/** DEPLOY_EXECUTABLE=FILE runs the nodes from the single executable. */
const executable = process.env.DEPLOY_EXECUTABLE
const SLOWLY = { timeout: 90_000, interval: 250 }
const LONG = { timeout: 400_000, tags: 'release' }
const signing = await generateKeyPair('ES256')
const JWKS = JSON.stringify({ keys: [await exportJWK(signing.publicKey)] })

let directory: string
let nodes: (ProcessNode & { site: string })[] = []

async function startNode(id: string, member?: ProcessNode) {
  const [http, raft, p2p, gateway] = await freePorts(4)
  const flags = ['--app', `shop=${ORIGIN}`, '--gateway-addr', `127.0.0.1:${gateway}`, ...STEADY_LEADER]
  if (id === 'b') flags.push('--http-threads', '2')
  const init = { id, dataDir: join(directory, id), secretFile: join(directory, 'secret'), secret: SECRET }
  const node = new ProcessNode({ ...init, ports: { http, raft, p2p, ws: 0 }, flags, executable })
  nodes.push(Object.assign(node, { site: `${ORIGIN}:${gateway}` }))
  node.start(member?.raftAddress)
  while (!(await node.ready()) && node.running) await sleep(100)
}

function write(path: string, text: string) {
  mkdirSync(dirname(join(directory, path)), { recursive: true })
  writeFileSync(join(directory, path), text, { mode: 0o600 })
}

function debros(line: string, { input = '', generation = 1 } = {}) {
  const env = {
    DEBROS_URL: nodes.findLast(({ running }) => running).site,
    DEBROS_DEPLOY_KEY: deployKeyOf(SECRET, 'shop', generation),
  }
  const args = [join(nodes[0].root, 'dist/cli/main.js'), ...line.split(' ')]
  return new Promise<string>((resolve) => {
    const done = (error, out, err) => resolve(`exit ${error?.code ?? 0}: ${out}${err}`)
    execFile(process.execPath, args, { cwd: directory, env }, done).stdin.end(input)
  })
}

function deploy(version: number, { prelude = '', ...settings } = {}) {
  const login = { jwks_uri: '/api/jwks', rights: ['rows'] }
  const paths = { files: 'public', server: 'server.js', migrations: 'migrations' }
  write(
    'debros.json',
    JSON.stringify({ namespace: 'shop', ...paths, login, generatedSecrets: ['AUTH'], ...settings }),
  )
  rmSync(join(directory, 'public'), { recursive: true, force: true })
  write('public/index.html', `page ${version}`)
  write('public/.env', 'private')
  write(`public/assets/main-Abcdefg${version}.js`, 'abc'.repeat(500_000))
  write(
    'server.js',
    `import { readFileSync } from 'node:fs'
    ${prelude}
    const routes = {
      version: () => new Promise((resolve) => setTimeout(resolve, 50, ${version})),
      jwks: () => (${JWKS}),
      echo: async (request) => ({ url: request.url, body: await request.text(), ...Object.fromEntries(request.headers) }),
      notes: async (_, { client, caller }) => caller ? (await client.database().query('SELECT * FROM notes', [], { caller })).values : null,
      ticks: async (_, { client }) => (await client.database().query('SELECT * FROM ticks')).rows,
      secrets: (_, { secrets }) => (console.log('using', secrets.TOKEN), secrets),
      file: () => readFileSync(${JSON.stringify(join(directory, 'secret'))}),
      loop() { for (;;); },
      leak() { for (const kept = []; kept.length < 1000; ) kept.push(Buffer.alloc(1e6, 1)); for (;;); },
    }
    const defaults = new Headers({ 'x-app': 'shop' })
    const raw = {
      page: () => new Response('page', { headers: defaults }),
      login() { const response = raw.page(); response.headers.append('set-cookie', 'session=ann'); return response },
      copied: async (request) => new Response(await new Request(request).text()),
      large: () => new Response(Buffer.alloc(20e6), { headers: { connection: 'close' } }),
      unchanged: () => new Response(null, { status: 304, headers: { 'content-length': '5' } }),
      mirror: ({ body }) => new Response(body),
      early: () => new Response('too large', { status: 413 }),
    }
    export default {
      fetch: async (request, env) => request.url.includes('/raw/') ? raw[request.url.split('/').pop()](request) : request.headers.has('x-from') ? fetch(request.headers.get('x-from')) : request.url.endsWith('/download') ?
        new Response(Buffer.from('x'), { headers: { 'content-length': '1', 'content-disposition': 'attachment; filename=' + Buffer.from('é日').toString('latin1') } }) :
        Response.json(await routes[request.url.split('/').pop()](request, env), { headers: [['set-cookie', 'a=1'], ['set-cookie', 'b=2']] }),
      async scheduled({ scheduledTime }, { client }, context) {
        await client.database().query('INSERT INTO ticks VALUES (?, ?)', [scheduledTime, process.ppid])
        context.waitUntil(new Promise((resolve) => setTimeout(resolve, 5000)))
      },
    }`,
  )
  return debros('deploy')
}

const get = (path: string, init = {}, node = nodes.find(({ running }) => running)) =>
  fetch(node.site + path, init)
const json = async (...call: Parameters<typeof get>) => await (await get(...call)).json()
const bearer = (token: string) => ({ headers: { authorization: `Bearer ${token}` } })
const asOperator = { headers: { authorization: `Basic ${btoa(OPERATOR)}` } }

/** Returns the versions that responded. */
async function underLoad(work: () => Promise<void>) {
  const seen = new Set()
  let isDone = false
  const load = [...nodes, ...nodes].map(async (node) => {
    while (!isDone) seen.add(await json('/api/version', { method: 'POST' }, node).catch(String))
  })
  await work().finally(() => {
    isDone = true
  })
  await Promise.all(load)
  return [...seen]
}

beforeAll(async () => {
  directory = await temporaryDirectory('deploy')
  write('secret', SECRET)
  write(
    'migrations/001.sql',
    `CREATE TABLE notes (owner TEXT PRIMARY KEY); CREATE TABLE ticks (time, pid); INSERT INTO notes VALUES ('shop:ann'), ('shop:bob');
    INSERT INTO debros_rules VALUES ('notes', 'read', 'owner = caller()')`,
  )
  await startNode('a')
  await Promise.all(['b', 'c'].map((id) => startNode(id, nodes[0])))
  expect(await deploy(1)).toMatch(/^exit 0.*Version 1 is live at \S+\n$/s)
  return async () => {
    await Promise.all(nodes.map((node) => node.kill()))
    await removeDirectory(directory)
  }
}, 180_000)

test('deploy - serves files and code, with trustworthy headers and the verified caller', async () => {
  for (const node of nodes) expect(await (await get('/some/page', {}, node)).text()).toBe('page 1')
  expect(await (await get('/.env')).text()).not.toContain('private')
  for (const path of ['/console', '/missing.js']) expect((await get(path)).status).toBe(404)
  const asset = '/assets/main-Abcdefg1.js'
  expect(await (await get(asset)).text()).toHaveLength(1_500_000)
  expect(await (await get(asset, { headers: { range: 'bytes=1048575-1048577' } })).text()).toBe('abc')

  const headers = {
    'x-forwarded-for': '10.1.1.1',
    'x-debros-caller': btoa('{"id":"shop:bob"}'),
    authorization: 'Bearer a.b.c',
  }
  const echo = await get('/api/echo', { method: 'OPTIONS', body: 'hello', headers })
  expect(await echo.json()).toMatchObject({
    url: `${ORIGIN}/api/echo`,
    body: 'hello',
    'x-forwarded-for': '127.0.0.1',
  })
  expect([echo.headers.getSetCookie(), echo.headers.get('access-control-allow-origin')]).toEqual([
    ['a=1', 'b=2'],
    null,
  ])
  expect(await json('/api/notes', { headers })).toBeNull()
  const token = new SignJWT({ iss: ORIGIN, aud: ORIGIN, sub: 'ann' })
    .setProtectedHeader({ alg: 'ES256' })
    .setExpirationTime('1h')
  const signedIn = bearer(await token.sign(signing.privateKey))
  expect(await json('/api/notes', signedIn, nodes[1])).toEqual([['shop:ann']])
  expect(
    await (await get('/api/proxy', { headers: { 'x-from': nodes[1].site + asset } })).text(),
  ).toHaveLength(1_500_000)
  await get('/api/download') // Node would throw on this order of headers
  expect((await get('/api/file')).status).toBe(500)

  const issued = await debros(
    `key issue --rights admin --namespace shop --peers ${nodes[1].clientAddress} --user-file b/operator.user`,
  )
  const admin = bearer(/ak_\w+:shop/.exec(issued)[0])
  const otherApp = bearer(deployKeyOf(SECRET, 'other', 1))
  const { address, sign } = ethereumWallet()
  const post = (path: string, body: object) =>
    json(path, { method: 'POST', body: JSON.stringify({ wallet: address, namespace: 'shop', ...body }) })
  const grant = { method: 'POST', body: JSON.stringify({ wallet: address, rights: ['admin'] }), ...admin }
  expect((await fetch(`${nodes[0].url}/console/api/grant`, grant)).status).toBe(200)
  const { nonce } = await post('/v1/auth/challenge', {})
  const wallet = bearer((await post('/v1/auth/verify', { nonce, signature: sign(nonce) })).api_key)
  expect((await get('/v1/auth/whoami', wallet)).status).toBe(200)
  // A browser may add the operator's cached password to a page's request.
  const page = { headers: { ...asOperator.headers, origin: ORIGIN } }
  for (const caller of [{}, signedIn, admin, wallet, asOperator, page, otherApp])
    for (const call of ['list', 'deploy', 'secret', 'activate'])
      expect((await get(`/v1/deploy/shop/${call}`, { ...caller, method: 'POST' })).status).toBe(401)
  expect((await fetch(`${nodes[0].url}/console/api/session`, { ...page, method: 'POST' })).status).toBe(403)
  expect((await fetch(`${nodes[0].url}/db/backup`)).status).toBe(401)
  expect((await fetch(`${nodes[0].url}/db/query?q=SELECT+1&namespace=_deployments`, asOperator)).status).toBe(
    400,
  )
})

test("deploy - code gets the platform's classes, so a cookie stays with its response", async () => {
  expect((await get('/api/raw/login')).headers.getSetCookie()).toEqual(['session=ann'])
  expect((await get('/api/raw/page')).headers.getSetCookie()).toEqual([])
  expect(await (await get('/api/raw/copied', { method: 'POST', body: 'hi' })).text()).toBe('hi')
  // An unread body must not break the next request.
  for (let i = 0; i < 5; i++)
    expect((await get('/api/raw/page', { method: 'POST', body: 'x'.repeat(300_000) })).status).toBe(200)
})

test('deploy - relays streams, slow downloads, and responses that come before the body', async () => {
  const large = await get('/api/raw/large')
  await (await get('/api/raw/large')).body.cancel()
  expect((await get('/api/raw/unchanged')).status).toBe(304)
  expect((await get('/api/raw/large', { method: 'HEAD' })).status).toBe(200)
  const upload = () => ({ method: 'POST', duplex: 'half', body: new Blob([Buffer.alloc(5e6)]).stream() })
  expect((await (await get('/api/raw/mirror', upload())).bytes()).length).toBe(5e6)
  expect(await (await get('/api/raw/early', upload())).text()).toBe('too large')
  expect((await large.bytes()).length).toBe(20e6)
})

test('deploy - a switch loses no request, and code that throws is not switched to', async () => {
  const seen = await underLoad(async () => {
    expect(await deploy(2)).toMatch(/^exit 0.*Uploaded [\d.]+ KiB/s)
    expect(await deploy(3, { prelude: "throw new Error('no luck')" })).toMatch(
      /^exit 1.*nothing was switched.*no luck/s,
    )
  })
  expect(seen).toEqual([1, 2])
  expect((await get('/assets/main-Abcdefg1.js', { method: 'HEAD' })).status).toBe(200)
})

test('deploy - ten deployments and a rollback lose no request', LONG, async () => {
  const seen = await underLoad(async () => {
    for (let version = 3; version <= 12; version++) expect(await deploy(version)).toMatch(/^exit 0/)
    expect(await debros('deploy rollback')).toContain('Version 11 is live')
  })
  expect(seen).toEqual([2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12])
  expect(await json('/api/version')).toBe(11)
})

test('deploy - code that loops or leaks is restarted, without an election', LONG, async () => {
  const term = async () => (await (await fetch(`${nodes[0].url}/status`, asOperator)).json()).store.raft.term
  const before = await term()
  for (const route of ['loop', 'leak']) {
    expect((await get(`/api/${route}`)).status).toBe(502)
    expect((await get('/api/version')).status).toBe(200)
  }
  expect(await debros('logs')).toMatch(/a the app blocked its event loop.*exceeded its memory limit/s)
  expect(await deploy(13, { prelude: 'for (;;);' })).toMatch(/^exit 1.*blocked its event loop/s)
  expect(await term()).toBe(before)
})

test('deploy - another node repeats the tick of a killed one, which later catches up', LONG, async () => {
  expect(await deploy(14, { schedules: ['*/10 * * * * *'] })).toMatch(/^exit 0/)
  await expect.poll(() => json('/api/ticks'), SLOWLY).toHaveLength(1)
  const [{ time, pid }] = await json('/api/ticks')
  const killed = nodes.find((node) => node.pid === pid)
  await killed.kill()
  await expect.poll(async () => (await json('/api/ticks'))[1]?.time, SLOWLY).toBe(time)
  expect(await deploy(15)).toMatch(new RegExp(`^exit 0.*Not switched yet.*: ${killed.id}`, 's'))
  killed.start()
  await expect.poll(() => json('/api/version', {}, killed), SLOWLY).toBe(15)
})

test(
  'deploy - secrets stay hidden, and the archive brings the app back once a valid key activates it',
  LONG,
  async () => {
    expect(await debros('deploy secret set TOKEN', { input: 'very private\n' })).toMatch(/^exit 0/)
    expect(await debros('deploy secret rotate AUTH')).toMatch(/^exit 0/)
    const secrets = await json('/api/secrets')
    expect(secrets).toEqual({ TOKEN: 'very private', AUTH: expect.stringMatching(/^2:\w{64},1:\w{64}$/) })
    expect(await debros('logs')).toContain('using [secret]')
    expect(await debros('deploy revoke', { generation: 2 })).toMatch(/^exit 0/)
    expect(await debros(`backup --all all.tar --api ${nodes[0].url} --user ${OPERATOR}`)).toMatch(/^exit 0/)
    expect(readFileSync(join(directory, 'all.tar'), 'latin1')).not.toContain('very private')

    await Promise.all(nodes.map((node) => node.stop()))
    nodes = []
    await startNode('new')
    expect(await debros(`restore --from a --api ${nodes[0].url} --user ${OPERATOR}`)).toMatch(/^exit 0/)
    expect(await debros('deploy activate')).toMatch(/^exit 1.*revoked/)
    expect(await debros('deploy revoke', { generation: 2 })).toMatch(/^exit 0/)
    expect((await get('/api/version')).status).toBe(503)
    expect(await debros('deploy activate', { generation: 2 })).toMatch(/^exit 0/)
    expect(await json('/api/secrets')).toEqual(secrets)
    expect(await debros('deploy activate', { generation: 2 })).toMatch(/^exit 1.*already/)
    const list = `key list --namespace shop --peers ${nodes[0].clientAddress} --user ${OPERATOR}`
    const valid = async () =>
      (await debros(list))
        .split('\n')
        .filter((line) => line.includes('server code') && !line.includes('revoked'))
    await expect.poll(valid, SLOWLY).toEqual([expect.stringContaining('on new')])

    expect(
      await debros(`namespace delete shop --yes --peers ${nodes[0].clientAddress} --user ${OPERATOR}`),
    ).toMatch(/^exit 0/)
    expect(await debros('deploy', { generation: 2 })).toMatch(/^exit 1.*was deleted/s)
    expect((await get('/api/version')).status).toBe(503)
  },
)
