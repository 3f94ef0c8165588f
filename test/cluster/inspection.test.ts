/** Dry runs and the log of failed requests. */
import { beforeAll, expect, test } from 'vitest'
import { NODE } from '../../src/api/access/index.ts'
import { toStatements } from '../../src/api/index.ts'
import { checkRules, readClaim } from '../../src/auth/index.ts'
import { MigrationConnection } from '../../src/cli/migrate/connection.ts'
import { FailureLog } from '../../src/services/index.ts'
import { PROBE_COMMENT } from '../../src/sql/portable/index.ts'
import { forServers } from './for-servers.ts'
import { sharedCluster } from './shared.ts'

const cluster = await sharedCluster()
const { namespace } = cluster
const { node } = cluster.nodes[0]
const { inspection } = node.activity
const admin = { namespace, principal: NODE }
const requests = async (options = admin) =>
  (await inspection.requests(options)).requests.filter(({ kind }) => kind !== 'slow')

async function holderOf(rights, appName = namespace) {
  const { text, id } = await node.identity.issue({ rights }, { namespace: appName })
  const principal = await node.identity.authenticate({ kind: 'key', text }, '127.0.0.1')
  return { id, principal, client: cluster.client({ appName, apiKey: text }) }
}

beforeAll(async () => {
  await node.database.query(
    `CREATE TABLE notes (owner, body UNIQUE); INSERT INTO notes VALUES ('ann', 'tulip'), ('bob', 'rose');
    CREATE VIRTUAL TABLE search USING fts5(body);
    CREATE TRIGGER loud BEFORE UPDATE ON notes BEGIN SELECT RAISE(ABORT, 'the rules of ' || old.body); END;
    INSERT INTO debros_rules VALUES ('debros_topics', 'insert', '0');
    INSERT INTO debros_rules SELECT 'notes', value, 'owner = caller()' FROM json_each('["read","insert","delete"]')`,
    [],
    admin,
  )
  await cluster.converged()
})

test('inspection - a dry run applies new rules, and changes nothing', async () => {
  const setup = (allow) => ({ statements: [`UPDATE debros_rules SET allow = '${allow}'`] })
  const trial = { caller: { id: 'ann' }, statements: ['DELETE FROM notes'] }
  expect(await inspection.dryRun([setup('1'), trial], admin)).toMatchObject([{ rowsAffected: 2 }])
  expect(await inspection.dryRun([setup('typo'), trial], admin)).toMatchObject([
    { details: { reason: 'rule-broken' } },
  ])
  await inspection.dryRun([{ statements: ['DELETE FROM notes; COMMIT'] }], admin)
  expect(await inspection.dryRun([trial], admin)).toMatchObject([{ rowsAffected: 1 }])
  expect((await node.database.query('SELECT * FROM notes', [], admin)).rows).toHaveLength(2)
})

test('inspection - a dry run has the same results as the real write', async () => {
  const options = { ...admin, namespace: `${namespace}-dry` }
  await node.database.query(
    `CREATE TABLE notes (id INTEGER PRIMARY KEY, owner, body UNIQUE); INSERT INTO notes VALUES (1, 'bob', 'rose');
    INSERT INTO debros_rules SELECT 'notes', value, 'owner = caller()' FROM json_each('["read","insert","update","delete"]')`,
    [],
    options,
  )
  const caller = { id: 'ann' }
  const summary = ({ kind, rowsAffected, values, message }) => ({ kind, rowsAffected, values, message })
  for (const [sql, fails] of [
    ["INSERT INTO notes VALUES (NULL, 'ann', 'tulip') RETURNING id", false],
    ["INSERT INTO notes VALUES (NULL, 'bob', 'lily')", true],
    ["UPDATE notes SET body = 'rose'", true],
    ["UPDATE notes SET owner = 'bob'", true],
    ['DELETE FROM notes', false],
  ]) {
    await cluster.converged()
    const predicted = await inspection.dryRun([{ caller, statements: [sql] }], options)
    const { results } = await forServers(node).database.request([sql], { ...options, caller })
    expect(results[0].kind === 'error', sql).toBe(fails)
    expect(predicted.map(summary), sql).toEqual(results.map(summary))
  }
  const statements = ['DROP TABLE notes']
  await expect(inspection.dryRun([{ caller, statements }], options)).rejects.toThrow('DROP is not allowed')
  await expect(node.database.request(statements, { ...options, caller })).rejects.toThrow(
    'DROP is not allowed',
  )
})

