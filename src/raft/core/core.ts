/**
 * Raft as a pure function of its inputs: no clock, timers, promises, I/O or randomness except the injected
 * generator. The same inputs produce the same outputs, byte for byte.
 *
 * Inputs are the methods below. After any of them, `hasReady()` says whether there is something to do, and
 * `ready()` returns it (see {@link Ready} for the duties of the caller).
 *
 * Sources: Ongaro & Ousterhout 2014; Ongaro's thesis 2014 (PreVote §9.6, ReadIndex §6.4, transfer §3.10); the
 * 2015 note on membership changes; etcd-io/raft for flow control.
 */
import { assert, assertNever, DebrosError } from '../../base/index.ts'
import { type ConfigChange, changeConfig, isVoter } from './config.ts'
import {
  campaign,
  campaignEarlyAfterRestart,
  checkQuorum,
  countOwnVote,
  dataArriving,
  leaderConnectionLost,
  preCampaign,
  receiveVoteRequest,
  receiveVoteResponse,
} from './election.ts'
import { entryBytes } from './log.ts'
import { RESENT_BYTES_MAX } from './progress.ts'
import {
  broadcastHeartbeat,
  confirmReads,
  receiveReadIndex,
  receiveReadIndexResponse,
  requestRead,
  retryForwardedReads,
  startReadRound,
  widenReadRound,
} from './reads.ts'
import {
  appendEntries,
  beginSnapshot,
  continuedAfter,
  isCommitToBeTold,
  maybeCommit,
  maybeFinishTransfer,
  neededAfter,
  peerUnreachable,
  probeInflight,
  receiveAppend,
  receiveAppendResponse,
  receiveSnapshot,
  replicate,
  sendAppend,
  sendSpilled,
  snapshotEnded,
  snapshotsInUse,
  tellCommit,
} from './replication.ts'
import { StaleCopyError } from './stale-copy.ts'
import { type CoreInit, CoreState } from './state.ts'
import type { ClusterConfig, Entry, Member, Message, NodeId, Ready, Role, SnapshotMeta } from './types.ts'

/**
 * The log position assigned to a proposal. The proposal is committed only if the entry applied at this index has this
 * term.
 */
interface Proposed {
  readonly index: number
  readonly term: number
}

export interface CoreStatus {
  readonly id: NodeId
  readonly role: Role
  readonly term: number
  readonly vote: NodeId | undefined
  readonly leader: NodeId | undefined
  readonly firstIndex: number
  readonly lastIndex: number
  readonly lastTerm: number
  readonly stable: number
  readonly commit: number
  readonly applied: number
  readonly snapshot: SnapshotMeta | undefined
  readonly logBytes: number
  readonly config: ClusterConfig
  readonly configIndex: number
  readonly transferTarget: NodeId | undefined
  /** The replication progress of each follower. Populated only on the leader. */
  readonly progress: ReadonlyMap<
    NodeId,
    {
      readonly match: number
      readonly state: string
      /** Whether the follower has been heard from since the last check-quorum. */
      readonly active: boolean
      /** Whether the follower has been heard from within the last one to two election timeouts. */
      readonly heardLately: boolean
    }
  >
}

export class RaftCore {
  readonly #state: CoreState

  constructor(init: CoreInit) {
    this.#state = new CoreState(init)
  }

  /** Advances the logical clock by one tick. */
  tick(): void {
    const state = this.#state
    state.electionElapsed++
    if (state.earlyPreVote !== undefined) state.earlyPreVote.ticks++
    if (state.role !== 'leader') {
      retryForwardedReads(state)
      if (state.electionElapsed >= state.randomizedElectionTicks) preCampaign(state)
      return
    }
    if (state.electionElapsed >= state.settings.electionTicks) {
      state.electionElapsed = 0
      // Abort any leadership transfer that has not completed within an election timeout.
      state.transferTarget = undefined
      checkQuorum(state)
      // The cast undoes type narrowing: `checkQuorum` may just have changed the role.
      if ((state.role as Role) !== 'leader') return
    }
    state.commitNoticeElapsed++
    if (state.commitNoticeElapsed >= state.settings.commitNoticeTicks) {
      state.commitNoticeElapsed = 0
      tellCommit(state)
    }
    state.heartbeatElapsed++
    if (state.heartbeatElapsed >= state.settings.heartbeatTicks) {
      state.heartbeatElapsed = 0
      broadcastHeartbeat(state)
    } else {
      widenReadRound(state)
    }
  }

