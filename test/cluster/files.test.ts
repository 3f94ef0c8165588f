/** Files of restricted callers: through the library, both kinds of gateway, and local replicas. */
import { hash, randomBytes, randomUUID } from 'node:crypto'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { type NetworkDatabase, sql } from '../../src/client/index.ts'
import { startGateway } from './gateway.ts'
import { sharedCluster } from './shared.ts'

const cluster = await sharedCluster()
let admin: NetworkDatabase
const root = mkdtempSync(join(tmpdir(), 'debros-files-'))
beforeAll(async () => {
  admin = cluster.client().database()
  await admin.transaction([
    'CREATE TABLE tasks (id TEXT PRIMARY KEY, owner TEXT, title TEXT, photo BLOB)',
    'CREATE TABLE secrets (id INTEGER PRIMARY KEY, data)',
    `CREATE TABLE "it's" (team INTEGER, name TEXT, "a ""b" BLOB NOT NULL, PRIMARY KEY (team, name)) WITHOUT ROWID`,
    `INSERT INTO "it's" VALUES (1, 'a/b', 'one'), (1, 'a/b' || char(0), x'')`,
    `INSERT INTO debros_rules VALUES ('it''s', 'read', '1')`,
    ...['read', 'insert', 'update', 'delete'].map(
      (action) => sql`INSERT INTO debros_rules VALUES ('tasks', ${action}, 'owner = caller()')`,
    ),
  ])
})

afterAll(async () => {
  rmSync(root, { recursive: true })
})

const photo = (key) => ({ table: 'tasks', column: 'photo', key })
const odd = (key) => ({ table: "it's", column: 'a "b', key })
const text = async (file) => await (await file)?.blob.text()
const cachedIn = async (local) => (await local.query('SELECT count(*) FROM debros_local_bytes')).values[0][0]

async function newUser() {
  const { text: apiKey, id } = await cluster
    .client()
    .keys()
    .issue({ rights: ['rows'] })
  const client = cluster.client({ apiKey, timeoutMs: 60_000 })
  const directory = mkdtempSync(join(root, 'device-'))
  const tables = [
    { name: 'tasks', columns: ['owner', 'title'] },
    { name: "it's", columns: ['name'] },
  ]
  return {
    ...{ apiKey, id, client, directory },
    async add(content) {
      const key = randomUUID()
      await client
        .database()
        .query(sql`INSERT INTO tasks VALUES (${key}, caller(), '', ${content && Buffer.from(content)})`)
      return key
    },
    async open({ isOnline = true } = {}) {
      await (isOnline ? client.connect() : client.disconnect())
      const local = await client.replica({ tables, directory })
      onTestFinished(() => local.close())
      if (isOnline) await local.synced()
      return local
    },
  }
}

test('files - the library reads them under the rule of their row', { tags: 'ci' }, async () => {
  const [ann, bob] = [await newUser(), await newUser()]
  const database = ann.client.database()
  const key = await ann.add('GIF89a')
  const file = await database.file(photo(key))
  expect(file.blob.type).toBe('image/gif')
  expect(await (await fetch(file.url)).text()).toBe('GIF89a')
  file.revoke()
  await expect(fetch(file.url)).rejects.toThrow()
  expect(await bob.client.database().file(photo(key), { caller: { id: ann.id } })).toBeUndefined()
  expect(await admin.file(photo(key), { caller: { id: bob.id } })).toBeUndefined()
  expect(await database.file(photo(await ann.add(null)))).toBeUndefined()
  expect(await text(database.file(odd({ team: 1, name: 'a/b\0' })))).toBe('')
  await expect(database.file({ table: 'secrets', column: 'data', key: 1 })).rejects.toThrow(/secrets/)
  for (const source of [database, await ann.open()]) {
    await expect(source.file({ ...photo(key), column: 'foto' })).rejects.toThrow(/no such column/)
    await expect(source.file(photo({ typo: 'typo' }))).rejects.toThrow(/no such column/)
    for (const ref of [undefined, photo(undefined), photo({}), photo([1]), odd(1), odd({ team: 1 })])
      await expect(source.file(ref)).rejects.toMatchObject({ code: 'REQUEST_INVALID' })
  }
})

