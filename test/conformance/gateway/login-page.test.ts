/** The login page in Chromium, with simulated wallets. */
import chromium from '@sparticuz/chromium'
import { type Browser, chromium as playwright } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { startCluster, type TestCluster } from '../../../src/testing/index.ts'
import { startGateway } from '../../cluster/gateway.ts'
import { logInAt } from './login-person.ts'

let cluster: TestCluster
let browser: Browser

beforeAll(async () => {
  browser = await playwright.launch({
    args: ['--no-sandbox'],
    executablePath: await chromium.executablePath(),
  })
  cluster = await startCluster({ nodes: 1, openToWallets: true })
}, 120_000)

afterAll(async () => {
  await browser?.close()
  await cluster?.close()
})

test.each([
  ['<b>Fox</b>', 'ethereum'],
  ['Ghost', 'solana'],
] as const)('login page - a person signs with %s, and the program gets the key', async (name, chain) => {
  const { url, ask } = await startGateway(() => cluster.nodes[0]!.node)
  const state = '"><img src=x onerror=alert(1)>'
  const { form, address, requests, icon } = await logInAt(browser, url, { name, chain, state })
  expect(form).toMatchObject({ namespace: chain, state, plan: 'free' })
  const who = await ask('GET', '/v1/auth/whoami', { headers: { 'x-api-key': form.api_key ?? '' } })
  expect(who.json).toMatchObject({ authenticated: true, address })
  // Wallets cannot make the page load anything, and no address contains the key.
  expect(requests).not.toContain(icon)
  for (const request of requests) expect(request).not.toContain('ak_')
})
