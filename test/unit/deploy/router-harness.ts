/** The real HTTPS server and router, before a stand-in for the app's process and one for the gateway. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { connect as connectHttp2 } from 'node:http2'
import { text } from 'node:stream/consumers'
import { connect } from 'node:tls'
import { Pool } from 'undici'
import { onTestFinished } from 'vitest'
import { Counters, silentLogger } from '../../../src/base/index.ts'
import { AppRouter } from '../../../src/deploy/app-router.ts'
import { Load } from '../../../src/deploy/load.ts'
import { createHttpServer } from '../../../src/server/http/index.ts'

const SELF_SIGNED =
  'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -keyout -'
/** A key and its certificate. */
export const PEM = execFileSync(
  'openssl',
  [...SELF_SIGNED.split(' '), '-addext', 'subjectAltName=DNS:localhost'],
  { stdio: 'pipe' },
)

export async function startRouter(
  listener: RequestListener,
  { limits = {}, isPlain = false, answer = async (_): Promise<object> => ({ status: 404 }) } = {},
) {
  const code = createServer({ maxHeaderSize: 256 * 1024 }, listener).listen(0, '127.0.0.1')
  await once(code, 'listening')
  const connections = new Pool(`http://127.0.0.1:${Object(code.address()).port}`, {
    maxHeaderSize: 256 * 1024,
  })
  const live = {
    manifest: { server: {}, routes: ['/'], files: {} },
    load: Load.create(0),
    process: async () => ({ connections, load: Load.create(0), ended: Promise.resolve() }),
  }
  const app = { live, hasSecret: true, isReady: true, log: new Set(), keptFile: async () => undefined }
  const apps = Object({
    isOpen: true,
    get: () => app,
    untilCurrent() {},
    readiness: async () => ({ status: 200, text: 'ready' }),
    certificateOf: async () => ({ cert: PEM, key: PEM }),
    report() {},
  })
  const sites = [{ namespace: 'shop', url: 'https://localhost' }]
  const router = new AppRouter(
    apps,
    Object({ sites, acmeDirectory: isPlain ? undefined : '', trustedProxies: [] }),
  )
  const gateway = Object({ headers: {}, answer, upgrade: async () => ({ status: 418 }) })
  const server = createHttpServer(
    { interceptor: router, logger: silentLogger, counters: new Counters(), createApplication: () => gateway },
    {
      host: '127.0.0.1',
      port: 0,
      build: { version: '', commit: '' },
      limits: { stopGraceMs: 600_000, ...limits },
    },
  )
  await server.start()
  onTestFinished(async () => {
    code.close().closeAllConnections()
    await Promise.all([connections.destroy(), server.stop()])
  })
  const target = { host: '127.0.0.1', port: server.address!.port, servername: 'localhost', ca: PEM }
  function dial(options = {}) {
    const socket = connect({ ...target, ...options }).on('error', () => {})
    onTestFinished(() => void socket.destroy())
    return socket
  }
  const http2 = (options = {}) =>
    connectHttp2('https://localhost', {
      createConnection: () => dial({ ...options, ALPNProtocols: ['h2'] }),
    }).on('error', () => {})
  return { server, code, live, dial, http2 }
}

export async function responseOf(stream) {
  const [headers] = await once(stream, 'response')
  return { ...headers, status: headers[':status'], body: await text(stream) }
}
