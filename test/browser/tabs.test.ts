/** Tabs that share a replica while one of them is in the back/forward cache, frozen, or cut off from the site. */
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { buildReplicaWorker } from '../../scripts/replica-worker.ts'
import { newClient } from '../../src/client/index.ts'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { createNode, type DebrosNode } from '../../src/index.ts'
import { bundleForBrowsers } from '../browser-bundle.ts'
import { type Site, type SiteFile, startSite } from './chromium.ts'
import { PoorNetwork } from './poor-network.ts'
import { type RemoteBrowser, type RemoteTab, startFirefox, startRemoteChromium } from './remote-browser.ts'
import { startWebKit } from './webkit.ts'

let node: DebrosNode
let network: PoorNetwork
let site: Site
let browser: RemoteBrowser
/** The path of the code that connects to nodes. */
let connector: string

beforeAll(async () => {
  const chunks = await bundleForBrowsers(fileURLToPath(new URL('./tabs-page.ts', import.meta.url)))
  const script = (text: string): SiteFile => ({ type: 'text/javascript', text })
  site = await startSite({
    '/': { type: 'text/html', text: '<!doctype html><script type="module" src="/tabs-page.js"></script>' },
    '/elsewhere': { type: 'text/html', text: '<!doctype html><title>Elsewhere</title>' },
    '/clear': { type: 'text/html', text: '', headers: { 'clear-site-data': '"storage"' } },
    '/worker.js': script(await buildReplicaWorker()),
    ...Object.fromEntries([...chunks].map(([name, { code }]) => [`/${name}`, script(code)])),
  })
  connector = [...site.files.keys()].find((path) => path.startsWith('/web-peer'))!
  node = await createNode({
    dataDir: new MemoryDataDir(),
    listenAddresses: ['/ip4/127.0.0.1/tcp/0/ws', '/ip4/127.0.0.1/tcp/0'],
    trustedOrigins: ['http://localhost:*'],
  })
  const addresses = node.multiaddrs
  await using client = newClient({
    appName: 'tabs',
    bootstrapPeers: addresses.filter((one) => !/\/ws/.test(one)),
  })
  await client.database().query('CREATE TABLE notes (owner TEXT, text TEXT, PRIMARY KEY (owner, text))')
  network = await PoorNetwork.start([Number(/tcp\/(\d+)\/ws/.exec(addresses.join())?.[1])])
})

afterAll(async () => {
  network?.close()
  await node?.stop()
  site?.close()
})

function use(start: () => Promise<RemoteBrowser>): void {
  let started: RemoteBrowser | undefined
  // Not in beforeAll, where a missing browser could not skip a test.
  beforeEach(async () => {
    started ??= await start()
    browser = started
  })
  afterAll(() => started?.close())
}

async function open(owner: string): Promise<RemoteTab> {
  const tab = await browser.open(site.origin)
  onTestFinished(async () => void (await tab.close().catch(() => {}))) // the test may have closed it
  await expect.poll(() => tab.run('typeof app')).toBe('object')
  await openIn(tab, owner)
  return tab
}

async function openIn(tab: RemoteTab, owner: string): Promise<void> {
  await tab.run(`app.open('${owner}', '/ip4/127.0.0.1/tcp/${network.ports[0]}/ws')`)
}

/** The first has the files and the connection. */
async function twoTabs(owner = crypto.randomUUID()): Promise<[RemoteTab, RemoteTab]> {
  const first = await open(owner)
  await write(first, 'a')
  const second = await open(owner)
  // Its first query starts a save. If site data is cleared during one, Chromium can fail with InvalidStateError.
  await expect.poll(() => second.run('app.shown()')).toEqual(['a'])
  return [first, second]
}

/** Waits until the cluster has applied it. A busy machine can make a tab seem suspended for a while. */
async function write(tab: RemoteTab, text: string): Promise<void> {
  await expect.poll(() => tab.run('app.failure()')).toBe('none')
  expect(await tab.run(`app.write('${text}')`)).toBe('done')
}

async function expectInSync(tabs: readonly RemoteTab[], texts: string): Promise<void> {
  for (const tab of tabs) {
    await expect.poll(() => tab.run('app.shown().join("")')).toBe(texts)
    await expect.poll(() => tab.run('app.status()')).toMatchObject({ isConnected: true, waiting: 0 })
  }
}

async function goBack(tab: RemoteTab): Promise<void> {
  await tab.run('void setTimeout(() => history.back())')
  await expect.poll(() => tab.run('typeof app')).toBe('object')
}

const setState = (tab: RemoteTab, state: 'frozen' | 'active') =>
  tab.send('Page.setWebLifecycleState', { state })

