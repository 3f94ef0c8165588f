/**
 * Runs the commands of docs/tutorial.md as they stand, and does in Chromium what its text says. Needs a package registry,
 * nginx and the default ports. SCREENSHOTS=DIR saves pictures, including the manual's board.png.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import chromium from '@sparticuz/chromium'
import { type Browser, type Page, chromium as playwright } from 'playwright-core'
import { beforeAll, expect, onTestFailed, test } from 'vitest'
import { isFree } from '../../src/cli/dev/dev-plan.ts'
import { isRunning, removeDirectory, spawnTracked, temporaryDirectory } from '../processes/children.ts'
import { waitFor } from '../processes/wait.ts'
import { ROOT, samplesOf } from '../samples/pages.ts'

const TIMEOUT_MS = 1_800_000
const PORTS = [
  3001,
  5173,
  8443,
  ...[4000, 5000, 6000, 7000].flatMap((base) => [base + 1, base + 2, base + 3]),
]
const DEV = 'http://localhost:5173'
const SITE = 'https://localhost:8443'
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
let directory: string
let tarball: string
let browser: Browser
let transcript = ''

/** A shell that ends at the first failure. Its process group includes its background jobs. */
class Terminal {
  readonly #shell

  constructor(cwd: string) {
    const own = Object.entries(process.env).filter(
      ([name]) => !/^(NODE_ENV|TEST|VITEST.*|BASE_URL)$/.test(name),
    )
    const env = { ...Object.fromEntries(own), DEBROS_TARBALL: tarball }
    this.#shell = spawnTracked('bash', ['-euo', 'pipefail'], { cwd, env, detached: true })
    for (const stream of [this.#shell.stdout!, this.#shell.stderr!]) {
      stream.on('data', (chunk) => {
        transcript += chunk
      })
    }
    terminals.push(this)
  }

  /** Runs the page's next block, until it ends or prints `until`. */
  async next(containing: string, until?: string) {
    const { text, line } = blocks.shift()!
    expect(text).toContain(containing)
    const done = `[line ${line} done]`
    this.#shell.stdin!.write(`{\n${text}} < /dev/null\necho '${done}'\n`)
    const look = async () =>
      transcript.includes(until ?? done) || (!isRunning(this.#shell) && expect.fail(text))
    await waitFor(text, look, { servers: [], timeoutMs: TIMEOUT_MS / 2 })
  }

  signal(name: NodeJS.Signals) {
    try {
      process.kill(-this.#shell.pid!, name)
    } catch {
      // All of its processes have ended.
    }
  }
}

const busyPorts = async () =>
  (await Promise.all(PORTS.map(async (port) => ((await isFree(port)) ? [] : port)))).flat()

beforeAll(async () => {
  expect(await busyPorts()).toEqual([])
  directory = await temporaryDirectory('tutorial')
  execFileSync('npm', ['pack', '--silent', '--pack-destination', directory], { cwd: ROOT })
  tarball = join(directory, readdirSync(directory)[0]!)
  mkdirSync(join(directory, 'empty'))
  const args = ['--no-sandbox', '--ignore-certificate-errors']
  browser = await playwright.launch({ args, executablePath: await chromium.executablePath() })
  return async () => {
    await browser.close()
    for (const terminal of terminals) terminal.signal('SIGTERM')
    await waitFor('the servers to end', async () => (await busyPorts()).length === 0, { servers: [] })
    await removeDirectory(directory)
  }
}, TIMEOUT_MS)

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true })
const card = (page: Page, title: string) => page.getByRole('article').filter({ hasText: title })
const column = (page: Page, name: string) => page.getByRole('region', { name })
const hasStatus = (page: Page, text: string) => page.getByRole('status').getByText(text).waitFor()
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

async function signUp(url: string, name: string, device = DESKTOP) {
  const page = await browser.newPage(device)
  page.setDefaultTimeout(90_000)
  page.on('dialog', (dialog) => dialog.accept())
  await page.goto(url)
  await enter(page, 'Email', `${name}@example.org`)
  await page.getByText('Check your inbox').waitFor()
  await screenshot(page, 'sign-in')
  const mail = readFileSync(join(directory, 'empty/board/data/mail.txt'), 'utf8')
  await enter(page, 'Code', mail.trim().split(' ').at(-1)!)
  await hasStatus(page, 'Synced')
  return page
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

test('tutorial - from an empty folder to a deployed app', { timeout: TIMEOUT_MS }, async () => {
  onTestFailed(async () => {
    console.log(transcript)
    for (const page of browser.contexts().flatMap((context) => context.pages()))
      console.log(await page.innerText('body'))
  })
  const terminal = new Terminal(join(directory, 'empty'))
  await terminal.next('debros init')

  const dev = new Terminal(join(directory, 'empty/board'))
  await dev.next('npm run dev', `Open ${DEV}`)
  const developer = await signUp(DEV, 'dev')
  await enter(developer, 'New team', 'Trial')
  await addTask(developer, 'Try it')
  await expect.poll(() => query(developer, 'SELECT title FROM tasks')).toMatchObject({ rows: [['Try it']] })
  expect((await fetch(`${DEV}/data/mail.txt`)).status).toBe(403)
  await button(developer, 'Sign out').click()
  // A code that cannot be delivered is not reported as sent.
  const mail = join(directory, 'empty/board/data/mail.txt')
  rmSync(mail)
  mkdirSync(mail)
  await enter(developer, 'Email', 'dev@example.org')
  await developer.getByText('could not be sent').waitFor()
  rmSync(mail, { recursive: true })
  await developer.close()
  dev.signal('SIGINT')
  await expect.poll(busyPorts).toEqual([])

  await terminal.next('npm run build')
  await terminal.next('debros node')
  await terminal.next('nginx')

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
  await ben.waitForFunction('navigator.serviceWorker.controller')
  await ben.context().setOffline(true)
  await ben.reload()
  await column(ben, 'In progress').getByLabel('Attach a photo').setInputFiles(photo)
  await addTask(ben, 'Scout the sunrise hike', 'In progress')
  await ben.reload()
  await hasStatus(ben, 'Offline · 1 pending')
  await hasPhoto(ben)
  expect(await ben.getByRole('alert').allInnerTexts()).toEqual([])
  await screenshot(ben, 'phone')
  expect(await card(anna, 'Scout').count()).toBe(0)
  await ben.context().setOffline(false)
  await hasPhoto(anna)

  await terminal.next('db:generate')
  expect(await query(anna, 'SELECT DISTINCT notes FROM tasks')).toMatchObject({ rows: [[null]] })
  await addTask(ben, 'Ask everyone about allergies')
  await card(anna, 'allergies').waitFor()

  await terminal.next('kill -9')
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
  await button(cleo, 'Send code').waitFor()

  // A removed member learns that his pending write was rejected.
  await ben.context().setOffline(true)
  await ben.reload()
  await addTask(ben, 'Too late')
  await button(anna, 'Members').click()
  await button(anna, 'Remove ben@example.org').click()
  await expect
    .poll(() => query(anna, "SELECT count(*) FROM members WHERE email LIKE 'ben%'"))
    .toMatchObject({ rows: [[0]] })
  await ben.context().setOffline(false)
  await ben.getByText('Not saved: “Too late”').waitFor()
  await ben.getByText('No teams yet').waitFor()
  await screenshot(ben, 'rejected')
  await button(ben, 'Dismiss').click()
  await ben.getByRole('alert').waitFor({ state: 'detached' })

  // An expired session leads back to the sign-in form.
  await ben.context().clearCookies()
  await ben.reload({ waitUntil: 'commit' })
  await button(ben, 'Send code').waitFor()

  await terminal.next('wait')
  expect(await busyPorts()).toEqual([])
  expect(blocks).toEqual([])
})
