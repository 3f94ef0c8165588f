/** What the original network's SDK needs: the cache, and tokens in `?jwt=`. */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { createNode, type DebrosNode } from '../../src/index.ts'
import { matchKeys } from '../../src/server/gateway/key-matcher.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { startGateway } from './gateway.ts'

let node: DebrosNode
beforeAll(async () => {
  node = await createNode({ dataDir: new MemoryDataDir(), gateway: { requireAuth: 'local' } })
})
afterAll(() => node.stop())

async function cache(name, body, headers = {}) {
  const init = body && { method: 'POST', body: JSON.stringify(body), headers }
  const response = await fetch(`${node.gatewayUrl}/v1/cache/${name}`, init)
  return response.ok ? JSON.parse(await response.text()) : response.status
}

test('cache - values keep their JSON type', async () => {
  expect(await cache('health', undefined)).toEqual({ status: 'ok', service: 'olric' })
  const dmap = 'values'
  const results = ['', '12', 0, false, { é: [null] }].map((value, i) => ({ key: `${i}`, value }))
  for (const one of results) {
    expect(await cache('put', { dmap, ...one })).toEqual({ status: 'ok', dmap, key: one.key })
    expect(await cache('get', { dmap, key: one.key })).toEqual({ dmap, ...one })
  }
  expect(await cache('mget', { dmap, keys: [...'abcdefghijklmn01234'] })).toEqual({ dmap, results })
  expect(await cache('delete', { dmap, key: '0' })).toEqual({ status: 'ok', dmap, key: '0' })
  for (const name of ['get', 'delete']) expect(await cache(name, { dmap, key: '0' })).toBe(404)
})

test('cache - entries expire, and invalid ones are not stored', async () => {
  const entry = { dmap: 'ttl', key: 'short', value: 1 }
  await cache('put', { ...entry, key: 'long', ttl: '1h30m' })
  expect(await cache('put', { ...entry, ttl: '1ms' })).toMatchObject({ status: 'ok' })
  await vi.waitUntil(async () => (await cache('get', { dmap: 'ttl', key: 'short' })) === 404, 30_000)
  const ttls = ['soon', '-1s', 5, '999999h'].map((ttl) => ({ ttl }))
  for (const bad of [...ttls, { dmap: '' }, { key: '\ud800' }, { value: null }, { value: undefined }])
    expect(await cache('put', { ...entry, ...bad }), JSON.stringify(bad)).toBe(400)
  expect((await cache('scan', { dmap: 'ttl' })).keys).toEqual(['long'])
})

test('cache - maps and namespaces are separate, and rights apply', async () => {
  const entry = { dmap: 'a', key: 'b/c', value: 1 }
  await cache('put', entry)
  expect(await cache('get', { dmap: 'a/b', key: 'c' })).toBe(404)
  const { text } = await node.identity.issue({ rights: ['read'] }, { namespace: 'other' })
  expect(await cache('get', { dmap: 'a', key: 'b/c' }, { 'x-api-key': text })).toBe(404)
  expect(await cache('put', entry, { 'x-api-key': text })).toBe(403)
})

test('cache - a scan covers all pages, and survives any pattern', { tags: 'ci' }, async () => {
  const keys = Array.from({ length: 200 }, (_, i) => Buffer.from(`cache/big/${'a'.repeat(8_000)}-${i}`))
  await node.storage.batch(keys.map((key) => ({ kind: 'put', key, value: Buffer.from('1') })))
  const scan = (match) => cache('scan', { dmap: 'big', match })
  for (const match of ['^(a+)+$', '(', '[[:alpha:]]', 'a'.repeat(257)]) expect(await scan(match)).toBe(400)
  expect((await scan('')).count).toBe(200)
  expect((await scan('(?i)A\\-\\d$')).count).toBe(10)
})

test('cache - responses and waiting scans are bounded', async () => {
  await cache('put', { dmap: 'large', key: 'k', value: 'x'.repeat(1e6) })
  expect(await cache('mget', { dmap: 'large', keys: [...'kkkkk'] })).toBe(400)
  const waiting = Array.from({ length: 32 }, () => matchKeys('a', ['a'], 'busy'))
  await expect(matchKeys('a', ['a'], 'busy')).rejects.toMatchObject({ status: 429 })
  expect(await Promise.race([Promise.all(waiting), matchKeys('b', ['b'], 'other')])).toEqual(['b'])
  await Promise.all(waiting)
  const many = Array.from({ length: 32 }, (_, i) => matchKeys('a', ['a'], `tenant${i}`))
  await expect(matchKeys('a', ['a'], 'late')).rejects.toMatchObject({ status: 429 })
  await Promise.all(many)
})

test('?jwt= - authenticates a WebSocket, selects envelopes, and is not logged', async () => {
  const requestLog = join(temporaryDirectory(), 'requests.log')
  const { ask, url, stop } = await startGateway(() => node, { requireAuth: true, requestLog })
  const headers = { 'x-api-key': (await node.identity.issue({}, { namespace: 'shop' })).text }
  const jwt = (await ask('POST', '/v1/auth/token', { headers })).json.access_token
  const open = (token) => new WebSocket(`${url}/v1/pubsub/ws?topic=news&jwt=${token}`)
  await expect(once(open(`x${jwt}`), 'open')).rejects.toThrow('401')
  const socket = open(jwt)
  await once(socket, 'open')
  socket.send('hi')
  expect(JSON.parse((await once(socket, 'message'))[0])).toMatchObject({ topic: 'news', data: 'aGk=' })
  expect((await ask('GET', `/v1/storage/list?jwt=${jwt}`)).json.error).toMatch(/only WebSockets/)
  await stop()
  // The log is written in the background.
  await expect.poll(() => readFileSync(requestLog, 'utf8')).toContain('/v1/storage/list')
  expect(readFileSync(requestLog, 'utf8')).toContain('/v1/pubsub/ws')
  expect(readFileSync(requestLog, 'utf8')).not.toContain(jwt)
})
