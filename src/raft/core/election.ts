/**
 * Elections. PreVote (thesis §9.6) comes before every campaign, so that a node that cannot win does not
 * change anybody's term. Votes are on disk before they are sent. With check-quorum, a leader without
 * followers steps down.
 */
import { isVoter } from './config.ts'
import { quorumIndex, voteResult } from './quorum.ts'
import { appendEntries, maybeCommit } from './replication.ts'
import type { CoreState } from './state.ts'
import type { Message, NodeId } from './types.ts'

/** How many early campaigns a follower makes after the leader's connection closes. */
const HINTED_CAMPAIGNS = 8
/**
 * After a leader crash, an unsuccessful pre-vote is retried on the very next tick, up to this many times. Pre-votes are
 * cheap, and the other voters may simply not have noticed the crash yet.
 */
const QUICK_PRE_VOTES = 2
/**
 * After a leader crash, a candidate that won the pre-vote multiplies its retry delay by this factor. It will almost
 * certainly win, but voters must first fsync their votes. On busy machines, a shorter delay would keep restarting the
 * election just before the votes arrive.
 */
const VOTE_PATIENCE = 5

/**
 * Incoming bulk data from the leader postpones an election by at most this many election timeouts. The cap is needed
 * because a deposed leader may still be sending data.
 */
const EXCUSED_TIMEOUTS = 10

type VoteRequest = Extract<Message, { type: 'pre-vote' | 'vote' }>
type VoteResponse = Extract<Message, { type: 'pre-vote-response' | 'vote-response' }>

/** Starts a pre-vote. */
export function preCampaign(state: CoreState): void {
  if (!state.canCampaign) {
    // This node cannot campaign. Still clear the leader, which aborts the reads forwarded to it.
    state.setLeader(undefined)
    return
  }
  state.becomePreCandidate()
  state.electionElapsed = 0
  state.drawElectionTimeout()
  if (state.hintedCampaigns > HINTED_CAMPAIGNS - QUICK_PRE_VOTES) {
    state.hintedCampaigns--
    campaignWithin(state, 1)
  } else {
    campaignAgainSoonIfHinted(state)
  }
  requestVotes(state, 'pre-vote', state.term + 1, false)
  countVote(state, state.id, true)
}

/** Enters a new term and requests votes. Our own vote counts only once it is on disk; see {@link countOwnVote}. */
export function campaign(state: CoreState, transfer: boolean): void {
  if (!state.canCampaign) return
  state.becomeCandidate()
  campaignAgainSoonIfHinted(state)
  requestVotes(state, 'vote', state.term, transfer)
}

function requestVotes(state: CoreState, type: 'pre-vote' | 'vote', term: number, transfer: boolean): void {
  for (const to of state.others.filter((id) => isVoter(state.config, id))) {
    const { lastIndex, lastTerm } = state.log
    const request: Message = { type, from: state.id, to, term, lastIndex, lastTerm, transfer }
    // send() holds the request until the term is on disk: a node must not request votes in a term that it could forget
    // in a crash.
    state.send(request)
  }
}

/** Counts a candidate's vote for itself once that vote is on disk. Called whenever a write completes. */
export function countOwnVote(state: CoreState): void {
  if (state.role === 'candidate' && state.hardStatePersisted && !state.votes.has(state.id)) {
    countVote(state, state.id, true)
  }
}

export function receiveVoteRequest(state: CoreState, message: VoteRequest): void {
  const { log } = state
  const mayVote =
    state.vote === message.from ||
    (state.vote === undefined && state.leader === undefined) ||
    (message.type === 'pre-vote' && message.term > state.term)
  const granted = mayVote && log.isUpToDate(message.lastIndex, message.lastTerm)
  if (message.type === 'pre-vote') {
    // A granted pre-vote echoes the requested term. A rejection carries our term, so that a stale candidate learns it
    // (B6 in test/mutants).
    const term = granted ? message.term : state.term
    state.send({ type: 'pre-vote-response', from: state.id, to: message.from, term, granted })
    if (state.role === 'follower' && state.hintedCampaigns > 0) reactToPreVote(state, { granted })
    return
  }
  if (granted) {
    state.electionElapsed = 0
    state.setHardState(state.term, message.from)
  }
  state.sendAfterPersist({
    type: 'vote-response',
    from: state.id,
    to: message.from,
    term: state.term,
    granted,
  })
}

export function receiveVoteResponse(state: CoreState, message: VoteResponse): void {
  const expected = message.type === 'pre-vote-response' ? 'pre-candidate' : 'candidate'
  if (state.role !== expected) return
  if (message.type === 'pre-vote-response' && message.granted && message.term !== state.term + 1) return
  countVote(state, message.from, message.granted)
}

function countVote(state: CoreState, from: NodeId, granted: boolean): void {
  if (!state.votes.has(from)) state.votes.set(from, granted)
  switch (voteResult(state.config, state.votes)) {
    case 'won':
      if (state.role === 'pre-candidate') campaign(state, false)
      else lead(state)
      return
    case 'lost':
      state.becomeFollower(state.term, undefined)
      return
    case 'pending':
      return
  }
}

