/** A deployed app's reads in I/O workers, with the real libSQL client. Needs a package registry. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { type WebServer, WebServers } from '../../bench/systems/web-servers.ts'
import { Project } from '../conformance/libsql/harness.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 })

const SERVER = `
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { createClient } from '@libsql/client'
const client = createClient({ url: process.env.DATABASE_URL })
await client.execute('CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, n)')
const run = async (sql) => String((await client.execute(sql)).rows[0]?.[0])
process.once('SIGTERM', async () => {
  await run('INSERT INTO t (n) VALUES (' + (await run('SELECT -1')) + ')')
  process.exit()
})
async function readUntilRefused(response) {
  response.write(' ')
  for (let lastMs = 0; ; ) {
    const beganMs = Date.now()
    const error = await run('SELECT count(*) FROM t').then(() => {}, String)
    if (error) return JSON.stringify([lastMs, error])
    lastMs = beganMs
  }
}
createServer(async (request, response) =>
  response.end(await (request.url === '/held' ? readUntilRefused(response) : run(await text(request)).catch(String))),
).listen(process.env.PORT)`

let project: Project
let directory: string
let servers: WebServers
let nodes: WebServer[]

const run = async ({ port }: WebServer, body: string) =>
  await (await fetch(`http://localhost:${port}/`, { method: 'POST', body })).text()

beforeAll(async () => {
  project = await Project.install()
  directory = await temporaryDirectory('app-reads')
  servers = new WebServers(directory, undefined, { DEBROS_HTTP_THREADS: '2' })
  nodes = [...(await servers.startCluster()).all]
  await project.write('server.mjs', SERVER)
  const settings = { server: 'server.mjs', routes: ['/'], health: false, processes: 3, migrations: false }
  await servers.deploy(nodes[0], project.directory, settings)
})

afterAll(async () => {
  await servers?.stop()
  await Promise.all([project?.remove(), removeDirectory(directory)])
})

test('app reads - run in a worker, and see each write that any node has acknowledged', async () => {
  const clients = Array.from({ length: 9 }, async (_, id) => {
    for (let n = 0; n < 150; n++) {
      await run(nodes[(id + n) % 3], `REPLACE INTO t VALUES (${id}, ${n})`)
      expect(await run(nodes[id % 3], `SELECT n FROM t WHERE id = ${id}`)).toBe(String(n))
    }
  })
  await Promise.all(clients)
  const lookups = async () => Number(/lookups"} (\d+)/.exec(await servers.metrics())?.[1])
  await expect.poll(lookups, { timeout: 10_000 }).toBeGreaterThan(100)
})

test('app reads - go on at the main thread while a node stops', async () => {
  nodes[2] = await servers.restart(nodes[2])
  expect(await run(nodes[0], 'SELECT count(*) FROM t WHERE n = -1')).toBe('3')
})

test('app reads - end as soon as the key is revoked', async () => {
  await using admin = await servers.admin()
  for (const node of nodes) {
    const response = await fetch(`http://localhost:${node.port}/held`)
    const name = `server code on node${nodes.indexOf(node) + 1}`
    const keys = await admin.keys().list()
    await admin.keys().revoke(keys.find((key) => key.name === name && key.revokedMs === undefined).id)
    const revokedMs = Date.now()
    // The process that holds the response still has the old key, and is not stopped while it responds.
    const [lastReadMs, error] = JSON.parse(await response.text())
    expect(lastReadMs).toBeLessThanOrEqual(revokedMs)
    expect(error).toMatch(/NOT_AUTHORIZED|401/)
  }
})
