/** The notes example in Firefox. `test/faults/browser.test.ts` has it in Chromium. */
import { readFile, writeFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { buildReplicaWorker, workerCode } from '../../scripts/replica-worker.ts'
import { newClient } from '../../src/client/index.ts'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { createNode } from '../../src/index.ts'
import { bundleForBrowsers } from '../browser-bundle.ts'
import { startLoginProvider } from '../login-provider.ts'
import { startSite } from './chromium.ts'
import { startFirefox } from './remote-browser.ts'
import { startWebKit } from './webkit.ts'

/** As the example has it. */
const ISSUER = 'http://localhost:9000'

const path = (file: string) => fileURLToPath(new URL(`../../${file}`, import.meta.url))
const example = (file: string) => readFile(path(`examples/notes/${file}`), 'utf8')

/** Its logins are so short that the page cannot connect without renewing them. */
async function startExample() {
  const site = await startSite({
    '/': { type: 'text/html', text: await example('index.html') },
    '/offline.js': { type: 'text/javascript', text: await example('offline.js') },
    '/favicon.ico': { type: 'text/html', text: 'Not found', status: 404 },
  })
  onTestFinished(() => site.close())
  const provider = await startLoginProvider({ pages: [site.origin], lifetime: 59 })
  onTestFinished(() => provider.stop())
  const node = await createNode({
    dataDir: new MemoryDataDir(),
    listenAddresses: ['/ip4/127.0.0.1/tcp/0/ws', '/ip4/127.0.0.1/tcp/0'],
    trustedOrigins: ['http://localhost:*'],
    loginProviders: JSON.parse((await example('logins.json')).replace(ISSUER, provider.issuer)),
  })
  onTestFinished(() => node.stop())
  const addresses = (isWeb: boolean) => node.multiaddrs.filter((one) => one.includes('/ws/') === isWeb)
  await using owner = newClient({ appName: 'notes', bootstrapPeers: addresses(false) })
  await owner.database().query(await example('notes.sql'))

  const worker = workerCode(await buildReplicaWorker())
  const toNode = (code: string) =>
    code
      .replace("'debros/client'", JSON.stringify(path('src/client/index.ts')))
      .replace("appName: 'notes'", `appName: 'notes', bootstrapPeers: ${JSON.stringify(addresses(true))}`)
      .replace(ISSUER, provider.issuer)
  const plugin = {
    name: 'example',
    load: { filter: { id: /worker-code\.ts$/ }, handler: () => worker },
    transform: { filter: { id: /notes\.js$/ }, handler: toNode },
  }
  for (const [name, { code }] of await bundleForBrowsers(path('examples/notes/notes.js'), [plugin]))
    site.files.set(`/bundle/${name}`, { type: 'text/javascript', text: code })
  return { site, node }
}

const TITLE = 'renews its login, shows a rejected note, reports a failure to cache, and opens offline'
test(`notes in Firefox - ${TITLE}`, () => useNotes(startFirefox), 240_000)
test(`notes in WebKit - ${TITLE}`, { tags: 'release', timeout: 240_000 }, () => useNotes(startWebKit))

async function useNotes(start: typeof startFirefox): Promise<void> {
  const browser = await start()
  onTestFinished(() => browser.close())
  const { site, node } = await startExample()
  const tab = await browser.open(site.origin)
  const find = (selector: string) => `document.querySelector('${selector}')`
  const text = (selector: string) => expect.poll(() => tab.run(`${find(selector)}.textContent`))
  /** Waits for the element, fills in its form, and clicks it. */
  const click = async (selector: string, values: object = {}) => {
    await expect.poll(() => tab.run(`${find(selector)}.checkVisibility()`)).toBe(true)
    for (const [name, value] of Object.entries(values))
      await tab.run(`${find(`[name=${name}]`)}.value = '${value}'`)
    await tab.run(`void setTimeout(() => ${find(selector)}.click())`)
  }

  await click('#log-in')
  await click('[name=password] ~ button', { login: 'anna', password: 'any' })
  await click('[value=consent] ~ button')
  await text('[role=status]').toBe('anna@example.org')
  await click('form button', { text: 'Buy tea' })
  await text('#notes').toBe('Buy teaDelete')
  await click('form button', { text: 'Call Ben', friend: 'ben@example.org' })
  await text('#notes').toContain('for ben')

  await using owner = newClient({ appName: 'notes', bootstrapPeers: node.multiaddrs })
  await owner.database().query("UPDATE debros_rules SET allow = '0' WHERE action = 'insert'")
  await click('form button', { text: 'Not allowed' })
  await text('#refused').toContain('Not allowed')
  await text('#notes').not.toContain('Not allowed')
  if (process.env.SCREENSHOT && start === startFirefox) {
    const { data } = (await tab.send('browsingContext.captureScreenshot')) as { data: string }
    await writeFile(`${process.env.SCREENSHOT}-firefox.png`, data, 'base64')
  }
  await expect.poll(() => tab.run("caches.match('/').then(Boolean)")).toBe(true)

  const script = site.files.get('/offline.js')!
  await tab.run('navigator.serviceWorker.ready.then((worker) => worker.unregister())')
  site.files.set('/offline.js', { ...script, status: 404 })
  await tab.goto(`${site.origin}/?again`)
  await text('[role=alert]').toContain('may not open offline')
  site.files.set('/offline.js', script)
  await tab.goto(site.origin)
  await tab.run('navigator.serviceWorker.ready.then(() => {})')

  site.close()
  await node.stop()
  await tab.goto(`${site.origin}/?offline`)
  await text('[role=status]').toContain('offline')
  await text('#notes').toContain('Buy tea')
  await text('[role=alert]').toBe('')
}
