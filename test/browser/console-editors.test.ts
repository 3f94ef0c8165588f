/** The SQL and rule editors, and Failed requests, on one node with I/O workers. SCREENSHOTS=DIR saves pictures. */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import chromium from '@sparticuz/chromium'
import { type Page, chromium as playwright } from 'playwright-core'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { ProcessCluster } from '../processes/cluster.ts'

const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
const MARKUP = '<img src=x onerror=alert(1)>&amp;'
const SCREENS = [
  { width: 390, colorScheme: 'dark', byKeyboard: true, tags: 'ci' },
  { width: 390, colorScheme: 'light', byKeyboard: false, tags: 'release' },
  { width: 1280, colorScheme: 'dark', byKeyboard: true, tags: 'release' },
  { width: 1280, colorScheme: 'light', byKeyboard: false, tags: 'release' },
] as const
let screen: (typeof SCREENS)[number] = SCREENS[0]
let page: Page
let url: string
const errors = []

beforeAll(async () => {
  const flags = ['--gateway-require-auth=local', '--gateway-addr', '127.0.0.1:0', '--http-threads', '1']
  const cluster = await ProcessCluster.start({ nodes: 1, flags })
  url = `${cluster.nodes[0].url}/console/`
  await sql(`CREATE TABLE notes (id INTEGER PRIMARY KEY, role, body); CREATE INDEX by_role ON notes (role);
    INSERT INTO debros_rules SELECT 'notes', value, 'role = claim(''role'')' FROM json_each('["read","delete"]');
    CREATE TABLE closed (a); CREATE TABLE gone (a); CREATE VIEW broken AS SELECT a FROM gone; DROP TABLE gone`)
  const browser = await playwright.launch({
    executablePath: await chromium.executablePath(),
    ignoreDefaultArgs: ['--hide-scrollbars'],
  })
  page = await browser.newPage()
  page.on('pageerror', (error) => errors.push(error.message))
  await page.addInitScript('if (location.host) sessionStorage.clear()')
  return async () => {
    await browser.close()
    await cluster.close()
  }
}, 120_000)

const call = async (name, body = {}) =>
  await (await fetch(`${url}api/${name}`, { method: 'POST', body: JSON.stringify(body) })).json()
const field = (name) => page.getByRole('textbox', { name, exact: true })
const shows = (text) => expect.poll(() => page.locator('body').innerText()).toMatch(text)
const tokens = (selector) => page.locator(selector).evaluateAll((all) => all.map((one) => one.dataset.text))

async function sql(sql) {
  const [result] = (await call('sql', { statements: [{ sql }] })).results
  expect(result.message).toBeUndefined()
  return result.rows?.flat()
}

async function press(name) {
  const button = page.getByRole('button', { name, exact: true, disabled: false }).last()
  await (screen.byKeyboard ? button.press('Enter') : button.click())
}

async function open(view) {
  await sql("REPLACE INTO notes VALUES (1, 'guest', 'tulip'), (2, 'staff', 'rose')")
  await page.goto('about:blank')
  await page.goto(`${url}#/${view}`)
}

async function actAsGuest() {
  await press('Act as a user')
  await field('Caller').fill('acme:ann')
  await field('Claims').fill('role="guest"')
  await press('Act as this user')
}

async function inspect(name) {
  const { SCREENSHOTS } = process.env
  if (SCREENSHOTS)
    await page.screenshot({ path: `${SCREENSHOTS}/${screen.width}-${screen.colorScheme}-${name}.png` })
  await page.evaluate(AXE)
  const violations =
    'axe.run().then(({ violations }) => violations.map(({ id, nodes }) => id + nodes[0].html))'
  expect(await page.evaluate(violations)).toEqual([])
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(screen.width)
  expect([await page.locator('img[src=x]').count(), errors]).toEqual([0, []])
}

