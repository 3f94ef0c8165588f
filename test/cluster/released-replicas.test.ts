/** Local replicas that a client of 0.3.0 has written, and a migration that swaps the names of two columns. */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { createNode } from '../../src/index.ts'
import { unpackTarball } from '../fixtures/released/copied.ts'
import { ITEMS, insert, SHOP, SWAP } from '../fixtures/released/replicas.ts'
import { OFFLINE, RAFT } from '../fixtures/released/stored.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

const ROWS = 'SELECT id, price, width, height FROM items ORDER BY id'
const AFTER = ['after', null, 12, null]
const PENDING = ['pending', 12, null, null]

/** Also sets the clock to a minute after the fixture was made, because clusters forget devices. */
async function open(name: 'pending' | 'migrated') {
  const root = temporaryDirectory()
  unpackTarball('0.3.0/replicas.tar.gz', root)
  const dataDir = join(root, name, 'node')
  const now = Math.round(statSync(join(dataDir, 'applied')).mtimeMs) + 60_000
  vi.useFakeTimers({ toFake: ['Date'], now, shouldAdvanceTime: true })
  onTestFinished(() => void vi.useRealTimers())
  const node = await createNode({ dataDir, raft: RAFT, listenAddresses: ['/ip4/127.0.0.1/tcp/0'] })
  onTestFinished(() => node.stop())
  await expect.poll(() => node.cluster.ready).toBe(true)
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
