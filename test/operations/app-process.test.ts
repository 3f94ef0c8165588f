/** Server code in its real process, without a node. */

import { resolve } from 'node:path'
import { Readable } from 'node:stream'
import { expect, onTestFinished, test } from 'vitest'
import { AppLog } from '../../src/deploy/app-log.ts'
import { AppProcess } from '../../src/deploy/app-process.ts'
import { databaseVariables } from '../../src/deploy/format/index.ts'

process.argv[1] = resolve('dist/cli/main.js')
const SOON = { timeout: 30_000 }
const server = (body: string) =>
  `process.getBuiltinModule('node:http').createServer(async (request, response) => { ${body} })`
const saying = (text: string) => server(`response.end(String(${text}))`)

/** The first file is the entry. */
async function start(texts: Record<string, string>, { links = {}, secrets = {}, port = undefined } = {}) {
  const [log, lifetime] = [new AppLog('a'), new AbortController()]
  onTestFinished(() => lifetime.abort())
  const database = { url: 'http://127.0.0.1:1', namespace: 'shop', apiKey: 'the-key' }
  const variables = databaseVariables(database, secrets)
  const app = await AppProcess.start({
    start: { ...database, variables, secrets, port, args: [], memoryMiB: 512, servesRequests: true },
    code: { entry: Object.keys(texts)[0], files: texts, links },
    contents: { read: (text) => text },
    log,
    signal: lifetime.signal,
  })
  const visit = async (ip = '192.0.2.1') => {
    const headers = { host: 'shop.test', 'x-forwarded-for': ip, 'x-forwarded-proto': 'https' }
    const response = await app.connections.request({ method: 'GET', path: '/', headers })
    return (await response.body.text()) || response.headers.location
  }
  return { app, visit, output: () => log.after(0).lines.map(({ text }) => text) }
}

test('two versions that name the same port run side by side, on loopback', async () => {
  const code = `if (require.main === module) var s = ${saying('s.address().address')}.listen(3000, '0.0.0.0')`
  for (const { visit } of await Promise.all([start({ 'index.js': code }), start({ 'index.js': code })]))
    expect(await visit()).toBe('127.0.0.1')
})

test('the server on PORT is the public one, and can fetch itself', async () => {
  const own = `request.url === '/own' ? 'public' : await (await fetch('http://localhost:' + process.env.PORT + '/own')).text()`
  const { visit } = await start({
    'index.mjs': `${saying('"internal"')}.listen(9464); await null
    if (import.meta.main) ${saying(own)}.listen({ port: process.env.PORT })`,
  })
  expect(await visit()).toBe('public')
})

test.each([
  [`${saying('1')}.listen(9464); ${saying('2')}.listen(3000)`, 'listens on 9464, 3000'],
  ['export default {}', 'does not call listen()'],
  ['throw new Error("no settings")', 'no settings'],
  ['import "left-out"', 'left-out'],
])('code that cannot serve is rejected: %#', async (code, message) => {
  await expect(start({ 'index.mjs': code })).rejects.toThrow(message)
})

test("a request keeps its visitor's address after the connection has moved on", async () => {
  const all = '(seen.push(request), seen.map(({ socket }) => [socket.remoteAddress, socket.encrypted]))'
  const { visit } = await start({ 'index.js': `const seen = []; ${saying(all)}.listen(process.env.PORT)` })
  await visit('192.0.2.1')
  await visit('192.0.2.2')
  expect(await visit('192.0.2.3')).toBe('192.0.2.1,true,192.0.2.2,true,192.0.2.3,true')
})

test("a redirect to the server's own port gets the visitor's origin", async () => {
  const redirect = server(
    `response.writeHead(307, { Location: 'https://localhost:' + ports.pop() + '/x?y' }).end()`,
  )
  const { visit } = await start({
    'index.js': `const ports = [1, process.env.PORT]; ${redirect}.listen(ports[1])`,
  })
  expect([await visit(), await visit()]).toEqual(['https://shop.test/x?y', 'https://localhost:1/x?y'])
})

