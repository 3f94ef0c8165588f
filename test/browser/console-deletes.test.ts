/** The console says what a delete will change, acts once, and keeps its place. SCREENSHOTS=DIR saves pictures. */
import { writeFileSync } from 'node:fs'
import type { Page } from 'playwright-core'
import { afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../src/testing/free-ports.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessNode } from '../processes/node.ts'
import { waitFor } from '../processes/wait.ts'
import { startChromium } from './chromium.ts'

let node: ProcessNode
let page: Page
const errors = []

beforeAll(async () => {
  const dataDir = await temporaryDirectory('deletes')
  const [http, raft, p2p] = await freePorts(3)
  const [secretFile, secret] = [`${dataDir}/secret`, 'the secret of this test cluster']
  writeFileSync(secretFile, secret, { mode: 0o600 })
  const ports = { http, raft, p2p, ws: 0 }
  node = new ProcessNode({ id: 'node1', dataDir: `${dataDir}/node1`, secretFile, secret, ports })
  node.start()
  const browser = await startChromium()
  await waitFor('the node is ready', () => node.ready(), { servers: [node] })
  page = await browser.newPage()
  page.setDefaultTimeout(Number(process.env.PATIENCE_MS))
  page.on('pageerror', (error) => errors.push(error.message))
  return async () => {
    await browser.close()
    await node.kill()
    await removeDirectory(dataDir)
  }
}, 120_000)

afterEach(() => expect(errors.splice(0)).toEqual([]))

function post(name: string, body: object, key?: string) {
  const headers = { 'content-type': 'application/json', ...(key && { authorization: `Bearer ${key}` }) }
  return fetch(`${node.url}/console/api/${name}`, { method: 'POST', headers, body: JSON.stringify(body) })
}
const call = async (name: string, body: object) => (await post(name, body)).json()
async function sql(sql: string) {
  const answer = await call('sql', { statements: [{ sql }] })
  expect(JSON.stringify(answer)).not.toContain('"error"')
  return answer.results[0].rows
}
const count = async (from: string) => (await sql(`SELECT count(*) FROM ${from}`))[0][0]
const button = (name: string) => page.getByRole('button', { name, exact: true })
const dialog = () => page.getByRole('dialog').last()
const shows = (text: string) => page.getByText(text).first().waitFor()
const isClosed = () => page.getByRole('dialog').first().waitFor({ state: 'detached' })

async function open(path: string) {
  await page.goto('about:blank')
  await page.goto(`${node.url}/console/#/${path}`)
}
async function screenshot(name: string) {
  const { SCREENSHOTS } = process.env
  for (const width of SCREENSHOTS ? [390, 1280] : []) {
    await page.setViewportSize({ width, height: 720 })
    await page.screenshot({ path: `${SCREENSHOTS}/${name}-${width}.png` })
  }
}
/** Ann owns tasks 1 and 2, and is assigned 2 to 5. Task 1 has no assignee. */
async function create({ assignee = 'ON DELETE SET NULL', keys = 'ON', more = '' } = {}) {
  await sql('PRAGMA debros_foreign_keys = OFF')
  await sql(`DROP TABLE IF EXISTS tasks; DROP TABLE IF EXISTS members; DROP TABLE IF EXISTS log;
    CREATE TABLE members (id INTEGER PRIMARY KEY, name); INSERT INTO members VALUES (1, 'Ann'), (2, 'Bob');
    CREATE TABLE tasks (id INTEGER PRIMARY KEY, owner REFERENCES members ON DELETE CASCADE,
      assignee DEFAULT 2 REFERENCES members ${assignee});
    INSERT INTO tasks VALUES (1, 1, NULL), (2, 1, 1), (3, 2, 1), (4, 2, 1), (5, 2, 1); ${more}`)
  await sql(`PRAGMA debros_foreign_keys = ${keys}`)
}
async function askToDelete() {
  await open('tables/members')
  await button('Edit row 1').click()
  await button('Delete').click()
}
const effects = () => expect.poll(() => dialog().getByRole('status').allInnerTexts())
async function confirmDelete() {
  await button('Confirm delete').click()
  await isClosed()
  expect(await count('members')).toBe(1)
}
async function logInAsWriter(name: string) {
  const { text } = await call('key-issue', { name, rights: ['read', 'write'] })
  await open('tables')
  await button('Log in').click()
  await page.getByRole('textbox', { name: 'API key' }).fill(text)
  await button('Log in').click()
  await button('Log out').waitFor()
  onTestFinished(() => page.evaluate('sessionStorage.clear()'))
  return text
}
const CASCADE = 'This also deletes 2 rows from tasks.'
const SET_NULL = 'This sets tasks.assignee to NULL in 3 rows.'

