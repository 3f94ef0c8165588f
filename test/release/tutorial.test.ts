/**
 * Runs the commands of docs/tutorial.md as they stand, and does in Chromium what its text says. The tests build on each other.
 * Needs a package registry, root, ip, nft and Pebble. SCREENSHOTS=DIR saves pictures, including the manual's board.png.
 * INSTALLED=DIR copies an installed project instead of creating one, to save time while you work on this test.
 */
import { createHmac } from 'node:crypto'
import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import chromium from '@sparticuz/chromium'
import { type Browser, type Page, chromium as playwright } from 'playwright-core'
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import { commandLine } from '../../src/cli/dev/dev-plan.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { waitFor } from '../processes/wait.ts'
import { ROOT, samplesOf } from '../samples/pages.ts'
import { cutOff, DEV_HOST, DOMAIN, type Machine, startNetwork } from './tutorial/network.ts'
import { Terminal } from './tutorial/terminal.ts'

vi.setConfig({ testTimeout: 900_000, hookTimeout: 900_000 })

const MINUTE_MS = 60_000
const SITE = `https://${DOMAIN}`
const CONSOLE = `https://console.${DOMAIN}/console/`
const PASSWORD = 'correct horse'
const WEBHOOK_SECRET = 'shared-with-the-sender'
const DESKTOP = { viewport: { width: 1360, height: 680 } }
const PHONE = { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true }
const LANDSCAPE = `<body style="margin:0"><svg viewBox="0 0 300 200" width="900">
  <linearGradient id="sky" x2="0" y2="1"><stop stop-color="#8d7bf0"/><stop offset=".65" stop-color="#ffc9a3"/></linearGradient>
  <path d="M0 0h300v200H0z" fill="url(#sky)"/><circle cx="205" cy="88" r="24" fill="#fff3d6"/>
  <path d="M0 125l45-42 25 20 42-48 68 68 30-17 30 14 35-35 25 22v93H0z" fill="#9377cf"/>
  <path d="M0 150l60-30 65 32 55-20 50 18 70-28v78H0z" fill="#5d4ba6"/>
  <path d="M0 168q70-16 150 8t150-8v32H0z" fill="#2c2560"/></svg>`

const blocks = samplesOf('docs/tutorial.md').filter(({ language }) => language === 'sh')
const terminals: Terminal[] = []
// These machines have no SSH. test/machines runs `cluster up`.
const unused = new Set(blocks.filter(({ text }) => !text.includes('cluster up')))
const nodes: Terminal[] = []
let directory: string
let network: Awaited<ReturnType<typeof startNetwork>>
let laptop: Terminal
let browser: Browser

function block(containing: string) {
  const found = blocks.find(({ text }) => text.includes(containing))!
  unused.delete(found)
  return found.text
}

/** Only a terminal without a machine reaches the package registry. */
function terminal(folder: string, machine?: Machine) {
  const env = machine
    ? {
        ...network.env,
        HOME: directory,
        PATH: `${directory}/board/node_modules/.bin:${process.env.PATH}`,
        npm_config_update_notifier: 'false',
      }
    : process.env
  terminals.push(new Terminal(join(directory, folder), env, machine))
  return terminals.at(-1)!
}

function edit(path: string, from: string | RegExp, to: string) {
  const text = readFileSync(join(directory, path), 'utf8')
  expect(text).toMatch(from)
  writeFileSync(join(directory, path), text.replace(from, to))
}

beforeAll(async () => {
  directory = await temporaryDirectory('tutorial')
  network = await startNetwork(directory)
  const install = `(cd '${ROOT}'; npm pack --silent --pack-destination '${directory}')
    DEBROS_TARBALL=$(echo "$PWD"/*.tgz)\n${block('debros init')}`
  await terminal('.').run(process.env.INSTALLED ? 'cp -a "$INSTALLED" board' : install)
  laptop = terminal('board', network.laptop)
  const executablePath = join(directory, 'chromium')
  const command = commandLine([...network.laptop.enter, await chromium.executablePath()])
  writeFileSync(executablePath, `#!/bin/sh\nexec ${command} "$@"`, { mode: 0o755 })
  // Chromium has a trust store of its own. The deploy command and curl verify the certificate.
  browser = await playwright.launch({
    executablePath,
    args: ['--no-sandbox', '--no-proxy-server', '--ignore-certificate-errors'],
  })
})

afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') {
    for (const { output } of terminals) console.log(output.slice(-4_000))
    for (const page of browser.contexts().flatMap((context) => context.pages()))
      console.log(await page.innerText('body', { timeout: 2_000 }).catch(String))
  }
  for (const context of browser.contexts()) await context.close()
  network.changeClientAddress()
})

afterAll(async () => {
  await browser?.close()
  for (const one of terminals) one.signal(nodes.includes(one) ? 'SIGKILL' : 'SIGTERM')
  await network?.stop()
  await removeDirectory(directory)
})

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true })
const card = (page: Page, title: string) => page.getByRole('article').filter({ hasText: title })
const column = (page: Page, name: string) => page.getByRole('region', { name })
const hasStatus = (page: Page, text: string | RegExp) => page.getByRole('status').getByText(text).waitFor()
const hasPhoto = (page: Page) =>
  page.waitForFunction('document.querySelector("img.photo")?.naturalWidth === 900')

async function screenshot(page: Page, name: string) {
  if (process.env.SCREENSHOTS) await page.screenshot({ path: join(process.env.SCREENSHOTS, `${name}.png`) })
}

async function enter(within: Pick<Page, 'getByLabel'>, label: string, text: string) {
  const input = within.getByLabel(label, { exact: true })
  await expect.poll(() => input.inputValue()).toBe('')
  await input.fill(text)
  await input.press('Enter')
}

async function newPage(device = DESKTOP) {
  const page = await browser.newPage(device)
  page.setDefaultTimeout(MINUTE_MS)
  return page
}

/** Wait for this before signing in: a service worker can miss a page that reloads while it activates. */
const isCached = (page: Page) => page.waitForFunction('navigator.serviceWorker.controller')

async function visit(url: string, device = DESKTOP) {
  const page = await newPage(device)
  await page.goto(url)
  if (url === SITE) await isCached(page)
  return page
}

/** Reads the code from a terminal that shows the app's log. */
async function withCode(page: Page, mode: string, name: string, password?: string) {
  const sinceMs = Math.floor(Date.now() / 1_000) * 1_000
  await button(page, mode).click()
  await enter(page, 'Email', `${name}@example.org`)
  const mail = new RegExp(`(\\S+) \\S+ Mail to ${name}@example.org: Your code is (\\d{10})`, 'g')
  const look = async () =>
    terminals
      .flatMap(({ output }) => [...output.matchAll(mail)])
      .findLast(([, time]) => Date.parse(time!) >= sinceMs)?.[2]
  if (password) await page.getByLabel('New password').fill(password)
  await screenshot(page, 'code')
  await enter(page, 'Code', await waitFor(`the mail to ${name}`, look, { servers: [] }))
  await hasStatus(page, 'Synced')
  return page
}

const signUp = async (url: string, name: string, device = DESKTOP) =>
  withCode(await visit(url, device), 'Create account', name, PASSWORD)

async function signIn(page: Page, name: string, password = PASSWORD) {
  await page.getByLabel('Email').fill(`${name}@example.org`)
  await enter(page, 'Password', password)
  await hasStatus(page, 'Synced')
  return page
}

/** Returns the status. */
function post(path: string, body: unknown, headers: string[] = []) {
  const args = ['content-type: application/json', ...headers].flatMap((header) => ['-H', header])
  const request = commandLine([...args, '-d', JSON.stringify(body), SITE + path])
  return Number(
    network.laptop.run(
      `curl -sS -m 60 --connect-timeout 8 --noproxy '*' --cacert root.pem -o /dev/null -w '%{http_code}' ${request}`,
    ),
  )
}

function webhook(task: unknown, { secret = WEBHOOK_SECRET, time = Math.floor(Date.now() / 1_000) } = {}) {
  const signature = createHmac('sha256', secret)
    .update(`${time}.${JSON.stringify(task)}`)
    .digest('hex')
  return post('/api/tasks', task, [`x-timestamp: ${time}`, `x-signature: ${signature}`])
}

async function startNode(i: number) {
  cpSync(join(directory, 'board/cluster.secret'), join(directory, `host${i}/cluster.secret`))
  nodes[i] = terminal(`host${i}`, network.hosts[i])
  await nodes[i].run(block('debros node'), '')
}

async function untilServing({ address }: Machine) {
  await terminal('.', network.laptop).run(
    `curl -fsS -m 20 --retry 30 --retry-delay 2 --retry-all-errors --cacert root.pem --resolve ${DOMAIN}:443:${address} ${SITE}/api/auth/jwks`,
  )
}