test('SIGTERM reaches the code only when the node has drained it', async () => {
  const { app, visit, output } = await start({
    'index.js': `const s = ${saying('process.pid')}.listen(process.env.PORT)
    process.on('SIGTERM', () => s.close(() => setTimeout(() => console.log('flushed'), 100)))`,
  })
  const pid = await visit()
  process.kill(Number(pid), 'SIGTERM')
  expect([await visit(), await visit()]).toEqual([pid, pid])
  expect(await app.finishWork(SOON.timeout)).toBe(true)
  await expect.poll(output, SOON).toEqual(['flushed'])
})

test('a failed health check has a stack trace through the source map of a linked chunk', async () => {
  const handler = `try { if (request.url === '/bad') require('chunk'); response.statusCode = 404 }
    catch (error) { console.error(error); response.statusCode = 500 } response.end()`
  const files = {
    'index.js': `${server(handler)}.listen(process.env.PORT)`,
    'store/index.js': 'throw new Error("no luck")\n//# sourceMappingURL=index.js.map',
    'store/index.js.map': JSON.stringify({ version: 3, sources: ['page.ts'], names: [], mappings: 'AAIA' }),
  }
  const { app } = await start(files, { links: { 'node_modules/chunk': 'store' } })
  await app.checkHealth('https://shop.test/missing')
  await expect(app.checkHealth('https://shop.test/bad')).rejects.toThrow(/status 500.*no luck.*page\.ts:5/s)
})

test("a secret's database URL wins, and does not get the node's key", async () => {
  const code = `${saying('JSON.stringify(process.env)')}.listen(process.env.PORT)`
  const { visit } = await start(
    { 'index.js': code },
    { secrets: { TURSO_DATABASE_URL: 'libsql://other.test' } },
  )
  const env = JSON.parse(await visit())
  expect([env.TURSO_DATABASE_URL, env.TURSO_AUTH_TOKEN]).toEqual(['libsql://other.test', undefined])
  expect(env.DATABASE_URL).toBe('http://127.0.0.1:1?authToken=the-key')
})

test('an internal server is not published while the public one starts', async () => {
  const { visit } = await start({
    'index.js': `${saying('"internal"')}.listen(3000).address().port
    setTimeout(() => ${saying('"public"')}.listen(process.env.PORT), 2500)`,
  })
  expect(await visit()).toBe('public')
})

test.each([100, 300_000, 5_000_000])(
  'a rejected upload of %i bytes does not affect the next request',
  async (size) => {
    const handler = `if (request.method === 'POST') { for await (const _ of request) break; response.setTimeout(100) }
    else await new Promise((resolve) => setTimeout(resolve, 300))
    response.end('done')`
    const { app, visit } = await start({ 'index.js': `${server(handler)}.listen(process.env.PORT)` })
    const { body } = await app.connections.request({ method: 'POST', path: '/', body: Buffer.alloc(size) })
    expect([await body.text(), await visit(), await visit()]).toEqual(['done', 'done', 'done'])
  },
)

test('a 413 that closes the connection still arrives', async () => {
  const code = server(`response.writeHead(413, { connection: 'close' }).end('too large')`)
  const { app } = await start({ 'index.js': `${code}.listen(process.env.PORT)` })
  for (let i = 0; i < 30; i++) {
    const upload = Readable.from(Array(100).fill(Buffer.alloc(65_536)))
    const { body } = await app.connections.request({ method: 'POST', path: '/', body: upload })
    expect(await body.text()).toBe('too large')
  }
})

test('code may sync files, probe for others, and fetch a PORT that it has ignored', async () => {
  const own = `request.url === '/own' ? existsSync('/etc/shop.conf') : await (await fetch('http://localhost:' + process.env.PORT + '/own')).text()`
  const { visit } = await start({
    'index.mjs': `import { existsSync, fsyncSync, openSync } from 'node:fs'
    fsyncSync(openSync('cache', 'w')); ${saying(own)}.listen(8080)`,
  })
  expect(await visit()).toBe('false')
})

test('"port" names the public server of code that ignores PORT, and no other is published', async () => {
  const internal = `${saying('"internal"')}.listen(3000)`
  const both = `${internal}; setInterval(() => {}, 1000); ${saying('"public"')}.listen(8080)`
  const { visit } = await start({ 'index.js': both }, { port: 8080 })
  expect(await visit()).toBe('public')
  await expect(start({ 'index.js': internal }, { port: 8080 })).rejects.toThrow('listens on 3000')
})