describe('console deletes', { tags: ['ci'] }, () => {
  test('an open row shows the same counts as a selected one', async () => {
    await create()
    await open('tables/members')
    await page.getByLabel('Select row 1', { exact: true }).click()
    await button('Delete selected').click()
    await effects().toEqual([CASCADE, SET_NULL])
    await askToDelete()
    await effects().toEqual([CASCADE, SET_NULL])
    await screenshot('delete')
    expect(await count('tasks')).toBe(5)
    await confirmDelete()
    expect(await count('tasks WHERE assignee IS NULL')).toBe(3)
  })

  test.each([
    [
      'SET DEFAULT',
      { assignee: 'ON DELETE SET DEFAULT' },
      [CASCADE, 'This changes tasks.assignee in 3 rows.'],
    ],
    [
      'a trigger that inserts as many rows as it deletes',
      {
        more: `CREATE TABLE log (what PRIMARY KEY) WITHOUT ROWID; INSERT INTO log VALUES ('a'), ('b');
          CREATE TRIGGER logged AFTER DELETE ON TASKS BEGIN
            DELETE FROM log WHERE what > 9; INSERT INTO Log VALUES (old.id); END`,
      },
      ['This also deletes 2 rows from log.', 'This inserts 2 rows in log.', CASCADE, SET_NULL],
    ],
    [
      'keys that differ only after a NUL',
      {
        more: `CREATE TABLE log (what PRIMARY KEY, member REFERENCES members ON DELETE CASCADE) WITHOUT ROWID;
          INSERT INTO log VALUES ('a' || char(0) || 1, 1), ('a' || char(0) || 2, 1)`,
      },
      ['This also deletes 2 rows from log.', CASCADE, SET_NULL],
    ],
    [
      'an update that replaces a row',
      {
        more: `CREATE TABLE log (place UNIQUE ON CONFLICT REPLACE); INSERT INTO log VALUES (1), (2);
          CREATE TRIGGER logged AFTER DELETE ON members BEGIN UPDATE log SET place = 1 WHERE place = 2; END`,
      },
      [
        'This changes log.place in 1 row.',
        CASCADE,
        SET_NULL,
        expect.stringContaining('may replace other rows'),
      ],
    ],
    [
      'a trigger that writes to a virtual table',
      {
        more: `CREATE VIRTUAL TABLE log USING fts5 (what);
          CREATE TRIGGER logged AFTER DELETE ON members BEGIN INSERT INTO log VALUES (old.name); END`,
      },
      [CASCADE, SET_NULL, expect.stringContaining('may change the virtual table log')],
    ],
    [
      'foreign keys off, beside an earlier orphan',
      { keys: 'OFF', more: 'INSERT INTO tasks VALUES (6, 99, NULL)' },
      [
        '4 rows will lose their parent in tasks (assignee), because foreign keys are off.',
        '2 rows will lose their parent in tasks (owner), because foreign keys are off.',
      ],
    ],
    [
      'a composite key that ignores case',
      {
        keys: 'OFF',
        more: `DROP TABLE tasks; DROP TABLE members; CREATE TABLE members (a TEXT COLLATE NOCASE, b, PRIMARY KEY (a, b)) WITHOUT ROWID;
          CREATE TABLE tasks ("x y", z, FOREIGN KEY ("x y", z) REFERENCES members);
          INSERT INTO members VALUES ('ann', 1), ('ann', 2); INSERT INTO tasks VALUES ('ANN', 1), ('ann', 2), (NULL, 1)`,
      },
      ['1 row will lose its parent in tasks (x y, z), because foreign keys are off.'],
    ],
  ])('counts the real changes with %s', async (_, schema, expected) => {
    await create(schema)
    await askToDelete()
    await effects().toEqual(expected)
    await confirmDelete()
  })

  test.each(['ON DELETE RESTRICT', 'DEFERRABLE INITIALLY DEFERRED'])(
    'counts the rows that block it with %s',
    async (assignee) => {
      await create({ assignee })
      await askToDelete()
      await effects().toEqual(['The delete is blocked by 3 rows in tasks (assignee).'])
      await screenshot('blocked')
      expect(await button('Confirm delete').isDisabled()).toBe(true)
    },
  )

  test('asks again if the rows or the schema have changed since the question', async () => {
    await create()
    await askToDelete()
    await effects().toEqual([CASCADE, SET_NULL])
    // The total stays the same.
    await sql('UPDATE tasks SET owner = 1 WHERE id = 3')
    await button('Confirm delete').click()
    const now = ['This also deletes 3 rows from tasks.', 'This sets tasks.assignee to NULL in 2 rows.']
    await effects().toEqual(now)
    await shows('Nothing was deleted')
    await screenshot('again')
    await sql('CREATE TABLE log (member REFERENCES members ON DELETE CASCADE); INSERT INTO log VALUES (1)')
    await button('Confirm delete').click()
    await effects().toEqual(['This also deletes 1 row from log.', ...now])
    expect(await count('members')).toBe(2)
    await confirmDelete()
  })

  test.each(['', 'WITHOUT ROWID'])('keeps a row with a text key that has changed (%s)', async (kind) => {
    await create({
      more: `DROP TABLE tasks; DROP TABLE members; CREATE TABLE members (id TEXT PRIMARY KEY, name) ${kind};
        INSERT INTO members VALUES ('a', 'Ann'), ('b', 'Bob')`,
    })
    async function isRejectedAfter(name: string) {
      await button('Confirm delete').waitFor()
      await sql(`UPDATE members SET name = '${name}' WHERE id = 'a'`)
      await button('Confirm delete').click()
      await shows('a row was modified or deleted concurrently')
      expect(await count('members')).toBe(2)
    }
    await askToDelete()
    await isRejectedAfter('Anna')
    await open('tables/members')
    await page.getByLabel('Select row 1', { exact: true }).click()
    // An export reads the row again, so it needs only the key.
    await sql("UPDATE members SET name = 'Annie' WHERE id = 'a'")
    await button('Export selected as CSV').click()
    await shows('Exported 1 row')
    await button('Delete selected').click()
    await isRejectedAfter('Anne')
    await askToDelete()
    await confirmDelete()
  })

  test.each([
    ['Select row 1', 'Delete 1 row from members?'],
    ['Select all rows on this page', 'Delete 2 rows from members?'],
  ])('the Delete key asks after a click on "%s"', async (label, question) => {
    await create()
    await open('tables/members')
    await page.getByLabel(label, { exact: true }).click()
    await page.keyboard.press('Delete')
    await shows(question)
  })

  test('does not delete what it could not rehearse', async () => {
    await create()
    onTestFinished(() => page.unrouteAll())
    await page.route('**/api/transaction', (route) => route.fulfill({ status: 429, body: 'too many' }))
    await askToDelete()
    await shows('Cannot tell what else this changes: too many')
    expect(await button('Confirm delete').isDisabled()).toBe(true)
  })

  test('counts with a key that may only read and write', async () => {
    await create()
    const text = await logInAsWriter('writer')
    await askToDelete()
    await effects().toEqual([CASCADE, SET_NULL])
    await confirmDelete()
    expect((await post('dry-run', { statements: [{ sql: 'DELETE FROM tasks' }] }, text)).status).toBe(403)
  })
})

