/** The nodes of a cluster, as clients see them. */
import type { NodeRegistration } from './cluster.ts'
import type { CallOptions } from './options.ts'
import type { Checkup } from './status.ts'

/** A node of the cluster. */
export interface PeerInfo {
  readonly id: string
  /** Its libp2p peer id. */
  readonly peerId: string
  /** `host:port` for other nodes, followed by multiaddrs for clients. */
  readonly addresses: readonly string[]
  /** Whether the peer responds to the queried node. */
  readonly connected: boolean
  /** When the queried node last heard from the peer; the current time if the peer is responding. Undefined if unknown. */
  readonly lastSeen: Date | undefined
  readonly leader: boolean
  readonly voter: boolean
  /** The peer's leadership priority, if known. Leadership moves to the healthy voter with the highest priority. */
  readonly leaderPriority?: number | undefined
  /** Set if its disk has only reserved space left. */
  readonly isDiskFull?: boolean | undefined
  readonly version: string
  /** Base URL of its HTTP API; "" if it does not respond. */
  readonly apiUrl: string
  readonly health: 'healthy' | 'starting' | 'unreachable'
  /** The peer's self-reported load, if known. */
  readonly load: PeerLoad | undefined
  /** The peer's uptime in milliseconds, if known. */
  readonly uptimeMs: number | undefined
  /** Solana address of its operator. */
  readonly wallet: string | undefined
}

/** The load figures that a node reports. */
export type PeerLoad = Omit<
  NodeRegistration,
  'ready' | 'wallet' | 'multiaddrs' | 'uptimeMs' | 'leaderPriority' | 'isDiskFull'
>

/** The status of the node that the client is connected to, and of its cluster. */
export interface NetworkStatus {
  readonly nodeId: string
  readonly peerId: string
  readonly clusterId: string
  readonly version: string
  /** Whether the node has caught up with its cluster. */
  readonly ready: boolean
  /** Id of the leader. Undefined if the node knows none. */
  readonly leader: string | undefined
  readonly connected: boolean
  /** Number of nodes in the cluster. */
  readonly peerCount: number
  /** Size of the SQL databases that the client may read, in bytes. */
  readonly databaseSize: number
  /** How long the node has been running, in milliseconds. */
  readonly uptimeMs: number
}

/** The cluster information that a gateway exposes. Both nodes and clients implement it. */
export interface NetworkView {
  getPeers(
    options?: CallOptions,
  ): Promise<readonly Pick<PeerInfo, 'id' | 'peerId' | 'addresses' | 'connected'>[]>
  getStatus(
    options?: CallOptions,
  ): Promise<Pick<NetworkStatus, 'nodeId' | 'peerId' | 'leader' | 'databaseSize' | 'uptimeMs'>>
}

export interface NetworkInfo {
  getPeers(options?: CallOptions): Promise<readonly PeerInfo[]>
  getStatus(options?: CallOptions): Promise<NetworkStatus>
  /** Examines every member, to explain why the cluster is slow or does not work. */
  getCheckups(options?: CallOptions): Promise<readonly Checkup[]>
  /**
   * Connects the node to another one, at a multiaddr or `host:port`, until `disconnectFromPeer` or a restart. Members
   * connect by themselves. Needs the permission `join`.
   */
  connectToPeer(address: string, options?: CallOptions): Promise<void>
  /** Closes the connections of the node to a peer that is not a member. Needs the permission `remove`. */
  disconnectFromPeer(peerId: string, options?: CallOptions): Promise<void>
  /**
   * Switches to the node at this address, with the other nodes as fallbacks. If the node does not respond, rejects and
   * changes nothing.
   */
  useNode(address: string, options?: CallOptions): Promise<void>
}

// Manual peer connections. Members of a cluster connect automatically.

export interface PeerService {
  /**
   * Connects to the node at this address, a multiaddr or `host:port`, and stays connected until `disconnect` or a
   * restart. This does not make it a member. Returns its peer id. Rejects with:
   * - `P2P_ADDRESS_INVALID`, `PEER_IS_SELF`, `PEER_NOT_IN_CLUSTER`, `NOT_AUTHORIZED` (not-applied);
   * - `PEER_UNREACHABLE` (not-applied, retryable).
   */
  connect(address: string, options?: CallOptions): Promise<string>
  /**
   * Closes the connections to a peer, and does not connect to it again. The peer can still connect to this node.
   * Rejects with `PEER_ID_INVALID`, `PEER_IS_MEMBER`, `NOT_AUTHORIZED` (not-applied).
   */
  disconnect(peerId: string, options?: CallOptions): Promise<void>
}

/**
 * A byte stream between a client of `/v1/client` and a node. For backpressure, await each read or write before starting
 * the next.
 */
export interface ClientTunnel {
  write(bytes: Uint8Array): Promise<void>
  /** Reads the next chunk. Undefined at the end of the stream. */
  read(): Promise<Uint8Array | undefined>
  close(): void
}

export interface TunnelCaller {
  /** The caller's address, in the form that `IdentityService.authenticate` takes. It never replaces a credential. */
  readonly address: string
  /** The gateway's own namespace, which the caller must not claim. */
  readonly gatewayNamespace: string
}

export type OpenTunnel = (caller: TunnelCaller) => Promise<ClientTunnel>
