/** Code that uses a node's services also runs with those of a client, and gets the same answers. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { responseOf } from './for-servers.ts'

let cluster: TestCluster
const services = {}

beforeAll(async () => {
  cluster = await startCluster({ nodes: 1 })
  services.node = cluster.nodes[0].node
  services.client = cluster.client().services()
})
afterAll(() => cluster.close())

const bytes = (text) => new TextEncoder().encode(text)

describe.each(['node', 'client'])('storage of a %s', (kind) => {
  const key = (name) => bytes(`${kind}/${name}`)
  const one = bytes('1')

  test('reads and writes', async () => {
    const { storage } = services[kind]
    const { revision } = await storage.put(key('a'), one)
    const entry = { key: key('a'), value: one, revision }
    expect(plain(await storage.get(key('a')))).toEqual(entry)
    expect(await storage.exists(key('b'))).toBe(false)
    const operation = { key: key('a'), expected: { kind: 'absent' }, value: bytes('2') }
    const conflict = await storage.compareAndSwap(operation)
    expect({ ...conflict, actual: plain(conflict.actual) }).toEqual({
      kind: 'conflict',
      operation: 0,
      actual: entry,
    })
    const batch = await storage.batch([
      { kind: 'increment', key: key('a'), by: 4 },
      { kind: 'put', key: key('b'), value: one, ttlMs: 60_000 },
      { kind: 'touch', key: key('a') },
    ])
    expect(batch).toMatchObject({ kind: 'applied', existed: [true, false, true], counts: [5] })
    const page = await storage.list({ prefix: key(''), limit: 1, keysOnly: true })
    expect(page.entries.map(plain)).toEqual([
      { key: key('a'), value: new Uint8Array(), revision: batch.revision },
    ])
    const rest = await storage.list({ prefix: key(''), cursor: page.cursor })
    expect(rest.entries.map((entry) => plain(entry).key)).toEqual([key('b')])
    expect(await storage.delete(key('b'))).toMatchObject({ kind: 'applied', existed: [true] })
  })

  test('follows keys', async () => {
    const { storage } = services[kind]
    await using feed = await storage.watch(key('w/'))
    const { revision } = await storage.put(key('w/1'), one)
    expect((await storage.changed(key('w/1'), undefined)).revision).toBe(revision)
    const changes = []
    for await (const event of feed) {
      if (event.type === 'changes') changes.push(...event.changes.map(plain))
      if (changes.length > 0) break
    }
    expect(changes).toEqual([{ kind: 'put', key: key('w/1'), value: one, revision }])
  })

  test('refuses what it cannot represent, and writes nothing', async () => {
    const { storage } = services[kind]
    const wrong = [
      { kind: 'put', key: 'text', value: one },
      { kind: 'increment', key: one, by: 0.5 },
      { kind: 'rename', key: one },
    ]
    for (const operation of wrong) {
      await expect(
        storage.batch([{ kind: 'put', key: key('x'), value: one }, operation]),
      ).rejects.toMatchObject({
        code: 'REQUEST_INVALID',
      })
    }
    expect(await storage.get(key('x'))).toBeUndefined()
  })
})

describe.each(['node', 'client'])('database of a %s', (kind) => {
  const options = { ownCounts: true, wholeText: true }

  test('returns every column, and errors among the results', async () => {
    const { database } = services[kind]
    const create = [`CREATE TABLE ${kind}s (id INTEGER PRIMARY KEY, data BLOB)`]
    expect(await database.execute(create, options)).toMatchObject({ raftIndex: expect.any(Number) })
    const insert = `INSERT INTO ${kind}s (data) VALUES (?)`
    const mixed = [
      { sql: insert, positional: [bytes('1')], named: {} },
      `SELECT a.id, b.id, b.data FROM ${kind}s a, ${kind}s b`,
      'SELECT nothing',
    ]
    const { results } = await responseOf(database.request(mixed, options))
    expect(results).toMatchObject([
      { kind: 'write', rowsAffected: 1, lastInsertId: 1 },
      { kind: 'rows', columns: ['id', 'id', 'data'], types: ['integer', 'integer', 'blob'] },
      { kind: 'error', message: expect.stringContaining('nothing') },
    ])
    const [[first, second, data]] = results[1].values
    expect([first, second, new Uint8Array(data)]).toEqual([1, 1, bytes('1')])
    // Without `transaction`, what came before the error stays.
    expect((await database.query([`SELECT count(*) FROM ${kind}s`], options)).results[0].values).toEqual([
      [1],
    ])
    expect((await database.query([insert], options)).results).toMatchObject([{ kind: 'error' }])
  })

  test('follows rows and queries', async () => {
    const { database } = services[kind]
    await using rows = await database.changes({ tables: [`${kind}s`] })
    await using query = await database.live(`SELECT count(*) AS n FROM ${kind}s`)
    expect(await query.read()).toMatchObject([{ type: 'state', items: [{ n: 1 }] }, { type: 'live' }])
    expect(await rows.read()).toMatchObject([{ type: 'live' }])
    await database.execute([`DELETE FROM ${kind}s`])
    expect(await rows.read()).toMatchObject([{ type: 'changes', changes: [{ kind: 'delete', rowId: 1 }] }])
    // A slow machine may also report that the query pauses.
    const changes = []
    while (!changes.some(({ kind }) => kind === 'change')) {
      for (const event of await query.read()) changes.push(...event.changes)
    }
    expect(changes).toContainEqual({ kind: 'change', at: 0, row: { n: 0 } })
  })
})

test("a client's own storage takes the operations of a node as well", async () => {
  const storage = cluster.client().storage()
  const operations = [
    { kind: 'put', key: bytes('mixed'), value: bytes('1') } as const,
    { increment: 'mixed', by: 2 },
  ]
  expect(await storage.batch(operations)).toMatchObject({ swapped: true, counts: [3] })
})

/** Nodes may return a `Buffer`. */
function plain({ key, value, ...rest }) {
  return { ...rest, key: new Uint8Array(key), value: new Uint8Array(value) }
}
