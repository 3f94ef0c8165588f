/** What connects by a name must not give up its first addresses before an answer can have come from far away. */
import { spawnSync } from 'node:child_process'
import net from 'node:net'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { openBucket } from '../../../src/backup/stores/open-store.ts'
import { silentLogger } from '../../../src/base/index.ts'
import { SocksProxy } from '../../../src/base/proxy/index.ts'
import { createDialer } from '../../../src/client/link/dialer.ts'
import { checkNoHttp } from '../../../src/cluster/membership/reach.ts'
import { openChangeEndpoint } from '../../../src/feeds/cdc/change-endpoint.ts'
import { Cleanup, startHost } from '../p2p/support.ts'

/** Longer than a round trip around the world, or by satellite. */
const FAR_MS = 800

/** Ends all connections at once. */
const server = net.createServer((socket) => socket.destroy())
let port = 0

beforeAll(async () => {
  await new Promise<void>((resolve) => server.listen(0, 'localhost', resolve))
  port = (server.address() as net.AddressInfo).port
})
afterAll(() => void server.close())

const signal = (): AbortSignal => AbortSignal.timeout(30_000)
const origin = (scheme: string): URL => new URL(`${scheme}://localhost:${port}`)

const WAYS: Record<string, () => Promise<unknown>> = {
  'a light client': async () => {
    const dialer = await createDialer()
    onTestFinished(() => dialer.stop())
    const init = { frameBytesMax: 1, onFrame: () => {}, onClosed: () => {} }
    await dialer.open(`/dns4/localhost/tcp/${port}`, init, signal())
  },
  'a node': async () => {
    await using cleanup = new Cleanup()
    const host = await startHost(cleanup)
    await host.connectAddress(`localhost:${port}`, { signal: signal() })
  },
  'a node that looks for a mistake in the address it joins': () =>
    checkNoHttp(`localhost:${port}`, new Error('no answer'), signal()),
  'the search for a proxy': () =>
    new SocksProxy({ logger: silentLogger }, { host: 'localhost', port }).probe(),
  'a proxy': () =>
    new SocksProxy({ logger: silentLogger }, { host: 'localhost', port }).connect(
      { host: 'example.com', port: 80 },
      signal(),
    ),
  'backups over HTTP': () => storage('http'),
  'backups over HTTPS': () => storage('https'),
  'change capture over HTTP': () => capture('http'),
  'change capture over HTTPS': () => capture('https'),
}

const storage = (scheme: string) =>
  openBucket(
    {
      ...{ type: 's3', endpoint: String(origin(scheme)), bucket: 'b', path: 'p', forcePathStyle: true },
      ...{ region: 'eu-west-1', accessKeyId: 'id', secretAccessKey: 's' },
    },
    { stagingDirectory: '' },
  ).newestBackup('p', signal())

async function capture(scheme: string): Promise<void> {
  const endpoint = await openChangeEndpoint({ endpoint: String(origin(scheme)) })
  await endpoint.send(Buffer.from('[]'), signal())
}

test.for(Object.entries(WAYS))('%s waits long enough for each address of a name', async ([, connect]) => {
  const spy = vi.spyOn(net.Socket.prototype, 'connect')
  onTestFinished(() => spy.mockRestore())
  await connect().catch(() => {})
  const options = spy.mock.calls.map(([first]) => [first].flat()[0] as net.TcpNetConnectOpts)
  const waits = options
    .filter(({ host }) => host === 'localhost')
    .map(({ autoSelectFamilyAttemptTimeout = 0 }) => autoSelectFamilyAttemptTimeout)
  expect(waits.length).toBeGreaterThan(0)
  expect(Math.min(...waits)).toBeGreaterThan(FAR_MS)
})

test('programs wait long enough in everything they do, and longer if they are told to', {
  tags: 'ci',
}, () => {
  const main = fileURLToPath(new URL('../../../src/cli/main.ts', import.meta.url))
  const report = `import net from 'node:net'
    process.on('exit', () => console.log(net.getDefaultAutoSelectFamilyAttemptTimeout()))`
  const waitMs = (...flags: readonly string[]): number => {
    const args = [...flags, '--import', `data:text/javascript,${encodeURIComponent(report)}`, main, 'version']
    return Number(spawnSync(process.execPath, args, { encoding: 'utf8' }).stdout.trim().split('\n').at(-1))
  }
  expect(waitMs()).toBeGreaterThan(FAR_MS)
  expect(waitMs('--network-family-autoselection-attempt-timeout=5000')).toBe(5_000)
})

test('the search for a mistake in a join address does not bypass a proxy', async () => {
  using connect = vi.spyOn(net.Socket.prototype, 'connect')
  await checkNoHttp(`localhost:${port}`, new Error('no answer'), signal(), { takes: () => true })
  expect(connect).not.toHaveBeenCalled()
})
