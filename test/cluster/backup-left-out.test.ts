/** A backup is the SQL database of one namespace. Every way to make one says what else the cluster holds. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { startCluster } from '../../src/testing/index.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

const SOON = { timeout: 60_000 }

test('backups - say what they leave out, once there is something', { tags: 'ci' }, async () => {
  const backups = temporaryDirectory()
  const autoBackup = {
    ...{ directory: backups, name: 'db.sqlite', intervalMs: 100 },
    ...{ compress: false, timestamp: false, vacuum: false },
  }
  await using cluster = await startCluster({ nodes: 1, http: true, autoBackup })
  const { node } = cluster.nodes[0]!
  const url = node.apiUrl!
  const file = join(temporaryDirectory(), 'a.db')
  const header = async (query = '', path = 'db/backup'): Promise<string | null> => {
    const response = await fetch(`${url}/${path}${query}`)
    await response.arrayBuffer()
    return response.headers.get('x-debros-left-out')
  }
  const doctor = ['doctor', '--peers', node.multiaddrs[0]!]
  await node.database.execute(['CREATE TABLE t (v)'])
  expect(await header()).toBeNull()
  expect(await debros(['backup', file, '--api', url])).toMatchObject({ code: 0, error: '' })
  // On a busy machine, the doctor rightly finds a slow node.
  const healthy = (...args: string[]) =>
    vi.waitUntil(async () => {
      const examined = await debros([...doctor, ...args])
      return !/takes \d+ ms/.test(examined.out) && examined
    }, Number(process.env.PATIENCE_MS))
  // Until the first backup, it is unknown whether there is one.
  await expect
    .poll(async () => (await healthy()).out)
    .toMatch(/^Nothing is wrong\.(\n[^\n]*backup of the database[^\n]+)?$/)

  await node.database.execute(['CREATE TABLE orders (v)'], { namespace: 'shop' })
  expect(await header()).toBe('the SQL data of the namespace shop')
  await node.storage.put(Buffer.from('cart'), Buffer.from('milk'), { namespace: 'shop' })
  // The history of followed keys is no topic.
  await (await node.storage.watch(Buffer.from('cart'), { namespace: 'shop' })).close()
  expect(await header()).not.toContain('kept topics')
  await node.pubsub.keep('news', { count: 10 })
  await node.identity.issue()
  const leftOut = [
    ...['the SQL data of the namespace shop', 'the key-value store (debros storage export)'],
    ...['kept topics', 'API keys and the rights of wallets'],
  ].join('; ')
  expect(await header()).toBe(leftOut)
  expect(await header('?fmt=sql&compress')).toBe(leftOut)
  // Whoever asks for one table knows that the others are missing.
  expect(await header('?fmt=sql&tables=t')).toBeNull()

  const said = `not in the backup: ${leftOut}\n"debros backup --all FILE --api ${url}" has everything`
  expect(await debros(['backup', file, '--api', url])).toMatchObject({ code: 0, error: said })
  expect(await debros(['backup', '--sql', file, '--api', url])).toMatchObject({ code: 0, error: said })
  const examined = await healthy()
  expect(examined).toMatchObject({ code: 0, error: '' })
  // Any caller may ask the doctor, so names of namespaces are not shown.
  expect(examined.out).toMatch(
    /^Nothing is wrong\.\n[^\n]*backup of the database [^\n]+\nWithout "--all", backups do not contain: the SQL data of another namespace, the key/,
  )
  expect(JSON.parse((await healthy('--json')).out)).toEqual([])

  const status = async () => {
    const response = await fetch(`${url}/status?key=auto_backups`)
    return JSON.stringify(await response.json())
  }
  await node.database.execute(['CREATE TABLE u (v)'])
  await expect.poll(status, SOON).toContain('kept topics')
  expect(readFileSync(join(backups, 'db.sqlite')).length).toBeGreaterThan(0)
  expect((await debros(['status', '--api', url])).out).toContain(', without the SQL data of')
})

test('backups - another namespace than the served one is refused, not ignored', async () => {
  await using cluster = await startCluster({ nodes: 1, http: true })
  const { node } = cluster.nodes[0]!
  await node.database.execute(['CREATE TABLE t (v)'])
  for (const [path, method, body] of [
    ['db/sql', 'POST', '["SELECT 1"]'],
    ['db/execute', 'POST', '["DROP TABLE t"]'],
  ] as const) {
    const ask = (namespace: string) =>
      fetch(`${node.apiUrl}/${path}?namespace=${namespace}`, { method, body })
    const response = await ask('shop')
    expect([path, response.status, await response.text()]).toEqual([
      ...[path, 400, expect.stringContaining('this request has only the namespace default')],
    ])
    expect((await node.database.query(['SELECT * FROM t'])).results[0]).toMatchObject({ kind: 'rows' })
    if (path === 'db/sql') expect((await ask('default')).status).toBe(200)
  }
  // Backups and loads take the one that they are asked for.
  await fetch(`${node.apiUrl}/db/load?namespace=shop`, { method: 'POST', body: 'CREATE TABLE orders (v);' })
  const { results } = await node.database.query(['SELECT name FROM sqlite_schema'], { namespace: 'shop' })
  expect(results).toMatchObject([{ values: [['orders']] }])
  const dump = await fetch(`${node.apiUrl}/db/backup?namespace=shop&fmt=sql`)
  expect(await dump.text()).toContain('CREATE TABLE orders')
})
