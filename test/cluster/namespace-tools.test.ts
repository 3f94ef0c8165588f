/** What operators use for namespaces: the shell, `debros namespace`, the client library, status and metrics. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { run } from '../../src/cli/program.ts'
import type { DebrosNode } from '../../src/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { debrosWith, fakeIo } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { PATIENT_CATCH_UP } from './timing.ts'

const SOON = { timeout: 60_000 }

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

test('namespace limit - takes amounts as people type them, and prints them so', async () => {
  const set = await debros(
    'namespace limit shop --storage 1GB --value-size 1.5mib --write-time 1m30s --caller-rate none',
  )
  expect(set.out).toMatch(/^--write-time +1m30s\n--read-time +none\n--value-size +1536KiB\n--storage +1GB$/m)
  const { limits } = JSON.parse((await debros('namespace show shop --json')).out)
  expect(limits).toMatchObject({ storedBytes: 1e9, valueBytes: 1.5 * 2 ** 20, writeTimeMs: 90_000 })
  expect(limits.callerRequestsPerSecond).toBeUndefined()
  for (const wrong of [
    '--storage 1GiG',
    '--storage 0',
    '--write-time 100',
    '--write-time -1s',
    '--rate 1.5',
    '--rate=',
  ])
    expect(await debros(`namespace limit shop ${wrong}`), wrong).toMatchObject({
      code: 2,
      error: expect.stringContaining('such as'),
    })
  // Neither may arrive as null, which removes the limit.
  const namespaces = cluster.client().namespaces()
  for (const storedBytes of [Number.NaN, Number.POSITIVE_INFINITY])
    await expect(namespaces.limit('shop', { storedBytes })).rejects.toMatchObject({ code: 'REQUEST_INVALID' })
  expect((await namespaces.show('shop')).limits).toEqual(limits)
  expect((await debros('namespace show _wallets')).code).toBe(0)
  expect(set.error).toBe('')
  expect((await debros('namespace limit shpo --rate 5')).error).toContain('shpo is empty or does not exist')
})

test('namespace list - adds up the nodes, and shows a key only its own namespace', async () => {
  leader.identity.tenants.usage.add('shop', 'rejections', 3)
  follower.identity.tenants.usage.add('shop', 'rejections', 4)
  expect((await debros('namespace list')).out).toMatch(/^shop +12\.0 KiB .* 7 +-$/m)
  expect((await debros(`status --api ${leader.apiUrl}`)).out).toMatch(/^shop .* 3$/m)
  const metrics = await (await fetch(`${follower.apiUrl}/metrics`)).text()
  expect(metrics).toContain('debros_namespace_rejections_total{namespace="shop"} 4\n')
  const { text: apiKey } = await leader.identity.issue({ rights: ['admin'] }, { namespace: 'copy' })
  const namespaces = cluster.client({ apiKey, namespace: 'copy' }).namespaces()
  expect((await namespaces.list()).map(({ name }) => name)).toEqual(['copy'])
  for (const call of [namespaces.show, namespaces.delete, (name: string) => namespaces.limit(name, {})])
    await expect(call('shop')).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
})

test('namespace delete - needs the name, or --yes', async () => {
  const typing = (name: string) => {
    const input = Object.assign(Readable.from([`${name}\n`]), { isTTY: true })
    const streams = { input, output: new PassThrough(), error: new PassThrough() }
    return run(['namespace', 'delete', 'copy', '--peers', follower.multiaddrs[0]], { ...fakeIo(), streams })
  }
  expect(await debros('namespace delete copy', 'copy\n')).toMatchObject({
    code: 1,
    error: expect.stringContaining('--yes'),
  })
  expect(await typing('y')).toBe(1)
  expect(await column('copy', TABLES)).toEqual(['orders', 'people'])
  expect(await typing('copy')).toBe(0)
  expect((await debros('namespace delete queued --yes')).code).toBe(0)
  expect((await debros('namespace list')).out.match(/^\w+(?= \(deleted\))/gm)).toEqual(['copy', 'queued'])
})

test('a deleted namespace - rejects queued writes and messages, and forgets its usage', async () => {
  await cluster.converged()
  const body = '["CREATE TABLE late (a)"]'
  const queued = await fetch(`${leader.apiUrl}/namespaces/queued/db/execute?queue`, { method: 'POST', body })
  expect(queued.status).toBe(410)
  await expect(
    leader.pubsub.publish('news', new Uint8Array(1), { namespace: 'queued' }),
  ).rejects.toMatchObject({
    code: 'NAMESPACE_DELETED',
  })
  expect((await leader.namespaces.show('queued')).usage.requests).toBe(0)
})

test('namespace erase - needs confirmation, and says that restore points are gone', async () => {
  expect(await debros('namespace erase copy')).toMatchObject({ code: 1, out: '' })
  expect(await debros('namespace erase copy --yes')).toMatchObject({
    code: 0,
    out: expect.stringContaining('dropped the earlier restore points'),
  })
})

test('namespace erase - stops at a name that may be a typo, unless it is said to be empty', async () => {
  await using patient = await startCluster({ nodes: 2, timing: PATIENT_CATCH_UP })
  const { multiaddrs } = patient.nodes[1 - (await patient.leader())].node
  const debros = (line: string) => debrosWith('', line.split(' '), { BOOTSTRAP_PEERS: multiaddrs[0] })
  await debros('storage put --namespace emptied key value')
  await debros('storage delete --namespace emptied key')
  expect(await debros('namespace erase emptied --yes')).toMatchObject({
    code: 1,
    error: expect.stringMatching(/no such namespace: emptied.* --empty/),
  })
  expect(await debros('namespace erase emptied --yes --empty')).toMatchObject({ code: 0 })
})

test('calls of the client library are counted for the console', async () => {
  const before = follower.counters.get('clients', 'calls')
  await debros('storage put color red')
  expect(follower.counters.get('clients', 'calls')).toBe(before + 1)
})

test('status, metrics and the console name the entry that keeps the SQL thread busy', {
  tags: 'ci',
}, async () => {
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
    const { index } = await vi.waitUntil(
      () => leader.activity.applying()?.ranForMs > 100 && leader.activity.applying(),
      SOON,
    )
    const [{ out }, status, metrics, activity, , health] = await Promise.all([
      debros(`status --api ${leader.apiUrl} --timeout 60s`),
      ...['status', 'metrics'].map((path) => ask(path)),
      ...['activity', 'session', 'health'].map((call) => ask(`console/api/${call}`, 'POST')),
      leader.namespaces.list(),
    ])
    const wasBusy = leader.activity.applying()?.index === index
    await write
    if (!wasBusy) continue
    expect(out).toMatch(/^Applying: entry \d+ for \S+: namespace busy, caller mallory$/m)
    expect(JSON.parse(health).features).toMatch(/^Feature level \d+\.$/)
    expect(status).not.toContain('INSERT INTO')
    expect(metrics).toMatch(/^debros_applying_seconds (?!0$)/m)
    expect(JSON.parse(activity).applying).toMatchObject({ namespace: 'busy', caller: 'mallory', sql })
    break
  }
  expect(leader.activity.applying()).toBeUndefined()
})
