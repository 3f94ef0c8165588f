/**
 * Carries out operators' requests to the leader: transferring leadership, changing a member, and finalising an upgrade.
 * Any node accepts these requests and forwards them to the leader.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Authorizer } from '../../api/access/index.ts'
import type { CallOptions, ClusterService, Removed, TransferOptions, Transferred } from '../../api/index.ts'
import { DebrosError, errorMessage, hasErrorCode, type Logger, NEWEST_LEVEL } from '../../base/index.ts'
import type { PeerAddress, Rpc } from '../../p2p/index.ts'
import type { Member } from '../../raft/index.ts'
import {
  checkName,
  decodeFrame,
  FinalizeRequest,
  RemoveRequest,
  RemoveResponse,
  TransferRequest,
  TransferResponse,
} from '../../wire/index.ts'
import { principalToWire } from '../codec/principal-codec.ts'
import { type CallLimits, type Consensus, callAborted, callTimeout, limitsOf } from '../consensus.ts'
import { checkCaller, principalIn } from '../log/forwarded.ts'
import { notLeader, type Router } from '../log/router.ts'
import { type ChangePlan, changeMembership } from './change-membership.ts'
import { askNodeInfo } from './node-info.ts'

const TRANSFER = 'cluster/transfer'
const REMOVE = 'cluster/remove'
const FINALIZE = 'cluster/finalize'

const VOTE_CHANGES = { promote: 'cluster/promote', demote: 'cluster/demote' } as const

type VoteChange = keyof typeof VOTE_CHANGES

const POLL_MS = 10

export interface ClusterChangesComponents {
  readonly consensus: Consensus
  readonly router: Router
  readonly rpc: Rpc
  readonly featureLevel: { finalize(limits: CallLimits): Promise<void> }
  readonly authorizer: Authorizer
  readonly logger: Logger
}

interface ClusterChangesInit {
  readonly selfId: string
  /** Returns the value of `servedBy` for requests that this node handles itself. */
  readonly servedBy: () => string
  /** See `NodeInfo.duties`. */
  readonly duties: string[]
  /** Called after this node has transferred leadership on request. `to` is the successor, if the request named one. */
  readonly onSteppedDown?: (to: string | undefined) => void
}

export class ClusterChanges {
  readonly #components: ClusterChangesComponents
  readonly #init: ClusterChangesInit

  constructor(components: ClusterChangesComponents, init: ClusterChangesInit) {
    this.#components = components
    this.#init = init
    components.rpc.handle(TRANSFER, 'member', async (bytes, { signal }) => {
      const { to, timeoutMs, ...caller } = decodeFrame('transfer request', () =>
        TransferRequest.decode(bytes),
      )
      checkCaller(components.authorizer, caller, ['leader-ops'], 'stepdown')
      const target = to === '' ? undefined : checkName(to, 'node id')
      return TransferResponse.encode({ leader: await this.#transfer(target, { timeoutMs, signal }) })
    })
    components.rpc.handle(REMOVE, 'member', async (bytes, { signal }) => {
      const { id, timeoutMs, ...caller } = decodeFrame('remove request', () => RemoveRequest.decode(bytes))
      checkCaller(components.authorizer, caller, ['remove'], 'remove node')
      const removed = await this.#remove(checkName(id, 'node id'), { timeoutMs, signal })
      return RemoveResponse.encode({ removed })
    })
    for (const change of ['promote', 'demote'] as const)
      components.rpc.handle(VOTE_CHANGES[change], 'member', async (bytes, { signal }) => {
        const { id, timeoutMs, ...caller } = decodeFrame('vote request', () => RemoveRequest.decode(bytes))
        checkCaller(components.authorizer, caller, [change], `${change} node`)
        await this.#changeVote(change, checkName(id, 'node id'), { timeoutMs, signal })
        return new Uint8Array(0)
      })
    components.rpc.handle(FINALIZE, 'member', async (bytes, { signal }) => {
      const { timeoutMs, ...caller } = decodeFrame('finalize request', () => FinalizeRequest.decode(bytes))
      checkCaller(components.authorizer, caller, ['leader-ops'], 'finalize')
      await this.#finalize({ timeoutMs, signal })
      return new Uint8Array(0)
    })
  }

  get duties(): string[] {
    return this.#init.duties
  }

  /** See {@link ClusterService.transferLeadership}. */
  async transferLeadership(options: TransferOptions): Promise<Transferred> {
    const { to } = options
    return await this.#onLeader(options, {
      local: async (limits) => ({
        leader: await this.#transfer(to, limits),
        servedBy: this.#init.servedBy(),
      }),
      remote: async (leader, head, limits) => {
        const request = TransferRequest.encode({ to: to ?? '', ...head })
        const response = await this.#call(leader, TRANSFER, request, limits)
        return { leader: TransferResponse.decode(response).leader, servedBy: leader.address }
      },
    })
  }

