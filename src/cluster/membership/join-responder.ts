/**
 * The leader's side of joining: validates the request of a node that has proven that it knows the cluster secret, and
 * changes the membership accordingly.
 */
import type { Authorizer } from '../../api/access/index.ts'
import { type Counters, DebrosError, FIRST_LEVEL, type Logger, otherRevision } from '../../base/index.ts'
import type { JoinRequest, JoinResponse, PeerAddress, RpcContext } from '../../p2p/index.ts'
import type { Member } from '../../raft/index.ts'
import { type CallLimits, type Consensus, callAborted } from '../consensus.ts'
import { type ChangePlan, changeMembership } from './change-membership.ts'
import type { Duplicates } from './duplicates.ts'
import type { Accepted } from './join-cluster.ts'
import { checkMembersReachable, type Reach } from './reach.ts'
import type { ReplacedKeys } from './replaced-keys.ts'

/** How long a change of the membership may take, including the wait for other changes. */
const CHANGE_TIMEOUT_MS = 10_000

/**
 * The timeout for confirming leadership during a membership lookup. After it, the leader responds with an unconfirmed
 * member list.
 */
const CONFIRM_TIMEOUT_MS = 1_000

export interface JoinResponderComponents {
  readonly consensus: Consensus
  readonly authorizer: Authorizer
  readonly counters: Counters
  readonly featureLevel: { readonly inForce: number }
  /** Rejects a change that would leave the cluster without a majority of responsive voters. */
  readonly checkLeaving: (id: string, limits: CallLimits) => Promise<void>
  readonly reach: Pick<Reach, 'check'>
  readonly duplicates: Pick<Duplicates, 'check'>
  readonly replacedKeys: Pick<ReplacedKeys, 'add' | 'has'>
  readonly logger: Logger
}

interface JoinResponderInit {
  readonly clusterId: string
  /** Ids the cluster had before it was recovered. */
  readonly ancestors: readonly string[]
  /** Whether log entries below feature level 5 enforce foreign keys. Sent to new members; see `older-settings.ts`. */
  readonly olderForeignKeys?: boolean
}

interface JoinContext {
  /** Where the node connects from. */
  readonly remoteHost: string
  /** Aborts when the joining node stops waiting for the response. Steps that have not started by then are skipped. */
  readonly signal?: AbortSignal
}

export class JoinResponder {
  readonly #components: JoinResponderComponents
  readonly #init: JoinResponderInit
  /** Tail of the promise chain that serializes membership changes. */
  #last: Promise<unknown> = Promise.resolve()

  constructor(components: JoinResponderComponents, init: JoinResponderInit) {
    this.#components = components
    this.#init = init
    components.counters.declare('cluster', ['num_join_req'])
    components.counters.declare('store', ['num_ignored_joins', 'num_removed_before_joins'])
  }

