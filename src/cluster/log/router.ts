/**
 * Finds the leader, and decides whether to retry a failed request. Reads can be retried, and so can any request that
 * certainly was not applied. A request with an id can be retried even after a lost response, because it is deduplicated
 * (requests.ts). If no attempt gets a response in time and one may have been applied, the outcome is unknown.
 */
import type { LeaderAddress } from '../../api/index.ts'
import { DebrosError, hasErrorCode, Linked, LinkedList, timerMs } from '../../base/index.ts'
import type { PeerAddress, Rpc } from '../../p2p/index.ts'
import { type CallLimits, callAborted, callTimeout } from '../consensus.ts'

/** Failures after which the same request can simply be retried: it was not applied and will not be. */
const RETRY_NOT_APPLIED = new Set([
  'RAFT_NO_LEADER',
  'RAFT_NOT_LEADER',
  'RAFT_TRANSFERRING',
  'RAFT_PROPOSAL_DROPPED',
  'PEER_UNREACHABLE',
])

/** Failures with an unknown outcome, after which another leader may succeed. */
const ASK_AGAIN = new Set(['PEER_CALL_LOST', 'RAFT_LEADERSHIP_LOST', 'RPC_BUSY'])

const RETRY_DELAY_MS = { first: 10, factor: 2, max: 200 }

/**
 * How many election timeouts a request waits for a leader before it fails with `RAFT_NO_LEADER`, counted from when the
 * leader was lost. This allows for a split vote: the second election may only begin after two election timeouts.
 */
const LEADER_WAIT_ELECTION_TIMEOUTS = 4

type Leader = LeaderAddress & PeerAddress

interface RouterComponents {
  readonly rpc: Rpc
  readonly leader: () => Leader | undefined
}

export interface Routed<T> {
  /** Handles the request on this node. */
  readonly local: (attempt: Attempt) => Promise<T>
  /** Sends the request to the leader, which is another node. */
  readonly remote: (leader: PeerAddress, attempt: Attempt) => Promise<T>
  readonly kind: RoutedKind
}

/**
 * How a request may be retried:
 * - `read`: freely, because it changes nothing;
 * - `write`: freely, because its request id deduplicates it;
 * - `once`: only if it certainly was not applied.
 */
export type RoutedKind = 'read' | 'write' | 'once'

export interface Attempt extends CallLimits {
  /** An earlier attempt at this write may have been applied. */
  readonly mayHaveHappened: boolean
}

/** The retry state of one request. */
export class Attempts {
  readonly kind: RoutedKind
  readonly limits: CallLimits
  readonly startedMs = performance.now()
  failingSince: number | undefined
  delayMs = RETRY_DELAY_MS.first
  mayHaveHappened = false

  constructor(kind: RoutedKind, limits: CallLimits) {
    this.kind = kind
    this.limits = limits
  }

  next(): Attempt {
    const timeoutMs = Math.max(1, Math.ceil(this.limits.timeoutMs - (performance.now() - this.startedMs)))
    return { timeoutMs, signal: this.limits.signal, mayHaveHappened: this.mayHaveHappened }
  }
}

/**
 * Aborts a forwarded call when its caller cancels or the leader changes. Uses a controller and a listener, because
 * `AbortSignal.any` is several times slower and every forwarded request needs this.
 */
class RemoteCall extends Linked {
  readonly leaderId: string
  readonly #end = new AbortController()
  readonly #caller: AbortSignal | undefined
  #isSuperseded = false

  constructor(leaderId: string, caller: AbortSignal | undefined) {
    super()
    this.leaderId = leaderId
    this.#caller = caller
    caller?.addEventListener('abort', this.#giveUp)
    if (caller?.aborted === true) this.#giveUp()
  }

  get signal(): AbortSignal {
    return this.#end.signal
  }

  /** Whether a leader change aborted the call while its caller is still waiting. */
  get isSuperseded(): boolean {
    return this.#isSuperseded && this.#caller?.aborted !== true
  }

  supersede(): void {
    this.#isSuperseded = true
    this.#end.abort()
  }

  /** Removes the abort listener, which would otherwise leak: the caller's signal may live as long as a connection. */
  close(): void {
    this.#caller?.removeEventListener('abort', this.#giveUp)
  }

  readonly #giveUp = (): void => this.#end.abort(this.#caller?.reason)
}

export class Router {
  readonly #components: RouterComponents
  readonly #selfId: string
  readonly #leaderWaitMs: number
  /** Callbacks that wake requests from their backoff. */
  readonly #pauses = new Set<() => void>()
  /**
   * When this node lost its leader, on the monotonic clock. Undefined while a leader is known. Also undefined at
   * startup, because the cluster may have a leader that this node has not heard from yet.
   */
  #leaderlessSince: number | undefined
  readonly #calls = new LinkedList<RemoteCall>()
  readonly #lossListeners = new Set<(error: DebrosError) => void>()
  #lossTimer: NodeJS.Timeout | undefined

