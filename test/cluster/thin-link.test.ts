/** Local replicas on connections that are dropped before a large write or the first download has got through. */
import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { type NetworkClient, newClient } from '../../src/client/index.ts'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { createNode, type DebrosNode } from '../../src/index.ts'
import { thinLink } from './thin-link.ts'

let node: DebrosNode
let admin: NetworkClient
let apiKey: string
const addressOf = (kind: string) => node.multiaddrs.find((one) => one.includes('/ws/') === (kind === 'ws'))

beforeAll(async () => {
  const listenAddresses = ['/ip4/127.0.0.1/tcp/0/ws', '/ip4/127.0.0.1/tcp/0']
  node = await createNode({ dataDir: new MemoryDataDir(), listenAddresses })
  admin = newClient({ appName: 'album', bootstrapPeers: [addressOf('tcp')] })
  apiKey = (await admin.keys().issue({ rights: ['read', 'write'] })).text
})
afterAll(async () => {
  await admin.disconnect()
  await node.stop()
})

async function device(kind: string, table: string, key = apiKey) {
  await admin.database().query(`CREATE TABLE ${table} (id INTEGER PRIMARY KEY, photo BLOB)`)
  const link = await thinLink(addressOf(kind))
  const client = newClient({ appName: 'album', apiKey: key, bootstrapPeers: [link.address] })
  onTestFinished(async () => {
    await client.disconnect()
    link.close()
  })
  const open = async () => {
    const replica = await client.replica({ tables: [table], inMemory: true })
    onTestFinished(() => replica.close())
    return replica
  }
  return { link, client, open }
}

describe.each(['tcp', 'ws'])('thin link over %s', (kind) => {
  test('a large write resumes, and later writes follow', async () => {
    const { link, open } = await device(kind, `up_${kind}`)
    link.dropsAfter.up = 250_000
    const replica = await open()
    const photo = new Uint8Array(randomBytes(600_000))
    const large = await replica.write({ sql: `INSERT INTO up_${kind} VALUES (1, ?)`, positional: [photo] })
    const later = await replica.write(`INSERT INTO up_${kind} VALUES (2, NULL)`)
    expect(await large.outcome).toMatchObject({ kind: 'done' })
    expect(await later.outcome).toMatchObject({ kind: 'done' })
    const { values } = await admin.database().query(`SELECT photo FROM up_${kind} ORDER BY id`)
    expect(Buffer.compare(values[0][0], photo)).toBe(0)
    expect(link.drops).toBeGreaterThan(1)
  })

  test('the first download resumes', async () => {
    const { link, open } = await device(kind, `down_${kind}`)
    await admin
      .database()
      .query(`WITH RECURSIVE i(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM i WHERE i < 500)
      INSERT INTO down_${kind} SELECT i, randomblob(1000) FROM i`)
    link.dropsAfter.down = 250_000
    const all = `SELECT id, hex(photo) FROM down_${kind} ORDER BY id`
    expect((await (await open()).query(all)).values).toEqual((await admin.database().query(all)).values)
    expect(link.drops).toBeGreaterThan(1)
  })
})

test('thin link - a large write with a read-only key is reported, and can be cancelled', async () => {
  const { text } = await admin.keys().issue({ rights: ['read'] })
  const replica = await (await device('tcp', 'shown', text)).open()
  const write = await replica.write({
    sql: 'INSERT INTO shown VALUES (1, ?)',
    positional: [randomBytes(50_000)],
  })
  await expect.poll(() => replica.status.problem).toMatchObject({ code: 'NOT_AUTHORIZED' })
  await expect.poll(() => replica.cancel(write.id)).toBe(true)
  expect(await write.outcome).toMatchObject({ kind: 'refused', code: 'WRITE_CANCELLED' })
  expect((await replica.query('SELECT id FROM shown')).values).toEqual([])
})

test('thin link - WebSocket messages, which a browser sees only whole, are small in both directions', async () => {
  const sizes: number[] = []
  class Watched extends WebSocket {
    constructor(url: string) {
      super(url)
      this.on('message', (data: ArrayBuffer) => sizes.push(data.byteLength))
    }
    override send(data: Uint8Array): void {
      sizes.push(data.byteLength)
      super.send(data)
    }
  }
  vi.stubGlobal('WebSocket', Watched)
  onTestFinished(() => void vi.unstubAllGlobals())
  const { client } = await device('ws', 'sizes')
  await client.database().query('INSERT INTO sizes VALUES (1, ?)', [randomBytes(200_000)])
  await client.database().query('SELECT photo FROM sizes')
  expect(sizes.length).toBeGreaterThan(24)
  expect(Math.max(...sizes)).toBeLessThan(17_000)
})
