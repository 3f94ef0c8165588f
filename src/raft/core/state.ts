/** The complete state of the core. Each of the other files implements one part of the protocol on it. */
import { assert, type Prng } from '../../base/index.ts'
import { isVoter, replicas } from './config.ts'
import { entryBytes, RaftLog } from './log.ts'
import { Progress } from './progress.ts'
import type {
  ClusterConfig,
  ConfirmedRead,
  Entry,
  HardState,
  LogPosition,
  Message,
  NodeId,
  Role,
  SnapshotMeta,
} from './types.ts'

export interface CoreSettings {
  readonly id: NodeId
  /** This node's peer id (its key). May be undefined if node ids are never reused. */
  readonly peerId?: string | undefined
  /**
   * The election timeout `n`, in ticks. A follower campaigns after a random number of ticks in `[n, 2n)` without a
   * leader.
   */
  readonly electionTicks: number
  readonly heartbeatTicks: number
  /** Ticks before a new commit index is sent to a follower, if no other message carries it. 0 sends it immediately. */
  readonly commitNoticeTicks: number
  /** Ticks by which followers stagger their campaigns after the leader's connection closes. */
  readonly crashHintTicks: number
  readonly appendBytesMax: number
  readonly inflightMessagesMax: number
  readonly inflightBytesMax: number
  /** Proposals beyond this many uncommitted bytes are rejected as busy. */
  readonly uncommittedBytesMax: number
}

export interface CoreInit {
  readonly settings: CoreSettings
  readonly prng: Prng
  readonly hardState: HardState | undefined
  readonly snapshot: SnapshotMeta | undefined
  readonly entries: readonly Entry[]
  /**
   * A log position known to have been committed before the restart. Ignored if the log does not contain it.
   * @default only the snapshot is known to be committed
   */
  readonly committed?: LogPosition | undefined
}

/** A read that waits on the leader for a round of heartbeats. `from` is another node if it was forwarded. */
export interface PendingRead {
  readonly from: NodeId
  readonly id: number
  readonly index: number
  /** The heartbeat round that confirms this read; 0 until that round has started. */
  round: number
}

export class CoreState {
  readonly settings: CoreSettings
  readonly prng: Prng
  readonly log: RaftLog

  term: number
  vote: NodeId | undefined
  /** Whether `term` and `vote` differ from what was last returned for writing. */
  hardStateChanged = false
  /**
   * Sequence numbers of the last write issued, the last write persisted, and the last write that included the hard
   * state.
   */
  writeSeq = 0
  persistedSeq = 0
  hardStateSeq = 0

  role: Role = 'follower'
  leader: NodeId | undefined
  electionElapsed = 0
  /**
   * Bulk data from the leader postpones this node's election timeout. This is the total postponement, in ticks, since
   * the leader's last Raft message.
   */
  excusedTicks = 0
  heartbeatElapsed = 0
  commitNoticeElapsed = 0
  randomizedElectionTicks = 0
  /** How many early campaigns remain after the leader's connection closed; see `crashHintTicks`. */
  hintedCampaigns = 0
  /** The last pre-vote that was ignored because this node heard from a leader, and its age in ticks. */
  earlyPreVote:
    | { readonly request: Extract<Message, { type: 'pre-vote' | 'vote' }>; ticks: number }
    | undefined
  /** Votes received in the current election or pre-vote. */
  readonly votes = new Map<NodeId, boolean>()

  /** Leader only: the progress of every other replica. */
  readonly progress = new Map<NodeId, Progress>()
  uncommittedBytes = 0
  transferTarget: NodeId | undefined

  /**
   * Leader only: reads that wait for a heartbeat round, and reads that wait for the first commit of this
   * term.
   */
  reads: PendingRead[] = []
  readsBeforeCommit: { readonly from: NodeId; readonly id: number }[] = []
  readRound = 0
  /** The latest heartbeat round that a quorum has acknowledged. */
  confirmedRound = 0
  /** Whether the latest heartbeat round was sent only to a minimal quorum, rather than to all followers. */
  readRoundIsSmall = false
  /** Follower only: reads sent to the leader, with the ticks they have waited. */
  readonly readsForwarded = new Map<number, number>()

  messages: Message[] = []
  messagesAfterPersist: Message[] = []
  readsConfirmed: ConfirmedRead[] = []
  readsAborted: number[] = []

  constructor(init: CoreInit) {
    this.settings = init.settings
    this.prng = init.prng
    this.log = new RaftLog(init.snapshot, init.entries)
    const { committed } = init
    if (committed !== undefined && this.log.matches(committed.index, committed.term)) {
      this.log.commitTo(committed.index)
    }
    this.term = init.hardState?.term ?? 0
    this.vote = init.hardState?.vote
    assert(this.term >= this.log.lastTerm, 'the stored term is not behind the log')
    this.drawElectionTimeout()
    // A sole voter campaigns without waiting for the election timeout.
    if (this.canCampaign && this.others.every((id) => !isVoter(this.config, id))) {
      this.electionElapsed = this.randomizedElectionTicks
    }
  }

  get id(): NodeId {
    return this.settings.id
  }

  /** The configuration in force: the latest in the log. */
  get config(): ClusterConfig {
    return this.log.configs.current
  }