test.each(['in a node', 'standalone'])(
  'files - a gateway checks the rule before anything else: %s',
  async (kind) => {
    const [ann, bob] = [await newUser(), await newUser()]
    const { appName, namespace, bootstrapPeers } = ann.client.config()
    const services =
      kind === 'standalone' ? new CallerServices({ appName, namespace, bootstrapPeers }) : undefined
    onTestFinished(() => services?.close())
    const gateway = await startGateway(() => cluster.nodes[1].node, {}, services)
    const get = (path, headers = {}, method = 'GET') =>
      gateway.ask(method, `/v1/files/${path}`, { headers: { 'x-api-key': ann.apiKey, ...headers } })
    const whole = 'GIF89a6789'
    const path = `tasks/photo?key=${await ann.add(whole)}`
    const etag = `"${hash('sha256', whole)}"`
    const common = { etag, 'cache-control': 'private, no-cache' }
    expect(Object.fromEntries((await get(path, {}, 'HEAD')).headers)).toMatchObject({
      ...common,
      'content-length': '10',
      'content-type': 'image/gif',
    })
    for (const [headers, status, body, range = null] of [
      [{}, 200, whole],
      [{ 'if-none-match': etag }, 304, ''],
      [{ 'if-none-match': `"a", W/${etag}`, range: 'bytes=99-' }, 304, ''],
      [{ 'if-none-match': '*' }, 304, ''],
      [{ 'if-none-match': '"a"' }, 200, whole],
      [{ range: 'bytes=0-0' }, 206, 'G', 'bytes 0-0/10'],
      [{ range: 'bytes=7-99', 'if-range': etag }, 206, '789', 'bytes 7-9/10'],
      [{ range: 'bytes=-2' }, 206, '89', 'bytes 8-9/10'],
      [{ range: 'bytes=7-', 'if-range': `W/${etag}` }, 200, whole],
      [{ range: 'bytes=0-1,4-5' }, 200, whole],
      [{ range: 'bytes=5-2' }, 200, whole],
      [{ range: 'bytes=10-' }, 416, expect.stringContaining('outside'), 'bytes */10'],
      [{ 'if-match': '"a"' }, 412, expect.stringContaining('changed')],
    ]) {
      const found = await get(path, headers)
      expect([found.status, `${found.bytes}`, found.headers.get('content-range')]).toEqual([
        status,
        body,
        range,
      ])
      expect(Object.fromEntries(found.headers)).toMatchObject(common)
      const hidden = await get(path, { ...headers, 'x-api-key': bob.apiKey })
      const missing = await get('tasks/photo?key=none', headers)
      expect([hidden.status, hidden.json, ...hidden.headers.keys()]).toEqual([
        404,
        missing.json,
        ...missing.headers.keys(),
      ])
    }
    const { headers } = await get('tasks/photo?key=none', { 'idempotency-key': 'mine' })
    expect(headers.get('access-control-expose-headers')).toMatch(/^ETag, .+, x-debros-outcome$/)
    expect(`${(await get("it's/a%20%22b?key.team=1&key.name=a%2Fb")).bytes}`).toBe('one')
    for (const wrong of [
      'tasks/photo',
      'tasks/foto?key=1',
      'none/a?key=1',
      'secrets/data?key=1',
      'tasks/%00?key=1',
    ])
      expect((await get(wrong)).status, wrong).toBe(400)
    const page = await get(`tasks/photo?key=${await ann.add('<!doctype html>')}`)
    expect(Object.fromEntries(page.headers)).toMatchObject({
      'content-type': 'application/octet-stream',
      'content-disposition': 'attachment',
      'content-security-policy': "default-src 'none'; sandbox",
      'x-content-type-options': 'nosniff',
    })
  },
)