function lead(state: CoreState): void {
  state.becomeLeader()
  // Append a no-op, because entries of older terms can only commit together with one of the current term (Raft §5.4.2).
  appendEntries(state, [{ kind: 'noop', data: new Uint8Array(0), config: undefined }])
  maybeCommit(state)
}

/** Leader, once per election timeout: steps down unless it has heard from a quorum since the previous check. */
export function checkQuorum(state: CoreState): void {
  const active = (id: NodeId): number =>
    id === state.id || state.progress.get(id)?.recentActive === true ? 1 : 0
  if (quorumIndex(state.config, active) < 1) {
    state.becomeFollower(state.term, undefined)
    return
  }
  for (const progress of state.progress.values()) progress.beginPeriod()
}

/**
 * Treats `id` as alive while its bulk data is arriving, since heartbeats or responses may be queued behind the data. If
 * the leader's heartbeat is overdue, a follower sends a heartbeat response anyway, so that the leader still counts it
 * as active. That response carries round 0, so it cannot confirm any read.
 */
export function dataArriving(state: CoreState, id: NodeId): void {
  const progress = state.progress.get(id)
  if (progress !== undefined) progress.recentActive = true
  const { electionTicks, heartbeatTicks } = state.settings
  if (state.leader !== id || state.role !== 'follower' || state.electionElapsed <= heartbeatTicks) return
  state.excusedTicks += state.electionElapsed
  if (state.excusedTicks > EXCUSED_TIMEOUTS * electionTicks) return
  state.electionElapsed = 0
  state.send({ type: 'heartbeat-response', from: state.id, to: id, term: state.term, round: 0 })
}

/**
 * Handles `id` closing its connection, which probably means that its process died. If it was the leader, followers
 * campaign without waiting for the election timeout. To avoid split votes, they take turns in id order: the voter after
 * the leader starts immediately, and each later one only if there is still no leader. PreVote makes a false alarm
 * harmless.
 */
export function leaderConnectionLost(state: CoreState, id: NodeId): void {
  if (state.role !== 'follower' || state.leader !== id) return
  state.setLeader(undefined)
  state.hintedCampaigns = HINTED_CAMPAIGNS
  const early = takeEarlyPreVote(state)
  const turn = turnAfter(state, id)
  if (early !== undefined) receiveVoteRequest(state, early)
  else if (turn === 0) preCampaign(state)
  else campaignWithin(state, turn * state.settings.crashHintTicks + earlyPause(state))
}

/**
 * Removes and returns the pre-vote request that we recently ignored because the leader still seemed alive. Its sender
 * may simply have noticed the leader's crash before we did. Answering it late is safe, because the network could
 * equally have delayed it.
 */
function takeEarlyPreVote(state: CoreState): VoteRequest | undefined {
  const early = state.earlyPreVote
  state.earlyPreVote = undefined
  const isCurrent = early !== undefined && early.ticks <= state.settings.crashHintTicks
  return isCurrent && early.request.term > state.term ? early.request : undefined
}

/** Counts the other voters between the node `id` and this node, with all voters arranged in a ring by id. */
function turnAfter(state: CoreState, id: NodeId): number {
  const voters = state.others.filter((other) => other !== id && isVoter(state.config, other))
  const isBetween = (other: NodeId): boolean =>
    state.id > id ? other > id && other < state.id : other > id || other < state.id
  return voters.filter(isBetween).length
}

/**
 * Reacts to another voter's pre-vote after a crash. If we rejected it because its log is behind, campaign now.
 * Otherwise, give that voter time to win.
 */
function reactToPreVote(state: CoreState, { granted }: { readonly granted: boolean }): void {
  if (!granted) {
    preCampaign(state)
    return
  }
  const ticks = state.settings.crashHintTicks + earlyPause(state)
  state.electionElapsed = Math.min(state.electionElapsed, state.randomizedElectionTicks - ticks)
}

/**
 * Schedules an early campaign on a restarted follower. A live leader will send a heartbeat soon. But after a full
 * cluster restart there is no leader, and waiting for the election timeout would waste time. PreVote makes the early
 * attempt safe.
 */
export function campaignEarlyAfterRestart(state: CoreState): void {
  if (state.role !== 'follower' || state.leader !== undefined) return
  state.hintedCampaigns = HINTED_CAMPAIGNS - QUICK_PRE_VOTES
  campaignWithin(state, state.settings.crashHintTicks + earlyPause(state))
}

/**
 * Schedules a quick retry of an early campaign, instead of waiting a full election timeout. The attempt may fail only
 * because other nodes have not noticed the leader's crash yet, or because of a split vote.
 */
function campaignAgainSoonIfHinted(state: CoreState): void {
  if (state.hintedCampaigns === 0) return
  state.hintedCampaigns--
  const patience = state.role === 'candidate' ? VOTE_PATIENCE : 1
  campaignWithin(state, patience * state.settings.crashHintTicks + earlyPause(state))
}

function earlyPause(state: CoreState): number {
  return state.prng.between(0, state.settings.crashHintTicks + 1)
}

function campaignWithin(state: CoreState, ticks: number): void {
  state.electionElapsed = Math.max(state.electionElapsed, state.randomizedElectionTicks - ticks)
}
