/** The secret that lets nodes join: who has it, also after a start without it. */
import { appendFile, mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { fingerprintOf, seal } from '../../src/base/system/index.ts'
import { createNode, type DebrosNode, MemoryDataDir } from '../../src/index.ts'
import type { NodeInit } from '../../src/node/index.ts'
import { DeploymentStore } from '../../src/services/index.ts'
import { SecretResponse } from '../../src/wire/index.ts'

const TIMEOUT_MS = 120_000
const WAIT = { timeout: 60_000 }

async function directory(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'debros-secret-'))
  onTestFinished(() => rm(path, { recursive: true, force: true }))
  return path
}

async function start(nodeId: string, init: Omit<NodeInit, 'nodeId'>): Promise<DebrosNode> {
  const node = await createNode({ nodeId, joinIntervalMs: 50, ...init })
  onTestFinished(() => node.stop())
  await expect.poll(() => node.cluster.ready, WAIT).toBe(true)
  return node
}

const secretIn = async (dataDir: string) => (await readFile(join(dataDir, 'cluster.secret'), 'utf8')).trim()

test('cluster secret - every member keeps a copy, which lets others in after any start', {
  timeout: TIMEOUT_MS,
}, async () => {
  const [one, two] = [await directory(), await directory()]
  const first = await start('n1', { dataDir: one })
  const clusterSecret = await secretIn(one)
  const joinAddresses = [first.raftAddress]
  await expect(createNode({ dataDir: new MemoryDataDir(), joinAddresses })).rejects.toMatchObject({
    code: 'CLUSTER_SECRET_MISSING',
  })
  await (await start('n2', { dataDir: two, joinAddresses, clusterSecret })).stop()
  expect(await secretIn(two)).toBe(clusterSecret)
  expect((await stat(join(two, 'cluster.secret'))).mode & 0o777).toBe(0o600)

  const second = await start('n2', { dataDir: two })
  const third = { dataDir: new MemoryDataDir(), joinAddresses: [second.raftAddress] }
  await start('n3', { ...third, clusterSecret: await secretIn(two) })
  expect((await first.cluster.status()).members.map(({ id }) => id)).toEqual(['n1', 'n2', 'n3'])
})

test('cluster secret - a member that has lost its copy gets it from the others', {
  timeout: TIMEOUT_MS,
}, async () => {
  const two = await directory()
  const clusterSecret = 'the secret of the cluster of this test'
  const first = await start('n1', { dataDir: new MemoryDataDir(), clusterSecret })
  const joinAddresses = [first.raftAddress]
  await (await start('n2', { dataDir: two, joinAddresses, clusterSecret })).stop()
  await rm(join(two, 'cluster.secret'))
  await start('n2', { dataDir: two })
  await expect.poll(() => secretIn(two).catch(() => ''), WAIT).toBe(clusterSecret)
})

test('data directory - a second start by mistake writes nothing into it', {
  timeout: TIMEOUT_MS,
}, async () => {
  const dataDir = await directory()
  await start('n1', { dataDir })
  await rm(join(dataDir, 'cluster.secret'))
  const files = async () => (await readdir(dataDir)).sort()
  const before = await files()
  await expect(createNode({ dataDir })).rejects.toMatchObject({ code: 'DATA_DIR_IN_USE' })
  expect(await files()).toEqual(before)
})

test('cluster secret - a rotated one is in no log, and is sent to no member', {
  timeout: TIMEOUT_MS,
}, async () => {
  const [one, two] = [await directory(), await directory()]
  const next = 'Xq7 the new secret of this cluster'
  const first = await start('n1', { dataDir: one })
  const second = await start('n2', {
    dataDir: two,
    joinAddresses: [first.raftAddress],
    clusterSecret: await secretIn(one),
  })
  for (const dataDir of [one, two]) await appendFile(join(dataDir, 'cluster.secret'), `next:${next}\n`)
  expect(await second.cluster.changeSecret({ kind: 'rotate' })).toMatchObject({ pending: [] })
  expect((await secretIn(two)).split('\n')).toEqual([next, expect.stringMatching(/^previous:/)])
  await second.stop()
  await rm(join(two, 'cluster.secret'))
  const again = await start('n2', { dataDir: two })
  expect((await first.cluster.checkups())[1].found.secretProblem).toContain('lacks')
  await expect.poll(() => first.cluster.transferLeadership({ to: 'n2' }).then(() => true), WAIT).toBe(true)
  await expect.poll(() => again.cluster.leader()?.id, WAIT).toBe('n1')
  await again.stop()
  for (const file of await readdir(two, { recursive: true, withFileTypes: true }))
    if (file.isFile()) expect((await readFile(join(file.parentPath, file.name))).includes(next)).toBe(false)
})

