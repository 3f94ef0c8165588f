/** The messages of the join protocol, and their encoding. */

import { DebrosError, NEWEST_LEVEL, revised } from '../../base/index.ts'
import type { Member } from '../../raft/index.ts'
import {
  CONFIG_MEMBERS_MAX,
  checkName,
  decodeFrame,
  JoinPurpose,
  malformed,
  JoinRequest as WireJoinRequest,
  JoinResponse as WireJoinResponse,
} from '../../wire/index.ts'
import { hostPortOf } from '../address.ts'
import { memberFromWire } from '../raft/raft-codec.ts'
import type { PeerAddress } from '../types.ts'

/** Longest user name, and longest password. */
const CREDENTIAL_CHARS_MAX = 1_024

/** Credentials of a user who may let this node join. */
export interface JoinerCredentials {
  readonly username: string
  readonly password: string
}

/** The request of a node that wants to become a member. */
export interface JoinRequest {
  readonly nodeId: string
  readonly peerId: string
  /** `host:port` at which members can reach the joining node's node-to-node listener. */
  readonly address: string
  /** Whether the node becomes a voter once it has caught up. Otherwise it stays a learner. */
  readonly voter: boolean
  /** If set, and the node is still a member, it stays a voter or a learner, whatever `voter` says. */
  readonly keepsRole?: boolean
  /** The cluster that the joining node believes it belongs to. Undefined if it was never a member. */
  readonly clusterId: string | undefined
  /** If set, the request only fetches the member list, and changes nothing. Used by a member that has lost contact. */
  readonly lookup?: boolean
  /** Credentials that permit the node to join. @default none */
  readonly credentials?: JoinerCredentials
  /**
   * If set, this is a bootstrap message. `notify` says that the sender is waiting to bootstrap a cluster with others.
   * `claim` asks the receiver to consent to bootstrapping the cluster whose id is `foundingId`.
   * @default an ordinary join request
   */
  readonly founding?: 'notify' | 'claim'
  readonly foundingId?: string
  /** The highest feature level that the node supports. Filled in when the request is sent. */
  readonly featureLevel?: number
  readonly revision?: number
}

/**
 * The response to a join request:
 * - `accepted`: the sender is a member (a learner until it has caught up), and gets the member list;
 * - `redirect`: the sender should ask the leader instead;
 * - `waiting`: the responder's bootstrap state, for a sender that is waiting to bootstrap a cluster.
 *
 * For a lookup, `accepted` only lists the members that the responder knows.
 */
export type JoinResponse =
  | {
      readonly type: 'accepted'
      readonly clusterId: string
      readonly members: readonly Member[]
      /** For a lookup: a leader confirmed the list with a quorum, so unlisted nodes are certainly not members. */
      readonly confirmed?: boolean
      /**
       * Whether the cluster enforces foreign keys when it applies log entries from before feature level 5. Older
       * versions omit this field.
       */
      readonly olderForeignKeys?: boolean | undefined
    }
  | { readonly type: 'redirect'; readonly leader: PeerAddress }
  | WaitingNode

/** A node that waits to bootstrap a cluster, as seen by another one. */
export interface WaitingNode {
  readonly type: 'waiting'
  readonly nodeId: string
  /** The id of the cluster that the node is bootstrapping, has agreed to bootstrap, or belongs to. */
  readonly foundingId: string | undefined
  /** Whether it is already a member of a cluster. */
  readonly member: boolean
}

/** How credentials are encrypted and decrypted. */
type Seal = (credentials: JoinerCredentials) => Uint8Array
type Unseal = (sealed: Uint8Array) => JoinerCredentials

export function encodeJoinRequest(request: JoinRequest, seal: Seal): Uint8Array {
  const { clusterId = '', credentials, founding, foundingId = '', ...rest } = request
  const sealedCredentials = credentials === undefined ? new Uint8Array() : seal(credentials)
  const purpose =
    founding === undefined ? JoinPurpose.JOIN : founding === 'notify' ? JoinPurpose.NOTIFY : JoinPurpose.CLAIM
  return WireJoinRequest.encode({
    ...rest,
    sealedCredentials,
    clusterId,
    purpose,
    foundingId,
    ...revised(NEWEST_LEVEL),
  })
}

