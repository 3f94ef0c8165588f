/**
 * Chromium and Firefox as users have them, each through its own protocol (CDP and WebDriver BiDi). Playwright keeps pages
 * visible, so they never freeze; it loses track of pages in the back/forward cache; and it needs its own build of Firefox.
 */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import chromium from '@sparticuz/chromium'
import { expect } from 'vitest'
import { need } from '../needs.ts'

export interface RemoteTab {
  /** Resolves when the page has loaded. */
  goto(url: string): Promise<void>
  /** The value of an expression, which may be a promise, through JSON. */
  run(expression: string): Promise<unknown>
  /** Sends a command of the browser's protocol for this tab. */
  send(method: string, params?: object): Promise<unknown>
  close(): Promise<void>
}

export interface RemoteBrowser {
  open(url: string): Promise<RemoteTab>
  close(): Promise<void>
}

const asJson = (expression: string) => `(async () => JSON.stringify([await (${expression})]))()`

export async function startRemoteChromium(): Promise<RemoteBrowser> {
  const profile = await mkdtemp(join(tmpdir(), 'debros-chromium-'))
  const flags = [
    ...['--headless', '--no-sandbox', '--disable-gpu', '--disable-dev-shm-usage', '--enable-bfcache'],
    ...[
      '--disable-background-networking',
      '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1',
    ],
    ...['--remote-debugging-port=0', `--user-data-dir=${profile}`],
  ]
  const { send, close } = await launch(await chromium.executablePath(), flags, { profile, path: '' })
  return {
    close,
    async open(url) {
      const { targetId } = await send('Target.createTarget', { url: 'about:blank' })
      const { sessionId } = await send('Target.attachToTarget', { targetId, flatten: true })
      const tab: RemoteTab = {
        send: (method, params = {}) => send(method, params, sessionId),
        async goto(to) {
          await tab.send('Page.navigate', { url: to })
          await expect.poll(() => tab.run('document.readyState')).toBe('complete')
        },
        async run(expression) {
          const params = { expression: asJson(expression), awaitPromise: true }
          const { result, exceptionDetails } = await send('Runtime.evaluate', params, sessionId)
          if (exceptionDetails !== undefined) throw new Error(result.description)
          return JSON.parse(result.value)[0]
        },
        close: () => send('Target.closeTarget', { targetId }),
      }
      await tab.goto(url)
      return tab
    },
  }
}

/** Firefox calls no service of its own, and resolves no name but `localhost`. */
const PREFERENCES = {
  'network.dns.disabled': true,
  'network.trr.mode': 5,
  'network.proxy.type': 0,
  'network.captive-portal-service.enabled': false,
  'network.connectivity-service.enabled': false,
  'network.manage-offline-status': false,
  'services.settings.server': 'data:,#remote-settings-dummy/v1',
  'app.normandy.enabled': false,
  'app.update.disabledForTesting': true,
  'extensions.update.enabled': false,
  'extensions.getAddons.cache.enabled': false,
  'extensions.systemAddon.update.enabled': false,
  'media.gmp-manager.updateEnabled': false,
  'datareporting.policy.dataSubmissionEnabled': false,
  'datareporting.healthreport.uploadEnabled': false,
  'datareporting.usage.uploadEnabled': false,
  'toolkit.telemetry.enabled': false,
  'browser.safebrowsing.malware.enabled': false,
  'browser.safebrowsing.phishing.enabled': false,
  'browser.region.network.url': '',
  'browser.newtabpage.enabled': false,
  'browser.startup.page': 0,
  'dom.push.connection.enabled': false,
  'dom.ipc.processPrelaunch.enabled': false,
}

export async function startFirefox(): Promise<RemoteBrowser> {
  need(spawnSync('firefox-esr', ['--version']).status === 0, 'the package firefox-esr')
  const profile = await mkdtemp(join(tmpdir(), 'debros-firefox-'))
  const lines = Object.entries(PREFERENCES).map(
    (pair) => `user_pref(${JSON.stringify(pair).slice(1, -1)});\n`,
  )
  await writeFile(join(profile, 'user.js'), lines.join(''))
  const flags = ['--headless', '--no-remote', '--profile', profile, '--remote-debugging-port=0']
  const { send, close } = await launch('firefox-esr', flags, { profile, path: '/session' })
  await send('session.new', { capabilities: {} })
  return {
    close,
    async open(url) {
      const { context } = await send('browsingContext.create', { type: 'tab' })
      const tab: RemoteTab = {
        send: (method, params = {}) => send(method, { context, ...params }),
        goto: (to) => send('browsingContext.navigate', { context, url: to, wait: 'complete' }),
        async run(expression) {
          const params = { expression: asJson(expression), awaitPromise: true, target: { context } }
          const { result, exceptionDetails } = await send('script.evaluate', params)
          if (exceptionDetails !== undefined) throw new Error(exceptionDetails.text)
          return JSON.parse(result.value)[0]
        },
        close: () => send('browsingContext.close', { context }),
      }
      await tab.goto(url)
      return tab
    },
  }
}

/** Both browsers print the address of a WebSocket, and both protocols number their commands in the same way. */
async function launch(
  program: string,
  flags: string[],
  { profile, path }: { profile: string; path: string },
) {
  const env = {
    ...process.env,
    HOME: profile,
    MOZ_CRASHREPORTER_DISABLE: '1',
    MOZ_REMOTE_SETTINGS_DEVTOOLS: '1', // or Firefox ignores `services.settings.server`
  }
  const child = spawn(program, flags, { env, stdio: ['ignore', 'ignore', 'pipe'], detached: true })
  const exited = once(child, 'exit')
  const kill = () => void (child.exitCode ?? child.signalCode ?? process.kill(-child.pid!, 'SIGKILL'))
  process.once('exit', kill)
  let output = ''
  const address = await new Promise<string>((resolve, reject) => {
    child.stderr.on('data', (text) => {
      output = (output + text).slice(-10_000)
      const found = /listening on (ws:\S+)\n/.exec(output)
      if (found !== null) resolve(found[1]!)
    })
    exited.then(() => reject(new Error(`${program} has exited: ${output}`)), reject)
  })
  const socket = new WebSocket(address + path)
  await once(socket, 'open')
  const pending = new Map<number, (response) => void>()
  socket.onmessage = ({ data }) => {
    const response = JSON.parse(data)
    pending.get(response.id)?.(response)
    pending.delete(response.id)
  }
  let lastId = 0
  return {
    async send(method: string, params: object, sessionId?: string) {
      const id = ++lastId
      socket.send(JSON.stringify({ id, method, params, sessionId }))
      const { result, error, message } = await new Promise((resolve) => pending.set(id, resolve))
      if (error !== undefined) throw new Error(`${method}: ${message ?? error.message}`)
      return result
    },
    async close() {
      socket.close()
      process.off('exit', kill)
      kill()
      await exited
      await rm(profile, { recursive: true, force: true, maxRetries: 5 })
    },
  }
}
