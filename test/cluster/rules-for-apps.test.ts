/** What apps and operators get from rules besides rows: expiry, codes of errors, and findings. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { checkRules } from '../../src/auth/index.ts'
import { DebrosError } from '../../src/base/index.ts'
import { newClient } from '../../src/client/index.ts'
import { diagnose } from '../../src/cluster/doctor/index.ts'
import { createNode, type DebrosNode, MemoryDataDir } from '../../src/index.ts'
import { compileSqlite, RULED_QUESTIONS, tablesRead } from '../../src/sql/index.ts'
import { DeviceCopy } from '../property/device-copy.ts'
import { TestEngine } from '../unit/sql/support.ts'
import { PATIENT_READS } from './timing.ts'

let node: DebrosNode
let apiKey: string

beforeAll(async () => {
  node = await createNode({ timing: PATIENT_READS, dataDir: new MemoryDataDir(), gateway: {} })
  apiKey = (await node.identity.issue({ rights: ['rows'] })).text
})

afterAll(() => node?.stop())

const principal = () => node.identity.authenticate({ kind: 'key', text: apiKey }, '127.0.0.1')

async function restricted() {
  const client = newClient({ appName: 'default', apiKey, bootstrapPeers: node.multiaddrs })
  onTestFinished(() => client.disconnect())
  await client.connect()
  return client
}

/** Follows a table in all three ways. Returns how many rows each of them has. */
async function followed(table: string): Promise<() => number[]> {
  const client = await restricted()
  const closing = new AbortController()
  const { signal } = closing
  const counts = [0, 0]
  const tally = async (feed, at: number) => {
    for await (const event of await feed) {
      counts[at] += event.items?.length ?? 0
      for (const { kind } of event.changes ?? []) {
        counts[at] += { add: 1, insert: 1, remove: -1, delete: -1 }[kind] ?? 0
      }
    }
  }
  const copy = new DeviceCopy(compileSqlite())
  let isCopied = false
  const copying = async () => {
    const request = copy.request([{ name: table }], { withFrom: false, withHave: false })
    for await (const event of client.services().copies.follow(request, { signal })) {
      copy.apply(event)
      isCopied ||= event.type === 'live'
    }
  }
  const reading = Promise.allSettled([
    tally(client.database().live(`SELECT id FROM ${table}`, [], { signal }), 0),
    tally(client.database().changes({ tables: [table] }, { state: true, signal }), 1),
    copying(),
  ])
  onTestFinished(async () => {
    closing.abort()
    await reading
  })
  return () => [...counts, isCopied ? copy.texts(table, `SELECT id FROM ${table}`).length : 0]
}

test('rules for apps - expired rows leave live queries, changes and copies without a commit', {
  tags: 'ci',
}, async () => {
  await node.database.transaction([
    'CREATE TABLE offers (id INTEGER PRIMARY KEY, until)',
    'INSERT INTO offers VALUES (1, 9e99), (2, 9e99)',
    "INSERT INTO debros_rules VALUES ('offers', 'read', 'until > unixepoch()')",
  ])
  const counts = await followed('offers')
  await expect.poll(counts).toEqual([2, 2, 2])
  await node.database.query('UPDATE offers SET until = unixepoch() + 3 WHERE id = 1')
  await expect.poll(counts).toEqual([1, 1, 1])
})

test('rules for apps - only read rules that call a time function make feeds poll', () => {
  const database = new TestEngine()
  const rules = { a: 'date = caller()', b: "date < DATE ('now')", c: 'date < CURRENT_DATE' }
  database.request(
    ...Object.keys(rules).map((table) => `CREATE TABLE ${table} (date)`),
    'CREATE VIEW recent AS SELECT * FROM b',
    ...Object.entries(rules).map(
      ([table, allow]) =>
        `INSERT INTO debros_rules VALUES ('${table}', 'read', '${allow.replaceAll("'", "''")}')`,
    ),
    "INSERT INTO debros_rules VALUES ('a', 'insert', 'date > unixepoch()')",
  )
  const answers = database.read(RULED_QUESTIONS)
  const polls = ['a', 'b', 'c', 'recent'].map(
    (name) => tablesRead(`SELECT * FROM ${name}`, answers).usesClock,
  )
  expect(polls).toEqual([false, true, true, true])
})

