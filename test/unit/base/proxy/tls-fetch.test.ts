import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect, onTestFinished, test } from 'vitest'
import { createTlsFetch } from '../../../../src/base/proxy/index.ts'

async function serve(listener) {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${server.address().port}`
}

const send = createTlsFetch({ insecure: false })

test('createTlsFetch - rejects a response that is cut off', async () => {
  const url = await serve((_, response) => response.write('first', () => response.destroy()))
  await expect(send(url, {})).rejects.toThrow('the connection closed during the response')
})

test.each([false, true])(
  "createTlsFetch - rejects with the signal's reason (has headers: %s)",
  async (has) => {
    const url = await serve((_, response) => has && response.write('first'))
    await expect(send(url, { signal: AbortSignal.timeout(100) })).rejects.toMatchObject({
      name: 'TimeoutError',
    })
  },
)

test('createTlsFetch - a body without a length is not complete if it times out', async () => {
  const url = await serve(({ socket }) => socket.write('HTTP/1.1 200 OK\r\n\r\nfirst'))
  await expect(send(url, { signal: AbortSignal.timeout(100) })).rejects.toMatchObject({
    name: 'TimeoutError',
  })
})

test.each([204, 304])('createTlsFetch - status %d has no body', async (status) => {
  const url = await serve((_, response) => response.writeHead(status).end())
  expect(await send(url, {})).toMatchObject({ status, body: null })
})
