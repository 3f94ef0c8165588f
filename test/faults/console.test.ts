/** The console in Chromium, on a cluster of processes. In each test, the page's node is killed while it is open. */
import { readFileSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import chromium from '@sparticuz/chromium'
import { type Browser, type Page, chromium as playwright } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import type { Session } from '../../src/server/console/contract.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { ethereumWallet } from '../wallets.ts'

const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
const SOON = { timeout: 40_000 }
const MARKUP = '<img src=x onerror=alert(1)>'

let cluster: ProcessCluster
let browser: Browser
/** URLs that pages may request, in addition to those of the nodes. */
let gateways: string[] = []

beforeAll(async () => {
  cluster = await ProcessCluster.start({
    flags: ['--gateway-require-auth=local', '--gateway-addr', '127.0.0.1:0', '--open-to-wallets'],
  })
  browser = await playwright.launch({
    args: ['--no-sandbox'],
    executablePath: await chromium.executablePath(),
  })
  await execute(
    'CREATE TABLE items (id INTEGER PRIMARY KEY, "<b>name</b>" TEXT, data BLOB)',
    `INSERT INTO items VALUES (1, '${MARKUP}', x'00ff'), (2, '=1+1', NULL), (3, 'שלום' || char(8238) || 'abc', NULL)`,
    'WITH RECURSIVE n(i) AS (SELECT 4 UNION ALL SELECT i + 1 FROM n WHERE i < 100000) INSERT INTO items SELECT i, i, NULL FROM n',
  )
}, 120_000)

afterAll(async () => {
  await browser?.close()
  await cluster?.close()
})

async function gatewayOf({ url }: { readonly url: string }): Promise<string> {
  const response = await fetch(`${url}/console/api/session`, { method: 'POST' })
  const { places } = (await response.json()) as Session
  return places.gateway ?? ''
}

async function execute(...statements: string[]): Promise<void> {
  const node = cluster.nodes.find(({ running }) => running)
  const response = await fetch(`${node?.url}/db/execute`, {
    method: 'POST',
    body: JSON.stringify(statements),
  })
  expect(await response.text()).not.toContain('error')
}

async function open(path: string, from = cluster.nodes[0]?.url): Promise<Page> {
  const page = await browser.newPage({ acceptDownloads: true })
  onTestFinished(() => page.close())
  page.setDefaultTimeout(40_000)
  const errors: string[] = []
  page.on('pageerror', (error) => errors.push(error.message))
  page.on('dialog', (dialog) => errors.push(dialog.message()))
  page.on('request', (request) => {
    const isOurs = [...cluster.nodes.map(({ url }) => url), ...gateways].some((url) =>
      request.url().startsWith(url),
    )
    if (!isOurs && !/^(?:data|blob):/.test(request.url())) errors.push(`asks for ${request.url()}`)
  })
  onTestFinished(() => expect(errors).toEqual([]))
  // Members learn the page's address.
  const greeted = new Set<string>()
  page.on('response', (response) => {
    if (response.url().endsWith('/session')) greeted.add(new URL(response.url()).origin)
  })
  await page.goto(`${from}/console/#/${path}`)
  await page.locator('.pulse[data-state]').waitFor()
  await expect.poll(() => greeted.size, SOON).toBe(cluster.nodes.length)
  return page
}

async function keepTopic(name: string): Promise<void> {
  const client = newClient({
    ...{ appName: 'console', namespace: 'default' },
    bootstrapPeers: cluster.nodes.map(({ clientAddress }) => clientAddress),
  })
  onTestFinished(() => client.disconnect())
  await client.connect()
  await client.pubsub().keep(name, { count: 10 })
}

/** Kills the node that served the page, and restarts it before the next test. */
async function loseNode(): Promise<void> {
  const [node] = cluster.nodes
  if (node === undefined) return
  await node.kill()
  onTestFinished(async () => {
    cluster.restart(node)
    await cluster.ready()
  }, 60_000)
}

/** Finds accessibility problems, such as those for users who cannot see the page or have no mouse. */
async function obstacles(page: Page): Promise<readonly string[]> {
  // The page's policy blocks foreign scripts, but not the debugger.
  await page.evaluate(AXE)
  const found = `axe.run().then(({ violations }) =>
    violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => id + ': ' + html)))`
  const light = (await page.evaluate(found)) as string[]
  await page.emulateMedia({ colorScheme: 'dark' })
  const dark = (await page.evaluate(found)) as string[]
  await page.emulateMedia({ colorScheme: 'light' })
  return [...light, ...dark]
}

test('console - shows the state of the cluster, what happened, and what to do', async () => {
  const page = await open('overview')
  const summary = page.locator('.summary')
  await expect
    .poll(() => summary.textContent(), SOON)
    .toMatch(/is the leader, all nodes are in sync, and one failure can be tolerated\.$/)
  expect(await obstacles(page)).toEqual([])

  await loseNode()
  await expect
    .poll(() => summary.textContent(), SOON)
    .toMatch(/^node[23] is the leader, node1 is not responding, and no further failure can be tolerated\.$/)
  expect(await page.locator('.findings').textContent()).toContain('Next: start the node')
  const timeline = page.getByRole('list', { name: 'Timeline' })
  await expect.poll(() => timeline.textContent(), SOON).toMatch(/node[23] is leader in term \d+/)
  await expect.poll(() => timeline.textContent(), SOON).toMatch(/node[23] disconnected from node1/)
  await expect.poll(() => page.getByRole('img', { name: /^Latency, now node\d/ }).count(), SOON).toBe(1)
})

test('console - a page from one gateway continues at another', async () => {
  gateways = await Promise.all(cluster.nodes.map(gatewayOf)) // restarted nodes have new ones
  const page = await open('overview', gateways[0])
  await loseNode()
  await page.getByRole('link', { name: 'SQL' }).click()
  const editor = page.getByRole('textbox', { name: 'SQL' })
  await editor.fill(`SELECT 'still ' || 'here'`)
  await page.locator('.sql-keyword').first().waitFor() // another member has served the highlighter
  await editor.press('Control+Enter')
  await page.getByRole('cell', { name: 'still here' }).waitFor()
  await page.getByText(/Continuing with node[23]/).waitFor({ state: 'attached' })
})

test('console - SQL: completes, explains, exports, and cancels', async () => {
  const page = await open('sql')
  const editor = page.getByRole('textbox', { name: 'SQL' })
  await editor.fill('')
  await editor.pressSequentially('SELECT * FROM ite')
  await page.getByRole('button', { name: 'items', exact: true }).waitFor()
  await editor.press('Tab')
  expect(await editor.inputValue()).toBe('SELECT * FROM items ')
  await editor.pressSequentially('LIMIT 3')
  await editor.press('Control+Enter')
  await page.getByRole('cell', { name: MARKUP }).waitFor()
  expect(await page.locator('td').allTextContents()).toContain(`x'00ff'`)
  expect(await page.locator('td').allTextContents()).toContain('שלום‹202E›abc')
  expect(await obstacles(page)).toEqual([])

  const saving = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Save as CSV' }).click()
  const csv = await readFile(await (await saving).path(), 'utf8')
  expect(csv).toContain(`1,${MARKUP},0x00ff\r\n2,'=1+1,\r\n`)

  await loseNode()
  await editor.fill('INSERT INTO items (id) VALUES (-1); SELECT count(*) AS n FROM items')
  await editor.press('Control+Enter')
  await page.getByRole('cell', { name: '100001' }).waitFor()
  await page.getByRole('button', { name: 'Explain' }).click()
  await page.getByText(/^SCAN items/).waitFor()
  await editor.fill('WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n')
  await editor.press('Control+Enter')
  await page.getByRole('button', { name: 'Cancel' }).click()
  await page.getByText('Cancelled.').waitFor()
  await execute('DELETE FROM items WHERE id = -1')
})

test('console - SQL: what runs at once is applied as a whole, with all triggers and results', async () => {
  const page = await open('sql')
  const editor = page.getByRole('textbox', { name: 'SQL' })
  const run = async (text: string): Promise<readonly string[]> => {
    await editor.fill(text)
    await editor.press('Control+Enter')
    if (/^(?:BEGIN; )?DELETE FROM carts(?:;|$)/.test(text)) await page.getByText('Run anyway').click()
    await page.getByRole('button', { name: 'Run', exact: true }).waitFor()
    return await page.locator('.outcome').allInnerTexts()
  }
  onTestFinished(() =>
    execute(...['orders', 'totals', 'carts'].map((name) => `DROP TABLE IF EXISTS ${name}`)),
  )
  await run(`CREATE TABLE orders (v); CREATE TABLE totals (kind); CREATE TABLE carts (name);
    INSERT INTO carts VALUES ('${MARKUP}'), ('b')`)
  const [made, ...others] = await run(`CREATE TRIGGER cheap AFTER UPDATE ON orders BEGIN
    UPDATE totals SET kind = CASE WHEN new.v > 1 THEN 'dear' ELSE 'cheap' END;
    DELETE FROM carts;
  END;`)
  expect([made, others]).toEqual(['Done.', []])
  const [trigger, carts] = await run(
    `SELECT count(*) AS triggers FROM sqlite_schema WHERE type = 'trigger'; SELECT name FROM carts WHERE name != 'b'`,
  )
  expect(trigger).toMatch(/triggers\s+integer\s+1$/)
  expect(carts?.endsWith(MARKUP)).toBe(true)

  const failed = await run(`DELETE FROM carts; SELECT '${MARKUP}' FROM missing; DELETE FROM orders`)
  expect(failed).toHaveLength(2)
  expect(failed[1]).toContain(MARKUP)
  expect(failed[1]).toContain('no such table: missing')
  await page.getByText('All statements were rolled back').waitFor()
  const tried = await run(
    'BEGIN; DELETE FROM carts; SELECT count(*) AS left FROM carts; ROLLBACK; SELECT 2 AS two',
  )
  expect(tried[2]).toMatch(/left\s+0$/)
  expect(tried).toHaveLength(5)
  await run('BEGIN; DELETE FROM carts; SELECT * FROM missing')
  await page.getByText('Uncommitted changes were rolled back').waitFor()

  const count = 'SELECT count(*) AS kept FROM carts'
  const kept = (rows: number) => [expect.stringMatching(new RegExp(`kept\\s+(?:integer\\s+)?${rows}$`))]
  const banner = page.getByText('A transaction is open')
  await run('BEGIN; DELETE FROM carts')
  await banner.waitFor()
  await run('SELECT * FROM missing')
  expect(await run(count)).toEqual(kept(0))
  expect(await obstacles(page)).toEqual([])
  await page.getByRole('link', { name: 'Tables' }).click()
  await page.getByText('The transaction was rolled back').waitFor()
  await page.getByRole('link', { name: 'SQL' }).click()
  expect(await run(count)).toEqual(kept(2))
  await run("BEGIN; DELETE FROM carts WHERE name = 'b'")
  await page.getByRole('button', { name: 'Commit' }).click()
  await banner.waitFor({ state: 'detached' })
  expect(await run(count)).toEqual(kept(1))
})

test('console - tables: the last page is as quick as the first, and rows can be edited', async () => {
  const page = await open('tables')
  await page.getByRole('gridcell', { name: MARKUP }).waitFor()
  expect(await obstacles(page)).toEqual([])
  await page.getByRole('button', { name: 'Last' }).click()
  await page.getByRole('gridcell', { name: '100000' }).first().waitFor()
  await page.getByRole('button', { name: 'First' }).click()
  await page.getByRole('gridcell', { name: MARKUP }).waitFor() // until then, row 2 is that of the last page
  await page.getByRole('button', { name: 'Edit row 2', exact: true }).click()
  const field = page.getByRole('textbox', { name: '<b>name</b>' })
  await expect.poll(() => field.inputValue()).toBe('=1+1')
  expect(await obstacles(page)).toEqual([])

  await loseNode()
  await field.fill('=2+2')
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByRole('gridcell', { name: '=2+2' }).waitFor()
  await execute(`UPDATE items SET "<b>name</b>" = '=1+1' WHERE id = 2`)
})

test('console - keys: created, found, changed and deleted', async () => {
  const page = await open('keys')
  const make = async (name: string, value: string): Promise<void> => {
    await page.getByRole('button', { name: 'New key' }).click()
    await page.getByRole('textbox', { name: 'Key', exact: true }).fill(name)
    await page.getByRole('textbox', { name: 'Value' }).fill(value)
    await page.getByRole('button', { name: 'Save' }).click()
    await page.getByRole('button', { name }).waitFor()
  }
  await make('cart/anna', MARKUP)
  expect(await obstacles(page)).toEqual([])
  await loseNode()
  await make('cart/bert', 'milk')
  await page.getByRole('button', { name: 'cart/anna' }).click()
  await page.getByRole('button', { name: 'Delete' }).click()
  await page.getByRole('button', { name: 'Confirm delete' }).click()
  await expect.poll(() => page.getByRole('button', { name: 'cart/anna' }).count(), SOON).toBe(0)
})

test('console - topics and changes continue when the node dies', async () => {
  const page = await open('topics')
  await page.getByRole('textbox', { name: 'Topic' }).fill('news')
  await page.getByRole('button', { name: 'Subscribe' }).click()
  const message = page.getByRole('textbox', { name: 'Message', exact: true })
  await page.getByText('No messages yet.').waitFor()
  await expect.poll(() => page.getByText('Connecting…').count(), SOON).toBe(0)
  await message.fill(MARKUP)
  await page.getByRole('button', { name: 'Publish' }).click()
  await page.getByRole('listitem').filter({ hasText: MARKUP }).waitFor()
  expect(await obstacles(page)).toEqual([])

  const changes = await open('changes')
  await changes.getByText('Waiting for a write.').waitFor()
  await execute(`INSERT INTO items (id, "<b>name</b>") VALUES (-2, 'before')`)
  await changes.getByRole('listitem').filter({ hasText: 'before' }).waitFor()
  expect(await obstacles(changes)).toEqual([])
  await loseNode()
  await cluster.leader()
  await execute(`UPDATE items SET "<b>name</b>" = 'after' WHERE id = -2`)
  await changes.getByRole('listitem').filter({ hasText: 'after' }).waitFor()
  await changes.getByRole('button', { name: 'Rewind' }).last().click()
  await expect.poll(() => changes.getByRole('listitem').count(), SOON).toBeGreaterThan(0)

  await page.getByText('The connection was lost.').waitFor()
  await message.fill('still here')
  await page.getByRole('button', { name: 'Publish' }).click()
  await page.getByRole('listitem').filter({ hasText: 'still here' }).waitFor()
  await execute('DELETE FROM items WHERE id = -2')
})

test('console - a browser finds the console at the root, and there kept topics that nobody follows', async () => {
  const { url = '' } = cluster.nodes[0] ?? {}
  expect(await (await fetch(url)).text()).toContain('/db/') // programs still get the routes
  await keepTopic('archive')
  const page = await open('topics')
  await page.getByRole('button', { name: 'archive' }).waitFor()
  await page.goto(url)
  expect(page.url()).toBe(`${url}/console/`)
  await page.locator('.summary').waitFor()
})

test('console - a backup says what it leaves out', async () => {
  await keepTopic('archive')
  const page = await open('backup')
  await page.getByRole('button', { name: 'Save as SQL', exact: true }).click()
  await page.getByText(/^Not in the backup: .*kept topics/).waitFor()
  expect(await obstacles(page)).toEqual([])
})

test('console - an endless statement can be stopped', async () => {
  const page = await open('activity')
  // The page shows one message at a time, so this one must not come after the one that is checked.
  await Promise.all([page.getByText(/Continuing with node[23]/).waitFor({ state: 'attached' }), loseNode()])
  const leader = await cluster.leader()
  const sql = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n'
  const endless = fetch(`${leader.url}/db/query?timeout=2m`, { method: 'POST', body: JSON.stringify([sql]) })
  const row = page
    .getByRole('region', { name: 'Running statements' })
    .getByRole('row')
    .filter({ hasText: 'RECURSIVE' })
  await row.waitFor()
  expect(await obstacles(page)).toEqual([])
  await row.getByRole('button', { name: 'Terminate' }).click()
  await page.getByRole('button', { name: 'Confirm terminate' }).click()
  expect(await (await endless).text()).toContain('an operator has ended the statement')
  await expect
    .poll(() => page.locator('.toast').textContent(), SOON)
    .toContain('The statement was terminated')
})

test('console - a message stays if it appears just as the previous one expires', async () => {
  const page = await open('tables/items')
  await page.evaluate(`{
    const later = setTimeout
    globalThis.expiries = []
    globalThis.setTimeout = (run, ms) => (ms === 6000 ? -expiries.push(run) : later(run, ms))
    navigator.clipboard.writeText = async () => {}
  }`)
  for (const count of [1, 2]) {
    await page.locator('.copy-as button[title]').first().click()
    await expect.poll(() => page.evaluate('expiries.length')).toBe(count)
  }
  await page.evaluate('expiries[0]()')
  expect(await page.locator('.toast').textContent()).toContain('Copied')
  await page.evaluate('expiries[1]()')
  await page.locator('.toast').waitFor({ state: 'hidden' })
})

test('console - a backup is checked before it replaces anything, and the console says what will be lost', async () => {
  const directory = await temporaryDirectory('console')
  onTestFinished(() => removeDirectory(directory))
  const page = await open('backup')
  const saving = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Save as SQLite file' }).click()
  const file = join(directory, 'backup.db')
  await (await saving).saveAs(file)
  await execute(`INSERT INTO items (id) VALUES (-3)`)

  await loseNode()
  const damaged = join(directory, 'damaged.db')
  await writeFile(damaged, (await readFile(file)).fill(7, 8_000, 20_000))
  const input = page.locator('input[type=file]')
  await expect
    .poll(async () => {
      await input.setInputFiles(damaged)
      await page.getByRole('alert').waitFor()
      return await page.getByRole('alert').textContent()
    }, SOON)
    .toMatch(/database|malformed|page|Tree/i)
  await input.setInputFiles(file)
  await page.getByText('All writes since this backup will be lost').waitFor()
  expect(await page.locator('td.bad').textContent()).toBe('100,000')
  expect(await obstacles(page)).toEqual([])
  const replace = page.getByRole('button', { name: 'Replace the database' })
  expect(await replace.isDisabled()).toBe(true)
  await page.getByRole('textbox', { name: /type its name/ }).fill('default')
  await execute('PRAGMA debros_extended_errors = ON')
  await replace.click()
  await page.getByText('Restored backup.db').waitFor()
  await page.getByText('Turned debros_extended_errors back on').waitFor()
})

test('console - namespaces: limits are edited, and a deletion needs the name', async () => {
  await fetch(`${cluster.nodes[0]?.url}/namespaces/shop/db/execute`, {
    method: 'POST',
    body: '["CREATE TABLE t (v)"]',
  })
  const page = await open('namespaces')
  const row = page.getByRole('row').filter({ hasText: 'shop' })
  const storage = page.getByRole('textbox', { name: 'size of the database' })
  await row.getByRole('button', { name: 'Manage' }).click()
  await storage.fill(MARKUP)
  await storage.press('Enter')
  await page.getByRole('alert').filter({ hasText: 'such as 1GB' }).waitFor()
  expect(await obstacles(page)).toEqual([])
  await storage.fill('1 gb')
  await storage.press('Enter')
  await page.getByText('The limits were saved').waitFor()
  await page.reload()
  await row.getByRole('button', { name: 'Manage' }).click()
  expect(await storage.inputValue()).toBe('1GB')
  expect(await page.getByRole('button', { name: 'Delete namespace' }).isDisabled()).toBe(true)
  await page.getByRole('textbox', { name: 'type its name' }).fill('shop')
  await page.getByRole('button', { name: 'Delete namespace' }).click()
  await page.getByRole('cell', { name: 'shop (deleted)' }).waitFor()
})

test('console - keys are issued, used and revoked, and it shows by whom', async () => {
  const page = await open('access')
  await page.getByRole('button', { name: 'Issue key' }).click()
  await page.getByRole('textbox', { name: 'Name', exact: true }).fill('till 3')
  expect(await obstacles(page)).toEqual([])
  await page.getByRole('button', { name: 'Issue', exact: true }).click()
  const text = (await page.locator('.secret').textContent()) ?? ''
  await page.getByRole('button', { name: 'Close' }).first().click()
  await page.getByRole('cell', { name: 'till 3' }).waitFor()
  expect(await obstacles(page)).toEqual([])

  // The owner of a limited key sees the permitted parts, and why others are missing.
  const limited = await open('sql')
  await limited.getByRole('button', { name: 'Log in' }).click()
  expect(await obstacles(limited)).toEqual([])
  await limited.getByRole('textbox', { name: 'API key' }).fill(text)
  await limited.getByRole('button', { name: 'Log in' }).click()
  await limited.getByText('You have read-only access.').waitFor()
  await limited.getByRole('link', { name: 'Access' }).click()
  await limited.getByText('the API key does not include the right "admin"').waitFor()

  await loseNode()
  await page.getByRole('button', { name: 'Revoke' }).click()
  await page.getByRole('button', { name: 'Confirm revoke' }).click()
  await page.getByRole('listitem').filter({ hasText: 'key revoked' }).waitFor()
  await limited.getByRole('link', { name: 'SQL' }).click()
  await limited.getByRole('textbox', { name: 'SQL' }).fill('SELECT 1')
  await limited.getByRole('button', { name: 'Run' }).click()
  await limited
    .getByRole('alert')
    .filter({ hasText: /revoked/ })
    .first()
    .waitFor()
})

test('console - rules: shows what a person can see and do, and warns of tables without rules', async () => {
  const wallet = `0x${'aB'.repeat(20)}`
  const table = `"${MARKUP}"`
  onTestFinished(() =>
    execute(
      `DROP TABLE IF EXISTS ${table}`,
      'DROP TABLE IF EXISTS debros_rules',
      'DROP TABLE IF EXISTS other',
    ),
  )
  await execute(
    `CREATE TABLE ${table} (size AS (length(owner)), owner, level, until)`,
    `INSERT INTO ${table} (owner, level) VALUES ('${MARKUP}', 1), ('${MARKUP}', 2), ('${wallet.toLowerCase()}', 1)`,
    `INSERT INTO debros_rules VALUES
      ('${MARKUP}', 'read', 'owner = caller() AND level <= coalesce(claim(''level''), 1)'),
      ('${MARKUP.toUpperCase()}', 'update', 'owner = caller()'), ('${MARKUP}', 'delete', 'until > 1')`,
  )
  await execute(`ALTER TABLE ${table} DROP COLUMN until`) // the last rule is wrong from now on
  const page = await open('rules')
  const card = page.getByRole('region', { name: `Rules of ${MARKUP}` })
  await card.waitFor()
  expect(await page.locator('details h2').textContent()).toBe('items')
  expect(await page.getByRole('alert').innerText()).toContain('no such column: until')
  expect(await card.locator('dd').allInnerTexts()).toEqual([
    expect.stringMatching(/^owner = caller\(\) AND level/),
    'denied',
    'owner = caller()',
    expect.stringMatching(/^until > 1\s+Saved, but denied/),
  ])
  const actAs = async (user: string, claims = '') => {
    await page.getByRole('button', { name: /Act as a user|Change user/ }).click()
    await page.getByRole('textbox', { name: 'Caller' }).fill(user)
    await page.getByRole('textbox', { name: 'Claims' }).fill(claims)
    await page.getByRole('button', { name: 'Act as this user' }).click()
  }
  for (const [seen, user, claims] of [
    [1, MARKUP],
    [0, 'nobody'],
    [1, wallet],
    [2, MARKUP, 'role=007\nlevel=2'],
  ]) {
    await actAs(user, claims)
    await card.getByText(`Sees ${seen} of 3 rows`).waitFor()
  }
  expect(await obstacles(page)).toEqual([])
  await actAs('nobody', 'clerk')
  await page.getByRole('alert').filter({ hasText: 'write claims as name=value' }).waitFor()
  await execute(`DROP TABLE ${table}`, 'CREATE TABLE other (a)', 'DROP TABLE debros_rules')
  await page.getByRole('button', { name: 'Stop acting' }).click()
  await page.reload()
  await page.getByText('2 tables have no rules').waitFor()
})

test("console - other sites' pages may not call", async () => {
  const [node] = cluster.nodes
  const ask = async (headers: Record<string, string>): Promise<number> =>
    (await fetch(`${node?.url}/console/api/session`, { method: 'POST', headers })).status
  expect(await ask({})).toBe(200)
  expect(await ask({ origin: cluster.nodes[1]?.url ?? '' })).toBe(200)
  expect(await ask({ origin: 'https://shop.example' })).toBe(403)
  expect(await ask({ origin: 'http://127.0.0.1:1' })).toBe(403)
  expect(await ask({ origin: 'null' })).toBe(403)
})

test('console - a wallet logs in, and has the rights that its namespace gives it', async () => {
  const wallet = ethereumWallet()
  const page = await open('sql')
  await page.exposeFunction('signWithTestWallet', (text: string) => wallet.sign(text))
  // Announces a wallet like a browser extension (EIP-6963).
  await page.evaluate(`addEventListener('eip6963:requestProvider', () => {
    const provider = {
      request: async ({ method, params }) => {
        if (method === 'eth_requestAccounts') return [${JSON.stringify(wallet.address)}]
        const bytes = params[0].slice(2).match(/../g).map((byte) => parseInt(byte, 16))
        return await signWithTestWallet(new TextDecoder().decode(new Uint8Array(bytes)))
      },
    }
    dispatchEvent(new CustomEvent('eip6963:announceProvider', { detail: { info: { name: 'Test wallet' }, provider } }))
  })`)
  await page.getByRole('button', { name: 'Log in' }).click()
  await page.getByRole('button', { name: 'Test wallet' }).click()
  await page.getByRole('button', { name: 'Log out' }).waitFor()
  await page.getByRole('textbox', { name: 'SQL' }).fill('SELECT 1')
  await page.getByRole('button', { name: 'Run' }).click()
  await page.getByText(/served by/).waitFor()
  // A token is valid for minutes. After that, the page gets a new one.
  await page.evaluate(`sessionStorage.debros = sessionStorage.debros.replace(/Bearer [^"]+/, 'Bearer a.b.c')`)
  await page.reload()
  await page.getByRole('button', { name: 'Log out' }).waitFor()
  await page.getByRole('link', { name: 'Activity' }).click()
  await page.getByText('this is for users of the cluster, not for API keys and wallets').waitFor()
})
