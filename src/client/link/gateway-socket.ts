/** Connects to a gateway's `/v1/client`. Frames travel in a plain WebSocket, so it is TLS that encrypts them. */

import { ByteStream } from '../../wire/rpc/index.ts'
import { isBrowser } from '../config.ts'
import { loadProxy } from '../node-proxy.ts'

const UNSENT_BYTES_MAX = 256 * 1024
/** How often to poll the send buffer, because WebSockets have no drain event. */
const DRAIN_POLL_MS = 10

export async function dialGateway(base: string, signal: AbortSignal): Promise<ByteStream> {
  const url = `${base}/v1/client`
  const socket = await newSocket(url.replace(/^http/, 'ws'), signal)
  socket.binaryType = 'arraybuffer'
  const hasRoom = (): boolean => {
    if (socket.bufferedAmount < UNSENT_BYTES_MAX) return true
    if (socket.readyState === socket.OPEN) setTimeout(() => hasRoom() && stream.onMuxerDrain(), DRAIN_POLL_MS)
    return false
  }
  const stream = new ByteStream({
    write: (bytes) => {
      socket.send(bytes as Uint8Array<ArrayBuffer>)
      return hasRoom()
    },
    close: () => socket.close(),
  })
  socket.onmessage = ({ data }) => stream.onData(new Uint8Array(data))
  socket.onclose = ({ reason }) => stream.onTransportClosed(new Error(reason || 'the WebSocket was closed'))
  await new Promise((resolve, reject) => {
    socket.onopen = resolve
    socket.onerror = reject
    signal.addEventListener('abort', reject)
    signal.throwIfAborted()
  }).catch(async ({ error }: { readonly error?: Error & { readonly code?: string } }) => {
    socket.close()
    if (signal.aborted) throw new Error('the gateway did not respond in time')
    // Only Node exposes network and certificate errors. In a browser, the cause has to be diagnosed separately.
    if (error?.code !== undefined || error?.name === 'ProxyError')
      throw new Error(error.message || error.code, { cause: error })
    throw new Error(await diagnose(url, signal))
  })
  return stream
}

async function newSocket(url: string, signal: AbortSignal): Promise<WebSocket> {
  if (isBrowser()) return new WebSocket(url)
  // Use the `ws` package, because Node's built-in WebSocket would keep an idle process alive.
  const socket = new (await import('ws')).WebSocket(url, {
    agent: (await loadProxy())?.agentFor(url, signal),
  })
  socket.once('upgrade', (response) => response.socket.unref())
  return socket as unknown as WebSocket // it implements the standard's interface
}

/**
 * Finds out why a WebSocket handshake failed. Browsers hide the reason, but an HTTP request to the same URL usually
 * reveals it.
 */
async function diagnose(url: string, signal: AbortSignal): Promise<string> {
  // Use POST, because browsers always send the Origin header with it, but not with GET.
  const send = (await loadProxy())?.proxiedFetch ?? fetch
  const response = await send(url, { method: 'POST', signal, redirect: 'manual' }).catch(() => undefined)
  if (response === undefined)
    return 'the connection failed; check the URL, its certificate, and gateway.allowed_origins'
  const { status } = response
  const body = (await response.json().catch(() => undefined)) as { readonly error?: unknown } | undefined
  if (status !== 404 && typeof body?.error === 'string') return body.error
  const why =
    status >= 500 ? 'the proxy cannot reach a gateway' : 'check that the URL leads to a current gateway'
  return `/v1/client responds with ${status === 0 ? 'a redirect' : `status ${status}`}: ${why}`
}
