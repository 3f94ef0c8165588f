import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Counters, silentLogger } from '../../../../src/base/index.ts'
import { readConfig, readGatewayConfig } from '../../../../src/node/config/index.ts'
import { createGatewayServer } from '../../../../src/server/gateway/index.ts'

const home = mkdtempSync(join(tmpdir(), 'debros-public-'))
const root = join(home, 'dist')
const serving = (publicDir) =>
  createGatewayServer(
    { services: () => undefined, logger: silentLogger, counters: new Counters() },
    { host: '127.0.0.1', port: 0, requireAuth: true, publicDir },
  )
const server = serving(root)
const FILES = [
  'index.html',
  'about.html',
  'app.js',
  'é 1.wasm',
  'help/index.html',
  '.well-known/a.txt',
  'health',
]

beforeAll(async () => {
  for (const name of [...FILES, '.env', '../dist-secret.txt']) {
    mkdirSync(dirname(join(root, name)), { recursive: true })
    writeFileSync(join(root, name), name)
  }
  for (const [link, target] of Object.entries({
    'out.txt': '../dist-secret.txt',
    up: '..',
    'env.txt': '.env',
    'in.js': 'app.js',
  }))
    symlinkSync(target, join(root, link))
  await server.start()
})
afterAll(async () => {
  await server.stop()
  rmSync(home, { recursive: true })
})

/** `fetch` would normalize the path. */
async function ask(path, headers = {}, method = 'GET') {
  const [response] = await once(request(server.url, { path, headers, method }).end(), 'response')
  return { ...response.headers, status: response.statusCode, text: (await response.toArray()).join('') }
}

test.each([
  ['/', 'index.html', 'text/html; charset=utf-8'],
  ['/teams/7', 'index.html', 'text/html'],
  ['/help/', 'help/index.html', 'text/html'],
  ['/in.js?v=1', 'app.js', 'text/javascript'],
  ['/about', 'about.html', 'text/html'],
  ['/%C3%A9%201.wasm', 'é 1.wasm', 'application/wasm'],
  ['/.well-known/a.txt', '.well-known/a.txt', 'text/plain'],
])('%s serves %s', async (path, text, type) => {
  expect(await ask(path)).toMatchObject({ status: 200, text, 'content-type': expect.stringContaining(type) })
})

test('hidden files and those outside the directory stay private', async () => {
  const outside = ['/../', '/%2e%2e%2f', '/..%5c', '/up/'].map((way) => `${way}dist-secret.txt`)
  for (const path of [...outside, '/.env', '/%2eenv', '/out.txt', '/env.txt', '/app.js%00'])
    expect((await ask(path)).status, path).toBe(404)
})

test('the app replaces neither the API nor missing assets', async () => {
  const page = { accept: 'text/html' }
  expect((await ask('/health', page)).text).toContain('"ok"')
  expect((await ask('/v1/typo', page)).status).toBe(404)
  expect((await ask('/old.js')).status).toBe(404)
  expect((await ask('/teams', page, 'POST')).status).toBe(404)
  expect((await ask('/users/ann.lee', page)).text).toBe('index.html')
  expect((await ask('/help?a=1')).location).toBe('./help/?a=1')
})

test('an ETag holds until the file changes', async () => {
  writeFileSync(join(root, 'a.css'), 'one')
  const { etag, ...head } = await ask('/a.css', {}, 'HEAD')
  expect(head).toMatchObject({ 'content-length': '3', text: '' })
  expect((await ask('/a.css', { 'if-none-match': `W/${etag}` })).status).toBe(304)
  writeFileSync(join(root, 'a.css'), '')
  expect(await ask('/a.css', { 'if-none-match': etag })).toMatchObject({ status: 200, text: '' })
})

test('ranges are served, unless the file has changed', async () => {
  const range = 'bytes=1-3'
  expect(await ask('/app.js', { range })).toMatchObject({
    status: 206,
    text: 'pp.',
    'content-range': 'bytes 1-3/6',
  })
  expect((await ask('/app.js', { range, 'if-range': '"old"' })).text).toBe('app.js')
  expect((await ask('/app.js', { range: 'bytes=6-' })).status).toBe(416)
})

test('a wrong directory is rejected at startup', async () => {
  await expect(serving(join(home, 'none')).start()).rejects.toThrow(/not a directory/)
  expect(() => readConfig({ flags: { public: root } })).toThrow(/needs a gateway/)
  const flags = { public: root, data: join(root, 'data'), 'gateway-addr': ':8080' }
  expect(() => readConfig({ flags })).toThrow(/would publish/)
})

test('a directory with secrets is rejected, also behind a symlink', () => {
  const [link, file] = [join(home, 'current'), join(root, 'secret.yaml')]
  symlinkSync(root, link)
  writeFileSync(file, '# a secret that is long enough for a cluster')
  const flags = { public: link, data: join(home, 'data'), 'gateway-addr': ':8080' }
  readConfig({ flags })
  for (const inside of [{ data: join(root, 'new/data') }, { 'cluster-secret-file': file }])
    expect(() => readConfig({ flags: { ...flags, ...inside } })).toThrow(/would publish/)
  readGatewayConfig({ env: { GATEWAY_PUBLIC_DIR: link } })
  expect(() => readGatewayConfig({ file, env: { GATEWAY_PUBLIC_DIR: link } })).toThrow(/would publish/)
})
