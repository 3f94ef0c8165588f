/**
 * This version opens everything that a released version stored: data directories with pages and an archive, full backups,
 * off-site archives and local replicas. None needs an operator. It uses only commands and exports, so the formats may change underneath.
 */

import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { RELEASES } from '../../scripts/releases.ts'
import { newClient } from '../../src/client/index.ts'
import { OutcomeExpiry } from '../../src/cluster/state-machine/outcome-expiry.ts'
import { createAutoBackupConfig, createNode, type DebrosNode, type NodeOptions } from '../../src/index.ts'
import { unpackTarball } from '../fixtures/released/copied.ts'
import {
  APP,
  contentsOf,
  filesOf,
  MARKED,
  namespaceOf,
  OFFLINE,
  onStream,
  RAFT,
  REPLICA,
  type RestorePoint,
  SKIPPED,
  type Stored,
} from '../fixtures/released/stored.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { forServers } from './for-servers.ts'

const RELEASED = join(import.meta.dirname, '../fixtures/released')

/** `0719c321/stored` and so on. */
const FIXTURES = readdirSync(RELEASED, { recursive: true })
  .map(String)
  .filter((path) => /stored.*\.tar\.gz$/.test(path))
  .map((path) => path.replace(/\.tar\.gz$/, ''))

const FIRST = '0719c321/stored'
const LAST = `${RELEASES.findLast(({ version }) => version)!.version}/stored`

async function started(options: NodeOptions): Promise<DebrosNode> {
  const node = await createNode({
    raft: RAFT,
    http: {},
    listenAddresses: ['/ip4/127.0.0.1/tcp/0'],
    ...options,
  })
  await expect.poll(() => node.cluster.ready).toBe(true)
  return node
}

async function succeeds(node: DebrosNode, ...args: string[]): Promise<string> {
  const result = await debros([...args, '--api', node.apiUrl!])
  expect(result, args.join(' ')).toMatchObject({ code: 0 })
  return result.out
}

async function ordersOf(node: DebrosNode, apiKey: string): Promise<unknown> {
  await using client = newClient({ ...APP, apiKey, bootstrapPeers: node.multiaddrs })
  return (await client.database().query('SELECT id FROM orders')).values
}

