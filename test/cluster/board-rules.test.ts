/** The migrations and login settings of the app that `debros init` writes. */
import { beforeAll, expect, test } from 'vitest'
import { checkAccount, deleteAccount } from '../../examples/board/server/account.ts'
import { readTemplate } from '../../src/cli/init/template.ts'
import { newClient } from '../../src/client/index.ts'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { createNode } from '../../src/index.ts'
import { startSignedProvider } from '../signed-provider.ts'
import { PATIENT_READS } from './timing.ts'

const DENIED = { sqlCode: 'denied' }
let provider: Awaited<ReturnType<typeof startSignedProvider>>
let bootstrapPeers: readonly string[]

async function as(name: string, sql: string, claims = {}) {
  const accessToken = await provider.token(name, 'board', {
    email: `${name}@x`,
    email_verified: true,
    sid: name,
    ...claims,
  })
  await using client = newClient({ appName: 'board', bootstrapPeers, accessToken })
  return (await client.database().query(sql)).values.flat()
}

const task = (id: string, team: string, author: string) =>
  `INTO tasks VALUES ('${id}', '${team}', 'Title', 'todo', '${author}@x', 0, 1, x'01')`

// Anna owns team a, which has a task, and has invited Ben. Eve owns team e.
beforeAll(async () => {
  const template = new Map(readTemplate())
  provider = await startSignedProvider()
  const node = await createNode({
    timing: PATIENT_READS,
    dataDir: new MemoryDataDir(),
    listenAddresses: ['/ip4/127.0.0.1/tcp/0'],
    loginProviders: [
      { ...JSON.parse(template.get('debros.json')!).login, ...provider.settings('board', 'board') },
    ],
  })
  bootstrapPeers = node.multiaddrs
  await using admin = newClient({ appName: 'board', bootstrapPeers })
  for (const [path, text] of template) if (path.endsWith('.sql')) await admin.database().query(text)
  await admin
    .database()
    .query(
      `INSERT INTO auth_user SELECT value, 0, 0, '', value || '@x', 1, NULL FROM json_each('["anna", "ben", "eve"]')`,
    )
  await admin
    .database()
    .query('INSERT INTO auth_session SELECT id, 0, 0, id, id, 0, NULL, NULL FROM auth_user')
  for (const name of ['anna', 'eve']) {
    await as(name, `INSERT INTO teams VALUES ('${name[0]}', 'Team', caller())`)
    await as(name, `INSERT INTO members VALUES ('${name[0]}', claim('email'), caller())`)
    await as(name, `INSERT ${task(name, name[0]!, name)}`)
  }
  await as('anna', "INSERT INTO members VALUES ('a', 'ben@x', NULL)")
  return async () => {
    await node.stop()
    provider.stop()
  }
})

test('board - nobody gets into a team uninvited', async () => {
  for (const sql of [
    "INSERT INTO members VALUES ('a', 'eve@x', NULL)",
    "INSERT INTO members VALUES ('a', 'eve@x', caller())",
    "UPDATE members SET team = 'a'",
    "REPLACE INTO members VALUES ('a', 'ben@x', caller())",
    "REPLACE INTO teams VALUES ('a', 'Mine', caller())",
    "INSERT INTO members VALUES ('e', 'anna@x', 'board:anna')",
  ])
    await expect(as('eve', sql), sql).rejects.toMatchObject(DENIED)
  await as('eve', 'UPDATE members SET person = caller()')
  expect(
    await as('eve', 'SELECT id FROM teams UNION SELECT team FROM members UNION SELECT team FROM tasks'),
  ).toEqual(['e'])
})

test('board - tasks cannot be forged, or written into other teams', async () => {
  for (const sql of [
    `INSERT ${task('new', 'a', 'eve')}`,
    `INSERT ${task('new', 'e', 'anna')}`,
    `REPLACE ${task('anna', 'e', 'eve')}`,
    "UPDATE tasks SET team = 'a'",
    "UPDATE tasks SET author = 'anna@x'",
    'UPDATE tasks SET photo = zeroblob(1000001)',
  ])
    await expect(as('eve', sql), sql).rejects.toMatchObject(DENIED)
})

