/** The row dialog changes the row that it shows, through fields that fit. SCREENSHOTS=DIR saves pictures. */
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import chromium from '@sparticuz/chromium'
import { type Page, chromium as playwright } from 'playwright-core'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { deleteAllOf } from '../../src/console/row-sql.ts'
import { pageOf, readSchema } from '../../src/console/table-sql.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessNode } from '../processes/node.ts'
import { waitFor } from '../processes/wait.ts'

const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
const MARKUP = '<img src=x onerror=alert(1)>'
let node: ProcessNode
let page: Page
let byKeyboard = true
const errors = []

beforeAll(async () => {
  const dataDir = await temporaryDirectory('rows')
  const [http, raft, p2p] = await freePorts(3)
  const [secretFile, secret] = [`${dataDir}/secret`, 'the secret of this test cluster']
  writeFileSync(secretFile, secret, { mode: 0o600 })
  node = new ProcessNode({
    id: 'node1',
    dataDir: `${dataDir}/node1`,
    secretFile,
    secret,
    ports: { http, raft, p2p, ws: 0 },
  })
  node.start()
  await waitFor('the node is ready', () => node.ready(), { servers: [node] })
  const browser = await playwright.launch({ executablePath: await chromium.executablePath() })
  page = await browser.newPage({ timezoneId: 'Asia/Tokyo', locale: 'en-US' })
  page.setDefaultTimeout(Number(process.env.PATIENCE_MS))
  page.on('pageerror', (error) => errors.push(error.message))
  return async () => {
    await browser.close()
    await node.kill()
    await removeDirectory(dataDir)
  }
}, 120_000)

async function call(name: string, body: object) {
  const headers = { 'content-type': 'application/json' }
  return (
    await fetch(`${node.url}/console/api/${name}`, { method: 'POST', headers, body: JSON.stringify(body) })
  ).json()
}
async function sql(sql: string) {
  const answer = await call('sql', { statements: [{ sql }] })
  expect(JSON.stringify(answer)).not.toContain('"error"')
  return answer.results[0].rows
}
const create = (definition: string, values: string) =>
  sql(`DROP TABLE IF EXISTS t; CREATE TABLE t ${definition}; INSERT INTO t VALUES ${values}`)
const dialog = () => page.getByRole('dialog')
const field = (name: string) => dialog().getByLabel(name, { exact: true })
const button = (name: string) => page.getByRole('button', { name, exact: true, disabled: false })
const press = (name: string) => (byKeyboard ? button(name).press('Enter') : button(name).click())
const shows = (text: string) => dialog().getByText(text).first().waitFor()
async function open(action?: string) {
  await page.goto('about:blank')
  await page.goto(`${node.url}/console/#/tables/t`)
  await button('Edit row 1').waitFor()
  if (!action) return
  await button(action).click()
  await page.locator('.row-field :focus').waitFor()
}
async function finish(name = 'Save') {
  await press(name)
  await dialog().waitFor({ state: 'detached' })
}
const firstCell = () => page.locator('td[tabindex]').first()
async function editCell(text: string) {
  await firstCell().press('Enter')
  await firstCell().getByRole('textbox').fill(text)
  await page.keyboard.press('Enter')
}
async function filter(condition: string) {
  await page.getByLabel('Row filter').fill(condition)
  await press('Filter')
}
async function exported() {
  const [download] = await Promise.all([page.waitForEvent('download'), press('Export all as CSV')])
  return readFileSync(await download.path(), 'utf8')
}
async function onNextWrite(handle) {
  onTestFinished(() => page.unrouteAll())
  await page.route('**/api/sql', (route) =>
    route.request().postDataJSON().transaction ? handle(route) : route.continue(),
  )
}
/** Reads the rows as the grid does, and returns a function that deletes them. */
async function selectAll() {
  const table = (await readSchema({ call })).find(({ name }) => name === 't')
  const keyColumns = table.key.length
  const { results } = await call('sql', {
    statements: pageOf(table, '', { direction: 'next' }),
    cutAt: 400,
    keyColumns,
  })
  const rows = results[0].rows.map((row) => ({ key: row.slice(0, keyColumns), cells: row.slice(keyColumns) }))
  return () => call('sql', { statements: deleteAllOf(table, rows), transaction: true })
}

