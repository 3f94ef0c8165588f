/**
 * A SOCKS5 proxy (RFC 1928, without a password), used for all outgoing connections except to local addresses. If
 * the proxy is down, those connections fail instead of bypassing it.
 */
import type { Agent } from 'node:http'
import type { BlockList, Socket } from 'node:net'
import type { Multiaddr } from '@multiformats/multiaddr'
import { errorMessage } from '../errors.ts'
import { CONNECTING, formatHostPort, type HostPort } from '../host-port.ts'
import type { Logger } from '../logger.ts'
import { Waker } from '../waker.ts'

/** On first use, because a bundler may evaluate this module in a browser. */
const net = () => process.getBuiltinModule('node:net')

/**
 * The timeout for probing the proxy, which may be on another machine. A proxy that is down usually refuses the
 * connection immediately.
 */
const PROBE_TIMEOUT_MS = 1_000
const HTTP_TIMEOUT_MS = 30_000

const LOCAL = [
  ['127.0.0.0', 8],
  ['10.0.0.0', 8],
  ['172.16.0.0', 12],
  ['192.168.0.0', 16],
  ['169.254.0.0', 16],
  ['::1', 128],
  ['fe80::', 10],
  ['fc00::', 7],
] as const

function localNetworks(): BlockList {
  const list = new (net().BlockList)()
  for (const [network, bits] of LOCAL) list.addSubnet(network, bits, net().isIPv4(network) ? 'ipv4' : 'ipv6')
  return list
}

/**
 * Whether the host is local: a loopback, private or link-local address, or a name that only a local network resolves,
 * such as one without a dot.
 */
export function isLocalHost(host: string): boolean {
  const kind = net().isIP(host)
  if (kind === 0) return !host.replace(/\.$/, '').includes('.') || /\.local(?:host)?\.?$/i.test(host)
  return localNetworks().check(host, kind === 4 ? 'ipv4' : 'ipv6')
}

interface SocksProxyStatus {
  /** `host:port` */
  readonly address: string
  /** Whether the proxy responded when last used. */
  readonly reachable: boolean
  /** Why the proxy is unreachable. Undefined if it is reachable. */
  readonly error: string | undefined
}

export class SocksProxy {
  readonly #address: HostPort
  readonly #logger: Logger
  #error: string | undefined

  constructor({ logger }: { readonly logger: Logger }, address: HostPort) {
    this.#logger = logger
    this.#address = address
  }

