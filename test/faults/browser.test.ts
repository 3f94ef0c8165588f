/** The example page in Chromium, with a cluster of processes. */
import { readFile, writeFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import chromium from '@sparticuz/chromium'
import { type Browser, type Page, chromium as playwright } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { createNode } from '../../src/index.ts'
import type { Session } from '../../src/server/console/contract.ts'
import { bundleForBrowsers, bundleWithEsbuild } from '../browser-bundle.ts'
import { startLoginProvider, type TestProvider } from '../login-provider.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessCluster } from '../processes/cluster.ts'

/** As the example has it. */
const ISSUER = 'http://localhost:9000'
const SOON = { timeout: 40_000 }

const example = (file: string): string =>
  fileURLToPath(new URL(`../../examples/notes/${file}`, import.meta.url))

let cluster: ProcessCluster
let browser: Browser
let provider: TestProvider
let site: Server
let origin: string
let gateway: string
let scriptOfEsbuild: string
/** By file name. */
let scripts: ReadonlyMap<string, { readonly code: string }>

beforeAll(async () => {
  const html = await readFile(example('index.html'), 'utf8')
  site = createServer(({ url }, response) => {
    const script = scripts.get(basename(url ?? ''))
    response.setHeader('content-type', script === undefined ? 'text/html' : 'text/javascript')
    response.end(script?.code ?? html)
  })
  await new Promise<void>((resolve) => site.listen(0, '127.0.0.1', resolve))
  origin = `http://localhost:${(site.address() as AddressInfo).port}`
  provider = await startLoginProvider({ pages: [origin] })

  const settings = (await readFile(example('logins.json'), 'utf8')).replace(ISSUER, provider.issuer)
  const directory = await temporaryDirectory('logins')
  await writeFile(join(directory, 'logins.json'), settings)
  const flags = ['--login-providers', join(directory, 'logins.json'), '--gateway-addr', '127.0.0.1:0']
  cluster = await ProcessCluster.start({ trustedOrigins: ['http://localhost:*'], flags })
  await removeDirectory(directory)
  await using owner = newClient({
    appName: 'notes',
    bootstrapPeers: cluster.nodes.map(({ clientAddress }) => clientAddress),
  })
  await owner.database().query(await readFile(example('notes.sql'), 'utf8'))
  // Devices do not know the rules, so they learn of this later.
  const polite = "UPDATE debros_rules SET allow = allow || ' AND text <> ''Spam''' WHERE action = 'insert'"
  await owner.database().query(polite)
  gateway = await gatewayOf(cluster.nodes[2]!)

  const nodes = JSON.stringify(cluster.nodes.map(({ pageAddress }) => pageAddress))
  const toCluster = (code: string): string =>
    code
      .replace("appName: 'notes'", `appName: 'notes', bootstrapPeers: ${nodes}`)
      .replace(ISSUER, provider.issuer)
  const plugin = { name: 'nodes', transform: { filter: { id: /notes\.js$/ }, handler: toCluster } }
  scripts = await bundleForBrowsers(example('notes.js'), [plugin])
  const worker = { code: await readFile(example('offline.js'), 'utf8') }
  scripts = new Map<string, { readonly code: string }>([...scripts, ['offline.js', worker]])
  const program = toCluster(await readFile(example('notes.js'), 'utf8'))
  scriptOfEsbuild = await bundleWithEsbuild(program, dirname(example('notes.js')))
  browser = await playwright.launch({
    args: ['--no-sandbox'],
    executablePath: await chromium.executablePath(),
  })
}, 120_000)

afterAll(async () => {
  await browser?.close()
  await cluster?.close()
  await provider?.stop()
  site?.close()
})

async function gatewayOf({ url }: { readonly url: string }): Promise<string> {
  const response = await fetch(`${url}/console/api/session`, { method: 'POST' })
  return ((await response.json()) as Session).places.gateway ?? ''
}

/** Each person has a browser of their own. */
async function open(): Promise<Page> {
  const context = await browser.newContext()
  onTestFinished(() => context.close())
  context.setDefaultTimeout(SOON.timeout)
  const page = await context.newPage()
  await page.goto(origin)
  return page
}

async function logIn(name: string): Promise<Page> {
  const page = await open()
  await page.getByRole('button', { name: 'Log in' }).click()
  await page.getByPlaceholder('Enter any login').fill(name)
  await page.getByPlaceholder('and password').fill('any')
  await page.getByRole('button', { name: 'Sign-in' }).click()
  await page.getByRole('button', { name: 'Continue' }).click()
  await expect.poll(() => page.getByRole('status').textContent(), SOON).toBe(`${name}@example.org`)
  return page
}

const notesOf = (page: Page) => page.getByRole('listitem').locator('span').allTextContents()

async function add(page: Page, text: string, friend = ''): Promise<void> {
  await page.getByLabel('Note').fill(text)
  await page.getByLabel('Share with').fill(friend)
  await page.getByRole('button', { name: 'Add' }).click()
  await expect.poll(() => notesOf(page), SOON).toContain(text)
  // The page resets the form once the write is stored, which would erase the next note.
  await expect.poll(() => page.getByLabel('Note').inputValue(), SOON).toBe('')
}

test('people - see their own notes and those shared with them, as they change, also when a node dies', async () => {
  const [anna, ben, carl] = [await logIn('anna'), await logIn('ben'), await logIn('carl')]
  await add(anna, "Anna's diary")
  await add(anna, 'Buy tea', 'ben@example.org')
  await add(ben, "Ben's diary")
  await expect.poll(() => notesOf(ben), SOON).toEqual(["Ben's diary", 'Buy tea'])
  expect(await notesOf(anna)).toEqual(['Buy tea', "Anna's diary"])
  if (process.env.SCREENSHOT) {
    for (const [name, page] of Object.entries({ anna, ben, carl }))
      await page.screenshot({ path: `${process.env.SCREENSHOT}-${name}.png` })
  }

  // Carl has a login, and knows which notes exist.
  const ask = (path: string, sql: string, args: readonly unknown[] = []) =>
    carl.evaluate(
      async ([url, body]) => {
        const user = JSON.parse(Object.values({ ...localStorage }).find((text) => text.includes('id_token')))
        const headers = { Authorization: `Bearer ${user.id_token}`, 'Content-Type': 'application/json' }
        const response = await fetch(url!, { method: 'POST', headers, body: body! })
        return { status: response.status, ...(await response.json()) }
      },
      [gateway + path, JSON.stringify({ sql, args })],
    )
  expect(await ask('/v1/db/query', 'SELECT caller() AS me')).toMatchObject({
    items: [{ me: 'accounts:carl' }],
  })
  expect(await ask('/v1/db/query', 'SELECT * FROM notes')).toMatchObject({ items: [] })
  const denied = { status: 400, code: 'SQL_ERROR', error: expect.stringMatching(/rules? .*notes/) }
  const [share, remove] = [
    "UPDATE notes SET shared_with = 'carl@example.org' WHERE text = 'Buy tea'",
    "DELETE FROM notes WHERE text = 'Buy tea'",
  ]
  expect(await ask('/v1/db/exec', share)).toMatchObject(denied)
  expect(await ask('/v1/db/exec', remove)).toMatchObject({ status: 200, rows_affected: 0 })
  const forged = "INSERT INTO notes VALUES ('x', 'accounts:anna', 'carl@example.org', NULL, 'forged', 1)"
  expect(await ask('/v1/db/exec', forged)).toMatchObject(denied)
  expect(await notesOf(carl)).toEqual([])

  await cluster.nodes[0]?.kill()
  await add(anna, 'Buy milk', 'ben@example.org')
  await expect.poll(() => notesOf(ben), SOON).toEqual(['Buy milk', "Ben's diary", 'Buy tea'])
  await anna.getByRole('listitem').filter({ hasText: 'Buy tea' }).getByRole('button').click()
  await expect.poll(() => notesOf(ben), SOON).toEqual(['Buy milk', "Ben's diary"])
  await expect.poll(() => notesOf(anna), SOON).toEqual(['Buy milk', "Anna's diary"])
})

test('on a plane - the page opens, shows the notes and takes new ones, which are sent after landing', async () => {
  const emma = await logIn('emma')
  const context = emma.context()
  await add(emma, 'Before the flight')
  const isKept = async () => (await navigator.serviceWorker.ready) && (await caches.match('/')) !== undefined
  await expect.poll(() => emma.evaluate(isKept), SOON).toBe(true)
  await context.setOffline(true)
  await emma.goto(origin)
  await expect.poll(() => emma.getByRole('status').textContent(), SOON).toMatch('offline')
  await expect.poll(() => notesOf(emma), SOON).toEqual(['Before the flight'])
  await add(emma, 'In the air')
  await add(emma, 'Spam')
  await emma.reload()
  await expect.poll(() => notesOf(emma), SOON).toEqual(['Spam', 'In the air', 'Before the flight'])
  await expect.poll(() => emma.getByRole('status').textContent(), SOON).toMatch(/offline, [23] to send/)
  expect(await emma.getByRole('listitem').first().textContent()).toContain('not sent yet')
  if (process.env.SCREENSHOT) await emma.screenshot({ path: `${process.env.SCREENSHOT}-emma.png` })

  await context.setOffline(false)
  await expect.poll(() => emma.getByRole('status').textContent(), SOON).toBe('emma@example.org')
  const refused = emma.locator('#refused').getByRole('listitem')
  await expect.poll(() => refused.allTextContents(), SOON).toHaveLength(1)
  if (process.env.SCREENSHOT) await emma.screenshot({ path: `${process.env.SCREENSHOT}-landed.png` })
  await refused.getByRole('button', { name: 'Edit' }).click()
  await expect.poll(() => emma.getByLabel('Note').inputValue(), SOON).toBe('Spam')
  await expect.poll(() => notesOf(emma), SOON).toEqual(['In the air', 'Before the flight'])

  const otherTab = await context.newPage()
  await otherTab.goto(origin)
  await expect.poll(() => notesOf(otherTab), SOON).toEqual(['In the air', 'Before the flight'])
  await emma.getByRole('button', { name: 'Log out' }).click()
  for (const page of [emma, otherTab]) {
    await expect.poll(() => page.getByRole('status').textContent(), SOON).toMatch('Log in')
    expect(await notesOf(page)).toEqual([])
  }
  const directories = () =>
    emma.evaluate(async () => {
      const root = await Reflect.get(navigator, 'storage').getDirectory()
      const copies = await root.getDirectoryHandle('debros')
      return await Array.fromAsync(copies.keys())
    })
  await expect.poll(directories, SOON).toEqual([])
})

test('a page that esbuild has bundled - works as well', async () => {
  const before = scripts
  scripts = new Map([['notes.js', { code: scriptOfEsbuild }]])
  onTestFinished(() => {
    scripts = before
  })
  await logIn('dora')
})

test('a page of another origin - gets nothing without a login', async () => {
  const before = scripts
  onTestFinished(() => {
    scripts = before
  })
  const nodes = JSON.stringify(cluster.nodes.map(({ pageAddress }) => pageAddress))
  const stranger = `import { newClient } from 'debros/client'
    newClient({ appName: 'notes', bootstrapPeers: ${nodes} }).database().query('SELECT 1')
      .catch(({ message }) => document.querySelector('[role=status]').replaceChildren(message))`
  scripts = new Map([['notes.js', { code: await bundleWithEsbuild(stranger, dirname(example('notes.js'))) }]])
  const page = await open()
  await page.goto(origin.replace('localhost', '127.0.0.1'))
  await expect.poll(() => page.getByRole('status').textContent(), SOON).toMatch('web pages need an API key')
})

test('many tabs - each follows changes over its own WebSocket, and can still make requests', async () => {
  const node = await createNode({ dataDir: new MemoryDataDir(), gateway: { requireAuth: 'local' } })
  onTestFinished(() => node.stop())
  const gateway = node.gatewayUrl!
  // Browsers allow six HTTP/1.1 connections to a host, for all tabs together.
  const context = await browser.newContext()
  onTestFinished(() => context.close())
  const tabs = await Promise.all(Array.from({ length: 8 }, () => context.newPage()))
  for (const tab of tabs) {
    await tab.goto(`${gateway}/health`)
    await tab.evaluate(async (url) => {
      const socket = new WebSocket(`${url.replace('http', 'ws')}/v1/ws`)
      const heard: string[] = []
      Object.assign(globalThis, { heard })
      await new Promise<void>((resolve) => {
        socket.onopen = () => socket.send('{"op":"subscribe","id":"1","what":"keys","prefix":"a"}')
        socket.onmessage = ({ data }) => {
          heard.push(JSON.parse(data).type)
          resolve()
        }
      })
    }, gateway)
  }
  await node.storage.put(new TextEncoder().encode('a'), new Uint8Array(1))
  for (const tab of tabs)
    await expect.poll(() => tab.evaluate(() => Reflect.get(globalThis, 'heard'))).toContain('changes')
})
