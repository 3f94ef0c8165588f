/** Opens libp2p connections to nodes. */

import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { platform } from '#platform'
import { DebrosError, errorMessage } from '../../base/index.ts'
import { FrameStream } from '../../wire/rpc/index.ts'
import { insecure, noAddress } from './address-errors.ts'
import { ApiPeers } from './api-peers.ts'
import type { DialedConnection, Dialer, DialingPeer } from './dialing.ts'

const PROTOCOL = '/debros/client/1.0.0'
/** How libp2p fails on an HTTP response, whose first letter it reads as a length. */
const READ_HTTP = /Missing newline|while reading \d+\/72 bytes/

/** A libp2p peer factory for each transport. Each is imported only when an address needs it. */
const PEERS = {
  tcp: platform.createTcpPeer,
  ws: async () => await (await import('./web-peer.ts')).createWebPeer(),
}

export function createPeerDialer(): Dialer {
  const peers = new Map<keyof typeof PEERS, Promise<DialingPeer>>()
  const peerFor = (address: string, place: Multiaddr): Promise<DialingPeer> => {
    const kind = place.getComponents().some(({ name }) => /^wss?$/.test(name)) ? 'ws' : 'tcp'
    const create = PEERS[kind]
    if (create === undefined) throw undialable(address)
    const peer = peers.get(kind)?.catch(create) ?? create() // retries a failed import
    peers.set(kind, peer)
    return peer
  }
  const apis = new ApiPeers()
  const open = async (...[address, init, signal, allowed]: [...Parameters<Dialer['open']>, Set<string>?]) => {
    const { place, peerId } = parse(address)
    await checkProxy(address, place)
    const peer = await peerFor(address, place)
    const connection = await peer.dial(place, signal).catch((error: unknown) => {
      const name = error instanceof Error ? error.name : undefined
      if (name === 'NoValidAddressesError' || name === 'InvalidMultiaddrError') throw undialable(address)
      if (name === 'SecurityError') throw insecure(address)
      if (name === 'EncryptionFailedError' && READ_HTTP.test(errorMessage(error))) throw notLibp2p(address)
      // A failed WebSocket yields an event rather than an Error, and the event gives no reason.
      if (name === undefined) throw new Error('the WebSocket did not open; for a gateway, use url instead')
      throw error
    })
    try {
      checkPeer(connection, { address, peerId })
      if (allowed?.size && !allowed.has(connection.remotePeer.toString()))
        throw new Error(`the node at ${address} is none that RQLITE_NODES leads to`)
      const stream = await connection.newStream(PROTOCOL, { signal })
      stream.addEventListener('close', () => void connection.close().catch(() => {}))
      return new FrameStream({ stream, allows: () => true }, init)
    } catch (error) {
      connection.abort(new Error('no stream for calls'))
      throw error
    }
  }
  return {
    async open(address, init, signal) {
      const [first = address, second] = await apis.resolve(address, signal)
      if (first === address) return await open(address, init, signal)
      return await open(first, init, signal, apis.peerIds)
        .catch((error: unknown) =>
          second ? open(second, init, signal, apis.peerIds) : Promise.reject(error),
        )
        // Not a permanent error, because the API is asked again at the next attempt.
        .catch((cause: unknown) => Promise.reject(new Error(errorMessage(cause), { cause })))
    },
    async stop() {
      await Promise.allSettled([...peers.values()].map(async (peer) => await (await peer).stop()))
    },
  }
}

function parse(address: string): { readonly place: Multiaddr; readonly peerId: string | undefined } {
  try {
    const whole = multiaddr(address)
    const peerId = whole.getComponents().find(({ name }) => name === 'p2p')?.value
    return { place: peerId === undefined ? whole : whole.decapsulate('/p2p'), peerId }
  } catch (error) {
    throw noAddress(address, error)
  }
}

/** libp2p's WebSockets and its lookup of /dnsaddr would bypass the proxy. */
async function checkProxy(address: string, place: Multiaddr): Promise<void> {
  const [host, ...rest] = place.getComponents()
  const isProxied = (await platform.loadProxy?.())?.environmentProxy()?.takes(host?.value ?? '')
  if (isProxied && (host?.name === 'dnsaddr' || rest.some(({ name }) => name !== 'tcp')))
    throw noAddress(address, new Error("through a SOCKS5 proxy, use a TCP address or a gateway's url"))
}

function notLibp2p(address: string): DebrosError {
  const advice = 'Use the port for clients (4001 by default), not that of the HTTP API (5001)'
  return new DebrosError(
    'PEER_PORT_WRONG',
    `something other than a node listens at ${address}: it speaks HTTP. ${advice}`,
  )
}

function undialable(address: string): DebrosError {
  const how =
    PEERS.tcp === undefined ? 'browsers connect to addresses that end with /ws' : 'clients connect over TCP'
  return noAddress(address, new Error(how))
}

/** Verifies the node's peer id against the address, before the client presents its credential. */
function checkPeer(
  { remotePeer }: DialedConnection,
  { address, peerId }: { readonly address: string; readonly peerId: string | undefined },
): void {
  if (peerId === undefined || remotePeer.toString() === peerId) return
  const message = `the node at ${address} is another one: its peer id is ${remotePeer.toString()}`
  throw new DebrosError('PEER_ID_WRONG', message)
}
