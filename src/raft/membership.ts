/**
 * Decides from which nodes to accept Raft streams, whether this node is still a member itself, and when a learner
 * becomes a voter.
 *
 * Streams are accepted from members of the last committed configuration and of every later one in the log. The latest
 * configuration alone is not enough: a node whose removal is uncommitted may become leader and roll the removal back,
 * so followers must still accept it. While our log is behind, members reported by another node are accepted, too.
 */

import { DebrosError } from '../base/index.ts'
import type { RaftCore } from './core/core.ts'
import type { ClusterConfig, Member, Message, NodeId } from './core/types.ts'
import type { RaftSettings } from './settings.ts'
import type { Transport } from './types.ts'

/**
 * How a node that is no longer a member withdraws from Raft:
 * - `until-called`: it stays passive until a leader contacts it, because that leader's view of the membership is newer.
 * - `deaf`: it withdraws permanently, ignoring all messages and granting no votes.
 */
export type Retirement = 'until-called' | 'deaf'

export class Membership {
  readonly #transport: Pick<Transport, 'setMembers'>
  readonly #self: NodeId
  #learned: readonly Member[] = []
  /** This node's key, until the log reaches its join. Earlier members' keys may have leaked, and been removed since. */
  #joinedAs: string | undefined
  #retired: Retirement | undefined

  constructor(transport: Pick<Transport, 'setMembers'>, self: NodeId, peerId?: string) {
    this.#joinedAs = peerId
    this.#transport = transport
    this.#self = self
  }

  /**
   * Starts accepting streams from the `members` that another node reported. `inLog` lists the members according to our
   * own log: those of the last committed configuration and of all later ones.
   */
  learn(members: readonly Member[], inLog: readonly Member[]): void {
    this.#learned = members
    this.#updateTransport(inLog)
  }

  /**
   * Call this when the log or the leader has changed. Once our log is up to date, discards the member list learned from
   * other nodes.
   */
  changed(leader: NodeId | undefined, config: ClusterConfig, inLog: readonly Member[]): void {
    if (leader === this.#self || inLog.some(({ peerId }) => peerId === this.#joinedAs))
      this.#joinedAs = undefined
    if (this.#logKnows(leader, config) && this.#joinedAs === undefined) this.#learned = []
    this.#updateTransport(inLog)
  }

  /**
   * Whether the log's configuration lists the leader. If other nodes have reported the leader's peer id, it must match
   * too.
   */
  #logKnows(leader: NodeId | undefined, { members }: ClusterConfig): boolean {
    if (leader === this.#self) return true
    const member = members.find(({ id }) => id === leader)
    const learned = this.#learned.find(({ id }) => id === leader)
    return member !== undefined && (learned === undefined || learned.peerId === member.peerId)
  }

  #updateTransport(inLog: readonly Member[]): void {
    const trusted = this.#joinedAs === undefined ? inLog : []
    const members = new Map([...trusted, ...this.#learned].map((member) => [member.id, member]))
    if (members.size > 0) this.#transport.setMembers([...members.values()])
  }

  /**
   * Whether the message is a vote from a member whose key differs from the one in our log. Such a node is a new
   * incarnation that has lost its earlier votes and entries, so its vote must not count (see CoreState.canCampaign).
   */
  isStrangersVote({ type, from }: Message, { members }: ClusterConfig): boolean {
    if (type !== 'vote-response' && type !== 'pre-vote-response') return false
    const learned = this.#learned.find(({ id }) => id === from)
    if (learned === undefined) return false
    return members.some(({ id, peerId }) => id === from && peerId !== learned.peerId)
  }

  get retired(): Retirement | undefined {
    return this.#retired
  }

  /**
   * Withdraws this node from Raft because it is no longer a member. If `how` is `until-called` and the node currently
   * has a leader, does nothing and returns false, because the leader's view of the membership takes precedence.
   */
  retire(how: Retirement, leader: NodeId | undefined): boolean {
    if (how === 'until-called' && leader !== undefined) return false
    this.#retired = how
    return true
  }

  /** Call this when a leader has contacted this node. */
  called(): void {
    this.#retired = undefined
  }
}

/**
 * Computes how many entries a learner may lag and still be promoted. A distant learner always lags by one round trip's
 * worth of writes, so in a busy cluster it might never meet a fixed limit.
 */
export class PromotionLag {
  readonly #settings: RaftSettings
  /** The commit index at each tick of the last `promoteLagMs`, recorded while this node is the leader. */
  readonly #commits: number[] = []

  constructor(settings: RaftSettings) {
    this.#settings = settings
  }

  /** Returns the currently allowed lag, in entries. Call this on every tick. */
  next({ role, commitIndex }: RaftCore): number {
    const { promoteLagEntries, promoteLagMs, tickMs } = this.#settings
    if (role !== 'leader') this.#commits.length = 0
    this.#commits.push(commitIndex)
    const earlier = this.#commits.length > promoteLagMs / tickMs ? this.#commits.shift() : undefined
    return Math.max(promoteLagEntries, commitIndex - (earlier ?? commitIndex))
  }
}

/**
 * Promotes a learner if it is meant to be a voter, is responsive, and is at most `lagEntries` behind. Runs on the
 * leader at every tick. A server that is far behind must not count towards the quorum (thesis §4.2.1).
 */
export function promoteLearner(core: RaftCore, lagEntries: number): void {
  if (core.role !== 'leader' || core.config.learners.length === 0) return
  const { progress, commit } = core.status()
  const wanted = core.config.members.find((member) => {
    const known = progress.get(member.id)
    return (
      member.voter &&
      core.config.learners.includes(member.id) &&
      known?.state === 'replicate' &&
      known.active &&
      known.match + lagEntries >= commit
    )
  })
  if (wanted === undefined) return
  try {
    core.proposeConfigChange([{ type: 'promote', id: wanted.id }])
  } catch (error) {
    // Another change is in progress, or leadership is being transferred. The next tick tries again.
    if (!(error instanceof DebrosError)) throw error
  }
}
