/** Writes through I/O workers, and light clients whose connections they have, in real processes. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import { getPriority, tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { ProcessCluster, STEADY_LEADER } from '../processes/cluster.ts'

const USERS = [
  { username: '*', perms: ['status', 'ready', 'join', 'query'] },
  { username: 'writer', password: 'of the writer', perms: ['all'] },
  { username: 'reader', password: 'of the reader', perms: ['query'] },
]
const WRITER = 'writer:of the writer'

let directory: string
let cluster: ProcessCluster

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'debros-io-worker-writes-'))
  const file = join(directory, 'users.json')
  writeFileSync(file, JSON.stringify(USERS), { mode: 0o600 })
  cluster = await ProcessCluster.start({
    flags: [
      '--http-threads',
      '2',
      '--gateway-require-auth=local',
      '--gateway-addr',
      '127.0.0.1:0',
      '--auth-file',
      file,
      '--write-timeout',
      '200ms',
      ...STEADY_LEADER,
    ],
  })
})

afterAll(async () => {
  await cluster?.close()
  rmSync(directory, { recursive: true })
})

/** A connection to an I/O worker, which has seen the writer write. */
async function connect(node) {
  const agent = new http.Agent({ keepAlive: true, maxSockets: 1 })
  onTestFinished(() => agent.destroy())
  const ask = async (statements, { query = '', auth = WRITER, headers = {} } = {}) => {
    const request = http.request(`${node.url}/db/execute${query}`, { method: 'POST', agent, auth, headers })
    const [response] = await once(request.end(JSON.stringify(statements)), 'response')
    const text = Buffer.concat(await response.toArray()).toString()
    return { status: response.statusCode, text, isLast: response.headers.connection === 'close' }
  }
  const create = ['CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, v)']
  await cluster.until(60_000, 'an I/O worker answers', async () => {
    const { status, isLast } = await ask(create)
    return status === 200 && !isLast
  })
  await ask(create)
  return ask
}

const follower = async () => {
  const leader = await cluster.leader()
  return cluster.nodes.find((node) => node.running && node !== leader)
}

describe.each([
  ['the leader', () => cluster.leader()],
  ['a follower', follower],
])('a write through an I/O worker of %s', (_, nodeOf) => {
  test('has the same answer as one that the main thread does', async () => {
    const node = await nodeOf()
    const ask = await connect(node)
    const put = 'INSERT OR REPLACE INTO t VALUES (1, ?) RETURNING v, typeof(v)'
    const endless =
      'INSERT INTO t(v) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n'
    const requests = [
      ...[1, -(2 ** 53), 1.5, 'ü😀', "x'00ff'", [1, 2], true, null].map((value) => [[[put, value]]]),
      [[['INSERT OR REPLACE INTO t VALUES (1, :v) RETURNING *', { v: 'named' }]], '?associative&pretty'],
      [[[put, 1], 'INSERT INTO nowhere VALUES (1)', [put, 2]]],
      [[[put, 3], 'INSERT INTO nowhere VALUES (1)', [put, 4]], '?transaction'],
      [[endless]],
    ]
    for (const [statements, query] of requests) {
      // Only the main thread takes bodies of unknown length.
      const headers = { 'transfer-encoding': 'chunked' }
      expect(await ask(statements, { query })).toEqual(await ask(statements, { query, headers }))
    }
  })

  test('is checked like any other, also after a valid one on its connection', async () => {
    const node = await nodeOf()
    const ask = await connect(node)
    expect((await ask(["ATTACH 'x' AS x"])).text).toContain('nothing of the request was run')
    expect((await ask(['PRAGMA journal_mode = OFF'])).text).toContain('disallowed pragma')
    expect((await ask(['BEGIN', "REPLACE INTO t VALUES (2, 'x')", 'COMMIT'])).text).not.toContain('error')
    expect((await ask({})).status).toBe(400)
    const once = { headers: { 'idempotency-key': randomBytes(8).toString('hex') } }
    const insert = () => ask(['INSERT INTO t(v) VALUES (1) RETURNING id'], once)
    expect(await insert()).toEqual(await insert())
    for (const _ of [1, 2])
      expect((await ask(['DELETE FROM t'], { headers: { origin: 'https://elsewhere.test' } })).status).toBe(
        403,
      )
    for (const auth of ['reader:of the reader', 'writer:wrong', '']) {
      for (const _ of [1, 2]) expect((await ask(['DELETE FROM t'], { auth })).status).toBe(401)
    }
  })
})