  /** Handles a message for this node. Pass a `snapshot` message only after the snapshot has been stored locally. */
  step(message: Message): void {
    assert(message.to === this.#state.id, 'the message is for this node')
    if (!this.#settleTerm(message)) return
    const state = this.#state
    switch (message.type) {
      case 'pre-vote':
      case 'vote':
        receiveVoteRequest(state, message)
        return
      case 'pre-vote-response':
      case 'vote-response':
        receiveVoteResponse(state, message)
        return
      case 'append':
        this.#hearLeader(message.from)
        receiveAppend(state, message)
        return
      case 'heartbeat':
        this.#hearLeader(message.from)
        this.#receiveHeartbeat(message)
        return
      case 'snapshot':
        this.#hearLeader(message.from)
        receiveSnapshot(state, message)
        return
      case 'append-response':
        if (state.role === 'leader') receiveAppendResponse(state, message)
        return
      case 'heartbeat-response':
        if (state.role === 'leader') this.#receiveHeartbeatResponse(message)
        return
      case 'timeout-now':
        // Only obey the current leader. A node that is already campaigning ignores this.
        if (state.role === 'follower' && state.leader === message.from) campaign(state, true)
        return
      case 'read-index':
        receiveReadIndex(state, message)
        return
      case 'read-index-response':
        receiveReadIndexResponse(state, message)
        return
      default:
        assertNever(message)
    }
  }

  /**
   * Compares terms (Raft §5.1) and returns whether to process the message. A later term makes this node a follower,
   * except that vote requests are ignored while it hears from a leader (leader stickiness).
   */
  #settleTerm(message: Message): boolean {
    const state = this.#state
    const isRequest = message.type === 'pre-vote' || message.type === 'vote'
    if (message.term > state.term) {
      // A vote request from our leader means that it has stepped down. Bulk data from the leader normally postpones our
      // election timeout, so turn that off.
      if (isRequest && message.from === state.leader) state.excusedTicks = Number.POSITIVE_INFINITY
      if (message.type === 'pre-vote' && state.hearsLeader)
        state.earlyPreVote = { request: message, ticks: 0 }
      if (isRequest && !message.transfer && state.hearsLeader) return false
      if (message.type === 'pre-vote') return true
      // Do not adopt the term of a granted pre-vote: it is only the proposed term, which nobody has entered yet.
      if (message.type === 'pre-vote-response' && message.granted) return true
      const fromLeader =
        message.type === 'append' || message.type === 'heartbeat' || message.type === 'snapshot'
      state.becomeFollower(message.term, fromLeader ? message.from : undefined)
      return true
    }
    if (message.term < state.term) {
      this.#answerStale(message)
      return false
    }
    return true
  }

  /**
   * Replies to a message from an earlier term, so that the stale leader or candidate learns the current term (B7 in
   * test/mutants).
   */
  #answerStale(message: Message): void {
    const state = this.#state
    const header = { from: state.id, to: message.from, term: state.term }
    switch (message.type) {
      case 'append':
      case 'heartbeat':
      case 'snapshot':
        state.send({
          ...header,
          type: 'append-response',
          index: 0,
          reject: true,
          hintIndex: 0,
          hintTerm: 0,
        })
        return
      case 'pre-vote':
        state.send({ ...header, type: 'pre-vote-response', granted: false })
        return
      case 'vote':
        state.send({ ...header, type: 'vote-response', granted: false })
        return
      default:
        return
    }
  }

