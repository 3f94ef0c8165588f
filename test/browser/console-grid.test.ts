/** Editing, selecting, counting and exporting in the console's grid. SCREENSHOTS=DIR saves pictures. */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import chromium from '@sparticuz/chromium'
import { type Page, chromium as playwright } from 'playwright-core'
import { beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { ProcessCluster } from '../processes/cluster.ts'

const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
const MARKUP = '<img src=x onerror=alert(1)>'
const LONG = 'é😀'.repeat(500)
const POLL = { timeout: 15_000 }
let page: Page
let url: string
let downloads = 0
const errors = []

async function sql(...texts: string[]) {
  const body = JSON.stringify({ statements: texts.map((sql) => ({ sql })) })
  const { results } = await (await fetch(`${url}api/sql`, { method: 'POST', body })).json()
  expect(results.filter(({ kind }) => kind === 'error')).toEqual([])
  return results.at(-1).rows
}
/** Waits for the page too, which gets its response later, and does not edit a cell until then. */
async function holds(query: string, rows) {
  await expect.poll(() => sql(query), POLL).toEqual(rows)
  await expect.poll(() => page.locator('td[aria-busy=true]').count(), POLL).toBe(0)
}
const shows = (text: string | RegExp) =>
  expect.poll(() => page.locator('body').innerText(), POLL).toMatch(text)
const button = (name: string) => page.getByRole('button', { name, exact: true })
const cell = (row: number, column: number) => page.locator(`tbody tr:nth-child(${row}) td`).nth(column)

async function keys(names: string) {
  for (const name of names.split(' ')) await page.keyboard.press(name)
}
async function screenshot(name: string) {
  const { SCREENSHOTS } = process.env
  if (SCREENSHOTS) await page.screenshot({ path: `${SCREENSHOTS}/grid-${name}.png` })
}
async function open(table: string) {
  await page.goto('about:blank')
  await page.goto(`${url}#/tables/${table}`)
}
async function filter(condition: string) {
  await page.getByLabel('Row filter').fill(condition)
  await keys('Enter')
}
async function exported(what: string) {
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    button(`Export ${what}`).press('Enter'),
  ])
  return readFileSync(await download.path(), 'utf8')
}