describe.each(FIXTURES)('released data - %s', (fixture) => {
  const stored: Stored = JSON.parse(readFileSync(join(RELEASED, `${fixture}.json`), 'utf8'))
  const { foreignKeys, points, limitedKey, limits } = stored
  // CI continues the oldest format of the catalog and the newest, and `release:check` all.
  const continues = { tags: [FIRST, LAST].includes(fixture) ? [] : ['release'] }
  const newest = points.at(-1)!
  const backedUp = points.find(({ name }) => name === stored.backedUp)!

  /** Also sets the clock to a minute after the fixture was made: archives expire, and clusters forget devices. */
  function unpack() {
    vi.useFakeTimers({ toFake: ['Date'], now: newest.timeMs + 60_000, shouldAdvanceTime: true })
    onTestFinished(() => void vi.useRealTimers())
    const root = temporaryDirectory()
    unpackTarball(`${fixture}.tar.gz`, root)
    const config = JSON.stringify({
      ...{ version: 1, type: 'file', interval: '1h' },
      sub: { dir: join(root, 'offsite'), name: 'db.sqlite.gz' },
    })
    writeFileSync(join(root, 'backup.json'), config)
    const key = ['--key-file', join(root, 'node/cluster.secret')]
    return {
      root,
      key,
      autoBackup: createAutoBackupConfig(config, {}),
      fromOffsite: ['restore', '--from', join(root, 'backup.json'), ...key, '--replace'],
      upgraded: (options: Partial<NodeOptions> = {}) =>
        started({ dataDir: join(root, 'node'), foreignKeys, ...options }),
      /** A new cluster, which does not know how the old one was set. */
      empty: () => started({ dataDir: join(root, 'empty') }),
    }
  }

  async function expectAccess(node: DebrosNode): Promise<void> {
    expect(await ordersOf(node, limitedKey)).toEqual([[100]])
    if (limits !== undefined) expect((await node.namespaces.show('shop')).limits).toMatchObject(limits)
  }

  /** Returns the new restore point. With foreign keys, the first statement fails. */
  async function write(
    node: DebrosNode,
    id: number,
    isEnforced = foreignKeys,
  ): Promise<Omit<RestorePoint, 'timeMs'>> {
    await node.database.query("INSERT INTO articles VALUES ('newer tea')", [], { namespace: 'shop' })
    const { results, raftIndex } = await forServers(node).database.execute([
      `INSERT INTO children VALUES ('before its parent', ${id})`,
      `INSERT INTO parents VALUES (${id})`,
      'UPDATE wide SET n = n + 1',
    ])
    expect(results.map(({ kind }) => kind === 'error')).toEqual([isEnforced, false, false])
    return { name: `write ${id}`, index: raftIndex!, contents: await contentsOf(node) }
  }

  test('the data directory opens with the same bytes, and keeps later writes', async () => {
    const { upgraded } = unpack()
    let expected = newest.contents
    for (const [i, step] of ['restart', 'checkpoint', 'end'].entries()) {
      await using node = await upgraded()
      expect(await contentsOf(node), `before ${step}`).toEqual(expected)
      if (i === 0) expect(await filesOf(node)).toEqual(stored.files)
      await expectAccess(node)
      if (step === 'checkpoint') await node.cluster.snapshot({ trailingEntries: 0 })
      expected = (await write(node, 100 + i)).contents
    }
  })

  test('every restore point of its archive is exact, before and after the upgrade', async () => {
    const { root, upgraded, empty } = unpack()
    await using node = await upgraded()
    await using target = await empty()
    const expectRestored = async (at: number | string, { name, contents }: Omit<RestorePoint, 'timeMs'>) => {
      const file = join(root, `${name}.tar.gz`)
      await succeeds(node, 'backup', '--all', '--at', String(at), file)
      await succeeds(target, 'restore', '--replace', file)
      // A restore leaves namespaces alone that did not exist yet, so the points go in order.
      expect(await contentsOf(target), name).toEqual(contents)
    }
    const later = await write(node, 100)
    for (const [i, point] of points.entries()) {
      await expectRestored(i % 2 === 0 ? point.index : new Date(point.timeMs).toISOString(), point)
    }
    await expectRestored(later.index, later)

    const changes = JSON.parse(await succeeds(node, 'history', 'orders', '--namespace', 'shop', '--json'))
    expect(JSON.stringify(changes)).toContain('INSERT INTO orders (id, owner) VALUES (100')
    await succeeds(node, 'restore', '--at', String(backedUp.index), '--namespace', 'shop', '--yes')
    // The only difference: a device registered later, and must not resend its writes.
    const shop = { namespace: 'shop' }
    const { values } = await node.database.query('SELECT refused FROM debros_devices', [], shop)
    expect(values).toEqual([[expect.stringContaining('WRITE_UNDONE')]])
    await node.database.execute(['DROP TABLE debros_devices'], shop)
    expect(await namespaceOf(node, 'shop')).toEqual(backedUp.contents.shop)
  })

  if (stored.skippedIndex !== undefined)
    test('a skipped write stays skipped, and a libSQL client keeps its foreign keys off', async () => {
      // Until the machine that wrote the fixture reboots, its monotonic clock would expire the outcome.
      using _ = vi.spyOn(OutcomeExpiry.prototype, 'resume').mockResolvedValue()
      await using node = await unpack().upgraded()
      const { sql, requestId } = SKIPPED
      await expect(node.database.query(sql, [], { requestId })).rejects.toThrow('skipped')
      await onStream(node, 'DELETE FROM parents WHERE id = 1', MARKED)
      await onStream(node, 'DELETE FROM parents WHERE id = 2', { ...MARKED, client: 'another' })
      const { values } = await node.database.query(
        'SELECT DISTINCT parent FROM children WHERE parent IN (1, 2)',
      )
      expect(values).toEqual([[1]])
    })

  // Full backups contain no log entries, so foreign keys make no difference.
  const BACKUPS = [
    ['plain', 'cluster.tar.gz'],
    ['encrypted', 'offsite/db.cluster.tar.gz.age'],
  ]
  test.for(foreignKeys ? [] : BACKUPS)('the %s full backup restores everything', async ([kind, path]) => {
    const { root, key, empty } = unpack()
    const file = [join(root, path!), ...(kind === 'encrypted' ? key : [])]
    expect(await debros(['backup', 'verify', ...file])).toMatchObject({ code: 0 })
    await using node = await empty()
    await succeeds(node, 'restore', ...file)
    expect(await contentsOf(node)).toEqual(backedUp.contents)
    await expectAccess(node)
    await write(node, 100, false)
  })

  test('the off-site archive restores earlier points and the newest', async () => {
    const { fromOffsite, empty } = unpack()
    await using node = await empty()
    // One before the base snapshot and one after it.
    const [early, late] = [points[0]!, points.at(-2)!]
    await succeeds(node, ...fromOffsite, '--at', new Date(early.timeMs).toISOString())
    expect(await contentsOf(node)).toEqual(early.contents)
    await succeeds(node, ...fromOffsite, '--at', String(late.index))
    expect(await contentsOf(node)).toEqual(late.contents)
    await succeeds(node, ...fromOffsite)
    expect(await contentsOf(node)).toEqual(newest.contents)
    await expectAccess(node)
    await write(node, 100, false)
  })

  test('the upgraded cluster continues the off-site archive', continues, async () => {
    const { fromOffsite, autoBackup, upgraded, empty } = unpack()
    const written = []
    {
      await using node = await upgraded({ autoBackup })
      const uploaded = async () => {
        const sinceMs = Date.now()
        const completeMs = () =>
          Date.now() - (node.cluster.archive?.copy?.behindMs ?? Number.POSITIVE_INFINITY)
        await expect.poll(completeMs).toBeGreaterThan(sinceMs + 100)
      }
      written.push(await write(node, 100))
      await uploaded()
      written.push(await write(node, 101))
      await uploaded()
    }
    await using node = await empty()
    for (const { name, index, contents } of [points[0]!, written[0]!]) {
      await succeeds(node, ...fromOffsite, '--at', String(index))
      expect(await contentsOf(node), name).toEqual(contents)
    }
    await succeeds(node, ...fromOffsite)
    expect(await contentsOf(node)).toEqual(written[1]!.contents)
  })

  test('the waiting writes of a local replica reach the cluster exactly once', async () => {
    const { root, upgraded } = unpack()
    const SALES = 'SELECT note FROM sales ORDER BY note'
    const sold = [
      ['applied, but the response was lost'],
      ['confirmed'],
      ['never sent'],
      ['never sent either'],
    ]
    const directory = join(root, 'replica')
    {
      await using client = newClient({ ...APP, bootstrapPeers: [OFFLINE] })
      await using offline = await client.replica({ ...REPLICA, directory })
      expect(await offline.waiting()).toHaveLength(4)
      expect((await offline.query(SALES)).values).toEqual([...sold, ['sold out meanwhile']])
    }
    await using node = await upgraded()
    await using client = newClient({ ...APP, bootstrapPeers: node.multiaddrs })
    await using replica = await client.replica({ ...REPLICA, directory })
    await expect.poll(() => replica.waiting()).toEqual([])
    const refused = { outcome: { kind: 'refused', message: expect.stringContaining('CHECK') } }
    expect(await replica.refused()).toMatchObject([refused])
    for (const database of [client.database(), replica]) {
      expect((await database.query(SALES)).values).toEqual(sold)
      expect((await database.query('SELECT count FROM stock ORDER BY item')).values).toEqual([[0], [96]])
    }
    await replica.write("INSERT INTO sales (item, note) VALUES ('tea', 'upgraded')")
    await replica.synced()
    expect((await client.database().query(SALES)).values).toEqual([...sold, ['upgraded']])
  })
})
