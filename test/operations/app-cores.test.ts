/** An app with three processes, on a node with I/O workers. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { Agent, type IncomingMessage, get as request } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { type WebServer, WebServers } from '../../bench/systems/web-servers.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 })

const LARGE = 'abc'.repeat(900_000)
const serverOf = (version: number) => `
import { setTimeout as sleep } from 'node:timers/promises'
const life = { version: ${version}, pid: process.pid, beganMs: Date.now() }
await sleep(300)
life.startedMs = Date.now()
export default {
  fetch({ url }) {
    if (url.endsWith('/exit')) process.exit(1)
    const stream = new ReadableStream({ start: (out) => out.enqueue(Buffer.from(JSON.stringify(life))) })
    return url.endsWith('/hold') ? new Response(stream) : Response.json(life)
  },
}`

let directory: string
let servers: WebServers
let node: WebServer
/** Keeps one connection, which a worker serves. */
const agent = new Agent({ keepAlive: true, maxSockets: 1 })

function open(path: string, options = { agent }) {
  return new Promise<IncomingMessage>((resolve, reject) =>
    request({ host: 'localhost', family: 4, port: node.port, path, ...options }, resolve).on('error', reject),
  )
}
const get = async (...call: Parameters<typeof open>) => await text(await open(...call))

/** The main thread closes each connection once a worker listens. */
async function isAtWorker() {
  const response = await open('/')
  await text(response)
  return response.headers.connection !== 'close'
}

async function hold() {
  const response = await open('/api/hold', { agent: new Agent() })
  const life = await new Promise<Buffer>((resolve) => response.on('error', () => {}).once('data', resolve))
  return { ...JSON.parse(String(life)), response }
}

async function deploy(version: number) {
  const project = join(directory, `project${version}`)
  mkdirSync(join(project, 'public/assets'), { recursive: true })
  writeFileSync(join(project, 'public/index.html'), `page ${version}`)
  writeFileSync(join(project, `public/assets/main-Abcdefg${version}.js`), LARGE)
  writeFileSync(join(project, 'server.js'), serverOf(version))
  await servers.deploy(node, project, { files: 'public', server: 'server.js', processes: 3 })
}

beforeAll(async () => {
  directory = await temporaryDirectory('app-cores')
  servers = new WebServers(directory, undefined, { DEBROS_HTTP_THREADS: '2' })
  node = (await servers.startCluster(1)).leader
  await deploy(1)
  await vi.waitUntil(async () => !(await isAtWorker()) || void agent.destroy(), 60_000)
  await vi.waitUntil(isAtWorker, 60_000)
})

afterAll(async () => {
  agent.destroy()
  await servers?.stop()
  await removeDirectory(directory)
})

test('processes - one starts alone, the least busy gets the next request, and a crash ends no other', async () => {
  const [first, second, third] = [await hold(), await hold(), await hold()]
  expect(new Set([first.pid, second.pid, third.pid]).size).toBe(3)
  expect(Math.min(second.beganMs, third.beganMs)).toBeGreaterThanOrEqual(first.startedMs)
  second.response.destroy()
  await expect.poll(async () => JSON.parse(await get('/api/life')).pid, { timeout: 30_000 }).toBe(second.pid)
  expect(await get('/api/exit')).toContain('the outcome of the request is unknown')
  expect(JSON.parse(await get('/api/life')).version).toBe(1)
  expect(await get('/v1/ready')).toBe('ready\n')
  const old = [first.pid, second.pid, third.pid]
  await vi.waitUntil(async () => !old.includes(JSON.parse(await get('/api/life')).pid), 30_000)
  expect([first.response.destroyed, third.response.destroyed]).toEqual([false, false])
  for (const { response } of [first, third]) response.destroy()
})

test('I/O workers - a deployment under load loses no request, and none gets the old one after it', async () => {
  const seen = new Set()
  let isDone = false
  const load = Array.from({ length: 6 }, async () => {
    const own = { agent: new Agent({ keepAlive: true }) }
    while (!isDone) seen.add(await get('/api/life', own).then((body) => JSON.parse(body).version, String))
    own.agent.destroy()
  })
  await deploy(2)
  const after = [await get('/'), JSON.parse(await get('/api/life')).version]
  await vi.waitUntil(() => seen.has(2), 30_000)
  isDone = true
  await Promise.all(load)
  expect([after, [...seen]]).toEqual([
    ['page 2', 2],
    [1, 2],
  ])
  for (const version of [1, 2]) expect((await get(`/assets/main-Abcdefg${version}.js`)) === LARGE).toBe(true)
  expect(await isAtWorker()).toBe(true)
})

test("I/O workers - their requests are in the app's metrics", async () => {
  const countOf = async () =>
    Number(/app="bench",status="404"} (\d+)/.exec(await servers.metrics())?.[1] ?? 0)
  const before = await countOf()
  for (let i = 0; i < 5; i++) await get('/missing.png')
  await expect.poll(countOf, { timeout: 30_000 }).toBe(before + 5)
})
