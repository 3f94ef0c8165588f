/** Connects to a gateway's `/v1/client`. Frames travel in a plain WebSocket, so it is TLS that encrypts them. */

import { platform } from '#platform'
import { SocketStream } from './socket-stream.ts'

export async function dialGateway(base: string, signal: AbortSignal): Promise<SocketStream> {
  const url = `${base}/v1/client`
  const socket = await platform.newSocket(url.replace(/^http/, 'ws'), signal)
  const stream = new SocketStream(socket)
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

/**
 * Finds out why a WebSocket handshake failed. Browsers hide the reason, but an HTTP request to the same URL usually
 * reveals it.
 */
async function diagnose(url: string, signal: AbortSignal): Promise<string> {
  // Use POST, because browsers always send the Origin header with it, but not with GET.
  const send = (await platform.loadProxy?.())?.proxiedFetch ?? fetch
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
