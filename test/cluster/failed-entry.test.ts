/** A key-value write at which the state machine throws. `test/operations/failed-entry.test.ts` has SQLite's traps. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createAuthorizer } from '../../src/api/access/users.ts'
import { ArchiveStore } from '../../src/backup/pitr/archive-store.ts'
import { openLocalArchive } from '../../src/backup/pitr/local-archive.ts'
import { DebrosError, NEWEST_LEVEL, REVISION } from '../../src/base/index.ts'
import { newClient } from '../../src/client/index.ts'
import { FAILED_ENTRY_FILE_NAME } from '../../src/cluster/data-dir.ts'
import { ReplayWatch } from '../../src/cluster/failed-entry/replay-watch.ts'
import { skipsOf } from '../../src/cluster/failed-entry/skipped-entry.ts'
import { FailedEntryGuard, NodeStateMachine } from '../../src/cluster/index.ts'
import { TouchedKey } from '../../src/kv/machine/touched-key.ts'
import { RaftDriver } from '../../src/raft/index.ts'
import { StateLoss, StateShares } from '../../src/raft/state-loss.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { archivedIn } from './archived.ts'

function failAt(key: string): void {
  const { write } = TouchedKey.prototype
  const spy = vi.spyOn(TouchedKey.prototype, 'write').mockImplementation(function (
    this: TouchedKey,
    ...args
  ) {
    if (this.name.endsWith(key)) throw new TypeError('a bug')
    write.apply(this, args)
  })
  onTestFinished(() => spy.mockRestore())
}

/** Fails at this entry and at its replacements up to `stage`. Returns a function that repairs the bug. */
function failAtIndex(index: number, stage = 0): () => void {
  const { apply } = NodeStateMachine.prototype
  const spy = vi.spyOn(NodeStateMachine.prototype, 'apply').mockImplementation(function (
    this: NodeStateMachine,
    entries,
    done,
  ) {
    if (entries.some((entry) => entry.index === index && skipsOf(entry).length <= stage))
      done(new TypeError('a bug'), [])
    else apply.call(this, entries, done)
  })
  onTestFinished(() => spy.mockRestore())
  return () => spy.mockRestore()
}

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'debros-failed-entry-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}

const put = ({ node }, key: string) => node.storage.put(Buffer.from(key), Buffer.from('1'))
const appliedBy = async ({ node }): Promise<number> => (await node.cluster.status()).raft.appliedIndex

async function firstIndexOf({ node }): Promise<number> {
  const { lastLogIndex, logEntries } = (await node.cluster.status()).raft
  return lastLogIndex - logEntries + 1
}

async function keysOf({ node }): Promise<string[]> {
  const { entries } = await node.storage.list({ level: 'none' })
  return entries.map(({ key }) => Buffer.from(key).toString())
}

/** Restarts a node whenever it stops. Returns the errors, once it is stuck. */
async function untilStuck(cluster: TestCluster, position: number, isStopped = false): Promise<Error[]> {
  const errors: Error[] = []
  const noteStop = (error: Error) => {
    if (error.message.includes('a bug')) errors.push(error) // a start also fails if it meets a peer that is stopping
    isStopped = true
  }
  if (!isStopped) cluster.nodes[position].node.stopped.catch(noteStop)
  await vi.waitFor(async () => {
    if (isStopped) {
      isStopped = false
      await cluster
        .restart(position)
        .then(() => void cluster.nodes[position].node.stopped.catch(noteStop), noteStop)
    }
    const { id, node } = cluster.nodes[position]
    expect((await node.cluster.checkups()).find((one) => one.id === id)?.found?.stuckAt).toBeGreaterThan(0)
  })
  return errors
}

