/** What an operator sees of an app's requests, and how its process survives cleaners and signals. */
import { execFile } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { beforeAll, expect, test, vi } from 'vitest'
import { deployKeyOf } from '../../src/deploy/format/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessNode } from '../processes/node.ts'

const SECRET = 'the secret of this test cluster'
const SLOWLY = { timeout: 60_000, interval: 200 }
const LONG = { timeout: 180_000 }
const SERVER = `
import { setTimeout as sleep } from 'node:timers/promises'
const stream = (then) => new Response(new ReadableStream({ start(out) { out.enqueue(Buffer.from('a')); then(out) } }))
const slow = (name) => 'WITH RECURSIVE ' + name + "(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM " + name + " LIMIT 500000) SELECT max(n) FROM " + name + " WHERE n != 'confidential'"
const routes = {
  pid: () => new Response(process.pid),
  throws() { throw new Error('no') },
  stream: () => stream((out) => sleep(4000).then(() => out.close()).catch(() => {})),
  crash: () => stream(() => sleep(500).then(() => process.exit(1))),
  later(client, { waitUntil }) {
    const work = async () => {
      await client.pubsub().publish('news', 'done')
      await client.database().query('CREATE TABLE finished (a)')
    }
    waitUntil(sleep(2000).then(() => waitUntil(sleep(500).then(work))))
  },
  never: (_, { waitUntil }) => waitUntil(new Promise(() => {})),
  async finished(client) { await client.database().query('SELECT * FROM finished') },
  async slow(client) {
    const db = client.database()
    await db.query('CREATE TABLE t (n CHECK (n < 0))')
    await db.query('CREATE TABLE u AS ' + slow('writing'))
    await db.query('INSERT INTO t ' + slow('failing')).catch(() => {})
    for (const _ of [1, 2]) await db.query(slow('reading'))
    await db.transaction((tx) => tx.query('SELECT 1').then(() => tx.query(slow('drafting'))))
  },
}
export default {
  fetch: async ({ url }, { client }, context) => (await routes[new URL(url).pathname.slice(5)](client, context)) ?? new Response('ok'),
}`

let directory: string
let node: ProcessNode
let site: string
const at = (name: string) => join(directory, name)
const text = async (route: string) => await (await fetch(`${site}/api/${route}`)).text()
const asMetrics = { headers: { authorization: `Basic ${btoa('metrics:right')}` } }
const metrics = async () => await (await fetch(`${node.url}/metrics`, asMetrics)).text()

async function start() {
  vi.stubEnv('TMPDIR', at('t'))
  node.start()
  vi.unstubAllEnvs()
  await vi.waitFor(async () => expect(await node.ready(), node.output).toBe(true), SLOWLY)
}

beforeAll(async () => {
  directory = await temporaryDirectory('app')
  const users = [
    { username: 'metrics', password: 'right', perms: ['metrics'] },
    { username: '*', perms: ['ready'] },
  ]
  writeFileSync(at('secret'), SECRET)
  writeFileSync(at('auth.json'), JSON.stringify(users))
  writeFileSync(at('server.js'), SERVER)
  writeFileSync(at('debros.json'), JSON.stringify({ namespace: 'shop', server: 'server.js' }))
  writeFileSync(at('node.yaml'), JSON.stringify({ gateway: { request_log: at('requests') } }))
  const [http, raft, p2p, gateway] = await freePorts(4)
  site = `http://localhost:${gateway}`
  const flags = [
    ...['--app', 'shop=http://localhost', '--gateway-addr', `127.0.0.1:${gateway}`],
    ...['--auth-file', at('auth.json'), '--config', at('node.yaml'), '--log-slow-statements', '5ms'],
  ]
  const ports = { http, raft, p2p, ws: 0 }
  node = new ProcessNode({
    id: 'a',
    dataDir: at('a'),
    secretFile: at('secret'),
    secret: SECRET,
    ports,
    flags,
  })
  await start()
  const env = { DEBROS_URL: site, DEBROS_DEPLOY_KEY: deployKeyOf(SECRET, 'shop', 1) }
  await promisify(execFile)(process.execPath, [join(node.root, 'dist/cli/main.js'), 'deploy'], {
    cwd: directory,
    env,
  })
  return async () => {
    await node.kill()
    await removeDirectory(directory)
  }
}, LONG.timeout)

test("app - requests are counted, and logged with the gateway's", LONG, async () => {
  expect(await metrics()).toContain('\ndebros_app_requests_total{app="shop",status="500"} 0\n')
  await text('throws?token=confidential')
  await fetch(`${site}/missing`)
  await (await fetch(`${site}/api/stream`)).body.cancel()
  // The client may only have half-closed, so the stream stays open for a while, and the crash would break it too.
  await expect.poll(metrics, SLOWLY).toContain('{app="shop",status="200"} 1\n')
  await expect(text('crash')).rejects.toThrow()
  await expect.poll(metrics, SLOWLY).toContain('debros_app_request_duration_seconds_count{app="shop"} 4\n')
  for (const status of [200, 404, 500, 502])
    expect(await metrics()).toContain(`{app="shop",status="${status}"} 1\n`)
  expect((await fetch(`${site}/v1/db/schema`, asMetrics)).status).toBe(403)
  const log = () => readFileSync(at('requests'), 'utf8')
  await expect.poll(log, SLOWLY).toContain('/v1/db/schema')
  // Threads report their requests in batches, so the order may differ.
  expect(JSON.parse(/.*throws.*/.exec(log())[0])).toMatchObject({
    app: 'shop',
    method: 'GET',
    path: '/api/throws',
    status: 500,
    ip: '127.0.0.1',
  })
})

test('app - slow statements are logged without their values', LONG, async () => {
  await expect.poll(() => text('pid'), SLOWLY).toMatch(/^\d+$/)
  expect(await text('slow')).toBe('ok')
  await expect.poll(() => node.output, SLOWLY).toContain('FROM drafting WHERE n != ?')
  for (const name of ['writing', 'failing', 'reading'])
    expect(node.output).toContain(`FROM ${name} WHERE n != ?`)
  expect(node.output).not.toContain('confidential')
})

test('app - recovers from a cleaned temporary folder, and finishes its requests', LONG, async () => {
  const pid = await text('pid')
  const inFlight = await fetch(`${site}/api/stream`)
  rmSync(at('t'), { recursive: true })
  await expect.poll(() => text('pid'), SLOWLY).toMatch(new RegExp(`^(?!${pid}$)\\d+$`))
  expect(await inFlight.text()).toBe('a')
  await vi.waitFor(() => expect(() => process.kill(Number(pid), 0)).toThrow(), SLOWLY)
})

test("app - a killed node's folder is removed", LONG, async () => {
  const folder = at(`t/${readdirSync(at('t')).find((name) => name.startsWith('debros-app-'))}`)
  await node.kill()
  expect(existsSync(folder)).toBe(true)
  await start()
  await expect.poll(() => existsSync(folder), SLOWLY).toBe(false)
})

test('app - SIGTERM waits for background work, but not forever', LONG, async () => {
  expect(await text('later')).toBe('ok')
  expect(await node.stop()).toBe(0)
  expect(node.output).not.toContain('background work')
  await start()
  expect([await text('finished'), await text('never')]).toEqual(['ok', 'ok'])
  expect(await node.stop()).toBe(0)
  expect(node.output).toContain("stopping before the app's background work has finished")
})