describe('console grid', { tags: 'ci', timeout: 90_000 }, () => {
  beforeAll(async () => {
    const cluster = await ProcessCluster.start({ nodes: 1 })
    url = `${cluster.nodes[0]?.url}/console/`
    await sql(
      "CREATE TABLE shops (id TEXT PRIMARY KEY); INSERT INTO shops VALUES ('north')",
      `CREATE TABLE orders (id INTEGER PRIMARY KEY, customer TEXT, items INTEGER CHECK (items > 0), note TEXT,
        email TEXT, shop TEXT REFERENCES shops, total REAL, created INTEGER, receipt BLOB, edits INTEGER)`,
      'CREATE TRIGGER counts AFTER UPDATE OF customer ON orders BEGIN UPDATE orders SET edits = edits + 1 WHERE id = new.id; END',
      'CREATE TABLE gone (a); CREATE VIEW broken AS SELECT a FROM gone; DROP TABLE gone',
      'CREATE VIEW numbers AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1e5) SELECT i FROM n',
      "INSERT INTO debros_rules (on_table, action, allow) VALUES ('orders', 'read', 'id < 4'), ('orders', 'update', '1'), ('orders', 'delete', '1')",
    )
    const browser = await playwright.launch({ executablePath: await chromium.executablePath() })
    page = await browser.newPage({ permissions: ['clipboard-read', 'clipboard-write'] })
    page.on('pageerror', (error) => errors.push(error.message))
    page.on('download', () => downloads++)
    return async () => {
      await browser.close()
      await cluster[Symbol.asyncDispose]()
    }
  }, 120_000)

  beforeEach(async () => {
    await sql(
      'DELETE FROM orders',
      `INSERT INTO orders SELECT i, 'Customer ' || i, 1, CASE i WHEN 1 THEN '${MARKUP}' WHEN 2 THEN '${LONG}' WHEN 3 THEN char(97, 13, 10, 98) END,
        'c' || i || '@example.org', 'north', i * 1.25, 1790000000 + i * 4321, iif(i = 2, x'00ff', NULL), 0 FROM numbers LIMIT 250`,
    )
    await page.unrouteAll()
    await open('orders')
    await shows('250 rows')
    downloads = 0
  }, 60_000)

  for (const width of [390, 1280])
    for (const colorScheme of ['dark', 'light'] as const)
      test(`edits, exports and deletes by keyboard at ${width} pixels, ${colorScheme}`, async () => {
        await page.setViewportSize({ width, height: 800 })
        await page.emulateMedia({ colorScheme })
        await filter('id < 25 -- few')
        await shows('24 rows')
        await button('Sort by edits').focus()
        await keys('Tab Tab Tab ArrowRight A l Tab 7 Enter ArrowLeft F2 ! Enter x Escape')
        await holds('SELECT customer, items FROM orders LIMIT 3', [
          ['Al', 7],
          ['Customer 2!', 1],
          ['Customer 3', 1],
        ])
        await keys('Space Shift+ArrowUp Enter')
        await shows('2 of 24 rows')

        await screenshot(`${width}-${colorScheme}`)
        const hidden = await page.locator('.sheet').evaluate((all) => all.scrollWidth - all.clientWidth)
        expect(hidden === 0, 'all ten columns fit').toBe(width === 1280)
        await page.evaluate(AXE)
        const violations =
          'axe.run().then(({ violations }) => violations.map(({ id, nodes }) => id + nodes[0].html))'
        expect(await page.evaluate(violations)).toEqual([])
        expect(await page.locator('html').evaluate((all) => [all.scrollWidth, all.scrollHeight])).toEqual([
          width,
          800,
        ])
        await keys('Escape')

        expect(JSON.parse(await exported('selected as JSON'))).toMatchObject([
          { note: LONG, receipt: { base64: 'AP8=' } },
          { note: 'a\r\nb' },
        ])
        await cell(2, 1).press('Delete')
        await button('Confirm delete').and(page.locator(':enabled')).press('Enter')
        await shows('22 rows')
        await expect.poll(() => page.locator('td:focus').allInnerTexts(), POLL).toEqual(['4'])
        await holds('SELECT id FROM orders LIMIT 2', [[1], [4]])
        expect([await page.locator('img').count(), errors]).toEqual([0, []])
      })

  test('loses no keys while earlier cells are being saved, and keeps values exact', async () => {
    const held = Promise.withResolvers<void>()
    await page.route('**/api/sql', (route) => held.promise.then(() => route.continue()))
    await cell(3, 2).click()
    await keys(`B Tab ${[...'9007199254740993'].join(' ')} Tab Enter c Enter Enter Enter`)
    held.resolve()
    await holds('SELECT customer, items, note, edits FROM orders WHERE id IN (3, 4)', [
      ['B', { integer: '9007199254740993' }, 'a\r\nbc', 1],
      ['Customer 4', 1, null, 0],
    ])
  })

  test('queues a correction of a cell that is still being saved', async () => {
    const held = Promise.withResolvers<void>()
    await page.route('**/api/sql', (route) => held.promise.then(() => route.continue()))
    await cell(3, 2).click()
    await keys('X Enter ArrowUp Enter Y Enter ArrowUp Enter Escape Enter Z Enter')
    held.resolve()
    await holds('SELECT customer FROM orders WHERE id = 3', [['XYZ']])
  })

  test('does not take a correction for saved if the edit before it is in doubt', async () => {
    const held = Promise.withResolvers<void>()
    await page.route('**/api/sql', async (route) => {
      await Promise.all([route.fetch(), held.promise])
      await route.abort()
    })
    await cell(3, 2).click()
    await keys('X Enter ArrowUp')
    await page.keyboard.type('Customer 3')
    await keys('Enter')
    held.resolve()
    await shows('the edit before it may have succeeded')
  })

  test('copies and pastes, saves on a click elsewhere, and opens long values in the dialog', async () => {
    await cell(1, 2).press('Control+c')
    await shows('Copied')
    await keys('Control+ArrowDown Control+v Enter')
    await holds('SELECT customer FROM orders WHERE id = 100', [['Customer 1']])
    await cell(1, 1).dblclick()
    await keys('0 0 0')
    await page.getByRole('heading').click()
    await expect.poll(() => cell(1, 1).innerText(), POLL).toBe('2')
    await cell(1, 4).press('Control+c')
    await shows('Copied')
    await keys('Enter')
    await expect.poll(() => page.getByRole('textbox', { name: 'note' }).inputValue(), POLL).toBe(LONG)
  })

  test('keeps the text of a rejected edit', async () => {
    await cell(1, 3).click()
    await keys('x Enter')
    await shows('items is not a number')
    await keys('ArrowUp - 5 Enter')
    await shows('CHECK constraint failed')
    await screenshot('rejected')
    expect(await cell(1, 3).innerText()).toBe('1')
    await keys('ArrowUp Enter Home Delete Enter')
    await holds('SELECT items FROM orders LIMIT 1', [[5]])
    expect(await page.getByRole('alert').count()).toBe(0)
  })

  test('neither edits, exports nor deletes a row that took the place of the shown one', async () => {
    await page.getByLabel('Select row 1', { exact: true }).click()
    await page.getByLabel('Select row 3', { exact: true }).click({ modifiers: ['Shift'] })
    await sql("REPLACE INTO orders (id, customer, items) VALUES (2, 'Stranger', 1)")
    await cell(2, 3).click()
    await keys('9 Enter')
    await shows('Nothing was changed')
    await button('Export selected as CSV').click()
    await shows('Nothing was exported: a row has changed')
    await button('Delete selected').click()
    await page.getByRole('dialog').getByText('Nothing was changed').waitFor()
    expect(await button('Confirm delete').isDisabled()).toBe(true)
    await keys('Escape')
    await button('Refresh').click()
    await shows('Stranger')
    await cell(2, 3).dblclick()
    expect(await page.locator('td textarea').inputValue()).toBe('1')
    await holds('SELECT sum(items) FROM orders', [[250]])
  })

  test('exports all pages of a filter in their order, and a view in many batches', async () => {
    await filter('id > 1')
    await shows('249 rows')
    for (const order of ['ascending', 'descending']) {
      await button('Sort by total').click()
      await page.locator(`[aria-sort=${order}]`).waitFor()
    }
    const rows = JSON.parse(await exported('all as JSON'))
    expect([rows.length, rows.at(-1).note]).toEqual([249, LONG])
    await open('numbers')
    const numbers = Array.from({ length: 1e5 }, (_, i) => i + 1)
    expect(await exported('all as CSV')).toBe(`\ufeff"i"\r\n${numbers.join('\r\n')}\r\n`)
    expect(JSON.parse(await exported('all as JSON'))).toHaveLength(1e5)
    await filter('0')
    await shows('No rows')
    expect(JSON.parse(await exported('all as JSON'))).toEqual([])
  })

  test('saves no file if the export fails late, is cut off or is cancelled', async () => {
    await open('numbers')
    await filter("json(iif(i < 99999, '1', 'x'))")
    await shows('counting failed')
    await button('Export all as CSV').click()
    await shows(/Nothing was exported: .*malformed JSON/)
    await page.route('**/api/export', (route) => route.fulfill({ body: '{"rows":[[1]]}\n' }))
    await button('Export all as CSV').click()
    await shows('Nothing was exported: the connection was lost')
    await page.route('**/api/export', () => {})
    await button('Export all as CSV').click()
    await button('Cancel').click()
    await shows('Nothing was exported: the export was cancelled')
    expect(downloads).toBe(0)
  })

  test.for(['sql', 'export'])(
    "reports a cancellation between the head and body of %s's response",
    async (call) => {
      await page.evaluate((call) => {
        const { fetch } = window
        window.fetch = async (...request) => {
          const response = await fetch(...request)
          if (response.url.endsWith(`/api/${call}`))
            [...document.querySelectorAll('button')]
              .find(({ textContent }) => textContent === 'Cancel')
              ?.click()
          return response
        }
      }, call)
      await button('Export all as CSV').click()
      await shows('Nothing was exported: the export was cancelled')
      expect(downloads).toBe(0)
    },
  )

  test('exports nothing to a restricted key, and runs no write', async () => {
    const post = (name, body, headers = {}) =>
      fetch(`${url}api/${name}`, { method: 'POST', headers, body: JSON.stringify(body) })
    const { text } = await (await post('key-issue', { name: 'app', rights: ['rows'] })).json()
    for (const user of [undefined, { caller: 'app:anna' }]) {
      const response = await post(
        'export',
        { sql: 'SELECT * FROM orders', user },
        { authorization: `Bearer ${text}` },
      )
      expect(response.status).toBe(403)
      expect(await (await post('export', { sql: 'DELETE FROM orders', user })).json()).toEqual({
        error: 'attempt to change database via query operation',
      })
    }
    await holds('SELECT count(*) FROM orders', [[250]])
  })

  test('counts what a delete cascades into before it asks', async () => {
    await sql('PRAGMA debros_foreign_keys = ON')
    onTestFinished(() => sql('PRAGMA debros_foreign_keys = OFF'))
    await sql(`CREATE TABLE teams (id INTEGER PRIMARY KEY); INSERT INTO teams VALUES (1), (2);
      CREATE TABLE tasks (team REFERENCES teams ON DELETE CASCADE); INSERT INTO tasks VALUES (1), (1), (2);
      CREATE TABLE people (team REFERENCES teams ON DELETE SET NULL); INSERT INTO people VALUES (1), (2)`)
    await open('teams')
    await page.getByLabel('Select row 1', { exact: true }).click()
    await button('Delete selected').click()
    await shows(/sets people.team to NULL in 1 row.*also deletes 2 rows from tasks/s)
    await screenshot('cascade')
    await holds('SELECT count(*) FROM tasks', [[3]])
    await button('Confirm delete').click()
    await holds('SELECT count(*) FROM tasks', [[1]])
  })

  test('shows the error and definition of a broken view', async () => {
    await button('broken').click()
    await shows(/no such table: main.gone.*CREATE VIEW broken/s)
  })

  test("counts and exports only a user's rows while acting, and writes nothing", async () => {
    await button('Act as a user').click()
    await page.getByLabel('Caller').fill('app:anna')
    await keys('Enter')
    await shows('3 rows')
    expect(JSON.parse(await exported('all as JSON'))).toHaveLength(3)
    await cell(1, 3).click()
    await keys('9 Enter')
    await shows('Allowed, and rolled back')
    await keys('ArrowUp Escape Control+a')
    expect(JSON.parse(await exported('selected as JSON'))).toHaveLength(3)
    await button('Delete selected').click()
    await button('Confirm delete').click()
    await page.getByRole('dialog').getByText('Allowed, and rolled back').waitFor()
    await holds('SELECT sum(items) FROM orders', [[250]])
    await keys('Escape')
    await button('Stop acting').click()
  })
})