test("board - oversized and malformed values never reach other people's devices", {
  tags: 'ci',
}, async () => {
  const long = "'a' || char(0) || hex(zeroblob(500000))"
  const good = { id: "'new'", title: "'Title'", status: "'todo'", created: 0, hasPhoto: 0, photo: 'NULL' }
  const insert = (row) =>
    `INSERT INTO tasks (team, author, ${Object.keys(row)}) VALUES ('e', 'eve@x', ${Object.values(row)})`
  const bad = [...Object.keys(good).map((name) => [name, long]), ['created', '1 << 62'], ['title', "x'41'"]]
  for (const sql of [
    `INSERT INTO teams VALUES ('long', ${long}, caller())`,
    `INSERT INTO teams VALUES (${long}, 'Team', caller())`,
    `INSERT INTO members VALUES ('e', ${long}, NULL)`,
    ...bad.flatMap(([name, value]) => [
      insert({ ...good, [name]: value }),
      `UPDATE tasks SET ${name} = ${value}`,
    ]),
  ])
    await expect(as('eve', sql), sql).rejects.toMatchObject(DENIED)
  await as('eve', insert({ ...good, id: `'${crypto.randomUUID()}'`, created: Date.now() }))
  const update = `UPDATE tasks SET status = 'done', title = '${'語'.repeat(200)}' RETURNING status`
  expect(await as('eve', update)).toEqual(['done', 'done'])
})

test('board - an unverified address grants nothing', async () => {
  for (const email_verified of [false, undefined])
    await expect(as('eve', 'SELECT * FROM teams', { email: 'ben@x', email_verified })).rejects.toThrow(
      'email_verified',
    )
})

test.each(['user', 'session', 'account', 'verification', 'jwks'])(
  'board - auth_%s is closed',
  async (name) => {
    for (const sql of [
      `SELECT * FROM auth_${name}`,
      `INSERT INTO auth_${name} (id) VALUES ('x')`,
      `DELETE FROM auth_${name}`,
    ])
      await expect(as('anna', sql), sql).rejects.toMatchObject(DENIED)
  },
)

test('board - a member has access from accepting until being removed', async () => {
  const accept = "UPDATE members SET person = caller() WHERE email = 'ben@x'"
  expect(await as('ben', 'SELECT id FROM teams UNION SELECT id FROM tasks')).toEqual(['a'])
  await as('ben', accept)
  expect(await as('ben', 'SELECT id FROM tasks')).toEqual(['anna'])
  await expect(as('ben', "INSERT INTO members VALUES ('a', 'eve@x', NULL)")).rejects.toMatchObject(DENIED)
  await as('ben', "DELETE FROM members WHERE email = 'anna@x'")
  await as('anna', 'DELETE FROM members')
  expect(await as('anna', 'SELECT email FROM members')).toEqual(['anna@x'])
  await as('ben', accept)
  expect(await as('ben', 'SELECT id FROM tasks')).toEqual([])
})

test("board - a revoked session's token opens nothing, while the user's other sessions work", async () => {
  await expectClosed({ sid: 'revoked' })
})

test('board - a token that names no session opens nothing', async () => {
  for (const sid of [undefined, null, '']) await expectClosed({ sid })
})

async function expectClosed(claims) {
  const everything = 'SELECT id FROM teams UNION SELECT team FROM members UNION SELECT team FROM tasks'
  expect(await as('anna', everything, claims)).toEqual([])
  for (const sql of [
    "INSERT INTO teams VALUES ('new', 'New', caller())",
    "INSERT INTO members VALUES ('a', 'eve@x', NULL)",
    `INSERT ${task('late', 'a', 'anna')}`,
  ])
    await expect(as('anna', sql, claims), sql).rejects.toMatchObject(DENIED)
  for (const sql of ["UPDATE tasks SET title = 'Late'", 'DELETE FROM tasks', 'DELETE FROM teams'])
    await as('anna', sql, claims)
  expect(await as('anna', 'SELECT name, title FROM teams, tasks')).toEqual(['Team', 'Title'])
}