describe('Chromium', () => {
  use(startRemoteChromium)

  test('the tab with the files enters the back/forward cache - another takes over, and it works when restored', async () => {
    const [first, second] = await twoTabs()
    await first.goto(`${site.origin}/elsewhere`)
    await write(second, 'b')
    await goBack(first)
    await expect.poll(() => first.run('app.events()')).toContain('persisted')
    await write(first, 'c')
    await expectInSync([first, second], 'abc')
  })

  test('the tab with the files is frozen - another takes over, and no write is lost when it wakes up', async () => {
    const [first, second] = await twoTabs()
    await setState(first, 'frozen')
    await write(second, 'b')
    await setState(first, 'active')
    await expect.poll(() => first.run('app.events()')).toEqual(['freeze', 'resume'])
    await write(first, 'c')
    await second.close()
    await write(first, 'd')
    await expectInSync([first], 'abcd')
  })

  test('site data is cleared under open tabs - no write is acknowledged, all tabs are told, and nothing comes back', async () => {
    const [first, second] = await twoTabs()
    await first.send('Storage.clearDataForOrigin', { origin: site.origin, storageTypes: 'all' })
    expect(await second.run("app.store('lost')")).toBe('REPLICA_REMOVED')
    for (const tab of [first, second])
      await expect.poll(() => tab.run('app.status()')).toMatchObject({ problem: { code: 'REPLICA_REMOVED' } })
    expect(
      await first.run('navigator.storage.getDirectory().then((root) => Array.fromAsync(root.keys()))'),
    ).toEqual([])
  })

  test('site data is cleared under open tabs - they reopen the replica, and share it', async () => {
    const owner = crypto.randomUUID()
    const [first, second] = await twoTabs(owner)
    await first.send('Storage.clearDataForOrigin', { origin: site.origin, storageTypes: 'all' })
    expect(await first.run("app.store('lost')")).toBe('REPLICA_REMOVED')
    for (const tab of [first, second]) await openIn(tab, owner)
    await write(second, 'b')
    await expectInSync([first, second], 'ab')
    await first.close()
    await write(second, 'c')
  })

  test('site data is cleared under open tabs - a new tab gets a new replica, which keeps its writes', async () => {
    const owner = crypto.randomUUID()
    const old = await open(owner)
    await write(old, 'a')
    await old.run("fetch('/clear').then(() => {})")
    const fresh = await open(owner)
    await expect.poll(() => old.run('app.failure()')).toBe('REPLICA_REMOVED')
    network.quality = 'off'
    expect(await fresh.run("app.store('b')")).toBe('stored')
    for (const tab of [fresh, old]) await tab.close()
    network.quality = 'good'
    await expectInSync([await open(owner)], 'ab')
  })

  test('a replica is removed while a tab is frozen - that tab does not bring it back', async () => {
    const [first, second] = await twoTabs()
    await setState(first, 'frozen')
    await second.run('app.remove()')
    await setState(first, 'active')
    await expect.poll(() => first.run('app.failure()')).toBe('REPLICA_REMOVED')
  })

  test('the tab with the files is frozen without an event - the others say so, until it wakes up', async () => {
    const [first, second] = await twoTabs()
    await first.run('app.hideFreezing()')
    await setState(first, 'frozen')
    await expect.poll(() => second.run('app.failure()')).toBe('REPLICA_UNANSWERED')
    const problem = { code: 'REPLICA_UNANSWERED' }
    await expect.poll(() => second.run('app.status()')).toMatchObject({ isConnected: false, problem })
    await setState(first, 'active')
    await write(second, 'b')
    await expectInSync([first, second], 'ab')
  })

  test('the tab with the connection stops while the worker runs - the connection of another is used', async () => {
    const [first, second] = await twoTabs()
    await first.send('Debugger.enable')
    await first.send('Debugger.pause')
    await write(second, 'b')
    await first.send('Debugger.disable')
    await expectInSync([first, second], 'ab')
  })

  test('a tab could not load the code that connects, and takes over offline - it connects later', async () => {
    const owner = crypto.randomUUID()
    const first = await open(owner)
    const code = site.files.get(connector)!
    site.files.delete(connector) // it gets HTML instead
    const second = await open(owner)
    network.quality = 'off'
    await first.close()
    await expect.poll(() => second.run('app.status()')).toMatchObject({ isConnected: false })
    site.files.set(connector, code)
    network.quality = 'good'
    await write(second, 'a')
  })
})

describe('Firefox', { tags: 'release' }, () => inAnyBrowser(startFirefox))
describe('WebKit', { tags: 'release' }, () => inAnyBrowser(startWebKit))

function inAnyBrowser(start: () => Promise<RemoteBrowser>): void {
  use(start)

  test('an offline write outlives its tab, syncs compressed, and is removed in all tabs', async () => {
    const [owner, text] = [crypto.randomUUID(), 'a'.repeat(10_000)]
    const first = await open(owner)
    network.quality = 'off'
    expect(await first.run(`app.store('${text}')`)).toBe('stored')
    await first.close()
    const second = await open(owner)
    expect(await second.run('app.status()')).toMatchObject({ waiting: 1 })
    network.quality = 'good'
    const third = await open(owner)
    await expectInSync([second, third], text)
    await second.run('app.remove()')
    await expect.poll(() => third.run('app.failure()')).toBe('REPLICA_REMOVED')
  })

  test('the tab with the files follows a link - another takes over, offline too, and connects later', async () => {
    const owner = crypto.randomUUID()
    const [first, second] = await twoTabs(owner)
    const code = site.files.get(connector)!
    site.files.delete(connector)
    network.quality = 'off'
    await first.goto(`${site.origin}/elsewhere`)
    await expect.poll(() => second.run('app.status()')).toMatchObject({ isConnected: false })
    network.quality = 'good'
    await write(second, 'b')
    site.files.set(connector, code)
    // Firefox does not cache a page that holds locks, so going back loads it again.
    const third = await open(owner)
    await write(third, 'c')
    await expectInSync([second, third], 'abc')
  })
}
