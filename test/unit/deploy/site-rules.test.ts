import { brotliCompressSync, brotliDecompressSync, gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { folderWith, siteWith } from './site.ts'

async function expectVisits(site, expected) {
  for (const path in expected) expect(await site.visit(path), path).toBe(expected[path])
}

test('missing paths - a single-page app gets its routes, but not missing files', async () => {
  await expectVisits(await siteWith({ 'index.html': 'app' }), {
    '/tasks/1': '200 app',
    '/users/jane.doe': '200 app',
    '/report.PDF': '404 not found',
  })
})

test('missing paths - get the nearest 404.html, uncached and whole', async () => {
  const _headers = '/*\n Cache-Control: max-age=99\n X-Frame-Options: DENY'
  const site = await siteWith({ 'index.html': 'app', '404.html': 'lost', 'de/404.html': 'weg', _headers })
  await expectVisits(site, { '/x': '404 lost', '/de/a/b.pdf': '404 weg', '/_headers': '404 lost' })
  expect(await site.load('/x', { range: 'bytes=0-1' })).toMatchObject({
    status: 404,
    headers: { 'cache-control': 'no-cache', 'x-frame-options': 'DENY', 'content-length': '4' },
  })
})

test('a deployment without site rules - is served as by 0.3.0', async () => {
  const files = { 'index.html': 'app'.repeat(999), '404.html': 'lost', 'a.html': '', 'a/index.html': '' }
  const site = await siteWith(files, { isStoredBy030: true, project: { immutable: ['/'] } })
  await expectVisits(site, { '/report.pdf': `200 ${files['index.html']}`, '/a?b': '302 ./a/?b' })
  expect((await site.load('/', { 'accept-encoding': 'br, gzip' })).headers).toMatchObject({
    'cache-control': 'no-cache',
    'content-encoding': 'gzip',
  })
})

test('prerendered pages - have no redirect loops, and the server gets the rest', async () => {
  const files = { 'a.html': 'a', 'b/index.html': 'b', '404.html': 'lost', _redirects: '/b/ /b 301!' }
  const pages = { '/a': '200 a', '/b': '302 ./b/', '/b/': '200 b' }
  await expectVisits(await siteWith(files, { isApp: false }), {
    ...pages,
    '/a/': '200 passed on',
    '/c.pdf': '200 passed on',
  })
  await expectVisits(await siteWith(files), { ...pages, '/a/': '302 ../a' })
})

test('_redirects - placeholders, queries, rewrites and existing files', async () => {
  const _redirects = `\ufeff# moved\r
    /old /new#top\r
    /café /thé?a=1 302 # comment
    /blog/:year/* https://example.org:8443/:splat?y=:year 308
    /img/*.jpg /img/:splat.webp
    /kept.txt /new
    /forced.txt /new 307!
    /private/* /none 404!
    /app/* /shell.html 200`
  await expectVisits(
    await siteWith({
      _redirects,
      'kept.txt': 'kept',
      'forced.txt': '',
      'private/a': '',
      'shell.html': 'shell',
    }),
    {
      '/old/?q=$&': '301 /new?q=$&#top',
      '/caf%C3%A9?b': '302 /th%C3%A9?a=1',
      '/blog/1&2/a/b/': '308 https://example.org:8443/a/b/?y=1%262',
      '/img/a/b.jpg': '301 /img/a/b.webp',
      '/img/b.png': '404 not found',
      '/kept.txt': '200 kept',
      '/forced.txt': '307 /new',
      '/%70rivate/a': '404 not found',
      '/app': '200 shell',
      '/app/a/b': '200 shell',
      '/apple': '200 passed on',
    },
  )
})

test('_redirects - a splat cannot choose the host, or add a header', async () => {
  await expectVisits(await siteWith({ _redirects: '/go/* /:splat' }), {
    '/go//other.test': '301 /other.test',
    '/go/%2F%2Fother.test': '301 /other.test',
    '/go/\\other.test': '301 /%5Cother.test',
    '/go/%09/a%0D%0Ab%3F': '301 /%09/a%0D%0Ab%3F',
    '/go/%ff': '301 /%EF%BF%BD',
  })
})

test.each([
  ['_redirects', '/a'],
  ['_redirects', '/a /b 302 Country=de'],
  ['_redirects', '/a /b 500'],
  ['_redirects', '/*/*/a /b'],
  ['_redirects', '/a/* https://example.org:splat'],
  ['_redirects', '/a //example.org'],
  ['_redirects', '/a https://example.org 200'],
  ['_headers', 'https://example.org/*'],
  ['_headers', 'no colon'],
  ['_headers', 'Content-Length: 1'],
  ['_headers', 'Basic-Auth: a:b'],
  ['_headers', 'X-Price: 1 €'],
])('%s - rejects "%s" with its line number', async (name, line) => {
  const text = `${name === '_headers' ? '/*' : '/x /y'}\r\n\r\n${line}`
  await expect(siteWith({ [name]: text })).rejects.toThrow(new RegExp(`line 3 of .*${name} is invalid`))
})

test('_headers - add up, replace defaults, and can be removed', async () => {
  const _headers =
    '/*\n X-A: 1\n X-B: 1\n Vary: origin\n/:name\n X-A: :name\n ! X-B\n Cache-Control: max-age=5'
  const site = await siteWith({ _headers, 'a.txt': 'a' })
  const { headers } = await site.load('/a.txt')
  const expected = { 'x-a': '1, a.txt', 'cache-control': 'max-age=5', vary: 'origin, accept-encoding' }
  expect(headers).toMatchObject(expected)
  expect(headers).not.toHaveProperty('x-b')
  expect(await site.load('/a.txt', { 'if-none-match': headers.etag })).toMatchObject({
    status: 304,
    headers: expected,
  })
})

test('immutable files - are cached for good, and outlive their version', async () => {
  const site = await siteWith({ 'x/a.json': 'a', 'xy.json': 'b' }, { project: { immutable: ['/x'] } })
  const caching = async (path) => (await site.load(path)).headers['cache-control']
  expect(await caching('/xy.json')).toBe('no-cache')
  expect(await caching('/x/a.json')).toContain('immutable')
  await site.deploy({ 'index.html': 'app' })
  await expectVisits(site, { '/x/a.json': '200 a', '/xy.json': '404 not found', '/x/b': '404 not found' })
  expect(await caching('/x/a.json')).toContain('immutable')
  expect(await caching('/x/b')).toBe('no-cache')
})

test("compression - prefers Brotli, and uses the build's own files unless they are stale", async () => {
  const text = 'let a = 1\n'.repeat(500)
  const own = gzipSync(text, { level: 1 })
  const site = await siteWith({ 'a.js': text, 'a.js.gz': own, 'a.js.br': brotliCompressSync('stale') })
  const body = async (accepted) => (await site.load('/a.js', { 'accept-encoding': accepted })).body
  expect(`${brotliDecompressSync(await body('gzip, br'))}`).toBe(text)
  expect(await body('gzip, br;q=0')).toEqual(own)
  expect(`${await body('')}`).toBe(text)
})

test("several folders - the first wins, and only a server's build may lack one", async () => {
  const root = await folderWith({ 'a/x': '1', 'b/x': '2', 'b/y': '3', 'server/index.js': '' })
  const files = { '/': [`${root}/a`, `${root}/b`, `${root}/absent`], '/in/': `${root}/b` }
  const server = `${root}/server`
  await expectVisits(await siteWith({}, { project: { files, server } }), {
    '/x': '200 1',
    '/y': '200 3',
    '/in/x': '200 2',
  })
  await expectVisits(await siteWith({}, { project: { server } }), { '/': '200 passed on' })
  await expect(siteWith({}, { project: { files } })).rejects.toThrow('absent is not a folder')
  await expect(siteWith({}, { project: { files: root, server } })).rejects.toThrow('would publish')
})

test('rules - cover all paths of a page', async () => {
  const _redirects = '/draft.html /none 404!\n/old/ /none 410!\n/index.html / 301!'
  const _headers = '/admin\n X-A: 1\n/*.html\n X-B: 1'
  const pages = { 'draft.html': '', 'old/index.html': '', 'admin.html': '', 'index.html': 'app' }
  const site = await siteWith({ _redirects, _headers, ...pages })
  await expectVisits(site, { '/draft': '404 not found', '/old/index': '410 not found', '/': '200 app' })
  expect((await site.load('/admin.html')).headers['x-a']).toBe('1')
  expect((await site.load('/')).headers['x-b']).toBe('1')
})

test('a catch-all rewrite - is never cached in place of a missing asset', async () => {
  const files = {
    _redirects: '/* /index.html 200',
    _headers: '/*\n Cache-Control: max-age=99',
    'index.html': '',
  }
  const site = await siteWith(files, { project: { immutable: ['/assets'] } })
  expect(await site.visit('/assets/a.js')).toBe('404 not found')
  expect((await site.load('/a.js')).headers['cache-control']).toBe('no-cache')
})
