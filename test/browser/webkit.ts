/** WebKitGTK, Safari's engine, through classic WebDriver. It needs Debian's webkit2gtk-driver, xvfb and xauth. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { vi } from 'vitest'
import { need } from '../needs.ts'
import type { RemoteBrowser, RemoteTab } from './remote-browser.ts'

const HAS_WEBKIT = spawnSync('which', ['WebKitWebDriver', 'xvfb-run', 'xauth']).status === 0

export async function startWebKit(): Promise<RemoteBrowser> {
  need(HAS_WEBKIT, 'the packages webkit2gtk-driver, xvfb and xauth')
  const home = await mkdtemp(join(tmpdir(), 'debros-webkit-'))
  const spare = createServer().listen(0, '127.0.0.1')
  await once(spare, 'listening')
  const { port } = spare.address()
  await once(spare.close(), 'close')
  const env = { ...process.env, HOME: home, TMPDIR: home, WEBKIT_DISABLE_COMPOSITING_MODE: '1' }
  const child = spawn('xvfb-run', ['-a', 'WebKitWebDriver', `--port=${port}`], {
    env,
    stdio: 'ignore',
    detached: true,
  })
  const exited = once(child, 'exit')
  const kill = () => void (child.exitCode ?? child.signalCode ?? process.kill(-child.pid!))
  process.once('exit', kill)
  const send = async (path: string, body?: object, method = body ? 'POST' : 'GET') => {
    const response = await fetch(`http://127.0.0.1:${port}/${path}`, { method, body: JSON.stringify(body) })
    const { value } = await response.json()
    if (!response.ok) throw new Error(`${path}: ${value.error}: ${value.message}`)
    return value
  }
  await vi.waitFor(() => send('status'), 30_000)
  const session = `session/${(await send('session', { capabilities: {} })).sessionId}`
  // This window stays open, because closing the last one ends the session.
  const first = await send(`${session}/window`)
  const inTab = async (handle: string, path: string, body?: object, method?: string) => {
    await send(`${session}/window`, { handle })
    return await send(`${session}/${path}`, body, method)
  }
  return {
    async open(url) {
      const { handle } = await inTab(first, 'window/new', { type: 'tab' })
      const tab: RemoteTab = {
        send: (path, body) => inTab(handle, path, body),
        goto: (to) => inTab(handle, 'url', { url: to }),
        async run(expression) {
          const script = `return (async () => JSON.stringify([await (${expression})]))()`
          return JSON.parse(await inTab(handle, 'execute/sync', { script, args: [] }))[0]
        },
        close: () => inTab(handle, 'window', undefined, 'DELETE'),
      }
      await tab.goto(url)
      return tab
    },
    async close() {
      process.off('exit', kill)
      kill()
      await exited
      await rm(home, { recursive: true, force: true, maxRetries: 5 })
    },
  }
}
