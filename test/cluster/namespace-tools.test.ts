/** What operators use for namespaces: the shell, `debros namespace`, the client library, status and metrics. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import type { DebrosNode } from '../../src/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

const SOON = { timeout: 30_000 }

let cluster: TestCluster
let leader: DebrosNode
let follower: DebrosNode

beforeAll(async () => {
  cluster = await startCluster({ nodes: 2, http: true })
  const position = await cluster.leader()
  leader = cluster.nodes[position].node
  follower = cluster.nodes[1 - position].node
})

afterAll(() => cluster.close())

const debros = (line: string, input = '') =>
  debrosWith(input, line.split(' '), { BOOTSTRAP_PEERS: follower.multiaddrs[0] })

const shell = (flags: string, lines: string[]) =>
  debros(`shell --api ${follower.apiUrl} ${flags}`.trim(), `${lines.join('\n')}\n`)

const column = async (namespace: string, sql: string) =>
  (await leader.database.query(sql, [], { namespace })).values.flat()

const TABLES = 'SELECT name FROM sqlite_schema ORDER BY name'

test('shell - statements, imports, dumps and restores use the namespace', async () => {
  const [csv, dump, backup] = ['in.csv', 'dump.sql', 'backup.db'].map((name) =>
    join(temporaryDirectory(), name),
  )
  writeFileSync(csv, 'name\nanna\n')
  const { code, out } = await shell('--namespace shop', [
    'CREATE TABLE orders (id);',
    'BEGIN; INSERT INTO orders VALUES (7); COMMIT;',
    `.import ${csv} people`,
    `.dump ${dump}`,
    `.backup ${backup}`,
    '.namespace copy',
    `.restore ${backup}`,
    '.mode csv',
    'SELECT id, name FROM orders, people;',
    '.namespace',
  ])
  expect([code, out]).toEqual([0, expect.stringMatching(/7,anna\r?\ncopy\n$/)])
  expect(readFileSync(dump, 'utf8')).toContain('CREATE TABLE orders')
  expect(await column('shop', TABLES)).toEqual(['orders', 'people'])
  expect(await column('default', TABLES)).toEqual([])
})

test('shell - after a failed switch, nothing runs in the wrong namespace', async () => {
  const { code, out } = await shell('', [
    ...['..', '_system', '""', 'a b'].flatMap((name) => [`.namespace ${name}`, 'CREATE TABLE stray (v);']),
    '.namespace default',
    'BEGIN;',
    'CREATE TABLE stray (v);',
    '.namespace shop',
    'COMMIT;',
    '.boot any.db',
  ])
  expect(code).toBe(1)
  for (const part of ['invalid namespace ".."', 'cannot span namespaces', 'use .restore'])
    expect(out).toContain(part)
  for (const namespace of ['default', 'shop']) expect(await column(namespace, TABLES)).not.toContain('stray')
})

test('HTTP API - the namespace in the path is validated, and queued writes and redirects keep it', async () => {
  const post = (path: string, sql = 'SELECT 1') =>
    fetch(`${follower.apiUrl}/namespaces/${path}`, {
      method: 'POST',
      body: JSON.stringify([sql]),
      redirect: 'manual',
    })
  for (const route of ['query', 'query?stream', 'execute', 'execute?queue', 'request', 'sql', 'load'])
    expect((await post(`_system/db/${route}`)).status, route).toBe(400)
  expect((await fetch(`${follower.apiUrl}/namespaces/_system/db/backup`)).status).toBe(400)
  expect((await post('shop/db/execute?namespace=copy')).status).toBe(400)
  expect((await post('shop/boot')).status).toBe(404)
  expect((await post('shop/db/execute?redirect')).headers.get('location')).toBe(
    `${leader.apiUrl}/namespaces/shop/db/execute?redirect`,
  )
  await post('queued/db/execute?queue&wait', 'CREATE TABLE later (v)')
  expect(await column('queued', TABLES)).toEqual(['later'])
})

test('calls of the client library are counted for the console', async () => {
  const before = follower.counters.get('clients', 'calls')
  await debros('storage put color red')
  expect(follower.counters.get('clients', 'calls')).toBe(before + 1)
})

test('status, metrics and the console name the entry that keeps the SQL thread busy', async () => {
  const rule = "INSERT INTO debros_rules (on_table, action, allow) VALUES ('t', 'insert', '1')"
  await leader.database.execute(['CREATE TABLE t (v)', rule], { namespace: 'busy' })
  await leader.namespaces.limit('busy', { callerWriteTimeMs: null })
  const sql = 'INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT max(i) FROM n'
  const ask = async (path: string, method = 'GET') =>
    await (await fetch(`${leader.apiUrl}/${path}`, { method })).text()
  // A write cannot be cancelled. If it ends before the responses are there, the next one is longer.
  for (let executionTimeoutMs = 2_000; ; executionTimeoutMs *= 2) {
    expect(executionTimeoutMs, 'a response waits for the SQL thread').toBeLessThan(20_000)
    const options = { namespace: 'busy', executionTimeoutMs, caller: { id: 'mallory' } }
    const write = leader.database.query(sql, [], options).catch(() => {})
    await vi.waitUntil(() => leader.activity.applying()?.sql === sql, SOON)
    const [{ out }, status, metrics, activity] = await Promise.all([
      debros(`status --api ${leader.apiUrl} --timeout 60s`),
      ...['status', 'metrics'].map((path) => ask(path)),
      ...['activity', 'session', 'health'].map((call) => ask(`console/api/${call}`, 'POST')),
    ])
    const wasBusy = leader.activity.applying()?.sql === sql
    await write
    if (!wasBusy) continue
    expect(out).toMatch(/^Applying: entry \d+ for \S+: namespace busy, caller mallory$/m)
    expect(status).not.toContain('INSERT INTO')
    expect(metrics).toMatch(/^debros_applying_seconds (?!0$)/m)
    expect(JSON.parse(activity).applying).toMatchObject({ namespace: 'busy', caller: 'mallory', sql })
    break
  }
  expect(leader.activity.applying()).toBeUndefined()
})
