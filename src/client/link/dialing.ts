/** The interfaces between the link and the transports, which are loaded on demand. */
import type { Connection, PeerId, Stream } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { FrameStream, FrameStreamInit } from '../../wire/rpc/index.ts'

export interface Dialer {
  /**
   * Opens a separate connection to a node. Rejects with `CLIENT_CONFIG_INVALID` if the address is invalid, and with
   * `PEER_ID_WRONG` if the node's peer id differs from the one in the address.
   */
  open(address: string, init: FrameStreamInit, signal: AbortSignal): Promise<FrameStream>
  stop(): Promise<void>
}

export interface DialedConnection extends Pick<Connection, 'abort'> {
  readonly remotePeer: PeerId
  newStream(protocol: string, options: { readonly signal: AbortSignal }): Promise<Stream>
  close(): Promise<void>
}

/** This process as a libp2p peer, with one transport. */
export interface DialingPeer {
  dial(place: Multiaddr, signal: AbortSignal): Promise<DialedConnection>
  stop(): Promise<void>
}
