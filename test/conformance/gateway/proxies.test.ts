/** A gateway behind real proxies, for programs and for pages in Chromium. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import chromium from '@sparticuz/chromium'
import { type Browser, chromium as playwright } from 'playwright-core'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { newClient } from '../../../src/client/index.ts'
import { freePorts } from '../../../src/testing/free-ports.ts'
import { need } from '../../needs.ts'
import { ProcessCluster } from '../../processes/cluster.ts'
import { ethereumWallet } from '../../wallets.ts'
import { logInAt } from './login-person.ts'
import { isInstalled, type ReverseProxy, startHaproxy, startNginx } from './reverse-proxies.ts'

let cluster: ProcessCluster
let gateway = ''
let key = ''
let headers: Record<string, string> = {}

beforeAll(async () => {
  const [port] = await freePorts(1)
  gateway = `127.0.0.1:${port}`
  const flags = ['--gateway-addr', gateway, '--gateway-trusted-proxies', '127.0.0.1']
  cluster = await ProcessCluster.start({ nodes: 1, flags: [...flags, '--open-to-wallets'] })
  const bootstrapPeers = cluster.nodes.map(({ clientAddress }) => clientAddress)
  const client = newClient({ appName: 'test', namespace: 'default', bootstrapPeers })
  key = (await client.keys().issue({ name: 'test', rights: ['read', 'write', 'publish', 'subscribe'] })).text
  headers = { 'x-api-key': key }
  await client.disconnect()
})

afterAll(() => cluster?.close())

/** Where each proxy serves the gateway: for everything, and for WebSockets. */
const PROXIES = [
  { program: 'nginx', start: startNginx, places: ['', '/api', '/packed', '/sockets'], sockets: '/sockets' },
  { program: 'haproxy', start: startHaproxy, places: [''], sockets: '' },
] as const

describe.each(PROXIES)('gateway behind $program', ({ program, start, places, sockets }) => {
  const isMissing = !isInstalled(program)
  let proxy: ReverseProxy

  beforeAll(async () => {
    if (!isMissing) proxy = await start(gateway)
  })
  beforeEach(() => need(!isMissing, program))
  afterAll(() => proxy?.[Symbol.asyncDispose]())

  test.for(places)('requests and logins work below "%s/"', async (place) => {
    const url = proxy.url + place
    const put = await fetch(`${url}/v1/storage/put?key=a`, { method: 'PUT', body: 'x', headers })
    expect(put.status).toBe(201)
    expect((await fetch(`${url}/v1/storage/get?key=a`)).status).toBe(401) // behind a proxy, everybody is a stranger
    const routes = await fetch(`${url}/`)
    expect([routes.url, await routes.text()]).toEqual([`${url}/v1/docs`, expect.stringContaining('/v1/ws')])
    expect((await fetch(`${url}/console`)).url).toBe(`${url}/console/`)

    const wallet = ethereumWallet()
    const ask = async (path: string, body: object, server = url) =>
      await (await fetch(`${server}/v1/auth/${path}`, { method: 'POST', body: JSON.stringify(body) })).json()
    const { nonce, message } = await ask('challenge', { wallet: wallet.address })
    const proof = { wallet: wallet.address, nonce, signature: wallet.sign(message) }
    // At the gateway itself, which has another name there.
    expect(await ask('verify', proof, `http://${gateway}`)).toMatchObject({ signature_verified: true })
  })

  test.for(places)('events arrive at once below "%s/"', async (place) => {
    const url = `${proxy.url}${place}/v1/storage`
    const stop = new AbortController()
    onTestFinished(() => stop.abort())
    const watched = `e${place}/`
    const { body } = await fetch(`${url}/watch?prefix=${watched}`, { headers, signal: stop.signal })
    const chunks = (body as ReadableStream<Uint8Array>).pipeThrough(new TextDecoderStream())
    let text = ''
    for await (const chunk of chunks) {
      text += chunk
      if (text.includes('"kind":"put"')) break
      // Each event is smaller than the buffers of proxies.
      if (text.includes('"type":"live"') && !text.includes('"changes"'))
        await fetch(`${url}/put?key=${watched}1`, { method: 'PUT', body: 'x', headers })
    }
    expect(text).toContain(`${watched}1`)
  })

  test('WebSockets carry messages both ways', async () => {
    const url = `${proxy.url.replace('http', 'ws')}${sockets}/v1/pubsub/ws?topic=news`
    const socket = new WebSocket(url, { headers })
    onTestFinished(() => socket.terminate())
    await once(socket, 'open')
    socket.send(Buffer.from('hi'))
    const [data] = await once(socket, 'message')
    expect(String(data)).toBe('hi')
  })
})

describe('pages behind nginx, below a path', () => {
  const isMissing = !isInstalled('nginx')
  let proxy: ReverseProxy
  let browser: Browser
  let url = ''

  beforeAll(async () => {
    if (isMissing) return
    proxy = await startNginx(gateway)
    url = `${proxy.url}/api`
    browser = await playwright.launch({
      args: ['--no-sandbox'],
      executablePath: await chromium.executablePath(),
    })
  })
  beforeEach(() => need(!isMissing, 'nginx'))
  afterAll(async () => {
    await browser?.close()
    await proxy?.[Symbol.asyncDispose]()
  })

  test('a person logs in with a wallet', async () => {
    const { form, address } = await logInAt(browser, url, { name: 'Ghost', chain: 'solana', state: 'a' })
    const who = await fetch(`${url}/v1/auth/whoami`, { headers: { 'x-api-key': form.api_key ?? '' } })
    expect(await who.json()).toMatchObject({ authenticated: true, address })
  })

  test('the console logs in with a key, and shows the data', async () => {
    const page = await browser.newPage()
    onTestFinished(() => page.close())
    await page.goto(`${url}/console/`)
    await page.getByLabel('API key').fill(key)
    await page.getByRole('button', { name: 'Log in' }).click()
    await page.locator('.pulse[data-state]').waitFor()
  })

  test('a page follows changes with a key in a header, and resumes', async () => {
    const page = await browser.newPage()
    onTestFinished(() => page.close())
    const server = createServer((_, response) => response.end('<!doctype html>'))
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    onTestFinished(() => void server.close())
    await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
    /** As `fetch-event-source` and `eventsource` do it. Returns the first event, and its id. */
    const next = async ({ watch, headers }) => {
      const stop = new AbortController()
      const { body } = await fetch(watch, { headers, signal: stop.signal })
      const reader = body.pipeThrough(new TextDecoderStream()).getReader()
      for (let text = ''; ; text += (await reader.read()).value) {
        const [, id, data] = /^id: (.*)\ndata: (.*)\n\n/m.exec(text) ?? []
        if (data === undefined) continue
        stop.abort()
        return { id, ...JSON.parse(data) }
      }
    }
    const watch = `${url}/v1/storage/watch?prefix=page/`
    const live = await page.evaluate(next, { watch, headers })
    expect(live.type).toBe('live')
    await fetch(`${url}/v1/storage/put?key=page/1`, { method: 'PUT', body: 'x', headers })
    const resumed = { ...headers, 'last-event-id': live.id, 'cache-control': 'no-cache' }
    expect(await page.evaluate(next, { watch, headers: resumed })).toMatchObject({
      ...{ type: 'changes', changes: [{ key: 'page/1' }] },
    })
  })
})
