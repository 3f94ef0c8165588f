/** Between the main thread and the front threads that accept connections of clients. Bytes are packets of their relay. */
import type { PartData } from '../../threads/index.ts'

export interface PeerFrontData extends PartData {
  readonly part: 'peers'
  /** Multiaddrs on which the main thread listens, too. */
  readonly addresses: readonly string[]
  /** In libp2p's protobuf form. */
  readonly privateKey: Uint8Array
  /** In shared memory: how many handshakes each thread is making. The limit is for their sum. */
  readonly handshakes: Int32Array
}

/** A connection whose handshake is complete. */
export interface SecuredPeer {
  readonly kind: 'secured'
  /** In the relay. */
  readonly id: number
  readonly remoteAddress: string
  readonly peerId: string
  /** The multiplexer, if the handshake has agreed on one. */
  readonly muxer: string | undefined
}

export type PeerFrontMessage =
  | Uint8Array
  | SecuredPeer
  | { readonly kind: 'cannot-listen'; readonly error: string }
  | { readonly kind: 'stopped' }

export type PeerMainMessage = Uint8Array | { readonly kind: 'stop' }
