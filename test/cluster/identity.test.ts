/** API keys and owners on whole clusters: which nodes know them, and when they end. */
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import type { Principal } from '../../src/api/access/index.ts'
import { type ApiKey, type IdentityService, makeApiKey } from '../../src/api/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { PATIENT_CATCH_UP } from './timing.ts'

const FAR = '192.0.2.7'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

function identityAt(cluster: TestCluster, position: number): IdentityService {
  return (cluster.nodes[position] as TestCluster['nodes'][number]).node.identity
}

function authenticate(identity: IdentityService, text: string): Promise<Principal> {
  return identity.authenticate({ kind: 'key', text }, FAR)
}

/** For tests that need three nodes, and leave nothing behind except their own keys. */
let three: TestCluster
beforeAll(async () => {
  three = await startCluster({ timing: PATIENT_CATCH_UP })
  return () => three.close()
})

async function oneNode(): Promise<TestCluster> {
  const started = await startCluster({ timing: PATIENT_CATCH_UP, nodes: 1 })
  onTestFinished(() => started.close())
  return started
}

test('identity - a key works on every node at once, but only for its namespace and rights', async () => {
  const issued = await identityAt(three, 1).issue({ name: 'shop', rights: ['read'] }, { namespace: 'shop' })
  expect(issued).toMatchObject({ namespace: 'shop', name: 'shop', rights: ['read'], revokedMs: undefined })
  for (const position of [0, 1, 2]) {
    const identity = identityAt(three, position)
    const principal = await authenticate(identity, issued.text)
    expect(principal).toMatchObject({ kind: 'key', id: issued.id, namespace: 'shop' })
    const database = (namespace: string) => ({ kind: 'database', namespace }) as const
    expect(identity.decide(principal, 'read', database('shop'))).toEqual({ allowed: true })
    expect(identity.decide(principal, 'write', database('shop')).allowed).toBe(false)
    expect(identity.decide(principal, 'read', database('default')).allowed).toBe(false)
    await expect(authenticate(identity, issued.text.replace('shop', 'bank'))).rejects.toMatchObject({
      code: 'AUTH_INVALID',
    })
  }
})

test('identity - a revoked key ends on all nodes within a second, even for requests that a member forwards', async () => {
  const { id, text } = await identityAt(three, 0).issue()
  const ended = new Set<number>()
  for (const position of [0, 1, 2]) {
    const identity = identityAt(three, position)
    identity.watch(await authenticate(identity, text), () => ended.add(position))
  }
  const follower = ((await three.leader()) + 1) % 3
  const { storage } = (three.nodes[follower] as TestCluster['nodes'][number]).node
  const principal = await authenticate(identityAt(three, follower), text)
  await storage.put(bytes('k'), bytes('v'), { principal })
  await identityAt(three, 2).revoke(id)
  // It takes no longer than replication.
  await three.converged()
  expect(ended.size).toBe(3)
  for (const position of [0, 1, 2]) {
    await expect(authenticate(identityAt(three, position), text)).rejects.toMatchObject({
      code: 'AUTH_INVALID',
    })
  }
  await expect(storage.put(bytes('k'), bytes('w'), { principal })).rejects.toMatchObject({
    code: 'NOT_AUTHORIZED',
    message: 'the API key was revoked',
    outcome: 'not-applied',
  })
})

test('identity - keys are revoked while the leader dies, and survive restarts', async () => {
  const leader = await three.leader()
  const survivor = identityAt(three, (leader + 1) % 3)
  const own = { namespace: 'restarted' }
  const kept = await survivor.issue({ name: 'kept' }, own)
  const lost = await survivor.issue({ name: 'lost' }, own)
  const revoking = survivor.revoke(lost.id, { timeoutMs: 30_000 })
  await three.kill(leader)
  expect((await revoking).revokedMs).toBeGreaterThan(0)
  await three.leader()
  await three.restart(leader)
  const back = identityAt(three, leader)
  expect(await authenticate(back, kept.text)).toMatchObject({ id: kept.id })
  await expect(authenticate(back, lost.text)).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  const names = (keys: readonly ApiKey[]) =>
    keys.map(({ name, revokedMs }) => `${name} ${revokedMs !== undefined}`).sort()
  expect(names(await back.list(own))).toEqual(['kept false', 'lost true'])
})

