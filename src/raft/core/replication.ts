/** Log replication (Raft §5.3): sending and counting on the leader, accepting on the follower. */
import { assert } from '../../base/index.ts'
import { isJoint, isVoter, leaveJoint } from './config.ts'
import { entryBytes } from './log.ts'
import type { Progress } from './progress.ts'
import { quorumIndex } from './quorum.ts'
import { confirmReads, releaseReadsBeforeCommit } from './reads.ts'
import type { CoreState } from './state.ts'
import type { Entry, LogPosition, Message, NodeId, SnapshotMeta } from './types.ts'

type Append = Extract<Message, { type: 'append' }>
type AppendResponse = Extract<Message, { type: 'append-response' }>
type SnapshotMessage = Extract<Message, { type: 'snapshot' }>

/** Leader: appends entries of the current term to its own log. Sending waits for {@link replicate}. */
export function appendEntries(
  state: CoreState,
  contents: readonly Pick<Entry, 'kind' | 'data' | 'config'>[],
): void {
  assert(state.role === 'leader', 'only a leader appends')
  let index = state.log.lastIndex
  let changesConfig = false
  const entries = contents.map(({ kind, data, config }): Entry => {
    index++
    changesConfig ||= kind === 'config'
    return { index, term: state.term, kind, data, config }
  })
  for (const entry of entries) state.uncommittedBytes += entryBytes(entry)
  state.log.append(entries)
  if (!changesConfig) return
  state.syncProgress()
  // Recheck pending reads: the new configuration may have a smaller quorum, so they may already have enough
  // acknowledgements.
  confirmReads(state)
}

/**
 * Leader: sends each follower its missing entries, as far as flow control allows. Call this before collecting the
 * core's output.
 */
export function replicate(state: CoreState): void {
  for (const [to, progress] of state.progress) {
    while (!progress.paused && progress.next <= state.log.lastIndex) sendAppend(state, to, progress)
    if (!progress.paused && isCommitToBeTold(state, progress)) sendAppend(state, to, progress)
  }
}

/**
 * Whether a follower needs a separate message for the commit index. Normally it is piggybacked on appends, since
 * separate messages would double a busy cluster's message count. It is sent alone only after a pause in appends, or if
 * a read is waiting for it.
 */
export function isCommitToBeTold(state: CoreState, progress: Progress): boolean {
  const isNews = progress.state === 'replicate' && progress.sentCommit < state.log.commit
  return isNews && (progress.commitDue || state.settings.commitNoticeTicks === 0)
}

/** Leader: sends the commit index to all followers that do not know it yet. */
export function tellCommit(state: CoreState): void {
  for (const progress of state.progress.values()) progress.commitDue = progress.sentCommit < state.log.commit
}

/** Sends the next entries (possibly none), or a snapshot if they are neither in memory nor on disk. */
export function sendAppend(state: CoreState, to: NodeId, progress: Progress): void {
  const { log } = state
  const prevIndex = progress.next - 1
  const prevTerm = prevIndex >= log.firstIndex - 1 ? log.term(prevIndex) : undefined
  if (prevTerm === undefined) {
    if (log.spilled.has(progress.next)) progress.awaitsSpilled = true
    else sendSnapshot(state, to, progress)
    return
  }
  const entries =
    progress.next <= log.lastIndex ? log.slice(progress.next, state.settings.appendBytesMax) : []
  sendEntries(state, to, progress, { index: prevIndex, term: prevTerm }, entries)
}

/**
 * Leader: sends follower `to` the contiguous entries that were read for it from the catch-up log. Skips them if the
 * follower has come to need different entries during the read.
 */
export function sendSpilled(state: CoreState, to: NodeId, read: readonly Entry[]): void {
  const progress = state.progress.get(to)
  if (progress?.awaitsSpilled !== true) return
  progress.awaitsSpilled = false
  const index = progress.next - 1
  const term = state.log.spilled.term(index)
  const entries = read.filter((entry) => entry.index > index)
  if (term === undefined || entries[0]?.index !== progress.next) return
  sendEntries(state, to, progress, { index, term }, entries)
}