test('cluster secret - a retired one reaches joiners, and no reset brings it back', {
  timeout: TIMEOUT_MS,
}, async () => {
  const [one, two] = [await directory(), await directory()]
  const [old, next] = ['the old secret, which leaked', 'the new secret of this cluster']
  const first = await start('n1', { dataDir: one, clusterSecret: `${old} next:${next}` })
  await expect(first.cluster.changeSecret({ kind: 'reset', discard: true })).rejects.toThrow(
    'can decrypt everything',
  )
  await first.cluster.changeSecret({ kind: 'rotate' })
  const joining = {
    joinAddresses: [first.raftAddress],
    clusterSecret: await secretIn(one),
    removeOnShutdown: true,
  }
  await (await start('n2', { dataDir: two, ...joining })).stop()
  expect(await secretIn(two)).toBe(`${next}\nprevious:${old}`)

  await first.stop()
  await writeFile(join(one, 'cluster.secret'), old)
  const { cluster } = await start('n1', { dataDir: one })
  await expect(cluster.changeSecret({ kind: 'reset', discard: true })).rejects.toThrow('retired')
  await writeFile(join(one, 'cluster.secret'), 'a third secret, never used')
  await expect(cluster.changeSecret({ kind: 'reset', discard: false })).rejects.toThrow('--discard')
  expect(await cluster.changeSecret({ kind: 'reset', discard: true })).toMatchObject({ pending: [] })
})

const [OLD, NEXT] = ['the secret before the rotation', 'the new secret of this cluster']

/** Runs `interfere` between a rotation's read of the records and its write. */
function duringRotation(interfere: (store: DeploymentStore) => Promise<unknown>): void {
  const spy = vi.spyOn(DeploymentStore.prototype, 'reseal').mockImplementationOnce(async function (state) {
    await interfere(this)
    return await this.reseal(state)
  })
  onTestFinished(() => spy.mockRestore())
}

function writeFirstRecord(store: DeploymentStore, secret: string): Promise<boolean> {
  const value = seal(secret, 'shop', 'lock', {})
  return store.swap({ app: 'shop', name: 'lock', version: 0, value }, fingerprintOf(secret))
}

test('cluster secret - a rotation includes a concurrent first record, which pins the old secret', async () => {
  const { cluster } = await start('n1', { dataDir: await directory(), clusterSecret: `${OLD} next:${NEXT}` })
  duringRotation((store) => writeFirstRecord(store, OLD))
  expect(await cluster.changeSecret({ kind: 'rotate' })).toMatchObject({ resealed: 1, pending: [] })
})

test.each([
  ['a record under another secret', (store) => writeFirstRecord(store, 'the secret of another member')],
  ['rotation', (_, cluster) => cluster.changeSecret({ kind: 'rotate' })],
])('cluster secret - a rotation is rejected after a concurrent change: %s', async (_, change) => {
  const { cluster } = await start('n1', { dataDir: await directory(), clusterSecret: `${OLD} next:${NEXT}` })
  duringRotation((store) => change(store, cluster))
  await expect(cluster.changeSecret({ kind: 'rotate' })).rejects.toThrow('changed meanwhile')
})

test('cluster secret - the old one is kept if the first rotation is applied during a check', async () => {
  const dataDir = await directory()
  const { cluster } = await start('n1', { dataDir, clusterSecret: `${OLD} next:${NEXT}` })
  const { fingerprint } = DeploymentStore.prototype
  let isFirst = true
  // The first read of the rotated fingerprint behaves as if it had come just before the rotation.
  const spy = vi.spyOn(DeploymentStore.prototype, 'fingerprint').mockImplementation(async function () {
    const found = await fingerprint.call(this)
    if (!found?.isRotated || !isFirst) return found
    isFirst = false
    return undefined
  })
  onTestFinished(() => spy.mockRestore())
  duringRotation((store) => writeFirstRecord(store, OLD))
  await cluster.changeSecret({ kind: 'rotate' })
  await expect.poll(() => secretIn(dataDir)).toBe(`${NEXT}\nprevious:${OLD}`)
})

