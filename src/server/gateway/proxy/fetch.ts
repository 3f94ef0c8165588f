/** The outgoing side of the proxy: decides which addresses may be contacted, and performs a single HTTP request. */
import http, { type IncomingMessage, type OutgoingHttpHeaders } from 'node:http'
import { BlockList, isIPv4, isIPv6, type Socket } from 'node:net'
import tls from 'node:tls'
import { PROXY_BYTES } from '../limits.ts'

export interface ProxiedRequest {
  readonly url: URL
  readonly method: string
  readonly headers: OutgoingHttpHeaders
  readonly body: Uint8Array | undefined
}

export interface ProxiedReply {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: Buffer
}

/** These headers apply to a single connection, and must not be forwarded (RFC 9110, section 7.6.1). */
const HOP_BY_HOP = new Set([
  ...['connection', 'keep-alive', 'proxy-authenticate', 'proxy-authorization', 'proxy-connection'],
  ...['te', 'trailer', 'transfer-encoding', 'upgrade'],
])

export function withoutHopByHop<Value>(headers: Readonly<Record<string, Value>>): Record<string, Value> {
  const named = String(headers.connection ?? '')
    .toLowerCase()
    .split(/\s*,\s*/)
  return Object.fromEntries(
    Object.entries(headers).filter(([name]) => {
      return !HOP_BY_HOP.has(name.toLowerCase()) && !named.includes(name.toLowerCase())
    }),
  )
}

export async function send(
  { url, method, headers, body }: ProxiedRequest,
  socket: Socket,
  signal: AbortSignal,
): Promise<ProxiedReply> {
  const secure = url.protocol === 'https:'
  const name = url.hostname.replace(/^\[|\]$/g, '')
  const connection = secure ? tls.connect({ socket, host: name, servername: serverName(name) }) : socket
  try {
    const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>()
    const request = http.request({
      method,
      signal,
      path: `${url.pathname}${url.search}`,
      createConnection: () => connection,
      headers: { ...headers, host: url.host, connection: 'close', 'content-length': body?.length ?? 0 },
    })
    request.once('response', resolve).once('error', reject).end(body)
    const response = await promise
    return {
      status: response.statusCode ?? 0,
      headers: textHeaders(response),
      body: await readLimited(response),
    }
  } finally {
    connection.destroy()
  }
}

/** The server name for TLS. Empty for an IP address, because SNI allows only host names. */
function serverName(host: string): string {
  return /^[\d.]+$|:/.test(host) ? '' : host
}

function textHeaders({ headers }: IncomingMessage): Record<string, string> {
  const entries = Object.entries(withoutHopByHop(headers))
  return Object.fromEntries(entries.map(([name, value]) => [name, [value ?? ''].flat().join(', ')]))
}

async function readLimited(response: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of response) {
    bytes += chunk.length
    if (bytes > PROXY_BYTES) throw new Error(`the response is larger than ${PROXY_BYTES} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

/** The non-public IPv4 ranges, from IANA's registries of special-purpose addresses (RFC 6890). */
const SPECIAL_IPV4 = [
  ...['0.0.0.0/8', '10.0.0.0/8', '100.64.0.0/10', '127.0.0.0/8', '169.254.0.0/16', '172.16.0.0/12'],
  ...['192.0.0.0/24', '192.0.2.0/24', '192.88.99.0/24', '192.168.0.0/16', '198.18.0.0/15'],
  ...['198.51.100.0/24', '203.0.113.0/24', '224.0.0.0/4', '240.0.0.0/4'],
]

/**
 * The special-purpose ranges inside 2000::/3, which is the only public IPv6 range. 6to4 (2002::/16) and Teredo
 * (2001::/32) addresses can embed any IPv4 address.
 */
const SPECIAL_IPV6 = ['2001::/23', '2001:db8::/32', '2002::/16', '3fff::/20']

const special = listOf(SPECIAL_IPV4, SPECIAL_IPV6)
const global = listOf([], ['2000::/3'])

function listOf(ipv4: readonly string[], ipv6: readonly string[]): BlockList {
  const list = new BlockList()
  const add = (network: string, family: 'ipv4' | 'ipv6'): void => {
    const [address = '', length] = network.split('/')
    list.addSubnet(address, Number(length), family)
  }
  for (const network of ipv4) add(network, 'ipv4')
  for (const network of ipv6) add(network, 'ipv6')
  return list
}

/** False for private, local and special-purpose addresses, which callers must not reach through the gateway. */
export function isPublicAddress(address: string): boolean {
  if (isIPv4(address)) return !special.check(address, 'ipv4')
  return isIPv6(address) && global.check(address, 'ipv6') && !special.check(address, 'ipv6')
}