test('board - only the owner renames or deletes a team, which takes its tasks and members along', async () => {
  await as('eve', "INSERT INTO teams VALUES ('brief', 'Brief', caller())")
  await as('eve', "INSERT INTO members VALUES ('brief', 'eve@x', caller()), ('brief', 'ben@x', NULL)")
  await as('ben', "UPDATE members SET person = caller() WHERE team = 'brief'")
  await as('ben', `INSERT ${task('brief', 'brief', 'ben')}`)
  const update = (change: string) => `UPDATE teams SET ${change} WHERE id = 'brief' RETURNING name`
  for (const sql of [update("name = 'Mine'"), update('owner = caller()'), 'DELETE FROM teams RETURNING id'])
    expect(await as('ben', sql), sql).toEqual([])
  for (const change of ["id = 'other'", "owner = 'board:ben'", "name = ''", 'name = hex(zeroblob(200))'])
    await expect(as('eve', update(change)), change).rejects.toMatchObject(DENIED)
  expect(await as('eve', update("name = 'Briefer'"))).toEqual(['Briefer'])
  await as('eve', "DELETE FROM teams WHERE id = 'brief'")
  await using admin = newClient({ appName: 'board', bootstrapPeers })
  const { values } = await admin.database().query('SELECT team FROM members UNION SELECT team FROM tasks')
  expect(values.flat()).toEqual(['a', 'e'])
})

test("board - a deleted account's token opens nothing, and nothing names the account", async () => {
  await as('anna', "INSERT INTO members VALUES ('a', 'ben@x', NULL)")
  await as('ben', "UPDATE members SET person = caller() WHERE email = 'ben@x'")
  await as('anna', "INSERT INTO teams VALUES ('alone', 'Alone', caller())")
  const accessToken = await provider.token('anna', 'board', {
    email: 'anna@x',
    email_verified: true,
    sid: 'anna',
  })
  await using device = newClient({ appName: 'board', bootstrapPeers, accessToken })
  await using replica = await device.replica({ tables: ['teams', 'members', 'tasks'], inMemory: true })
  await (await replica.write("UPDATE tasks SET status = 'done'")).outcome
  await using admin = newClient({ appName: 'board', bootstrapPeers })
  const owners = async () => (await admin.database().query('SELECT owner FROM debros_devices')).values.flat()
  expect(await owners()).toContain('board:anna')

  const account = async () =>
    (await checkAccount(admin.database(), new URL('http://localhost/?caller=board:anna'))).json()
  expect(await account()).toEqual({ isDeleted: false })
  await deleteAccount(admin.database(), { id: 'anna', email: 'anna@x' })
  expect(await account()).toEqual({ isDeleted: true })
  expect(await owners()).not.toContain('board:anna')
  expect(await as('ben', 'SELECT owner FROM teams UNION ALL SELECT author FROM tasks')).toEqual([
    'board:ben',
    'deleted',
  ])
  await as('ben', "INSERT INTO members VALUES ('a', 'anna@x', NULL)")
  await as('anna', 'UPDATE members SET person = caller()')
  await as('anna', 'DELETE FROM members')
  expect(await as('ben', "SELECT person FROM members WHERE email = 'anna@x'")).toEqual([null])
  const everything = 'SELECT id FROM teams UNION SELECT team FROM members UNION SELECT id FROM tasks'
  expect(await as('anna', everything)).toEqual([])
  await expect(as('anna', "INSERT INTO teams VALUES ('new', 'New', caller())")).rejects.toMatchObject(DENIED)
  await expect.poll(async () => (await replica.query(everything)).values, { timeout: 30_000 }).toEqual([])
})
