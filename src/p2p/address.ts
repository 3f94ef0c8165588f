import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import {
  DebrosError,
  errorMessage,
  formatHostPort,
  type HostPort,
  hostKind,
  parseHostPort,
} from '../base/index.ts'
import type { PeerAddress } from './types.ts'

/** Splits `host:port`. Port 0 (any free one) is for listening only. Throws `P2P_ADDRESS_INVALID`. */
export function hostPortOf(address: string): HostPort {
  const parsed = parseHostPort(address, 0)
  if (parsed === undefined) throw addressInvalid(address, 'expected host:port, or [host]:port for IPv6')
  return parsed
}

/** The multiaddr of `host:port`. Throws `P2P_ADDRESS_INVALID`. */
export function multiaddrOf(address: string): Multiaddr {
  const { host, port } = hostPortOf(address)
  return parseMultiaddr(`/${hostKind(host)}/${host}/tcp/${port}`)
}

/** Parses a node's multiaddr, or `host:port`. Throws `P2P_ADDRESS_INVALID`. */
export function nodeAddressOf(text: string): Pick<PeerAddress, 'address'> & Partial<PeerAddress> {
  if (!text.startsWith('/')) return { address: formatHostPort(hostPortOf(text)) }
  const [host, tcp, peer, ...rest] = parseMultiaddr(text).getComponents()
  const port = Number(tcp?.name === 'tcp' ? tcp.value : Number.NaN)
  const isHost = host !== undefined && /^(?:ip[46]|dns[46]?)$/.test(host.name)
  if (!isHost || !(port > 0) || (peer !== undefined && peer.name !== 'p2p') || rest.length > 0) {
    throw addressInvalid(text, 'expected /ip4/<address>/tcp/<port>/p2p/<peer id>, or a name after /dns')
  }
  const address = formatHostPort({ host: host.value ?? '', port })
  return { address, ...(peer?.value !== undefined && { peerId: peer.value }) }
}

/** Parses a multiaddr. Throws `P2P_ADDRESS_INVALID`. */
export function parseMultiaddr(text: string): Multiaddr {
  try {
    return multiaddr(text)
  } catch (error) {
    throw addressInvalid(text, errorMessage(error), error)
  }
}

export function addressInvalid(address: string, why: string, cause?: unknown): DebrosError {
  return new DebrosError('P2P_ADDRESS_INVALID', `invalid address ${JSON.stringify(address)}: ${why}`, {
    cause,
  })
}
