/** The console keeps what was typed, and says what will happen. SCREENSHOTS=DIR saves pictures. */
import type { Page } from 'playwright-core'
import { beforeAll, beforeEach, expect, test } from 'vitest'
import { ProcessCluster } from '../processes/cluster.ts'
import { startChromium } from './chromium.ts'
import { photograph } from './screenshots.ts'

const SOON = { timeout: 10_000 }
const DUMP = `PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE restored (a);
CREATE TRIGGER kept AFTER DELETE ON restored BEGIN SELECT 1; END;
INSERT INTO restored VALUES('one');
COMMIT;
`
let url: string
let page: Page
let newPage: () => Promise<Page>

beforeAll(async () => {
  const [cluster, browser] = await Promise.all([ProcessCluster.start({ nodes: 1 }), startChromium()])
  url = cluster.nodes[0].url
  newPage = () => browser.newPage()
  await sql('CREATE TABLE notes (id INTEGER PRIMARY KEY, body TEXT)')
  return async () => {
    await browser.close()
    await cluster.close()
  }
}, 120_000)

beforeEach(async () => {
  page = await newPage()
  page.setDefaultTimeout(SOON.timeout)
  const errors = []
  page.on('pageerror', (error) => errors.push(error.message))
  await page.goto(`${url}/console/`)
  return async () => {
    await page.close()
    expect(errors).toEqual([])
  }
})

async function call(name: string, body: object) {
  const response = await fetch(`${url}/console/api/${name}`, { method: 'POST', body: JSON.stringify(body) })
  expect(response.status).toBe(200)
  return await response.json()
}
const sql = (text: string) => call('sql', { statements: [{ sql: text }] })
const put = (key: string, value: string, ttlMs?: number) =>
  call('key-put', { key: btoa(key), value: btoa(value), ttlMs })
const stored = async (key: string) => (await call('keys', { prefix: btoa(key), limit: 1 })).entries[0]
const field = (name: string | RegExp) => page.getByRole('textbox', { name, exact: true })
const press = (name: string | RegExp) => page.getByRole('button', { name, exact: true }).click()
const visit = (name: string) => page.getByRole('link', { name, exact: true }).click()
const shows = (text: string | RegExp) =>
  expect.poll(() => page.locator('body').innerText(), SOON).toMatch(text)
const holds = (name: string | RegExp, text: string) =>
  expect.poll(() => field(name).inputValue(), SOON).toBe(text)

async function save(): Promise<void> {
  await press('Save')
  await page.locator('dialog').waitFor({ state: 'detached' })
}

test('keys - Close asks before it discards an edit, and a save waits for an election', async () => {
  await put('draft', 'a')
  await visit('Keys')
  await press('draft')
  await holds('Value', 'a')
  await field('Value').fill('b')
  await press('Close')
  await shows('Discard your changes?')
  await press('Cancel')

  const json = { error: 'leader not found', code: 'RAFT_NO_LEADER', outcome: 'not-applied', retryable: true }
  await page.route('**/api/key-put', (route) => route.fulfill({ status: 503, json }), { times: 2 })
  await save()
  expect(atob((await stored('draft')).value)).toBe('b')
})

test('keys - Delete spares a value that the user has not seen', async () => {
  await put('shared', 'a')
  await visit('Keys')
  await press('shared')
  await holds('Value', 'a')
  await put('shared', 'newer')
  await press('Delete')
  await press('Confirm delete')
  await shows('modified concurrently')
  expect(atob((await stored('shared')).value)).toBe('newer')
})

test('keys - an edit keeps the TTL, unless the TTL is edited', async () => {
  await put('session', 'a', 3_600_000)
  await visit('Keys')
  await shows('1 h')
  await photograph(page, 'keys')
  await press('session')
  await holds('Value', 'a')
  const ttl = page.getByLabel('TTL in seconds')
  expect(Number(await ttl.inputValue())).toBeGreaterThan(3_500)
  await field('Value').fill('b')
  await photograph(page, 'key')
  const before = await stored('session')
  await save()
  const after = await stored('session')
  expect(after.value).toBe(btoa('b'))
  expect(after.ttlMs).toBeGreaterThan(3_500_000)
  expect(after.ttlMs).toBeLessThanOrEqual(before.ttlMs)

  await press('session')
  await holds('Value', 'b')
  await ttl.fill('')
  await save()
  expect(await stored('session')).not.toHaveProperty('ttlMs')
})

test('keys - hexadecimal changes the notation, not the value', async () => {
  await put('pin', '1234')
  await visit('Keys')
  await press('pin')
  await holds('Value', '1234')
  const hexadecimal = page.getByLabel('Edit as hexadecimal')
  await hexadecimal.click()
  await holds(/^Value/, '31323334')
  for (const [text, problem] of [
    ['313', 'pairs of hexadecimal digits'],
    ['ff', 'not UTF-8'],
  ]) {
    await field(/^Value/).fill(text)
    await hexadecimal.click()
    await shows(problem)
    expect([await hexadecimal.isChecked(), await field(/^Value/).inputValue()]).toEqual([true, text])
  }
  await field(/^Value/).fill('310d0a32')
  await hexadecimal.click()
  await field('Value').fill('1\n23')
  await save()
  expect(atob((await stored('pin')).value)).toBe('1\r\n23')
})

test('keys - Find reloads the list', async () => {
  await put('early', '')
  await visit('Keys')
  await shows('early')
  await put('latecomer', '')
  await press('Find')
  await shows('latecomer')
})