describe('console rows', { tags: ['ci'] }, () => {
  const long = `'a${'😀'.repeat(300)}'`
  test.each([
    ['a composite key', '(a, b, role, PRIMARY KEY (a, b))', "'ann', 1", "'eve', 2"],
    ['a key that ignores case', '(a TEXT COLLATE NOCASE PRIMARY KEY, role)', "'ann'", "'ANN'"],
    ['a NULL key', '(a TEXT PRIMARY KEY, b, role)', 'NULL, 1', 'NULL, 2'],
    ['a long key', '(a TEXT PRIMARY KEY, role)', long, `${long} || 'x'`],
    ['the rowid as key', '(a INTEGER PRIMARY KEY, b COLLATE RTRIM, role)', "1, 'x'", "1, 'x '"],
    ['no rowid', '(a, b, role, PRIMARY KEY (b, a)) WITHOUT ROWID', "x'00', 1", "x'00', 2"],
    [
      'no key',
      '(rowid, b, c, role)',
      '9007199254740993, 1e999, 1.2345678901234567e18',
      '9007199254740992, 1e999, 1.2345678901234567e18',
    ],
    ['no key, and a large BLOB', '(a, role)', 'zeroblob(300001)', 'zeroblob(300002)'],
    ['no key, and invalid UTF-8', '(a, role)', "CAST(x'61ff0062' AS TEXT)", "CAST(x'61ff0063' AS TEXT)"],
  ])(
    'with %s, a row that took the place of the open one stays as it is',
    async (_, definition, own, other) => {
      const replace = (values) => sql(`DELETE FROM t; INSERT INTO t VALUES (${values}, 'guest')`)
      await create(definition, `(${own}, 'guest')`)
      const deleteSelected = await selectAll()
      await open('Edit row 1')
      await field('role').fill('admin')
      await replace(other)
      await press('Save')
      await shows('Nothing was changed')
      await press('Delete')
      await press('Confirm delete')
      await dialog().last().getByText('Nothing was changed').waitFor()
      await press('Cancel')
      await deleteSelected()
      expect(await sql('SELECT role FROM t')).toEqual([['guest']])
      await replace(own)
      await finish()
      expect(await sql('SELECT role FROM t')).toEqual([['admin']])
      await (await selectAll())()
      expect(await sql('SELECT role FROM t')).toEqual([])
    },
  )

  test('a row that was replaced does not open', async () => {
    await create('(a PRIMARY KEY)', "('ann')")
    await open()
    await sql("UPDATE t SET a = 'eve'")
    await button('Edit row 1').click()
    await shows('no longer exists')
  })

  test.each([
    ["'ann'", "'eve'"],
    [long, `'e' || substr(${long}, 2)`],
    ['zeroblob(500)', 'zeroblob(501)'],
  ])('a row with a reused id opens with a warning (%#)', async (own, other) => {
    await create('(id INTEGER PRIMARY KEY, a)', `(1, ${own})`)
    await open('Edit row 1')
    expect(await dialog().innerText()).not.toContain('changed or replaced')
    await finish('Close')
    await sql(`REPLACE INTO t VALUES (1, ${other})`)
    await button('Edit row 1').click()
    await shows('changed or replaced')
  })

  test.each([
    ['RENAME a TO b', '"b"\r\nx'],
    ["ADD b DEFAULT 'y'", '"a","b"\r\nx,y'],
  ])('after %s elsewhere, an export needs a refresh, which keeps the filter', async (change, csv) => {
    await create('(a)', "('x'), ('other')")
    await open()
    await filter('rowid = 1')
    await page.getByText('1 row', { exact: true }).waitFor()
    await sql(`ALTER TABLE t ${change}`)
    await press('Export all as CSV')
    await page.getByText('the columns have changed').waitFor()
    await press('Refresh')
    await page.locator('th', { hasText: /^b/ }).waitFor()
    expect((await exported()).trim()).toBe(csv)
  })

  test('an unknown quoted name is an error, and the log shows neither it nor an assertion', async () => {
    await create('(a, "b""`c")', "('x', 1)")
    await open()
    await sql("UPDATE t SET a = 'y'")
    await editCell('z')
    await page.getByText('Nothing was changed').waitFor()
    await sql('ALTER TABLE t RENAME a TO d')
    await press('Edit row 1')
    await shows('no such column: a')
    await finish('Close')
    await filter(`"tulip" != 'ann'`)
    await page.getByText('no such column: tulip').waitFor()
    const log = JSON.stringify(await call('requests', {}))
    expect(log).toContain('row changed concurrently')
    expect(log).not.toMatch(/tulip|bad JSON path/)
  })

  test('an export returns to the open table with its storage classes', async () => {
    await create('(a)', "(1.0), (1), ('1.0'), (1e18), (1e30), (1.5)")
    await open()
    const [before, csv] = [await sql('SELECT quote(a) FROM t'), await exported()]
    await sql('DELETE FROM t')
    await press('Import CSV')
    await field('File').setInputFiles({ name: 'other.csv', mimeType: 'text/csv', buffer: Buffer.from(csv) })
    await press('Use t')
    await shows('"Rows to skip: 0" imports it')
    await dialog().locator('[type=submit]').click()
    await page.getByText('Imported 6').waitFor()
    expect(await sql('SELECT quote(a) FROM t')).toEqual(before)
  })

  test('the SQL page saves a whole REAL with its decimal point', async () => {
    await page.goto(`${node.url}/console/#/sql`)
    await page.locator('textarea').fill('SELECT 1.0 a, 1 b')
    await press('Run')
    for (const [format, text] of [
      ['CSV', '1.0,1\r'],
      ['JSON', '{"a": 1.0, "b": 1}'],
    ]) {
      const [file] = await Promise.all([page.waitForEvent('download'), press(`Save as ${format}`)])
      expect(readFileSync(await file.path(), 'utf8')).toContain(text)
    }
  })

  test("Ctrl+C copies a view's long value, but never that of a similar row", async () => {
    await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
    await create('(a, b)', "(1, 'x'), (2, 'y'), (2, 'Y')")
    await sql('CREATE VIEW v AS SELECT (hex(zeroblob(300)) || b) COLLATE NOCASE AS long, a FROM t')
    onTestFinished(() => sql('DROP VIEW v'))
    await page.goto('about:blank')
    await page.goto(`${node.url}/console/#/tables/v`)
    await firstCell().press('Control+c')
    await page.getByText('Copied').waitFor()
    await page.locator('td[tabindex]').nth(2).press('Control+c')
    await page.getByText('Several rows look like this one').waitFor()
    expect(await page.evaluate('navigator.clipboard.readText()')).toMatch(/^0{600}x$/)
  })

  test('Alt starts no edit, Ctrl+C copies a long value, and Escape warns of changes', async () => {
    await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
    await create('(a, b)', "('x', hex(zeroblob(3000)))")
    await open()
    for (const key of ['Alt+2', 'Alt+d']) await firstCell().press(key)
    expect(await firstCell().getByRole('textbox').count()).toBe(0)
    await page.locator('td[tabindex]').last().press('Control+c')
    await page.getByText('Copied').waitFor()
    expect(await page.evaluate('navigator.clipboard.readText()')).toHaveLength(6_000)
    await press('Edit row 1')
    await field('a').pressSequentially('y')
    await page.keyboard.press('Escape')
    await shows('Escape again')
    await page.keyboard.press('Escape')
    await dialog().waitFor({ state: 'detached' })
  })

  test('SQL runs only the selection, and remembers a tried write after a reload', async () => {
    await create('(a)', '(1)')
    await page.goto(`${node.url}/console/#/sql`)
    const editor = page.getByRole('textbox', { name: 'SQL', exact: true })
    const write = 'DELETE FROM t WHERE a = 1'
    await editor.fill(`SELECT 1;\n${write}`)
    for (const key of ['Control+Home', 'Shift+End', 'Control+Enter']) await editor.press(key)
    await page.getByText('served by').waitFor()
    expect(await sql('SELECT a FROM t')).toEqual([[1]])
    await press('Act as a user')
    await field('Caller').fill('ann')
    await finish('Act as this user')
    await editor.fill(write)
    await press('Run')
    await press('Stop acting')
    await button('Act as a user').waitFor()
    await page.reload()
    expect(await editor.inputValue()).toBe(write)
    await press('Run')
    await shows('You only tried this')
  })

  test('only broken views lack columns', async () => {
    await sql(`CREATE TABLE gone (a); CREATE VIEW v1 AS SELECT 1 a; CREATE VIRTUAL TABLE f USING fts5(a);
      CREATE VIEW bad AS SELECT a FROM gone; CREATE VIEW v2 AS SELECT 1 a, 2 b; DROP TABLE gone`)
    const widths = (await readSchema({ call })).map(({ name, columns }) => [name, columns.length])
    await sql('DROP VIEW bad; DROP VIEW v1; DROP VIEW v2; DROP TABLE f')
    expect(Object.fromEntries(widths)).toMatchObject({ v1: 1, f: 1, bad: 0, v2: 2 })
  })

  test.each([
    { status: 409, json: { error: 'too large', code: 'REQUEST_ANSWER_LOST', outcome: 'applied' } },
    { status: 504, body: 'a proxy timed out' },
    { status: 200, body: '{"resu' },
  ])('a cell whose answer is lost ($status) is read again', async (answer) => {
    await create('(a)', "('old')")
    await open()
    await onNextWrite(async (route) => {
      await route.fetch()
      await route.fulfill(answer)
    })
    await editCell('new')
    await page.getByText('may have succeeded').waitFor()
    await expect.poll(() => firstCell().innerText()).toBe('new')
  })

  test('a cell with JSON in a TEXT column is validated', async () => {
    await create('(a TEXT)', "('[1]')")
    await open()
    await editCell('[1')
    await page.getByText('not valid JSON').waitFor()
    expect(await sql('SELECT a FROM t')).toEqual([['[1]']])
  })

  test.each([
    ['new', 'Saved'],
    ['bad', 'CHECK constraint'],
  ])('a slow write of %s is reported after Close, and leaves the next dialog open', async (text, said) => {
    await create("(a CHECK (a <> 'bad'))", "('old')")
    await open('Edit row 1')
    const held = Promise.withResolvers()
    await onNextWrite(held.resolve)
    await field('a').fill(text)
    await press('Save')
    await finish('Close')
    await press('Insert row')
    await field('a').fill('draft')
    await (await held.promise).continue()
    await page.getByText(said).waitFor()
    expect(await field('a').inputValue()).toBe('draft')
  })

  test('deletes all selected rows or none, despite cascades and triggers', async () => {
    await create(
      '(id INTEGER PRIMARY KEY, up REFERENCES t ON DELETE CASCADE)',
      '(1, NULL), (2, 1), (3, NULL)',
    )
    const deleteSelected = await selectAll()
    for (const [change, left] of [
      ['UPDATE t SET up = 3 WHERE id = 2', 3],
      [
        'UPDATE t SET up = 1 WHERE id = 2; CREATE TRIGGER keep BEFORE DELETE ON t WHEN old.id = 3 BEGIN SELECT RAISE(IGNORE); END',
        3,
      ],
      ['DROP TRIGGER keep', 0],
    ]) {
      await sql(change)
      await deleteSelected()
      expect(await sql('SELECT count(*) FROM t')).toEqual([[left]])
    }
  })

  test('saving does not replace another row', async () => {
    await create('(a UNIQUE ON CONFLICT REPLACE)', '(1), (2)')
    await open('Edit row 1')
    await field('a').fill('2')
    await press('Save')
    await shows('UNIQUE constraint failed')
  })

  test('a cleared id is automatic again, and the largest upload fits', async () => {
    await create("(id INTEGER PRIMARY KEY, a TEXT DEFAULT 'x', file BLOB)", "(1, '', NULL)")
    await open('Insert row')
    await field('id').fill('7')
    await field('id').fill('')
    const directory = await temporaryDirectory('upload')
    onTestFinished(() => removeDirectory(directory))
    // By path: Playwright decodes a buffer in the page, byte by byte, which takes seconds at this size.
    const upload = (size) => {
      const path = `${directory}/${size}`
      writeFileSync(path, Buffer.alloc(size))
      return dialog().locator('[type=file]').setInputFiles(path)
    }
    await upload(10_000_001)
    await shows('at most 10 MB')
    await upload(10_000_000)
    await button('Download file').waitFor()
    await finish('Insert')
    expect(await sql('SELECT id, a, length(file) FROM t WHERE id > 1')).toEqual([[2, 'x', 10_000_000]])
  })

  test('a date is typed in parts, and an incomplete one is not saved', async () => {
    await create('(due DATE)', '(NULL)')
    await open('Edit row 1')
    await page.keyboard.type('0304')
    await press('Save')
    await page.keyboard.type('03042027')
    await finish()
    expect(await sql('SELECT due FROM t')).toEqual([['2027-03-04']])
  })

  test('acting as a user writes nothing', async () => {
    await create('(id INTEGER PRIMARY KEY, a)', '(1, 1)')
    await sql(`CREATE TABLE debros_rules (on_table TEXT, action TEXT, allow TEXT);
      INSERT INTO debros_rules VALUES ('t', 'read', '1'), ('t', 'update', '1'), ('t', 'delete', 'a = 2')`)
    await open()
    await press('Act as a user')
    await field('Caller').fill('acme:ann')
    await finish('Act as this user')
    await button('Edit row 1').click()
    await field('a').fill('2')
    await press('Save')
    await shows('Allowed, and rolled back')
    await press('Delete')
    await press('Confirm delete')
    await shows('the rule skips')
    await sql("UPDATE debros_rules SET allow = '1'")
    await press('Confirm delete')
    await dialog().last().getByText('Allowed, and rolled back').waitFor()
    await press('Cancel')
    await finish('Close')
    await press('Stop acting')
    await sql('DROP TABLE debros_rules')
    expect(await sql('SELECT a FROM t')).toEqual([[1]])
  })

  test.each([
    [1280, 'light', false],
    [1280, 'dark', true],
    [390, 'light', true],
    [390, 'dark', false],
  ])('fields fit their columns at %i pixels, %s', async (width, colorScheme, keyboard) => {
    byKeyboard = keyboard
    await page.setViewportSize({ width, height: 800 })
    await page.emulateMedia({ colorScheme })
    await sql(`CREATE TABLE IF NOT EXISTS teams (org, id, name TEXT, PRIMARY KEY (org, id));
      INSERT OR IGNORE INTO teams VALUES ('acme', 1, 'Launch'), ('zeta', 9007199254740993, '${MARKUP}')`)
    await create(
      `(id INTEGER PRIMARY KEY, notes TEXT, done BOOLEAN, due INTEGER, created TEXT, org TEXT, team INTEGER, meta JSON,
        file BLOB, weight, tag TEXT, FOREIGN KEY (org, team) REFERENCES teams)`,
      `(1, 'one\r\ntwo', 0, 1790000000, '2026-01-02T03:04:05.678Z', 'acme', 1, '{"n":1}', x'00ff', 2.0, 'new')`,
    )
    await open('Edit row 1')
    await field('notes').fill('one\ntwo\nthree')
    await field('done').press('Space')
    await field('due').fill('2027-01-01T00:00')
    await press('Raw value of created')
    expect(await field('created').inputValue()).toBe('2026-01-02T03:04:05.678Z')
    await field('weight').fill('3')
    await press('Undo weight')
    await press('Set tag to null')
    const [download] = await Promise.all([page.waitForEvent('download'), press('Download file')])
    expect(readFileSync(await download.path(), 'hex')).toBe('00ff')
    const chooser = page.waitForEvent('filechooser')
    await field('meta').fill('{"n":')
    await press('Upload file')
    await (await chooser).setFiles({ name: 'a', mimeType: 'a/b', buffer: Buffer.from([1, 254]) })
    await press('Save')
    await dialog().getByRole('alert').getByText('not valid JSON').waitFor()
    await field('meta').fill('{"n": 9007199254740993}')
    await press('Find team')
    await shows('Launch')

    const { SCREENSHOTS } = process.env
    if (SCREENSHOTS) await page.screenshot({ path: `${SCREENSHOTS}/${width}-${colorScheme}-fields.png` })
    await page.evaluate(AXE)
    expect(
      await page.evaluate(
        'axe.run().then((all) => all.violations.map(({ id, nodes }) => id + nodes[0].html))',
      ),
    ).toEqual([])
    expect((await button('Save').boundingBox()).y).toBeLessThan(760)

    await page.keyboard.type('IMG')
    await dialog().getByText('Launch').waitFor({ state: 'detached' })
    await page.keyboard.press('ArrowDown')
    await page.keyboard.press('Enter')
    await finish()
    expect(await sql('SELECT notes, done, due, created, tag FROM t')).toEqual([
      ['one\r\ntwo\r\nthree', 1, 1798761600, '2026-01-02T03:04:05.678Z', null],
    ])
    expect(await sql('SELECT org, team, meta, hex(file), typeof(weight) FROM t')).toEqual([
      ['zeta', { integer: '9007199254740993' }, '{"n": 9007199254740993}', '01FE', 'real'],
    ])
    expect(errors).toEqual([])
  })
})