for (const one of SCREENS)
  describe(`console editors at ${one.width} pixels, ${one.colorScheme}`, { tags: one.tags }, () => {
    beforeAll(async () => {
      screen = one
      await page.setViewportSize({ width: one.width, height: 800 })
      await page.emulateMedia(one)
    })

    test('confirm a write that was only tried, and one without WHERE', async () => {
      await open('sql')
      await actAsGuest()
      await field('SQL').fill('DELETE FROM notes WHERE id = 1')
      await press('Run')
      await shows(/1 row changed.*Rolled back/s)
      await press('Stop acting')
      await press('Run')
      await shows('You only tried this')
      await inspect('confirmation')
      await page.keyboard.press('Enter')
      await page.getByRole('dialog').waitFor({ state: 'detached' })
      await field('SQL').fill('DELETE FROM notes')
      await field('SQL').press('Control+Enter')
      await shows('this deletes every row')
      expect(await sql('SELECT id FROM notes')).toHaveLength(2)
      await press('Run anyway')
      await shows('2 rows changed')
    })

    test('highlight exactly the typed text, complete it, and explain it as a user', async () => {
      await open('sql')
      await actAsGuest()
      const text = `\n-- What a guest sees\nSELECT count(*), caller() AS [it's]\n\tFROM notes WHERE body <> '${MARKUP}' LIMIT 10;`
      await field('SQL').fill(text)
      await expect.poll(() => tokens('.sql-string')).toEqual([`'${MARKUP}'`])
      expect((await tokens('[data-text]')).join('')).toBe(`${text}\n`)
      await press('Explain')
      await shows('INDEX by_role')
      await inspect('sql')
      await field('SQL').fill(`${text.repeat(20)} ${'long'.repeat(200)} sel`)
      await field('SQL').press('e')
      await page.getByRole('button', { name: 'SELECT' }).waitFor()
      await field('SQL').press('Tab')
      await expect.poll(async () => (await tokens('.sql-keyword')).at(-1)).toBe('SELECT')
      const places = () =>
        page
          .locator('.code-area > *')
          .evaluateAll((all) => all.map((one) => [one.scrollTop, one.scrollHeight, one.clientWidth].join()))
      await expect.poll(async () => [...new Set(await places())]).toHaveLength(1)
    })

    test('edit a rule despite a broken view', async () => {
      await open('rules')
      await actAsGuest()
      await shows('Sees 1 of 2 rows')
      await press('Edit the rule for read on notes')
      await shows('Columns: id, role, body')
      await field('Rule').fill("role = claim('role') OR id = 0")
      await expect.poll(() => tokens('.sql-built_in')).toEqual(['claim'])
      await shows(/With this rule\s+1 row/)
      await inspect('rule')
      await press('Save')
      await shows('The rule was saved')
      await sql("UPDATE debros_rules SET allow = 'role = claim(''role'')'")
    })

    test("list denied feeds, the gateway's denials, and sign-ins", async () => {
      const { gateway } = (await call('session')).places
      const headers = { 'x-api-key': (await call('key-issue', { name: 'app', rights: ['rows'] })).text }
      await fetch(`${gateway}/v1/db/changes?tables=closed`, { headers })
      await fetch(`${gateway}/v1/storage/put?key=a`, { method: 'POST', headers, body: 'a' })
      await fetch(`${gateway}/v1/db/changes`, { headers: { 'x-api-key': 'mistyped' } })
      await open('requests')
      await shows(/POST \/v1\/storage\/put.*read rows of closed.*not an API key/s)
      await inspect('requests')
      await press('credential')
      await expect.poll(() => page.locator('.requests li').count()).toBe(1)
    })
  })

test.for(['missing', 'altered'])(
  'console editors - stay plain if the highlighter is %s',
  { tags: 'ci' },
  async (how) => {
    await page.route('**/highlighter.js', (route) =>
      how === 'missing'
        ? route.abort()
        : route.fulfill({ contentType: 'text/javascript', body: 'window.ran = true' }),
    )
    onTestFinished(() => page.unrouteAll())
    await Promise.all([page.waitForRequest('**/highlighter.js'), open('sql')])
    await field('SQL').fill('SELECT body FROM notes')
    await press('Run')
    await shows('tulip')
    expect([await tokens('[data-text]'), await page.evaluate('window.ran'), errors]).toEqual([
      [],
      undefined,
      [],
    ])
    expect((await fetch(url)).headers.get('content-security-policy')).toMatch(
      /script-src(?: 'sha256-\S+'){2};/,
    )
  },
)

test("console editors - keep a key's line ends", { tags: 'ci' }, async () => {
  const key = btoa('letter')
  await call('key-put', { key, value: btoa('a\r\nb') })
  await open('keys')
  await page
    .getByRole('button', { name: /letter/ })
    .first()
    .click()
  await field('Value').fill('a\nbc')
  await press('Save')
  await shows('Saved')
  expect(atob((await call('key-get', { key })).entry.value)).toBe('a\r\nbc')
})
