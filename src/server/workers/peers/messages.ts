/**
 * Messages between the main thread and the I/O workers that accept client connections. The two threads communicate
 * through a relay, in which every connection and every stream has an id. Bytes are relayed only for streams.
 */
import type { CallAnswer, CallMessage } from '../../../base/index.ts'
import type { PartData } from '../../../base/system/index.ts'

export interface PeerWorkerData extends PartData {
  readonly part: 'peers'
  /** The multiaddrs to listen on, shared with the main thread. */
  readonly addresses: readonly string[]
  /** The origins of trusted web pages; see `pageTransport`. */
  readonly trustedOrigins: readonly string[]
  /** The node's private key, in libp2p's protobuf encoding. */
  readonly privateKey: Uint8Array
  /** The most workers that share the addresses. */
  readonly threads: number
}

/** A connection whose handshake is complete. */
export interface SecuredPeer {
  readonly kind: 'secured'
  readonly id: number
  readonly remoteAddress: string
  readonly peerId: string
  readonly isUntrustedPage: boolean
}

/**
 * A message about a new stream. From an I/O worker, it reports that the peer has opened a stream. From the main thread,
 * it tells the worker to open one.
 */
export interface NewStream {
  readonly kind: 'stream'
  readonly id: number
  readonly connection: number
}

interface Packet {
  readonly kind: 'relay'
  readonly packet: Uint8Array
}

export type PeerWorkerMessage =
  | Packet
  | SecuredPeer
  | NewStream
  | CallMessage
  | { readonly kind: 'cannot-listen'; readonly error: string }
  /** A call that the worker served itself has failed unexpectedly. */
  | { readonly kind: 'failed'; readonly fields: object; readonly message: string }
  | { readonly kind: 'stopped' }

export type PeerMainMessage =
  | Packet
  | NewStream
  | { readonly kind: 'answer'; readonly answer: CallAnswer }
  | { readonly kind: 'stop' }

/** Generates 32-bit ids: even for the main thread and odd for the worker, so that they never collide. */
export function relayIds(side: 'main' | 'worker'): () => number {
  let last = side === 'main' ? 0 : 1
  return () => {
    last = (last + 2) >>> 0
    return last
  }
}
