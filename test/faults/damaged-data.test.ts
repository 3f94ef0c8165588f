/** A node whose disk returns wrong data reports what is damaged and where, and can restart with an empty directory. */
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Level } from 'level'
import { expect, onTestFinished, test } from 'vitest'
import { type DebrosError, type Logger, silentLogger } from '../../src/base/index.ts'
import type { RaftSettings } from '../../src/raft/index.ts'
import { findFrame } from '../../src/raft/log/segments/frame.ts'
import { decodeWriteRecord } from '../../src/raft/log/segments/write-record.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'

const TIMEOUT_MS = 120_000
const PAGE_BYTES = 4096

/** A cluster on disk with 30 rows, whose second node is down. */
async function clusterWithOneDown(raft: Partial<RaftSettings>, logger: Logger = silentLogger) {
  const directory = await mkdtemp(join(tmpdir(), 'debros-damage-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  const cluster = await startCluster({ directory, raft, logger })
  await execute(cluster, 0, 'CREATE TABLE t (v INTEGER PRIMARY KEY)')
  for (let value = 0; value < 30; value++) await execute(cluster, 0, `INSERT INTO t VALUES (${value})`)
  await cluster.converged()
  // Until the log has noted a snapshot, a start replays everything and reads neither snapshot nor pages.
  if (raft.snapshotEntries !== undefined) await nodeAt(cluster, 1).cluster.snapshot({})
  const { lastLogIndex } = (await nodeAt(cluster, 1).cluster.status()).raft
  await cluster.kill(1)
  return { cluster, dataDir: join(directory, 'node2'), lastLogIndex }
}

function nodeAt(cluster: TestCluster, position: number) {
  return (cluster.nodes[position] as TestCluster['nodes'][number]).node
}

async function execute(cluster: TestCluster, position: number, sql: string): Promise<void> {
  const { results } = await nodeAt(cluster, position).database.execute([sql])
  expect(results[0]).toMatchObject({ kind: 'write' })
}

/** Flips one bit of the write that contains the entry. */
async function damageEntry(dataDir: string, index: number): Promise<void> {
  const name = 'log-0-1-00000001.segment'
  const path = join(dataDir, 'raft', name)
  const bytes = await readFile(path)
  let position = 0
  for (let write = 1; ; write++) {
    const found = findFrame(bytes, position, { log: 1, file: 1, write })
    if (found.kind !== 'whole') expect.unreachable(`entry ${index} is in ${name}`)
    else if (decodeWriteRecord(found.content).entries.some((entry) => entry.index === index)) break
    else position = found.end
  }
  bytes[position + 100] = (bytes[position + 100] ?? 0) ^ 0b100
  await writeFile(path, bytes)
}

async function damageSnapshots(dataDir: string): Promise<void> {
  const snapshots = (await readdir(join(dataDir, 'snapshots'))).filter((name) => name.endsWith('.snap'))
  expect(snapshots.length).toBeGreaterThan(0)
  for (const name of snapshots) {
    const path = join(dataDir, 'snapshots', name)
    const bytes = await readFile(path)
    const middle = Math.floor(bytes.length / 2)
    bytes[middle] = (bytes[middle] ?? 0) ^ 0b100
    await writeFile(path, bytes)
  }
}

/** It has the same name and no data, and soon receives everything from the others. */
async function comesBackEmpty(cluster: TestCluster): Promise<void> {
  cluster.wipe(1)
  await cluster.restart(1)
  await execute(cluster, 1, 'INSERT INTO t VALUES (30)')
  await cluster.converged()
  const { results } = await nodeAt(cluster, 1).database.query(['SELECT count(*) FROM t'], { level: 'none' })
  expect(results[0]).toMatchObject({ values: [[31]] })
  const members = async () =>
    (await nodeAt(cluster, 0).cluster.nodes()).map(({ id, reachable }) => [id, reachable])
  await expect.poll(members).toEqual([
    ['node1', true],
    ['node2', true],
    ['node3', true],
  ])
}

test('a damaged record - the node names directory and index, and comes back empty under its name', {
  timeout: TIMEOUT_MS,
}, async () => {
  const { cluster, dataDir, lastLogIndex } = await clusterWithOneDown({})
  await using _ = cluster
  const index = lastLogIndex - 10
  await damageEntry(dataDir, index)
  // The result is always the same: a damaged log is never truncated.
  for (let i = 0; i < 2; i++) {
    await expect(cluster.restart(1)).rejects.toMatchObject({
      code: 'RAFT_LOG_DAMAGED',
      message: expect.stringMatching(
        new RegExp(
          `^the Raft log in ${dataDir}/raft is damaged at index ${index}: .*checksum.*start it with an empty`,
        ),
      ),
    })
  }
  await execute(cluster, 0, 'CREATE TABLE others_go_on (v)')
  await comesBackEmpty(cluster)
})

/** Flips a bit in every page of the databases. */
async function damagePages(dataDir: string): Promise<void> {
  const path = join(dataDir, 'pages')
  const bytes = await readFile(path)
  expect(bytes.length).toBeGreaterThan(2 * PAGE_BYTES)
  for (let at = PAGE_BYTES + 2_000; at < bytes.length; at += PAGE_BYTES) bytes[at] = (bytes[at] ?? 0) ^ 1
  await writeFile(path, bytes)
}

test.each<[what: string, damage: (dataDir: string) => Promise<void>, message: RegExp]>([
  ['damaged pages', damagePages, /^the database .*default.* is damaged on this node: .* in the file "pages"/],
  ['a missing file of pages', (dataDir) => rm(join(dataDir, 'pages')), /pages is missing/],
  ['a damaged snapshot', damageSnapshots, /snapshots\/\d+-\d+\.snap is damaged: .*checksum/],
  [
    'a missing snapshot',
    (dataDir) => rm(join(dataDir, 'snapshots'), { recursive: true }),
    /no snapshot of index/,
  ],
])(
  '%s - the node says so, and gets what it lacks from the leader',
  { timeout: TIMEOUT_MS },
  async (_what, damage, message) => {
    const errors: string[] = []
    const error = (fields: object): void => {
      errors.push(String((fields as { readonly error?: unknown }).error))
    }
    const logger: Logger = { ...silentLogger, error, child: () => logger }
    const { cluster, dataDir } = await clusterWithOneDown({ snapshotEntries: 10, trailingEntries: 2 }, logger)
    await using _ = cluster
    await damage(dataDir)
    await cluster.restart(1)
    // Nothing of it is a wrong answer, neither now nor later.
    await execute(cluster, 1, 'INSERT INTO t VALUES (30)')
    const count = async () => {
      const options = { level: 'none', timeoutMs: 30_000 } as const
      const { results } = await nodeAt(cluster, 1).database.query(['SELECT count(*), sum(v) FROM t'], options)
      return results[0]
    }
    await cluster.converged()
    expect(await count()).toMatchObject({ values: [[31, 465]] })
    expect(errors).toContainEqual(expect.stringMatching(message))
    const { length } = errors
    // It starts from its own disk again.
    await nodeAt(cluster, 1).cluster.snapshot({})
    await cluster.kill(1)
    await cluster.restart(1)
    expect(await count()).toMatchObject({ values: [[31, 465]] })
    expect(errors).toHaveLength(length)
  },
)

test('damaged pages - a cluster of one node stops, and says how to restore it', {
  timeout: TIMEOUT_MS,
}, async () => {
  const directory = await mkdtemp(join(tmpdir(), 'debros-damage-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  await using cluster = await startCluster({ nodes: 1, directory })
  await execute(cluster, 0, 'CREATE TABLE t (v)')
  await nodeAt(cluster, 0).cluster.snapshot({})
  await cluster.kill(0)
  await damagePages(join(directory, 'node1'))
  const stopped = cluster.restart(0).then(() => nodeAt(cluster, 0).stopped)
  await expect(stopped).rejects.toMatchObject({
    code: 'SQL_DATABASE_DAMAGED',
    message: expect.stringMatching(/^the database default is damaged .* No other voter .* restore a backup/),
  })
})

test('a log that is gone except for the key - the node counts as a new one, and catches up', {
  timeout: TIMEOUT_MS,
}, async () => {
  const { cluster, dataDir } = await clusterWithOneDown({})
  await using _ = cluster
  for (const name of ['raft', 'kv', 'snapshots']) await rm(join(dataDir, name), { recursive: true })
  const configs = async () =>
    (await nodeAt(cluster, await cluster.leader()).cluster.status()).raft.lastLogIndex
  const before = await configs()
  await cluster.restart(1)
  await expect.poll(() => nodeAt(cluster, 1).cluster.ready, { timeout: 20_000 }).toBe(true)
  await cluster.converged()
  const { results } = await nodeAt(cluster, 1).database.query(['SELECT count(*) FROM t'], { level: 'none' })
  expect(results[0]).toMatchObject({ values: [[30]] })
  // It was removed, added, and promoted, so its promises from before the loss no longer count.
  await expect.poll(configs, { timeout: 20_000 }).toBe(before + 3)
})

const bytes = (text: string) => new TextEncoder().encode(text)
const text = (value: Uint8Array | undefined) => value && new TextDecoder().decode(value)

/** Flips a bit of a stored value in a way that LevelDB's own checksum does not reveal. */
async function damageValue(dataDir: string, key: string): Promise<void> {
  const db = new Level<string, Buffer>(join(dataDir, 'kv'), { valueEncoding: 'buffer' })
  const record = (await db.get(`ns::default::${key}`)) as Buffer
  record[record.length - 1] = (record.at(-1) ?? 0) ^ 0b100
  await db.put(`ns::default::${key}`, record)
  await db.close()
}

/** A cluster whose second node is down, with a snapshot and later entries in the log. */
async function clusterWithValues() {
  const parts = await clusterWithOneDown({ snapshotEntries: 10, trailingEntries: 2 })
  const { cluster } = parts
  await cluster.restart(1)
  for (const key of ['a', 'b', 'c']) await nodeAt(cluster, 0).storage.put(bytes(key), bytes(`${key} 1`))
  await cluster.converged() // or the snapshot may lack the values
  await nodeAt(cluster, 1).cluster.snapshot({})
  await nodeAt(cluster, 0).storage.put(bytes('b'), bytes('b 2'))
  await cluster.converged()
  await cluster.stop(1)
  return parts
}

test('a damaged value - the node never returns a wrong one, and repairs it', {
  timeout: TIMEOUT_MS,
}, async () => {
  const { cluster, dataDir } = await clusterWithValues()
  await using _ = cluster
  await damageValue(dataDir, 'a')
  await cluster.restart(1)
  const { storage } = nodeAt(cluster, 1)
  expect(text((await storage.get(bytes('a'), { level: 'none' }))?.value)).toBe('a 1')
  expect(text((await storage.get(bytes('b'), { level: 'none' }))?.value)).toBe('b 2')
  const digests = await Promise.all(
    [0, 1, 2].map(
      async (position) => await nodeAt(cluster, position).storage.list({ level: 'linearizable' }),
    ),
  )
  expect(digests[1]).toEqual(digests[0])
  expect(digests[2]).toEqual(digests[0])
})

test('a damaged value - a comparison with it has the same result on every node', {
  timeout: TIMEOUT_MS,
}, async () => {
  const { cluster, dataDir } = await clusterWithValues()
  await using _ = cluster
  await damageValue(dataDir, 'b')
  await cluster.restart(1)
  const swapped = await nodeAt(cluster, 0).storage.compareAndSwap({
    key: bytes('b'),
    expected: { kind: 'value', value: bytes('b 2') },
    value: bytes('b 3'),
  })
  expect(swapped).toMatchObject({ kind: 'applied' })
  for (const position of [0, 1, 2]) {
    const { value } = (await nodeAt(cluster, position).storage.get(bytes('b'))) ?? {}
    expect(text(value)).toBe('b 3')
  }
})

test('a damaged value, and a damaged snapshot to repair it from - the node gets its store from the leader', {
  timeout: TIMEOUT_MS,
}, async () => {
  const { cluster, dataDir } = await clusterWithValues()
  await using _ = cluster
  await damageValue(dataDir, 'a')
  await cluster.restart(1)
  await damageSnapshots(dataDir)
  const { storage } = nodeAt(cluster, 1)
  const read = async (key: string): Promise<string | undefined> => {
    try {
      return text((await storage.get(bytes(key), { level: 'none' }))?.value)
    } catch (error) {
      return (error as DebrosError).code
    }
  }
  const seen = new Set<string | undefined>()
  await expect
    .poll(
      async () => {
        const value = await read('a')
        seen.add(value)
        return value
      },
      { timeout: 30_000 },
    )
    .toBe('a 1')
  expect([...seen].filter((value) => value !== 'a 1' && value !== 'KV_DAMAGED')).toEqual([])
  expect(await read('b')).toBe('b 2')
})
