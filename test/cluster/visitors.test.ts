/** Public rows, for callers who have not logged in. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { startSignedProvider } from '../signed-provider.ts'
import { startGateway } from './gateway.ts'
import { PATIENT_READS } from './timing.ts'

const namespace = 'blog'
const apiKey = 'anonymous:blog'
let cluster: TestCluster
let provider: Awaited<ReturnType<typeof startSignedProvider>>
const node = (position = 0) => cluster.nodes[position]!.node
const grant = (who: string, rights) => node(1).login.grant(who, rights, { namespace })

beforeAll(async () => {
  provider = await startSignedProvider()
  cluster = await startCluster({
    timing: PATIENT_READS,
    nodes: 2,
    loginProviders: [{ ...provider.settings('acme', namespace), rights: ['rows'] }],
  })
  await node().database.execute(
    [
      'CREATE TABLE posts (id TEXT PRIMARY KEY, owner TEXT, public INTEGER)',
      "INSERT INTO posts VALUES ('news', 'acme:anna', 1), ('draft', 'acme:anna', 0), ('empty', '', 0), ('null', NULL, 0)",
      'CREATE TABLE feedback (author)',
      `INSERT INTO debros_rules (on_table, action, allow) VALUES ('posts', 'read', 'public = 1 OR owner = caller()'),
        ('posts', 'insert', 'caller() IS NOT NULL'), ('feedback', 'insert', '1')`,
    ],
    { namespace },
  )
  return async () => {
    await cluster.close()
    provider.stop()
  }
})

const READ = 'SELECT id, caller() AS who FROM posts ORDER BY id'
const PUBLIC = [{ id: 'news', who: null }]

test('visitors - get nothing without a grant of their own, and no more than rows with one', async () => {
  const { ask } = await startGateway(() => node(1), { requireAuth: true })
  await grant('*', ['rows'])
  const answer = await ask('POST', '/v1/db/query', { headers: { 'X-API-Key': apiKey }, body: { sql: READ } })
  expect([answer.status, answer.json.error]).toEqual([401, expect.stringContaining('not open to visitors')])
  await expect(grant('anonymous', ['read'])).rejects.toMatchObject({ code: 'GRANT_INVALID' })
})

test('visitors - read and write what the rules allow a NULL caller, through every kind of gateway', async () => {
  await grant('anonymous', ['rows'])
  const { bootstrapPeers } = cluster.client().config()
  const services = new CallerServices({ appName: 'gateway', bootstrapPeers })
  onTestFinished(() => services.close())
  const expired = `Bearer ${await provider.token('anna', namespace, { exp: 1 })}`
  for (const { ask } of [
    await startGateway(() => node(0), { requireAuth: true }),
    await startGateway(() => node(1), { threads: 1 }),
    await startGateway(() => node(0), {}, services),
  ]) {
    const query = (sql: string, more = {}) =>
      ask('POST', '/v1/db/query', { headers: { 'X-API-Key': apiKey, ...more }, body: { sql } })
    expect((await query(READ)).json.items).toEqual(PUBLIC)
    expect((await query('INSERT INTO feedback VALUES (caller())')).status).toBe(200)
    expect(await query("INSERT INTO posts VALUES ('spam', NULL, 1)")).toMatchObject({
      status: 400,
      json: { code: 'SQL_ERROR', error: expect.stringContaining('posts') },
    })
    expect((await query(READ, { Authorization: expired })).status).toBe(401)
    expect((await ask('GET', '/v1/storage/get?key=a', { headers: { 'X-API-Key': apiKey } })).status).toBe(403)
  }
  const { results } = await node().database.query(['SELECT author FROM feedback'], { namespace })
  expect(results).toMatchObject([{ values: [[null], [null], [null]] }])
})

test('a client - is no visitor if getAccessToken throws', async () => {
  await grant('anonymous', ['rows'])
  const client = cluster.client({ apiKey, getAccessToken: () => Promise.reject(new Error('unreachable')) })
  await expect(client.database().query(READ)).rejects.toMatchObject({ code: 'AUTH_REQUIRED' })
})

test("a visitor's feed - ends at the login, and the feed that brings the token is the person's", async () => {
  await grant('anonymous', ['rows'])
  let token: string | undefined
  const client = cluster.client({ apiKey, getAccessToken: () => token })
  const ended = Array.fromAsync(await client.database().live(READ)).catch((error) => error)
  token = await provider.token('anna', namespace)
  await using feed = await client.database().live(READ)
  expect(JSON.stringify(await feed.read())).toContain('draft')
  expect(await ended).toMatchObject({ code: 'FEED_CALLER_CHANGED' })
})

test("a person's copy - works offline while the client is a visitor", async () => {
  await grant('anonymous', ['rows'])
  const directory = mkdtempSync(join(tmpdir(), 'visitors-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  const options = { tables: ['posts'], owner: 'anna', directory }
  const anna = await provider.token('anna', namespace)
  let token: string | undefined = anna
  const client = cluster.client({ apiKey, getAccessToken: () => token })
  await (await client.replica(options)).close()
  token = undefined
  await client.logOut()
  await using replica = await client.replica(options)
  const { outcome } = await replica.write("INSERT INTO posts VALUES ('later', 'acme:anna', 0)")
  await expect.poll(() => replica.status.problem?.message).toContain('not logged in')
  token = anna
  await replica.hurry()
  expect(await outcome).toMatchObject({ kind: 'done' })
  await node().database.execute(["DELETE FROM posts WHERE id = 'later'"], { namespace })
})

test('a client - is a visitor before a login and after logOut, until the grant ends', async () => {
  await grant('anonymous', ['rows'])
  let token = ''
  const client = cluster.client({ apiKey, getAccessToken: () => token })
  const read = async () => (await client.database().query(READ)).rows
  expect(await read()).toEqual(PUBLIC)
  token = await provider.token('anna', namespace)
  expect(await read()).toHaveLength(2)
  token = ''
  await client.logOut()
  expect(await read()).toEqual(PUBLIC)

  await using replica = await client.replica({ tables: ['posts'], owner: 'visitor', inMemory: true })
  await node().database.execute(["INSERT INTO posts VALUES ('hidden', NULL, 0), ('more', NULL, 1)"], {
    namespace,
  })
  await expect
    .poll(async () => (await replica.query('SELECT id FROM posts ORDER BY id')).values.flat())
    .toEqual(['more', 'news'])
  const ended = Array.fromAsync(await client.database().changes({ tables: ['posts'] })).catch(
    (error) => error,
  )
  await grant('anonymous', [])
  expect(await ended).toMatchObject({ code: 'NOT_AUTHORIZED' })
})
