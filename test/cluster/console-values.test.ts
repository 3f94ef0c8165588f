/** The console tells REAL 1.0 from INTEGER 1, wherever a statement runs. */
import { beforeAll, expect, test } from 'vitest'
import { startCluster } from '../../src/testing/cluster.ts'

const VALUES = '1.0, 1, -0.0, 1e18, 1.5, 9e999'
const ROWS = [
  [{ real: '1.0' }, 1, { real: '-0.0' }, { real: '1000000000000000000.0' }, 1.5, { real: 'Infinity' }],
]
const select = `SELECT ${VALUES}`
const insert = `INSERT INTO t VALUES (1) RETURNING ${VALUES}`
const user = { caller: 'ann' }
let urls: string[]

beforeAll(async () => {
  const cluster = await startCluster({ nodes: 2, http: true })
  urls = cluster.nodes.map(({ node }) => node.apiUrl)
  await cluster.nodes[0].node.database.query(
    `CREATE TABLE t (a); INSERT INTO debros_rules VALUES ('t', 'read', '1'), ('t', 'insert', '1')`,
  )
  return () => cluster.close()
})

async function rowsOf(url, name, body, headers = {}) {
  const response = await fetch(`${url}/console/api/${name}`, {
    method: 'POST',
    headers,
    body: JSON.stringify(body),
  })
  const answer = JSON.parse((await response.text()).split('\n')[0])
  return (answer.results?.at(-1) ?? answer).rows ?? answer
}

test.each<[string, object]>([
  ['sql', { statements: [{ sql: select }], level: 'weak' }],
  ['sql', { statements: [{ sql: select }], level: 'none' }],
  ['sql', { statements: [{ sql: select }], level: 'strong' }],
  ['sql', { statements: [{ sql: insert }] }],
  ['sql', { statements: [{ sql: insert }, { sql: select }], transaction: true }],
  ['dry-run', { statements: [{ sql: select }], user }],
  ['dry-run', { statements: [{ sql: insert }], user }],
  ['transaction', { statements: [select] }],
  ['export', { sql: select }],
  ['export', { sql: select, user }],
])('console values - %s %j keeps whole REALs', async (name, body) => {
  for (const url of urls) expect(await rowsOf(url, name, { ...body, typed: true })).toEqual(ROWS)
})

test('console values - are plain numbers unless asked for', async () => {
  for (const url of urls)
    expect(await rowsOf(url, 'sql', { statements: [{ sql: 'SELECT 1.0' }] })).toEqual([[1]])
})

test('console values - a write is applied once if its retry has no types, as on an older member', async () => {
  const statements = [{ sql: 'INSERT INTO t VALUES (2.0) RETURNING a, rowid' }]
  const headers = { 'idempotency-key': 'once' }
  const first = await rowsOf(urls[0], 'sql', { statements, typed: true }, headers)
  expect(first).toEqual([[{ real: '2.0' }, expect.any(Number)]])
  expect(await rowsOf(urls[1], 'sql', { statements }, headers)).toEqual([[2, first[0][1]]])
})
