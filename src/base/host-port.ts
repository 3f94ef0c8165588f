/** Network addresses as `host:port`, the usual form outside of libp2p. */

export interface HostPort {
  /** An IPv4 or IPv6 address (without brackets) or a DNS name. */
  readonly host: string
  readonly port: number
}

type HostKind = 'ip4' | 'ip6' | 'dns'

const PORT_MAX = 65_535

const OCTET = '(?:25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)'
const IP4 = new RegExp(`^${OCTET}(?:\\.${OCTET}){3}$`)

/**
 * Matches a DNS name of at most 253 characters: RFC 1123 labels as resolvers accept them, plus `_`, which occurs in
 * container names.
 */
const DNS_NAME =
  /^(?=.{1,253}$)[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9])?(?:\.[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9])?)*\.?$/i

/** Classifies a host, or returns undefined if it is invalid. An IPv6 address must have neither brackets nor a zone. */
export function hostKind(host: string): HostKind | undefined {
  if (IP4.test(host)) return 'ip4'
  if (/^[\d.]+$/.test(host)) return undefined // looks like an IPv4 address, but is not a valid one
  if (DNS_NAME.test(host)) return 'dns'
  return /^[\da-f:.]+$/i.test(host) && URL.canParse(`http://[${host}]`) ? 'ip6' : undefined
}

/**
 * Parses `host:port`, with IPv6 addresses in brackets. Returns undefined if it is invalid, or if the port is not in
 * `portMin`..65535. Only listeners should allow port 0, which means any free port.
 */
export function parseHostPort(text: string, portMin: 0 | 1 = 1): HostPort | undefined {
  const match = /^(?:\[([^\]]*)\]|([^[\]:]*)):(\d{1,5})$/.exec(text)
  if (match === null) return undefined
  const [, bracketed, plain] = match
  const host = bracketed ?? plain ?? ''
  const port = Number(match[3])
  const kind = hostKind(host)
  if (kind === undefined || (kind === 'ip6') !== (bracketed !== undefined)) return undefined
  return port >= portMin && port <= PORT_MAX ? { host, port } : undefined
}

/** The multiaddr for `host:port` over TCP. Undefined if the text is invalid. */
export function tcpMultiaddr(text: string): string | undefined {
  const { host, port } = parseHostPort(text) ?? {}
  return host === undefined ? undefined : `/${hostKind(host)}/${host}/tcp/${port}`
}

/** The reverse of {@link parseHostPort}. */
export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/**
 * Connection options for sockets and HTTP agents. A host name can resolve to several addresses, such as IPv4 and IPv6,
 * which Node tries in order. By default it gives up on an address after 250 ms, unless it is the last. If a round trip
 * takes longer than that, only the last address can ever connect, so these options raise the timeout.
 *
 * `fetch` and `WebSocket` use the process-wide default instead. This package's executables set that default; library
 * code must not.
 */
export const CONNECTING = Object.freeze({
  /**
   * The timeout per address: longer than any usual round trip, but short enough to try a second address before the
   * connect timeout.
   */
  autoSelectFamilyAttemptTimeout: 1_000,
})
