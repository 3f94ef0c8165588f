/**
 * Parses `raft/peers.json`, which replaces the membership of a cluster that lost its majority for good, and plans what
 * it would do to a data directory. The format is rqlite's, with an optional key for each member:
 *
 *    [{"id": "node1", "address": "10.0.0.1:7001", "non_voter": false, "peer_id": "12D3Koo..."}]
 */
import { createHash } from 'node:crypto'
import { DebrosError, errorMessage, parseHostPort, parseWrittenJson } from '../../base/index.ts'
import { isPeerId } from '../../p2p/index.ts'
import {
  type ClusterConfig,
  initialConfig,
  type LogContents,
  MEMBERS_MAX,
  type Member,
  type NodeIdentity,
  type RecoveryRecord,
} from '../../raft/index.ts'
import { NODE_ID_PATTERN } from '../init.ts'

/** The node's identity and log, as stored in its data directory. */
export interface StoredNode {
  /** The data directory's path, for display. */
  readonly location: string
  readonly identity: NodeIdentity | undefined
  readonly log: LogContents | undefined
  readonly recovery: RecoveryRecord | undefined
  /** The peer id, derived from the node's key. Undefined if the key is stored outside the data directory. */
  readonly peerId: string | undefined
}

export interface RecoveryPlan {
  readonly nodeId: string
  /** The cluster's old id. The new id is in `recovery`. */
  readonly from: string
  readonly recovery: RecoveryRecord
  readonly before: ClusterConfig
  readonly after: ClusterConfig
  readonly log: LogContents
  /** Whether this node will be the only member, so that no other node can outvote it. */
  readonly alone: boolean
  /** True if an earlier attempt rewrote everything, but was interrupted before it could record its completion. */
  readonly done: boolean
}

/** Plans a recovery without changing anything. Throws `RECOVERY_REFUSED`, with advice for the operator. */
export function planRecovery(stored: StoredNode, peers: readonly PeerEntry[]): RecoveryPlan {
  const { identity, log, recovery: last } = stored
  if (identity?.clusterId === undefined || log === undefined || log.configs.length === 0) {
    throw refused(
      stored,
      'it holds no log of a cluster. Remove the file, and let the node join one that has data',
    )
  }
  const { nodeId, clusterId } = identity
  if (peers.every(({ id }) => id !== nodeId)) {
    throw refused(
      stored,
      `its node, ${nodeId}, is not in the list. Add it, or move the directory aside to let the node join`,
    )
  }
  const members = peers.map((peer) => resolveMember(stored, log, peer))
  checkKeys(stored, nodeId, members)
  const after = initialConfig(members)

  // When resuming an interrupted attempt, start from the cluster id before that attempt.
  const unfinished = last !== undefined && !last.finished && last.clusterId === clusterId
  const ancestors = unfinished ? last.ancestors : [...(last?.ancestors ?? []), clusterId]
  const from = ancestors.at(-1) ?? clusterId
  const next = recoveredClusterId(from, after.members)
  return {
    nodeId,
    from,
    recovery: { ancestors, clusterId: next, finished: false },
    before: log.configs[0] ?? after,
    after,
    log,
    alone: members.length === 1,
    done: unfinished && next === clusterId,
  }
}

/**
 * Derives the new id from the membership, as a version 8 UUID. So all survivors that are recovered with the
 * same membership get the same id and find each other, and nodes that were left behind are kept out.
 */
function recoveredClusterId(from: string, members: readonly Member[]): string {
  const named = members.map(({ id, peerId, address, voter }) => [id, peerId, address, voter])
  const digest = createHash('sha256')
    .update(JSON.stringify(['debros recovery 1', from, named]))
    .digest()
    .subarray(0, 16)
  digest[6] = ((digest[6] ?? 0) & 0x0f) | 0x80
  digest[8] = ((digest[8] ?? 0) & 0x3f) | 0x80
  const hex = digest.toString('hex')
  return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join('-')
}

function resolveMember(stored: StoredNode, log: LogContents, peer: PeerEntry): Member {
  const { id, address, voter } = peer
  // Look the member up in older configurations too, newest first, because the latest one may no longer list it.
  const known = log.configs.flatMap(({ members }) => members).find((member) => member.id === id)
  const peerId = peer.peerId ?? known?.peerId
  if (peerId === undefined) {
    throw refused(
      stored,
      `what it holds does not name node ${id}. Add that node's key to its entry, "peer_id": "..." (its log shows it ` +
        'at every start, and debros recover for its data directory), or leave the node out and let it join later',
    )
  }
  return { id, peerId, address, voter }
}