function sendEntries(
  state: CoreState,
  to: NodeId,
  progress: Progress,
  { index: prevIndex, term: prevTerm }: LogPosition,
  entries: readonly Entry[],
): void {
  const { log } = state
  state.send({
    type: 'append',
    from: state.id,
    to,
    term: state.term,
    prevIndex,
    prevTerm,
    commit: log.commit,
    entries,
  })
  progress.sentCommit = log.commit
  progress.commitDue = false
  const last = entries.at(-1)
  if (last !== undefined) {
    progress.sent(
      last.index,
      entries.reduce((sum, entry) => sum + entryBytes(entry), 0),
    )
  } else if (progress.state === 'probe') {
    progress.probeSent = true
  }
}

/**
 * Asks a follower for its position with an empty append, rather than resending everything (B22 in test/mutants). Used
 * when a heartbeat interval passes without progress, which suggests that messages in flight were lost.
 */
export function probeInflight(state: CoreState, to: NodeId, progress: Progress): void {
  const { log } = state
  const prevIndex = progress.next - 1
  const prevTerm = log.termWithSpilled(prevIndex)
  if (prevTerm === undefined) {
    // The entries sent to this follower have since been compacted.
    progress.becomeProbe()
    sendAppend(state, to, progress)
    return
  }
  const { id: from, term } = state
  state.send({ type: 'append', from, to, term, prevIndex, prevTerm, commit: log.commit, entries: [] })
}

function sendSnapshot(state: CoreState, to: NodeId, progress: Progress): void {
  // Send no snapshot to an unresponsive node. Its next heartbeat response triggers another attempt.
  if (!progress.recentActive) {
    progress.becomeProbe()
    progress.probeSent = true
    return
  }
  const snapshot = snapshotFor(state, progress)
  progress.becomeSnapshot(snapshot)
  state.send({ type: 'snapshot', from: state.id, to, term: state.term, snapshot })
}

/**
 * Chooses the snapshot to send. Prefers one whose transfer was interrupted, provided that the log still has the entries
 * after it, and otherwise takes the newest. If every retry started over with the newest snapshot, a transfer might
 * never finish under continuous writes.
 */
function snapshotFor({ log }: CoreState, { interrupted }: Progress): SnapshotMeta {
  assert(log.snapshot !== undefined, 'a compacted log has a snapshot')
  return interrupted !== undefined && log.leadsOn(interrupted) ? interrupted : log.snapshot
}

/**
 * Leader: starts a queued snapshot transfer. Chooses the snapshot and returns its message, or undefined if `to` no
 * longer needs one.
 */
export function beginSnapshot(state: CoreState, to: NodeId): SnapshotMessage | undefined {
  const progress = state.progress.get(to)
  if (progress === undefined || progress.state !== 'snapshot') return undefined
  const snapshot = snapshotFor(state, progress)
  progress.becomeSnapshot(snapshot)
  return { type: 'snapshot', from: state.id, to, term: state.term, snapshot }
}

/**
 * Leader: handles the end of a snapshot transfer to `to`. Even after a failure, the follower is probed before the
 * snapshot is resent: the snapshot may have arrived, with only the acknowledgement lost.
 */
export function snapshotEnded(state: CoreState, to: NodeId, interrupted: boolean): void {
  const progress = state.progress.get(to)
  if (progress === undefined || progress.state !== 'snapshot') return
  progress.interrupted = interrupted ? progress.sending : undefined
  progress.becomeProbe()
  // Wait for a response to the snapshot or to the next heartbeat before sending more.
  progress.probeSent = true
}