test('a key-value write that fails on all replicas is skipped, and its retry is rejected', {
  tags: 'ci',
}, async () => {
  await using cluster = await startCluster({ nodes: 3 })
  const { storage } = cluster.nodes[await cluster.leader()].node
  await storage.put(Buffer.from('before'), Buffer.from('1'))
  await cluster.converged()
  failAt('poison')
  const stuck = Promise.all([0, 1, 2].map((position) => untilStuck(cluster, position)))
  const poison = [Buffer.from('poison'), Buffer.from('2'), { requestId: 'mine' }] as const
  await expect(storage.put(...poison)).rejects.toMatchObject({ outcome: 'unknown' })
  const [[first, second]] = await stuck
  expect(first.message).toContain('a bug')
  expect(second).toMatchObject({
    code: 'ENTRY_FAILED',
    message: expect.stringContaining('(a key-value write in the namespace default) has failed twice'),
  })

  const { node } = cluster.nodes[0]
  await node.cluster.skipEntry(Number(/skip-entry (\d+)/.exec(second.message)[1]))
  await cluster.leader()
  await expect(node.storage.put(...poison)).rejects.toMatchObject({
    code: 'ENTRY_SKIPPED',
    outcome: 'not-applied',
  })
  await node.storage.put(Buffer.from('after'), Buffer.from('3'))
  await cluster.restart(1)
  await cluster.converged()
  for (const node of cluster.nodes) expect(await keysOf(node)).toEqual(['after', 'before'])
})

test('a member that needs a snapshot does not block the skip, but one that is down must be named', {
  tags: 'ci',
}, async () => {
  const raft = { trailingEntries: 2, catchUpMs: 1, catchUpBytes: 1, catchUpDiskBytes: 0 }
  await using cluster = await startCluster({ nodes: 3, directory: temporaryDirectory(), raft })
  const leader = await cluster.leader()
  const [lagging, other] = [(leader + 1) % 3, (leader + 2) % 3]
  await cluster.stop(lagging)
  const stoppedAt = await appliedBy(cluster.nodes[leader])
  for (let i = 0; i < 30; i++) await put(cluster.nodes[leader], 'before')
  // The leader keeps its log for a member that it has heard from recently.
  await vi.waitFor(async () => {
    await put(cluster.nodes[leader], 'before')
    for (const { node } of [cluster.nodes[leader], cluster.nodes[other]]) {
      await node.cluster.snapshot({ trailingEntries: 1 })
      const { lastLogIndex, logEntries } = (await node.cluster.status()).raft
      expect(lastLogIndex - logEntries).toBeGreaterThan(stoppedAt + 10)
    }
  })
  failAt('poison')
  const stuck = Promise.all([leader, other].map((position) => untilStuck(cluster, position)))
  await put(cluster.nodes[leader], 'poison').catch(() => {})
  const index = Number(/skip-entry (\d+)/.exec((await stuck)[0][1].message)[1])
  const skip = (options) => cluster.nodes[leader].node.cluster.skipEntry(index, options)
  await expect(skip({ force: true, lost: ['nobody'] })).rejects.toThrow('name it with --lost')

  await cluster.restart(lagging)
  await vi.waitFor(() => skip({}))
  await put(cluster.nodes[await cluster.leader()], 'after')
  await cluster.converged()
  for (const node of cluster.nodes) expect(await keysOf(node)).toEqual(['after', 'before'])
})

/** Gets the two running members stuck at the next write. Returns its index. Any later attempt to apply it succeeds. */
async function stuckAtNextWrite(cluster: TestCluster, leader: number, other: number): Promise<number> {
  const index = (await appliedBy(cluster.nodes[leader])) + 1
  const repair = failAtIndex(index)
  const stuck = Promise.all([leader, other].map((position) => untilStuck(cluster, position)))
  await put(cluster.nodes[leader], 'poison').catch(() => {})
  await stuck
  repair()
  return index
}

