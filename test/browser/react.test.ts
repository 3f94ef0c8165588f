/** The hooks in Chromium, with React's development build. */
import { fileURLToPath } from 'node:url'
import type { Browser, Page } from 'playwright-core'
import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { rolldown } from 'rolldown'
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import { buildReplicaWorker } from '../../scripts/replica-worker.ts'
import { useFile, useLive, useReplica, useSyncStatus } from '../../src/client/react/index.ts'
import { createNode, type DebrosNode, MemoryDataDir } from '../../src/index.ts'
import { bundleForBrowsers } from '../browser-bundle.ts'
import { TABLES } from '../fixtures/drizzle-schema.ts'
import { startSignedProvider } from '../signed-provider.ts'
import { type Site, startChromium, startSite } from './chromium.ts'

const provider = await startSignedProvider()
let node: DebrosNode
let browser: Browser
let site: Site
let page: Page
const pathOf = (path: string) => fileURLToPath(new URL(path, import.meta.url))
const connect = (config = {}) =>
  page.evaluate((all) => app.connect(all), {
    bootstrapPeers: node.multiaddrs.filter((one) => one.includes('/ws/')),
    ...config,
  })
const show = (props) => page.evaluate((given) => app.show(given), props)
const shows = (text: string) => expect.poll(() => page.innerText('body')).toBe(text)
const last = () => page.evaluate(() => app.renders.at(-1))
const first = async (isWanted) => (await page.evaluate(() => app.renders)).find(isWanted)
const locks = () => page.evaluate(async () => (await navigator.locks.query()).held)
const ANNA = { owner: 'anna', team: 1 }
const LOADING = { rows: [], isLoading: true }

beforeAll(async () => {
  const bundle = await rolldown({
    input: pathOf('./react-page.ts'),
    platform: 'browser',
    logLevel: 'silent',
    transform: { define: { 'process.env.NODE_ENV': '"development"' } },
  })
  const { output } = await bundle.generate({ format: 'esm', codeSplitting: false })
  site = await startSite({
    '/': { type: 'text/html', text: '<!doctype html><script type="module" src="/app.js"></script>' },
    '/app.js': { type: 'text/javascript', text: output[0].code },
    '/worker.js': { type: 'text/javascript', text: await buildReplicaWorker() },
  })
  node = await createNode({
    dataDir: new MemoryDataDir(),
    listenAddresses: ['/ip4/127.0.0.1/tcp/0/ws', '/ip4/127.0.0.1/tcp/0'],
    loginProviders: [{ ...provider.settings('acme', 'people'), rights: ['rows'] }],
    trustedOrigins: [site.origin],
  })
  await node.database.transaction(TABLES)
  browser = await startChromium()
}, 240_000)

beforeEach(async () => {
  await node.database.query(
    "DELETE FROM tasks; INSERT INTO tasks (id, name, team_id, photo) VALUES (1, 'a', 1, x'41'), (2, 'b', 2, x'42')",
  )
  const problems: string[] = []
  page = await browser.newPage()
  page.on('pageerror', ({ message }) => problems.push(message))
  page.on('console', (message) => message.type() === 'error' && problems.push(message.text()))
  await page.goto(site.origin)
  await page.waitForFunction(() => 'app' in globalThis)
  await connect()
  return async () => {
    await page.close()
    expect(problems).toEqual([])
  }
})

afterAll(async () => {
  await browser?.close()
  await node?.stop()
  site?.close()
  provider.stop()
})

test('hooks - open one replica, follow writes with blobs, and close it on unmount', async () => {
  await show(ANNA)
  await shows('a')
  expect(await page.evaluate('typeof Buffer')).toBe('undefined')
  const task = { id: 3, name: 'c', teamId: 1, photo: Uint8Array.of(1), tags: ['ü'], huge: 2n ** 70n }
  await page.evaluate(async (row) => (await app.db.insert(app.tasks).values(row)).outcome, task)
  await node.database.query('DELETE FROM tasks WHERE id = 1')
  await expect.poll(last).toMatchObject({ rows: [task], status: { isConnected: true, waiting: 0 } })
  expect(await page.evaluate(() => app.opened.length)).toBe(1)
  expect(await locks()).not.toEqual([])
  await show(null)
  await expect.poll(locks).toEqual([])
})

test('hooks - never render the rows of the previous query or owner', async () => {
  await show(ANNA)
  await shows('a')
  await show({ ...ANNA, team: 2 })
  expect(await first(({ team }) => team === 2)).toMatchObject(LOADING)
  await shows('b')
  await show({ owner: 'ben', team: 2 })
  expect(await first(({ owner }) => owner === 'ben')).toMatchObject({
    ...LOADING,
    status: { isReady: false },
  })
  await shows('b')
  await show({ owner: 'ben', team: 1, tables: ['tasks', 'teams'] })
  await shows('a')
  expect(await first(({ code }) => code)).toBeUndefined()
  await page.evaluate(() => app.client.logOut())
  await expect.poll(last).toMatchObject({ rows: [], code: 'REPLICA_CLOSED' })
})

