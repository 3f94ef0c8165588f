/** The interface of the peer-to-peer layer for the rest of the node. */
import type { KnownBlocks, Snapshots } from '../raft/index.ts'

/** A peer's identity and address. */
export interface PeerAddress {
  readonly peerId: string
  /** `host:port` of its node-to-node listener; a name, an IPv4 or a bracketed IPv6 address. */
  readonly address: string
}

/**
 * Who may call an RPC method:
 * - `member`: only peers in the current Raft configuration;
 * - `anyone`: any peer (the handler does its own checks; small requests only).
 */
export type RpcAccess = 'member' | 'anyone'

export interface RpcContext {
  /** The caller's authenticated peer id. */
  readonly peerId: string
  /** The caller's IP address (or host name). */
  readonly remoteHost: string
  /** Aborted when the response is no longer needed: the call was cancelled, or the caller has left. */
  readonly signal: AbortSignal
}

export type RpcHandler = (request: Uint8Array, context: RpcContext) => Promise<Uint8Array>

export interface RpcCallOptions {
  readonly timeoutMs: number
  readonly signal?: AbortSignal
}

/**
 * Requests and responses between nodes, multiplexed over one long-lived stream per peer.
 *
 * Errors: a handler's DebrosError arrives as one with the same code, message, retryable and outcome.
 * - `PEER_UNREACHABLE` (not-applied, retryable): the request was not completely passed to a connection, so it
 *   cannot have been handled; also if the time ran out before that.
 * - `PEER_CALL_LOST` (unknown): sent, but the response was lost. `PEER_CALL_TIMEOUT` (unknown).
 * - `RPC_BUSY` (not-applied, retryable): the other side is handling too many of our calls.
 * - `RPC_FORBIDDEN`, `RPC_METHOD_UNKNOWN`, `RPC_REQUEST_TOO_LARGE` (not-applied).
 * - `RPC_RESPONSE_TOO_LARGE`, `RPC_INTERNAL` (unknown): the handler ran.
 *
 * An abort rejects with the signal's reason; whether the call was handled is then unknown.
 */
export interface Rpc {
  handle(method: string, access: RpcAccess, handler: RpcHandler): void
  call(peer: PeerAddress, method: string, request: Uint8Array, options: RpcCallOptions): Promise<Uint8Array>
}

/** Stores received snapshots, and provides those to send. */
export interface SnapshotTransferStore extends Pick<Snapshots, 'open' | 'receivedBytes' | 'receive'> {
  /**
   * Returns the blocks that this node already has, which a delta transfer can skip; undefined if there are none.
   * @default none
   */
  known?(): Promise<KnownBlocks | undefined>
}