/** Two members are stuck at a key-value write. The third has it in its log, and has found corrupt data instead. */
async function stuckWithCorruptMember({ appliesIt = false } = {}) {
  const directory = temporaryDirectory()
  const cluster = await startCluster({ nodes: 3, directory })
  onTestFinished(() => cluster[Symbol.asyncDispose]())
  const leader = await cluster.leader()
  const [corrupt, other] = [(leader + 1) % 3, (leader + 2) % 3]
  await put(cluster.nodes[leader], 'early')
  await cluster.converged()
  await cluster.stop(corrupt)
  await put(cluster.nodes[leader], 'before')
  const index = await stuckAtNextWrite(cluster, leader, other)

  // The others have applied the entry before, and will only apply the replacement.
  const { apply } = NodeStateMachine.prototype
  const damage = { appliesIt }
  const spy = vi.spyOn(NodeStateMachine.prototype, 'apply').mockImplementation(function (
    this: NodeStateMachine,
    entries,
    done,
  ) {
    const fail = () => done(new DebrosError('SQL_DATABASE_DAMAGED', 'a corrupt page'), [])
    const from = damage.appliesIt ? index : index - 1
    if (!entries.some((entry) => entry.index === from && skipsOf(entry).length === 0))
      apply.call(this, entries, done)
    else if (damage.appliesIt) apply.call(this, entries, fail)
    else fail()
  })
  onTestFinished(() => spy.mockRestore())
  using loss = vi.spyOn(StateLoss.prototype, 'begin')
  await cluster.restart(corrupt)
  await vi.waitFor(async () => {
    expect(loss).toHaveBeenCalled()
    expect((await cluster.nodes[corrupt].node.cluster.status()).raft.lastLogIndex).toBeGreaterThanOrEqual(
      index,
    )
  })
  const home = join(directory, cluster.nodes[corrupt].id)
  return {
    ...{ cluster, corrupt, index, home, damage, spy },
    skip: (options = {}) => cluster.nodes[leader].node.cluster.skipEntry(index, options),
    async expectRepaired() {
      await put(cluster.nodes[await cluster.leader()], 'after')
      await cluster.converged()
      for (const node of cluster.nodes) expect(await keysOf(node)).toEqual(['after', 'before', 'early'])
      expect(await firstIndexOf(cluster.nodes[corrupt])).toBeGreaterThan(index)
    },
  }
}

test('a member with corrupt data does not block the skip, and is repaired after it', {
  tags: 'ci',
}, async () => {
  const { cluster, corrupt, index, skip, expectRepaired } = await stuckWithCorruptMember()
  await vi.waitFor(() =>
    expect(cluster.nodes[corrupt].node.cluster.skipEntry(index)).rejects.toThrow('use another node'),
  )
  await vi.waitFor(() => skip())
  await expectRepaired()
  await cluster.nodes[corrupt].node.cluster.skipEntry(index) // as after an unknown outcome
})

test('a member with corrupt data may have acknowledged an entry, even if a power failure made it forget that', {
  tags: 'ci',
}, async () => {
  const { cluster, corrupt, home, skip } = await stuckWithCorruptMember()
  await cluster.kill(corrupt)
  rmSync(join(home, 'applied'))
  await cluster.restart(corrupt)
  await vi.waitFor(() => expect(skip()).rejects.toThrow('may have been acknowledged'))
})