  constructor(
    components: RouterComponents,
    { selfId, electionTimeoutMs }: { selfId: string; electionTimeoutMs: number },
  ) {
    this.#components = components
    this.#selfId = selfId
    this.#leaderWaitMs = LEADER_WAIT_ELECTION_TIMEOUTS * electionTimeoutMs
  }

  /**
   * Called when the leader changes. Once a new leader is known, waiting requests are retried immediately. Calls to the
   * old leader are aborted, because it may be partitioned and never respond.
   */
  leaderChanged(): void {
    const leader = this.#components.leader()
    if (leader === undefined) {
      this.#leaderlessSince ??= performance.now()
      this.#watchLoss()
      return
    }
    clearTimeout(this.#lossTimer)
    this.#lossTimer = undefined
    this.#leaderlessSince = undefined
    for (const end of [...this.#pauses]) end()
    for (const call of this.#calls.all()) if (call.leaderId !== leader.id) call.supersede()
  }

  /**
   * Calls the listener when there has been no leader for as long as requests wait. Subscriptions need this, because
   * on a partitioned node they would just fall silent. Returns a function that removes the listener.
   */
  onLeaderLost(listener: (error: DebrosError) => void): () => void {
    this.#lossListeners.add(listener)
    if (this.#components.leader() === undefined) this.#watchLoss()
    return () => this.#lossListeners.delete(listener)
  }

  #watchLoss(): void {
    this.#lossTimer ??= setTimeout(() => {
      this.#lossTimer = undefined
      for (const listener of [...this.#lossListeners]) listener(leaderNotFound())
    }, timerMs(this.#leaderWaitMs)).unref()
  }

  /** Whether there has been no leader for longer than requests wait for an election. */
  get hasLostLeader(): boolean {
    if (this.#components.leader() !== undefined) return false
    this.#leaderlessSince ??= performance.now()
    return performance.now() - this.#leaderlessSince >= this.#leaderWaitMs
  }

  /** The leader, or undefined if this node is the leader. Throws `RAFT_NO_LEADER` if no leader is known. */
  remoteLeader(): Leader | undefined {
    const leader = this.#components.leader()
    if (leader === undefined) throw leaderNotFound()
    this.#leaderlessSince = undefined
    return leader.id === this.#selfId ? undefined : leader
  }

  /** Runs a request on the leader. Requests with an id use a `Proposer` instead. */
  route<T>({ kind, local, remote }: Routed<T>, limits: CallLimits): Promise<T> {
    const run = (attempt: Attempt): Promise<T> => {
      const leader = this.remoteLeader()
      if (leader === undefined) return local(attempt)
      if (kind === 'once') return remote(leader, attempt)
      return this.#whileLeader(leader, attempt, (signal) => remote(leader, { ...attempt, signal }))
    }
    return this.attempt(run, limits, kind)
  }

  /** Calls `run` until it succeeds, or {@link backOff} gives up. */
  async attempt<T>(run: (attempt: Attempt) => Promise<T>, limits: CallLimits, kind: RoutedKind): Promise<T> {
    const attempts = new Attempts(kind, limits)
    for (;;) {
      try {
        return await run(attempts.next())
      } catch (error) {
        await this.backOff(attempts, error)
      }
    }
  }

  /** Waits before the next attempt. Rejects if a retry is not safe, time is up, or there was no leader for too long. */
  async backOff(attempts: Attempts, error: unknown): Promise<void> {
    if (!(error instanceof DebrosError)) throw error
    const { kind, delayMs, mayHaveHappened, startedMs, limits } = attempts
    const { timeoutMs, signal } = limits
    const now = performance.now()
    // The wait for a leader counts from when the leader was lost, so during a long outage new requests fail fast.
    if (this.#components.leader() === undefined) this.#leaderlessSince ??= now
    else this.#leaderlessSince = undefined
    attempts.failingSince ??= this.#leaderlessSince ?? now
    const leftMs = Math.min(this.#leaderWaitMs - (now - attempts.failingSince), timeoutMs - (now - startedMs))
    if (delayMs >= leftMs || !isRetryable(error, kind, mayHaveHappened)) {
      if (this.#leaderlessSince === undefined && isOverload(error, attempts)) throw leaderBusy(error)
      throw conclude(error, kind, mayHaveHappened, timeoutMs)
    }
    if (kind === 'write' && error.outcome === 'unknown') attempts.mayHaveHappened = true
    // Without a leader, frequent retries only take CPU time from the election.
    await this.#pause(
      this.#leaderlessSince === undefined ? delayMs : Math.min(RETRY_DELAY_MS.max, leftMs),
      signal,
    )
    if (signal?.aborted === true)
      throw callAborted(attempts.mayHaveHappened ? 'unknown' : 'not-applied', signal.reason)
    attempts.delayMs = Math.min(delayMs * RETRY_DELAY_MS.factor, RETRY_DELAY_MS.max)
  }

  /** Forwards one attempt of a retryable request to the leader. */
  forward(leader: Leader, method: string, request: Uint8Array, attempt: CallLimits): Promise<Uint8Array> {
    const { timeoutMs } = attempt
    return this.#whileLeader(leader, attempt, (signal) =>
      this.#components.rpc.call(leader, method, request, { timeoutMs, signal }),
    )
  }

  /** Aborts the call when another node becomes the leader. */
  async #whileLeader<T>(
    leader: Leader,
    attempt: CallLimits,
    send: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const call = new RemoteCall(leader.id, attempt.signal)
    this.#calls.add(call)
    try {
      return await send(call.signal)
    } catch (error) {
      if (call.isSuperseded) throw responseMissing('another node leads now', error)
      throw asRemoteFailure(error)
    } finally {
      this.#calls.delete(call)
      call.close()
    }
  }

  /**
   * Sleeps for `delayMs`, or until a leader is known or the caller aborts. Every request sleeps here during an
   * election, so waking uses plain callbacks: abort signals would be several times slower.
   */
  #pause(delayMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer)
        signal?.removeEventListener('abort', end)
        this.#pauses.delete(end)
        resolve()
      }
      const timer = setTimeout(end, delayMs)
      signal?.addEventListener('abort', end)
      this.#pauses.add(end)
      if (signal?.aborted === true) end()
    })
  }
}

/** Reports a leader that has stopped in the same way as a broken connection. */
export function asRemoteFailure(error: unknown): unknown {
  if (!(error instanceof DebrosError) || error.code !== 'RAFT_STOPPED') return error
  if (error.outcome === 'unknown') return responseMissing('the leader stopped', error)
  return new DebrosError('PEER_UNREACHABLE', 'the leader stopped', { retryable: true, cause: error })
}

function responseMissing(message: string, cause: unknown): DebrosError {
  return new DebrosError('PEER_CALL_LOST', message, { outcome: 'unknown', cause })
}

function isRetryable({ code }: DebrosError, kind: RoutedKind, mayHaveHappened: boolean): boolean {
  if (RETRY_NOT_APPLIED.has(code)) return true
  if (kind !== 'once' && ASK_AGAIN.has(code)) return true
  // `REQUEST_FORGOTTEN` means that the request's `since` index (this node's commit index) predates the deduplication
  // window, so the cluster could not rule out a duplicate. A retry is safe if no earlier attempt can have been applied.
  return kind === 'write' && code === 'REQUEST_FORGOTTEN' && !mayHaveHappened
}

/** Whether the leader or the stream to it was overloaded, and the request certainly had no effect. */
function isOverload({ code, outcome, cause }: DebrosError, { kind, mayHaveHappened }: Attempts): boolean {
  if (kind !== 'read' && (mayHaveHappened || outcome !== 'not-applied')) return false
  return code === 'RPC_BUSY' || (code === 'PEER_UNREACHABLE' && hasErrorCode(cause, 'CALL_TIMEOUT'))
}

function leaderBusy(cause: DebrosError): DebrosError {
  const message = 'the leader or the connection to it is overloaded; try again shortly'
  return new DebrosError('RAFT_BUSY', message, { retryable: true, cause })
}

/** Converts the last failure into the error for the caller, with an `outcome` that accounts for all attempts. */
function conclude(
  failure: DebrosError,
  kind: RoutedKind,
  mayHaveHappened: boolean,
  timeoutMs: number,
): DebrosError {
  if (failure.outcome === 'applied') return failure
  if (kind === 'read') {
    if (failure.code === 'PEER_CALL_TIMEOUT') return callTimeout(timeoutMs, 'not-applied')
    return RETRY_NOT_APPLIED.has(failure.code) || ASK_AGAIN.has(failure.code)
      ? leaderNotFound(failure)
      : failure
  }
  if (failure.code === 'PEER_CALL_TIMEOUT') return callTimeout(timeoutMs, 'unknown')
  if (mayHaveHappened || ASK_AGAIN.has(failure.code)) {
    if (failure.outcome === 'unknown' && failure.code !== 'PEER_CALL_LOST') return failure
    return leadershipLost(failure)
  }
  return RETRY_NOT_APPLIED.has(failure.code) ? leaderNotFound(failure) : failure
}

function leadershipLost(cause: DebrosError): DebrosError {
  return new DebrosError(
    'RAFT_LEADERSHIP_LOST',
    'leadership lost while committing log: the leader was lost before it answered, and no other node could say in time ' +
      'whether the write was applied',
    { outcome: 'unknown', cause },
  )
}

export function notLeader(): DebrosError {
  return new DebrosError('RAFT_NOT_LEADER', 'this node is not the leader', { retryable: true })
}

export function leaderNotFound(cause?: unknown): DebrosError {
  return new DebrosError('RAFT_NO_LEADER', 'leader not found', { retryable: true, cause })
}
