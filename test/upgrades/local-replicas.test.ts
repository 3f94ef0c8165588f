/** A client of 0.3.0 stores pending writes. Either it or this version sends them to the upgraded cluster. */
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { createNode } from '../../src/index.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { RELEASE_0_3, releasedProgram } from './released-program.ts'

test(`upgrades - clients and pending writes of ${RELEASE_0_3}`, { timeout: 300_000 }, async ({ skip }) => {
  const released = await releasedProgram(RELEASE_0_3)
  if (released.missing !== undefined) return skip(released.missing)
  const old = {
    ...(await import(join(released.root, 'dist/index.js'))),
    ...(await import(join(released.root, 'dist/client/index.js'))),
  }
  const root = temporaryDirectory()
  const options = { dataDir: join(root, 'node'), http: {}, listenAddresses: ['/ip4/127.0.0.1/tcp/0'] }
  const connect = (create, bootstrapPeers) => create({ appName: 'shop', bootstrapPeers })
  const open = (client, owner) => client.replica({ tables: ['items'], owner, directory: join(root, owner) })
  const insert = (id, column) => `INSERT INTO items (id, ${column}) VALUES ('${id}', 12)`
  const apps = Object.entries({ kept: old.newClient, updated: newClient })
  let stopped: string[]
  {
    await using node = await old.createNode(options)
    stopped = node.multiaddrs
    await using client = connect(old.newClient, node.multiaddrs)
    await client.database().query('CREATE TABLE items (id TEXT PRIMARY KEY, price, width, height)')
    for (const [app] of apps) {
      await using replica = await open(client, app)
      await replica.write(insert(`${app} before`, 'price'))
      await replica.synced()
    }
  }
  for (const [app] of apps) {
    await using client = connect(old.newClient, stopped)
    await using replica = await open(client, app)
    await replica.write(insert(`${app} swapped`, 'width'))
    await replica.write(insert(`${app} pending`, 'price'))
    await replica.write(`DELETE FROM items WHERE id = '${app} before'`)
  }

  await using node = await createNode(options)
  await expect.poll(() => node.cluster.ready, { timeout: 30_000 }).toBe(true)
  expect(await debros(['cluster', 'finalize', '--api', node.apiUrl])).toMatchObject({ code: 0 })
  await using operator = connect(newClient, node.multiaddrs)
  for (const names of ['width TO x', 'height TO width', 'x TO height'])
    await operator.database().query(`ALTER TABLE items RENAME ${names}`)
  for (const [app, create] of apps) {
    await using client = connect(create, node.multiaddrs)
    await using replica = await open(client, app)
    await replica.synced()
    await replica.write(insert(`${app} after`, 'width'))
    await replica.synced()
    expect(await replica.refused()).toMatchObject([{ outcome: { code: 'WRITE_CONFLICT' } }])
    for (const database of [replica, operator.database()]) {
      const { values } = await database.query(`SELECT id FROM items WHERE id LIKE '${app}%' ORDER BY id`)
      expect(values.flat()).toEqual([`${app} after`, `${app} pending`])
    }
  }

  // Only the old client has seen the migration. Its replica must know the column ids all the same.
  {
    await using client = connect(newClient, stopped)
    await using replica = await open(client, 'kept')
    await replica.write(insert('last', 'width'))
  }
  await using replica = await open(operator, 'kept')
  await replica.synced()
  expect((await replica.query("SELECT width FROM items WHERE id = 'last'")).values).toEqual([[12]])
})
