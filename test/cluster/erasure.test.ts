/** Writes markers, deletes and erases them, and searches every file of three nodes and of the off-site archive. */
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { beforeAll, expect, test, vi } from 'vitest'
import { asAsync, openLayers } from '../../src/backup/format/index.ts'
import { contentOf, readFrames } from '../../src/backup/pitr/frames.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { debros } from '../unit/cli/fake-io.ts'

let cluster: TestCluster
let directory: string
const node = (position = 0) => cluster.nodes[position]!.node
const bytes = (text: string) => Buffer.from(text)
let markerCount = 0
/** LevelDB's compression hides a marker that shares four characters with another, as random ones sometimes do. */
const marker = () =>
  `m${BigInt(`0x${hash('sha256', String(markerCount++))}`)
    .toString(36)
    .slice(0, 24)}`

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'debros-erasure-'))
  // Captured changes stay in the backlog.
  const endpoint = createServer((_, response) => response.writeHead(503).end()).listen(0, '127.0.0.1')
  await once(endpoint, 'listening')
  cluster = await startCluster({
    directory,
    http: true,
    autoBackup: {
      ...{ directory: join(directory, 'backups'), name: 'db.sqlite', intervalMs: 3_600_000 },
      ...{ compress: false, timestamp: false, vacuum: false, full: true, archive: true },
    },
    changeCapture: {
      ...{ endpoint: `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`, rowIdsOnly: false },
      ...{ batchSizeMax: 10, batchDelayMs: 200, transmitTimeoutMs: 1_000, retriesMax: Infinity },
      ...{ backoffMinMs: 1_000, backoffMaxMs: 1_000 },
    },
    raft: { catchUpMs: 0 },
  })
  return async () => {
    await cluster.close()
    endpoint.close()
    rmSync(directory, { recursive: true, force: true })
  }
})

/** Archives are compressed, and the off-site one is also encrypted. */
async function plain(path: string): Promise<Buffer> {
  const raw = readFileSync(path)
  if (!/\/(log|base)-[^/]*$/.test(path) || path.includes('/raft/')) return raw
  const chunks = path.includes('.age')
    ? (await openLayers(asAsync([raw]), cluster.secret)).chunks
    : asAsync([raw])
  const parts = []
  for await (const frame of readFrames(asAsync([await buffer(chunks)])))
    if (frame.header.kind !== 'about') parts.push(await contentOf(frame))
  return Buffer.concat(parts)
}

/** Such as `n1/pages 0`, for the marker at position 0. */
async function found(markers: readonly string[]): Promise<string[]> {
  const places: string[] = []
  for (const file of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    if (!file.isFile()) continue
    const path = join(file.parentPath, file.name)
    const content = await plain(path)
    for (const [i, one] of markers.entries())
      if (content.includes(one)) places.push(`${relative(directory, path)} ${i}`)
  }
  return places
}