  async respond(request: JoinRequest, context: JoinContext): Promise<JoinResponse> {
    this.#checkCluster(request)
    await this.#components.duplicates.check(request)
    if (request.lookup === true) return await this.#lookUp(request)
    // Check reachability before queueing the change, because an unreachable address would block the queue for seconds.
    await this.#checkReach(request, context)
    const { signal } = context
    const answer = this.#last.then(() => {
      // The joining node may have given up while queued, and must not become a member then.
      if (signal?.aborted === true) throw callAborted('not-applied', signal.reason)
      return this.#decide(request)
    })
    this.#last = answer.catch(() => {})
    return await answer
  }

  /** Verifies that a node is reachable at a new address, before that address enters the configuration. */
  async #checkReach(request: JoinRequest, { remoteHost, signal }: JoinContext): Promise<void> {
    const { consensus, reach } = this.#components
    if (!consensus.isLeader) return
    const { nodeId: id, peerId, address, voter } = request
    const { members } = consensus.config
    const known = members.find((member) => member.id === id)
    const isNew = known === undefined || this.#lostItsLog(known, request)
    if (!isNew && known.address === address) return
    if (isNew) {
      this.#checkVersion(request)
      // Checked first, so that an unauthorized node cannot make the leader dial an address.
      this.#checkPermission(request)
    }
    this.#checkAddress({ id, peerId, address, voter })
    await reach.check({ id, peerId, address }, signal)
    checkMembersReachable(id, remoteHost, members)
  }

  /**
   * Handles a request for the member list. Redirects if another node is known to be the leader. Otherwise returns this
   * node's list, which helps a leaderless caller even if it is unconfirmed.
   */
  async #lookUp(request: JoinRequest): Promise<JoinResponse> {
    const { consensus } = this.#components
    const leader = consensus.isLeader ? undefined : this.#leader()
    if (leader !== undefined) return { type: 'redirect', leader }
    const confirmed = await this.#isCertain()
    const accepted = this.#accepted()
    // A successor shows in the list, which carries a proof of the secret, unlike an error.
    if (confirmed && !accepted.members.some(({ id }) => id === request.nodeId)) await this.#checkKey(request)
    return { ...accepted, confirmed }
  }

  /**
   * Whether this node's member list is authoritative. A stale leader may have missed a removed node's rejoin, so
   * leadership is confirmed with a read index.
   */
  async #isCertain(): Promise<boolean> {
    const { consensus } = this.#components
    if (!consensus.isLeader) return false
    try {
      await consensus.readIndex({ timeoutMs: CONFIRM_TIMEOUT_MS })
    } catch {
      return false
    }
    return consensus.isLeader && consensus.configCommitted
  }

  #accepted(): Accepted {
    const { members } = this.#components.consensus.config
    const { clusterId, olderForeignKeys } = this.#init
    return { type: 'accepted', clusterId, members, olderForeignKeys }
  }

  #checkCluster({ nodeId, clusterId }: JoinRequest): void {
    const { clusterId: ours, ancestors } = this.#init
    if (clusterId === undefined || clusterId === ours) return
    if (ancestors.includes(clusterId)) {
      throw new DebrosError(
        'JOIN_CLUSTER_RECOVERED',
        `cluster ${clusterId}, which node ${nodeId} belongs to, lost its majority and was recovered by hand as ` +
          `cluster ${ours}, without what this node holds. To join it, move the node's data directory aside, ` +
          'and keep it: it may have writes that the survivor lacked. Or recover it, too, with the very same peers file',
      )
    }
    throw new DebrosError(
      'JOIN_CLUSTER_MISMATCH',
      `node ${nodeId} belongs to cluster ${clusterId}; this is cluster ${ours}. To join it, move the node's data directory ` +
        'aside, and keep it: it may be the last copy of its cluster',
    )
  }

  async #decide(request: JoinRequest): Promise<JoinResponse> {
    const { consensus } = this.#components
    if (!consensus.isLeader) {
      const leader = this.#leader()
      if (leader === undefined) {
        throw new DebrosError('RAFT_NO_LEADER', 'the cluster has no leader now', { retryable: true })
      }
      return { type: 'redirect', leader }
    }
    this.#components.counters.add('cluster', 'num_join_req')
    const { nodeId: id, peerId, address, voter } = request
    const wanted: Member = { id, peerId, address, voter }
    await this.#checkNotReplaced(request)
    const known = consensus.config.members.find((member) => member.id === id)
    if (known === undefined) {
      this.#checkVersion(request)
      this.#checkPermission(request)
      await this.#add(wanted)
    } else if (this.#lostItsLog(known, request)) {
      this.#checkPermission(request)
      // The new node takes the place of a voter, so it needs the permission to be one.
      if (known.voter) this.#checkPermission({ ...request, voter: true })
      await this.#forget(known, wanted)
      await this.#add(wanted)
    } else {
      await this.#renew(known, request.keepsRole ? { ...wanted, voter: known.voter } : wanted, request)
    }
    return this.#accepted()
  }

  /**
   * Only an empty node takes the place of a member. A node that was in the cluster before, and finds another key under
   * its name, is the one that was replaced.
   */
  async #checkNotReplaced(request: JoinRequest): Promise<void> {
    const { nodeId, peerId, clusterId } = request
    const known = this.#components.consensus.config.members.find(({ id }) => id === nodeId)
    if (known?.peerId === peerId) return
    if (clusterId !== undefined) {
      if (known !== undefined) {
        const message = `the member ${nodeId} has another key. Only a node with an empty data directory can replace it`
        throw new DebrosError('JOIN_DUPLICATE', message, { retryable: true })
      }
      // A new leader may not have applied the record of the replacement yet.
      await this.#components.consensus.readIndex({ timeoutMs: CHANGE_TIMEOUT_MS })
    }
    await this.#checkKey(request)
  }

  async #checkKey({ nodeId, peerId }: JoinRequest): Promise<void> {
    if (!(await this.#components.replacedKeys.has(peerId))) return
    const message = `node ${nodeId} was replaced, so its key can never join again`
    throw new DebrosError('JOIN_DUPLICATE', message, { retryable: true })
  }

  /**
   * Rejects a node that does not support the cluster's feature level. Such a node would halt at the first entry that it
   * does not understand, leaving the cluster a voter short.
   */
  #checkVersion({ nodeId, featureLevel = FIRST_LEVEL, revision }: JoinRequest): void {
    const { inForce } = this.#components.featureLevel
    const other = otherRevision({ featureLevel, revision })
    if (featureLevel > inForce || (featureLevel === inForce && other === undefined)) return
    throw new DebrosError(
      'JOIN_VERSION_TOO_OLD',
      `node ${nodeId} runs a version of debros that cannot read this cluster's log${other ? ` (${other})` : ''}; run the version of the members`,
    )
  }

  async #add(wanted: Member): Promise<void> {
    const { id, address, voter } = wanted
    this.#checkAddress(wanted)
    await this.#change(async () => [{ type: 'add', member: wanted }])
    this.#components.logger.info({ id, address, voter }, `node ${id} joined`)
  }

  /** Handles a member that rejoins after a restart, possibly with a new address or voter status. */
  async #renew(known: Member, wanted: Member, request: JoinRequest): Promise<void> {
    const { consensus, counters, logger } = this.#components
    const { id, address, voter } = wanted
    const isVoter = consensus.config.voters.includes(id)
    const losesVote = isVoter && !voter
    if (known.address === address && known.voter === voter && !losesVote) {
      counters.add('store', 'num_ignored_joins')
      return
    }
    // The node's key proves its identity, so it may change its address. Changing its voter status needs a permission.
    if (known.voter !== voter) this.#checkPermission(request)
    if (known.address !== address) this.#checkAddress(wanted)
    await this.#change(async (limits) => {
      // The permission was checked, and the role chosen, for the member as it was.
      if (consensus.config.members.find((member) => member.id === id)?.voter !== known.voter) {
        const message = `another request has changed node ${id} meanwhile`
        throw new DebrosError('RAFT_CONFIG_REJECTED', message, { retryable: true })
      }
      const add = { type: 'add', member: wanted } as const
      if (voter || !consensus.config.voters.includes(id)) return [add]
      await this.#components.checkLeaving(id, limits)
      return [add, { type: 'demote', id }]
    })
    if (known.address !== address) counters.add('store', 'num_removed_before_joins')
    logger.info({ id, address, voter }, `node ${id} rejoined with a new address or voter status`)
  }

  #change(plan: ChangePlan): Promise<boolean> {
    return changeMembership(this.#components.consensus, plan, { timeoutMs: CHANGE_TIMEOUT_MS })
  }

  #checkPermission({ credentials, nodeId, voter }: JoinRequest): void {
    const { authorizer } = this.#components
    const permissions = voter ? (['join'] as const) : (['join-read-only', 'join-read-replica'] as const)
    if (permissions.some((permission) => authorizer.allows(credentials, permission))) return
    throw joinNotAuthorized(nodeId, permissions[0])
  }

  /** Throws if another running member has this address. The address of a member that is gone may be reused. */
  #checkAddress({ id, address }: Member): void {
    const { consensus } = this.#components
    const other = consensus.config.members.find((member) => member.id !== id && member.address === address)
    if (other === undefined || !consensus.hears(other.id)) return
    throw new DebrosError(
      'JOIN_ADDRESS_TAKEN',
      `node ${other.id} is a member at ${address}; give node ${id} an address of its own`,
      { retryable: true },
    )
  }

  /**
   * Whether a rejoining member has lost its log. It has if its key is new, or if it reports no cluster id although it
   * has acknowledged entries before. A missing cluster id alone proves nothing: the node may be retrying its first join
   * after a lost response.
   */
  #lostItsLog(known: Member, { peerId, clusterId }: JoinRequest): boolean {
    if (known.peerId !== peerId) return true
    if (clusterId !== undefined) return false
    const { config, progress } = this.#components.consensus.status
    return !config.learners.includes(known.id) || (progress.get(known.id)?.match ?? 0) > 0
  }

  /**
   * Removes the old incarnation of a node that lost its disk, before the new one is added, so that its votes and
   * acknowledgements no longer count. Throws if the old member still responds, because two nodes then share an id.
   */
  async #forget(known: Member, successor: Member): Promise<void> {
    if (this.#components.consensus.hears(known.id)) {
      throw new DebrosError(
        'JOIN_ID_TAKEN',
        `another node named ${known.id} is running at ${known.address}; give this one a name of its own`,
        { retryable: true },
      )
    }
    this.#components.logger.warn(
      { id: known.id },
      `node ${known.id} has lost its Raft log; removing it and adding it again as a new member`,
    )
    // First, because after the removal nothing shows that the successor's next request is a replacement.
    if (known.peerId !== successor.peerId) await this.#components.replacedKeys.add(known)
    // An operator or the reaper may have removed it meanwhile.
    const isMember = (): boolean =>
      this.#components.consensus.config.members.some(({ id }) => id === known.id)
    await this.#change(async () => (isMember() ? [{ type: 'remove', id: known.id }] : []))
  }

  #leader(): PeerAddress | undefined {
    const { leaderId, config } = this.#components.consensus
    return config.members.find((member) => member.id === leaderId)
  }
}

