/** Interactive transactions as programs and the shell use them. */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { sql } from '../../src/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { Person } from '../unit/cli/shell/person.ts'

let cluster: TestCluster
const embedded = () => cluster.nodes[1].node.database
const stored = async () => (await embedded().query('SELECT v FROM t ORDER BY v')).values.flat()
const insert = (v: number) => sql`INSERT INTO t (v) VALUES (${v})`
const INVALID = { code: 'REQUEST_INVALID', outcome: 'not-applied' }

beforeAll(async () => {
  cluster = await startCluster({ http: true })
  await embedded().query('CREATE TABLE t (v UNIQUE, day DATE)')
}, 120_000)
beforeEach(async () => void (await embedded().query('DELETE FROM t')))
afterAll(() => cluster.close())

describe.each([
  ['an embedded node', embedded],
  ['a client', () => cluster.client().database()],
])('transaction(fn) of %s', (_, open) => {
  let database: ReturnType<typeof open>
  beforeAll(() => {
    database = open()
  })

  test('sees its own writes, hides them until it commits, and returns the value', async () => {
    const rows = await database.transaction(async (tx) => {
      expect(await tx.query(insert(1))).toMatchObject({ rowsAffected: 1, lastInsertId: 1 })
      await Promise.all([2, 3].map((v) => tx.query('INSERT INTO t (v) VALUES (:v)', { v })))
      await expect(tx.query(insert(1))).rejects.toMatchObject({ code: 'SQL_FAILED', sqlCode: 'unique' })
      expect(await stored()).toEqual([])
      return (
        await tx.query("SELECT sum(v) AS sum, 2.0 AS real, x'01' AS blob, ? AS big FROM t", [2n ** 60n])
      ).rows
    })
    expect(rows).toStrictEqual([{ sum: 6, real: 2, blob: Uint8Array.of(1), big: 2n ** 60n }])
    expect(await stored()).toEqual([1, 2, 3])
    expect(await database.transaction(() => 7)).toBe(7)
  })

  test('nested transactions roll back alone, even when started concurrently', async () => {
    await database.transaction(async (tx) => {
      const nested = (v: number) =>
        tx.transaction(async (inner) => {
          await inner.query(insert(v))
          await expect(tx.query('SELECT 1')).rejects.toThrow('use its tx')
          await inner.transaction((innermost) => innermost.query(insert(v + 10)))
          if (v === 2) throw new Error('mine')
        })
      await Promise.allSettled([1, 2, 3].map(nested))
    })
    expect(await stored()).toEqual([1, 3, 11, 13])
  })

  test('errors and mistakes apply nothing', async () => {
    const failing = (work, options?) =>
      expect(database.transaction(async (tx) => (await tx.query(insert(1))) && work(tx), options)).rejects
    await failing(() => Promise.reject(new Error('mine'))).toThrow('mine')
    await failing((tx) => Promise.all([2, 1, 3].map((v) => tx.query(insert(v))))).toThrow('UNIQUE')
    await failing((tx) => void [2, 3].map((v) => tx.query(insert(v)))).toThrow('await them')
    await failing((tx) => tx.query('COMMIT')).toMatchObject(INVALID)
    await failing((tx) => tx.query('/**/ ; ;COMMIT')).toMatchObject(INVALID)
    await failing((tx) => tx.query('SELECT 1; COMMIT')).toMatchObject({ code: 'SQL_FAILED' })
    await failing((tx) => tx.query('SELECT 1', [], { caller: { id: 'ann' } })).toMatchObject(INVALID)
    await failing(() => {}, { caller: { id: 'ann' } }).toMatchObject(INVALID)
    await failing((tx) => tx.transaction(['SELECT 1'])).toMatchObject(INVALID)
    await failing(() => {}, { readOnly: true }).toMatchObject({ code: 'SQL_FAILED' })
    await failing(async (tx) => {
      await tx.query('INSERT OR ROLLBACK INTO t (v) VALUES (1)').catch(() => {})
      await tx.query(insert(2)).catch(() => {})
    }).toMatchObject({ code: 'SQL_FAILED' })
    const never = new Promise(() => {})
    await failing(() => never, { timeoutMs: 100 }).toMatchObject({ outcome: 'not-applied' })
    const stop = new AbortController()
    await failing(() => stop.abort() ?? never, { signal: stop.signal }).toMatchObject({
      code: 'CALL_ABORTED',
    })
    const leaked = await database.transaction((tx) => tx)
    await expect(leaked.query(insert(4))).rejects.toThrow('has ended')
    expect(await stored()).toEqual([])
  })

  test('concurrent increments all count', async () => {
    await database.query(insert(0))
    const increment = async (tx) => {
      const [{ v }] = (await tx.query('SELECT v FROM t')).rows
      await tx.query(sql`UPDATE t SET v = ${v + 1}`)
    }
    await Promise.all(Array.from({ length: 12 }, () => database.transaction(increment)))
    expect(await stored()).toEqual([12])
  })
})

test('a write through the database inside the callback does not deadlock, and causes a rerun', {
  tags: 'ci',
}, async () => {
  let runs = 0
  await embedded().transaction(async (tx) => {
    const [{ n }] = (await tx.query('SELECT count(*) AS n FROM t')).rows
    if (++runs === 1) await embedded().query(insert(5))
    await tx.query(insert(n))
  })
  expect([runs, await stored()]).toEqual([2, [1, 5]])
})

test('the shell shows results as they are typed, and rolls back when it is left', {
  tags: 'ci',
}, async () => {
  const { port } = new URL(cluster.nodes[2].node.apiUrl)
  const user = new Person(Number(port)).start()
  await user.enters('PRAGMA case_sensitive_like = on;')
  await user.enters('BEGIN;')
  await user.sees('(transaction)')
  await user.enters("INSERT INTO t VALUES (x'01', '2024-02-03');")
  await user.sees('1 row affected')
  await user.enters('SELECT * FROM missing; COMMIT;')
  await user.sees('no such table: missing\nthe rest of the line was not run')
  await user.enters('.namespace other')
  await user.sees('enter COMMIT or ROLLBACK first')
  const select = "SELECT *, 'a' LIKE 'A', 9007199254740993 FROM t;"
  const shown = /\| AQ== \| 2024-02-03T00:00:00Z \| 0 +\| 9007199254740993 /
  await user.enters(select)
  expect(await user.sees('(transaction)')).toMatch(shown)
  expect(await stored()).toEqual([])
  await user.enters('COMMIT;')
  await user.sees('ok\n')
  await user.enters(select)
  expect(await user.sees(`${port}>`)).toMatch(shown)
  user.type('BEGIN; DELETE FROM t;\n')
  await user.sees('1 row affected')
  await user.enters('.quit')
  await user.sees('nothing in it was applied')
  await user.code
  expect(await stored()).toHaveLength(1)
})

test("a client reruns the callback at another node if its transaction's node dies", async () => {
  const client = cluster.client()
  const { nodeId } = await client.network().getStatus()
  const position = cluster.nodes.findIndex(({ id }) => id === nodeId)
  let runs = 0
  await client.database().transaction(
    async (tx) => {
      await tx.query(insert(1))
      if (++runs === 1) await cluster.kill(position)
      await tx.query(insert(2))
    },
    { timeoutMs: 60_000 },
  )
  expect([runs, (await client.database().query('SELECT v FROM t')).values]).toEqual([2, [[1], [2]]])
})