async function measure(what: string, work: Promise<unknown>) {
  const sinceMs = performance.now()
  await work
  console.log(`${what}: ${Math.round(performance.now() - sinceMs)} ms`)
}

async function addTask(page: Page, title: string, name = 'To do') {
  await enter(column(page, name), 'New task', title)
  await card(page, title).waitFor()
}

/** Asks the gateway directly, with the user's token or without any. */
function query(page: Page, sql: string, hasToken = true) {
  return page.evaluate(
    async ({ sql, hasToken }) => {
      const { token } = await (await fetch('/api/auth/token')).json()
      const headers = hasToken ? { authorization: `Bearer ${token}` } : {}
      const response = await fetch('/v1/db/query', { method: 'POST', headers, body: JSON.stringify({ sql }) })
      return { status: response.status, ...(await response.json()) }
    },
    { sql, hasToken },
  )
}

const valuesOf = async (page: Page, sql: string) => (await query(page, sql)).rows?.flat()

test('tutorial - takes at most seven commands, with five flags each', () => {
  const path = blocks.slice(
    0,
    blocks.findIndex(({ text }) => text.includes('db:generate')),
  )
  const commands = path.flatMap(({ text }) => text.replaceAll('\\\n', '').trim().split('\n'))
  expect(commands.length).toBeLessThanOrEqual(7)
  for (const command of commands) expect(command.split(/ --?\w/).length - 1).toBeLessThanOrEqual(5)
})

test('tutorial - two projects in development, side by side', async () => {
  const listeners = () => network.laptop.run('ss -Hltn').split('\n').length
  const before = listeners()
  await terminal('.', network.laptop).run('debros init shop; cp -al board/node_modules shop')
  const [board, shop, other] = [
    terminal('board', network.laptop),
    terminal('shop', network.laptop),
    terminal('shop', network.laptop),
  ]
  const [, url = ''] = /live at (\S+)/.exec(await board.run(block('npm run dev'), 'is live at'))!
  const developer = await signUp(url, 'dev')
  await enter(developer, 'New team', 'Trial')
  await addTask(developer, 'Try it')
  await expect.poll(() => valuesOf(developer, 'SELECT title FROM tasks')).toEqual(['Try it'])
  expect(await query(developer, 'SELECT 1', false)).toMatchObject({ status: 401 })
  for (const file of ['data/dev/cluster.secret', 'dist/server/index.js'])
    expect(await developer.evaluate(`fetch('/${file}').then(({ status }) => status)`)).toBe(403)

  await shop.run(`APP_URL=http://${DEV_HOST}:8080 npm run dev`, 'is live at')
  const keeper = await withCode(await visit(`http://${DEV_HOST}:8080`), 'Use a code', 'keeper')
  expect(await valuesOf(keeper, 'SELECT caller()')).toEqual([expect.stringMatching(/^shop:/)])
  edit('shop/server/webhook.ts', 'is not set', 'was reloaded')
  await expect
    .poll(() => keeper.evaluate("fetch('/api/tasks').then((one) => one.text())"))
    .toContain('was reloaded')
  await other.run(`npm run db:generate -- --custom --name price
    echo 'ALTER TABLE tasks ADD price;' > migrations/0002_price.sql; npm run db:migrate`)
  expect(await valuesOf(keeper, 'SELECT count(price) FROM tasks')).toEqual([0])
  expect((await query(developer, 'SELECT price FROM tasks')).error).toContain('no such column')

  // A code that cannot be delivered is not reported as sent.
  await other.run('echo smtp://127.0.0.1:25 | debros deploy secret set SMTP_URL --dev')
  await button(keeper, 'Sign out').click()
  await button(keeper, 'Reset password').click()
  await enter(keeper, 'Email', 'keeper@example.org')
  await keeper.getByText('could not be sent').waitFor()
  for (const one of [board, shop]) one.signal('SIGINT')
  await expect.poll(listeners).toBe(before)
})

test('tutorial - deploys on three hosts, with a certificate', async () => {
  await laptop.run(block('openssl'))
  for (const i of network.hosts.keys()) await startNode(i)
  await laptop.run(block('DEBROS_DEPLOY_KEY'))
  await laptop.run(block('npm run deploy'))
  await laptop.run(block('npm run logs'))
  for (const host of network.hosts) await untilServing(host)
  await laptop.run(
    `curl -fs --retry 30 --retry-delay 2 --retry-all-errors --cacert ../root.pem -o /dev/null ${CONSOLE}`,
  )
  const ca = readFileSync(join(directory, 'pebble.log'), 'utf8')
  expect(ca).toContain(`validate w/ HTTP: http://${DOMAIN}:80/`)
  expect(ca.match(/Issued certificate/g)).toHaveLength(2)
  await laptop.run(`test "$(curl -sw '%{redirect_url}' http://${DOMAIN}/a)" = ${SITE}/a`)
  const page = await visit(SITE)
  await button(page, 'Continue').waitFor()
  await screenshot(page, 'sign-in')
})