  /** See {@link ClusterService.removeNode}. */
  async removeNode(id: string, options: CallOptions): Promise<Removed> {
    return await this.#onLeader(options, {
      local: async (limits) => ({ removed: await this.#remove(id, limits), servedBy: this.#init.servedBy() }),
      remote: async (leader, head, limits) => {
        const response = await this.#call(leader, REMOVE, RemoveRequest.encode({ id, ...head }), limits)
        const { removed } = RemoveResponse.decode(response)
        if (id !== this.#init.selfId) await this.#awaitHere(limits)
        return { removed, servedBy: leader.address }
      },
    })
  }

  /** See {@link ClusterService.promote} and {@link ClusterService.demote}. */
  async changeVote(change: VoteChange, id: string, options: CallOptions): Promise<{ servedBy: string }> {
    return await this.#onLeader(options, {
      local: async (limits) => {
        await this.#changeVote(change, id, limits)
        return { servedBy: this.#init.servedBy() }
      },
      remote: async (leader, head, limits) => {
        const request = RemoveRequest.encode({ id, ...head })
        await this.#call(leader, VOTE_CHANGES[change], request, limits).catch((error: unknown) => {
          throw hasErrorCode(error, 'RPC_METHOD_UNKNOWN') ? oldLeader() : error
        })
        await this.#awaitHere(limits)
        return { servedBy: leader.address }
      },
    })
  }

  /** See {@link ClusterService.finalize}. */
  async finalize(options: CallOptions): Promise<void> {
    await this.#onLeader(options, {
      local: (limits) => this.#finalize(limits),
      remote: async (leader, head, limits) => {
        // Check the leader's version first. An older leader would report success without upgrading, because the newest
        // feature level that it knows is already in force.
        const { featureLevel } = await askNodeInfo(this.#components.rpc, leader, limits)
        if (featureLevel < NEWEST_LEVEL) throw oldLeader()
        await this.#call(leader, FINALIZE, FinalizeRequest.encode(head), limits)
        await this.#awaitHere(limits)
      },
    })
  }

  /** Runs a change on the leader, at most once. `head` has the fields that every forwarded change carries. */
  #onLeader<T>(
    options: CallOptions,
    change: {
      local(limits: CallLimits): Promise<T>
      remote(leader: PeerAddress, head: FinalizeRequest, limits: CallLimits): Promise<T>
    },
  ): Promise<T> {
    const { router } = this.#components
    const principal = principalIn(options)
    const remote = (leader: PeerAddress, limits: CallLimits): Promise<T> => {
      const head = { timeoutMs: limits.timeoutMs, ...principalToWire(principal) }
      return change.remote(leader, head, limits)
    }
    return router.route({ kind: 'once', local: change.local, remote }, limitsOf(options))
  }

  #call(leader: PeerAddress, method: string, request: Uint8Array, { timeoutMs, signal }: CallLimits) {
    return this.#components.rpc.call(leader, method, request, { timeoutMs, signal })
  }

  /**
   * Waits until this node has applied the change, so that the caller sees it here. A failure to wait is ignored,
   * because the change has already been made.
   */
  async #awaitHere(limits: CallLimits): Promise<void> {
    await this.#components.consensus.readIndex(limits).catch(() => {})
  }

  async #finalize(limits: CallLimits): Promise<void> {
    const { consensus, featureLevel } = this.#components
    if (!consensus.isLeader) throw notLeader()
    await featureLevel.finalize(limits)
  }

  /** Transfers leadership away from this node, which must be the leader. Resolves with the new leader's id. */
  async #transfer(to: string | undefined, limits: CallLimits): Promise<string> {
    const { consensus, logger } = this.#components
    if (!consensus.isLeader) throw notLeader()
    if (to !== undefined) this.#checkTarget(to)
    const deadlineMs = performance.now() + limits.timeoutMs
    await consensus.transferLeadership(to, limits)
    const leader = await this.#awaitLeader(deadlineMs, limits)
    if (leader === this.#init.selfId || (to !== undefined && leader !== to)) {
      throw new DebrosError('RAFT_TRANSFER_FAILED', `node ${leader} was elected instead`, { retryable: true })
    }
    this.#init.onSteppedDown?.(to)
    logger.info({ leader }, 'transferred leadership on request')
    return leader
  }

  #checkTarget(to: string): void {
    const { config } = this.#components.consensus
    if (to === this.#init.selfId) throw badTarget(`node ${to} is the leader already`)
    if (!config.members.some(({ id }) => id === to)) throw unknownNode()
    if (!config.voters.includes(to)) throw badTarget(`node ${to} has no vote, so it cannot lead`)
  }

  async #awaitLeader(deadlineMs: number, { timeoutMs, signal }: CallLimits): Promise<string> {
    for (;;) {
      const { leaderId } = this.#components.consensus
      if (leaderId !== undefined) return leaderId
      if (signal?.aborted === true) throw callAborted('unknown', signal.reason)
      if (performance.now() > deadlineMs) throw callTimeout(timeoutMs, 'unknown')
      await sleep(POLL_MS)
    }
  }

  /**
   * Removes an unresponsive member automatically. No operator confirms this, so it first checks that a majority of the
   * current membership responds, and that the member still does not. Rejects as `removeNode` does, or with
   * `RAFT_NO_LEADER`.
   */
  async removeSilent(id: string, limits: CallLimits): Promise<boolean> {
    await this.#components.consensus.readIndex(limits)
    return await this.#remove(id, limits, async (remaining) => {
      if ((await this.#responsiveMembers(remaining)).has(id) || this.#components.consensus.hears(id))
        throw rejected(`node ${id} responds to requests, although the leader did not hear from it`, true)
    })
  }

  /**
   * Removes a member; runs on the leader. Resolves once the removal is committed, or with false if there was no such
   * member.
   */
  async #remove(
    id: string,
    limits: CallLimits,
    check?: (limits: CallLimits) => Promise<void>,
  ): Promise<boolean> {
    const { consensus, logger } = this.#components
    const plan: ChangePlan = async (remaining) => {
      if (!consensus.config.members.some((member) => member.id === id)) return []
      await check?.(remaining)
      await this.#prepareLeaving(id, remaining)
      return [{ type: 'remove', id }]
    }
    const isRemoved = await changeMembership(consensus, plan, limits)
    if (isRemoved) logger.info({ id }, `node ${id} was removed from the cluster`)
    return isRemoved
  }

  /** Runs on the leader. A promotion only records the wish: Raft gives the vote once the node has caught up. */
  async #changeVote(change: VoteChange, id: string, limits: CallLimits): Promise<void> {
    const { consensus, logger } = this.#components
    const deadlineMs = performance.now() + limits.timeoutMs
    const voter = change === 'promote'
    const state = (): { member: Member; isRecorded: boolean; hasVote: boolean } => {
      const member = consensus.config.members.find((one) => one.id === id)
      if (member === undefined) throw unknownNode()
      const hasVote = consensus.config.voters.includes(id)
      return { member, hasVote, isRecorded: member.voter === voter && (voter || !hasVote) }
    }
    const plan: ChangePlan = async (remaining) => {
      const { member, isRecorded } = state()
      if (isRecorded) return []
      if (id !== this.#init.selfId) await this.#checkMember(member, voter, remaining)
      if (voter) return [{ type: 'add', member: { ...member, voter } }]
      await this.#prepareLeaving(id, remaining)
      return [{ type: 'demote', id }]
    }
    if (await changeMembership(consensus, plan, limits))
      logger.info({ id }, `node ${id} was ${change}d on request`)
    while (voter) {
      if (!consensus.isLeader) throw notLeader()
      const { isRecorded, hasVote } = state()
      if (!isRecorded) throw rejected(`another request has changed node ${id} meanwhile`, true)
      if (hasVote && consensus.configCommitted) return
      if (limits.signal?.aborted) throw callAborted('unknown', limits.signal.reason)
      if (performance.now() > deadlineMs) throw callTimeout(limits.timeoutMs, 'unknown')
      await sleep(POLL_MS)
    }
  }

  async #prepareLeaving(id: string, limits: CallLimits): Promise<void> {
    await this.checkLeaving(id, limits)
    if (id === this.#init.selfId) await this.#stepDownForRemoval(limits)
  }

  async #checkMember(member: Member, getsVote: boolean, { signal }: CallLimits): Promise<void> {
    const { id } = member
    const info = await askNodeInfo(this.#components.rpc, member, { signal }).catch(() => undefined)
    if (info !== undefined && info.featureLevel < NEWEST_LEVEL)
      throw rejected(
        `node ${id} runs an older version, whose restart would undo this; upgrade it first`,
        false,
      )
    if (!getsVote) return
    if (info === undefined) throw rejected(`node ${id} does not respond; start it first`, true)
    const lacking = this.duties.filter((duty) => !info.duties.includes(duty)).join(' and ')
    if (lacking === '') return
    const advice = "restart it with the voters' settings for that, and without --raft-non-voter"
    throw rejected(`${lacking} would stop whenever node ${id} leads; ${advice}`, false)
  }

  /**
   * Transfers leadership before this node's removal, which saves the others an election timeout. Always throws:
   * `RAFT_NOT_LEADER` redirects the caller to the new leader, which performs the removal.
   */
  async #stepDownForRemoval(limits: CallLimits): Promise<never> {
    try {
      await this.#transfer(undefined, limits)
    } catch (error) {
      if (!(error instanceof DebrosError) || error.code !== 'RAFT_TRANSFER_FAILED') throw error
      const message = `the leader could not transfer leadership before leaving: ${errorMessage(error)}`
      throw new DebrosError('RAFT_TRANSFER_FAILED', message, { retryable: true, cause: error })
    }
    throw notLeader()
  }

  /**
   * Rejects a removal that would leave too few responsive voters for a quorum. The cluster could then commit nothing,
   * not even a command to undo the removal.
   */
  async checkLeaving(id: string, limits: CallLimits): Promise<void> {
    const { consensus } = this.#components
    const { voters } = consensus.config
    if (!voters.includes(id)) return
    const staying = voters.filter((voter) => voter !== id)
    if (staying.length === 0) throw rejected('the last voter cannot be removed or demoted', false)
    // The leader's record of who responds can be two election timeouts old, so also ask each member now.
    const answering = await this.#responsiveMembers(limits)
    const silent = staying.filter((voter) => !consensus.hears(voter) || !answering.has(voter))
    if (2 * (staying.length - silent.length) > staying.length) return
    throw rejected(
      `without node ${id} there would be ${staying.length} voters, and ${silent.join(', ')} ` +
        `${silent.length === 1 ? 'does' : 'do'} not respond: no majority would be left; ` +
        'restart or remove the unresponsive nodes first',
      true,
    )
  }

  /** Asks all members. Returns the ids of those that respond, and of this node. */
  async #responsiveMembers({ signal }: CallLimits): Promise<ReadonlySet<string>> {
    const { consensus, rpc } = this.#components
    const asked = consensus.config.members.map(async (member): Promise<readonly string[]> => {
      if (member.id === this.#init.selfId) return [member.id]
      return await askNodeInfo(rpc, member, { signal }).then(
        () => [member.id],
        () => [],
      )
    })
    return new Set((await Promise.all(asked)).flat())
  }
}

