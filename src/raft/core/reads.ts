/**
 * ReadIndex (thesis §6.4). A read takes the commit index at its arrival, and may be served at that index once
 * a quorum has answered a heartbeat sent after its arrival. Reads that arrive together share one round. A
 * follower asks the leader for the index and then reads its own database, so followers add read capacity, and
 * the leader pays one small message for a batch of reads.
 *
 * Every message wakes a process, so a round goes only to a minimal quorum: the voters that responded most recently.
 * The others get it at the next tick if it is still unconfirmed.
 */
import { assert } from '../../base/index.ts'
import { isVoter } from './config.ts'
import type { Progress } from './progress.ts'
import { quorumIndex } from './quorum.ts'
import type { CoreState, PendingRead } from './state.ts'
import type { Message, NodeId } from './types.ts'

/** Starts a read that originates on this node. The result appears in the output's `reads` or `readsAborted`. */
export function requestRead(state: CoreState, id: number): void {
  if (state.role === 'leader') {
    enqueue(state, state.id, id)
  } else if (state.leader !== undefined) {
    state.readsForwarded.set(id, 0)
    sendReadIndex(state, state.leader, id)
  } else {
    state.readsAborted.push(id)
  }
}

function sendReadIndex(state: CoreState, to: NodeId, id: number): void {
  state.send({ type: 'read-index', from: state.id, to, term: state.term, id })
}

function enqueue(state: CoreState, from: NodeId, id: number): void {
  if (!hasCommittedInTerm(state)) {
    // Hold the read until this leader commits an entry in its own term. Until then, its commit index may be behind what
    // earlier leaders committed (B43 in test/mutants).
    state.readsBeforeCommit.push({ from, id })
    return
  }
  const read = { from, id, index: state.log.commit, round: 0 }
  // A forwarded request counts as that follower's heartbeat response, because it proves that the follower was still in
  // this term after the read began. If the follower and this leader form a quorum, no heartbeat round is needed.
  if (from !== state.id && isQuorum(state, new Set([from]))) answer(state, read)
  else state.reads.push(read)
}

/** Whether these nodes and this one are a quorum. */
function isQuorum(state: CoreState, others: ReadonlySet<NodeId>): boolean {
  return quorumIndex(state.config, (id) => (id === state.id || others.has(id) ? 1 : 0)) >= 1
}

function hasCommittedInTerm(state: CoreState): boolean {
  return state.log.term(state.log.commit) === state.term
}

export function releaseReadsBeforeCommit(state: CoreState): void {
  if (state.readsBeforeCommit.length === 0 || !hasCommittedInTerm(state)) return
  const waiting = state.readsBeforeCommit
  state.readsBeforeCommit = []
  for (const { from, id } of waiting) enqueue(state, from, id)
}

/**
 * Leader: starts one heartbeat round for all reads that arrived since the previous round. Call this before collecting
 * the core's output.
 */
export function startReadRound(state: CoreState): void {
  if (state.reads.at(-1)?.round !== 0) return
  state.readRound++
  for (let i = state.reads.length - 1; i >= 0; i--) {
    const read = state.reads[i]
    if (read === undefined || read.round !== 0) break
    read.round = state.readRound
  }
  const asked = new Set<NodeId>()
  const voters = [...state.progress].filter(([id]) => isVoter(state.config, id))
  for (const [to, progress] of voters.sort(
    ([, a], [, b]) => b.ackedRound - a.ackedRound || b.match - a.match,
  )) {
    if (isQuorum(state, asked)) break
    asked.add(to)
    sendHeartbeat(state, to, progress)
  }
  state.readRoundIsSmall = asked.size < voters.length
  confirmReads(state)
}

/** Leader, on each tick: if the latest read round is still unconfirmed, extends it from a minimal quorum to all voters. */
export function widenReadRound(state: CoreState): void {
  const latest = state.reads.at(-1)
  if (!state.readRoundIsSmall || latest === undefined) return
  state.readRoundIsSmall = false
  for (const [to, progress] of state.progress) {
    const isMissing = isVoter(state.config, to) && progress.ackedRound < (latest.round || state.readRound)
    if (isMissing) sendHeartbeat(state, to, progress)
  }
}

export function broadcastHeartbeat(state: CoreState): void {
  state.readRoundIsSmall = false
  for (const [to, progress] of state.progress) {
    progress.stalled = progress.match === progress.matchAtHeartbeat
    progress.matchAtHeartbeat = progress.match
    sendHeartbeat(state, to, progress)
  }
}

function sendHeartbeat(state: CoreState, to: NodeId, progress: Progress): void {
  // Cap the commit index at the follower's match index, because its later entries may differ from the leader's.
  const { match } = progress
  const commit = Math.min(match, state.log.commit)
  progress.sentCommit = Math.max(progress.sentCommit, commit)
  state.send({ type: 'heartbeat', from: state.id, to, term: state.term, commit, round: state.readRound })
}

export function confirmReads(state: CoreState): void {
  const confirmed = quorumIndex(state.config, (id) =>
    id === state.id ? state.readRound : (state.progress.get(id)?.ackedRound ?? 0),
  )
  state.confirmedRound = confirmed
  let done = 0
  for (const read of state.reads) {
    if (read.round === 0 || read.round > confirmed) break
    done++
    answer(state, read)
  }
  if (done > 0) state.reads.splice(0, done)
}

function answer(state: CoreState, { from: to, id, index }: PendingRead): void {
  if (to === state.id) {
    state.readsConfirmed.push({ id, index })
    return
  }
  respond(state, to, { id, index, reject: false })
  // The follower must apply up to the read index, so send it the commit index now.
  const progress = state.progress.get(to)
  if (progress !== undefined) progress.commitDue = progress.sentCommit < state.log.commit
}

export function receiveReadIndex(state: CoreState, message: Extract<Message, { type: 'read-index' }>): void {
  if (state.role === 'leader') {
    enqueue(state, message.from, message.id)
    return
  }
  respond(state, message.from, { id: message.id, index: 0, reject: true })
}

function respond(
  state: CoreState,
  to: NodeId,
  response: { readonly id: number; readonly index: number; readonly reject: boolean },
): void {
  state.send({ type: 'read-index-response', from: state.id, to, term: state.term, ...response })
}

export function receiveReadIndexResponse(
  state: CoreState,
  message: Extract<Message, { type: 'read-index-response' }>,
): void {
  if (!state.readsForwarded.delete(message.id)) return
  if (message.reject) state.readsAborted.push(message.id)
  else {
    assert(message.index > 0, 'a confirmed read has an index')
    state.readsConfirmed.push({ id: message.id, index: message.index })
  }
}

/**
 * Follower, on each tick: resends overdue read-index requests, in case a request or response was lost. Duplicates are
 * harmless.
 */
export function retryForwardedReads(state: CoreState): void {
  for (const [id, waited] of state.readsForwarded) {
    const ticks = waited + 1
    state.readsForwarded.set(id, ticks)
    if (ticks % (2 * state.settings.heartbeatTicks) === 0 && state.leader !== undefined) {
      sendReadIndex(state, state.leader, id)
    }
  }
}