export function joinNotAuthorized(nodeId: string, permission: 'join' | 'join-read-only'): DebrosError {
  return new DebrosError(
    'JOIN_NOT_AUTHORIZED',
    `node ${nodeId} may not join: set cluster.join_as to a user with the permission ${permission}`,
  )
}

type AnswerJoin = (request: JoinRequest, context: RpcContext) => Promise<JoinResponse>

/**
 * Dispatches join requests. It exists from startup, because nodes that bootstrap a cluster together must reach each other
 * before any of them is a member.
 */
export class JoinHandler {
  #member: AnswerJoin | undefined
  #waiting: AnswerJoin | undefined

  /** Sets the handler for requests to join this node's cluster. */
  onJoin(handler: AnswerJoin): void {
    this.#member = handler
  }

  /** Sets the handler for nodes that want to bootstrap a cluster with this one. */
  onBootstrap(handler: AnswerJoin): void {
    this.#waiting = handler
  }

  async handle(request: JoinRequest, context: RpcContext): Promise<JoinResponse> {
    const handler = request.founding === undefined ? this.#member : this.#waiting
    if (handler !== undefined) return await handler(request, context)
    throw new DebrosError('JOIN_NOT_MEMBER', 'the node that was asked is not a member of a cluster itself', {
      retryable: true,
    })
  }
}
