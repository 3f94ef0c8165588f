import { once } from 'node:events'
import { createServer, get } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { compress } from '../../../src/deploy/process/responses.ts'

const PAGE = '<p>é</p>'.repeat(1_000)
const HTML = { 'content-type': 'text/html' }

async function serve(handler) {
  const server = createServer((request, response) => {
    compress(request, response)
    handler(response)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${server.address().port}`
}

async function raw(url: string, accepted = 'gzip') {
  const [response] = await once(get(url, { headers: { 'accept-encoding': accepted } }), 'response')
  return { headers: response.headers, body: await buffer(response) }
}

test('any sequence of writes decompresses to itself, and gets its callbacks', async () => {
  let writes: string[]
  const url = await serve(async (response) => {
    response.setHeader('content-type', 'application/json')
    for (const text of writes) await new Promise((resolve) => response.write(text, resolve))
    response.end()
  })
  const text = fc
    .tuple(fc.constantFrom('', 'a', 'é日', '<li>x</li>'), fc.nat(900))
    .map(([unit, n]) => unit.repeat(n))
  await fc.assert(
    fc.asyncProperty(fc.array(text, { minLength: 1 }), async (given) => {
      writes = given
      expect(gunzipSync((await raw(url)).body).toString()).toBe(given.join(''))
    }),
  )
})

test('a write arrives while its stream stays open', async () => {
  const { body, headers } = await fetch(await serve((response) => response.writeHead(200, HTML).write(PAGE)))
  expect(headers.get('content-encoding')).toBe('gzip')
  expect(Buffer.from((await body.getReader().read()).value).toString()).toBe(PAGE)
})

test.each([
  ['an object', { ...HTML, vary: 'cookie', 'set-cookie': ['a=1', 'b=2'] }],
  ['a flat list', ['content-type', 'text/html', 'Vary', 'cookie', 'set-cookie', 'a=1', 'Set-Cookie', 'b=2']],
  ['pairs', Object.entries({ ...HTML, vary: 'cookie', 'set-cookie': 'a=1', 'Set-Cookie': 'b=2' })],
])('headers given as %s are kept', async (_, given) => {
  const { headers, body } = await raw(
    await serve((response) => response.writeHead(200, 'Fine', given).end(PAGE)),
  )
  expect(headers).toMatchObject({ vary: 'cookie, accept-encoding', 'set-cookie': ['a=1', 'b=2'] })
  expect(body.length).toBeLessThan(200)
})

test.each([
  [{ 'content-type': 'image/png' }],
  [{ 'content-type': 'text/event-stream' }],
  [{ ...HTML, 'content-encoding': 'br' }],
  [{ ...HTML, 'content-range': 'bytes 0-8999/10000' }],
  [{ ...HTML, 'cache-control': 'private, no-transform' }],
  [HTML, 'br, gzip;q=0'],
])('%j is left alone', async (headers, accepted = 'gzip') => {
  const url = await serve((response) => response.writeHead(200, headers).end(PAGE))
  expect((await raw(url, accepted)).body.toString()).toBe(PAGE)
})

test('a short body keeps its length', async () => {
  const { headers } = await raw(
    await serve((response) => response.setHeader('content-type', 'text/html').end('é')),
  )
  expect(headers['content-length']).toBe('2')
})

test('a truncated body does not pass for complete', async () => {
  const url = await serve((response) =>
    response.writeHead(200, { ...HTML, 'content-length': 99_999 }).end(PAGE),
  )
  await expect(raw(url)).rejects.toThrow(/hang up|aborted/)
})
