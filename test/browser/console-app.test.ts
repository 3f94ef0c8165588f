/** An app developer's tasks in the console, logged in with an `admin` API key. SCREENSHOTS=DIR saves pictures. */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import chromium from '@sparticuz/chromium'
import { type Page, chromium as playwright } from 'playwright-core'
import { beforeAll, describe, expect, test } from 'vitest'
import { startBoard } from './deployed-board.ts'

const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
const MARKUP = '<img src=x onerror=alert(1)>'
const SCREENS = [
  { width: 390, colorScheme: 'dark', byKeyboard: true, tags: [] },
  { width: 390, colorScheme: 'light', byKeyboard: false, tags: ['release'] },
  { width: 1280, colorScheme: 'dark', byKeyboard: true, tags: ['release'] },
  { width: 1280, colorScheme: 'light', byKeyboard: false, tags: ['release'] },
] as const
let board: Awaited<ReturnType<typeof startBoard>>
let page: Page
let screen: (typeof SCREENS)[number] = SCREENS[0]
const errors = []

beforeAll(async () => {
  board = await startBoard()
  await board.sql(`CREATE TABLE comments (id INTEGER PRIMARY KEY, task REFERENCES tasks, body);
    INSERT INTO comments VALUES (1, 't0', '{"n":9007199254740993,"text":"${MARKUP}"}');
    UPDATE auth_user SET name = '${MARKUP}' WHERE id = 'ben'`)
  const browser = await playwright.launch({ executablePath: await chromium.executablePath() })
  page = await browser.newPage({ permissions: ['clipboard-read', 'clipboard-write'] })
  page.on('pageerror', (error) => errors.push(error.message))
  await page.goto(board.url)
  await field('API key').fill(await board.issue('admin'))
  await press('Log in')
  await page.getByText('All 3 nodes are up').waitFor()
  return async () => {
    await browser.close()
    await board[Symbol.asyncDispose]()
  }
}, 180_000)

const field = (name: string) => page.getByRole('textbox', { name, exact: true })
const region = (name: string) => page.getByRole('region', { name, exact: true })
const shows = (text: string | RegExp, within = page.locator('body')) =>
  expect.poll(() => within.innerText()).toMatch(text)
const firstRow = () => page.locator('tbody tr').first()

async function press(name: string, role: 'button' | 'link' = 'button') {
  const control = page.getByRole(role, { name, exact: true, disabled: false }).first()
  if (!screen.byKeyboard) return await control.click()
  expect(await control.evaluate((element) => element.tabIndex)).toBe(0)
  await control.press('Enter')
}

async function open(view: string) {
  await page.evaluate(
    'sessionStorage.debros = JSON.stringify({ ...JSON.parse(sessionStorage.debros), acting: [] })',
  )
  await page.goto('about:blank')
  await page.goto(`${board.url}#/${view}`)
}

/** Checks accessibility, that the page fits the screen, and that no markup became an element. */
async function inspect(name: string) {
  const { SCREENSHOTS } = process.env
  if (SCREENSHOTS)
    await page.screenshot({ path: `${SCREENSHOTS}/${screen.width}-${screen.colorScheme}-${name}.png` })
  if (!(await page.evaluate('"axe" in window'))) await page.evaluate(AXE)
  expect(
    await page.evaluate(
      `axe.run().then(({ violations }) => violations.map(({ id, nodes }) => id + nodes[0].html))`,
    ),
  ).toEqual([])
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(screen.width)
  expect([await page.locator('img[src=x]').count(), errors]).toEqual([0, []])
}

async function actAsBen() {
  await open('users')
  await field('Search users').fill('BEN@')
  await press('Search')
  await expect.poll(() => page.locator('tbody tr').allInnerTexts()).toEqual([expect.stringContaining(MARKUP)])
  await inspect('users')
  await press('Act as ben@example.org')
  await shows('Acting as board:ben sub=ben, email=ben@example.org')
}

async function importCsv(table: string, text: string) {
  await open('tables')
  await press('Import CSV')
  await page
    .getByLabel('File', { exact: true })
    .setInputFiles({ name: `${table}.csv`, mimeType: 'text/csv', buffer: Buffer.from(text) })
  await region('Preview').waitFor()
  await inspect('import')
  await press('Import')
}