function checkKeys(stored: StoredNode, nodeId: string, members: readonly Member[]): void {
  const self = members.find(({ id }) => id === nodeId)
  if (stored.peerId !== undefined && self?.peerId !== stored.peerId) {
    throw refused(
      stored,
      `the key of node ${nodeId} would be ${self?.peerId}, but its identity.key is ${stored.peerId}`,
    )
  }
  for (const { id, peerId } of members) {
    const twin = members.find((other) => other.id !== id && other.peerId === peerId)
    if (twin !== undefined)
      throw refused(stored, `nodes ${id} and ${twin.id} would have the same key ${peerId}`)
  }
}

export function refused({ location }: Pick<StoredNode, 'location'>, why: string): DebrosError {
  return new DebrosError(
    'RECOVERY_REFUSED',
    `the membership in ${location} is not replaced, and nothing was changed: ${why}`,
  )
}

/** A member of the new configuration. */
export interface PeerEntry {
  readonly id: string
  /** `host:port` of its node-to-node listener. */
  readonly address: string
  readonly voter: boolean
  /** The member's peer id. If undefined, it is taken from the stored configuration. */
  readonly peerId: string | undefined
}

const FIELDS = ['id', 'address', 'non_voter', 'peer_id']

/**
 * Parses `peers.json`. Throws `PEERS_FILE_INVALID` with the file name (`where`) and all problems, so that operators can
 * fix them in one pass.
 */
export function parsePeersFile(text: string, where: string): readonly PeerEntry[] {
  let parsed: unknown
  try {
    parsed = parseWrittenJson(text)
  } catch (error) {
    throw invalidFile(where, [`it is not JSON: ${errorMessage(error)}`])
  }
  if (!Array.isArray(parsed)) throw invalidFile(where, ['it is not a list'])
  const problems: string[] = []
  const entries = parsed.map((value, i) => parseEntry(value, `entry ${i + 1}`, problems))
  if (problems.length === 0) checkTogether(entries, problems)
  if (problems.length > 0) throw invalidFile(where, problems)
  return entries
}

function parseEntry(value: unknown, name: string, problems: string[]): PeerEntry {
  const fields: Record<string, unknown> =
    typeof value === 'object' && value !== null && !Array.isArray(value) ? { ...value } : {}
  if (Object.keys(fields).length === 0) problems.push(`${name} is not an object with members`)
  for (const key of Object.keys(fields)) {
    if (!FIELDS.includes(key))
      problems.push(`${name} has an unknown field "${key}"; there are ${FIELDS.join(', ')}`)
  }
  const { id, address, non_voter: nonVoter = false, peer_id: peerId } = fields
  if (typeof id !== 'string' || !NODE_ID_PATTERN.test(id)) {
    problems.push(`${name}: "id" is not the name of a node`)
  }
  if (typeof address !== 'string' || parseHostPort(address) === undefined) {
    problems.push(`${name}: "address" is not host:port`)
  }
  if (typeof nonVoter !== 'boolean') problems.push(`${name}: "non_voter" is neither true nor false`)
  if (peerId !== undefined && (typeof peerId !== 'string' || !isPeerId(peerId))) {
    problems.push(`${name}: "peer_id" is not a peer id`)
  }
  // These conversions are safe: the fields were validated above, and an entry with a problem is never used.
  return {
    id: String(id),
    address: String(address),
    voter: nonVoter !== true,
    peerId: peerId as string | undefined,
  }
}

function checkTogether(entries: readonly PeerEntry[], problems: string[]): void {
  if (!entries.some(({ voter }) => voter)) problems.push('it names no voter')
  if (entries.length > MEMBERS_MAX)
    problems.push(`it names ${entries.length} members; ${MEMBERS_MAX} are allowed`)
  for (const [what, values] of [
    ['id', entries.map(({ id }) => id)],
    ['address', entries.map(({ address }) => address)],
    ['peer_id', entries.flatMap(({ peerId }) => (peerId === undefined ? [] : [peerId]))],
  ] as const) {
    for (const value of new Set(values.filter((one, i) => values.indexOf(one) !== i))) {
      problems.push(`the ${what} ${value} occurs more than once`)
    }
  }
}

function invalidFile(where: string, problems: readonly string[]): DebrosError {
  return new DebrosError(
    'PEERS_FILE_INVALID',
    `${where} cannot replace the membership, and nothing was changed: ${problems.join('; ')}`,
  )
}