test('tutorial - users work together, offline and through a migration', async () => {
  // Two users work together.
  const anna = await signUp(SITE, 'anna')
  for (const name of ['Website', 'Mountain retreat']) await enter(anna, 'New team', name)
  await anna.getByRole('heading', { name: 'Mountain retreat' }).waitFor()
  await button(anna, 'Members').click()
  await enter(anna, 'Email to invite', 'Ben@example.org')
  await anna.getByText('Invited').waitFor()
  await screenshot(anna, 'members')
  await anna.keyboard.press('Escape')
  const ben = await signUp(SITE, 'ben', PHONE)
  await button(ben, 'Join').click()
  await addTask(anna, 'Book the cabin')
  await addTask(ben, 'Agree on a date')
  await card(ben, 'Book the cabin').getByLabel('Move to In progress').click()
  await column(anna, 'In progress').getByText('Book the cabin').waitFor()
  await card(anna, 'Agree on a date').dragTo(column(anna, 'Done'))
  await column(ben, 'Done').getByText('Agree on a date').waitFor()

  // Offline, a task and its photo survive a reload.
  const camera = await browser.newPage()
  await camera.setContent(LANDSCAPE)
  const photo = { name: 'ridge.png', mimeType: 'image/png', buffer: await camera.locator('svg').screenshot() }
  await ben.context().setOffline(true)
  await ben.reload()
  await column(ben, 'In progress').getByLabel('Attach a photo').setInputFiles(photo)
  await addTask(ben, 'Scout the sunrise hike', 'In progress')
  await ben.reload()
  await hasStatus(ben, /Offline · \d pending/) // a reload may forget the latest confirmations
  await hasPhoto(ben)
  expect(await ben.getByRole('alert').allInnerTexts()).toEqual([])
  await screenshot(ben, 'phone')
  expect(await card(anna, 'Scout').count()).toBe(0)
  await ben.context().setOffline(false)
  await hasPhoto(anna)

  edit('board/src/schema.ts', 'title: text().notNull(),', '$& notes: text(),')
  await laptop.run(block('db:generate'))
  expect(await query(anna, 'SELECT DISTINCT notes FROM tasks')).toMatchObject({ rows: [[null]] })
  await addTask(ben, 'Ask everyone about allergies')
  await card(anna, 'allergies').waitFor()

  await addTask(anna, 'Plan the roadmap workshop for Friday morning')
  await addTask(anna, 'Get the budget approved', 'Done')
  await addTask(ben, 'Buy train tickets')
  await card(ben, 'budget').waitFor()
  await card(anna, 'tickets').waitFor()
  expect(await query(anna, 'SELECT count(*) FROM tasks')).toMatchObject({ rows: [[7]] })

  // The new build takes over Anna's replica, and shows Ben's photo offline.
  await anna.evaluate(`new Promise((resolve) => {
    navigator.serviceWorker.oncontrollerchange = () => resolve()
    navigator.serviceWorker.ready.then((worker) => worker.update())
  })`)
  await anna.reload()
  await hasStatus(anna, 'Synced')
  await hasPhoto(anna)
  await anna.context().setOffline(true)
  await anna.reload()
  await hasPhoto(anna)
  await anna.context().setOffline(false)
  await hasStatus(anna, 'Synced')
  await anna.mouse.move(0, 0)
  await screenshot(anna, 'board')
  await anna.emulateMedia({ colorScheme: 'dark' })
  await screenshot(anna, 'dark')

  // A third user can sign up on the remaining nodes, and sees nothing.
  const cleo = await signUp(SITE, 'cleo')
  await cleo.getByText('No teams yet').waitFor()
  for (const table of ['teams', 'members', 'tasks'])
    expect(await query(cleo, `SELECT count(*) FROM ${table}`)).toMatchObject({ rows: [[0]] })
  expect((await query(cleo, 'SELECT * FROM auth_session')).error).toMatch(/rule/)
  expect(await query(cleo, 'SELECT 1', false)).toMatchObject({ status: 401 })
  await button(cleo, 'Sign out').click()
  await button(cleo, 'Create account').waitFor()

  // A removed member learns that his pending write was rejected.
  await ben.context().setOffline(true)
  await ben.reload()
  await addTask(ben, 'Too late')
  await button(anna, 'Members').click()
  await button(anna, 'Remove ben@example.org').click()
  await button(anna, 'Remove').click()
  await expect
    .poll(() => query(anna, "SELECT count(*) FROM members WHERE email LIKE 'ben%'"))
    .toMatchObject({ rows: [[0]] })
  await ben.context().setOffline(false)
  await ben.getByText('Not saved: Add “Too late”').waitFor()
  await ben.getByText('No teams yet').waitFor()
  await screenshot(ben, 'rejected')
  await button(ben, 'Dismiss').click()
  await ben.getByRole('alert').waitFor({ state: 'detached' })

  // An expired session leads back to the sign-in form.
  await ben.context().clearCookies()
  await ben.reload({ waitUntil: 'commit' })
  await button(ben, 'Create account').waitFor()
})