test('files - a cached file is current online, available offline, and leaves with its row', async () => {
  const ann = await newUser()
  const [a, b, c] = [await ann.add('a'), await ann.add('b'), await ann.add('c')]
  let local = await ann.open()
  expect([await text(local.file(photo(a))), await text(local.file(photo(b)))]).toEqual(['a', 'b'])
  expect(await text(local.file(odd({ name: 'a/b', team: '1' })))).toBe('one')
  expect(await text(local.file(odd({ team: 1, name: 'a/b\0' })))).toBe('')
  await admin.query(sql`UPDATE tasks SET photo = 'A' WHERE id = ${a}`)
  expect(await text(local.file(photo(a)))).toBe('A')
  await local.close()

  local = await ann.open({ isOnline: false })
  expect(await text(local.file({ table: 'TASKS', column: 'Photo', key: a }))).toBe('A')
  expect(await text(local.file(odd({ team: 1, name: 'a/b' })))).toBe('one')
  expect(await text(local.file({ ...photo(c), column: 'owner' }))).toBe(ann.id)
  await expect(local.file(photo(c))).rejects.toMatchObject({ code: 'REPLICA_OFFLINE', retryable: true })
  await local.close()

  local = await ann.open()
  expect(await cachedIn(local)).toBe(4)
  await admin.query(sql`UPDATE tasks SET owner = 'other' WHERE id = ${a}`)
  await local.synced()
  expect([await local.file(photo(a)), await cachedIn(local)]).toEqual([undefined, 3])
  await local.setTables([{ name: 'tasks', columns: ['owner', 'title'] }])
  await local.synced()
  expect(await cachedIn(local)).toBe(1)
  await local.setTables([
    { name: 'tasks', columns: ['owner', 'title'], where: [{ column: 'id', is: '=', value: c }] },
  ])
  expect(await cachedIn(local)).toBe(0)
  await local.remove()
  expect(readdirSync(ann.directory, { recursive: true }).join()).not.toContain('pages')
})

test('files - offline writes show immediately and after a restart, and only confirmed ones are cached', {
  tags: 'ci',
}, async () => {
  const ann = await newUser()
  const keys = [await ann.add('a'), await ann.add('b'), await ann.add('c'), 'new']
  let local = await ann.open()
  const shown = () => Promise.all(keys.map((key) => text(local.file(photo(key)))))
  const reopen = async (isOnline) => {
    await local.close()
    local = await ann.open({ isOnline })
  }
  expect(await shown()).toEqual(['a', 'b', 'c', undefined])
  await reopen(false)
  await local.write(sql`UPDATE tasks SET title = 'kept' WHERE id = ${keys[0]}`)
  await local.write(sql`UPDATE tasks SET photo = NULL WHERE id = ${keys[1]}`)
  await local.write(sql`UPDATE tasks SET photo = 'denied', owner = 'other' WHERE id = ${keys[2]}`)
  await local.write(sql`INSERT INTO tasks VALUES ('new', caller(), '', ${Buffer.from('d')})`)
  expect(await shown()).toEqual(['a', undefined, 'denied', 'd'])
  await reopen(false)
  expect(await shown()).toEqual(['a', undefined, 'denied', 'd'])
  await reopen(true)
  expect(await local.refused()).toHaveLength(1)
  await reopen(false)
  expect(await shown()).toEqual(['a', undefined, 'c', 'd'])
})

test('files - cached ones need no token, and are closed to another caller', async () => {
  const [ann, bob] = [await newUser(), await newUser()]
  const [seen, unseen] = [await ann.add('a'), await ann.add('b')]
  const options = { tables: [{ name: 'tasks', columns: ['title'] }], owner: 'ann', directory: ann.directory }
  const read = async (client, key) => {
    await using local = await client.replica(options)
    return await text(local.file(photo(key)))
  }
  await read(ann.client, seen)
  const tokenless = cluster.client({ getAccessToken: () => Promise.reject(new Error('no network')) })
  expect(await read(tokenless, seen)).toBe('a')
  await expect(read(tokenless, unseen)).rejects.toMatchObject({ retryable: true })
  await expect(read(bob.client, unseen)).rejects.toMatchObject({ code: 'REPLICA_OWNER_OTHER' })
})

test('files - 10 MB fit the default limits of a restricted caller', { tags: 'release' }, async () => {
  const ann = await newUser()
  const [first, second] = [randomBytes(10 * 2 ** 20), randomBytes(10 * 2 ** 20)]
  const local = await ann.open()
  for (const write of [
    sql`INSERT INTO tasks VALUES ('large', caller(), '', ${first})`,
    sql`UPDATE tasks SET title = 'renamed' WHERE id = 'large'`,
    sql`UPDATE tasks SET photo = ${second} WHERE id = 'large'`,
  ])
    expect.soft(await (await local.write(write)).outcome, write.sql).toEqual({ kind: 'done', counts: [1] })
  const sources = [local, ann.client.database()]
  for (const file of await Promise.all(sources.map((source) => source.file(photo('large'))))) {
    expect(second.equals(await file.blob.bytes())).toBe(true)
    file.revoke()
  }
  expect(await (await local.write("DELETE FROM tasks WHERE id = 'large'")).outcome).toMatchObject({
    kind: 'done',
  })
  expect(await cachedIn(local)).toBe(0)
})