test.each([
  ["INSERT INTO users VALUES (2, 'other', 1)", 'denied'],
  ['DELETE FROM users', 'denied'],
  ['DROP TABLE users', 'denied'],
  ['INSERT INTO users VALUES (1, caller(), 1)', 'unique'],
  ['INSERT INTO users VALUES (2, caller(), NULL)', 'not-null'],
  ['INSERT INTO users VALUES (2, caller(), -1)', 'check'],
  ["SELECT json_extract('{}', 'restricted callers')", 'other'],
])('rules for apps - %s fails with %s in the client, the node and the gateway', async (sql, sqlCode) => {
  const client = await restricted()
  const [{ id }] = (await client.database().query('SELECT caller() AS id')).rows
  await node.database.transaction([
    'CREATE TABLE IF NOT EXISTS users (id INTEGER PRIMARY KEY, owner, age NOT NULL CHECK (age > 0))',
    `REPLACE INTO users VALUES (1, '${id}', 1)`,
    "REPLACE INTO debros_rules VALUES ('users', 'read', '1'), ('users', 'insert', 'owner = caller()')",
  ])
  const failure = { code: expect.stringMatching(/^SQL_(FAILED|REFUSED)$/), sqlCode }
  await expect(client.database().query(sql)).rejects.toMatchObject(failure)
  await expect(node.database.query(sql, [], { caller: { id } })).rejects.toMatchObject(failure)
  const response = await fetch(`${node.gatewayUrl}/v1/db/query`, {
    method: 'POST',
    headers: { 'x-api-key': apiKey, 'content-type': 'application/json' },
    body: JSON.stringify({ sql }),
  })
  expect([response.status, await response.json()]).toMatchObject([400, { sql_code: sqlCode }])
})

test('rules for apps - foreign keys and broken rules have codes', () => {
  expect(new DebrosError('SQL_FAILED', 'FOREIGN KEY constraint failed').sqlCode).toBe('foreign-key')
  expect(
    new DebrosError('SQL_FAILED', 'the rule for read on notes is wrong: no such column: a').sqlCode,
  ).toBe('rule-broken')
})

test('rules for apps - doctor reports broken rules, and names only the own namespace to a key', async () => {
  const options = { namespace: 'other' }
  const findings = async (asking?) =>
    diagnose(await node.cluster.checkups({ principal: asking })).flatMap(({ kind, problem }) =>
      kind === 'rules' ? problem : [],
    )
  await node.database.transaction(
    [
      'CREATE TABLE notes (team)',
      'CREATE TABLE teams (id)',
      "INSERT INTO debros_rules VALUES ('notes', 'read', '1'), ('notes', 'delete', 'team IN (SELECT id FROM teams)')",
    ],
    options,
  )
  expect(await findings()).toEqual([])
  await node.database.query('DROP TABLE teams', [], options)
  await expect.poll(findings).toEqual([expect.stringContaining('"other" has a broken rule')])
  expect(await findings(await principal())).toEqual([])
  expect(await checkRules(node.database, { id: 'anna' }, options)).toMatchObject([
    {
      table: 'notes',
      may: ['read'],
      problems: [expect.stringContaining('the rule for delete on notes is wrong')],
    },
  ])
})

