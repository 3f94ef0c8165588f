import type { Socket } from 'node:net'

const RESPONSE_PREFIX = 'HTTP/1.1 '

/**
 * How long `probeCaller` waits before sending its first probe byte to a half-closed client. The delay doubles for each
 * further byte. Most responses are ready sooner, and so need no probe.
 */
const FIRST_PROBE_MS = 100

/**
 * Detects whether a client that has half-closed the connection is still there. Some clients (`nc`, HTTP/1.0 scripts,
 * some proxies) half-close after the request, and still wait for the response. The only way to tell them from a dead
 * client is to send data, which a dead client answers with a TCP reset. So while the request runs, this sends the
 * constant prefix of the status line, one byte at a time. Those bytes are then omitted from the real response.
 */
export function probeCaller(
  socket: Socket,
  connection: { readonly answer: 'owed' | 'begun' | 'done' },
): void {
  if (connection.answer === 'done') return
  let sentLength = 0
  let delayMs = FIRST_PROBE_MS

  const { write } = socket
  const leaveOut = (chunk: string, ...rest: []): boolean => {
    const toSend = chunk.slice(sentLength) // the first chunk is the response head, a string
    sentLength = 0
    socket.write = write
    return socket.write(toSend, ...rest)
  }
  const probe = (): void => {
    const { answer } = connection
    if (answer === 'done') return
    if (answer === 'owed' && sentLength < RESPONSE_PREFIX.length) {
      socket.write = leaveOut as Socket['write']
      write.call(socket, RESPONSE_PREFIX[sentLength++] as string, 'latin1')
    }
    delayMs *= 2
    timer = setTimeout(probe, delayMs).unref()
  }
  let timer = setTimeout(probe, delayMs).unref()
  socket.once('close', () => clearTimeout(timer))
}
