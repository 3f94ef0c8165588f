/** `database.foreign_keys` decides about new writes, and never about entries that are in the log already. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { createNode, type DebrosNode } from '../../src/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { responseOf } from './for-servers.ts'
import { level } from './older-level.ts'

vi.mock('../../src/base/feature-levels.ts', async (original) =>
  (await import('./older-level.ts')).levelsMock(await original()),
)
vi.mock('../../src/cluster/upgrade/feature-level.ts', async (original) =>
  (await import('./older-level.ts')).featureLevelMock(await original()),
)
afterEach(() => {
  level.written = undefined
})

const SCHEMA = [
  'CREATE TABLE parent (id INTEGER PRIMARY KEY)',
  'CREATE TABLE child (id INTEGER PRIMARY KEY REFERENCES parent)',
]

async function start(dataDir: string, foreignKeys: boolean | undefined, init = {}): Promise<DebrosNode> {
  const node = await createNode({ dataDir, foreignKeys, clusterSecret: 'a secret for this test', ...init })
  await expect.poll(() => node.cluster.ready).toBe(true)
  return node
}

async function column(node: DebrosNode, sql: string, options = {}): Promise<unknown> {
  const [result] = (await node.database.query([sql], { level: 'none', ...options })).results
  return result?.kind === 'rows' ? result.values.flat() : result
}

const children = (node: DebrosNode, options = {}) => column(node, 'SELECT id FROM child', options)

/** Inserts a child before its parent. Returns whether the child was accepted. */
async function orphan(node: DebrosNode, id: number): Promise<boolean> {
  const { results } = await responseOf(node.database.execute([`INSERT INTO child VALUES (${id})`]))
  await node.database.execute([`INSERT INTO parent VALUES (${id})`])
  return results[0]?.kind !== 'error'
}

async function expectInForce(node: DebrosNode, isOn: boolean): Promise<void> {
  expect(await column(node, 'PRAGMA foreign_keys')).toEqual([Number(isOn)])
  expect((await node.cluster.status()).settings.foreignKeys).toBe(isOn)
}

async function restoredChildren(node: DebrosNode): Promise<unknown> {
  const { raftIndex } = await node.database.execute(['CREATE TABLE mark (x)'])
  const args = `restore --before ${raftIndex} --namespace default --as past --api ${node.apiUrl}`
  expect(await debros(args.split(' '))).toMatchObject({ code: 0, error: '' })
  return await children(node, { namespace: 'past', level: 'linearizable' })
}

test.each([
  { from: false, withSnapshot: false, kept: [1] },
  { from: false, withSnapshot: true, kept: [1] },
  { from: true, withSnapshot: false, kept: [2] },
  { from: true, withSnapshot: true, kept: [2] },
])('a changed setting - leaves the past alone: %o', async ({ from, withSnapshot, kept }) => {
  const dataDir = temporaryDirectory()
  {
    await using node = await start(dataDir, from)
    await node.database.execute(SCHEMA)
    expect(await orphan(node, 1)).toBe(!from)
    if (withSnapshot) await node.cluster.snapshot()
  }
  // The very first write has the new setting, even before the node is ready.
  await using node = await createNode({ dataDir, foreignKeys: !from, http: { port: 0 } })
  expect(await orphan(node, 2)).toBe(from)
  expect(await children(node)).toEqual(kept)
  await expectInForce(node, !from)
  expect(await restoredChildren(node)).toEqual(kept)
})

test('a forgotten setting - leaves enforcement on', async () => {
  const dataDir = temporaryDirectory()
  {
    await using node = await start(dataDir, true)
    await node.database.execute(SCHEMA)
  }
  await using node = await start(dataDir, undefined)
  expect(await orphan(node, 1)).toBe(false)
  await expectInForce(node, true)
})

test.each([true, false])('data without a record - needs the setting if it matters: %s', async (matters) => {
  const dataDir = temporaryDirectory()
  level.written = 3
  {
    await using node = await start(dataDir, true, { archiveKeepMs: 0 })
    await node.database.execute([...SCHEMA, 'INSERT INTO parent VALUES (1)'])
    await node.cluster.snapshot()
    await responseOf(node.database.execute(['INSERT INTO child VALUES (1)']))
    // Its parent follows, so a replay without enforcement leaves no violation that would give it away.
    if (matters) await orphan(node, 2)
  }
  rmSync(join(dataDir, 'settings.json'))
  level.written = undefined
  for (let attempt = 0; matters && attempt < 2; attempt++) {
    await expect(start(dataDir, undefined)).rejects.toMatchObject({
      code: 'NODE_INIT_INVALID',
      message: expect.stringContaining('--foreign-keys=false'),
    })
  }
  await (await start(dataDir, matters || undefined)).stop()
  await using node = await start(dataDir, undefined)
  expect(await children(node)).toEqual([1])
  await expectInForce(node, matters)
})

