/** Runs the SQL and the functions of docs/recipes.md as end users. test/conformance/libsql runs its uploads and social sign-in. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { transformSync } from 'esbuild'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { checkRules } from '../../src/auth/index.ts'
import { MUST_HAVE_CHANGED, newClient } from '../../src/client/index.ts'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { createNode } from '../../src/index.ts'
import { programOf, samplesOf } from '../samples/pages.ts'
import { startSignedProvider } from '../signed-provider.ts'
import { PATIENT_READS } from './timing.ts'

const PAGE = 'docs/recipes.md'
const DENIED = { sqlCode: 'denied' }
// A data: URL cannot import a package.
const program = programOf(PAGE).text.replace(
  "import { MUST_HAVE_CHANGED } from 'debros/client'",
  () => `const MUST_HAVE_CHANGED = ${JSON.stringify(MUST_HAVE_CHANGED)}`,
)
const { code } = transformSync(program, { loader: 'ts' })
const recipes = await import(`data:text/javascript;base64,${Buffer.from(code).toString('base64')}`)
const stack = new AsyncDisposableStack()
const clients = {}
const db = (name: string) => clients[name].database()
const as = async (name: string, sql: string) => (await db(name).query(sql)).values.flat()

beforeAll(async () => {
  const provider = await startSignedProvider()
  stack.defer(() => provider.stop())
  const node = await createNode({
    timing: PATIENT_READS,
    dataDir: new MemoryDataDir(),
    listenAddresses: ['/ip4/127.0.0.1/tcp/0'],
    loginProviders: [{ ...provider.settings('app', 'app'), rights: ['rows'], claims: ['sub'] }],
  })
  stack.use(node)
  for (const name of ['server', 'anna', 'ben', 'eve']) {
    const credential = name === 'server' ? {} : { accessToken: await provider.token(name, 'app', {}) }
    clients[name] = stack.use(newClient({ appName: 'app', bootstrapPeers: node.multiaddrs, ...credential }))
  }
  await as(
    'server',
    "CREATE TABLE auth_user (id TEXT PRIMARY KEY); INSERT INTO auth_user VALUES ('anna'), ('ben'), ('eve')",
  )
  await as('server', 'CREATE TABLE auth_session (userId); CREATE TABLE auth_account (userId)')
  for (const { language, text } of samplesOf(PAGE)) {
    if (text.includes('CREATE TABLE search_keys')) {
      await as('eve', "INSERT INTO teams VALUES ('early', 'Early')")
      await as(
        'eve',
        `INSERT INTO expenses VALUES ('early', 'early', caller(), 'Tiếng Việt किताब', 1, '{"app:eve": 1}')`,
      )
    }
    if (language === 'sql') await as('server', text)
  }
})
afterAll(() => stack.disposeAsync())

/** Anna is its admin, and Ben a member. */
async function newTeam(id: string) {
  await as('anna', `INSERT INTO teams VALUES ('${id}', 'Team')`)
  await recipes.accept(db('ben'), await recipes.invite(db('anna'), id))
}

/** Makes the writes while disconnected, and returns their outcomes. */
async function offline(name: string, write) {
  await using local = await clients[name].replica({
    tables: ['members', 'expenses', 'splits'],
    inMemory: true,
  })
  await clients[name].disconnect()
  const writes = await write(local)
  await clients[name].connect()
  await local.hurry()
  return await Promise.all(writes.map(({ outcome }) => outcome))
}

test('recipes - no rule is broken, scans, or relies on rowids', async () => {
  const checked = await checkRules(clients.server.services().database, { id: 'app:anna' })
  expect(
    checked.flatMap(({ problems, scans = [], rowidUsedBy = [] }) => [problems, scans, rowidUsedBy].flat()),
  ).toEqual([])
})

test('recipes - an admin can step down, and the last one cannot', async () => {
  await newTeam('roles')
  const set = (person, role) =>
    `UPDATE members SET role = '${role}' WHERE team = 'roles' AND person = 'app:${person}'`
  const roles = () => as('server', "SELECT role FROM members WHERE team = 'roles' ORDER BY person")
  await expect(as('ben', set('ben', 'admin'))).rejects.toMatchObject(DENIED)
  await expect(as('eve', "INSERT INTO members VALUES (caller(), 'roles', 'admin')")).rejects.toMatchObject(
    DENIED,
  )
  await expect(as('eve', "REPLACE INTO teams VALUES ('roles', 'Mine')")).rejects.toMatchObject(DENIED)
  await as('ben', set('anna', 'member')).catch(() => {})
  for (const sql of [set('anna', 'member'), "DELETE FROM members WHERE person = 'app:anna'"])
    await expect(as('anna', sql)).rejects.toThrow('needs an admin')
  expect(await roles()).toEqual(['admin', 'member'])
  await as('anna', set('ben', 'admin'))
  const [late] = await offline('ben', async (local) => {
    await as('anna', set('anna', 'member'))
    return [await local.write(set('ben', 'member'))]
  })
  expect([late.message, await roles()]).toEqual([
    expect.stringContaining('needs an admin'),
    ['member', 'admin'],
  ])
  await as('ben', "DELETE FROM teams WHERE id = 'roles'")
  expect(await roles()).toEqual([])
})

