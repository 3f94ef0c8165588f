/** The console's calls, on a node in this process. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createAuthorizer } from '../../src/api/access/index.ts'
import { createNode } from '../../src/index.ts'
import { startSite } from '../browser/chromium.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

test('console - takes a configured API key only at its gateway', async () => {
  const apiKeys = [{ text: 'a key of our own', namespace: 'shop' }]
  const node = await createNode({
    dataDir: temporaryDirectory(),
    http: {},
    gateway: { apiKeys, requireAuth: true },
  })
  onTestFinished(() => node.stop())
  const headers = { authorization: 'Bearer a key of our own' }
  const session = async (url) =>
    (await fetch(`${url}/console/api/session`, { method: 'POST', headers })).json()
  await vi.waitFor(async () => {
    expect(await session(node.gatewayUrl)).toMatchObject({ kind: 'key', namespace: 'shop' })
  })
  expect(await session(node.apiUrl)).toMatchObject({ code: 'AUTH_INVALID' })
})

async function call(node, name, body = {}, headers = {}) {
  const response = await fetch(`${node.apiUrl}/console/api/${name}`, {
    method: 'POST',
    body: JSON.stringify(body),
    headers: { 'x-namespace': 'shop', ...headers },
  })
  return JSON.parse(await response.text())
}

test('console - lists the login providers of one namespace, without secrets', async () => {
  const { origin: issuer, close } = await startSite()
  onTestFinished(close)
  const common = { issuer, jwks_uri: `${issuer}/keys?key=secret`, require: { invitation: 'secret' } }
  const loginProviders = ['shop', 'other'].map((name) => ({
    ...common,
    name,
    namespace: name,
    audience: name,
  }))
  await using node = await createNode({ dataDir: temporaryDirectory(), http: {}, loginProviders })
  expect((await call(node, 'access')).providers).toEqual([
    { name: 'shop', issuer, apps: ['shop'], rights: [], claims: [], isUnreachable: expect.any(Boolean) },
  ])
})

test('console - point-in-time recovery needs all permissions, and changes one namespace', async () => {
  const users = ['all', 'load'].map((username) => ({ username, password: 'pw', perms: [username] }))
  const dataDir = temporaryDirectory()
  await using node = await createNode({
    dataDir,
    http: {},
    authorizer: createAuthorizer(JSON.stringify(users)),
  })
  const [all, load] = users.map(({ username }) => ({ authorization: `Basic ${btoa(`${username}:pw`)}` }))
  const [shop, other] = [{ namespace: 'shop' }, { namespace: 'other' }]
  const rows = async (where) => (await node.database.query('SELECT * FROM t', [], where)).values.flat()
  const key = await node.identity.issue({ rights: ['read', 'write', 'admin'] }, shop)
  await node.database.query('CREATE TABLE t AS SELECT 1', [], shop)
  const point = await vi.waitUntil(async () => {
    const found = await call(node, 'restore-point', { atMs: Date.now() + 500 }, all)
    return found.index && (await call(node, 'archive', {}, all)).spans.length > 0 && found
  }, 30_000)
  await node.database.query('INSERT INTO t VALUES (2)', [], shop)
  await node.database.query('CREATE TABLE t AS SELECT 3', [], other)
  await node.storage.put(Buffer.from('later'), Buffer.from('x'), shop)

  for (const who of [load, { 'x-api-key': key.text }])
    for (const name of ['archive', 'restore-point', 'restore-at'])
      expect((await call(node, name, { ...point, atMs: 1 }, who)).code).toBe('NOT_AUTHORIZED')
  expect((await call(node, 'restore-at', { index: 1e6 }, all)).code).toBe('ARCHIVE_MOMENT_MISSING')
  expect((await call(node, 'restore-at', point, { ...all, 'x-namespace': 'other' })).error).toMatch(/no data/)
  expect(await rows(shop)).toEqual([1, 2])

  await node.identity.revoke(key.id, shop)
  const { beforeIndex } = await call(node, 'restore-at', point, all)
  expect([await rows(shop), await rows(other)]).toEqual([[1], [3]])
  expect(await node.storage.exists(Buffer.from('later'), shop)).toBe(false)
  expect((await call(node, 'session', {}, { 'x-api-key': key.text })).code).toBe('AUTH_INVALID')
  await call(node, 'restore-at', { index: beforeIndex }, all)
  expect(await rows(shop)).toEqual([1, 2])
  expect(readdirSync(join(dataDir, 'transfers'))).toEqual([])
}, 120_000)