  get status(): SocksProxyStatus {
    const error = this.#error
    return { address: formatHostPort(this.#address), reachable: error === undefined, error }
  }

  /** Whether connections to this host go through the proxy. */
  takes(host: string): boolean {
    return !isLocalHost(host)
  }

  /** Checks whether anything listens at the proxy's address. */
  async probe(): Promise<boolean> {
    const socket = net().connect({ ...this.#address, ...CONNECTING, timeout: PROBE_TIMEOUT_MS })
    const error = await new Promise<string | undefined>((resolve) => {
      socket.once('connect', () => resolve(undefined))
      socket.once('timeout', () => resolve('it did not answer in time'))
      socket.once('error', (cause) => resolve(errorMessage(cause)))
    })
    socket.destroy()
    this.#note(error)
    return error === undefined
  }

  async connect(target: HostPort, signal: AbortSignal): Promise<Socket> {
    try {
      const socket = await connectThrough(this.#address, target, signal)
      this.#note(undefined)
      return socket
    } catch (error) {
      // Only `ProxyUnreachable` marks the proxy as down. Other errors mean that the target cannot be reached.
      if (!(error instanceof ProxyUnreachable)) throw error
      this.#note(error.message)
      throw new ProxyUnreachable(
        `the SOCKS5 proxy at ${this.status.address} is unreachable: ${error.message}`,
      )
    }
  }

  #note(error: string | undefined): void {
    const { address: proxy } = this.status
    if (error !== undefined && this.#error === undefined) {
      this.#logger.warn(
        { proxy, error },
        'the SOCKS5 proxy is unreachable; connections to non-local addresses fail until it recovers',
      )
    } else if (error === undefined && this.#error !== undefined) {
      this.#logger.info({ proxy }, 'the SOCKS5 proxy is reachable again')
    }
    this.#error = error
  }
}

/** Makes an HTTP agent use the proxy. A request's own signal does not reach the handshake, so pass it as `caller`. */
export function throughProxy<Used extends Agent>(
  agent: Used,
  proxy: SocksProxy | undefined,
  caller?: AbortSignal,
): Used {
  if (proxy === undefined) return agent
  const direct = agent.createConnection.bind(agent)
  agent.createConnection = (options, callback) => {
    const { host = 'localhost', port } = options as {
      readonly host?: string
      readonly port?: number | string
    }
    if (!proxy.takes(host)) return direct(options, callback)
    const signal = caller ?? AbortSignal.timeout(HTTP_TIMEOUT_MS)
    proxy.connect({ host, port: Number(port) }, signal).then(
      (socket) => {
        // For HTTPS, start TLS over the proxied socket.
        const secured =
          agent instanceof process.getBuiltinModule('node:https').Agent
            ? direct({ ...options, socket } as typeof options)
            : socket
        callback?.(null, secured ?? socket)
      },
      (cause: Error) => {
        // As after a refused connection, nothing of the request was sent.
        const error = Object.assign(new Error(cause.message), { name: 'ProxyError' })
        callback?.(error, undefined as never)
      },
    )
    return undefined
  }
  return agent
}

/** The private method with which libp2p's transport opens sockets. Remove this once libp2p has an option for it. */
interface Dialer {
  _connect?: (address: Multiaddr, options: { readonly signal: AbortSignal }) => Promise<Socket>
}

/**
 * Routes the connections of libp2p's TCP transport through the proxy. Throws if libp2p's internals have changed, because connections
 * would then bypass the proxy.
 */
export function useProxy(transport: object, proxy: Pick<SocksProxy, 'takes' | 'connect'>): void {
  const dialer: Dialer = transport
  const direct = dialer._connect?.bind(dialer)
  if (direct === undefined) {
    throw new Error(
      'the installed version of @libp2p/tcp cannot use a proxy; install the one that debros depends on',
    )
  }
  dialer._connect = async (address, options) => {
    const [host, port] = address.getComponents()
    const target = { host: host?.value ?? '', port: Number(port?.value) }
    return proxy.takes(target.host)
      ? await proxy.connect(target, options.signal)
      : await direct(address, options)
  }
}

/** The message for each SOCKS5 reply code. */
const REASONS: readonly string[] = [
  '',
  'it failed',
  'it is not allowed',
  'the network is unreachable',
  'the host is unreachable',
  'the connection was refused',
  'it took too long',
  'it cannot connect',
  'it does not know such addresses',
]

export class ProxyUnreachable extends Error {
  override name = 'ProxyUnreachable'
}

/**
 * Connects to `target` through the proxy, which also resolves the host name. Rejects with {@link ProxyUnreachable} if
 * the proxy itself does not respond.
 */
export async function connectThrough(
  proxy: HostPort,
  target: HostPort,
  signal: AbortSignal,
): Promise<Socket> {
  signal.throwIfAborted()
  const socket = net().connect({ ...proxy, ...CONNECTING, noDelay: true })
  const abort = (): void => void socket.destroy(new Error('the connection attempt timed out'))
  signal.addEventListener('abort', abort)
  try {
    const reader = new Reader(socket)
    await new Promise<void>((resolve, reject) => {
      socket.once('connect', resolve)
      socket.once('error', (error) => reject(new ProxyUnreachable(error.message)))
    })
    socket.write(Uint8Array.of(5, 1, 0))
    const [version, method] = await reader.read(2)
    if (version !== 5 || method !== 0)
      throw new ProxyUnreachable('it is not a SOCKS5 proxy, or it needs a password')
    const kind = { 0: 3, 4: 1, 6: 4 }[net().isIP(target.host)] ?? 3
    const port = Uint8Array.of(target.port >> 8, target.port & 255)
    socket.write(
      Buffer.concat([
        Uint8Array.of(5, 1, 0, kind),
        kind === 3 ? nameBytes(target.host) : bytesOf(target.host),
        port,
      ]),
    )
    const [, status = 1, , boundKind] = await reader.read(4)
    if (status !== 0) throw new Error(`the proxy could not connect: ${REASONS[status] ?? `code ${status}`}`)
    const nameLength = boundKind === 3 ? (await reader.read(1))[0] : undefined
    await reader.read((nameLength ?? (boundKind === 1 ? 4 : 16)) + 2)
    reader.release()
    return socket
  } catch (error) {
    socket.destroy()
    throw error
  } finally {
    signal.removeEventListener('abort', abort)
  }
}

function nameBytes(name: string): Uint8Array {
  const bytes = Buffer.from(name)
  if (bytes.length > 255) throw new Error('the name is too long')
  return Buffer.concat([Uint8Array.of(bytes.length), bytes])
}

/** Converts an IP address to bytes. The URL parser normalizes IPv6 to hex groups, but leaves `::` to be expanded here. */
function bytesOf(address: string): Uint8Array {
  if (net().isIPv4(address)) return Uint8Array.from(address.split('.').map(Number))
  const [head = '', tail] = new URL(`http://[${address}]`).hostname.slice(1, -1).split('::')
  const groupsOf = (text = ''): number[] =>
    text === '' ? [] : text.split(':').map((group) => Number.parseInt(group, 16))
  const [before, after] = [groupsOf(head), groupsOf(tail)]
  const zeros = Array.from({ length: 8 - before.length - after.length }, () => 0)
  return Uint8Array.from([...before, ...zeros, ...after].flatMap((group) => [group >> 8, group & 255]))
}

/** Reads only the bytes of the SOCKS handshake, and leaves any later data in the socket for the caller. */
class Reader {
  readonly #socket: Socket
  readonly #waker = new Waker()
  #error: Error | undefined

  constructor(socket: Socket) {
    this.#socket = socket
    socket.on('readable', this.#onReadable).on('error', this.#onEnd).on('close', this.#onEnd)
  }

  readonly #onReadable = (): void => this.#waker.wake()
  readonly #onEnd = (error?: unknown): void => {
    this.#error ??= error instanceof Error ? error : new Error('the proxy closed the connection')
    this.#waker.wake()
  }

  async read(length: number): Promise<Buffer> {
    for (;;) {
      const bytes: Buffer | null = this.#socket.read(length)
      if (bytes?.length === length) return bytes
      if (this.#error !== undefined) throw this.#error
      await this.#waker.next()
    }
  }

  release(): void {
    this.#socket.off('readable', this.#onReadable).off('error', this.#onEnd).off('close', this.#onEnd)
  }
}