test('recipes - an invitation works once, until it expires', async () => {
  await newTeam('links')
  await expect(recipes.invite(db('ben'), 'links')).rejects.toMatchObject(DENIED)
  const [used, old] = [await recipes.invite(db('anna'), 'links'), await recipes.invite(db('anna'), 'links')]
  expect(await as('ben', 'SELECT * FROM invitations')).toEqual([])
  for (const name of ['anna', 'eve']) await recipes.accept(db(name), used)
  await as('eve', "DELETE FROM members WHERE team = 'links' AND person = caller()")
  await expect(recipes.accept(db('eve'), used)).rejects.toThrow('expired')
  await as('server', 'UPDATE invitations SET created = created - 8 * 86400')
  for (const link of [old, '/join']) await expect(recipes.accept(db('eve'), link)).rejects.toThrow('expired')
  expect(await as('anna', "SELECT role FROM members WHERE team = 'links' ORDER BY person")).toEqual([
    'admin',
    'member',
  ])
})

test('recipes - a removed admin cannot return by a link', async () => {
  await newTeam('return')
  await as('anna', "UPDATE members SET role = 'admin' WHERE team = 'return'")
  const link = await recipes.invite(db('ben'), 'return')
  await as('anna', "DELETE FROM members WHERE team = 'return' AND person = 'app:ben'")
  await expect(recipes.accept(db('ben'), link)).rejects.toThrow('expired')
})

