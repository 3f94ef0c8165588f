/** Asks a node's HTTP API where that node takes clients, for the URLs in RQLITE_NODES. */
import { platform } from '#platform'
import { errorMessage } from '../../base/index.ts'
import { type NamedApi, namedApis } from '../config.ts'

const ASK_MS = 2_000

export class ApiPeers {
  /** The nodes that the URLs have led to. Behind a load balancer, the connection may reach another one than the request. */
  readonly peerIds: Set<string> = new Set()

  /** The multiaddrs to try for this address, in order. */
  async resolve(address: string, signal: AbortSignal): Promise<readonly string[]> {
    const api = /\/https?$/.test(address) ? namedApis().find((one) => one.address === address) : undefined
    if (api === undefined) return [address]
    try {
      return await this.#ask(api, signal)
    } catch (cause) {
      // Never try port 4001 instead, which may belong to another cluster.
      throw new Error(
        `${address} from RQLITE_NODES does not name its node (${errorMessage(cause)}); correct it, or set BOOTSTRAP_PEERS`,
        { cause },
      )
    }
  }

  async #ask({ given, usualPeer }: NamedApi, signal: AbortSignal): Promise<readonly string[]> {
    const { origin, hostname, username, password } = new URL(
      given.includes('://') ? given : `http://${given}`,
    )
    if ((await platform.loadProxy?.())?.environmentProxy()?.takes(hostname))
      throw new Error('it is behind the proxy')
    const user = btoa(unescape(`${username}:${password}`))
    const response = await fetch(`${origin}/status`, {
      headers: username ? { authorization: `Basic ${user}` } : {},
      signal: AbortSignal.any([signal, AbortSignal.timeout(ASK_MS)]),
    })
    const { addr, peer_id: peerId } = Object(Object(await response.json().catch(() => {})).store)
    if ([401, 403].includes(response.status))
      throw new Error('its URL needs a user with the permission status')
    if (typeof peerId !== 'string') throw new Error(`status ${response.status}, without a peer id`)
    this.peerIds.add(peerId)
    // The node's own host name may not resolve here, and a firewall may admit clients only at the usual port.
    return [usualPeer.replace(/\d+$/, String(addr).replace(/.*:/, '')), usualPeer]
  }
}
