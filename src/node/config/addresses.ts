/** Parses the addresses in a configuration, including libp2p's multiaddrs. */
import { multiaddr } from '@multiformats/multiaddr'
import { formatHostPort, type HostPort, hostKind, isNamespace, parseHostPort } from '../../base/index.ts'

/** Like {@link parseHostPort}, but the port is optional. An IPv6 address without a port needs no brackets. */
export function parseHostOptionalPort(text: string, defaultPort: number): HostPort | undefined {
  const bracketed = /^\[(.+)\]$/.exec(text)?.[1]
  const host = bracketed ?? text
  const kind = hostKind(host)
  if (kind === undefined || (bracketed !== undefined && kind !== 'ip6')) return parseHostPort(text)
  return { host, port: defaultPort }
}

export function isLoopbackHost(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^127\./.test(host)
}

/** Whether the host is a wildcard address, which can be bound but not dialled. */
export function isUnspecified(host: string): boolean {
  return host === '0.0.0.0' || host === '::' || host === '0:0:0:0:0:0:0:0'
}

/** Validates a listen multiaddr. Returns an error message, or undefined if it is valid. */
export function listenAddressProblem(text: string): string | undefined {
  const parts = multiaddrParts(text)
  if (parts === undefined) return 'is not a multiaddr'
  if (!/^(ip4|ip6)$/.test(parts[0]?.name ?? '')) return 'must begin with /ip4/<address> or /ip6/<address>'
  const port = Number(parts[1]?.name === 'tcp' ? parts[1].value : Number.NaN)
  if (!(port >= 1 && port <= 65_535)) return 'must have a /tcp/<port> with a port of 1 to 65535'
  const [, , kind, extra] = parts
  if (kind?.name === 'tls' || kind?.name === 'wss') return 'must end with /ws; put a TLS proxy before it'
  const other = kind?.name === 'ws' ? extra : kind
  if (other !== undefined) return `must end after its port or /ws ("/${other.name}" is not supported)`
  return undefined
}

/** Validates the multiaddr of a node to dial. Returns an error message, or undefined if it is valid. */
export function nodeAddressProblem(text: string): string | undefined {
  const parts = multiaddrParts(text)
  if (parts === undefined) return 'is not a multiaddr or host:port'
  const port = Number(parts.find((part) => part.name === 'tcp')?.value ?? Number.NaN)
  return port >= 1 && port <= 65_535 ? undefined : 'must have a /tcp/<port>'
}

/** Returns `host:port` for an address that has passed {@link nodeAddressProblem}. */
export function dialAddressOf(address: string): string {
  const [host, ...others] = multiaddrParts(address) ?? []
  const port = Number(others.find(({ name }) => name === 'tcp')?.value)
  return formatHostPort({ host: host?.value ?? '', port })
}

/** The TCP port of an address that has passed {@link listenAddressProblem}. */
export function tcpPortOf(address: string): number {
  return Number(multiaddrParts(address)?.[1]?.value)
}

function multiaddrParts(text: string): readonly { name: string; value?: string }[] | undefined {
  try {
    return multiaddr(text).getComponents()
  } catch {
    return undefined
  }
}

/** Parses `namespace=domain` or `namespace=origin`. */
export function parseAppSite(text: string): { readonly namespace: string; readonly url: string } | undefined {
  const [, namespace = '', scheme = 'https://', host] =
    /^([^=]+)=(https?:\/\/)?([^/?#@*=]+)\/?$/.exec(text) ?? []
  const url = URL.parse(scheme + host)?.origin
  return isNamespace(namespace) && url !== undefined ? { namespace, url } : undefined
}