test('a leader with corrupt data does not send the original of a skipped entry to a new member', {
  tags: 'ci',
}, async () => {
  const { cluster, corrupt, spy, skip, expectRepaired } = await stuckWithCorruptMember()
  using unanswered = vi.spyOn(StateShares.prototype, 'asked').mockImplementation(() => {})
  await vi.waitFor(() => skip())
  spy.mockRestore()
  // The new member hears only from the corrupt one, which does not hand over.
  const { id } = cluster.nodes[corrupt]
  const known = cluster.nodes.map((node) => node.id)
  const { receive, transferLeadership } = RaftDriver.prototype
  let heartbeats = 0
  using deaf = vi.spyOn(RaftDriver.prototype, 'receive').mockImplementation(function (
    this: RaftDriver,
    message,
  ) {
    const isToNew = !known.includes(message.to)
    if (isToNew && message.from === id && message.type === 'heartbeat') heartbeats++
    if (!isToNew || message.from === id) receive.call(this, message)
  })
  using stubborn = vi.spyOn(RaftDriver.prototype, 'transferLeadership').mockImplementation(function (
    this: RaftDriver,
    to,
    done,
  ) {
    if (this.isStateLost) setTimeout(done, 50)
    else transferLeadership.call(this, to, done)
  })
  const { node } = cluster.nodes[await cluster.leader()]
  const joining = cluster.add()
  await vi.waitFor(() => expect(deaf.mock.calls.some(([{ to }]) => !known.includes(to))).toBe(true))
  await node.cluster.transferLeadership({ to: id })
  await expect.poll(() => heartbeats).toBeGreaterThan(10)
  for (const one of [unanswered, deaf, stubborn]) one.mockRestore()
  await joining
  await expectRepaired()
})

test('a member with corrupt data archives no skipped entry, even if it crashes before its repair', {
  tags: 'ci',
}, async () => {
  const { cluster, corrupt, home, index, skip, expectRepaired } = await stuckWithCorruptMember()
  const unanswered = vi.spyOn(StateShares.prototype, 'asked').mockImplementation(() => {})
  onTestFinished(() => unanswered.mockRestore())
  // A start archives every entry that the node had begun to apply.
  await cluster.restart(corrupt)
  await expect.poll(() => archivedIn(home)).toContain(index)
  await vi.waitFor(() => skip({ force: true }))
  await cluster.kill(corrupt)
  await cluster.restart(corrupt)
  unanswered.mockRestore()
  await expectRepaired()
  await cluster.restart(corrupt)
  await cluster.converged()
  expect(await archivedIn(home)).toContain(index - 1)
  expect(await archivedIn(home)).not.toContain(index)
})

test('a member that cannot remove a skipped entry from its archive stops, and removes it at its next start', {
  tags: 'ci',
}, async () => {
  const { cluster, corrupt, home, index, skip, expectRepaired } = await stuckWithCorruptMember()
  await cluster.restart(corrupt)
  await expect.poll(() => archivedIn(home)).toContain(index)
  await vi.waitFor(() =>
    expect(cluster.nodes[corrupt].node.cluster.skipEntry(index)).rejects.toThrow('use another node'),
  )
  {
    using _ = vi.spyOn(ArchiveStore.prototype, 'truncate').mockRejectedValue(new Error('EROFS'))
    const stopped = cluster.nodes[corrupt].node.stopped.catch((error) => error)
    await vi.waitFor(() => skip({ force: true }))
    expect((await stopped).message).toContain(`cannot remove log entry ${index} from the PITR archive: EROFS`)
  }
  const left = await openLocalArchive(home)
  await expect(left.openThrough(index)).rejects.toThrow(`whether log entry ${index} was skipped`)
  await (await left.openThrough(index - 1)).close()
  await cluster.restart(corrupt)
  await expectRepaired()
  expect(await archivedIn(home)).not.toContain(index)
})

test('members that waited for the state of a lost member skip its entry, and keep no copy', {
  tags: 'ci',
}, async () => {
  await using cluster = await startCluster({ nodes: 3, directory: temporaryDirectory() })
  const leader = await cluster.leader()
  const [ahead, other] = [(leader + 1) % 3, (leader + 2) % 3]
  await put(cluster.nodes[leader], 'before')
  await cluster.converged()
  await cluster.stop(ahead)
  const index = await stuckAtNextWrite(cluster, leader, other)
  {
    using _ = vi.spyOn(StateShares.prototype, 'asked').mockImplementation(() => {})
    using abandoned = vi.spyOn(FailedEntryGuard.prototype, 'abandonState')
    await cluster.restart(ahead)
    await vi.waitFor(() => expect(new Set(abandoned.mock.contexts).size).toBe(2))
    await cluster.kill(ahead)
  }
  const skip = () => cluster.nodes[leader].node.cluster.skipEntry(index, { lost: [cluster.nodes[ahead].id] })
  await expect(skip()).rejects.toThrow('If that member is lost, restart')

  failAtIndex(index)
  await cluster.kill(leader)
  await untilStuck(cluster, leader, true)
  await vi.waitFor(skip)
  await put(cluster.nodes[leader], 'after')
  await cluster.converged()
  expect(await keysOf(cluster.nodes[other])).toEqual(['after', 'before'])
  expect(await firstIndexOf(cluster.nodes[other])).toBeGreaterThan(index)
})