  #hearLeader(from: NodeId): void {
    const state = this.#state
    assert(state.role !== 'leader', `two leaders in term ${state.term}: ${state.id} and ${from}`)
    if (state.role !== 'follower') state.becomeFollower(state.term, from)
    else state.setLeader(from)
    state.electionElapsed = 0
    state.excusedTicks = 0
  }

  #receiveHeartbeat(message: Extract<Message, { type: 'heartbeat' }>): void {
    const state = this.#state
    // A heartbeat's commit index never exceeds what this node has acknowledged to that leader.
    if (message.commit > state.log.lastIndex) {
      throw new StaleCopyError(
        'RAFT_LOG_DAMAGED',
        `this node has acknowledged log entry ${message.commit}, but its log ends at ${state.log.lastIndex}: its data ` +
          'directory is an older copy, or its disk has lost writes',
      )
    }
    state.log.commitTo(message.commit)
    const { from: to, round } = message
    state.send({ type: 'heartbeat-response', from: state.id, to, term: state.term, round })
  }

  #receiveHeartbeatResponse(message: Extract<Message, { type: 'heartbeat-response' }>): void {
    const state = this.#state
    const progress = state.progress.get(message.from)
    if (progress === undefined) return
    progress.recentActive = true
    progress.responded = true
    if (message.round > progress.ackedRound) {
      progress.ackedRound = message.round
      confirmReads(state)
    }
    // A large unanswered probe is not necessarily lost, because the heartbeat may have overtaken it. Rather than resend
    // it, ask for the follower's position with an empty append.
    if (progress.probeBytes > RESENT_BYTES_MAX) probeInflight(state, message.from, progress)
    else if (progress.state === 'probe') {
      progress.probeSent = false
      if (progress.match < state.log.lastIndex) sendAppend(state, message.from, progress)
    } else if (progress.state === 'replicate' && progress.stalled && progress.match < state.log.lastIndex) {
      progress.stalled = false
      probeInflight(state, message.from, progress)
    }
  }

  /** Call this after a restart; see {@link campaignEarlyAfterRestart}. */
  restarted(): void {
    campaignEarlyAfterRestart(this.#state)
  }

  /** Call this while bulk data from `id` is arriving, which counts as a sign of life; see {@link dataArriving}. */
  dataArriving(id: NodeId): void {
    dataArriving(this.#state, id)
  }

  /** Call this when `id` has closed its connection; see {@link leaderConnectionLost}. */
  connectionLost(id: NodeId): void {
    peerUnreachable(this.#state, id)
    leaderConnectionLost(this.#state, id)
  }

  /**
   * Appends a command to the log. Throws, with nothing changed, `RAFT_NOT_LEADER`, `RAFT_TRANSFERRING` or
   * `RAFT_BUSY` (too much is uncommitted already).
   */
  propose(data: Uint8Array): Proposed {
    const state = this.#state
    this.#checkProposable()
    const content = { kind: 'command', data, config: undefined } as const
    const bytes = entryBytes({ index: 0, term: 0, ...content })
    if (state.uncommittedBytes > 0 && state.uncommittedBytes + bytes > state.settings.uncommittedBytesMax) {
      throw new DebrosError('RAFT_BUSY', 'too many writes are waiting to be committed; try again shortly', {
        retryable: true,
      })
    }
    appendEntries(state, [content])
    return { index: state.log.lastIndex, term: state.term }
  }

  /**
   * Proposes a membership change. Throws like {@link propose}, or `RAFT_CONFIG_REJECTED` if another change is in
   * progress or this one is invalid. A leader accepts no change until it has committed an entry in its own term
   * (Ongaro's 2015 note; B36 in test/mutants).
   */
  proposeConfigChange(changes: readonly ConfigChange[]): Proposed {
    const state = this.#state
    const { log } = state
    this.#checkProposable()
    const newInTerm = log.term(log.commit) !== state.term
    if (newInTerm || log.configs.currentIndex > log.commit) {
      throw new DebrosError(
        'RAFT_CONFIG_REJECTED',
        `${newInTerm ? 'this leader has not committed anything yet' : 'another membership change is under way'}; try again`,
        { retryable: true },
      )
    }
    const result = changeConfig(state.config, changes)
    if (!result.ok) throw new DebrosError('RAFT_CONFIG_REJECTED', result.reason)
    appendEntries(state, [{ kind: 'config', data: new Uint8Array(0), config: result.config }])
    return { index: log.configs.currentIndex, term: state.term }
  }

  #checkProposable(): void {
    const state = this.#state
    if (state.role !== 'leader') {
      throw new DebrosError('RAFT_NOT_LEADER', 'this node is not the leader', { retryable: true })
    }
    if (state.transferTarget !== undefined) {
      throw new DebrosError('RAFT_TRANSFERRING', 'leadership is being handed over; try again', {
        retryable: true,
      })
    }
  }

  /**
   * Requests a read index; the result comes in `reads` or `readsAborted` under the same id. Ids must
   * not repeat, not even after a restart: a late response to an earlier read would confirm the new one.
   */
  readIndex(id: number): void {
    requestRead(this.#state, id)
  }

  /**
   * Leader: starts a heartbeat round and returns its number. Once a quorum acknowledges this or a later round, this
   * node is known to have been the leader at the time of this call.
   */
  beginRound(): number {
    this.#state.readRound++
    confirmReads(this.#state) // a single voter needs no response
    return this.#state.readRound
  }

  /** Leader: the latest round that a quorum has acknowledged. */
  get confirmedRound(): number {
    return this.#state.confirmedRound
  }

  get transferTarget(): NodeId | undefined {
    return this.#state.transferTarget
  }

  /** Leader: starts a heartbeat round, sends it to all followers immediately, and returns its number. */
  pollFollowers(): number {
    const round = this.beginRound()
    broadcastHeartbeat(this.#state)
    return round
  }

  /**
   * Leader: the other voters, each with its last acknowledged heartbeat round. Sorted by match index, then by round,
   * both descending.
   */
  get successors(): { readonly id: NodeId; readonly round: number }[] {
    const { progress, config } = this.#state
    return [...progress]
      .filter(([id]) => config.voters.includes(id))
      .sort(([, a], [, b]) => b.match - a.match || b.ackedRound - a.ackedRound)
      .map(([id, { ackedRound }]) => ({ id, round: ackedRound }))
  }

  /**
   * Leader: starts a leadership transfer (thesis §3.10). Proposals are rejected until `target` has taken over or an
   * election timeout has passed. Returns false if `target` is not eligible.
   */
  transferLeadership(target: NodeId): boolean {
    const state = this.#state
    const progress = state.progress.get(target) // undefined unless this node is the leader
    if (progress === undefined || !isVoter(state.config, target)) return false
    state.transferTarget = target
    state.electionElapsed = 0
    maybeFinishTransfer(state, target, progress)
    return true
  }

  /** Steps down as leader or abandons a campaign. The election timeouts decide who campaigns next. */
  standDown(): void {
    const state = this.#state
    if (state.role !== 'follower') state.becomeFollower(state.term, undefined)
  }

  /** Call this when the write `seq` and all before it are on disk. */
  persisted(seq: number): void {
    const state = this.#state
    assert(seq > state.persistedSeq && seq <= state.writeSeq, 'writes complete in order')
    state.persistedSeq = seq
    state.log.persisted(seq)
    countOwnVote(state)
    maybeCommit(state)
  }

  /** Call this when the state machine has applied everything up to `index`. */
  applied(index: number): void {
    this.#state.log.appliedTo(index)
  }

  /** Metadata for a snapshot taken at the applied `index`. */
  snapshotMeta(index: number): SnapshotMeta {
    return this.#state.log.metaAt(index)
  }

  /** Call this when a snapshot is durable here. Drops entries up to `through` from the log. */
  compact(snapshot: SnapshotMeta, through: number): void {
    this.#state.log.compact(snapshot, through)
  }

  /**
   * Call this when a queued snapshot transfer starts. Returns the message for the snapshot to send now, or undefined if
   * none is needed.
   */
  beginSnapshot(to: NodeId): Extract<Message, { type: 'snapshot' }> | undefined {
    return beginSnapshot(this.#state, to)
  }

  /**
   * Call this when a snapshot transfer has ended, successfully or not. The core may then request another. `interrupted`
   * means that the follower has a partial copy, so resending the same snapshot would resume the transfer.
   */
  snapshotEnded(to: NodeId, interrupted: boolean): void {
    snapshotEnded(this.#state, to, interrupted)
  }

  /** Leader: snapshots that are being sent to followers, or may be sent again. */
  get snapshotsInUse(): SnapshotMeta[] {
    return snapshotsInUse(this.#state)
  }

  /**
   * Leader: the index after which followers still need entries. Ignores followers that have been silent for more than
   * `silentPeriodsMax` full election timeouts. Infinity if that leaves no followers.
   */
  neededAfter(silentPeriodsMax: number): number {
    return neededAfter(this.#state, silentPeriodsMax)
  }

  /**
   * The index after which followers still need entries. Unlike {@link neededAfter}, it ignores followers whose next
   * entries have already been discarded.
   */
  continuedAfter(silentPeriodsMax: number): number {
    return continuedAfter(this.#state, silentPeriodsMax)
  }

  /**
   * Leader: whether any follower is receiving a snapshot or lacks the entry at `index`. Ignores long-silent followers,
   * as {@link neededAfter} does.
   */
  hasFollowerBefore(index: number, silentPeriodsMax: number): boolean {
    return [...this.#state.progress.values()]
      .filter((one) => one.heardLately || (one.responded && one.silentPeriods <= silentPeriodsMax))
      .some((one) => one.state === 'snapshot' || one.match < index)
  }

  /**
   * Returns entries after `index` that are about to be compacted, for the on-disk catch-up log. The caller must keep
   * them available until it calls {@link dropSpilled}.
   */
  spill(index: number, entriesMax: number, bytesMax: number): readonly Entry[] {
    const { log } = this.#state
    const term = log.term(index)
    assert(term !== undefined && index + entriesMax <= log.commit, 'only committed entries are spilled')
    const entries = log.slice(index + 1, bytesMax).slice(0, entriesMax)
    log.spilled.extend({ index, term }, entries)
    return entries
  }

  dropSpilled(through: number): void {
    this.#state.log.spilled.dropThrough(through)
  }

  /**
   * Leader only. Lists the followers waiting for entries spilled to disk, with each follower's next index. See {@link
   * sendSpilled}.
   */
  get spilledWanted(): { readonly to: NodeId; readonly index: number }[] {
    const wanted: { to: NodeId; index: number }[] = []
    for (const [to, one] of this.#state.progress) if (one.awaitsSpilled) wanted.push({ to, index: one.next })
    return wanted
  }

  /**
   * Sends spilled entries to a follower. Pass a run that includes the entry requested in {@link spilledWanted}, or an
   * empty list if that entry was dropped.
   */
  sendSpilled(to: NodeId, entries: readonly Entry[]): void {
    sendSpilled(this.#state, to, entries)
  }

  hasReady(): boolean {
    const state = this.#state
    return (
      state.hardStateChanged ||
      state.messages.length > 0 ||
      state.messagesAfterPersist.length > 0 ||
      state.readsConfirmed.length > 0 ||
      state.readsAborted.length > 0 ||
      state.log.hasUnwritten() ||
      state.log.hasCommitted() ||
      (state.role === 'leader' && this.#hasToSend())
    )
  }

  #hasToSend(): boolean {
    const state = this.#state
    if (state.reads.at(-1)?.round === 0) return true
    for (const progress of state.progress.values()) {
      if (progress.paused) continue
      if (progress.next <= state.log.lastIndex) return true
      if (isCommitToBeTold(state, progress)) return true
    }
    return false
  }

  /** Returns everything that has become due since the last call. */
  ready(): Ready {
    const state = this.#state
    if (state.role === 'leader') {
      startReadRound(state)
      replicate(state)
    }
    const mustWrite = state.hardStateChanged || state.log.hasUnwritten()
    const hardState = state.hardStateChanged ? { term: state.term, vote: state.vote } : undefined
    let seq = 0
    let write: { snapshot: SnapshotMeta | undefined; entries: Ready['entries'] } = {
      snapshot: undefined,
      entries: [],
    }
    if (mustWrite) {
      seq = ++state.writeSeq
      if (state.hardStateChanged) state.hardStateSeq = seq
      state.hardStateChanged = false
      write = state.log.takeUnwritten(seq)
    }
    const ready: Ready = {
      seq,
      hardState,
      snapshot: write.snapshot,
      entries: write.entries,
      messages: state.messages,
      messagesAfterPersist: state.messagesAfterPersist,
      committed: state.log.takeCommitted(),
      reads: state.readsConfirmed,
      readsAborted: state.readsAborted,
    }
    state.messages = []
    state.messagesAfterPersist = []
    state.readsConfirmed = []
    state.readsAborted = []
    return ready
  }

  get role(): Role {
    return this.#state.role
  }

  get commitIndex(): number {
    return this.#state.log.commit
  }

  get appliedIndex(): number {
    return this.#state.log.applied
  }

  /** Whether the configuration in force is committed. */
  get configCommitted(): boolean {
    return this.#state.log.configs.currentIndex <= this.#state.log.commit
  }

  get previousConfig(): ClusterConfig | undefined {
    return this.#state.log.configs.previous
  }

  /** All nodes whose messages are accepted; see {@link ConfigHistory.membersSince}. */
  get knownMembers(): Member[] {
    return this.#state.log.configs.membersSince(this.#state.log.commit)
  }

  /** The term of the entry at `index`; undefined if it is not in the log. */
  termAt(index: number): number | undefined {
    return this.#state.log.term(index)
  }

  /** All entries after `index`, committed or not. */
  entriesAfter(index: number): readonly Entry[] {
    return this.#state.log.slice(index + 1, Number.POSITIVE_INFINITY)
  }

  replaceEntry(entry: Entry): void {
    this.#state.log.replace(entry)
  }

  /** Bytes of the entries in memory. */
  get logBytes(): number {
    return this.#state.log.bytes
  }

  /**
   * Returns the last index to discard when compacting for a snapshot at `index`. Of the entries that the snapshot
   * covers, at most `entries` entries and `bytes` bytes remain in the log.
   */
  trailingStart(index: number, entries: number, bytes: number): number {
    return this.#state.log.trailingStart(index, entries, bytes)
  }

  /** Bytes of the entries after `from`, up to `to`. */
  bytesBetween(from: number, to: number): number {
    return this.#state.log.bytesBetween(from, to)
  }

  get term(): number {
    return this.#state.term
  }

  get leader(): NodeId | undefined {
    return this.#state.leader
  }

  get config(): ClusterConfig {
    return this.#state.config
  }

  status(): CoreStatus {
    const state = this.#state
    const { log } = state
    return {
      id: state.id,
      role: state.role,
      term: state.term,
      vote: state.vote,
      leader: state.leader,
      firstIndex: log.firstIndex,
      lastIndex: log.lastIndex,
      lastTerm: log.lastTerm,
      stable: log.stable,
      commit: log.commit,
      applied: log.applied,
      snapshot: log.snapshot,
      logBytes: log.bytes,
      config: state.config,
      configIndex: log.configs.currentIndex,
      transferTarget: state.transferTarget,
      progress: new Map(
        [...state.progress].map(([id, p]) => [
          id,
          { match: p.match, state: p.state, active: p.recentActive, heardLately: p.heardLately },
        ]),
      ),
    }
  }
}