test('cluster secret - a state that goes back during a repair does not revive the old one', async () => {
  const dataDir = await directory()
  const { cluster } = await start('n1', { dataDir, clusterSecret: `${OLD} next:${NEXT}` })
  let before: unknown
  duringRotation(async (store) => {
    await writeFirstRecord(store, OLD)
    before = await store.fingerprint()
  })
  await cluster.changeSecret({ kind: 'rotate' })
  const spy = vi.spyOn(DeploymentStore.prototype, 'fingerprint').mockResolvedValue(before)
  onTestFinished(() => spy.mockRestore())
  // Any attempt makes the node check its secret first.
  await expect(cluster.changeSecret({ kind: 'rotate' })).rejects.toThrow('no unused new secret')
  expect(await secretIn(dataDir)).toBe(`${NEXT}\nprevious:${OLD}`)
})

test.each(['setting', 'file'])(
  'cluster secret - a failure to store the next one of a %s is reported and retried',
  async (source) => {
    const dataDir = await directory()
    const clusterSecret = `${OLD} next:${NEXT}`
    if (source === 'file') await writeFile(join(dataDir, 'cluster.secret'), clusterSecret)
    const { cluster } = await start('n1', source === 'file' ? { dataDir } : { dataDir, clusterSecret })
    const problem = async () => (await cluster.checkups())[0].found.secretProblem ?? ''
    const obstacle = join(dataDir, 'cluster.secret.new')
    await mkdir(obstacle)
    expect(await cluster.changeSecret({ kind: 'rotate' })).toMatchObject({ pending: ['n1'] })
    expect(await problem()).toContain('cannot store')
    await rm(obstacle, { recursive: true })
    await expect.poll(() => secretIn(dataDir)).toBe(`${NEXT}\nprevious:${OLD}`)
    await expect.poll(problem).not.toContain('cannot store')
  },
)

test('cluster secret - those that are replaced without a rotation are saved as a key file', async () => {
  const dataDir = await directory()
  for (const clusterSecret of [OLD, NEXT, OLD]) {
    const node = await start('n1', { dataDir, clusterSecret })
    await expect.poll(() => secretIn(dataDir)).toBe(clusterSecret)
    await node.stop()
  }
  const file = join(dataDir, 'cluster.secret.replaced')
  expect(await readFile(file, 'utf8')).toBe(`${NEXT}\nprevious:${OLD}\n`)
  expect((await stat(file)).mode & 0o777).toBe(0o600)
})

test.each(['setting', 'file'])(
  'cluster secret - one that was changed in a %s is sent by no member, not even by a later one',
  { timeout: TIMEOUT_MS },
  async (source) => {
    const [dataDir, two, three] = [await directory(), await directory(), await directory()]
    await (await start('n1', { dataDir, clusterSecret: OLD })).stop()
    if (source === 'file') await writeFile(join(dataDir, 'cluster.secret'), NEXT)
    const first = await start('n1', source === 'file' ? { dataDir } : { dataDir, clusterSecret: NEXT })
    const joining = { joinAddresses: [first.raftAddress], clusterSecret: NEXT }
    await start('n2', { dataDir: two, ...joining })
    await expect.poll(() => readdir(two), WAIT).toContain('cluster.secret.first')
    await (await start('n3', { dataDir: three, ...joining })).stop()
    await rm(join(three, 'cluster.secret'))

    const responses = vi.spyOn(SecretResponse, 'encode')
    onTestFinished(() => responses.mockRestore())
    await start('n3', { dataDir: three })
    await expect.poll(() => responses.mock.calls.length, WAIT).toBeGreaterThanOrEqual(2)
    expect(responses.mock.calls.map(([{ secret }]) => secret).join('')).toBe('')
    // Otherwise, automatic backups of this empty cluster could replace those of a lost one.
    expect((await first.cluster.status()).dbAppliedIndex).toBe(0)
  },
)
