/** Local replicas that released clients have written meet a migration, and restores. */
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { createNode, type DebrosNode } from '../../src/index.ts'
import { unpackTarball } from '../fixtures/released/copied.ts'
import { RECORD_FILE } from '../fixtures/released/nodes.ts'
import {
  type InheritedRecord,
  ITEMS,
  insert,
  NOTES,
  note,
  SHOP,
  SWAP,
} from '../fixtures/released/replicas.ts'
import { OFFLINE, RAFT } from '../fixtures/released/stored.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

const ROWS = 'SELECT id, price, width, height FROM items ORDER BY id'
const AFTER = ['after', null, 12, null]
const PENDING = ['pending', 12, null, null]

/** Also sets the clock to a minute after the node's last write: archives expire, and clusters forget devices. */
async function start(dataDir: string): Promise<DebrosNode> {
  const now = Math.round(statSync(join(dataDir, 'applied')).mtimeMs) + 60_000
  vi.useFakeTimers({ toFake: ['Date'], now, shouldAdvanceTime: true })
  onTestFinished(() => void vi.useRealTimers())
  const node = await createNode({ dataDir, raft: RAFT, http: {}, listenAddresses: ['/ip4/127.0.0.1/tcp/0'] })
  onTestFinished(() => node.stop())
  await expect.poll(() => node.cluster.ready).toBe(true)
  return node
}

async function open(name: 'pending' | 'migrated') {
  const root = temporaryDirectory()
  unpackTarball('0.3.0/replicas.tar.gz', root)
  const node = await start(join(root, name, 'node'))
  return { bootstrapPeers: node.multiaddrs, options: { ...ITEMS, directory: join(root, name, 'replica') } }
}

test('released replicas - of the pending writes, only the one for a swapped column is rejected', {
  tags: 'ci',
}, async () => {
  const { bootstrapPeers, options } = await open('pending')
  await using client = newClient({ ...SHOP, bootstrapPeers })
  for (const statement of SWAP) await client.database().query(statement)
  await using replica = await client.replica(options)
  await replica.synced()
  await replica.write(insert('after', 'width'))
  await replica.synced()
  expect(await replica.refused()).toMatchObject([{ outcome: { code: 'WRITE_CONFLICT' } }])
  for (const database of [replica, client.database()])
    expect((await database.query(ROWS)).values).toEqual([AFTER, PENDING])
})

test('released replicas - one knows its columns, although only the old client saw the migration', {
  tags: 'ci',
}, async () => {
  const { bootstrapPeers, options } = await open('migrated')
  {
    await using client = newClient({ ...SHOP, bootstrapPeers: [OFFLINE] })
    await using offline = await client.replica(options)
    await offline.write(insert('last', 'width'))
  }
  await using client = newClient({ ...SHOP, bootstrapPeers })
  await using replica = await client.replica(options)
  await replica.synced()
  expect(await replica.refused()).toMatchObject([{ outcome: { code: 'WRITE_CONFLICT' } }])
  for (const database of [replica, client.database()])
    expect((await database.query(ROWS)).values).toEqual([AFTER, ['last', null, 12, null], PENDING])
})

test('released replicas - one that every release has used follows restores to each of them', {
  tags: 'ci',
}, async () => {
  const root = temporaryDirectory()
  unpackTarball('0.5.0/inherited.tar.gz', root)
  const { points }: InheritedRecord = JSON.parse(readFileSync(join(root, RECORD_FILE), 'utf8'))
  const node = await start(join(root, 'node1'))
  await using client = newClient({ appName: 'default', bootstrapPeers: node.multiaddrs })
  await using replica = await client.replica({ ...NOTES, directory: join(root, 'replica') })
  const expectNotes = async (rows: readonly unknown[], when: string): Promise<void> => {
    for (const database of [client.database(), replica]) {
      const notes = async () => new Set((await database.query('SELECT * FROM notes')).values)
      await expect.poll(notes, { message: when }).toEqual(new Set(rows))
    }
  }
  await replica.write(note('upgraded'))
  await replica.synced()
  const added = ['offline', 'upgraded'].map((text) => [expect.any(Number), text, expect.any(Number)])
  await expectNotes([...points.at(-1)!.rows, ...added], 'at the start')

  for (const { commit, index, rows } of points.toReversed()) {
    const restore = ['restore', '--at', String(index), '--namespace', 'default', '--yes']
    expect(await debros([...restore, '--api', node.apiUrl!])).toMatchObject({ code: 0 })
    await expectNotes(rows, commit)
  }
})
