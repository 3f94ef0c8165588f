/** Threads of the HTTP API that look up rows themselves, in real processes. */
import http from 'node:http'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { ProcessCluster, STEADY_LEADER } from '../processes/cluster.ts'
import type { ProcessNode } from '../processes/node.ts'

const BY_KEY = 'SELECT v FROM t WHERE id = ?'
const CONNECTIONS = 12

let cluster: ProcessCluster
let leader: ProcessNode
let follower: ProcessNode

beforeAll(async () => {
  cluster = await ProcessCluster.start({ flags: ['--http-threads', '2', ...STEADY_LEADER] })
  leader = await cluster.leader()
  follower = cluster.nodes.find((node) => node !== leader)!
  await post(leader, '/db/execute', ['CREATE TABLE t (id INTEGER PRIMARY KEY, v)'])
  await post(leader, '/db/execute', ['INSERT INTO t VALUES (1, 0)'])
})

afterAll(() => cluster?.close())

const agents = Array.from({ length: CONNECTIONS }, () => new http.Agent({ keepAlive: true, maxSockets: 1 }))
afterAll(() => {
  for (const agent of agents) agent.destroy()
})
let next = 0

interface Document {
  readonly results: readonly { readonly values?: readonly (readonly unknown[])[]; readonly error?: string }[]
}

/** Takes one connection after the other, which belong to different threads. */
function post(node: ProcessNode, path: string, statements: readonly unknown[]): Promise<Document> {
  return new Promise((resolve, reject) => {
    const headers = { 'content-type': 'application/json' }
    const agent = agents[next++ % CONNECTIONS]!
    const asked = http.request(`${node.url}${path}`, { method: 'POST', agent, headers }, (response) => {
      let text = ''
      response.setEncoding('utf8').on('data', (chunk) => (text += chunk))
      response.on('error', reject).on('end', () => {
        if (response.statusCode === 200) resolve(JSON.parse(text))
        else reject(new Error(`${response.statusCode} ${text}`))
      })
    })
    asked.on('error', reject).end(JSON.stringify(statements))
  })
}

async function lookUp(node: ProcessNode, level: string): Promise<unknown> {
  const { results } = await post(node, `/db/query?level=${level}`, [[BY_KEY, 1]])
  return results[0]?.values?.[0]?.[0]
}

async function lookups(node: ProcessNode): Promise<number> {
  const counts = (await (await fetch(`${node.url}/debug/vars?key=http`)).json()) as {
    http: { lookups?: number }
  }
  return counts.http.lookups ?? 0
}

/** Repeats a read until the threads make it themselves. */
async function untilDirect(node: ProcessNode, level: string): Promise<void> {
  const before = await lookups(node)
  await cluster.until(60_000, 'look-ups in I/O workers', async () => {
    await Promise.all(Array.from({ length: 20 * CONNECTIONS }, () => lookUp(node, level)))
    return (await lookups(node)) > before
  })
}

describe('a look-up in an I/O worker', () => {
  test.each([
    ['none', () => leader],
    ['weak', () => leader],
    ['weak', () => follower],
    ['linearizable', () => leader],
    ['linearizable', () => follower],
  ])('at level %s sees every write that was acknowledged before', async (level, nodeOf) => {
    const node = nodeOf()
    await untilDirect(node, level)
    const before = await lookups(node)
    for (let value = 1; value <= 300; value++) {
      await post(leader, '/db/execute', [['UPDATE t SET v = ? WHERE id = 1', value]])
      const seen = await Promise.all([lookUp(node, level), lookUp(node, level), lookUp(node, level)])
      expect(seen).toEqual([value, value, value])
    }
    expect(await lookups(node)).toBeGreaterThan(before)
  })

  test('follows a new schema', async () => {
    await untilDirect(leader, 'weak')
    await post(leader, '/db/execute', ['ALTER TABLE t RENAME TO old'])
    expect((await post(leader, '/db/query', [[BY_KEY, 1]])).results[0]?.error).toBe('no such table: t')
    await post(leader, '/db/execute', [
      'CREATE TABLE t (v, id INTEGER PRIMARY KEY)',
      "INSERT INTO t VALUES ('new', 1)",
    ])
    for (let i = 0; i < 100; i++) expect(await lookUp(leader, 'weak')).toBe('new')
  })

  test('does not wait for a long SELECT on the same thread', async () => {
    await untilDirect(leader, 'none')
    const endless = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n'
    const busy = agents.slice(0, 3)
    const long = busy.map((_, i) => {
      next = i
      return post(leader, '/db/query', [endless]).then(
        () => 'answered',
        () => 'given up',
      )
    })
    for (let i = 0; i < 5 * CONNECTIONS; i++) {
      next = Math.max(next % CONNECTIONS, busy.length)
      await lookUp(leader, 'none')
    }
    for (const agent of busy) agent.destroy() // their callers leave, which ends the statements
    expect(await Promise.all(long)).toEqual(['given up', 'given up', 'given up'])
  })
})
