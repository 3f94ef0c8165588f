export { hostPortOf, multiaddrOf, nodeAddressOf, peerAddressOf } from './address.ts'
export {
  CertificateGuard,
  type CertificateGuardComponents,
  type CertificateGuardInit,
  type NodeCertificateInit,
} from './certificates/certificate-guard.ts'
export { LINK_TIMINGS, type LinkTimings } from './defaults.ts'
export {
  type ConnectionEvent,
  createPeerHost,
  type LinkFilter,
  type PeerHost,
  type PeerHostComponents,
  type PeerHostInit,
  type StreamLimits,
} from './host.ts'
export { createIdentity, isPeerId, openIdentity, type PeerIdentity, readPeerId } from './identity.ts'
export {
  askWaiting,
  createJoinServer,
  type JoinClientComponents,
  type JoinOptions,
  type JoinServerComponents,
  type JoinServerInit,
  requestJoin,
} from './joining/join.ts'
export type { JoinRequest, JoinResponse, WaitingNode } from './joining/join-codec.ts'
export { type MemberPeer, MemberTable } from './members.ts'
export type { EntryCodec } from './raft/raft-codec-append.ts'
export {
  createRaftTransport,
  type Libp2pRaftTransport,
  type RaftTransportComponents,
  type RaftTransportInit,
} from './raft/raft-transport.ts'
export { createRpc, type RpcComponents, type RpcService } from './rpc.ts'
export type { FrontProtocol } from './threads/front-streams.ts'
export type { PeerFrontData } from './threads/messages.ts'
export { type PeerFrontContext, servePeers } from './threads/serve-peers.ts'
export type {
  MemberTransportStats,
  PeerAddress,
  RaftTransport,
  Rpc,
  RpcAccess,
  RpcCallOptions,
  RpcContext,
  RpcHandler,
  SnapshotTransferStore,
} from './types.ts'
export { isStrangePage, type Source } from './web-pages.ts'