test('erasing - leaves deleted rows, keys and namespaces in no file', { tags: 'ci' }, async () => {
  const namespace = 'app'
  const [row, term, key, value, message, table, live] = Array.from({ length: 7 }, marker) as string[]
  const markers = [row!, term!, key!, value!, message!, table!]
  const run = (...statements: string[]) => node(1).database.execute(statements, { namespace })
  await run('CREATE TABLE notes (text TEXT UNIQUE)', 'CREATE VIRTUAL TABLE words USING fts5(text)')
  await run(
    'CREATE VIRTUAL TABLE older USING fts4(text)',
    'CREATE VIRTUAL TABLE terms USING fts5vocab(words, row)',
  )
  await run(`INSERT INTO older VALUES ('${term}'), ('other')`)
  await using _rows = await node().database.changes({}, { namespace })
  await using _keys = await node().storage.watch(bytes(''), { namespace })
  const named = () =>
    node().database.execute([`INSERT INTO notes VALUES ('${row}') RETURNING text`], {
      namespace,
      requestId: 'once',
    })
  await named()
  await run(`INSERT INTO words VALUES ('${term}'), ('other')`, `INSERT INTO notes VALUES ('${live}')`)
  await node().storage.put(bytes(`z${key}`), bytes(value!), { namespace })
  await node().storage.put(bytes('stays'), bytes('yes'), { namespace })
  await node().storage.compareAndSwap(
    { key: bytes(`z${key}`), expected: { kind: 'absent' }, value: bytes('conflict') },
    { namespace },
  )
  await node().database.execute([`CREATE TABLE t AS SELECT '${table}' AS text`], { namespace: 'gone' })
  await node().pubsub.keep('news', { count: 10 }, { namespace: 'gone' })
  await node().pubsub.publish('news', bytes(message!), { namespace: 'gone' })
  await cluster.converged()
  for (const { node } of cluster.nodes) await node.cluster.snapshot()
  await cluster.stop(2) // LevelDB moves its journal into a table when it starts
  await cluster.restart(2)

  const { raftIndex } = await run(
    `DELETE FROM notes WHERE text = '${row}'`,
    'DELETE FROM words WHERE rowid = 1',
    'DELETE FROM older WHERE rowid = 1',
  )
  await node().storage.delete(bytes(`z${key}`), { namespace })
  await node().namespaces.delete('gone')
  await vi.waitFor(async () => {
    const places = (await found(markers)).join('\n')
    for (const place of [
      /pages 0/,
      /pages 1/,
      /pages 5/,
      /snapshots.* 0/,
      /\/kv\/.*ldb 3/,
      /kv.checkpoint.* 4/,
      /raft.* 2/,
    ])
      expect(places).toMatch(place)
    for (const i of markers.keys())
      for (const top of ['n.*', 'backups']) expect(places).toMatch(new RegExp(`${top}/.*log-.* ${i}`))
  }, 20_000)

  // What a crash during an upload leaves behind.
  const uploaded = (await found([row!])).find((place) => place.startsWith('backups'))!.slice(0, -2)
  copyFileSync(join(directory, uploaded), join(directory, uploaded, '../base-000000000001-crashed.age.part'))

  const onlyBackups = [expect.objectContaining({ reason: expect.stringContaining('scheduled backups') })]
  for (const name of ['gone', namespace]) {
    const { remaining } = await node(1).namespaces.erase(name)
    expect(remaining).toEqual([...onlyBackups, ...onlyBackups].slice(0, remaining.length))
    expect(remaining).not.toEqual([])
  }
  await vi.waitFor(async () =>
    expect(await found([live!])).toContainEqual(expect.stringContaining('backups')),
  )
  // A scan throws if it meets a file that is being written or renamed. The first complete one counts.
  expect(await vi.waitFor(() => found(markers))).toEqual([])

  // The rest is intact, a retry is still not applied again, and recovery works from here on.
  await expect(named()).rejects.toMatchObject({ code: 'REQUEST_ANSWER_LOST' })
  const restore = (index: number) =>
    debros(`restore --at ${index} --namespace app --as old --api ${node().apiUrl}`.split(' '))
  expect(await restore(raftIndex)).toMatchObject({ code: 1 })
  expect(await restore((await run("INSERT INTO words VALUES ('later')")).raftIndex)).toMatchObject({
    code: 0,
  })
  await cluster.kill(0)
  await cluster.restart(0)
  for (const name of [namespace, 'old']) {
    const options = { namespace: name, level: 'linearizable' } as const
    expect((await node().database.query(['SELECT * FROM notes'], options)).results).toMatchObject([
      { values: [[live]] },
    ])
    expect((await node().storage.list(options)).entries).toHaveLength(1)
  }
})

test('erasing - is exempt from the limits of the namespace, through every node', { tags: 'ci' }, async () => {
  const namespace = 'limited'
  const fill =
    'CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 20000) SELECT i, zeroblob(100) FROM n'
  await node().database.execute([fill], { namespace })
  await node().namespaces.limit(namespace, { writeTimeMs: 1, valueBytes: 50, storedBytes: 1_000 })
  await cluster.converged()
  const leader = await cluster.leader()
  for (const position of [leader, (leader + 1) % 3]) {
    const { remaining } = await node(position).namespaces.erase(namespace)
    expect(remaining.filter(({ location }) => !location.includes('backups'))).toEqual([])
  }
})

test('erasing - is for operators, and reports branches and silent members', { tags: 'ci' }, async () => {
  await node().database.execute(['CREATE TABLE t (a)'], { namespace: 'shop' })
  await node().cluster.branch('shop', 'copy')
  await node().cluster.branch('copy', 'copy-of-copy')
  const { text } = await node().identity.issue({ rights: ['admin'] }, { namespace: 'shop' })
  const principal = await node().identity.authenticate({ kind: 'key', text }, '127.0.0.1')
  await expect(node().namespaces.erase('shop', { principal })).rejects.toMatchObject({
    code: 'NOT_AUTHORIZED',
  })
  await node().namespaces.delete('copy')
  const leader = await cluster.leader()
  const silent = (leader + 1) % 3
  await cluster.kill(silent)
  const { remaining } = await node(leader).namespaces.erase('shop')
  expect(remaining.map(({ location }) => location).filter((one) => !one.includes('backups'))).toEqual([
    `member ${cluster.nodes[silent]!.id}`,
    'namespace copy-of-copy',
  ])
})