describe('console edits of a parent', { tags: ['ci'] }, () => {
  const cell = (at: number) => page.locator('td[tabindex]').nth(at)
  async function edit(at: number, text: string) {
    await cell(at).press('Enter')
    await cell(at).getByRole('textbox').fill(text)
    await page.keyboard.press('Enter')
  }
  const alert = () => page.getByRole('alert').innerText()
  const members = () => sql('SELECT * FROM members')
  const replaced = (schema: string) => `DROP TABLE tasks; DROP TABLE members; ${schema}`
  const ORPHANS = '4 rows in tasks (assignee) and 2 rows in tasks (owner)'

  test('a cell and an open row keep a key that has children, with foreign keys off', async () => {
    await create({ keys: 'OFF', more: 'INSERT INTO tasks VALUES (6, 99, NULL)' })
    await open('tables/members')
    await edit(0, '7')
    expect(await alert()).toContain(ORPHANS)
    await screenshot('orphans-cell')
    await button('Discard').click()
    await button('Edit row 1').click()
    await dialog().getByLabel('id', { exact: true }).fill('7')
    await dialog().getByLabel('name', { exact: true }).fill('Anna')
    await button('Save').click()
    expect(await alert()).toContain(ORPHANS)
    await screenshot('orphans-row')
    expect(await count("members WHERE id = 1 AND name = 'Ann'")).toBe(1)
    expect(JSON.stringify(await call('requests', {}))).not.toContain('bad JSON path')
    await sql('DELETE FROM tasks WHERE id < 6')
    await button('Save').click()
    await isClosed()
    expect(await count("members WHERE id = 7 AND name = 'Anna'")).toBe(1)
  })

  test.each([
    [
      'a composite key that ignores case',
      `CREATE TABLE members (a TEXT COLLATE NOCASE, b, PRIMARY KEY (a, b)) WITHOUT ROWID;
        CREATE TABLE tasks ("x y", z, FOREIGN KEY ("x y", z) REFERENCES MEMBERS (A, B));
        INSERT INTO members VALUES ('ann', 1), ('ann', 2); INSERT INTO tasks VALUES ('ANN', 1), ('ann', 2)`,
      '1 row in tasks (x y, z)',
    ],
    [
      'a generated column',
      `CREATE TABLE members (a, b AS (upper(a)) UNIQUE); CREATE TABLE tasks (b REFERENCES members (b));
        INSERT INTO members VALUES ('ann'); INSERT INTO tasks VALUES ('ANN')`,
      '1 row in tasks (b)',
    ],
    [
      'its own table',
      'CREATE TABLE members (id INTEGER PRIMARY KEY, boss REFERENCES members); INSERT INTO members VALUES (1, 1), (2, 1)',
      '2 rows in members (boss)',
    ],
    [
      'a trigger that skips the update',
      `CREATE TABLE members (id PRIMARY KEY); CREATE TABLE tasks (owner REFERENCES members);
        INSERT INTO members VALUES (1); INSERT INTO tasks VALUES (1);
        CREATE TRIGGER skip BEFORE UPDATE ON members BEGIN SELECT RAISE(IGNORE); END`,
      'prevented the update',
    ],
  ])('nothing changes with %s', async (_, schema, message) => {
    await create({ keys: 'OFF', more: replaced(schema) })
    const before = await members()
    await open('tables/members')
    await edit(0, '7')
    expect(await alert()).toContain(message)
    expect(await members()).toEqual(before)
  })

  test.each([
    ['another column', { keys: 'OFF' }, 1],
    [
      'a key whose children a trigger moves',
      {
        keys: 'OFF',
        more: `CREATE TRIGGER move AFTER UPDATE ON members BEGIN UPDATE tasks SET owner = new.id WHERE owner = old.id;
          UPDATE tasks SET assignee = new.id WHERE assignee = old.id; END`,
      },
      0,
    ],
    ['a key that cascades', { assignee: 'ON UPDATE CASCADE', more: 'UPDATE tasks SET owner = 2' }, 0],
  ])('%s is saved', async (_, schema, at) => {
    await create(schema)
    await open('tables/members')
    await edit(at, '7')
    await expect.poll(async () => (await members()).map((row) => String(row[at]))).toContain('7')
  })

  test('a key that may only read and write gets the same check', async () => {
    await create({ keys: 'OFF' })
    await logInAsWriter('editor')
    await open('tables/members')
    await edit(1, 'Anna')
    await expect.poll(() => count("members WHERE name = 'Anna'")).toBe(1)
    await edit(0, '7')
    expect(await alert()).toContain(ORPHANS)
  })

  test('a child table that is newer than the page is noticed', async () => {
    await create({ keys: 'OFF', more: 'DROP TABLE tasks' })
    await open('tables/members')
    await shows('Ann')
    await sql('CREATE TABLE tasks (owner REFERENCES members); INSERT INTO tasks VALUES (1)')
    await edit(0, '7')
    expect(await alert()).toContain('foreign keys have changed')
    await button('Refresh').click()
    await page.getByRole('alert').waitFor({ state: 'detached' })
    await edit(0, '7')
    expect(await alert()).toContain('1 row in tasks (owner)')
  })
})