test('identity - a node that receives a snapshot knows the keys in it', { tags: 'ci' }, async () => {
  const one = await oneNode()
  const { text, id } = await identityAt(one, 0).issue()
  await (one.nodes[0] as TestCluster['nodes'][number]).node.cluster.snapshot({ trailingEntries: 0 })
  const position = await one.add()
  expect(await authenticate(identityAt(one, position), text)).toMatchObject({ id })
})

test('identity - a node that was cut off and receives a snapshot acts on the changes it missed', async () => {
  const leader = await three.leader()
  const behind = (leader + 1) % 3
  const identity = identityAt(three, leader)
  const [first, revoked] = [await identity.issue(), await identity.issue()]
  const principal = await authenticate(identityAt(three, behind), revoked.text)
  const ended = new Promise((resolve) => identityAt(three, behind).watch(principal, resolve))
  three.isolate(behind)
  await identity.revoke(revoked.id)
  const { text } = await identity.issue()
  await (three.nodes[leader] as TestCluster['nodes'][number]).node.cluster.snapshot({ trailingEntries: 0 })
  expect(await authenticate(identityAt(three, behind), first.text)).toMatchObject({ id: first.id })
  three.heal()
  await ended
  expect(await authenticate(identityAt(three, behind), text)).toMatchObject({ kind: 'key' })
})

test('identity - an administrator is limited to its namespace, and others to their own keys', async () => {
  const one = await oneNode()
  const identity = identityAt(one, 0)
  const admin = await identity.issue({ rights: ['admin'] }, { namespace: 'a' })
  const reader = await identity.issue({ rights: ['read'] }, { namespace: 'a' })
  const stranger = await identity.issue({ rights: ['admin'] }, { namespace: 'b' })
  const as = async (text: string) => ({ principal: await authenticate(identity, text) })

  const refused = { code: 'NOT_AUTHORIZED' }
  await expect(identity.issue({}, { ...(await as(reader.text)), namespace: 'a' })).rejects.toMatchObject(
    refused,
  )
  await expect(identity.issue({}, { ...(await as(admin.text)), namespace: 'b' })).rejects.toMatchObject(
    refused,
  )
  await expect(identity.list({ ...(await as(stranger.text)), namespace: 'a' })).rejects.toMatchObject(refused)
  // The answer is the same for a key that exists and one that does not.
  for (const id of [reader.id, 'ak_aaaaaaaaaaaa']) {
    await expect(identity.revoke(id, await as(stranger.text))).rejects.toMatchObject({ code: 'KEY_UNKNOWN' })
  }

  const made = await identity.issue({}, { ...(await as(admin.text)), namespace: 'a' })
  const rotated = await identity.rotate(reader.id, { ...(await as(reader.text)), overlapMs: 60_000 })
  expect(rotated).toMatchObject({ namespace: 'a', rights: ['read'] })
  expect(await authenticate(identity, reader.text)).toMatchObject({ id: reader.id })
  const both = [await as(admin.text), await as(made.text)]
  await identity.revoke(admin.id)
  await expect(identity.issue({}, { ...both[0], namespace: 'a' })).rejects.toMatchObject(refused)
  expect(await authenticate(identity, made.text)).toMatchObject({ id: made.id })
  const listed = await identity.list({ namespace: 'a' })
  expect(listed).toHaveLength(4)
  expect(JSON.stringify(listed)).not.toContain('hash')
})

