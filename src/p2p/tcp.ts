/** The host's TCP transport: listening on every configured address, and dialing through a proxy. */
import type { Libp2p, Listener, Transport } from '@libp2p/interface'
import { type TCPComponents, type TCPOptions, tcp } from '@libp2p/tcp'
import type { Multiaddr } from '@multiformats/multiaddr'
import { DebrosError, errorMessage, hasErrorCode, toError } from '../base/index.ts'
import { type SocksProxy, useProxy } from '../base/proxy/index.ts'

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

/** libp2p's TCP transport. Connects through the proxy, if there is one. */
export function tcpTransport(
  options: TCPOptions,
  proxy?: SocksProxy,
): (components: TCPComponents) => Transport {
  return (components) => {
    const transport = tcp(options)(components)
    if (proxy !== undefined) useProxy(transport, proxy)
    return transport
  }
}