describe('console double clicks', { tags: ['ci'] }, () => {
  /** The second click comes once the first has had its effect, and lands on the button `second`. */
  async function doubleClick(first: string, between: () => Promise<unknown>, second: string) {
    await button(first).last().click()
    await between()
    await button(second).hover()
    await page.mouse.down({ clickCount: 2 })
    await page.mouse.up({ clickCount: 2 })
  }
  const isAsking = (label: string) => button(label).and(page.locator(':enabled')).waitFor()

  test.each([
    ['Delete', 'a row', 'Confirm delete', 'tables/members', 'Edit row 1'],
    ['Delete', 'a key', 'Confirm delete', 'keys', 'cart'],
    ['Revoke', 'an API key', 'Confirm revoke', 'access', undefined],
  ])('%s of %s still asks', async (name, _, label, path, opener) => {
    await create()
    await call('key-put', { key: btoa('cart'), value: '' })
    await call('key-issue', { name: 'the key of the shop in the old warehouse', rights: ['read'] })
    await open(path)
    if (opener) await button(opener).click()
    await doubleClick(name, () => isAsking(label), label)
    await screenshot(`asks-${path.split('/')[0]}`)
    // Cancel is gone as soon as the action begins.
    await button('Cancel').click()
    await button(name).last().click()
    await button(label).click()
    await isClosed()
  })

  test('Run inserts once, also with a held Enter', async () => {
    await create()
    await open('sql')
    const editor = page.getByRole('textbox', { name: 'SQL', exact: true })
    await editor.fill("INSERT INTO members (name) VALUES ('Cy')")
    await doubleClick('Run', () => shows('1 row changed'), 'Run')
    await editor.fill("INSERT INTO members (name) VALUES ('Di'), ('Ed')")
    await button('Run').focus()
    await page.keyboard.down('Enter')
    await shows('2 rows changed')
    await page.keyboard.down('Enter')
    await page.keyboard.up('Enter')
    await editor.fill('DELETE FROM members')
    await doubleClick('Run', () => isAsking('Run anyway'), 'Run anyway')
    await screenshot('run')
    await button('Cancel').click()
    expect(await count('members')).toBe(5)
  })
})

