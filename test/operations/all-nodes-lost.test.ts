/** Every kind of thing survives the loss of all nodes, if there is a backup. */
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { type ClientConfig, type NetworkClient, newClient } from '../../src/client/index.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { ethereumWallet } from '../wallets.ts'

const NAMESPACES = ['blog', 'chat', 'default', 'games', 'shop']
const HOUR_MS = 3_600_000

function clientOf(cluster: ProcessCluster, namespace: string, config: Partial<ClientConfig> = {}) {
  const bootstrapPeers = cluster.nodes.map(({ clientAddress }) => clientAddress)
  const client = newClient({ appName: 'test', namespace, bootstrapPeers, ...config })
  onTestFinished(() => client.disconnect())
  return client
}

/** Returns the text of an API key. */
async function fill(client: NetworkClient, namespace: string): Promise<string> {
  const database = client.database()
  await database.query(
    `CREATE TABLE items (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE, price REAL, photo BLOB);
     CREATE TABLE log (item, at DEFAULT CURRENT_TIMESTAMP);
     CREATE TRIGGER logged AFTER INSERT ON items BEGIN INSERT INTO log (item) VALUES (new.name); END;
     CREATE VIEW cheap AS SELECT name FROM items WHERE price < 2;`,
  )
  for (let i = 0; i < 5; i++)
    await database.query('INSERT INTO items (name, price, photo) VALUES (?, ?, ?)', [
      `${namespace} ${i}`,
      i / 2,
      Buffer.of(0, 255, i),
    ])
  await database.query('DELETE FROM items WHERE id = 5')
  const storage = client.storage()
  await storage.batch(Array.from({ length: 50 }, (_, i) => ({ put: `key/${i}`, value: `${namespace} ${i}` })))
  await storage.put(Buffer.of(0, 254), Buffer.of(255, 0))
  await storage.increment('visits', 41)
  await storage.put('session', 'open', { ttlMs: HOUR_MS })
  const pubsub = client.pubsub()
  await pubsub.keep('news', { count: 100, ageMs: 24 * HOUR_MS })
  for (const text of ['one', 'two', 'three']) await pubsub.publish('news', `${namespace} ${text}`)
  const revoked = await client.keys().issue({ name: 'revoked' })
  await client.keys().revoke(revoked.id)
  return (await client.keys().issue({ name: 'till', rights: ['read', 'write', 'subscribe'] })).text
}

/** Everything that a client sees in its namespace. */
async function seenBy(client: NetworkClient, { isAdmin }: { readonly isAdmin: boolean }): Promise<object> {
  const database = client.database()
  const rows = async (sql: string) => (await database.query(sql)).rows
  const entries = await Array.fromAsync(client.storage().entries(), ({ keyBytes, value, ttlMs }) => [
    ...[Buffer.from(keyBytes).toString('hex'), Buffer.from(value).toString('hex')],
    ttlMs === undefined ? undefined : Math.round(ttlMs / HOUR_MS),
  ])
  const { messages } = await client.pubsub().history('news')
  return {
    schema: await rows(
      "SELECT type, name, sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite%' ORDER BY name",
    ),
    items: await rows('SELECT * FROM items'),
    log: await rows('SELECT * FROM log'),
    entries,
    messages: messages.map(({ data, publishedMs }) => [String(Buffer.from(data)), publishedMs]),
    ...(isAdmin && { keys: (await client.keys().list()).map(({ lastUsedMs: _, ...key }) => key) }),
  }
}

test('all nodes lost - new ones have everything from the backup, for clients, API keys and wallets', {
  timeout: 480_000,
}, async () => {
  const file = join(temporaryDirectory(), 'cluster.tar.gz')
  const wallet = ethereumWallet()
  const keys: string[] = []
  const before: object[] = []
  let walletKey = ''
  let cursor = ''
  {
    await using cluster = await ProcessCluster.start({ flags: ['--require-wallet-grant=local'] })
    const owner = clientOf(cluster, 'wallets')
    walletKey = (await owner.logIn(wallet)).apiKey
    for (const namespace of NAMESPACES) {
      const client = clientOf(cluster, namespace)
      keys.push(await fill(client, namespace))
      before.push(await seenBy(client, { isAdmin: true }))
    }
    const { messages } = await clientOf(cluster, 'shop').pubsub().history('news')
    cursor = messages[0]!.cursor
    expect(await debros(['backup', '--all', file, '--api', cluster.nodes[2]!.url])).toMatchObject({ code: 0 })
  } // all nodes are killed, and their disks are gone

  await using cluster = await ProcessCluster.start()
  // Through a node that does not lead, too.
  const leader = await cluster.leader()
  const other = cluster.nodes.find((node) => node !== leader)!
  expect(await debros(['restore', file, '--api', other.url])).toMatchObject({ code: 0, error: '' })
  await cluster.converged()
  for (const [i, namespace] of NAMESPACES.entries()) {
    const found = await seenBy(clientOf(cluster, namespace), { isAdmin: true })
    expect(found, namespace).toEqual(before[i])
    const till = clientOf(cluster, namespace, { apiKey: keys[i]! })
    expect(await till.keys().whoAmI()).toMatchObject({ kind: 'key', rights: ['read', 'write', 'subscribe'] })
    const { keys: _, ...data } = before[i] as { keys: unknown }
    expect(await seenBy(till, { isAdmin: false }), namespace).toEqual(data)
  }
  const shop = clientOf(cluster, 'shop')
  expect(await shop.storage().increment('visits')).toBe(42)
  const { lastInsertId } = await shop.database().query("INSERT INTO items (name) VALUES ('new')")
  expect(Number(lastInsertId)).toBeGreaterThan(5) // AUTOINCREMENT remembers deleted rows
  const owner = clientOf(cluster, 'wallets', { apiKey: walletKey })
  expect(await owner.keys().whoAmI()).toMatchObject({ kind: 'wallet', name: wallet.address })

  // A subscriber that had only seen the first message gets the others.
  const { messages } = await shop.pubsub().history('news')
  const missed = []
  for await (const event of await shop.pubsub().subscribe('news', { from: cursor })) {
    if (event.type === 'live') break
    missed.push(event)
  }
  expect(missed).not.toHaveLength(0)
  expect(missed).toMatchObject(messages.slice(1))
})
