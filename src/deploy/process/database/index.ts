/** Lets the server code's queries reach its node over a Unix socket instead of HTTP. The code needs no change. */
import { isUtf8 } from 'node:buffer'
import { addAbortListener } from 'node:events'
import { existsSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { APP_CONNECTION, LINK_FRAME } from '../../../base/system/index.ts'
import { APP_FILES, type StartApp } from '../messages.ts'
import { type HookInit, hookLibsql } from './libsql-hook.ts'
import { DatabaseLink, responseIn } from './link.ts'

/** Other headers, such as an idempotency key, may mean something to the gateway. */
const PLAIN_HEADER = /^(?:authorization|content-type|traceparent|tracestate|baggage|sentry-trace)$/

export async function useDatabaseSocket({ directory, apiKey, database }: StartApp): Promise<void> {
  if (database === undefined) return
  const path = join(directory, APP_FILES.database)
  const init = { link: await DatabaseLink.open(path, apiKey), url: database.url, apiKey }
  if (database.hasLibsql) hookLibsql(init)
  carryFetch(init)
  offerTunnels(path, `${database.url.replace('http', 'ws')}/v1/client`)
}

/** For a libSQL client that a build has inlined. */
function carryFetch({ link, url, apiKey }: HookInit): void {
  const { fetch } = globalThis
  const pipelineUrl = `${url}/v2/pipeline`
  const carry = async (...[input, init]: Parameters<typeof fetch>): Promise<Response> => {
    const request = input instanceof Request && init === undefined ? input : new Request(input, init)
    const { method, headers, signal } = request
    const isOurs = method === 'POST' && headers.get('authorization') === `Bearer ${apiKey}`
    if (!isOurs || signal.aborted || [...headers.keys()].some((name) => !PLAIN_HEADER.test(name)))
      return await fetch(request)
    const body = Buffer.from(await request.arrayBuffer())
    const called = isUtf8(body) && link.call(LINK_FRAME.fetched, body.toString())
    if (!called) return await fetch(pipelineUrl, { method, headers, signal, body })
    const aborted = Promise.withResolvers<never>()
    using _listening = addAbortListener(signal, () => aborted.reject(signal.reason))
    return responseIn(await Promise.race([called, aborted.promise]))
  }
  globalThis.fetch = (input, init) =>
    (input instanceof Request ? input.url : input) === pipelineUrl ? carry(input, init) : fetch(input, init)
}

/** Gives the client library what it needs of a WebSocket, see `client/platform/node.ts`. */
function offerTunnels(path: string, clientUrl: string): void {
  const open = (url: string): object | undefined => {
    if (url !== clientUrl || !existsSync(path)) return undefined
    const socket = connect(path).unref()
    const tunnel = {
      OPEN: 'open',
      onopen: (): void => {},
      onerror: (_event: { error: Error }): void => {},
      onmessage: (_event: { data: Uint8Array }): void => {},
      onclose: (_event: { reason: string }): void => {},
      get readyState() {
        return socket.readyState
      },
      get bufferedAmount() {
        return socket.writableLength
      },
      send: (data: Uint8Array) => socket.write(data),
      close: () => socket.end(),
    }
    socket.write(APP_CONNECTION.tunnel)
    // The library adds its handlers after an `await`, but a Unix socket connects at once.
    socket.on('connect', () => setImmediate(() => tunnel.onopen()))
    socket.on('error', (error) => setImmediate(() => tunnel.onerror({ error })))
    socket.on('data', (data: Buffer) => tunnel.onmessage({ data }))
    socket.on('close', () => tunnel.onclose({ reason: 'the node has closed the connection' }))
    return tunnel
  }
  Object.defineProperty(globalThis, Symbol.for('debros.openSocket'), { value: open })
}
