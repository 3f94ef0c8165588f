/** The promise of `scenario.ts`, on nodes that catch up in other ways, or have other settings than the leader. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { Identity } from '../../../src/auth/identity.ts'
import { SystemDatabase } from '../../../src/auth/system-database.ts'
import { createNode, MemoryDataDir } from '../../../src/index.ts'
import { startCluster } from '../../../src/testing/index.ts'
import { startSignedProvider } from '../../signed-provider.ts'
import { startRig } from './rig.ts'

const KEY = Buffer.from('k')
const authenticate = (node, kind, text) => node.identity.authenticate({ kind, text }, '127.0.0.1')

test('withdrawal - takes effect before the next entry of its batch is visible', async () => {
  const rig = await startRig(0)
  onTestFinished(() => rig.stop())
  const { leader, follower } = rig.nodes
  const { id, text } = await leader.identity.issue()
  const principal = await authenticate(follower, 'key', text)
  const resume = await rig.pause()
  // SQL is applied on another thread, so the key-value store can overtake a slow statement.
  const count = 'WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1000000) SELECT count(*) FROM n'
  await leader.database.execute([`CREATE TABLE slow AS ${count}`])
  await leader.identity.revoke(id)
  await leader.storage.put(KEY, Buffer.from('secret'))
  await expect
    .poll(async () => (await follower.cluster.status()).raft.commitIndex)
    .toBe((await leader.cluster.status()).raft.commitIndex)
  resume()
  await vi.waitUntil(() => follower.storage.get(KEY, { level: 'none' }), { interval: 1, timeout: 60_000 })
  await expect(follower.storage.get(KEY, { level: 'none', principal })).rejects.toThrow('revoked')
})

test('withdrawal - in a snapshot holds before the rights are reloaded', { tags: 'ci' }, async () => {
  await using cluster = await startCluster({ raft: { catchUpMs: 1, catchUpBytes: 1, catchUpDiskBytes: 0 } })
  const position = await cluster.leader()
  const [leader, follower, away] = [0, 1, 2].map((step) => cluster.nodes[(position + step) % 3].node)
  const { id, text } = await leader.identity.issue()
  const principal = await authenticate(away, 'key', text)
  await cluster.converged()

  cluster.isolate((position + 2) % 3)
  await leader.identity.revoke(id)
  // The leader keeps its log for a member that it has heard from recently.
  const awayAt = (await away.cluster.status()).raft.lastLogIndex
  await vi.waitFor(async () => {
    await leader.storage.put(KEY, Buffer.from('secret'))
    for (const node of [leader, follower]) {
      await node.cluster.snapshot({ trailingEntries: 0 })
      const { lastLogIndex, logEntries } = (await node.cluster.status()).raft
      expect(lastLogIndex - logEntries).toBeGreaterThan(awayAt + 5)
    }
  }, 30_000)
  const loading = Promise.withResolvers<void>()
  const { read } = SystemDatabase.prototype
  vi.spyOn(SystemDatabase.prototype, 'read').mockImplementation(function (...args) {
    return loading.promise.then(() => read.apply(this, args))
  })
  // Whether the node notices by itself that it lags must not matter.
  const decide = vi.spyOn(Identity.prototype, 'decide')
  onTestFinished(() => void vi.restoreAllMocks())
  cluster.heal()
  await expect.poll(() => away.storage.get(KEY, { level: 'none' }).catch(() => {})).toBeDefined()

  decide.mockReturnValueOnce({ allowed: true })
  const reading = away.storage.get(KEY, { level: 'none', principal })
  setTimeout(loading.resolve, 100)
  await expect(reading).rejects.toMatchObject({ code: 'AUTH_INVALID' })
})

test("withdrawal - a leader that does not know an end user's provider still checks her grant", async () => {
  const provider = await startSignedProvider()
  onTestFinished(provider.stop)
  const options = { namespace: 'notes' }
  await using leader = await createNode({
    dataDir: new MemoryDataDir(),
    clusterSecret: 'shared by both nodes',
  })
  await using follower = await createNode({
    dataDir: new MemoryDataDir(),
    clusterSecret: 'shared by both nodes',
    joinAddresses: [leader.raftAddress],
    joinIntervalMs: 100,
    loginProviders: [{ ...provider.settings('acme', 'notes'), rights: ['write'] }],
  })
  await vi.waitUntil(() => follower.cluster.ready, 60_000)
  const principal = await authenticate(follower, 'token', await provider.token('anna', 'notes'))
  const put = () => follower.storage.put(KEY, KEY, { ...options, principal })
  expect(await put()).toMatchObject({ kind: 'applied' })

  await follower.login.grant('acme:anna', [], options)
  onTestFinished(() => void vi.restoreAllMocks())
  vi.spyOn(Identity.prototype, 'decide').mockReturnValueOnce({ allowed: true }) // the follower lags
  await expect(put()).rejects.toMatchObject({ code: 'NOT_AUTHORIZED', outcome: 'not-applied' })
})
