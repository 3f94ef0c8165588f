/** Deletes, restores and erases namespaces on three nodes with real data directories. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeAll, expect, test, vi } from 'vitest'
import { type Logger, silentLogger } from '../../src/base/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { ethereumWallet } from '../wallets.ts'
import { PATIENT_CATCH_UP } from './timing.ts'

let cluster: TestCluster
let directory: string
const node = (position = 0) => cluster.nodes[position]!.node
const bytes = (text: string) => Buffer.from(text)
const run = (namespace: string, ...statements: string[]) =>
  node(1).database.execute(statements, { namespace })
const DELETED = { code: 'NAMESPACE_DELETED' }
const errors: string[] = []
const logger: Logger = {
  ...silentLogger,
  error: (_, message) => void errors.push(message),
  child: () => logger,
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'debros-deletion-'))
  cluster = await startCluster({
    requireWalletGrant: false,
    timing: PATIENT_CATCH_UP,
    directory,
    http: true,
    integrityIntervalMs: 500,
    logger,
  })
  return async () => {
    await cluster.close()
    rmSync(directory, { recursive: true, force: true })
  }
})

async function contents(namespace: string, position = 0) {
  const options = { namespace, level: 'linearizable' } as const
  const [rows] = (await node(position).database.query(['SELECT * FROM notes'], options)).results
  const { entries } = await node(position).storage.list({ namespace, keysOnly: true, limit: 10_000 })
  return { rows: rows?.kind === 'rows' ? rows.values.flat() : undefined, keys: entries.length }
}

async function fill(namespace: string, keys: number) {
  await run(namespace, 'CREATE TABLE notes (text)', "INSERT INTO notes VALUES ('tea')")
  for (let at = 0; at < keys; at += 500) {
    const puts = Array.from({ length: Math.min(500, keys - at) }, (_, i) => ({
      kind: 'put' as const,
      key: bytes(`key ${at + i}`),
      value: bytes('value'),
      ...(i % 2 === 1 && { ttlMs: 3_600_000 }),
    }))
    await node().storage.batch(puts, { namespace })
  }
}

async function logIn(namespace: string, wallet = ethereumWallet()) {
  const { nonce } = await node().login.challenge({ wallet: wallet.address }, { namespace })
  return await node().login.verify(
    { wallet: wallet.address, nonce, signature: wallet.sign(nonce) },
    { namespace },
  )
}

const authenticate = (text: string, position = 0) =>
  node(position).identity.authenticate({ kind: 'key', text }, '127.0.0.1')

async function expectAgreement() {
  await cluster.converged()
  const { raftIndex } = await run('default', 'PRAGMA user_version = 1')
  await vi.waitFor(async () => {
    const { integrity } = await node().cluster.status()
    expect(integrity?.index).toBeGreaterThan(raftIndex)
    expect(integrity?.agreeing).toHaveLength(3)
  })
  expect(errors).toEqual([])
}

test('deleting - takes data and access, ends feeds, spares branches, and is undone by a restore', {
  tags: 'ci',
}, async () => {
  const namespace = 'shop'
  const wallet = ethereumWallet()
  const login = await logIn(namespace, wallet)
  const key = await node().identity.issue({}, { namespace })
  await node().login.grant('*', ['read'], { namespace })
  const guest = await logIn(namespace)
  await node().apps.create({}, { namespace })
  await node().namespaces.limit(namespace, { valueBytes: 123_456 })
  await fill(namespace, 1_200)
  await fill('shop2', 3)
  await node().pubsub.keep('news', { count: 100 }, { namespace })
  await node().pubsub.publish('news', bytes('hello'), { namespace })
  await node().cluster.branch(namespace, 'shop-copy')
  const feed = await node(2).storage.watch(bytes(''), { namespace })
  const live = await node().database.live('SELECT * FROM notes', { namespace })
  const topic = await node(1).pubsub.subscribe('chat', { namespace })
  const ended = [feed, live, topic].map((one) => Array.fromAsync<unknown>(one).catch((error) => error))
  const { raftIndex } = await run(namespace, "INSERT INTO notes VALUES ('cup')")

  const principal = await authenticate(login.apiKey!, 1)
  await expect(node(1).namespaces.delete('shop2', { principal })).rejects.toMatchObject({
    code: 'NOT_AUTHORIZED',
  })
  await node(1).namespaces.delete(namespace, { principal })
  await node(2).namespaces.delete(namespace)

  expect(await Promise.all(ended)).toMatchObject([DELETED, DELETED, DELETED])
  await expect(contents(namespace, 1)).rejects.toMatchObject(DELETED)
  // As for requests that were admitted before the deletion.
  const admits = [0, 1, 2].map((at) => vi.spyOn(node(at).identity.tenants, 'admit').mockReturnValue())
  for (const position of [0, 1, 2])
    expect(await contents(namespace, position)).toEqual({ rows: undefined, keys: 0 })
  expect(await contents('shop-copy')).toEqual({ rows: ['tea'], keys: 0 })
  expect(await contents('shop2')).toEqual({ rows: ['tea'], keys: 3 })
  expect(await node().namespaces.show(namespace)).toMatchObject({ deletedMs: expect.any(Number) })
  expect(await node().apps.list({ namespace })).toEqual([])
  await expect(node().login.refresh(login.refreshToken)).rejects.toMatchObject({
    code: 'REFRESH_TOKEN_INVALID',
  })
  for (const write of [
    () => run(namespace, 'CREATE TABLE notes (text)'),
    () => node(2).storage.put(bytes('a'), bytes('b'), { namespace }),
    () => node().pubsub.keep('news', { count: 100 }, { namespace }),
    () => node().cluster.branch('shop2', namespace),
    () => node().login.grant('*', ['read'], { namespace }),
    () => logIn(namespace),
  ])
    await expect(write()).rejects.toMatchObject(DELETED)
  for (const admit of admits) admit.mockRestore()

  const restore = `restore --at ${raftIndex} --namespace shop --yes --api ${node().apiUrl}`
  expect(await debros(restore.split(' '))).toMatchObject({ code: 0, error: '' })
  expect(await contents(namespace)).toEqual({ rows: ['tea', 'cup'], keys: 1_200 })
  const info = await node(2).namespaces.show(namespace)
  expect(info).toMatchObject({
    owner: `wallet:${login.wallet}`,
    isClaimedByLogin: true,
    limits: { valueBytes: 123_456 },
  })
  expect(info.deletedMs).toBeUndefined()
  expect([...(await node().login.grants({ namespace }))]).toEqual([])
  for (const text of [key.text, login.apiKey!, guest.apiKey!])
    await expect(authenticate(text)).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  await authenticate((await logIn(namespace, wallet)).apiKey!)
  await expectAgreement()
})

test('deleting - is finished by the next leader, and a new API key reopens the name', {
  tags: 'ci',
}, async () => {
  const namespace = 'big'
  await logIn(namespace)
  await fill(namespace, 3_000)
  await cluster.converged()
  const leader = await cluster.leader()
  await node(leader).namespaces.delete(namespace)
  await cluster.kill(leader)
  const other = await cluster.leader()
  await node(other).identity.issue({}, { namespace })
  await node(other).storage.put(bytes('new'), bytes('1'), { namespace })
  await cluster.restart(leader)
  await expectAgreement()
  expect(await contents(namespace, leader)).toEqual({ rows: undefined, keys: 1 })
  expect((await node(leader).namespaces.show(namespace)).owner).toBeUndefined()
})

test('deleting - rejects default and unknown names', async () => {
  await expect(node().namespaces.delete('default')).rejects.toMatchObject({ code: 'REQUEST_INVALID' })
  await expect(node().namespaces.delete('_wallets')).rejects.toMatchObject({ code: 'NAMESPACE_INVALID' })
  await expect(node().namespaces.delete('shpo')).rejects.toMatchObject({ code: 'NAMESPACE_NOT_FOUND' })
})
