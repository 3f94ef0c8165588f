/** API keys over the client protocol. */
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import type { Logger } from '../../src/base/index.ts'
import type { ClientConfig } from '../../src/client/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'

/** Everything the nodes log, at any level. */
const logged: unknown[] = []
let directory: string
let cluster: TestCluster
/** Each test has its own namespace. */
let appName: string
let tests = 0

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'debros-keys-'))
  const write = (...line: unknown[]) => void logged.push(line)
  const logger: Logger = { ...{ debug: write, info: write, warn: write, error: write }, child: () => logger }
  cluster = await startCluster({ nodes: 1, directory, logger })
})
afterAll(async () => {
  await cluster.close()
  await rm(directory, { recursive: true, force: true })
})
beforeEach(() => {
  tests += 1
  appName = `shop-${tests}`
})

const clientOf = (config: Partial<ClientConfig> = {}) => cluster.client({ appName, ...config })

test('client keys - issue, list, use, rotate and revoke them', async () => {
  const operator = clientOf().keys()
  expect(await operator.whoAmI()).toMatchObject({ kind: 'anonymous', namespace: appName })

  const settings = { name: 'till', rights: ['read', 'admin'] as const, lifetimeMs: 3_600_000 }
  const issued = await operator.issue(settings)
  const { text, ...listed } = issued
  expect(issued).toMatchObject({ name: 'till', namespace: appName, rights: ['read', 'admin'] })
  expect((issued.expiresMs ?? 0) - issued.createdMs).toBe(3_600_000)
  expect(await operator.list()).toEqual([listed])
  expect(await operator.list({ namespace: 'other' })).toEqual([])

  const till = clientOf({ apiKey: text }).keys()
  expect(await till.whoAmI()).toMatchObject({ kind: 'key', name: issued.id, rights: ['read', 'admin'] })
  const rotated = await till.rotate(issued.id, { overlapMs: 60_000 })
  expect(rotated).toMatchObject({ name: 'till', rights: ['read', 'admin'], namespace: appName })
  expect(await clientOf({ apiKey: rotated.text }).keys().whoAmI()).toMatchObject({ name: rotated.id })

  const revoked = await operator.revoke(rotated.id)
  expect(revoked.revokedMs).toBeGreaterThan(0)
  await expect(clientOf({ apiKey: rotated.text }).connect()).rejects.toMatchObject({ code: 'AUTH_INVALID' })
})

test('client keys - patterns reach the node as they are given', async () => {
  const keys = clientOf().keys()
  const patterns = { keys: ['carts/*'], topics: ['orders'] }
  expect(await keys.issue({ patterns })).toMatchObject({ patterns })
  expect((await keys.list())[0]).toMatchObject({ patterns })
  const { text: apiKey } = await keys.issue({ patterns: { keys: ['carts/*'] } })
  const limited = clientOf({ apiKey })
  await limited.storage().put('carts/1', 'tea')
  await expect(limited.storage().put('orders/1', 'tea')).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
  expect(await limited.health()).toMatchObject({
    ...{ status: 'healthy', checks: { connection: 'ok', database: 'not permitted' } },
  })
  const wrong = [
    { rights: [] },
    { lifetimeMs: -1 },
    { patterns: { keys: [] } },
    { patterns: { rows: ['a'] } },
  ]
  for (const init of wrong) {
    await expect(keys.issue(init as object)).rejects.toMatchObject({ code: 'KEY_INVALID' })
  }
  expect(await keys.list()).toHaveLength(2)
})

test('client keys - the first key to claim a namespace owns it', async () => {
  const [first, second] = await Promise.all(
    [1, 2].map(() =>
      clientOf()
        .keys()
        .issue({ rights: ['admin'] }),
    ),
  )
  expect(await clientOf({ apiKey: first.text }).keys().claim()).toBe(`key:${first.id}`)
  expect(await clientOf({ apiKey: second.text }).keys().claim()).toBe(`key:${first.id}`)
})

test('client keys - an access token stands for its key, and ends with it', async () => {
  const { node } = cluster.nodes[0]
  const { id, text } = await clientOf({ namespace: 'till' }).keys().issue()
  const principal = await node.identity.authenticate({ kind: 'key', text }, '127.0.0.1')
  const token = await node.login.issueToken({ principal })
  const till = clientOf({ accessToken: token.text })
  expect(await till.keys().whoAmI()).toMatchObject({ kind: 'key', name: id, namespace: 'till' })
  await clientOf().keys().revoke(id)
  await expect(till.storage().get('a')).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  expect(() => clientOf({ accessToken: 'no token' })).not.toThrow()
})

test('client keys - the secret of a key is in no file and no log of a node', async () => {
  const operator = cluster.client()
  const { id, text } = await operator.keys().issue({ name: 'till' })
  await cluster.client({ apiKey: text }).storage().put('a', 'b')
  const rotated = await operator.keys().rotate(id)
  await expect(cluster.client({ apiKey: `${text.slice(0, 40)}wrong` }).connect()).rejects.toMatchObject({
    code: 'AUTH_INVALID',
  })
  await cluster.nodes[0].node.cluster.snapshot()
  await cluster.close()
  const files = (await readdir(directory, { recursive: true, withFileTypes: true })).filter((file) =>
    file.isFile(),
  )
  const stored = await Promise.all(
    files.map(({ parentPath, name }) => readFile(join(parentPath, name), 'latin1')),
  )
  const everything = stored.join() + JSON.stringify(logged)
  expect(everything).toContain(id)
  for (const key of [text, rotated.text]) {
    const [secret] = /[a-z2-7]{32}/.exec(key) ?? []
    expect(everything.includes(String(secret))).toBe(false)
  }
})