test('a member with corrupt data does not keep a skipped write in its key-value store', {
  tags: 'ci',
}, async () => {
  const { cluster, corrupt, home, damage, skip, expectRepaired } = await stuckWithCorruptMember({
    appliesIt: true,
  })
  await vi.waitFor(() => expect(skip()).rejects.toThrow('move only kv/'))
  await cluster.kill(corrupt)
  rmSync(join(home, 'kv'), { recursive: true })
  damage.appliesIt = false
  await cluster.restart(corrupt)
  await vi.waitFor(() => expect(skip()).rejects.toThrow('may have been acknowledged'))
  await vi.waitFor(() => skip({ force: true }))
  await expectRepaired()
})

test.each([0, 2])(
  'the archive loses only the skipped entry, if it had that and %i more',
  { tags: 'ci' },
  async (more) => {
    const directory = temporaryDirectory()
    await using cluster = await startCluster({ nodes: 1, http: true, directory })
    const execute = (sql: string) =>
      fetch(`${cluster.nodes[0].node.apiUrl}/db/execute`, { method: 'POST', body: JSON.stringify([sql]) })
    await execute('CREATE TABLE t (a)')
    const early = await appliedBy(cluster.nodes[0])
    await execute('INSERT INTO t VALUES (1)')
    await cluster.nodes[0].node.cluster.snapshot({ trailingEntries: 1 })
    await execute("INSERT INTO t VALUES ('poison')")
    const index = await appliedBy(cluster.nodes[0])
    for (let i = 0; i < more; i++) await execute('INSERT INTO t VALUES (2)')
    await cluster.kill(0)
    const repair = failAtIndex(index)
    await untilStuck(cluster, 0, true)
    await expect(cluster.nodes[0].node.cluster.skipEntry(index)).rejects.toThrow('may have been acknowledged')
    await cluster.nodes[0].node.cluster.skipEntry(index, { force: true })
    repair()

    await cluster.leader()
    const api = ['--api', cluster.nodes[0].node.apiUrl]
    for (const [at, rows] of [
      [early, []],
      [await appliedBy(cluster.nodes[0]), [1, 2, 2].slice(0, 1 + more)],
    ] as const) {
      expect(await debros(['restore', '--at', String(at), '--as', `at${at}`, ...api])).toMatchObject({
        code: 0,
      })
      const response = await fetch(`${api[1]}/namespaces/at${at}/db/query?q=SELECT+a+FROM+t`)
      expect(((await response.json()).results[0].values ?? []).flat()).toEqual(rows)
    }
  },
)

test('an entry is not skipped while the archive cannot replace it', { tags: 'ci' }, async () => {
  await using cluster = await startCluster({ nodes: 1, directory: temporaryDirectory() })
  await put(cluster.nodes[0], 'before')
  const index = (await appliedBy(cluster.nodes[0])) + 1
  const repair = failAtIndex(index)
  const stuck = untilStuck(cluster, 0)
  await put(cluster.nodes[0], 'poison').catch(() => {})
  await stuck
  repair()
  using _ = vi.spyOn(ArchiveStore.prototype, 'replace').mockRejectedValueOnce(new Error('EROFS'))
  await expect(cluster.nodes[0].node.cluster.skipEntry(index)).rejects.toMatchObject({ outcome: 'unknown' })
  await expect(cluster.nodes[0].node.stopped).rejects.toThrow('Repair or delete')

  await untilStuck(cluster, 0, true)
  await cluster.nodes[0].node.cluster.skipEntry(index)
  await put(cluster.nodes[await cluster.leader()], 'after')
  expect(await keysOf(cluster.nodes[0])).toEqual(['after', 'before'])
})

