import { once } from 'node:events'
import { createServer } from 'node:http'
import https from 'node:https'
import net from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { HttpClient } from '../../../../src/cli/http/client.ts'

async function listening(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections?.())
  return `http://127.0.0.1:${server.address().port}`
}

const serve = (listener) => listening(createServer(listener))

test('send - names its user agent', async () => {
  const url = await serve(({ headers }, response) => response.end(headers['user-agent']))
  expect(await text((await new HttpClient().send(new URL(url), {})).body)).toBe('debros')
})

test('send - streams a body that has not ended', async () => {
  const url = await serve((_, response) => response.write('first'))
  const { body } = await new HttpClient().send(new URL(url), {})
  expect(String((await body[Symbol.asyncIterator]().next()).value)).toBe('first')
})

test('send - a body without a length is not complete if it times out', async () => {
  const url = await serve(({ socket }) => socket.write('HTTP/1.1 200 OK\r\n\r\nfirst'))
  const limit = new AbortController()
  const { body } = await new HttpClient().send(new URL(url), { signal: limit.signal })
  setImmediate(() => limit.abort(new Error('too slow')))
  await expect(text(body)).rejects.toThrow('too slow')
})

test('send - the outcome is unknown once a server may have the request', async () => {
  const url = await serve(({ socket }) => socket.destroy())
  const sending = new HttpClient().send(new URL(url), { method: 'POST', body: '{}' })
  await expect(sending).rejects.toMatchObject({ outcome: 'unknown' })
})

test('fetch - rejects a response that is cut off', async () => {
  const url = await serve((_, response) => response.write('first', () => response.destroy()))
  await expect(new HttpClient().fetch(url, {})).rejects.toThrow('the connection closed during the response')
})

test.each([false, true])("fetch - rejects with the signal's reason (has headers: %s)", async (has) => {
  const url = await serve((_, response) => has && response.write('first'))
  const fetching = new HttpClient().fetch(url, { signal: AbortSignal.timeout(100) })
  await expect(fetching).rejects.toMatchObject({ name: 'TimeoutError' })
})

test.each([204, 301, 307])('fetch - returns the status %d, and follows no redirect', async (status) => {
  const url = await serve((_, response) => response.writeHead(status, { location: '/other' }).end())
  expect(await new HttpClient().fetch(url, {})).toMatchObject({ status, body: null })
})

test("fetch - the signal ends the wait for a SOCKS proxy, with the proxy's error", async () => {
  const proxy = await listening(net.createServer((socket) => socket.resume()))
  vi.stubEnv('DEBROS_SOCKS_PROXY', new URL(proxy).host)
  onTestFinished(() => vi.unstubAllEnvs())
  const fetching = new HttpClient().fetch('http://node.invalid', { signal: AbortSignal.timeout(100) })
  await expect(fetching).rejects.toMatchObject({ name: 'ProxyError' })
})

test("fetch - uses Node's HTTP proxy, except for loopback", async () => {
  const proxy = await serve(({ url }, response) => response.end(`proxy for ${url}`))
  const node = await serve((_, response) => response.end('node'))
  // As NODE_USE_ENV_PROXY=1 leaves it.
  const { options } = https.globalAgent
  const before = options.proxyEnv
  options.proxyEnv = { HTTP_PROXY: proxy }
  onTestFinished(() => {
    options.proxyEnv = before
  })
  const { fetch } = new HttpClient()
  expect(await (await fetch('http://node.invalid/a', {})).text()).toBe('proxy for http://node.invalid/a')
  expect(await (await fetch(node, {})).text()).toBe('node')
})
