/**
 * Decides which origins may call the console API: this node and the other members, so that a page can fail over when
 * its node dies. A page is as trustworthy as the member that serves it.
 */
import type { IncomingHttpHeaders } from 'node:http'
import type { ClusterService, NodeDescription } from '../../api/index.ts'
import { checkHost, HttpError, type HttpHost } from '../http/index.ts'

/**
 * How often to refresh the members' addresses. An unreachable member's last known addresses are retained, so that pages
 * loaded from it still work.
 */
const REFRESH_MS = 5_000

/** A node's addresses. Both its HTTP API and its gateway may serve the console. */
interface Places {
  readonly api?: string
  readonly gateway?: string
  /** Port of the node's libp2p listener. */
  readonly peerPort?: number
}

/** The address from which the page was loaded. */
interface PagePlace {
  /** The `host:port` in the page's URL. */
  readonly host: string | undefined
  readonly isGateway: boolean
}

export class MemberAddresses {
  readonly #places = new Map<string, Places>()
  #refreshedMs = Number.NEGATIVE_INFINITY
  #refreshing: Promise<void> | undefined

  /**
   * The members that the console page can fail over to. If a gateway served the page, their gateway URLs are preferred,
   * because their HTTP APIs may not be public.
   *
   * A member without an advertised address reports 127.0.0.1. Such members are omitted if the browser is remote,
   * because it would send its requests, including the password, to its own machine.
   */
  for({ host = '', isGateway }: PagePlace): readonly { readonly id: string; readonly url: string }[] {
    const all = [...this.#places].flatMap(([id, { api, gateway }]) => {
      const url = isGateway ? (gateway ?? api) : (api ?? gateway)
      return url === undefined ? [] : [{ id, url }]
    })
    return isLocal(`http://${host}`) ? all : all.filter(({ url }) => !isLocal(url))
  }

  of(id: string): Places {
    return this.#places.get(id) ?? {}
  }

  /** Asks the members for their addresses, unless that was done moments ago. */
  async refresh(cluster: ClusterService): Promise<void> {
    if (performance.now() - this.#refreshedMs < REFRESH_MS) return
    this.#refreshing ??= this.#fetchAddresses(cluster).finally(() => {
      this.#refreshing = undefined
    })
    await this.#refreshing
  }

  /** Makes the next refresh ask the members, if one of these is new. */
  expect(ids: readonly string[]): void {
    if (ids.some((id) => !this.#places.has(id))) this.#refreshedMs = Number.NEGATIVE_INFINITY
  }

  async #fetchAddresses(cluster: ClusterService): Promise<void> {
    const nodes = await cluster.nodes()
    this.#refreshedMs = performance.now()
    for (const id of this.#places.keys()) if (!nodes.some((node) => node.id === id)) this.#places.delete(id)
    for (const node of nodes) if (node.reachable) this.#places.set(node.id, placesOf(node))
  }

  has(origin: string): boolean {
    return [...this.#places.values()].some(({ api, gateway }) =>
      [api, gateway].some((url) => url !== undefined && sameOrigin(url, origin)),
    )
  }
}

function placesOf({ apiAddress, gatewayAddress = '', registration }: NodeDescription): Places {
  const api = originOf(apiAddress)
  const gateway = originOf(gatewayAddress, api)
  const [, port] = /\/tcp\/(\d+)(?:\/p2p\/|$)/.exec(registration?.multiaddrs.find(isTcp) ?? '') ?? []
  return { api, gateway, ...(port !== undefined && { peerPort: Number(port) }) }
}

/** Whether this is a plain TCP multiaddr, as opposed to that of the WebSocket listener for browsers. */
function isTcp(multiaddr: string): boolean {
  return /\/tcp\/\d+(?:\/p2p\/|$)/.test(multiaddr)
}

/** Returns the origin of a URL. A wildcard host such as 0.0.0.0 is replaced with the host of the URL `beside`. */
function originOf(address: string, beside?: string): string | undefined {
  if (!URL.canParse(address)) return undefined
  const url = new URL(address)
  if (/^(?:0\.0\.0\.0|\[::\])$/.test(url.hostname)) {
    if (beside === undefined) return undefined
    url.hostname = new URL(beside).hostname
  }
  return url.origin
}

interface PageRequest {
  readonly headers: IncomingHttpHeaders
  readonly host: HttpHost
  readonly allowOrigin: string | undefined
  /** Whether the request came through a known proxy. Such requests always need a credential. */
  readonly isProxied: boolean
}

/** Whether the calling web page was loaded from this server. Throws a 403 on suspected DNS rebinding (see `checkHost`). */
export function isOwnPage({ headers, host, allowOrigin, isProxied }: PageRequest): boolean {
  // Behind a proxy, Origin cannot be compared with Host, because proxies such as nginx rewrite Host by default. Use
  // Sec-Fetch-Site instead. It is safe from DNS rebinding, because browsers send it only over HTTPS and to localhost.
  if (isProxied && headers['sec-fetch-site'] === 'same-origin') return true
  // A node that listens on the network may not know all its host names, so it accepts an unknown Host if the request
  // has a credential. Proxied requests skip the Host check, because they always need a credential.
  const bound = headers.authorization === undefined ? '127.0.0.1' : (host.address?.host ?? '')
  if (!isProxied) checkHost(headers, { bound, advertised: host.advertised, allowOrigin })
  return headers.origin === undefined || hostOf(headers.origin) === headers.host?.toLowerCase()
}

export function refuseOrigin(): never {
  throw new HttpError(
    403,
    'only the console of this cluster may call this API; see http.allow_origin, or make the proxy forward the Host header',
  )
}

/** Treats `localhost`, 127.0.0.1 and ::1 as the same host. */
function sameOrigin(a: string, b: string): boolean {
  return plain(a) === plain(b)
}

function plain(origin: string): string {
  return origin.toLowerCase().replace(/\/\/(?:localhost|127\.0\.0\.1|\[::1\])(?=:|$)/, '//localhost')
}

function isLocal(origin: string): boolean {
  return URL.canParse(origin) && /^(?:localhost|127\..*|\[::1\])$/.test(new URL(origin).hostname)
}

function hostOf(origin: string): string {
  return URL.canParse(origin) ? new URL(origin).host : ''
}
