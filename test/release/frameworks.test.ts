/**
 * Each framework's app, set up and deployed by the executable to three nodes of it, and used in Chromium over HTTPS.
 * Needs a package registry and Pebble. APPS=DIR keeps the projects, to save time while you work on this test.
 */
import { once } from 'node:events'
import { existsSync, rmSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { text } from 'node:stream/consumers'
import chromium from '@sparticuz/chromium'
import { type Page, chromium as playwright } from 'playwright-core'
import { expect, onTestFinished, test } from 'vitest'
import { deployKeyOf } from '../../src/deploy/format/index.ts'
import { soon, WITH_PEBBLE } from '../operations/hosted-app.ts'
import { spawnTracked } from '../processes/children.ts'
import { HOST, httpsCluster, SECRET } from '../processes/https-cluster.ts'
import { ROOT } from '../samples/pages.ts'
import { buildApp, createApp } from './framework-apps.ts'

const EXECUTABLE = join(ROOT, 'dist/binary/debros')
const SITE = `https://${HOST}`
/** Not 127.0.0.1, which an app would also report if it saw the node's address. */
const VISITOR = '127.0.0.83'

async function debros(cwd: string, line: string, env = {}) {
  const child = spawnTracked(EXECUTABLE, line.split(' '), { cwd, env })
  const [[code], out, error] = await Promise.all([
    once(child, 'exit'),
    text(child.stdout!),
    text(child.stderr!),
  ])
  return `exit ${code}: ${out}${error}`
}

async function startCluster() {
  const cluster = await httpsCluster()
  const ca = await cluster.startCa()
  for (let i = 0; i < 3; i++) await cluster.startNode(ca, { executable: EXECUTABLE })
  for (const node of cluster.nodes) await soon(() => node.serial(ca)).toBeDefined()
  const env = {
    NODE_OPTIONS: `--require ${JSON.stringify(join(ROOT, 'test/processes/https-preload.cjs'))}`,
    HTTPS_CLUSTER: JSON.stringify({ hosts: [HOST] }),
    NODE_EXTRA_CA_CERTS: join(cluster.directory, 'roots.pem'),
    DEBROS_URL: `${SITE}:${cluster.nodes[1].ports[443]}`,
    DEBROS_DEPLOY_KEY: deployKeyOf(SECRET, 'shop', 1),
  }
  return { ...cluster, deploy: (folder) => debros(folder, 'deploy --namespace shop', env) }
}

/** A page whose connections go to the first running node, as with one address record for each. */
async function openPage(nodes) {
  const front = createServer((socket) => {
    const port = nodes.find(({ running }) => running).ports[443]
    pipeline(socket, connect({ host: '127.0.0.1', port, localAddress: VISITOR }), socket, () => {})
  }).listen(0, '127.0.0.1')
  await once(front, 'listening')
  onTestFinished(() => void front.close())
  const rules = `--host-resolver-rules=MAP ${HOST}:443 127.0.0.1:${front.address().port}, MAP * ~NOTFOUND`
  // Chromium has a trust store of its own. The deploy command verifies the certificate.
  const browser = await playwright.launch({
    executablePath: await chromium.executablePath(),
    args: ['--no-sandbox', '--no-proxy-server', '--ignore-certificate-errors', rules],
  })
  onTestFinished(() => browser.close())
  const context = await browser.newContext({ baseURL: SITE })
  context.setDefaultTimeout(Number(process.env.PATIENCE_MS))
  return await context.newPage()
}

async function submit(page: Page, title: string) {
  await page.locator('body.started').waitFor()
  await page.getByRole('textbox').fill(title)
  await page.keyboard.press('Enter')
  await page.waitForURL(`${SITE}/?added=${title}`)
  for (const id of ['#titles', '#cookie']) await page.locator(`${id}:visible`, { hasText: title }).waitFor()
}

/** Reads the start of a streamed response in a tab of its own. The result reads the rest. */
async function openStream(page: Page) {
  const tab = await page.context().newPage()
  await tab.goto('/')
  const reader = await tab.evaluateHandle(async () =>
    (await fetch('/stream')).body!.pipeThrough(new TextDecoderStream()).getReader(),
  )
  const read = () => reader.evaluate(async (one) => (await one.read()).value)
  expect(await read()).toBe('waiting')
  return read
}

async function useApp(page: Page, version: number, title: string) {
  await page.goto('/old')
  expect(page.url()).toBe(`${SITE}/?moved`)
  expect(await page.textContent('h1')).toBe(`Version ${version}`)
  expect(await page.textContent('#address')).toBe(VISITOR)
  const rest = await openStream(page)
  await submit(page, title)
  expect(await rest()).toBe('added')
  expect(await page.context().cookies()).toMatchObject([{ name: 'last', secure: true }])
}

for (const name of ['sveltekit', 'express', 'next', 'nuxt', 'astro', 'react-router']) {
  const tags = name === 'sveltekit' ? [] : ['release']

  test(`frameworks - ${name} works through a deployment and the loss of a node`, {
    ...WITH_PEBBLE,
    timeout: 900_000,
    tags,
  }, async () => {
    const cluster = await startCluster()
    onTestFinished(async ({ task }) => {
      if (task.result?.state === 'fail') console.log((await cluster.debros('logs')).slice(-4_000))
    })
    const parent = process.env.APPS ?? cluster.directory
    const folder = join(parent, name)
    if (!existsSync(folder)) await createApp(parent, name)
    rmSync(join(folder, 'debros.json'), { force: true })
    expect(await debros(folder, 'init')).toMatch(/^exit 0: Wrote .* migrations .*\n\nDevelop/)
    await buildApp(folder, 1)
    expect(await cluster.deploy(folder)).toMatch(/^exit 0.*Version 1 is live/s)

    const page = await openPage(cluster.nodes)
    const failures: string[] = []
    const caching = new Set()
    page.on('pageerror', (error) => failures.push(error.message))
    page.on('response', (response) => {
      if (response.status() >= 400) failures.push(`${response.status()} ${response.url()}`)
      if (response.url().endsWith('.js')) caching.add(response.headers()['cache-control'])
    })
    onTestFinished(() => expect(failures).toEqual([]))
    await useApp(page, 1, 'first')
    if (name !== 'express') expect([...caching]).toEqual([expect.stringContaining('immutable')])

    await buildApp(folder, 2)
    const written = ['first']
    let isDeploying = true
    const deployed = cluster.deploy(folder).finally(() => {
      isDeploying = false
    })
    // The tab is never reloaded, so the old version's page also posts to the new version.
    for (let isLast = false; !isLast; await page.waitForTimeout(300)) {
      isLast = !isDeploying
      written.push(`during-${written.length}`)
      await submit(page, written.at(-1)!)
    }
    expect(await deployed).toMatch(/^exit 0.*Version 2 is live/s)
    await useApp(page, 2, 'second')

    if (name === 'next') {
      const cached = await cluster.nodes[1].visit('/cached')
      await soon(() => cluster.nodes[1].visit('/cached')).not.toBe(cached)
    }
    // Each framework can write its caches.
    expect(await cluster.debros('logs')).not.toMatch(/read-only|allow-fs-write/)

    // The first node is the leader, and has the browser's connections.
    await cluster.nodes[0].kill()
    await useApp(page, 2, 'third')
    const titles = await page.textContent('#titles:visible')
    expect(titles).toBe([...written, 'second', 'third'].join())
    expect(await cluster.nodes[2].visit('/')).toContain(titles)
  })
}
