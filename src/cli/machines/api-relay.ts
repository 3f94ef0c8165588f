/**
 * The local end of a tunnel's HTTP API. HTTP cannot authenticate a node, and once the node has stopped, another user of
 * its machine may listen on its port. So a connection carries no password or data until it is known to lead to the node.
 */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

interface ApiRelayInit {
  /** The loopback port that `ssh` forwards to the member's HTTP API. */
  readonly port: number
  /** Identifies the sockets on which the node listens now. Empty if there are none, or if that is unknown. */
  readonly listeners: () => Promise<readonly string[]>
  /** The body of the response to a request that was not sent. */
  readonly rejection: string
}

/** `ssh` accepts a connection before it has forwarded it. Only a response shows that the other end is connected. */
const PROBE = 'HEAD / HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n'
const PROBE_RESPONSE_CHARS_MAX = 16_384

export async function openApiRelay(init: ApiRelayInit): Promise<{ readonly url: string } & Disposable> {
  const server = createServer({ noDelay: true }, (client) => void relay(client, init))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  return { url: `http://127.0.0.1:${port}`, [Symbol.dispose]: () => void server.close() }
}

async function relay(client: Socket, { port, listeners, rejection }: ApiRelayInit): Promise<void> {
  client.on('error', () => {}) // `close` follows
  const before = await listeners()
  if (before.length === 0) return reject(client, rejection)
  if (client.destroyed) return
  const member = connect({ host: '127.0.0.1', port, noDelay: true }).on('error', () => {})
  client.once('close', () => member.destroy())
  // No other user can bind the port while a socket of the node listens on it, and a closed socket never comes back.
  const isNode = (await respondsToProbe(member)) && (await listeners()).some((one) => before.includes(one))
  if (!isNode || member.destroyed) {
    member.destroy()
    return reject(client, rejection)
  }
  // Not `destroy`, which could cut off a response that came before the end of an upload.
  member.once('close', () => client.end().resume())
  client.pipe(member).pipe(client)
}

function respondsToProbe(member: Socket): Promise<boolean> {
  return new Promise((resolve) => {
    let response = ''
    const read = (data: Buffer): void => {
      response += data.toString('latin1')
      const isComplete = response.endsWith('\r\n\r\n')
      if (!isComplete && response.length < PROBE_RESPONSE_CHARS_MAX) return
      member.off('data', read).pause()
      resolve(isComplete)
    }
    member.on('data', read).once('close', () => resolve(false))
    member.write(PROBE)
  })
}

/** A status below 500 tells a command that its write was not applied, which a closed connection would leave in doubt. */
function reject(client: Socket, text: string): void {
  const head = `HTTP/1.1 421 Misdirected Request\r\nConnection: close\r\nContent-Length: ${Buffer.byteLength(text)}`
  client.end(`${head}\r\n\r\n${text}`).resume()
}
