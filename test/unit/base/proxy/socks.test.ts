import { once } from 'node:events'
import { createServer } from 'node:net'
import { expect, test } from 'vitest'
import { connectThrough, isLocalHost } from '../../../../src/base/proxy/socks.ts'

test('proxy - addresses that it cannot reach count as local', () => {
  const local = [
    '127.0.0.1',
    '10.1.2.3',
    '172.31.0.1',
    '192.168.0.1',
    '169.254.1.1',
    '::1',
    'fe80::1',
    'fd00::1',
  ]
  const names = ['localhost', 'node1', 'printer.local', 'a.localhost']
  for (const host of [...local, ...names, '::ffff:10.0.0.1'])
    expect([host, isLocalHost(host)]).toEqual([host, true])
  const others = ['192.0.2.1', '172.32.0.1', '2001:db8::1', 'example.org', 'local.example.org', '8.8.8.8']
  for (const host of others) expect([host, isLocalHost(host)]).toEqual([host, false])
})

/** Returns the address that a mock proxy is asked for, in hex. The mock connects to nothing. */
async function requestedAddress(host, signal = new AbortController().signal) {
  let address = ''
  await using server = createServer(async (socket) => {
    await once(socket, 'data')
    socket.write(Uint8Array.of(5, 0))
    const [request] = await once(socket, 'data')
    address = request.subarray(4, -2).toString('hex')
    socket.end(Uint8Array.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const socket = await connectThrough(
    { host: '127.0.0.1', port: server.address().port },
    { host, port: 80 },
    signal,
  )
  socket.destroy()
  return address
}

test.each([
  ['192.0.2.1', 'c0000201'],
  ['2001:db8::1', '20010db8000000000000000000000001'],
  ['::ffff:192.0.2.1', '00000000000000000000ffffc0000201'],
])('proxy - is asked for the address %s', async (host, hex) => {
  expect(await requestedAddress(host)).toBe(hex)
})

test('proxy - a cancelled dial does not connect', async () => {
  await expect(requestedAddress('192.0.2.1', AbortSignal.abort())).rejects.toMatchObject({
    name: 'AbortError',
  })
})