function oldLeader(): DebrosError {
  return new DebrosError(
    'CLUSTER_VERSION_MIXED',
    'the leader runs an older version; upgrade it first; nothing was done',
    { retryable: true },
  )
}

function unknownNode(): DebrosError {
  return new DebrosError('NODE_UNKNOWN', 'node not found in cluster')
}

function badTarget(message: string): DebrosError {
  return new DebrosError('TRANSFER_TARGET_INVALID', message)
}

function rejected(message: string, retryable: boolean): DebrosError {
  return new DebrosError('RAFT_CONFIG_REJECTED', message, { retryable })
}

const LEAVE_ATTEMPTS = 5
const LEAVE_PAUSE_MS = 250
const LEAVE_TIMEOUT_MS = 3_000

/**
 * Removes this node from its cluster before it stops, and waits until that is committed. After a few failed
 * attempts, the node stops as a member.
 */
export async function leaveCluster(
  { cluster, logger }: { readonly cluster: Pick<ClusterService, 'removeNode'>; readonly logger: Logger },
  selfId: string,
): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await cluster.removeNode(selfId, { timeoutMs: LEAVE_TIMEOUT_MS })
      logger.info({}, 'this node has left its cluster')
      return
    } catch (error) {
      const fields = { attempt, error: errorMessage(error) }
      const isFinal = error instanceof DebrosError && !error.retryable && error.outcome === 'not-applied'
      if (isFinal || attempt === LEAVE_ATTEMPTS) {
        logger.warn(
          fields,
          'could not leave the cluster before shutdown; if this node is still a member, run "debros cluster remove"',
        )
        return
      }
      logger.debug(fields, 'could not leave the cluster yet')
    }
    await sleep(LEAVE_PAUSE_MS)
  }
}
