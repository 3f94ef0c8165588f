/** `debros migrate` runs drizzle-kit's files while a device is offline. Then the database moves, with its column ids. */
import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { createNode } from '../../src/index.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

const MIGRATIONS = join(import.meta.dirname, '../fixtures/drizzle-migrations')

test.for(['snapshot', 'backup', 'dump'])(
  'replica migrations - after a %s',
  { tags: 'ci', timeout: 90_000 },
  async (way) => {
    const root = temporaryDirectory()
    const start = async (name) => {
      const node = await createNode({
        dataDir: join(root, name),
        http: {},
        listenAddresses: ['/ip4/127.0.0.1/tcp/0'],
      })
      await expect.poll(() => node.cluster.ready, { timeout: 30_000 }).toBe(true)
      return node
    }
    const migrate = async (node, count) => {
      const folder = join(root, 'migrations')
      for (const file of readdirSync(MIGRATIONS).sort().slice(0, count))
        cpSync(join(MIGRATIONS, file), join(folder, file))
      const result = await debrosWith('', ['migrate', folder, '--namespace', 'default'], {
        BOOTSTRAP_PEERS: node.multiaddrs.join(),
      })
      expect(result.code, JSON.stringify(result)).toBe(0)
    }
    const onDevice = async (bootstrapPeers, use) => {
      await using client = newClient({ appName: 'default', bootstrapPeers })
      await using replica = await client.replica({
        tables: ['tasks'],
        owner: 'anna',
        directory: join(root, 'device'),
      })
      await use(replica)
    }
    let body: ArrayBuffer
    let stopped: string[]
    {
      await using node = await start('first')
      stopped = node.multiaddrs
      await migrate(node, 2)
      await node.database.query("INSERT INTO tasks (id) VALUES ('a')")
      await onDevice(node.multiaddrs, (replica) => replica.synced()) // no device has written yet
      await migrate(node, 5)
      expect((await fetch(`${node.apiUrl}/snapshot`, { method: 'POST' })).ok).toBe(true)
      body = await (await fetch(`${node.apiUrl}/db/backup${way === 'dump' ? '?fmt=sql' : ''}`)).arrayBuffer()
    }
    await onDevice(stopped, async (replica) => {
      await replica.write("INSERT INTO tasks (id, title, note, done) VALUES ('b', 'tea', 'green', 1)")
      await replica.write("INSERT INTO tasks (id, price) VALUES ('c', 12)")
    })
    await using node = await start(way === 'snapshot' ? 'first' : 'second')
    if (way !== 'snapshot')
      expect((await fetch(`${node.apiUrl}/db/load`, { method: 'POST', body })).ok).toBe(true)
    await onDevice(node.multiaddrs, async (replica) => {
      await replica.synced()
      await replica.write("INSERT INTO tasks (id, price) VALUES ('d', 1200)")
      await replica.synced()
      expect(await replica.refused()).toMatchObject([
        { outcome: { message: expect.stringContaining('column price of tasks') } },
      ])
      const [{ id }] = await replica.refused()
      await expect(replica.retry(id)).rejects.toMatchObject({ code: 'WRITE_NOT_RETRYABLE' })
      expect((await replica.query('SELECT id, note, price FROM tasks ORDER BY id')).values).toEqual([
        ['a', null, null],
        ['b', 'green', null],
        ['d', null, 1200],
      ])
    })
  },
)
