/** Asks a node's HTTP API where that node takes clients, for the URLs in RQLITE_NODES. */
import { platform } from '#platform'
import { errorMessage } from '../../base/index.ts'
import { type UnusualApi, unusualApis } from '../config.ts'

const ASK_MS = 2_000

export class ApiPeers {
  /** The nodes that the URLs have led to. Behind a load balancer, the connection may reach another one than the request. */
  readonly peerIds: Set<string> = new Set()
  #hasWarned = false

  /** The multiaddrs to try for this address, in order. */
  async resolve(address: string, signal: AbortSignal): Promise<readonly string[]> {
    const all = unusualApis()
    const api = all.find((one) => one.address === address)
    if (api === undefined) return [address]
    try {
      return await this.#ask(api, signal)
    } catch (error) {
      await Promise.any(all.filter((one) => one !== api).map((one) => this.#ask(one, signal))).catch(() => {})
      // Port 4001 may belong to another cluster, so it is only for programs whose URLs have never worked.
      if (this.peerIds.size > 0 || signal.aborted) throw error
      if (!this.#hasWarned)
        console.warn(
          `debros: ${address} from RQLITE_NODES does not name its node (${errorMessage(error)}). Trying ${api.usualPeer}, which may be another cluster; set BOOTSTRAP_PEERS`,
        )
      this.#hasWarned = true
      return [api.usualPeer]
    }
  }

  async #ask({ given, usualPeer }: UnusualApi, signal: AbortSignal): Promise<readonly string[]> {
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
