/** Joins a visitor's WebSocket to the app's process. It ends with either side, so also when that process is replaced. */
import type { IncomingHttpHeaders } from 'node:http'
import type { Duplex } from 'node:stream'
import type { OutgoingResponse } from '../server/http/index.ts'

/** A WebSocket may be silent for any time, so TCP's probes must find a visitor that has vanished. */
const KEEP_ALIVE_MS = 60_000
/** The idle timeout once one side has closed. */
const CLOSING_MS = 5_000

/** `response` stays open, and so counts as in flight, until the visitor's socket closes. */
export function openTunnel(response: OutgoingResponse, headers: IncomingHttpHeaders, upstream: Duplex): void {
  const { socket } = response.req
  upstream.on('error', () => socket.destroy())
  if (!socket.readable || response.headersSent) return void upstream.destroy(new Error('the caller has left'))
  response.setTimeout(0).writeHead(101, headers).flushHeaders()
  const onClosing = (): unknown => response.setTimeout(CLOSING_MS)
  socket.setKeepAlive(true, KEEP_ALIVE_MS)
  socket.once('end', onClosing).once('close', () => upstream.destroy())
  upstream.once('close', onClosing)
  socket.pipe(upstream).pipe(socket)
}