test('identity - only its owner can register a generated key again', async () => {
  const one = await oneNode()
  const identity = identityAt(one, 0)
  const made = await makeApiKey('a')
  const registered = await identity.register(made, { name: 'mine' }, { namespace: 'a' })
  expect(await identity.register(made, { name: 'mine' }, { namespace: 'a' })).toEqual(registered)
  expect(await authenticate(identity, made.text)).toMatchObject({ id: made.id, namespace: 'a' })
  const next = await makeApiKey('a')
  const replaced = await identity.replace(made.id, next, { overlapMs: 0 })
  expect(await identity.replace(made.id, next, { overlapMs: 0 })).toEqual(replaced)
  expect(await identity.list({ namespace: 'a' })).toHaveLength(2)

  const stolen = { id: next.id, hash: (await makeApiKey('b')).hash }
  await expect(identity.register(stolen, {}, { namespace: 'b' })).rejects.toMatchObject({
    code: 'KEY_INVALID',
  })
  expect(await authenticate(identity, next.text)).toMatchObject({ id: next.id })
})

test('identity - an expired key ends by itself, and a rotated one after the overlap', {
  tags: 'ci',
}, async () => {
  const one = await oneNode()
  const identity = identityAt(one, 0)
  const ended = async (text: string) => {
    const principal = await authenticate(identity, text)
    return new Promise<Error>((resolve) => identity.watch(principal, resolve))
  }
  const old = await identity.issue()
  const ending = ended(old.text)
  const fresh = await identity.rotate(old.id, { overlapMs: 2_000 })
  // Many attempts, because a key and the caller's proof expire at the same moment, and either may be noticed first.
  const brief = await Promise.all(
    Array.from({ length: 40 }, async () => {
      const { id, text } = await identity.issue({ lifetimeMs: 6_000 })
      return { id, reason: (await ended(text)).message }
    }),
  )
  expect(new Set(brief.map(({ reason }) => reason))).toEqual(new Set(['the API key has expired']))
  await expect(identity.rotate(brief[0]?.id ?? '')).rejects.toMatchObject({
    code: 'KEY_ENDED',
    message: 'the API key has expired; issue a new one',
  })

  expect((await ending).message).toBe('the API key has expired')
  expect(await authenticate(identity, fresh.text)).toMatchObject({ id: fresh.id })
})

test("identity - nobody can reach the database of keys, by name or through a node's reports", async () => {
  const one = await oneNode()
  const { node } = one.nodes[0] as TestCluster['nodes'][number]
  await node.identity.issue({ name: 'hidden' })
  await node.database.execute(['CREATE TABLE t (v)'])
  const namespace = '_system'
  const invalid = { code: 'NAMESPACE_INVALID' }
  const { database, storage, identity, queuedWrites } = node
  await expect(database.query(['SELECT * FROM keys'], { namespace, level: 'none' })).rejects.toMatchObject(
    invalid,
  )
  await expect(database.execute(['DELETE FROM keys'], { namespace })).rejects.toMatchObject(invalid)
  await expect(database.request(['SELECT 1'], { namespace })).rejects.toMatchObject(invalid)
  await expect(database.parse(['SELECT 1'], { namespace })).rejects.toMatchObject(invalid)
  await expect(database.backup({ namespace })).rejects.toMatchObject(invalid)
  await expect(database.backup({ namespace, format: 'sql' })).rejects.toMatchObject(invalid)
  const text = async function* () {
    yield bytes('DROP TABLE keys')
  }
  await expect(database.load(text(), { namespace })).rejects.toMatchObject(invalid)
  await expect(queuedWrites.enqueue(['DELETE FROM keys'], { namespace })).rejects.toMatchObject(invalid)
  await expect(storage.list({ namespace })).rejects.toMatchObject(invalid)
  await expect(identity.list({ namespace })).rejects.toMatchObject(invalid)
  for (const sql of [`ATTACH '_system' AS s`, `VACUUM INTO '_system'`]) {
    await expect(database.execute([sql])).rejects.toMatchObject({ code: 'SQL_REFUSED' })
  }
  expect(JSON.stringify(await node.cluster.status())).not.toMatch(/_system|hidden/)
})
