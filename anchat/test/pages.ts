/** The built page in Chromium, with a cluster of processes. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import chromium from '@sparticuz/chromium'
import {
  type Browser,
  type BrowserContextOptions,
  type Page,
  chromium as playwright,
  type WebSocketRoute,
} from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest'
import { freePorts } from '../../src/testing/free-ports.ts'
import { ProcessCluster } from '../../test/processes/cluster.ts'

export const path = (name: string): string => fileURLToPath(new URL(`../../${name}`, import.meta.url))

export let home: string
export let cluster: ProcessCluster
let browser: Browser
let server: ChildProcess
let url: string

export function anchat(...flags: readonly string[]): ChildProcess {
  return spawn(path('bin/anchat'), flags, {
    env: { ...process.env, ANCHAT_HOME: home, NO_COLOR: '1' },
    stdio: ['pipe', 'pipe', 'inherit'],
  })
}

beforeAll(async () => {
  execFileSync(process.execPath, [path('anchat/scripts/build.ts')], { stdio: 'inherit' })
  home = await mkdtemp(join(tmpdir(), 'anchat-'))
  cluster = await ProcessCluster.start({ trustedOrigins: ['http://localhost:*'] })
  await once(anchat('--setup', '--peers', cluster.nodes[0]?.clientAddress ?? ''), 'exit')
  const [port] = await freePorts(1)
  const peers = cluster.nodes.map(({ pageAddress }) => pageAddress).join()
  server = anchat('--web', '--port', String(port), '--peers', peers)
  const [output] = await once(server.stdout as NonNullable<typeof server.stdout>, 'data')
  url = /http\S+/.exec(String(output))?.[0] ?? ''
  browser = await playwright.launch({
    args: ['--no-sandbox'],
    executablePath: await chromium.executablePath(),
  })
}, 180_000)

afterAll(async () => {
  await browser?.close()
  server?.kill('SIGKILL')
  await cluster?.close()
  await rm(home, { recursive: true, force: true })
})

/** A browser with a network that a test can cut. A test fails if its page throws. */
export async function newUser(options: BrowserContextOptions = {}, at = url) {
  const context = await browser.newContext(options)
  context.setDefaultTimeout(60_000)
  const errors: Error[] = []
  context.on('weberror', (error) => errors.push(error.error()))
  onTestFinished(async () => {
    await context.close()
    expect(errors).toEqual([])
  })
  const sockets = new Set<WebSocketRoute>()
  const network = { isUp: true, cutsAfterBytes: Number.POSITIVE_INFINITY, delayMs: 0 }
  const cut = async (): Promise<void> => {
    Object.assign(network, { isUp: false, cutsAfterBytes: Number.POSITIVE_INFINITY })
    await Promise.all([...sockets].map((socket) => socket.close()))
    sockets.clear()
  }
  await context.routeWebSocket(/./, (socket) => {
    if (!network.isUp) return void socket.close()
    const node = socket.connectToServer()
    sockets.add(socket)
    node.onMessage((data) => setTimeout(() => network.isUp && socket.send(data), network.delayMs))
    socket.onMessage((data) => {
      if (network.isUp) node.send(data)
      if (data.length >= network.cutsAfterBytes) network.isUp = false
    })
  })
  const tab = async () => tabOf(await context.newPage(), at)
  return { ...(await tab()), tab, network, cut }
}

async function tabOf(page: Page, at: string) {
  await page.goto(at)
  const input = page.getByLabel('Message', { exact: true })
  const type = async (...texts: string[]): Promise<void> => {
    for (const text of texts) {
      await input.fill(text)
      await input.press('Enter')
    }
  }
  const room = (title: string) => page.getByRole('navigation').getByRole('button', { name: title })
  return {
    ...{ page, input, type, room },
    log: page.getByRole('log'),
    title: () => page.locator('#title').textContent(),
    messages: () => page.locator('[role=log] .message p').allTextContents(),
    waiting: () => page.locator('#outbox li').allTextContents(),
    address: async () => String(await page.locator('#address').textContent()),
    /** Waits until the page is connected, its room is open, and that room's posts have left. */
    settled: () => page.locator('#chat:not(:has(.sending)):has(#state:empty)').waitFor(),
  }
}

export async function open(nick: string, at = url, options: BrowserContextOptions = {}) {
  const user = await newUser(options, at)
  await user.page.getByLabel('Your name').fill(nick)
  await user.page.keyboard.press('Enter')
  await user.log.getByText('/join ROOM enters one').waitFor()
  return user
}