test('a replacement that fails too is skipped by a second command, and a user can ask the doctor meanwhile', {
  tags: 'ci',
}, async () => {
  const authorizer = createAuthorizer('[{"username": "ops", "password": "secret", "perms": ["all"]}]')
  await using cluster = await startCluster({ nodes: 1, authorizer })
  await put(cluster.nodes[0], 'before')
  const index = (await appliedBy(cluster.nodes[0])) + 1
  failAtIndex(index, 1)
  const stuck = untilStuck(cluster, 0)
  await put(cluster.nodes[0], 'poison').catch(() => {})
  await stuck
  const { node } = cluster.nodes[0]
  const { out } = await debros(['doctor', '--peers', node.multiaddrs[0], '--user', 'ops:secret'])
  expect(out).toContain(`debros cluster skip-entry ${index}`)

  await expect(node.cluster.skipEntry(index)).rejects.toThrow('has stopped again')
  await untilStuck(cluster, 0, true)
  await cluster.nodes[0].node.cluster.skipEntry(index)
  await cluster.restart(0)
  await put(cluster.nodes[await cluster.leader()], 'after')
  expect(await keysOf(cluster.nodes[0])).toEqual(['after', 'before'])
})

test('a skipped entry stays skipped if the note of that gets lost', { tags: 'ci' }, async () => {
  const directory = temporaryDirectory()
  await using cluster = await startCluster({ nodes: 1, directory })
  await put(cluster.nodes[0], 'before')
  const index = (await appliedBy(cluster.nodes[0])) + 1
  const repair = failAtIndex(index)
  const stuck = untilStuck(cluster, 0)
  await cluster.nodes[0].node.database.execute(['CREATE TABLE poison (a)']).catch(() => {})
  await stuck
  await cluster.nodes[0].node.cluster.skipEntry(index)
  await expect
    .poll(async () => (await cluster.nodes[0].node.cluster.status()).raft.snapshotIndex)
    .toBeGreaterThanOrEqual(index)
  await cluster.kill(0)
  rmSync(join(directory, cluster.nodes[0].id, 'raft/skipped-entries.json'))
  repair()
  await cluster.restart(0)
  await cluster.leader()
  const response = await cluster.nodes[0].node.database.query(['SELECT name FROM sqlite_schema'])
  expect(response.results).toMatchObject([{ kind: 'rows', values: [] }])
})

test('the outbox messages of a skipped transaction do not stay', { tags: 'ci' }, async () => {
  const directory = temporaryDirectory()
  await using cluster = await startCluster({ nodes: 1, directory })
  const connect = () =>
    newClient({ appName: 'default', bootstrapPeers: [cluster.nodes[0].node.multiaddrs[0]] })
  {
    await using client = connect()
    await client.pubsub().keep('orders', { count: 10 })
    await client
      .database()
      .transaction(['CREATE TABLE t (a)'], { messages: [{ topic: 'orders', data: 'new' }] })
  }
  const index = await appliedBy(cluster.nodes[0])
  await cluster.kill(0)
  failAtIndex(index)
  await untilStuck(cluster, 0, true)
  const skip = () => cluster.nodes[0].node.cluster.skipEntry(index, { force: true })
  await expect(skip()).rejects.toThrow('move only kv/')

  await cluster.kill(0)
  rmSync(join(directory, cluster.nodes[0].id, 'kv'), { recursive: true })
  await untilStuck(cluster, 0, true)
  await skip()
  await cluster.leader()
  await using client = connect()
  expect((await client.pubsub().history('orders')).messages).toEqual([])
})

