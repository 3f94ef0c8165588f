/** The host's TCP transport: listening on every configured address, and dialing through a proxy. */
import type { Socket } from 'node:net'
import type { Libp2p, Listener, Transport } from '@libp2p/interface'
import { type TCPComponents, type TCPOptions, tcp } from '@libp2p/tcp'
import type { Multiaddr } from '@multiformats/multiaddr'
import { DebrosError, errorMessage, hasErrorCode, toError } from '../base/index.ts'
import type { SocksProxy } from '../base/system/index.ts'

/** Records whether listening succeeded on each address. */
export class ListenRecorder {
  /** The listen error for each multiaddr that failed. libp2p itself merges these errors into one string. */
  readonly #failures = new Map<string, Error>()
  readonly #listeners = new Map<string, Listener>()

  /** Wraps a transport to record whether each of its listeners starts successfully. */
  record(transport: Transport): Transport {
    const createListener = transport.createListener.bind(transport)
    transport.createListener = (options) => {
      const listener = createListener(options)
      const listen = listener.listen.bind(listener)
      listener.listen = async (address) => {
        try {
          await listen(address)
          this.#listeners.set(address.toString(), listener)
        } catch (error) {
          this.#failures.set(address.toString(), toError(error))
          throw error
        }
      }
      return listener
    }
    return transport
  }

  /** Starts libp2p, and stops it again unless it listens on every address. */
  async start(libp2p: Libp2p): Promise<void> {
    let cause: unknown
    try {
      await libp2p.start()
    } catch (error) {
      cause = error
    }
    // libp2p tolerates failures on IPv6 addresses, but we require every configured address to be bound.
    const [failure] = this.#failures
    if (cause === undefined && failure === undefined) return
    await libp2p.stop()
    if (failure === undefined) throw new DebrosError('P2P_LISTEN_FAILED', errorMessage(cause), { cause })
    const [address, error] = failure
    if (hasErrorCode(error, 'EADDRINUSE')) {
      throw new DebrosError('P2P_ADDRESS_IN_USE', `the address ${address} is already in use`, {
        cause: error,
      })
    }
    throw new DebrosError('P2P_LISTEN_FAILED', `cannot listen on ${address}: ${error.message}`, {
      cause: error,
    })
  }

  /** The port actually bound for a listen address, which may have specified port 0. */
  boundPort(address: Multiaddr): number | undefined {
    const bound = this.#listeners.get(address.toString())?.getAddrs()[0]
    const port = bound?.getComponents().find((component) => component.name === 'tcp')?.value
    return port === undefined ? undefined : Number(port)
  }
}

/** The private method with which libp2p's transport opens sockets. Remove this once libp2p has an option for it. */
interface Dialer {
  _connect?: (address: Multiaddr, options: { readonly signal: AbortSignal }) => Promise<Socket>
}

/**
 * Routes the dialer's connections through the proxy. Throws if libp2p's internals have changed, because connections
 * would then bypass the proxy.
 */
export function useProxy(dialer: Dialer, proxy: Pick<SocksProxy, 'takes' | 'connect'>): void {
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

/** libp2p's TCP transport. Connects through the proxy, if there is one. */
export function tcpTransport(
  options: TCPOptions,
  proxy?: SocksProxy,
): (components: TCPComponents) => Transport {
  return (components) => {
    const transport = tcp(options)(components)
    if (proxy !== undefined) useProxy(transport as unknown as Dialer, proxy)
    return transport
  }
}