test('recipes - splits add up, and only an accepted expense is announced, until that succeeds', async () => {
  await newTeam('sums')
  const outcomes = await offline('ben', async (local) => {
    await as('server', 'ALTER TABLE expenses ADD COLUMN note TEXT')
    return [
      await recipes.addExpense(local, 'sums', 'Tea', { 'app:anna': 300, 'app:ben': 200 }),
      await recipes.addExpense(local, 'sums', 'Cake', { 'app:eve': 1 }),
    ]
  })
  await as('server', 'ALTER TABLE expenses DROP COLUMN note')
  await expect(as('ben', `UPDATE expenses SET shares = '{"app:anna": 500,}'`)).rejects.toThrow('CHECK')
  expect(outcomes).toMatchObject([{ kind: 'done' }, { message: expect.stringContaining('only members') }])
  await expect(as('ben', 'UPDATE expenses SET cents = 1')).rejects.toThrow('add up')
  await expect(as('ben', 'UPDATE splits SET cents = 0')).rejects.toMatchObject(DENIED)
  await as('ben', `UPDATE expenses SET cents = 7, shares = '{"app:anna": 7}'`)
  await as('ben', 'REPLACE INTO expenses SELECT id, team, payer, title, cents, shares FROM expenses')
  expect(await as('anna', 'SELECT person, cents FROM splits')).toEqual(['app:anna', 7])

  await as('server', "DELETE FROM outbox WHERE payload ->> 'cents' = 7")
  const received = []
  await using server = createServer(async (request, response) => {
    received.push([request.headers['idempotency-key'], await text(request)])
    response.writeHead([500, 301][received.length - 1] ?? 200, { location: '/new' }).end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  for (const _ of [1, 2, 3, 4]) {
    await recipes.deliver(db('server'), `http://127.0.0.1:${server.address().port}`)
    await as('server', 'UPDATE outbox SET due = 0')
  }
  expect(received).toEqual([
    received[2],
    received[2],
    [expect.any(String), '{"team":"sums","title":"Tea","cents":500}'],
  ])
})

test('recipes - a guarded write spares newer work, and merges with other changes', async () => {
  await newTeam('guards')
  const ids = ['renamed', 'deleted', 'merged', 'same', 'untouched']
  for (const id of ids)
    await as('anna', `INSERT INTO expenses VALUES ('${id}', 'guards', caller(), 'Old', 1, '{"app:anna": 1}')`)
  const seen = (id: string) => ({ id, title: 'Old', cents: 1 })
  const outcomes = await offline('anna', async (local) => {
    await as('server', "UPDATE expenses SET title = 'Theirs' WHERE id IN ('renamed', 'deleted', 'same')")
    await as('server', `UPDATE expenses SET cents = 2, shares = '{"app:anna": 2}' WHERE id = 'merged'`)
    const writes = [
      await recipes.renameExpense(local, seen('renamed'), 'Mine'),
      await recipes.deleteExpense(local, seen('deleted')),
      await recipes.renameExpense(local, seen('merged'), 'Mine'),
      await recipes.renameExpense(local, seen('same'), 'Theirs'),
      await recipes.deleteExpense(local, seen('untouched')),
    ]
    await expect(recipes.renameExpense(local, seen('merged'), 'Late')).rejects.toMatchObject({
      code: 'WRITE_STALE',
    })
    expect(local.status.waiting).toBe(writes.length)
    return writes
  })
  expect(outcomes.map(({ kind, code }) => code ?? kind).join()).toBe(
    'WRITE_CONFLICT,WRITE_CONFLICT,done,done,done',
  )
  expect(
    await as(
      'server',
      "SELECT concat_ws(' ', id, title, cents) FROM expenses WHERE team = 'guards' ORDER BY id",
    ),
  ).toEqual(['deleted Theirs 1', 'merged Mine 2', 'renamed Theirs 1', 'same Theirs 1'])
  await as('anna', "DELETE FROM teams WHERE id = 'guards'")
})

test("recipes - a removed member's delete is only listed if it is guarded", async () => {
  await newTeam('hidden')
  for (const id of ['silent', 'listed'])
    await as('ben', `INSERT INTO expenses VALUES ('${id}', 'hidden', caller(), 'Old', 1, '{"app:ben": 1}')`)
  const outcomes = await offline('ben', async (local) => {
    await as('anna', "DELETE FROM members WHERE team = 'hidden' AND person = 'app:ben'")
    return [
      await local.write("DELETE FROM expenses WHERE id = 'silent'"),
      await recipes.deleteExpense(local, { id: 'listed', title: 'Old', cents: 1 }),
    ]
  })
  expect(outcomes).toMatchObject([{ kind: 'done', counts: [0] }, { code: 'WRITE_STALE' }])
  await as('anna', "DELETE FROM teams WHERE id = 'hidden'")
})

test("recipes - search ranks and highlights the caller's rows", async () => {
  await newTeam('words')
  const add = (id, title) =>
    as('anna', `INSERT INTO expenses VALUES ('${id}', 'words', caller(), '${title}', 1, '{"app:anna": 1}')`)
  await add('a', 'Train tickets to the coast for <b>everyone')
  await add('b', 'Bus')
  await as('anna', "UPDATE expenses SET title = 'Tickets' WHERE id = 'b'")
  expect(await recipes.search(db('ben'), 'ticket" (')).toEqual([
    { id: 'b', parts: ['', 'Tickets', ''] },
    { id: 'a', parts: ['Train ', 'tickets', ' to the coast for <b>everyone'] },
  ])
  expect(await recipes.search(db('eve'), 'ticket')).toEqual([])
  for (const typed of ['tieng किताब', 'Tiếng किताब'.normalize('NFD')])
    expect(await recipes.search(db('eve'), typed)).toEqual([
      { id: 'early', parts: ['', 'Tiếng', ' Việt ', 'किताब', ''] },
    ])
  await expect(as('ben', "SELECT highlight(words, 0, '', '') FROM expense_search")).rejects.toThrow(
    /highlight\(\).*view/,
  )
  await as('anna', "DELETE FROM teams WHERE id = 'words'")
  expect(await as('server', "SELECT id FROM expense_words WHERE team = 'words'")).toEqual([])
})

test("recipes - a deleted account's token opens nothing", async () => {
  await newTeam('shared')
  await as('anna', "INSERT INTO teams VALUES ('alone', 'Alone')")
  await offline('anna', async (local) => [await recipes.addExpense(local, 'shared', 'Tea', { 'app:ben': 1 })])
  await recipes.deleteAccount(db('server'), 'app', 'anna')
  expect(
    await as(
      'server',
      "SELECT id FROM teams WHERE id = 'alone' UNION SELECT 1 FROM debros_devices WHERE owner = 'app:anna'",
    ),
  ).toEqual([])
  await expect(recipes.accept(db('anna'), await recipes.invite(db('ben'), 'shared'))).rejects.toMatchObject(
    DENIED,
  )
  await expect(as('anna', "INSERT INTO teams VALUES ('new', 'New')")).rejects.toMatchObject(DENIED)
  expect(await as('anna', 'DELETE FROM expenses RETURNING id')).toEqual([])
  expect(await as('ben', "SELECT title FROM expenses WHERE team = 'shared'")).toEqual(['Tea'])
})