for (const one of SCREENS)
  describe(`console at ${one.width} pixels, ${one.colorScheme}`, { tags: [...one.tags] }, () => {
    beforeAll(async () => {
      screen = one
      await page.setViewportSize({ width: one.width, height: 800 })
      await page.emulateMedia(one)
    })

    test('acts as a user, whose writes are rolled back', async () => {
      await actAsBen()
      await press('tasks')
      await shows('Plan the offsite', firstRow())
      expect(await page.locator('tbody tr').count()).toBe(1)
      await press('Edit row 1')
      await field('status').fill('lost')
      await press('Save')
      await shows(/The rule for update on tasks\s+team IN/)
      await field('status').fill('todo')
      await press('Save')
      await shows('Allowed, and rolled back')
      await page.keyboard.press('Escape')
      // The dialog restores the focus when it is removed, which could take it from the link before Enter is pressed.
      await page.locator('dialog').waitFor({ state: 'detached' })
      await press('SQL', 'link')
      await field('SQL').waitFor()
      await page.reload()
      await field('SQL').fill("DELETE FROM tasks; INSERT INTO teams VALUES ('x', 'X', 'board:anna')")
      await press('Run')
      await shows(/1 row changed.*The rule for insert on teams\s+owner = caller\(\).*Rolled back/s)
      await inspect('denial')
      await open('sql')
      // The draft is kept, but neither it nor the history lets the tried write run for real without a question.
      await press('Run')
      await shows('You only tried this')
      expect(await page.evaluate('JSON.stringify(localStorage)')).not.toContain('DELETE')
      expect(await board.sql("SELECT status FROM tasks WHERE team = 'office'")).toEqual([['done']])
    })

    test('edits a rule, and shows its errors and effect first', async () => {
      await actAsBen()
      await press('Row-level security', 'link')
      await shows('Sees 1 of 12 rows')
      expect(await page.getByText('Slow as the table grows').count()).toBe(0)
      await inspect('rules')
      await press('Edit the rule for read on tasks')
      const saved = await field('Rule').inputValue()
      await field('Rule').fill('stauts = 1')
      await shows('no such column: stauts')
      await field('Rule').fill(`status IN ('done', '${MARKUP}')`)
      await shows('4 rows', region('With this rule'))
      await shows('1 row', region('With the saved rule'))
      await inspect('editor')
      await press('Save')
      await shows('Sees 4 of 12 rows')
      await press('Edit the rule for read on tasks')
      await field('Rule').fill(saved)
      await press('Copy as migration')
      await shows('Copied the migration')
      await board.sql(await page.evaluate('navigator.clipboard.readText()'))
      await press('Save')
      await shows('this rule was changed concurrently')
    })

    test('sorts, follows a foreign key, and shows JSON, images, times and the structure', async () => {
      await open('tables/comments')
      await press('Edit row 1')
      await shows(`{\n  "n": 9007199254740993,\n  "text": "${MARKUP}"\n}`)
      await press('Close')
      expect(await page.getByText('auth_user').isVisible()).toBe(false)
      await press('Open in tasks')
      await shows(/Draft the launch post.*2026-09-21 14:13:20 UTC.*PNG image/s, firstRow())
      await press('Edit row 1')
      await expect
        .poll(() => page.getByAltText('Preview of photo').evaluate((image) => image.naturalWidth))
        .toBeGreaterThan(0)
      await inspect('row')
      await press('Close')
      await page.goBack()
      await region('Rows of comments').waitFor()
      await press('tasks')
      for (const first of ['Book the venue', 'Write release notes']) {
        await press('Sort by title')
        await shows(first, firstRow())
      }
      await inspect('tables')
      await press('Structure')
      await shows(/tasks_team\s+team/, region('Indexes'))
      await inspect('structure')
    })

    test('imports all of a CSV file, or nothing', async () => {
      const rows = Array.from({ length: 600 }, (_, i) => `${i}@x,${i}\n`).join('')
      await importCsv('digests', `email,sent\n${rows}0@x,1\n`)
      await shows('Nothing was imported: line 602: UNIQUE')
      await importCsv('digests', `email,sent\n${rows}`)
      await shows('Imported 600 rows')
      expect(await board.sql('DELETE FROM digests RETURNING 1')).toHaveLength(600)
    })

    test("shows another node's denials and log, and the deployment", async () => {
      const headers = { authorization: `Bearer ${await board.issue('rows')}` }
      const sql = `INSERT INTO teams AS [${MARKUP}] VALUES ('tulip', 'tulip', 'tulip')`
      await fetch(`${board.site}/v1/db/exec`, { method: 'POST', headers, body: JSON.stringify({ sql }) })
      await fetch(`${board.site}/api/auth/sign-in/email`, { method: 'POST' })
      await open('requests')
      await shows('the app refused a sign-in with status 401')
      await shows(`INSERT INTO teams AS [${MARKUP}] VALUES (?, ?, ?)`)
      await inspect('requests')
      await press('Show the rule')
      await shows('The rule for insert on teams')
      await press('Close')
      await press('Deployments', 'link')
      await shows(/The app is (?:healthy|degraded).*1 live.*succeeded.*BETTER_AUTH_SECRETS/s)
      const line = `${MARKUP} ${one.width} ${one.colorScheme}`
      await fetch(`${board.site}/api/log`, { method: 'POST', body: line })
      await shows(line, region('Live log'))
      await inspect('deployments')
    })
  })

test('console - sorts and pages a million rows, and names the missing index', {
  tags: 'release',
}, async () => {
  await board.sql(`CREATE TABLE big AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1e6)
    SELECT 'row ' || i AS name, nullif(i % 3, 0) AS kind FROM n`)
  for (const isIndexed of [false, true]) {
    await open('tables/big')
    for (const [button, row] of Object.entries({
      'Sort by kind': 3,
      Next: 303,
      Last: 999701,
      Previous: 999401,
    })) {
      await press(button)
      await shows(new RegExp(`row ${row}\\b`), firstRow())
    }
    if (isIndexed) expect(await page.getByText('CREATE INDEX').count()).toBe(0)
    else await board.sql(await page.getByText('CREATE INDEX').innerText())
  }
})

test('console - imports more rows than a transaction has statements', { tags: 'release' }, async () => {
  await importCsv(
    'values',
    `id,values\n${Array.from({ length: 200_000 }, (_, i) => `${i},${'x'.repeat(100)}\n`).join('')}`,
  )
  await shows('Imported 200,000 rows')
  expect(await board.sql('SELECT count(DISTINCT id) FROM "values"')).toEqual([[200_000]])
})

test('console - the header counts the nodes that are down', async () => {
  await board.nodes[2].kill()
  await open('requests')
  await shows(/^1 of 3 nodes is down$/, page.locator('.pulse'))
  await shows('node3 did not respond')
})
