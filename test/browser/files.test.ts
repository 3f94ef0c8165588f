/** What a real browser does with the URLs of files, and with their cache. */
import { fileURLToPath } from 'node:url'
import { rolldown } from 'rolldown'
import { expect, onTestFinished, test } from 'vitest'
import { buildReplicaWorker } from '../../scripts/replica-worker.ts'
import { newClient, sql } from '../../src/client/index.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { startChromium, startSite } from './chromium.ts'

const SCRIPT = "<script>localStorage.ran = 'yes'</script>"
const SVG = `\ufeff<?xml version="1.0"?>\r\n<svg xmlns="http://www.w3.org/2000/svg" width="7" height="7">${SCRIPT}</svg>`
const GIF = Buffer.from('R0lGODlhAQABAIAAAAAAAP///yH5BAEAAAAALAAAAAABAAEAAAIBRAA7', 'base64')

test('files in a browser - show offline after a reload, and never run in the origin of the app', async () => {
  const input = fileURLToPath(new URL('../../src/client/index.ts', import.meta.url))
  const bundle = await rolldown({ input, platform: 'browser', logLevel: 'silent' })
  const { output } = await bundle.generate({ format: 'iife', name: 'debros', codeSplitting: false })
  const site = await startSite({
    '/': { type: 'text/html', text: '<!doctype html><meta charset="utf-8"><script src="/app.js"></script>' },
    '/app.js': { type: 'text/javascript', text: output[0].code },
    '/worker.js': { type: 'text/javascript', text: await buildReplicaWorker() },
  })
  onTestFinished(() => site.close())
  const cluster = await ProcessCluster.start({ nodes: 1, trustedOrigins: [site.origin] })
  onTestFinished(() => cluster.close())
  const [node] = cluster.nodes
  await using client = newClient({ appName: 'files', bootstrapPeers: [node.clientAddress] })
  await client
    .database()
    .transaction([
      'CREATE TABLE files (id TEXT PRIMARY KEY, data BLOB)',
      sql`INSERT INTO files VALUES ('gif', ${GIF}), ('svg', ${Buffer.from(SVG)}), ('html', ${`<!doctype html>${SCRIPT}`})`,
    ])
  await using browser = await startChromium()
  const page = await browser.newPage()
  const show = async () => {
    await page.goto(site.origin)
    return await page.evaluate(async (address) => {
      const tables = [{ name: 'files', columns: ['id'] }]
      const app = debros.newClient({ appName: 'files', bootstrapPeers: [address], timeoutMs: 60_000 })
      const local = await app.replica({ tables, owner: 'ann', worker: '/worker.js' })
      const shown = ['gif', 'svg', 'html'].map(async (key) => {
        const { url } = await local.file({ table: 'files', column: 'data', key })
        const image = Object.assign(new Image(), { src: url })
        await image.decode().catch(() => {})
        return { url, width: image.naturalWidth }
      })
      return await Promise.all(shown)
    }, node.pageAddress)
  }
  await show()
  await node.kill()
  const [gif, svg, html] = await show()
  expect([gif.width, svg.width, html.width]).toEqual([1, 7, 0])

  const embed = (src) => void document.body.append(Object.assign(document.createElement('iframe'), { src }))
  const [frame] = await Promise.all([
    page.waitForEvent('framenavigated', (one) => one.url() === svg.url),
    page.evaluate(embed, svg.url),
  ])
  expect(await frame.evaluate('origin')).toBe('null')
  await Promise.all([page.waitForEvent('download'), page.evaluate(embed, html.url)])
  expect(await page.evaluate('localStorage.ran')).toBeUndefined()
}, 240_000)
