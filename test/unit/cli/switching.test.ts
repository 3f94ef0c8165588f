/** Commands that use the HTTP API go on at another node if one is gone, and say what to do if all are. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Counters, silentLogger } from '../../../src/base/index.ts'
import { createRqliteServer } from '../../../src/server/rqlite/index.ts'
import { freePorts } from '../../../src/testing/free-ports.ts'
import { FakeNode, member } from '../server/rqlite/fake-node.ts'
import { debros, debrosWith } from './fake-io.ts'
import { temporaryDirectory } from './temporary-directory.ts'

const COMMANDS: readonly string[][] = [
  ['status'],
  ['cluster', 'nodes'],
  ['cluster', 'remove', 'node1'],
  ['cluster', 'transfer-leader'],
  ['cluster', 'finalize'],
  ['backup', 'backup.db'],
  ['restore', 'backup.db'],
  ['shell'],
]

async function nobody(): Promise<string> {
  const [port] = await freePorts(1)
  return `127.0.0.1:${port}`
}

async function nodeWith(members: FakeNode['members']): Promise<string> {
  const node = new FakeNode()
  const server = createRqliteServer(
    { node: () => node, logger: silentLogger, counters: new Counters() },
    { host: '127.0.0.1', port: 0 },
  )
  await server.start()
  onTestFinished(() => server.stop())
  node.members = members
  return server.address?.url ?? expect.unreachable('it listens')
}

test('status, cluster and shell - ask the next node if the first is gone', async () => {
  const api = `${await nobody()},${await nodeWith([member('node1', { leader: true })])}`
  expect(await debros(['status', '--api', api])).toMatchObject({ code: 0, error: '' })
  expect(await debros(['cluster', 'nodes', '--api', api])).toMatchObject({ code: 0, error: '' })
  expect(await debros(['cluster', 'finalize', '--api', api])).toMatchObject({ code: 0, error: '' })
  expect(await debrosWith('.help\n', ['shell', '--api', api])).toMatchObject({
    code: 0,
    bytes: expect.anything(),
  })
})

test.each(COMMANDS)('%s %s - says how to name other nodes if none answers', async (...command) => {
  const places = [await nobody(), await nobody()]
  const path = join(temporaryDirectory(), 'backup.db')
  writeFileSync(path, 'CREATE TABLE t (v);')
  const args = command.filter(Boolean).map((one) => (one === 'backup.db' ? path : one))
  const { code, bytes, error } = await debrosWith('SELECT 1;', [...args, '--api', places.join()])
  const said = `${error}${bytes}`
  expect(said).toContain('use --api for nodes elsewhere')
  expect(code).toBe(1)
})

test('every command - recognises a port that is not that of an HTTP API', async () => {
  // Like the listener of libp2p, it ends connections that begin with something else than it expects.
  const other = createServer((socket) => socket.once('data', () => socket.resetAndDestroy()))
  other.listen(0, '127.0.0.1')
  await once(other, 'listening')
  onTestFinished(() => void other.close())
  const { port } = other.address() as { port: number }
  for (const command of [['status'], ['cluster', 'nodes']]) {
    const { code, error } = await debros([...command, '--api', `127.0.0.1:${port}`])
    expect([code, error]).toEqual([1, expect.stringContaining('Something else listens there')])
  }
})

test('cluster - without a majority, says that nothing can be changed and which nodes are missing', async () => {
  const silent = { reachable: false, apiAddress: '' }
  const api = await nodeWith([member('a', silent), member('b', silent), member('c', {})])
  for (const command of [['remove', 'a'], ['transfer-leader']]) {
    const { code, error } = await debros(['cluster', ...command, '--api', api])
    expect(code).toBe(1)
    expect(error).toMatch(/nothing was changed.*2 of 3 voters do not answer. Start 1 more of them: a, b/)
  }
})

test('clients - recognise an HTTP server that closes the connection after a short response', async () => {
  await using server = createHttpServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { error } = await debros(['health', '--peers', `127.0.0.1:${server.address().port}`])
  expect(error).toContain('something other than a node listens')
})

test('clients - recognise a port that is not that of a libp2p listener', async () => {
  const api = await nodeWith([member('node1', { leader: true })])
  const { code, error } = await debros(['peers', '--peers', new URL(api).host])
  expect([code, error]).toEqual([
    1,
    expect.stringMatching(/something other than a node listens.*not that of the HTTP API/s),
  ])
})
