/** Routes a request for an app's host to its files or its server code. A request is never sent twice. */

import type { IncomingHttpHeaders } from 'node:http'
import { join } from 'node:path'
import { unescape as decodePath } from 'node:querystring'
import { PassThrough } from 'node:stream'
import { type Dispatcher, Pool } from 'undici'
import { errorMessage } from '../base/index.ts'
import {
  CALLER_LEFT,
  cutOff,
  HOP_BY_HOP,
  type IncomingRequest,
  type OutgoingResponse,
  unlessLate,
} from '../server/http/index.ts'
import { openTunnel } from './app-tunnel.ts'
import { isRouted, routesOf } from './format/index.ts'
import { APP_FILES, CALLER_HEADER, HEADER_BYTES_MAX } from './process/index.ts'
import type { ServedApp, ServedProcess, ServedRelease } from './served-apps.ts'
import { serveFile } from './static-files.ts'

const IN_FLIGHT_MAX = 4_000
/** WebSockets stay in flight, so they must leave room for pages. */
const UPGRADES_BELOW = 3_000
/** The idle timeout for both the server code and the caller. */
const IDLE_MS = 60_000
const DYING_MS = 1_000
/** The idle timeout of a stream whose caller has closed its side. Most likely it has left. */
const HALF_CLOSED_MS = 5_000
/** Headers that an app's server code may trust, so callers must not be able to set them. */
const TRUSTED = /^(?:x-forwarded-|x-debros-|forwarded$|x-real-ip$)/

export interface AppExchange {
  readonly request: IncomingRequest
  readonly response: OutgoingResponse
  readonly path: string
  /** The caller's IP address, even behind a trusted proxy. */
  readonly ip: string
  /** The configured origin that the request is for. */
  readonly origin: string
  /** Whether it asks for a WebSocket. */
  readonly isUpgrade: boolean
}

type RelayTarget = Pick<ServedProcess, 'connections' | 'ended'> &
  Pick<ServedApp, 'log'> & { readonly onAnswer?: () => void }

/** Responses that the server code broke off after their headers. */
const broken = new WeakSet<OutgoingResponse>()

/** The status to report for a closed response. Streams normally end because their caller leaves, which is no failure. */
export function outcomeOf(response: OutgoingResponse): number {
  if (broken.has(response)) return 502
  return response.headersSent ? response.statusCode : CALLER_LEFT
}

export function respondPlain(
  response: OutgoingResponse,
  status: number,
  message: string,
  headers?: Readonly<Record<string, string>>,
): void {
  if (response.headersSent) return void cutOff(response)
  response.writeHead(status, {
    'content-type': 'text/plain; charset=utf-8',
    ...(status === 503 && { 'retry-after': '1' }),
    ...headers,
  })
  response.end(`${message}\n`)
}

/** The connections to the process in this directory. Each request has its own timeout, so undici's are off. */
export function connectionsTo(directory: string): Pool {
  const socketPath = join(directory, APP_FILES.socket)
  return new Pool('http://app', {
    socketPath,
    maxHeaderSize: HEADER_BYTES_MAX,
    headersTimeout: 0,
    bodyTimeout: 0,
  })
}

export async function serveApp(app: ServedApp, exchange: AppExchange): Promise<void> {
  const { request, response, path, isUpgrade } = exchange
  const { live } = app
  if (!app.hasSecret) return respondPlain(response, 503, 'this node is misconfigured; see "debros doctor"')
  if (live === undefined)
    return respondPlain(response, 503, 'no deployment is active; see "debros deploy list"')
  if (live.load.inFlight >= (isUpgrade ? UPGRADES_BELOW : IN_FLIGHT_MAX))
    return respondPlain(response, 503, 'too many requests are in flight')
  if (response.destroyed || request.socket.destroyed) return
  response.on('close', live.load.begin())
  response
    .setTimeout(IDLE_MS)
    .on('timeout', () =>
      respondPlain(response.setTimeout(IDLE_MS), 504, 'the request timed out; its outcome is unknown'),
    )
  const { manifest } = live
  const routes = routesOf(manifest)
  const isForCode = isRouted(path, routes)
  const rendersPages = routes.includes('/')
  if (
    !isForCode &&
    !isUpgrade &&
    (await serveFile(app, manifest, { path: decodePath(path), isApp: !rendersPages }, request, response))
  )
    return
  if (isForCode || rendersPages) await forward(app, live, exchange)
  else respondPlain(response, 404, 'not found')
}

