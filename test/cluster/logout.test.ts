/** One device, and people who use it in turn. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import type { LocalReplica } from '../../src/client/index.ts'
import { ReplicaState } from '../../src/client/replica/host/replica-state.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { startSignedProvider } from '../signed-provider.ts'
import { ethereumWallet } from '../wallets.ts'

const namespace = 'notes'
let cluster: TestCluster
let provider: Awaited<ReturnType<typeof startSignedProvider>>
const database = () => cluster.nodes[0]!.node.database

beforeAll(async () => {
  provider = await startSignedProvider()
  cluster = await startCluster({
    requireWalletGrant: false,
    nodes: 1,
    loginProviders: [{ ...provider.settings('acme', namespace), rights: ['rows'] }],
  })
  await database().execute(
    [
      'CREATE TABLE notes (id TEXT PRIMARY KEY, owner TEXT)',
      "INSERT INTO notes VALUES ('of anna', 'acme:anna'), ('of carl', 'acme:carl')",
      'CREATE TABLE posts (id TEXT PRIMARY KEY, author TEXT)',
      `INSERT INTO debros_rules (on_table, action, allow) VALUES
        ('notes', 'read', 'owner = caller()'), ('posts', 'read', '1'), ('posts', 'insert', '1')`,
      'CREATE TRIGGER sign AFTER INSERT ON posts BEGIN UPDATE posts SET author = caller() WHERE id = new.id; END',
    ],
    { namespace },
  )
  return async () => {
    await cluster.close()
    provider.stop()
  }
})

function device() {
  const directory = mkdtempSync(join(tmpdir(), 'logout-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  const session = { user: 'anna' as string | undefined }
  const getAccessToken = async () =>
    session.user === undefined ? '' : await provider.token(session.user, namespace)
  const client = cluster.client({ namespace, getAccessToken })
  const open = async (owner: string) => {
    const replica = await client.replica({ tables: ['notes', 'posts'], owner, directory })
    onTestFinished(() => replica.close())
    return replica
  }
  return { session, client, open, directory }
}

const ids = async (from: Pick<LocalReplica, 'query'>) =>
  (await from.query('SELECT id FROM notes')).values.flat()
const post = (replica: LocalReplica, id: string) =>
  replica.write({ sql: 'INSERT INTO posts (id) VALUES (?)', positional: [id] })
const authors = async (id: string) => {
  const { results } = await database().query(
    [{ sql: 'SELECT author FROM posts WHERE id = ?', positional: [id] }],
    { namespace },
  )
  return results.flatMap((result) => (result.kind === 'rows' ? result.values.flat() : [result]))
}
const OTHER = { code: 'REPLICA_OWNER_OTHER' }

test('the next user - gets a copy of their own rows, also without logOut', async () => {
  const { session, client, open } = device()
  const first = await open('anna')
  expect(await ids(first)).toEqual(['of anna'])
  await first.remove()
  session.user = undefined
  await expect(ids(client.database())).rejects.toMatchObject({ code: 'AUTH_REQUIRED' })
  await expect(ids(client.database())).rejects.toMatchObject({ code: 'AUTH_REQUIRED' })
  session.user = 'carl'
  expect(await ids(await open('carl'))).toEqual(['of carl'])
})

test.each(['this', 'an earlier'])(
  'waiting writes - in a copy of %s version are only sent as their author',
  async (version) => {
    const { session, client, open } = device()
    // Earlier versions stored the same files, without the caller.
    const unbound =
      version === 'this' ? undefined : vi.spyOn(ReplicaState.prototype, 'bind').mockResolvedValue(undefined)
    const first = await open('anna')
    await (await post(first, `sent by ${version}`)).outcome
    await client.disconnect()
    await post(first, version)
    await first.close()
    unbound?.mockRestore()

    session.user = 'bob'
    const offline = await open('anna')
    expect([await ids(offline), offline.status.waiting]).toEqual([['of anna'], 1])
    await offline.close()
    await client.connect()
    await expect(open('anna')).rejects.toMatchObject(OTHER)
    expect(await authors(version)).toEqual([])

    session.user = 'anna'
    await open('anna')
    await expect.poll(() => authors(version)).toEqual(['acme:anna'])
  },
)

test('an open copy - continues with the next token of its user, and closes with that of another', async () => {
  const { client, open } = device()
  const replica = await open('anna')
  await client.renew({ accessToken: await provider.token('anna', namespace) })
  expect(await (await post(replica, 'renewed')).outcome).toMatchObject({ kind: 'done' })
  await client.renew({ accessToken: await provider.token('bob', namespace) })
  await expect(post(replica, 'switched').then(({ outcome }) => outcome)).rejects.toMatchObject(OTHER)
  await expect(ids(replica)).rejects.toMatchObject(OTHER)
  expect(await authors('switched')).toEqual([])
})

test('a copy of another caller - can be removed', async () => {
  const { session, client, open, directory } = device()
  await (await open('shared')).close()
  session.user = 'carl'
  await expect(open('shared')).rejects.toMatchObject(OTHER)
  await client.removeReplica({ tables: ['notes', 'posts'], owner: 'shared', directory })
  expect(await ids(await open('shared'))).toEqual(['of carl'])
})

test('a feed - continues with the next token of its user, and ends with that of another', async () => {
  const { client } = device()
  const feed = await client.database().changes({ tables: ['notes'] })
  const ended = Array.fromAsync(feed).catch((error) => error)
  await client.renew({ accessToken: await provider.token('anna', namespace, { jti: 'next' }) })
  expect(client.isFollowing).toBe(true)
  await client.renew({ accessToken: await provider.token('carl', namespace) })
  expect(client.isFollowing).toBe(false)
  expect(await ended).toMatchObject({ code: 'FEED_CALLER_CHANGED' })
})

test("a feed - continues with its wallet's other credentials, and ends when another wallet logs in", async () => {
  const client = cluster.client({ namespace: 'club' })
  await cluster.client({ namespace: 'club' }).logins().grant('*', ['read'])
  const { accessToken } = await client.logIn(ethereumWallet())
  const ended = Array.fromAsync(await client.storage().watch()).catch((error) => error)
  await client.renew({ accessToken: accessToken.text })
  expect(client.isFollowing).toBe(true)
  await client.logIn(ethereumWallet())
  expect(await ended).toMatchObject({ code: 'FEED_CALLER_CHANGED' })
})

test('a node - rejects writes that a device made as another caller', async () => {
  const { client } = device()
  const writes = [{ number: 1, timeMs: 0, seed: new Uint8Array(16), statements: [] }]
  const sent = { device: 'a'.repeat(32), owner: 'acme:bob', known: 0, writes }
  await expect(
    client.services().copies.write(sent, { signal: new AbortController().signal }),
  ).rejects.toMatchObject(OTHER)
})

test.each(['write', 'admin'])('a copy of a program - outlasts the rotation of its %s key', async (right) => {
  const { identity } = cluster.nodes[0]!.node
  const key = await identity.issue(right === 'admin' ? { rights: [right] } : {}, { namespace })
  const client = cluster.client({ apiKey: key.text })
  await using replica = await client.replica({ tables: ['posts'], owner: 'till', inMemory: true })
  await client.renew({ apiKey: (await identity.rotate(key.id)).text })
  await post(replica, right)
  await expect.poll(() => authors(right)).toEqual([null])
})

test('logOut - ends feeds and copies, and the next call is that of the next user', async () => {
  const { session, client, open } = device()
  const replica = await open('anna')
  const events = Array.fromAsync(await client.database().changes({ tables: ['notes'] }))
  session.user = 'carl'
  const loggedOut = client.logOut()
  expect(await ids(client.database())).toEqual(['of carl'])
  await Promise.all([loggedOut, events])
  expect(client.isFollowing).toBe(false)
  await expect(ids(replica)).rejects.toMatchObject({ code: 'REPLICA_CLOSED' })
  await client.logOut()
  await expect(open('anna')).rejects.toMatchObject(OTHER)
})

test('logOut - discards a token and a call that were still on their way', async () => {
  const late = Promise.withResolvers<string>()
  const tokens = [late.promise, provider.token('carl', namespace)]
  const client = cluster.client({ namespace, getAccessToken: () => tokens.shift()! })
  const write = client
    .database()
    .query("INSERT INTO posts (id) VALUES ('late')")
    .catch((error) => error)
  await expect.poll(() => tokens.length).toBe(1)
  await client.logOut()
  expect(await ids(client.database())).toEqual(['of carl'])
  late.resolve(await provider.token('anna', namespace))
  expect(await write).toMatchObject({ code: 'CLIENT_DISCONNECTED' })
  expect([await ids(client.database()), await authors('late')]).toEqual([['of carl'], []])
})

test("logOut - forgets a wallet's key, and stops a login that is under way", async () => {
  const client = cluster.client({ namespace: 'forum' })
  const wallet = ethereumWallet()
  await client.logIn(wallet)
  await client.logOut()
  const sign = async (text: string) => {
    await client.logOut()
    return wallet.sign(text)
  }
  await expect(client.logIn({ ...wallet, sign })).rejects.toMatchObject({ code: 'CLIENT_DISCONNECTED' })
  expect(await client.keys().whoAmI()).toMatchObject({ kind: 'anonymous' })
})