test('backup - only a whole dump is offered for a restore', async () => {
  await visit('Backup')
  const choose = (text: string) =>
    page
      .locator('input[type=file]')
      .setInputFiles({ name: 'a.sql', mimeType: 'text/plain', buffer: Buffer.from(text) })
  for (const [text, problem] of [
    ['', 'no statements'],
    ['id,body\n1,milk\n', 'near "id": syntax error'],
    ['commit,author\n1,ann\n', 'near ",": syntax error'],
    ['BEGIN;\nCOMMIT;\n', 'no statements'],
    ['alter,name\n1,ann\n', 'near ",": syntax error'],
    ['-- nothing\nPRAGMA foreign_keys=OFF;\n', 'no statements'],
    [DUMP.slice(0, DUMP.indexOf("ne')")), 'unrecognized token'],
    [DUMP.slice(0, DUMP.indexOf("'one")), 'incomplete input'],
    [DUMP.slice(0, DUMP.indexOf('COMMIT')), 'ends before its COMMIT'],
  ]) {
    await choose(text)
    await shows(problem)
    expect(await page.getByRole('button', { name: 'Run the SQL dump' }).count()).toBe(0)
  }
  await photograph(page, 'restore-rejected')
  await choose(`${DUMP}ALTER TABLE restored ALTER COLUMN a TO a TEXT;`)
  await shows('This SQL dump will run')
  await photograph(page, 'restore-accepted')
  await press('Run the SQL dump')
  await shows('Restored a.sql')
  expect((await sql('SELECT a FROM restored')).results[0].rows).toEqual([['one']])
})

test('SQL - the draft survives other pages and a reload, and no other login sees it or the history', async () => {
  const logIn = async (button: string, key: string) => {
    await press(button)
    await field('API key').fill(key)
    await press('Log in')
    await visit('SQL')
  }
  const issue = async (name: string) => (await call('key-issue', { name, rights: ['read'] })).text
  const [anna, ben] = [await issue('anna'), await issue('ben')]
  await logIn('Log in', anna)
  await field('SQL').fill("SELECT 'ran'")
  await press('Run')
  await shows('served by')
  await field('SQL').fill("SELECT 'draft'")
  await visit('Tables')
  await shows('notes')
  await visit('SQL')
  await holds('SQL', "SELECT 'draft'")
  await page.reload()
  await holds('SQL', "SELECT 'draft'")

  await logIn('Log out', ben)
  await holds('SQL', '')
  expect(await page.getByLabel('History').count()).toBe(0)
  expect(await page.evaluate('JSON.stringify(sessionStorage)')).not.toContain('SELECT')
  await photograph(page, 'sql-empty')
  await logIn('Log out', anna)
  expect(await page.getByLabel('History').textContent()).toContain("SELECT 'ran'")
})

test('tables - no other login sees a filter, even after Back', async () => {
  await sql("CREATE TABLE people (name); INSERT INTO people VALUES ('Ann'), ('Bob')")
  const issue = async (name: string) => (await call('key-issue', { name, rights: ['read'] })).text
  const [cleo, dan] = [await issue('cleo'), await issue('dan')]
  const logIn = async (button: string, key: string) => {
    await press(button)
    await field('API key').fill(key)
    await press('Log in')
    await page.getByRole('button', { name: 'Log out' }).waitFor()
  }
  const filter = async (name: string) => {
    await press('people')
    await field('Row filter').fill(`name = '${name}'`)
    await press('Filter')
    await shows(/\b1 row\b/)
  }
  await logIn('Log in', cleo)
  await filter('Ann')
  await visit('SQL')
  await visit('Tables')
  await filter('Bob')
  await logIn('Log out', dan)
  await shows('2 rows')
  await holds('Row filter', '')
  for (let i = 0; i < 3; i++) await page.goBack()
  await shows('2 rows')
  await holds('Row filter', '')
})

test('acting - every page applies the rules or is closed', async () => {
  await visit('SQL')
  const links = page.locator('nav a')
  const pages = await links.evaluateAll((all) =>
    all.map((link) => [link.textContent, link.getAttribute('href')]),
  )
  await press('Act as a user')
  await field('Caller').fill('ann')
  await press('Act as this user')
  const open = ['Tables', 'SQL', 'Row-level security']
  await expect.poll(() => links.allInnerTexts(), SOON).toEqual(open)
  for (const [name, hash] of pages) {
    await page.goto(`${url}/console/${hash}`)
    // Once the schema has loaded, the heading of Tables is the first table's name.
    await page.getByRole('heading', { name: name === 'Tables' ? 'notes' : name, level: 1 }).waitFor()
    await shows('Acting as ann')
    expect(await page.getByText('You cannot use this page').count()).toBe(open.includes(name) ? 0 : 1)
  }
  await page.goto(`${url}/console/#/keys`)
  await page.reload()
  await shows('You cannot use this page')
  await photograph(page, 'keys-acting')
  await press('Stop acting')
  await shows('New key')
})

test('changes - go back to the first visit, and say why not further', async () => {
  await sql("INSERT INTO notes (body) VALUES ('too early')")
  await visit('Changes')
  await shows('Earlier writes cannot be shown')
  await visit('Keys')
  await shows('New key')
  await sql("INSERT INTO notes (body) VALUES ('meanwhile')")
  await visit('Changes')
  await press(/^Replay since/)
  await shows('meanwhile')
  expect(await page.locator('main').innerText()).not.toContain('too early')
  await photograph(page, 'changes')
})
