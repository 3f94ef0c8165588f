/** A real node with an app and the operator's certificate, in Chromium. */
import { execFile } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { deployKeyOf } from '../../src/deploy/format/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { startChromium } from '../browser/chromium.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { SECRET } from '../processes/https-cluster.ts'
import { ProcessNode } from '../processes/node.ts'
import { PEM } from '../unit/deploy/router-harness.ts'

const DEPLOY_KEY = deployKeyOf(SECRET, 'shop', 1)
const FILES = {
  secret: SECRET,
  'site.pem': PEM,
  'debros.json': JSON.stringify({
    namespace: 'shop',
    files: 'public',
    server: 'server.mjs',
    health: '/api/echo',
  }),
  'public/index.html': 'page',
  'public/large.png': 'abcde'.repeat(1e6),
  'server.mjs': `import { hash } from 'node:crypto'
    import { createServer } from 'node:http'
    createServer((request, response) => {
      if (request.url === '/api/events') response.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: 1\\n\\n')
      else request.pipe(response.setHeader('large', 'x'.repeat(40000)))
    }).on('upgrade', ({ headers }, socket) => {
      const accept = hash('sha1', headers['sec-websocket-key'] + '258EAFA5-E914-47DA-95CA-C5AB0DC85B11', 'base64')
      const head = ['HTTP/1.1 101 OK', 'upgrade: websocket', 'connection: upgrade', 'sec-websocket-accept: ' + accept]
      socket.on('data', () => process.exit()).write([...head, '', '\\x81\\x02hi'].join('\\r\\n'), 'latin1')
    }).listen(process.env.PORT)`,
}

async function deployedSite() {
  const cwd = await temporaryDirectory('http2')
  onTestFinished(() => removeDirectory(cwd))
  mkdirSync(join(cwd, 'public'))
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(cwd, name), text, { mode: 0o600 })
  const [http, raft, p2p, gateway] = await freePorts(4)
  const [site, pem] = [`https://localhost:${gateway}`, join(cwd, 'site.pem')]
  const tls = ['--gateway-tls-cert-file', pem, '--gateway-tls-key-file', pem]
  const node = new ProcessNode({
    id: 'a',
    dataDir: join(cwd, 'a'),
    secretFile: join(cwd, 'secret'),
    secret: SECRET,
    ports: { http, raft, p2p, ws: 0 },
    flags: ['--app', `shop=${site}`, '--gateway-addr', `127.0.0.1:${gateway}`, ...tls],
  })
  onTestFinished(() => node.kill())
  node.start()
  await node.until('it is ready', () => node.ready())
  const env = { DEBROS_URL: site, DEBROS_DEPLOY_KEY: DEPLOY_KEY, NODE_EXTRA_CA_CERTS: pem }
  await promisify(execFile)(process.execPath, [join(node.root, 'dist/cli/main.js'), 'deploy'], { cwd, env })
  return site
}

test('HTTP/2 - the app and the gateway respond beside twenty event streams', {
  timeout: 180_000,
}, async () => {
  const site = await deployedSite()
  await using browser = await startChromium()
  const page = await browser.newPage({ ignoreHTTPSErrors: true })
  await page.goto(site)
  expect(await page.evaluate('performance.getEntries()[0].nextHopProtocol')).toBe('h2')
  const request = (path: string, body?: string, key = '') =>
    page.evaluate(
      async ({ path, body, key }) => {
        const headers = key ? { authorization: `Bearer ${key}` } : {}
        const response = await fetch(path, body ? { method: 'POST', body, headers } : {})
        return `${response.status} ${await response.text()}`
      },
      { path, body, key },
    )
  const [key] = /ak_\w+:shop/.exec(await request('/v1/deploy/shop/session', '{}', DEPLOY_KEY))!
  await page.evaluate(`Promise.all(Array.from({ length: 10 }, (_, i) => [
    new Promise((resolve) => { new EventSource('/api/events').onmessage = resolve }),
    fetch('/v1/storage/watch?prefix=' + i, { headers: { authorization: 'Bearer ${key}' } })
      .then(({ ok, body }) => ok ? (window['feed' + i] = body.getReader()).read() : Promise.reject('no feed')),
  ]).flat())`)

  expect((await request('/large.png')) === `200 ${FILES['public/large.png']}`).toBe(true)
  const pipeline = JSON.stringify({ requests: [{ type: 'execute', stmt: { sql: 'SELECT 6 * 7' } }] })
  expect(await request('/v2/pipeline', pipeline, key)).toMatch(/^200 .*"42"/)
  for (const path of ['/v2/pipeline', '/v1/deploy/shop/list'])
    expect(await request(path, pipeline)).toMatch(/^401/)
  const socket = `new Promise((resolve) => { new WebSocket('/', 'hrana2').onopen = ({ target }) => resolve(target.protocol) })`
  expect(await page.evaluate(socket)).toBe('hrana2')
  expect(await request('/api/echo', 'hello')).toBe('200 hello')

  // The app's WebSocket greets, and closes with its process.
  const greeting = `new Promise((resolve) => {
      new WebSocket('/api/chat').onmessage = ({ target, data }) => { target.onclose = () => resolve(data); target.send('exit') }
    })`
  expect(await page.evaluate(greeting)).toBe('hi')
})
