/**
 * Two devices with three tabs write while their networks fail, tabs are closed, and nodes are killed. In the end, all have
 * the same rows as the cluster, and every write was applied once, in the order in which it was made, or reported.
 *
 *     OFFLINE_SECONDS=300 OFFLINE_SEED=7 npx vitest run test/browser/offline.test.ts
 */
import { fileURLToPath } from 'node:url'
import type { Browser, BrowserContext, Page } from 'playwright-core'
import { rolldown } from 'rolldown'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { buildReplicaWorker } from '../../scripts/replica-worker.ts'
import { newClient } from '../../src/client/index.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { type Site, startChromium, startSite } from './chromium.ts'
import type { App, Written } from './offline-page.ts'
import { PoorNetwork, type Quality } from './poor-network.ts'

const SECONDS = Number(process.env.OFFLINE_SECONDS ?? 15)
const SEED = Number(
  process.env.OFFLINE_SEED ?? process.env.PROPERTY_SEED ?? Math.floor(Math.random() * 1_000_000),
)
/** Few enough for two devices to want the same now and then. */
const SEATS = 20 * SECONDS
const SCHEMA = [
  'CREATE TABLE entries (id INTEGER PRIMARY KEY, tab TEXT, n INTEGER, place INTEGER, UNIQUE (tab, n))',
  'CREATE TABLE seats (seat INTEGER PRIMARY KEY, tab TEXT)',
]

let cluster: ProcessCluster
let browser: Browser
let site: Site

beforeAll(async () => {
  const input = fileURLToPath(new URL('./offline-page.ts', import.meta.url))
  const bundle = await rolldown({ input, platform: 'browser', logLevel: 'silent' })
  const { output } = await bundle.generate({ format: 'esm', codeSplitting: false })
  const script = (text: string) => ({ type: 'text/javascript', text }) as const
  site = await startSite({
    '/': { type: 'text/html', text: '<!doctype html><script type="module" src="/app.js"></script>' },
    '/app.js': script(output[0].code),
    '/worker.js': script(await buildReplicaWorker()),
  })
  cluster = await ProcessCluster.start({ trustedOrigins: ['http://localhost:*'] })
  browser = await startChromium()
}, 240_000)

afterAll(async () => {
  await browser?.close()
  await cluster?.close()
  site?.close()
})

interface Device {
  readonly name: string
  readonly context: BrowserContext
  readonly network: PoorNetwork
}

class Tab {
  static #count = 0
  readonly name = `tab ${++Tab.#count}`
  readonly device: Device
  readonly #page: Page

  private constructor(device: Device, page: Page) {
    this.device = device
    this.#page = page
  }

  static async open(device: Device): Promise<Tab> {
    const page = await device.context.newPage()
    await page.goto(site.origin)
    await page.waitForFunction(() => Reflect.has(globalThis, 'app'))
    const tab = new Tab(device, page)
    const nodes = device.network.ports.map((port) => `/ip4/127.0.0.1/tcp/${port}/ws`)
    await tab.ask('open', tab.name, device.name, nodes)
    return tab
  }

  async ask<Name extends keyof App>(
    name: Name,
    ...values: Parameters<App[Name]>
  ): Promise<Awaited<ReturnType<App[Name]>>> {
    return await this.#page.evaluate(
      ([method, given]) => Reflect.get(Reflect.get(globalThis, 'app'), method)(...given),
      [name as string, values as unknown[]] as const,
    )
  }

  async close(): Promise<void> {
    await this.#page.close()
  }
}

/** The same numbers for the same seed. */
function dice(seed: number): (below: number) => number {
  let state = seed
  return (below) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    return Math.floor((state / 2 ** 32) * below)
  }
}

