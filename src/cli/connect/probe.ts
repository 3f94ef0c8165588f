/** Finds out why a node did not respond. A timeout alone does not tell a frozen process from a machine that is down. */

import { connect } from 'node:net'
import type { DebrosError } from '../../base/index.ts'
import { environmentProxy } from '../../base/proxy/index.ts'

/**
 * The result of a probe. `unreachable` means that the connection failed; `silent`, that it was accepted but no data
 * came back; `closed`, that it ended without data; `other`, that the data was not libp2p's.
 */
type ListenerState = 'unreachable' | 'silent' | 'closed' | 'libp2p' | 'other'

const PROBE_MS = 500
/** libp2p echoes this greeting. HTTP and TLS servers reject it immediately. */
const GREETING = '\x13/multistream/1.0.0\n'

export const NO_RESPONSE = 'accepts connections, but does not respond in time'
export const NO_RESPONSE_ADVICE =
  'the process is overloaded or frozen: check its log, CPU, memory and disk, or try a longer --timeout'

/** Finds out what is listening at `address`, which is a URL or a multiaddr. */
export function probe(address: string, timeoutMs = PROBE_MS): Promise<ListenerState> {
  const place = placeOf(address)
  // A probe is too brief for a proxy, and must not bypass it.
  if (place === undefined || environmentProxy()?.takes(place.host)) return Promise.resolve('unreachable')
  return new Promise((resolve) => {
    let isAccepted = false
    const socket = connect({ ...place, timeout: timeoutMs }, () => {
      isAccepted = true
      socket.write(GREETING)
    })
    const end = (state: ListenerState): void => {
      resolve(isAccepted ? state : 'unreachable')
      socket.destroy()
    }
    socket.on('data', (data) => end(data.includes(GREETING) ? 'libp2p' : 'other'))
    socket.on('timeout', () => end('silent'))
    for (const event of ['error', 'close']) socket.on(event, () => end('closed'))
  })
}

/** Probes the addresses that a client failed to connect to, and groups them by how they respond. */
export async function probePeers(
  addresses: readonly string[],
  { code, cause }: DebrosError,
): Promise<{ readonly slow: string[]; readonly other: string[]; readonly notLibp2p: string[] }> {
  const states = await Promise.all(addresses.map((address) => probe(address)))
  const inState = (...wanted: unknown[]): string[] => addresses.filter((_, i) => wanted.includes(states[i]))
  // Classify a node that responds to the probe as slow only if the original error was a timeout. Otherwise it has some
  // other problem, such as a wrong peer id.
  const isTimedOut = code === 'PEER_CALL_TIMEOUT' || (code === 'PEER_UNREACHABLE' && cause === undefined)
  // A node's WebSocket listener also responds to the probe in HTTP.
  const notLibp2p = inState('other').filter((address) => !/\/wss?(?:\/|$)/.test(address))
  return isTimedOut
    ? { slow: inState('silent', 'libp2p'), other: inState('closed', 'other'), notLibp2p }
    : { slow: inState('silent'), other: inState('closed', 'other', 'libp2p'), notLibp2p }
}

/** The host and port of a URL or a multiaddr. */
function placeOf(address: string): { readonly host: string; readonly port: number } | undefined {
  const [, host, port] = /^\/(?:ip[46]|dns[46]?)\/([^/]+)\/tcp\/(\d+)/.exec(address) ?? []
  if (host !== undefined) return { host, port: Number(port) }
  const url = URL.parse(address)
  if (!url?.hostname) return undefined
  const usual = /^(?:https|wss):/.test(url.protocol) ? 443 : 80
  return { host: url.hostname.replace(/^\[|\]$/g, ''), port: Number(url.port || usual) }
}