describe('console browsing', { tags: ['ci'] }, () => {
  async function filter(condition: string) {
    await page.getByLabel('Row filter').fill(condition)
    await button('Filter').click()
  }

  test('a filter cannot write', async () => {
    await create()
    await open('tables/tasks')
    await filter('1); DELETE FROM tasks; SELECT (1')
    await page.getByRole('alert').waitFor()
    await screenshot('filter')
    expect(await count('tasks')).toBe(5)
  })

  test('Back returns to the filter', async () => {
    await create()
    await open('tables/tasks')
    await filter('owner = 1')
    await shows('2 rows')
    for (const away of [button('members'), page.getByRole('link', { name: 'SQL' })]) {
      await away.click()
      await page.getByRole('heading', { name: 'tasks' }).waitFor({ state: 'detached' })
      await page.goBack()
      await expect.poll(() => page.getByLabel('Row filter').inputValue()).toBe('owner = 1')
      await shows('2 rows')
    }
  })

  test.each(['dropped', '100%'])('the address of the missing table %s says so', async (name) => {
    await create()
    await open(`tables/${name}`)
    await shows(`There is no table named ${name}.`)
    await screenshot('missing')
    await button('members').click()
    await shows('Ann')
  })

  test("Close asks before it discards a row's edits", async () => {
    await create()
    await open('tables/members')
    await button('Edit row 1').click()
    const name = page.getByRole('dialog').getByLabel('name', { exact: true })
    await name.fill('Anna')
    await button('Close').click()
    await shows('Discard your changes?')
    await screenshot('discard')
    await page.keyboard.press('Escape')
    await button('Discard').waitFor({ state: 'detached' })
    expect(await name.inputValue()).toBe('Anna')
    await button('Close').click()
    await button('Discard').click()
    await isClosed()
    expect(await count("members WHERE name = 'Ann'")).toBe(1)
  })

  test('an update rule without a read rule is shown as saved', async () => {
    await create()
    await sql(`CREATE TABLE debros_rules (on_table TEXT, action TEXT, allow TEXT);
      INSERT INTO debros_rules VALUES ('tasks', 'update', 'owner = caller()')`)
    onTestFinished(() => sql('DROP TABLE debros_rules'))
    await open('rules')
    await shows('owner = caller()')
    await shows('Saved. It applies once the table has a rule for read.')
    await screenshot('rules')
  })
})