test('I/O workers - give way to Raft', async () => {
  const node = await cluster.leader()
  await connect(node)
  const niceness = (name) =>
    readdirSync(`/proc/${node.pid}/task`).flatMap((thread) => {
      const [, own, rest] = /\((.*)\) (.*)/.exec(
        readFileSync(`/proc/${node.pid}/task/${thread}/stat`, 'utf8'),
      )
      return own === name ? [Number(rest.split(' ')[16])] : []
    })
  const own = getPriority(node.pid)
  const lower = Math.min(own + 5, 19)
  await expect.poll(() => niceness('io')).toEqual([lower, lower])
  expect(new Set([own, ...niceness('sql'), ...niceness('libuv-worker')])).toEqual(new Set([getPriority()]))
})

test('the gateway - writes and reads for a user through a follower, whichever thread has the connection', async () => {
  const session = await fetch(`${(await follower()).url}/console/api/session`, {
    method: 'POST',
    headers: { authorization: `Basic ${btoa(WRITER)}` },
  })
  const gatewayUrl = (await session.json()).places.gateway
  const ask = async (path, sql, user = WRITER) => {
    const headers = { authorization: `Basic ${btoa(user)}` }
    const response = await fetch(gatewayUrl + path, {
      method: 'POST',
      headers,
      body: JSON.stringify({ sql }),
    })
    return { status: response.status, ...(await response.json()) }
  }
  await ask('/v1/db/exec', 'CREATE TABLE apps (n)')
  const insert = (user) =>
    Array.from({ length: 20 }, () => ask('/v1/db/exec', 'INSERT INTO apps VALUES (1)', user))
  expect(await Promise.all(insert(WRITER))).toMatchObject(Array(20).fill({ status: 200, rows_affected: 1 }))
  expect(await Promise.all(insert('reader:of the reader'))).toMatchObject(Array(20).fill({ status: 403 }))
  expect((await ask('/v1/db/query', 'SELECT count(*) FROM apps')).rows).toEqual([[20]])
})

test('light clients - write, read and follow topics, whichever thread has their connection', async () => {
  const node = await follower()
  const clients = Array.from({ length: 10 }, () =>
    newClient({
      appName: 'fronts',
      bootstrapPeers: [node.clientAddress],
      credentials: { username: 'writer', password: 'of the writer' },
    }),
  )
  onTestFinished(() => Promise.all(clients.map((client) => client.disconnect())))
  const value = randomBytes(700_000)
  const heard = []
  for (const [i, client] of clients.entries()) {
    await client.storage().put(`key-${i}`, value)
    expect(value.equals(await client.storage().get(`key-${i}`))).toBe(true)
    await client.pubsub().subscribe('all', () => void heard.push(i))
  }
  await clients[0].pubsub().publish('all', 'hello')
  await expect.poll(() => heard.length).toBe(clients.length)
})

test('a write through an I/O worker - is applied once, also if the leader dies meanwhile', async () => {
  const [leader, node] = [await cluster.leader(), await follower()]
  const asking = await Promise.all(Array.from({ length: 8 }, () => connect(node)))
  await asking[0](['CREATE TABLE once (n)'])
  let [next, acknowledged] = [0, 0]
  await Promise.all(
    asking.map(async (ask) => {
      while (next < 800) {
        const n = next++
        if (n === 400) void leader.kill()
        if ((await ask([['INSERT INTO once VALUES (?)', n]])).text.includes('rows_affected')) acknowledged++
      }
    }),
  )
  const { text } = await asking[0]([
    "INSERT INTO once SELECT count(*) || '/' || count(DISTINCT n) FROM once RETURNING n",
  ])
  expect(acknowledged).toBe(800)
  expect(text).toContain('"800/800"')
})