/** Leader: snapshots that are being sent to followers, or may be sent again. */
export function snapshotsInUse({ log, progress }: CoreState): SnapshotMeta[] {
  return [...progress.values()].flatMap(({ sending, interrupted }) => [
    ...(sending === undefined ? [] : [sending]),
    ...(interrupted !== undefined && log.leadsOn(interrupted) ? [interrupted] : []),
  ])
}

/**
 * Leader: the index after which followers still need entries. Considers only followers heard from in the current
 * check-quorum period or the `silentPeriodsMax` periods before it. Infinity if there are none.
 */
export function neededAfter({ progress }: CoreState, silentPeriodsMax: number): number {
  let needed = Number.POSITIVE_INFINITY
  for (const { recentActive, silentPeriods, reaches } of progress.values()) {
    if (recentActive || silentPeriods <= silentPeriodsMax) needed = Math.min(needed, reaches)
  }
  return needed
}

/**
 * The index after which followers still need entries. Unlike {@link neededAfter}, it ignores followers whose next
 * entries have already been discarded.
 */
export function continuedAfter({ log, progress }: CoreState, silentPeriodsMax: number): number {
  const positions = [...progress.values()]
    .filter((one) => one.recentActive || one.silentPeriods <= silentPeriodsMax)
    // Include `next - 1`. After a snapshot transfer ends and until the follower responds, it is the only record of the
    // snapshot's index.
    .flatMap(({ reaches, next }) => [reaches, next - 1])
  return Math.min(...positions.filter((index) => log.termWithSpilled(index) !== undefined))
}

/** The highest index at which a follower's log may match the leader's, based on the hint in its rejection. */
function agreementOf({ log }: CoreState, { hintIndex, hintTerm }: AppendResponse): number {
  if (hintTerm === 0) return hintIndex
  const { index } = log.agreementBefore(hintIndex, hintTerm)
  return log.spilled.has(index) ? log.spilled.agreementBefore(Math.min(index, hintIndex), hintTerm) : index
}

/** Leader: falls back to probing `id`, because messages to it may have been lost. */
export function peerUnreachable(state: CoreState, id: NodeId): void {
  const progress = state.progress.get(id)
  if (progress?.state === 'replicate') progress.becomeProbe()
}

export function receiveAppend(state: CoreState, message: Append): void {
  const { log } = state
  const { from: to, prevIndex, prevTerm, entries } = message
  checkHistory(state, prevIndex, prevTerm)
  for (const { index, term } of entries) {
    if (index > log.commit) break
    checkHistory(state, index, term)
  }
  const response = { type: 'append-response', from: state.id, to, term: state.term } as const
  // Skip the match check below our commit index. The leader has every committed entry, so the logs agree there, even
  // where ours is compacted.
  if (prevIndex >= log.commit && !log.matches(prevIndex, prevTerm)) {
    const hint = log.agreementBefore(prevIndex, prevTerm)
    state.send({ ...response, index: prevIndex, reject: true, hintIndex: hint.index, hintTerm: hint.term })
    return
  }
  // Pass even already committed entries to `merge`, so that it detects an invalid leader whose entries conflict with
  // them (B20 in test/mutants).
  const replacedFrom = log.merge(entries.filter((entry) => entry.index >= log.firstIndex))
  // Drop the queued acknowledgements of entries that were just replaced. Those entries were still waiting to be
  // written, and will now never reach the disk.
  if (replacedFrom !== undefined) {
    state.messagesAfterPersist = withoutConfirmations(state.messagesAfterPersist, replacedFrom)
  }
  const lastVerified = Math.max(prevIndex + entries.length, log.commit)
  // Commit only as far as this message proved that our log matches the leader's. Our later entries may differ (B18 in
  // test/mutants).
  log.commitTo(Math.min(message.commit, lastVerified))
  state.sendAfterPersist({ ...response, index: lastVerified, reject: false, hintIndex: 0, hintTerm: 0 })
}

/** Filters out append responses that acknowledge `index` or a later entry. */
export function withoutConfirmations(messages: readonly Message[], index: number): Message[] {
  return messages.filter(
    (message) => message.type !== 'append-response' || message.reject || message.index < index,
  )
}