export function joinRequestFromWire(bytes: Uint8Array, peerId: string, unseal: Unseal): JoinRequest {
  const wire = decodeFrame('join request', () => WireJoinRequest.decode(bytes))
  if (wire.peerId !== peerId) {
    throw new DebrosError('JOIN_PEER_MISMATCH', `the request is for ${wire.peerId}, its sender is ${peerId}`)
  }
  hostPortOf(checkName(wire.address, 'address'))
  return {
    nodeId: checkName(wire.nodeId, 'node id'),
    peerId,
    address: wire.address,
    voter: wire.voter,
    clusterId: wire.clusterId === '' ? undefined : checkName(wire.clusterId, 'cluster id'),
    featureLevel: wire.featureLevel,
    revision: wire.revision,
    ...(wire.keepsRole && { keepsRole: true }),
    ...(wire.lookup && { lookup: true }),
    ...credentialsFromWire(wire, unseal),
    ...foundingFromWire(wire),
  }
}

function credentialsFromWire(
  { sealedCredentials }: WireJoinRequest,
  unseal: Unseal,
): Pick<JoinRequest, 'credentials'> {
  if (sealedCredentials.length === 0) return {}
  const { username, password } = unseal(sealedCredentials)
  if (username.length > CREDENTIAL_CHARS_MAX || password.length > CREDENTIAL_CHARS_MAX) {
    throw malformed('the length of the credentials')
  }
  return { credentials: { username, password } }
}

function foundingFromWire({
  purpose,
  foundingId,
}: WireJoinRequest): Pick<JoinRequest, 'founding' | 'foundingId'> {
  switch (purpose) {
    case JoinPurpose.NOTIFY:
      return { founding: 'notify' }
    case JoinPurpose.CLAIM:
      return { founding: 'claim', foundingId: checkName(foundingId, 'founding id') }
    case JoinPurpose.JOIN:
      return {}
    default:
      throw malformed('what the join request is for')
  }
}

export function joinResponseToWire(response: JoinResponse): Partial<WireJoinResponse> {
  if (response.type === 'redirect') {
    const { peerId, address } = response.leader
    return { leader: { peerId, address } }
  }
  if (response.type === 'waiting') {
    const { nodeId, foundingId = '', member } = response
    return { waiting: { nodeId, foundingId, member } }
  }
  const { clusterId, confirmed = false, olderForeignKeys } = response
  const members = response.members.map((member) => ({ ...member }))
  return { accepted: true, clusterId, members, confirmed, olderForeignKeys }
}

export function joinResponseFromWire(bytes: Uint8Array): JoinResponse {
  const wire = decodeFrame('join response', () =>
    WireJoinResponse.decode(bytes, { limits: { members: CONFIG_MEMBERS_MAX } }),
  )
  if (wire.accepted) {
    const members = wire.members.map(memberFromWire)
    const clusterId = checkName(wire.clusterId, 'cluster id')
    const { olderForeignKeys } = wire
    return {
      type: 'accepted',
      clusterId,
      members,
      olderForeignKeys,
      ...(wire.confirmed && { confirmed: true }),
    }
  }
  const { leader, waiting } = wire
  if (waiting !== undefined) {
    const { nodeId, foundingId, member } = waiting
    return {
      type: 'waiting',
      nodeId: checkName(nodeId, 'node id'),
      foundingId: foundingId === '' ? undefined : checkName(foundingId, 'founding id'),
      member,
    }
  }
  if (leader === undefined) throw malformed('a join response that neither accepts nor redirects')
  return {
    type: 'redirect',
    leader: { peerId: checkName(leader.peerId, 'peer id'), address: checkName(leader.address, 'address') },
  }
}