test("inspection - is only for the namespace's administrators", async () => {
  for (const { principal } of [
    await holderOf(['read', 'write']),
    await holderOf(['admin'], `${namespace}-other`),
  ]) {
    await expect(inspection.requests({ namespace, principal })).rejects.toMatchObject({
      code: 'NOT_AUTHORIZED',
    })
    await expect(inspection.dryRun([], { namespace, principal })).rejects.toMatchObject({
      code: 'NOT_AUTHORIZED',
    })
  }
})

test.each([
  [
    "INSERT INTO notes VALUES (4711, 'tulip') -- tulip",
    'INSERT INTO notes VALUES (?, ?)',
    'UNIQUE constraint failed: notes.body',
  ],
  ['SELECT "body", "tulip", titel FROM notes', 'SELECT "body", ?, titel FROM notes', 'no such column: titel'],
  ["SELECT 1 WHERE 'a' tulip 'b'", 'SELECT ? …', 'syntax error'],
  ['VALUES ("say "tulip now" ok")', 'VALUES ( …', 'syntax error'],
  ['SELECT * FROM notes WHERE owner=tulip x', 'SELECT * FROM notes WHERE owner= …', 'syntax error'],
  ["UPDATE notes SET owner = x'4711'", 'UPDATE notes SET owner = ?', 'a trigger raised an error'],
  ["SELECT * FROM search('tulip:x')", 'SELECT * FROM search(?)', expect.not.stringContaining('tulip')],
  ["SELECT json_extract('1', 'tulip')", 'SELECT json_extract(?, ?)', 'bad JSON path'],
])('request log - leaves out the values of %s', async (text, sql, reason) => {
  await expect(cluster.client().database().query(text)).rejects.toMatchObject({ code: 'SQL_FAILED' })
  expect(await requests()).toContainEqual(expect.objectContaining({ kind: 'failed', sql, reason }))
})

test('request log - has denied statements, keys and offline writes', async () => {
  const { id, client } = await holderOf(['rows'])
  await expect(client.database().query('INSERT INTO notes VALUES (?, 1)', ['tulip'])).rejects.toMatchObject({
    code: 'SQL_FAILED',
  })
  await expect(client.storage().get('tulip')).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
  for (const [i, texts] of [[], ['SELECT 1', "INSERT INTO notes (owner) VALUES ('tulip')"]].entries()) {
    const write = { number: i + 1, timeMs: 0, seed: new Uint8Array(16), statements: toStatements(texts) }
    await client.services().database.writeFromDevice({ device: 'a'.repeat(32), known: 0, writes: [write] })
  }
  const own = (await requests()).filter(({ caller }) => caller === `key:${id}`)
  expect(own).toMatchObject([
    { kind: 'denied', operation: 'offline write', sql: 'INSERT INTO notes (owner) VALUES (?)' },
    { kind: 'denied', operation: 'storage.get', sql: '' },
    { kind: 'denied', reason: 'the rules of notes do not allow this row' },
  ])
  expect(JSON.stringify(own)).not.toContain('tulip')
})