test('hooks - close a replica that was still opening, and report one that cannot open', async () => {
  const requested = Promise.withResolvers()
  await page.route('**/worker.js', requested.resolve, { times: 1 })
  await show(ANNA)
  const route = await requested.promise
  await show(null)
  await route.continue()
  expect(await page.evaluate(() => app.opened[0].catch(({ name }) => name))).toBe('AbortError')
  await expect.poll(locks).toEqual([])
  await show({ ...ANNA, tables: [] })
  await expect.poll(last).toMatchObject({ code: 'REQUEST_INVALID' })
})

test('useLive - on the cluster, recovers after a migration, and drops its rows at logout', async () => {
  await show({ table: 'later' })
  await shows('FEED_QUERY_FAILED')
  await node.database.query("CREATE TABLE later (name); INSERT INTO later VALUES ('x')")
  await shows('x')
  await page.evaluate(() => app.client.logOut())
  await shows('CLIENT_DISCONNECTED')
})

test('hooks - on the cluster, switch to the rows and files of the next user', async () => {
  await node.database.transaction(
    [
      'CREATE TABLE own (name PRIMARY KEY, photo BLOB)',
      "INSERT INTO own VALUES ('acme:anna', x'41'), ('acme:ben', x'42')",
      "INSERT INTO debros_rules VALUES ('own', 'read', 'name = caller()')",
    ],
    { namespace: 'people' },
  )
  await connect({ namespace: 'people', accessToken: await provider.token('anna', 'people') })
  await show({ table: 'own', photo: 'acme:anna' })
  await expect.poll(last).toEqual({ hasFile: true, isLoading: false })
  await shows('acme:anna')
  await page.evaluate(
    (accessToken) => app.client.renew({ accessToken }),
    await provider.token('ben', 'people'),
  )
  await shows('acme:ben')
  await expect.poll(last).toEqual({ hasFile: false, isLoading: false })
  await show({ table: 'own', photo: 'acme:ben' })
  await expect.poll(last).toEqual({ hasFile: true, isLoading: false })
  await page.evaluate(() => app.client.logOut())
  await expect.poll(last).toEqual({ hasFile: false, isLoading: false })
  expect(await page.evaluate(() => app.client.isFollowing)).toBe(false)
})

test('useFile - follows its reference and the file, and revokes its URLs', async () => {
  await page.evaluate(() => {
    app.revoked = []
    URL.revokeObjectURL = (url) => app.revoked.push(url)
  })
  const content = async () =>
    page.evaluate(async (url) => url && (await fetch(url)).text(), (await last()).file.url)
  await show({ ...ANNA, photo: 1 })
  await expect.poll(content).toBe('A')
  await show({ ...ANNA, photo: 2 })
  expect((await first(({ photo }) => photo === 2)).file).toEqual({ isLoading: true })
  await expect.poll(content).toBe('B')
  await page.evaluate(() =>
    app.db
      .update(app.tasks)
      .set({ photo: Uint8Array.of(0x43) })
      .then(() => {}),
  )
  await show({ ...ANNA, photo: 2, version: 2 })
  await expect.poll(content).toBe('C')
  await show(ANNA)
  expect((await last()).file).toEqual({ isLoading: false })
  const unrevoked = () =>
    page.evaluate(() => app.renders.filter(({ file }) => file.url && !app.revoked.includes(file.url)))
  await expect.poll(unrevoked).toEqual([])
})

test('hooks - open nothing on a server', async () => {
  const call = vi.fn()
  const source = { replica: call, live: call, file: call }
  const App = () =>
    [
      useSyncStatus(useReplica(source, { tables: ['tasks'] }).replica).isReady,
      useLive(source, 'SELECT 1').isLoading,
      useFile(source, { table: 'tasks', column: 'photo', key: 1 }).isLoading,
    ].join()
  expect(renderToString(createElement(App))).toBe('false,true,true')
  await new Promise(setImmediate)
  expect(call).not.toHaveBeenCalled()
})

test('optional peers - each is loaded only by its own entry point', async () => {
  for (const [entry, peers] of Object.entries({ '.': [], react: ['react'], drizzle: ['drizzle-orm'] })) {
    const chunks = await bundleForBrowsers(pathOf(`../../src/client/${entry}/index.ts`))
    const modules = [...chunks.values()].flatMap(({ moduleIds }) => moduleIds).join()
    expect(['react', 'drizzle-orm'].filter((name) => modules.includes(`node_modules/${name}/`))).toEqual(
      peers,
    )
  }
})
