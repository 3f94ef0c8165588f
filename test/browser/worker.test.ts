/** The worker with a copy starts under the content security policies that docs/offline-sync.md names. */
import { fileURLToPath } from 'node:url'
import type { Browser } from 'playwright-core'
import { rolldown } from 'rolldown'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { buildReplicaWorker, workerCode } from '../../scripts/replica-worker.ts'
import { type Site, startChromium, startSite } from './chromium.ts'

let browser: Browser
let site: Site

beforeAll(async () => {
  const worker = await buildReplicaWorker()
  // As in builds.
  const load = { filter: { id: /worker-code\.ts$/ }, handler: () => workerCode(worker) }
  const input = fileURLToPath(new URL('./worker-page.ts', import.meta.url))
  const plugins = [{ name: 'worker-code', load }]
  const bundle = await rolldown({ input, plugins, platform: 'browser', logLevel: 'silent' })
  const { output } = await bundle.generate({ format: 'esm', codeSplitting: false })
  const script = (text: string) => ({ type: 'text/javascript', text }) as const
  site = await startSite({ '/app.js': script(output[0].code), '/replica-worker.js': script(worker) })
  browser = await startChromium()
})

afterAll(async () => {
  await browser?.close()
  site?.close()
})

async function read(policy: string, worker?: string): Promise<readonly unknown[]> {
  const text = '<!doctype html><script type="module" src="/app.js"></script>'
  site.files.set('/', { type: 'text/html', text, headers: { 'content-security-policy': policy } })
  const page = await browser.newPage()
  await page.goto(site.origin)
  await page.waitForFunction(() => Reflect.has(globalThis, 'readForReplica'))
  const result = await page.evaluate((url) => Reflect.get(globalThis, 'readForReplica')(url), worker)
  await page.close()
  return result
}

const SCRIPTS = "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'"

test('the worker - starts from the text in the page, or from a file if the policy forbids that', async () => {
  expect(await read(`${SCRIPTS}; worker-src blob:`)).toEqual([{ text: 'Buy tea' }])
  const [code, message] = await read(`${SCRIPTS}; worker-src 'self'`)
  expect(code).toBe('REPLICA_WORKER_FAILED')
  expect(message).toContain('pass its address as `worker`')
  expect(await read(`${SCRIPTS}; worker-src 'self'`, '/replica-worker.js')).toEqual([{ text: 'Buy tea' }])
})