test('tutorial - only the owner of an address gets an account, and a rotation only signs out', async () => {
  const dora = { email: 'dora@example.org', name: 'Dora', password: 'chosen by another' }
  expect(post('/api/auth/sign-up/email', dora)).toBe(400)
  expect(post('/api/auth/email-otp/reset-password', { ...dora, otp: '0000000000' })).toBe(400)
  const page = await signUp(SITE, 'dora')
  expect(post('/api/auth/sign-in/email', dora)).toBe(401)
  const second = await withCode(await visit(SITE), 'Reset password', 'dora', `new ${PASSWORD}`)
  await button(page, 'Create account').waitFor()
  expect(await query(page, 'SELECT 1')).toMatchObject({ status: 401 })
  network.changeClientAddress()
  expect(post('/api/auth/sign-in/email', { ...dora, password: PASSWORD })).toBe(401)
  await laptop.run('debros deploy secret rotate BETTER_AUTH_SECRETS')
  await button(second, 'Create account').waitFor()
  expect(await query(second, 'SELECT 1')).toMatchObject({ status: 401 })
  const third = await signIn(await visit(SITE), 'dora', `new ${PASSWORD}`)

  // The nodes share one limit, which spares the reads.
  const statuses = Array.from({ length: 11 }, (_, i) => {
    network.resolveFirst(i)
    return post('/api/auth/sign-in/email-otp', { ...dora, otp: '0' })
  })
  expect(statuses.at(-1)).toBe(429)
  for (let i = 0; i < 110; i++) expect(await valuesOf(third, 'SELECT 1')).toEqual([1])
})

test('tutorial - a user deletes the account', async () => {
  network.changeClientAddress()
  const page = await signUp(SITE, 'finn')
  const other = await withCode(await visit(SITE), 'Use a code', 'finn')
  await enter(other, 'New team', 'Brief')
  await button(page, 'Brief').waitFor()
  await button(page, 'Delete account').click()
  await page.getByLabel('Confirm with your password').fill(PASSWORD)
  await button(page, 'Delete for good').click()
  for (const device of [page, other]) await button(device, 'Create account').waitFor()
  expect(post('/api/auth/sign-in/email', { email: 'finn@example.org', password: PASSWORD })).toBe(401)
})

test('tutorial - the webhook and the schedule', async () => {
  expect(webhook({})).toBe(404)
  // From here on, the digest is sent every minute, and a trigger records each tick.
  edit('board/debros.json', '0 7 * * *', '* * * * *')
  await laptop.run('npm run db:generate -- --custom --name ticks')
  writeFileSync(
    globSync(join(directory, 'board/migrations/*_ticks.sql'))[0]!,
    `CREATE TABLE ticks (time INTEGER);
     CREATE TRIGGER tick AFTER INSERT ON digests BEGIN INSERT INTO ticks VALUES (new.sent); END;
     INSERT INTO debros_rules (on_table, action, allow) VALUES ('ticks', 'read', '1');`,
  )
  await laptop.run(`debros deploy; echo ${WEBHOOK_SECRET} | debros deploy secret set WEBHOOK_SECRET`)
  const anna = await signIn(await visit(SITE), 'anna')
  const [team, otherTeam] = await valuesOf(anna, 'SELECT id FROM teams ORDER BY name')
  const task = { id: 'first', team, title: 'From outside' }
  expect([webhook(task, { secret: 'wrong' }), webhook(task, { time: 1 }), post('/api/tasks', task)]).toEqual([
    401, 401, 401,
  ])
  expect(
    [null, 'x'.repeat(5_000), { ...task, team: 'none' }, task, task, { ...task, team: otherTeam }].map(
      (body) => webhook(body),
    ),
  ).toEqual([400, 413, 422, 200, 200, 422])
  await card(anna, 'From outside').waitFor()
})