/**
 * Asserts that the leader's entry does not conflict with our committed entries. Every leader has all committed entries
 * (Raft §5.4.3), so a conflict can only result from a manual recovery that excluded this node's log. Following that
 * leader would make replicas diverge.
 */
function checkHistory({ log }: CoreState, index: number, term: number): void {
  assert(
    !log.contradicts(index, term),
    `the leader's log has an entry of term ${term} at index ${index}, where another one is committed on this node: ` +
      'its data differs from that of the cluster, so move its data directory aside, keep it, and let the node join again',
  )
}

export function receiveAppendResponse(state: CoreState, message: AppendResponse): void {
  const progress = state.progress.get(message.from)
  if (progress === undefined) return
  progress.recentActive = true
  if (message.reject) {
    const hint = agreementOf(state, message)
    if (progress.rejected(message.index, hint)) sendAppend(state, message.from, progress)
    return
  }
  assert(message.index <= state.log.lastIndex, 'a follower acknowledges only what the leader has')
  const news = progress.acknowledged(message.index)
  if (progress.state === 'probe' && (news || message.index === progress.match)) progress.becomeReplicate()
  else if (progress.state === 'snapshot' && progress.match >= progress.reaches) progress.becomeReplicate()
  if (news) {
    maybeCommit(state)
    maybeFinishTransfer(state, message.from, progress)
  }
}

/** Leader: commits entries of the current term that a quorum has on disk (Raft §5.4.2). */
export function maybeCommit(state: CoreState): void {
  const { log } = state
  if (state.role !== 'leader') return
  const index = quorumIndex(state.config, (id) =>
    id === state.id ? log.stable : (state.progress.get(id)?.match ?? 0),
  )
  if (index <= log.commit || log.term(index) !== state.term) return
  for (let i = log.commit + 1; i <= index; i++) state.uncommittedBytes -= entryBytes(log.entry(i) as Entry)
  log.commitTo(index)
  releaseReadsBeforeCommit(state)
  configCommitted(state)
}

/**
 * Leader: leaves a joint configuration once it is committed. Steps down if this node is not a voter in the committed
 * final configuration.
 */
function configCommitted(state: CoreState): void {
  const { configs, commit } = state.log
  if (configs.currentIndex > commit) return
  if (isJoint(configs.current)) {
    appendEntries(state, [{ kind: 'config', data: new Uint8Array(0), config: leaveJoint(configs.current) }])
    // Try to commit again, because existing acknowledgements may already form a quorum of the new configuration.
    maybeCommit(state)
  } else if (!isVoter(configs.current, state.id)) {
    // Tell the followers that the configuration is committed before stepping down.
    tellCommit(state)
    replicate(state)
    state.becomeFollower(state.term, undefined)
  }
}

/** Leader: tells the target of a leadership transfer to campaign, once it has all entries. */
export function maybeFinishTransfer(state: CoreState, id: NodeId, progress: Progress): void {
  if (state.transferTarget !== id || progress.match !== state.log.lastIndex) return
  state.send({ type: 'timeout-now', from: state.id, to: id, term: state.term })
}

/** Follower: a complete snapshot has arrived and is stored. It replaces the log unless it is outdated. */
export function receiveSnapshot(state: CoreState, message: SnapshotMessage): void {
  const { log } = state
  const { snapshot } = message
  checkHistory(state, snapshot.index, snapshot.term)
  if (snapshot.index > log.commit) {
    if (log.matches(snapshot.index, snapshot.term)) log.commitTo(snapshot.index)
    else log.reset(snapshot)
  }
  const { from: to } = message
  state.sendAfterPersist({
    type: 'append-response',
    from: state.id,
    to,
    term: state.term,
    index: log.commit,
    reject: false,
    hintIndex: 0,
    hintTerm: 0,
  })
}
