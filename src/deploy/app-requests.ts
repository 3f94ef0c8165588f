/** Routes a request for an app's host to its files or its server code. A request is never sent twice. */
import {
  type IncomingHttpHeaders,
  type IncomingMessage,
  type ServerResponse,
  request as send,
} from 'node:http'
import { unescape as decodePath } from 'node:querystring'
import { proxiedAddress, rowCallerOf } from '../api/access/index.ts'
import { errorMessage, hasErrorCode } from '../base/index.ts'
import { unlessLate } from '../server/http/index.ts'
import type { HostedApp } from './hosted-app.ts'
import { CALLER_HEADER } from './process/index.ts'
import type { AppRelease } from './release.ts'
import { serveFile } from './static-files.ts'

const IN_FLIGHT_MAX = 4_000
/** How long the code, or a caller, may send nothing. */
const IDLE_MS = 60_000
const DYING_MS = 1_000
const HOP_BY_HOP = new Set([
  'connection',
  'keep-alive',
  'proxy-connection',
  'te',
  'trailer',
  'upgrade',
  'expect',
])
/** Headers that code may trust, so a caller must not set them. */
const TRUSTED = /^(?:x-forwarded-|x-debros-|forwarded$|x-real-ip$)/

export interface AppExchange {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly path: string
  /** The caller's, also behind a trusted proxy. */
  readonly ip: string
}

export function respondPlain(response: ServerResponse, status: number, message: string): void {
  if (response.headersSent) return void response.destroy()
  response.writeHead(status, {
    'content-type': 'text/plain; charset=utf-8',
    ...(status === 503 && { 'retry-after': '1' }),
  })
  response.end(`${message}\n`)
}

export async function serveApp(app: HostedApp, exchange: AppExchange): Promise<void> {
  const { request, response, path } = exchange
  const { live } = app
  if (live === undefined)
    return respondPlain(response, 503, 'no deployment is active; see "debros deploy list"')
  if (live.inFlight >= IN_FLIGHT_MAX) return respondPlain(response, 503, 'too many requests are in flight')
  if (request.socket.destroyed) return
  response.once('close', live.beginRequest())
  response.setTimeout(IDLE_MS, () =>
    respondPlain(response.setTimeout(IDLE_MS), 504, 'the request timed out; its outcome is unknown'),
  )
  const { manifest } = live
  const routes = manifest.server === undefined ? [] : manifest.routes
  const isRouted = routes.some((route) => route !== '/' && `${path}/`.startsWith(route.replace(/\/?$/, '/')))
  const rendersPages = routes.includes('/')
  if (
    !isRouted &&
    (await serveFile(app, manifest, { path: decodePath(path), isApp: !rendersPages }, request, response))
  )
    return
  if (isRouted || rendersPages) await forward(app, live, exchange)
  else respondPlain(response, 404, 'not found')
}

async function forward(
  app: HostedApp,
  release: AppRelease,
  { request, response, ip }: AppExchange,
): Promise<void> {
  const { url } = app.site
  const [scheme, host] = url.split('://')
  const headers = without(request.headers, (name) => TRUSTED.test(name))
  Object.assign(headers, { host, 'x-forwarded-for': ip, 'x-forwarded-proto': scheme })
  const token = /^Bearer ([\w-]+\.[\w-]+\.[\w-]+)$/i.exec(headers.authorization ?? '')?.[1]
  const caller = token && (await callerOf(app, token, ip))
  if (caller) headers[CALLER_HEADER] = Buffer.from(JSON.stringify(caller)).toString('base64')
  const process = await release.process()
  if (process === undefined || response.destroyed || response.headersSent) return
  const upstream = send({ ...process.connection, method: request.method, path: url + request.url, headers })
  upstream.on('response', (answer) => relay(app, answer, response))
  // The server allows half-closed connections, so nothing else notices a caller that leaves a quiet stream.
  const onLeft = (): unknown => response.destroy()
  const { socket } = request
  socket.once('end', onLeft)
  // Once a response has begun, it reports its own failure: the code may respond without reading the whole body.
  upstream.on('error', async (error: NodeJS.ErrnoException) => {
    // Sockets close before the end of a process is reported. The caller's next request must wait for the new one.
    await unlessLate(process.ended, DYING_MS)
    if (response.headersSent) return
    if (error.syscall === 'connect') respondPlain(response, 503, 'the app is restarting')
    else respondPlain(response, 502, 'the app failed; the outcome of the request is unknown')
  })
  response.once('close', () => {
    socket.off('end', onLeft)
    upstream.destroy()
    request.unpipe().resume()
  })
  if ((headers['content-length'] ?? headers['transfer-encoding']) === undefined) upstream.end()
  else request.pipe(upstream)
}

function relay({ log }: HostedApp, answer: IncomingMessage, response: ServerResponse): void {
  if (response.headersSent) return
  const length = answer.headers['content-length']
  const headers = without(answer.headers, (name) => name === 'transfer-encoding' || name === 'content-length')
  // Last, because Node rejects a non-ASCII Content-Disposition that follows it.
  if (length !== undefined) headers['content-length'] = length
  try {
    response.writeHead(answer.statusCode ?? 502, headers)
    if (length === undefined) response.write('', 'latin1') // sends the head, because a stream may begin with silence
    answer.on('error', () => response.destroy()).pipe(response)
  } catch (error) {
    log.add(`debros: a response is invalid: ${errorMessage(error)}`)
    response.destroy()
  }
}

/** Undefined for a token that is not ours: the code may have its own. */
async function callerOf({ node: { identity }, site: { namespace } }: HostedApp, text: string, ip: string) {
  try {
    const principal = await identity.authenticate({ kind: 'token', text }, proxiedAddress(ip))
    const isEndUser = principal.kind === 'person' || principal.kind === 'wallet'
    const hasAccess = (['rows', 'read'] as const).some(
      (right) => identity.decide(principal, right, { kind: 'database', namespace }).allowed,
    )
    return isEndUser && hasAccess ? rowCallerOf(principal) : undefined
  } catch (error) {
    if (hasErrorCode(error, 'AUTH_INVALID')) return undefined
    throw error
  }
}

function without(headers: IncomingHttpHeaders, isDropped: (name: string) => boolean): IncomingHttpHeaders {
  const kept: IncomingHttpHeaders = {}
  for (const name in headers) if (!HOP_BY_HOP.has(name) && !isDropped(name)) kept[name] = headers[name]
  return kept
}