test.each([
  [['backup', 'out.sqlite'], 'needs --at'],
  [['restore', 'in.sqlite'], 'needs --at, --before or --from'],
])('--skip-entry is rejected where nothing is replayed: %s', async (args, message) => {
  expect((await debros([...args, '--skip-entry', '5'])).error).toContain(`--skip-entry ${message}`)
})

test('a queued batch is only lost as a whole by a command that says so', { tags: 'ci' }, async () => {
  await using cluster = await startCluster({ nodes: 1 })
  await cluster.nodes[0].node.database.execute(['CREATE TABLE t (a)'])
  const index = (await appliedBy(cluster.nodes[0])) + 1
  failAtIndex(index, 1)
  const stuck = untilStuck(cluster, 0)
  await Promise.all(
    [1, 2].map((a) => cluster.nodes[0].node.queuedWrites.enqueue([`INSERT INTO t VALUES (${a})`])),
  )
  expect((await stuck)[1].message).toContain('continue with each of these writes on its own')
  const skip = (options = {}) => cluster.nodes[0].node.cluster.skipEntry(index, options)
  await expect(skip()).rejects.toThrow('has stopped again')
  await untilStuck(cluster, 0, true)
  await expect(skip()).rejects.toThrow('no single one has failed')

  using _ = vi.spyOn(FailedEntryGuard.prototype, 'skip').mockRejectedValueOnce(new Error('interrupted'))
  await expect(skip({ whole: true })).rejects.toThrow('interrupted')
  await expect(skip()).rejects.toThrow('has begun to skip all writes')
  await skip({ whole: true })
  await cluster.leader()
  expect((await cluster.nodes[0].node.database.query(['SELECT * FROM t'])).results).toMatchObject([
    { values: [] },
  ])
})

test('a skip that only splits a queued batch does not claim to have skipped a write', {
  tags: 'ci',
}, async () => {
  await using cluster = await startCluster({ nodes: 1, http: true })
  await cluster.nodes[0].node.database.execute(['CREATE TABLE t (a)'])
  const index = (await appliedBy(cluster.nodes[0])) + 1
  failAtIndex(index)
  const stuck = untilStuck(cluster, 0)
  await Promise.all(
    [1, 2].map((a) => cluster.nodes[0].node.queuedWrites.enqueue([`INSERT INTO t VALUES (${a})`])),
  )
  await stuck
  const args = ['cluster', 'skip-entry', String(index), '--api', cluster.nodes[0].node.apiUrl]
  expect((await debros(args)).out).toMatch(/^skipped nothing yet.*may stop again/)
  expect(JSON.parse((await debros([...args, '--json'])).out)).toEqual({ split: index })
})

test('another build with the same version number tries a failed entry again', { tags: 'ci' }, async () => {
  const directory = temporaryDirectory()
  await using cluster = await startCluster({ nodes: 1, directory })
  const repair = failAtIndex((await appliedBy(cluster.nodes[0])) + 1)
  using watches = vi.spyOn(ReplayWatch, 'open')
  const stuck = untilStuck(cluster, 0)
  put(cluster.nodes[0], 'k').catch(() => {})
  await stuck
  const build = `level ${NEWEST_LEVEL} revision ${REVISION}`
  expect(watches.mock.lastCall[0].scope).toContain(build)
  repair()
  await cluster.stop(0)
  // As 0.4.0 wrote it, with only the version number.
  const path = join(directory, cluster.nodes[0].id, FAILED_ENTRY_FILE_NAME)
  const version = 'unknown'
  const notes = JSON.parse(readFileSync(path, 'utf8'))
  writeFileSync(
    path,
    JSON.stringify({ ...notes, failed: { index: notes.suspect.from, version, problem: 'old', skips: [] } }),
  )
  await cluster.restart(0)
  await vi.waitFor(async () => expect(await keysOf(cluster.nodes[0])).toEqual(['k']), 10_000)
})