test('rules for apps - feeds follow rules that use WITH and views, also after renames', async () => {
  const run = (sql: string) => node.database.query(sql)
  await node.database.transaction([
    'CREATE TABLE folders (id INTEGER PRIMARY KEY, parent, shared)',
    'CREATE TABLE files (id INTEGER PRIMARY KEY, folder)',
    'CREATE VIEW roots AS SELECT id FROM folders WHERE shared',
    'INSERT INTO folders VALUES (1, NULL, 1), (2, NULL, 0), (3, 2, 0)',
    'INSERT INTO files VALUES (1, 1), (2, 2), (3, 3)',
    `INSERT INTO debros_rules VALUES ('files', 'read', 'folder IN (WITH RECURSIVE tree(id) AS
      (SELECT id FROM roots UNION SELECT f.id FROM folders f JOIN tree ON f.parent = tree.id) SELECT id FROM tree)')`,
  ])
  const counts = await followed('files')
  await expect.poll(counts).toEqual([1, 1, 1])
  await run('UPDATE folders SET parent = 1 WHERE id = 2')
  await expect.poll(counts).toEqual([3, 3, 3])
  await run('ALTER TABLE folders RENAME TO directories')
  await run('ALTER TABLE directories RENAME COLUMN parent TO up')
  await run('UPDATE directories SET up = NULL WHERE id = 3')
  await expect.poll(counts).toEqual([2, 2, 2])
})

test('rules for apps - a rule that the node evaluates itself follows its renamed column', async () => {
  const run = (sql: string) => node.database.query(sql)
  await node.database.transaction([
    'CREATE TABLE posts (id INTEGER PRIMARY KEY, shown, other)',
    'INSERT INTO posts VALUES (1, 1, 0), (2, 0, 1), (3, 0, 1)',
    "INSERT INTO debros_rules VALUES ('posts', 'read', 'shown = 1')",
  ])
  const feed = await node.database.changes(
    { tables: ['posts'] },
    { principal: await principal(), state: true },
  )
  onTestFinished(() => feed.close())
  await feed.read()
  await node.database.transaction([
    'ALTER TABLE posts RENAME COLUMN shown TO public',
    'ALTER TABLE posts RENAME COLUMN other TO shown',
  ])
  expect(await feed.read()).toMatchObject([{ type: 'reset' }, { items: [{ rowId: 1 }] }, { type: 'live' }])
  await run('INSERT INTO posts VALUES (4, 0, 1), (5, 1, 0)')
  expect(await feed.read()).toMatchObject([{ changes: [{ kind: 'insert', rowId: 5 }] }])
})

test('rules for apps - views with rules can be followed, and are checked', async () => {
  await node.database.transaction([
    'CREATE TABLE votes (id INTEGER PRIMARY KEY, choice)',
    'CREATE VIEW tally AS SELECT choice, count(*) AS n FROM votes GROUP BY choice',
    'CREATE TRIGGER vote INSTEAD OF INSERT ON tally BEGIN INSERT INTO votes (choice) VALUES (new.choice); END',
    'CREATE TRIGGER recount INSTEAD OF UPDATE OF n ON tally BEGIN SELECT 1; END',
    "INSERT INTO votes (choice) VALUES ('a'), ('b'), ('b')",
    `INSERT INTO debros_rules VALUES ('tally', 'read', 'n > 1'), ('tally', 'insert', 'choice > ''a'''),
      ('tally', 'update', 'new.choice = old.choice')`,
  ])
  const live = await node.database.live('SELECT * FROM tally', { principal: await principal() })
  onTestFinished(() => live.close())
  expect((await live.read())[0]).toMatchObject({ items: [{ choice: 'b', n: 2 }] })
  const checked = await checkRules(node.database, { id: 'anna' })
  expect(checked.filter(({ table }) => ['tally', 'votes'].includes(table))).toMatchObject([
    { table: 'tally', rows: 2, sees: 1, may: ['read', 'insert', 'update'], problems: [] },
    { table: 'votes', rows: 3, sees: 0, may: [], problems: [] },
  ])
  await node.database.query("INSERT INTO votes (choice) VALUES ('a')")
  // On a slow machine, the query also reports that it pauses.
  const changes = []
  while (changes.length === 0) {
    const [event] = await live.read()
    changes.push(...event.changes.filter(({ kind }) => kind !== 'throttled'))
  }
  expect(changes).toMatchObject([{ kind: 'add', row: { choice: 'a', n: 2 } }])
  await node.database.query('DROP TABLE votes')
  const broken = (await checkRules(node.database, { id: 'anna' })).find(({ table }) => table === 'tally')
  expect(broken).toMatchObject({ may: [], problems: [expect.stringContaining('votes')] })
  await node.database.query('DROP VIEW tally')
})
