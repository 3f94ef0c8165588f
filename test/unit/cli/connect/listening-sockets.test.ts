import { once } from 'node:events'
import { createServer } from 'node:net'
import { expect, test } from 'vitest'
import { accepts, hasLinuxTables, listeningSockets } from '../../../../src/cli/connect/listening-sockets.ts'

test.skipIf(!hasLinuxTables()).for(['127.0.0.1', '127.0.0.2', '::1'])(
  "listeningSockets - finds only this user's open port, at %s (needs Linux)",
  async (address, { skip }) => {
    const server = createServer().listen(0, address)
    await once(server, 'listening').catch(() => skip('this machine lacks the address'))
    const [uid, { port }] = [process.geteuid(), server.address()]
    const found = listeningSockets(uid, port).find((one) => one.address === address)
    expect(found).toEqual({ id: expect.stringMatching(/^[1-9]\d*$/), address })
    expect(listeningSockets(uid + 1, port)).not.toContainEqual(found)
    await once(server.close(), 'close')
    expect(listeningSockets(uid, port)).not.toContainEqual(found)
  },
)

test.each([
  ['127.0.0.1', '127.0.0.1', true],
  ['127.0.0.2', '127.0.0.1', false],
  ['::1', '127.0.0.1', false],
  ['0.0.0.0', '127.0.0.1', true],
  ['0.0.0.0', '::1', false],
  ['::', '127.0.0.1', true],
])('accepts - a socket at %s, a connection to %s: %s', (address, destination, expected) => {
  expect(accepts({ id: '1', address }, destination)).toBe(expected)
})
