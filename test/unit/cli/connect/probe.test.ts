/** Commands tell apart a node that is down, one that is frozen, and one that fails. */
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { createServer } from 'node:net'
import { expect, test } from 'vitest'
import { debros } from '../fake-io.ts'

const SERVERS = {
  closed: () => createServer(),
  frozen: () => createServer((socket) => socket.on('error', () => {}).resume()),
  failing: () => createHttpServer((_, response) => response.writeHead(500).end('out of order')),
}

test.concurrent.each([
  ['status', 'closed', /connection refused.*debros dev/s],
  ['status', 'frozen', /accepts connections, but does not respond/],
  ['status', 'failing', /responds with an error: HTTP 500 out of order/],
  ['doctor', 'closed', /no node answers.*start the node/s],
  ['doctor', 'frozen', /accepts connections, but does not respond/],
  ['doctor', 'failing', /responds with an error/],
  ['peers', 'frozen', /accepts connections, but does not respond/],
])('%s - a %s server', { tags: 'ci' }, async (command, kind, message) => {
  const server = SERVERS[kind]().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address()
  if (kind === 'closed') server.close()
  const place =
    command === 'status' ? ['--api', `127.0.0.1:${port}`] : ['--peers', `/ip4/127.0.0.1/tcp/${port}`]
  const timeout = kind === 'frozen' ? '200ms' : '10s'
  const { code, out, error } = await debros([command, ...place, '--timeout', timeout])
  server.close()
  expect(code).toBe(1)
  expect(out + error).toMatch(message)
  if (kind !== 'closed') expect(out + error).not.toMatch(/debros dev|start/)
})