async function forward(app: ServedApp, release: ServedRelease, exchange: AppExchange): Promise<void> {
  const { request, response, ip, origin } = exchange
  if (!app.isReady) return respondPlain(response, 503, 'this node has not reached the cluster yet')
  const { protocol, host, port } = new URL(origin)
  const trusted: IncomingHttpHeaders = {
    host,
    'x-forwarded-for': ip,
    'x-forwarded-proto': protocol.slice(0, -1),
    'x-forwarded-host': host,
    'x-forwarded-port': port || (protocol === 'https:' ? '443' : '80'),
  }
  const token = /^Bearer ([\w-]+\.[\w-]+\.[\w-]+)$/i.exec(request.headers.authorization ?? '')?.[1]
  const caller = token && (await app.callerOf(token, ip))
  if (caller) trusted[CALLER_HEADER] = caller
  const process = await release.process()
  if (process === undefined || response.destroyed || response.headersSent) return
  const { connections, ended, load } = process
  const onAnswer = load.awaitAnswer()
  response.on('close', load.begin()).on('close', onAnswer)
  relay(exchange, trusted, { connections, ended, log: app.log, onAnswer })
}

/** Sends a request on, with the `trusted` headers in place of the caller's, and relays the response. */
export function relay(
  { request, response, isUpgrade }: Pick<AppExchange, 'request' | 'response' | 'isUpgrade'>,
  trusted: IncomingHttpHeaders,
  target: RelayTarget,
): void {
  const headers = Object.assign(
    without(request.headers, (name) => TRUSTED.test(name)),
    trusted,
  )
  const { method = 'GET', url: path = '/' } = request
  const hasBody = (headers['content-length'] ?? request.headers['transfer-encoding']) !== undefined
  // undici destroys a request body that the app does not read. The PassThrough keeps that from closing the caller's
  // connection.
  const body = hasBody && !isUpgrade ? request.pipe(new PassThrough()) : null
  if (body !== null) response.on('close', () => request.unpipe().resume())
  if (isUpgrade) watchForLeaving(response)
  target.connections.dispatch(
    { method, path, headers, body, idempotent: false, upgrade: isUpgrade ? 'websocket' : null },
    relayTo(response, target),
  )
}

function relayTo(
  response: OutgoingResponse,
  { log, ended, onAnswer }: RelayTarget,
): Dispatcher.DispatchHandler {
  let phase: 'unsent' | 'sent' | 'responding' | 'done' = 'unsent'
  return {
    onRequestStart(upstream) {
      phase = 'sent'
      const abort = (): void => {
        if (phase !== 'done') upstream.abort(new Error('the caller has disconnected'))
      }
      if (response.destroyed || response.headersSent) abort()
      else response.once('close', abort)
    },
    onRequestUpgrade(_, __, headers, upstream) {
      phase = 'done'
      onAnswer?.()
      openTunnel(response, headers, upstream)
    },
    onResponseStart(upstream, status, given) {
      if (response.headersSent) return upstream.abort(new Error('the request has timed out'))
      const length = given['content-length']
      const headers = without(given, (name) => name === 'content-length')
      // Browsers use early hints only over HTTP/2, and some HTTP/1 clients take any 1xx for the response.
      if (status === 103 && response.req.httpVersion === '2.0') response.writeEarlyHints(headers)
      if (status < 200) return
      phase = 'responding'
      onAnswer?.()
      // Set Content-Length last, because Node rejects a non-ASCII Content-Disposition that comes after it.
      if (length !== undefined) headers['content-length'] = String(length)
      response.writeHead(status, headers)
      // End 204 and 304 responses now: they may have a Content-Length but no body, which undici reports as an error.
      if (status === 204 || status === 304) response.end()
      else if (length === undefined) {
        response.write('', 'latin1') // flushes the headers, as a stream may start idle
        watchForLeaving(response)
      }
    },
    onResponseData(upstream, chunk) {
      if (response.write(chunk)) return
      upstream.pause()
      response.once('drain', () => upstream.resume())
    },
    onResponseEnd() {
      phase = 'done'
      response.end()
    },
    async onResponseError(_, error) {
      if (response.destroyed || response.writableEnded) return
      if (phase === 'responding') {
        log.add(`debros: a response is invalid or incomplete: ${errorMessage(error)}`)
        broken.add(response)
        return respondPlain(response, 502, "the app's response is invalid")
      }
      // A dying process's sockets close before its exit is reported. Wait for the exit, so that the caller's next
      // request goes to the new process.
      await unlessLate(ended, DYING_MS)
      if (phase === 'unsent') respondPlain(response, 503, 'the app is restarting')
      else respondPlain(response, 502, 'the app failed; the outcome of the request is unknown')
    },
  }
}

/**
 * In HTTP/1, a caller that has left looks like one that has half-closed and still reads, until a write fails. An idle
 * stream has nothing to write, so it times out sooner instead.
 */
function watchForLeaving(response: OutgoingResponse): void {
  const { socket } = response
  if (!socket) return
  const onEnd = (): unknown => response.setTimeout(HALF_CLOSED_MS)
  if (socket.readableEnded) onEnd()
  socket.on('end', onEnd)
  response.on('close', () => socket.off('end', onEnd))
}

function without(headers: IncomingHttpHeaders, isDropped: (name: string) => boolean): IncomingHttpHeaders {
  const kept: IncomingHttpHeaders = {}
  for (const name in headers) if (!HOP_BY_HOP.has(name) && !isDropped(name)) kept[name] = headers[name]
  return kept
}