test("members with different settings - follow the leader's, and stay identical", async () => {
  const ports = await freePorts(3)
  const init = (i: number) => ({
    ...{ nodeId: `n${i}`, raftAddress: `127.0.0.1:${ports[i]}`, integrityIntervalMs: 200 },
    http: { port: 0 },
    joinAddresses: i === 0 ? [] : [`127.0.0.1:${ports[0]}`],
  })
  await using lax = await start(temporaryDirectory(), false, init(0))
  await lax.database.execute(SCHEMA)
  await using strict = await start(temporaryDirectory(), true, init(1))
  expect(await orphan(strict, 1)).toBe(true)
  await strict.cluster.sync()
  await expectInForce(strict, false)
  await expect(strict.database.execute(['PRAGMA foreign_keys = ON'])).rejects.toThrow(/lasts as long/)

  await vi.waitFor(() => lax.cluster.transferLeadership({ to: 'n1' }))
  expect(await orphan(lax, 2)).toBe(false)
  const { raftIndex } = await responseOf(lax.database.execute(['DELETE FROM parent']))
  const compared = async () => (await strict.cluster.status()).integrity
  await expect.poll(async () => (await compared())?.index).toBeGreaterThan(raftIndex as number)
  expect((await compared())?.agreeing).toHaveLength(2)
  // The setting comes with a snapshot, too.
  await strict.cluster.snapshot({ trailingEntries: 0 })
  await using late = await start(temporaryDirectory(), false, init(2))
  // Its archive starts with a base snapshot.
  await responseOf(late.database.execute(['DELETE FROM parent']))
  await expect.poll(() => late.cluster.archive?.status.spans.length).toBe(1)
  expect(await orphan(late, 3)).toBe(false)
  for (const node of [lax, strict, late]) {
    await node.cluster.sync()
    await expectInForce(node, true)
    expect(await children(node)).toEqual([1])
  }
  expect(await restoredChildren(late)).toEqual([1])
})

test.each([
  ['its record', 'archive'],
  ['its archive, as an older version leaves it', 'settings.json'],
])(
  'a directory at feature level 4 - replays with the setting in %s, and then takes the new one',
  async (_, removed) => {
    const dataDir = temporaryDirectory()
    level.written = 4
    {
      await using node = await start(dataDir, false)
      await node.database.execute(SCHEMA)
      await orphan(node, 1)
    }
    rmSync(join(dataDir, removed), { recursive: true })
    level.written = undefined
    {
      await using node = await start(dataDir, true, { http: { port: 0 } })
      const pragma = async () => (await fetch(`${node.apiUrl}/status?key=store.sqlite3.pragmas.rw`)).json()
      expect(await pragma()).toMatchObject({ foreign_keys: '1' })
      await expectInForce(node, true)
      expect(await orphan(node, 3)).toBe(false)
    }
    await using node = await start(dataDir, true, { http: { port: 0 } })
    expect(await children(node)).toEqual([1])
    expect(await restoredChildren(node)).toEqual([1])
  },
)

test('an archive of an older version - is replayed with the setting of each run', async () => {
  const dataDir = temporaryDirectory()
  level.written = 4
  {
    await using node = await start(dataDir, false)
    await node.database.execute(SCHEMA)
    await orphan(node, 1)
    await node.cluster.snapshot()
  }
  // Like an older version, this run has the new setting at once.
  writeFileSync(join(dataDir, 'settings.json'), '{"foreignKeys":true,"archived":"log-999999999999"}')
  await using node = await start(dataDir, true, { http: { port: 0 } })
  expect(await orphan(node, 2)).toBe(false)
  expect(await restoredChildren(node)).toEqual([1])
})

test('a record - gives way to what an older version ran with after a downgrade, and is checked', async () => {
  const dataDir = temporaryDirectory()
  const record = join(dataDir, 'settings.json')
  level.written = 4
  await (await start(dataDir, true)).stop()
  writeFileSync(record, '{"foreignKeys":false}')
  await (await start(dataDir, false)).stop()
  expect(JSON.parse(readFileSync(record, 'utf8'))).toMatchObject({ foreignKeys: true })

  writeFileSync(record, '{"foreign')
  await expect(start(dataDir, true)).rejects.toThrow(/settings.json is corrupt: delete it/)
})

test("a node that joins at feature level 4 - takes the cluster's setting", async () => {
  level.written = 4
  await using first = await start(temporaryDirectory(), false)
  await first.database.execute(SCHEMA)
  await orphan(first, 1)
  await using second = await start(temporaryDirectory(), true, { joinAddresses: [first.raftAddress] })
  expect(await children(second)).toEqual([1])
  await expectInForce(second, false)
})