  /**
   * Whether this node may campaign. Voters may. So may a removed voter, until it knows that its removal is committed:
   * it may be the only electable node, since it denies its vote to peers whose logs lack the removal entry (thesis
   * §4.2.2). Its own vote does not count. If elected, it commits the removal and steps down.
   */
  get canCampaign(): boolean {
    const { configs, commit } = this.log
    if (this.#mayVoteIn(configs.current)) return true
    const { currentIndex, previous } = configs
    return currentIndex > commit && previous !== undefined && this.#mayVoteIn(previous)
  }

  /**
   * Whether `config` lists this node as a voter under its current key. A node that lost its disk rejoins with its old
   * id and a new key. It must not act as a voter in configurations that list the old key, because it has lost that
   * incarnation's votes and entries.
   */
  #mayVoteIn(config: ClusterConfig): boolean {
    if (!isVoter(config, this.id)) return false
    const { peerId } = this.settings
    return peerId === undefined || config.members.some((member) => member.peerId === peerId)
  }

  get others(): NodeId[] {
    return replicas(this.config).filter((id) => id !== this.id)
  }

  /**
   * Whether this node has heard from a leader within the election timeout. If so, it does not vote for a challenger
   * (leader stickiness, thesis §4.2.3).
   */
  get hearsLeader(): boolean {
    return this.leader !== undefined && this.electionElapsed < this.settings.electionTicks
  }

  get hardStatePersisted(): boolean {
    return !this.hardStateChanged && this.persistedSeq >= this.hardStateSeq
  }

  /**
   * Sends a message without waiting for entries to be persisted. It still waits until the current term and vote are on
   * disk.
   */
  send(message: Message): void {
    if (this.hardStatePersisted) this.messages.push(message)
    else this.messagesAfterPersist.push(message)
  }

  /** Sends a message once all pending writes are on disk. Used for messages that acknowledge entries. */
  sendAfterPersist(message: Message): void {
    this.messagesAfterPersist.push(message)
  }

  setHardState(term: number, vote: NodeId | undefined): void {
    assert(term >= this.term, 'the term never goes back')
    assert(
      term > this.term || this.vote === undefined || this.vote === vote,
      'a vote is never changed within a term',
    )
    if (term === this.term && vote === this.vote) return
    this.term = term
    this.vote = vote
    this.hardStateChanged = true
  }

  drawElectionTimeout(): void {
    const { electionTicks } = this.settings
    this.randomizedElectionTicks = this.prng.between(electionTicks, 2 * electionTicks)
  }

  becomeFollower(term: number, leader: NodeId | undefined): void {
    this.#leaveRole(term)
    this.role = 'follower'
    this.setLeader(leader)
  }

  becomePreCandidate(): void {
    assert(this.role !== 'leader', 'a leader does not campaign')
    // Neither term nor vote change: a pre-vote must leave no trace (thesis §9.6).
    this.role = 'pre-candidate'
    this.votes.clear()
    this.setLeader(undefined)
  }

  becomeCandidate(): void {
    assert(this.role !== 'leader', 'a leader does not campaign')
    this.#leaveRole(this.term + 1)
    this.setHardState(this.term, this.id)
    this.role = 'candidate'
    this.setLeader(undefined)
  }

  becomeLeader(): void {
    assert(this.role === 'candidate', 'only a candidate becomes leader')
    this.#leaveRole(this.term)
    this.role = 'leader'
    this.setLeader(this.id)
    this.uncommittedBytes = 0
    for (let index = this.log.commit + 1; index <= this.log.lastIndex; index++) {
      this.uncommittedBytes += entryBytes(this.log.entry(index) as Entry)
    }
    this.syncProgress()
  }

  setLeader(leader: NodeId | undefined): void {
    if (leader === this.leader) return
    this.leader = leader
    if (leader !== undefined) this.hintedCampaigns = 0
    // Abort forwarded reads, because the node they were sent to may no longer be the leader.
    for (const id of this.readsForwarded.keys()) this.readsAborted.push(id)
    this.readsForwarded.clear()
  }

  #leaveRole(term: number): void {
    if (term > this.term) this.setHardState(term, undefined)
    this.electionElapsed = 0
    this.heartbeatElapsed = 0
    this.commitNoticeElapsed = 0
    this.drawElectionTimeout()
    this.votes.clear()
    this.progress.clear()
    this.transferTarget = undefined
    for (const read of [...this.reads, ...this.readsBeforeCommit]) {
      if (read.from === this.id) this.readsAborted.push(read.id)
    }
    this.reads = []
    this.readsBeforeCommit = []
    this.readRound = 0
    this.confirmedRound = 0
  }

  /** Leader: adapts the progress table to the configuration in force. */
  syncProgress(): void {
    const others = new Set(this.others)
    for (const id of this.progress.keys()) if (!others.has(id)) this.progress.delete(id)
    for (const id of others) {
      if (this.progress.has(id)) continue
      const { inflightMessagesMax: messagesMax, inflightBytesMax: bytesMax } = this.settings
      const progress = new Progress(this.log.lastIndex + 1, { messagesMax, bytesMax })
      // A new replica has an election timeout to respond before it counts as inactive.
      progress.recentActive = true
      this.progress.set(id, progress)
    }
  }
}