test('request log - shows all statements of a rejected request, and no topic', async () => {
  const { id, client } = await holderOf(['rows'])
  await expect(client.database().transaction(['SELECT 1', "SELECT 'a'b; tulip c''"])).rejects.toMatchObject({
    code: 'SQL_REFUSED',
  })
  await expect(client.pubsub().publish('tulip', new Uint8Array(1))).rejects.toMatchObject({
    code: 'NOT_AUTHORIZED',
  })
  const own = (await requests()).filter(({ caller }) => caller === `key:${id}`)
  expect(own.map(({ sql }) => sql)).toEqual(['', 'SELECT ?;\nSELECT ? …'])
  expect(JSON.stringify(own)).not.toMatch(/tulip/i)
})

test('inspection - a claim in quotes stays a string', () => {
  expect(['a=42', 'a="42"', 'a="x"'].map(readClaim)).toEqual([{ a: 42 }, { a: '42' }, { a: 'x' }])
})

test('request log - is deleted with its namespace', async () => {
  const gone = { ...admin, namespace: `${namespace}-gone` }
  const { client } = await holderOf(['read'], gone.namespace)
  await expect(client.database().query('SELECT typo')).rejects.toMatchObject({ code: 'SQL_FAILED' })
  expect(await requests(gone)).toHaveLength(1)
  await node.namespaces.delete(gone.namespace)
  await cluster.converged()
  expect(await requests(gone)).toEqual([])
})

test('request log - leaves out a badly quoted value that was split at a semicolon', () => {
  const log = new FailureLog('n')
  const statements = ['SELECT 1', "INSERT INTO t VALUES ('I'm here", "bring a tulip along')"]
  log.add({ operation: 'x', options: { namespace }, statements, tookMs: 1 })
  expect(log.of(namespace)[0].sql).toBe('SELECT ?;\nINSERT INTO t VALUES ( …')
})

test('request log - is bounded, counts repeats, and keeps denials through a burst of slow requests', () => {
  const log = new FailureLog('n')
  const add = (namespace, sql, failure?) =>
    log.add({ operation: 'x', options: { namespace }, statements: [sql], tookMs: 1, failure })
  for (const value of [1, 2]) add('a', `SELECT ${value}`, { code: 'NOT_AUTHORIZED', message: 'no' })
  for (let i = 0; i < 100; i++) add('a', `SELECT c${i}${'x'.repeat(5_000)}`)
  expect(log.of('a').slice(49)).toMatchObject([{ kind: 'slow' }, { kind: 'denied', count: 2 }])
  expect(log.of('a')[0].sql.length).toBeLessThan(1_010)
  for (let i = 0; i < 100; i++) add(`guess${i}`, '', { code: 'NOT_AUTHORIZED', message: 'no' })
  expect(log.of('a')).toHaveLength(51)
  for (let i = 0; i < 64; i++) add(`other${i}`, '')
  expect(log.of('a')).toEqual([])
})

test('inspection - the probes of "rules check" and "migrate" are not listed, but an end user cannot hide', async () => {
  const appName = `${namespace}-probes`
  const client = cluster.client({ appName, bootstrapPeers: node.multiaddrs })
  await client.database().query('CREATE TABLE t (a); CREATE TABLE closed (a)')
  const check = () => checkRules(client.services().database, { id: 'ann' })
  await check()
  await client.database().query("INSERT INTO debros_rules VALUES ('t', 'insert', '1')")
  await check()
  await new MigrationConnection(client.services().batches, true).counts(['SELECT * FROM missing'])
  const listed = () => requests({ ...admin, namespace: appName })
  expect(await listed()).toEqual([])
  const { text } = await node.identity.issue({ rights: ['rows'] }, { namespace: appName })
  const user = cluster.client({ appName, apiKey: text, bootstrapPeers: node.multiaddrs })
  for (const options of [{}, { caller: { id: 'bob' } }])
    await expect(
      user.database().query(`${PROBE_COMMENT}SELECT * FROM closed`, [], options),
    ).rejects.toMatchObject({ code: 'SQL_FAILED' })
  expect((await listed()).reduce((sum, { count }) => sum + count, 0)).toBe(2)
})