test('tutorial - the console acts as a real user, and shows the certificate', async () => {
  const [file] = globSync(join(directory, 'host0/data/**/operator.user'))
  const key = network.hosts[0].run(
    `curl -fsS --noproxy '*' -u "$(cat ${file})" -H 'X-Namespace: board' -d '{"name":"console","rights":["admin"]}' --cacert trusted.pem ${CONSOLE}api/key-issue`,
  )
  const page = await newPage()
  await page.goto(`${CONSOLE}#/deployments`)
  await page.getByRole('textbox', { name: 'API key' }).fill(JSON.parse(key).text)
  await button(page, 'Log in').click()
  await page.getByText('Valid until').waitFor()
  await page.getByRole('link', { name: 'Users' }).click()
  await page.getByRole('button', { name: /^Act as anna/ }).click()
  await button(page, 'tasks').click()
  await page.getByRole('gridcell', { name: 'From outside' }).waitFor()
})

const FAULTS = ['killed', 'cut off'].flatMap((fault) => [0, 1, 2].map((i) => [i, fault] as const))

test.each(FAULTS)('tutorial - the app works while host %i is %s', async (i, fault) => {
  const [host, name, isKilled] = [network.hosts[i]!, `${fault.replace(' ', '-')}-${i}`, fault === 'killed']
  network.resolveFirst(i)
  const anna = await newPage()
  expect(await (await anna.goto(SITE))?.serverAddr()).toMatchObject({ ipAddress: host.address })
  await isCached(anna)
  await signIn(anna, 'anna')
  await anna.context().setOffline(true)
  await anna.reload()
  await addTask(anna, `Offline ${name}`)
  await hasStatus(anna, 'Offline · 1 pending')
  const page = await newPage()

  if (isKilled) nodes[i]!.signal('SIGKILL')
  const heal = isKilled ? () => startNode(i) : cutOff(host)
  const tickMs = Math.ceil(Date.now() / MINUTE_MS) * MINUTE_MS
  await measure(`${name}: first response`, page.goto(SITE, { waitUntil: 'commit' }))
  await laptop.run('debros logs --follow & logs=$!') // the first one may be waiting for the silent host
  await withCode(page, 'Create account', name, PASSWORD)
  await anna.context().setOffline(false)
  anna.setDefaultTimeout(2 * MINUTE_MS)
  await measure(`${name}: offline write synced`, hasStatus(anna, 'Synced'))
  const other = await withCode(await visit(SITE), 'Reset password', 'anna', PASSWORD)
  const teams = await valuesOf(other, `SELECT team FROM tasks WHERE title = 'Offline ${name}'`)
  expect(teams).toHaveLength(1)
  expect(webhook({ id: name, team: teams[0], title: `Webhook ${name}` })).toBe(200)
  await card(other, `Webhook ${name}`).waitFor()
  const ticks = (): Promise<number[]> => valuesOf(other, 'SELECT time FROM ticks ORDER BY time')
  await expect.poll(ticks, { timeout: 2 * MINUTE_MS, interval: 1_000 }).toContain(tickMs)
  const times = await ticks()
  expect(times).toEqual(times.map((_, n) => times[0]! + n * MINUTE_MS))
  await laptop.run('kill $logs')
  await heal()
  await untilServing(host)
})

test('tutorial - browsers leave an address whose packets vanish', async () => {
  network.resolveFirst(0)
  const [open, fresh] = [await signUp(SITE, 'emil'), await newPage()]
  await enter(open, 'New team', 'Patience')
  await expect.poll(() => valuesOf(open, 'SELECT name FROM teams')).toEqual(['Patience'])
  cutOff(network.hosts[0]!)
  await addTask(open, 'Wait')
  await open.getByRole('status').getByText('Synced').waitFor({ state: 'detached' })
  await Promise.all([
    measure('vanished: first response', fresh.goto(SITE, { waitUntil: 'commit' })),
    measure('vanished: an open tab has synced', hasStatus(open, 'Synced')),
  ])
})

test('tutorial - every block has run', () => expect([...unused]).toEqual([]))
