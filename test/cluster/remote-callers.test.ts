/** The HTTP API of a node without users. The outsiders' matrix has the callers on other machines. */
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, test, vi } from 'vitest'
import { createNode } from '../../src/index.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { request } from '../unit/server/rqlite/serve.ts'

const FORWARDED = { 'x-forwarded-for': '203.0.113.9' }
let dataDir: string
let port: number

beforeAll(async () => {
  dataDir = await temporaryDirectory('remote-callers')
  const node = await createNode({ dataDir, http: { host: '0.0.0.0', allowOrigin: 'https://app.test' } })
  await vi.waitUntil(() => node.cluster.ready, { timeout: 30_000 })
  port = Number(new URL(node.apiUrl).port)
  return async () => {
    await node.stop()
    await removeDirectory(dataDir)
  }
}, 60_000)

const get = (path: string, headers = {}) => request(port, 'GET', path, { headers })
const as = (user: string) => ({ ...FORWARDED, authorization: `Basic ${btoa(user)}` })
const userIn = (file: string) => as(readFileSync(join(dataDir, file), 'utf8').trim())

test('without users - a forwarded caller needs the generated operator', async () => {
  for (const path of ['/backup', '/db/query?q=SELECT+1', '/status']) {
    expect((await get(path)).status).toBe(200)
    expect((await get(path, userIn('operator.user'))).status).toBe(200)
    for (const headers of [FORWARDED, { via: '1.1 proxy' }, as('operator:wrong'), userIn('metrics.user')]) {
      expect(await get(path, headers)).toMatchObject({
        status: 401,
        body: expect.stringContaining('operator.user'),
        headers: { 'www-authenticate': 'Basic realm="rqlite"' },
      })
    }
  }
  expect(statSync(join(dataDir, 'operator.user')).mode & 0o777).toBe(0o600)
})

test('without users - probes need no password, and Prometheus has its own', async () => {
  expect((await get('/readyz', FORWARDED)).status).toBe(200)
  expect(await get('/metrics', FORWARDED)).toMatchObject({
    status: 401,
    body: expect.stringContaining('metrics.user'),
  })
  expect((await get('/metrics', userIn('metrics.user'))).status).toBe(200)
})

test('without users - the allowed origin may send the password', async () => {
  const headers = { ...FORWARDED, origin: 'https://app.test' }
  expect((await request(port, 'OPTIONS', '/db/query', { headers })).headers).toMatchObject({
    'access-control-allow-headers': 'Content-Type, Authorization',
  })
})

test('without users - the operator logs in to the console', async () => {
  const session = async (headers: object) =>
    JSON.parse((await request(port, 'POST', '/console/api/session', { headers })).body)
  expect(await session(userIn('operator.user'))).toMatchObject({ name: 'operator', may: { pitr: true } })
  for (const headers of [FORWARDED, as('operator:wrong'), userIn('metrics.user')]) {
    expect(await session(headers)).toMatchObject({
      code: 'AUTH_REQUIRED',
      error: expect.stringContaining('operator.user'),
    })
  }
})

test('without users - a page that is rebound to loopback is denied, although the API listens on the network', async () => {
  const page = { host: 'rebound.test', 'accept-language': 'en' }
  expect((await get('/backup', page)).status).toBe(403)
  expect((await get('/status', { ...page, ...userIn('operator.user') })).status).toBe(200)
})