test(
  `devices without a good network - end up with what the cluster has (seed ${SEED})`,
  async () => {
    await using client = newClient({
      appName: 'offline',
      bootstrapPeers: cluster.nodes.map(({ clientAddress }) => clientAddress),
    })
    const database = client.database()
    for (const sql of SCHEMA) await database.query(sql)

    const ports = cluster.nodes.map(({ pageAddress }) => Number(/tcp\/(\d+)/.exec(pageAddress)?.[1]))
    const devices = await Promise.all(
      ['phone', 'laptop'].map(async (name): Promise<Device> => {
        return { name, context: await browser.newContext(), network: await PoorNetwork.start(ports) }
      }),
    )
    const [phone, laptop] = devices as [Device, Device]
    const tabs = [await Tab.open(phone), await Tab.open(phone), await Tab.open(laptop)]
    /** Writes of tabs that were closed: what they had not stored is lost. */
    const closed: { readonly tab: string; readonly written: readonly Written[] }[] = []

    const below = dice(SEED)
    const end = performance.now() + SECONDS * 1000
    const qualities: readonly Quality[] = ['good', 'slow', 'silent', 'off']
    while (performance.now() < end) {
      const tab = tabs[below(tabs.length)]!
      const what = below(40)
      if (what === 0) {
        const running = cluster.nodes.filter((node) => node.running)
        const stopped = cluster.nodes.find((node) => !node.running)
        if (stopped !== undefined) cluster.restart(stopped)
        else await running[below(running.length)]?.kill()
      } else if (what <= 3) {
        tab.device.network.quality = qualities[below(qualities.length)]!
      } else if (what === 4 && tab.device === phone) {
        // The one that has the copy open, or another.
        const written = await tab.ask('written')
        void tab.ask('write', below(SEATS)).catch(() => {})
        await tab.close()
        closed.push({ tab: tab.name, written })
        tabs[tabs.indexOf(tab)] = await Tab.open(phone)
      } else await tab.ask('write', below(SEATS))
    }

    for (const { network } of devices) network.quality = 'good'
    for (const node of cluster.nodes) if (!node.running) cluster.restart(node)
    await cluster.ready()
    for (const tab of tabs) {
      await expect
        .poll(() => tab.ask('status'), { timeout: 120_000 })
        .toMatchObject({ isConnected: true, waiting: 0 })
    }

    const all = async (sql: string) => (await database.query(sql)).values
    const truth = {
      entries: await all('SELECT * FROM entries ORDER BY id'),
      seats: await all('SELECT * FROM seats ORDER BY seat'),
    }
    for (const tab of tabs) await expect.poll(() => tab.ask('rows'), { timeout: 60_000 }).toEqual(truth)

    const applied = async (tab: string) =>
      (await all(`SELECT n FROM entries WHERE tab = '${tab}' ORDER BY place`)).map(([n]) => Number(n))
    let refused = 0
    for (const tab of tabs) {
      const written = await tab.ask('written')
      const done = written.filter(({ outcome }) => outcome === 'done').map(({ n }) => n)
      expect(await applied(tab.name), `${tab.name}, in the order in which it wrote`).toEqual(done)
      expect(written.filter(({ outcome }) => outcome === 'waiting' || outcome === 'unknown')).toEqual([])
      refused += written.length - done.length
    }
    for (const { tab, written } of closed) {
      const there = await applied(tab)
      expect(there, `${tab}, which was closed`).toEqual([...there].sort((a, b) => a - b))
      for (const { n, outcome } of written) if (outcome === 'done') expect(there).toContain(n)
    }
    expect(truth.entries.length).toBeGreaterThan(0)
    expect((await tabs[0]!.ask('refused')) + (await tabs[2]!.ask('refused'))).toBeGreaterThanOrEqual(refused)
    for (const { network, context } of devices) {
      await context.close()
      network.close()
    }
  },
  SECONDS * 1000 + 600_000,
)

test('a change that a page has shown is still there after it is hidden, and reloaded offline', async () => {
  const bootstrapPeers = cluster.nodes.map(({ clientAddress }) => clientAddress)
  await using client = newClient({ appName: 'offline', bootstrapPeers })
  for (const table of SCHEMA) await client.database().query(table.replace('TABLE', 'TABLE IF NOT EXISTS'))
  await using context = await browser.newContext()
  const page = await context.newPage()
  const open = async (port: number) => {
    await page.goto(site.origin)
    await page.waitForFunction('globalThis.app')
    await page.evaluate(`app.open('tab', 'reloaded', ['/ip4/127.0.0.1/tcp/${port}/ws'])`)
  }
  const seats = () => page.evaluate('app.rows().then(({ seats }) => seats.map(([seat]) => seat))')
  await open(Number(/tcp\/(\d+)/.exec(cluster.nodes[0].pageAddress)[1]))
  // The first is saved at once. The second would wait.
  for (const seat of [-1, -2]) {
    await client.database().query("INSERT INTO seats VALUES (?, '')", [seat])
    await expect.poll(seats, { timeout: 30_000 }).toContain(seat)
    await page.waitForTimeout(200)
  }
  await page.evaluate(`Object.defineProperty(document, 'hidden', { value: true })
    document.dispatchEvent(new Event('visibilitychange'))`)
  await seats()
  await page.waitForTimeout(500)
  await open(1)
  expect(await seats()).toEqual(expect.arrayContaining([-1, -2]))
})
