/**
 * A node's transactions in one namespace. They run one at a time on its tip, so none can conflict, but the next starts
 * at COMMIT, and not after it. Finished ones travel to the leader together, as ordinary entries. The node keeps the
 * write lease for all of them until somebody else wants it.
 */
import { type CallLimits, DebrosError, type Holder, toError, withinLimits } from '../../base/index.ts'
import { freshRequestId, type WriteLease } from '../../cluster/index.ts'
import { notRunning, type SqlResult, type Tip } from '../../sql/index.ts'
import type { SessionState } from '../../sql/portable/index.ts'
import type { OrderedCommit } from '../sql/database-service.ts'
import type { BackendComponents } from './components.ts'

/** How long turns still begin after somebody else has asked for the lease. */
const HANDOVER_MS = 25
/** How long an unused lease is kept. If this node fails meanwhile, other writes wait for the lease to expire. */
const IDLE_MS = 100
/** How long an unused line keeps its instance of SQLite. */
const CLOSE_MS = 10_000
/** How long a finished transaction waits for others to travel with. */
const GATHER_MS = 10
const WAITING_MAX = 2_048
/** For the work that all waiters share. Each also has a limit of its own. */
const LIMITS = { timeoutMs: 30_000 }

/** The right to run the namespace's next transaction. */
export interface Turn {
  readonly tip: Tip
  readonly lease: WriteLease
}

interface Waiter {
  readonly state: SessionState
  readonly start: (error: Error | undefined, turn: Turn) => void
}

interface Finished extends OrderedCommit, Omit<PromiseWithResolvers<readonly SqlResult[]>, 'promise'> {
  readonly lineage: Tip['lineage']
}

export class Line {
  readonly #components: BackendComponents
  readonly #namespace: string
  readonly #holder: Holder
  readonly #onClosed: () => void
  readonly #waiting = new Set<Waiter>()
  #current: Turn | undefined
  #tip: Tip | undefined
  #lease: { readonly held: WriteLease; endsMs: number } | undefined
  /** How many transactions will wait once they have their read index. */
  #arriving = 0
  #isPreparing = false
  /** Whether the next turn begins only after a read index that is yet to be requested. */
  #willCatchUp = false
  #finished: Finished[] = []
  /** Settles when no commit is queued or in flight. Only one group is, which keeps the order across retries. */
  #sending: Promise<void> | undefined
  #endGathering: (() => void) | undefined
  #isAwaited = false
  #timer: NodeJS.Timeout | undefined

  constructor(
    components: BackendComponents,
    init: { namespace: string; holder: Holder; onClosed: () => void },
  ) {
    this.#components = components
    this.#namespace = init.namespace
    this.#holder = init.holder
    this.#onClosed = init.onClosed
    this.#advance()
  }

  /** Resolves once the tip has all that was committed before this call. Rejects as `WriteLeases.acquire` does. */
  async take(state: SessionState, left: () => CallLimits): Promise<Turn> {
    if (this.#waiting.size >= WAITING_MAX)
      throw new DebrosError('RAFT_BUSY', 'too many transactions are waiting', { retryable: true })
    // A transaction without writes is not validated at commit, so it must not begin on stale data.
    if (this.#lease !== undefined && !this.#willCatchUp) {
      const limits = left()
      this.#arriving++
      await this.#catchUp(limits).finally(() => this.#arriving--)
    }
    let waiter: Waiter | undefined
    let granted: Turn | undefined
    return await withinLimits<Turn>(left(), 'not-applied', (start) => {
      const grant: Waiter['start'] = (error, turn) => {
        granted = turn
        start(error, turn)
      }
      waiter = { state, start: grant }
      this.#waiting.add(waiter)
      this.#advance()
    }).catch((error: unknown) => {
      if (waiter) this.#waiting.delete(waiter)
      // It may have got the turn just after it gave up, as when its process has died along with the one before it.
      if (granted) this.end(granted)
      throw error
    })
  }

  /** Undoes what the turn has left on the tip, and starts the next one. Idempotent. */
  end(turn: Turn): void {
    if (turn !== this.#current) return
    turn.tip.undo()
    this.#current = undefined
    this.#advance()
  }

  isCurrent(turn: Turn): boolean {
    return turn === this.#current
  }

  /** Keeps the transaction on the tip, ends its turn, and proposes its commit after all earlier ones. */
  commit(turn: Turn, commit: Omit<OrderedCommit, 'requestId'>): Promise<readonly SqlResult[]> {
    const { promise, resolve, reject } = Promise.withResolvers<readonly SqlResult[]>()
    const requestId = freshRequestId()
    turn.tip.keep(requestId)
    this.#finished.push({ ...commit, requestId, lineage: turn.tip.lineage, resolve, reject })
    this.#current = undefined
    this.#sending ??= this.#send(turn.lease)
    this.#advance()
    return promise
  }

  /** Gives the lease away for the commit of the current turn, which then releases it. */
  handOver(): void {
    this.#lease = undefined
  }

  /** Resolves once the commits so far have settled, and this node has applied them. */
  async drain(): Promise<void> {
    this.hurry()
    await this.#sending
    this.#willCatchUp = false
    await this.#catchUp(LIMITS)
  }

  #catchUp(limits: CallLimits): Promise<void> {
    return this.#components.database.readIndex(this.#namespace, limits)
  }

  /** A round of Raft costs as much as several transactions, so half of the callers use the tip while the others share one. */
  async #gather(): Promise<void> {
    if (!this.#isDue()) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const timer = setTimeout(resolve, GATHER_MS)
      this.#endGathering = resolve
      await promise
      clearTimeout(timer)
      this.#endGathering = undefined
    }
    this.#isAwaited = false
  }

  #isDue(): boolean {
    const behind = this.#waiting.size + Number(this.#current !== undefined)
    return this.#isAwaited || this.#finished.length > behind
  }

  /** Sends the finished commits without waiting for more, because the current turn needs them. */
  hurry(): void {
    this.#isAwaited = this.#finished.length > 0
    this.#endGathering?.()
  }

  async #send(lease: WriteLease): Promise<void> {
    do {
      await this.#gather()
      const group = this.#finished
      this.#finished = []
      const outcomes = await lease.during(() => this.#components.database.commitInOrder(group, lease.id))
      for (const [i, { lineage, resolve, reject }] of group.entries()) {
        const outcome = outcomes[i] as (typeof outcomes)[number] // one for each
        lineage.settled(outcome.status === 'fulfilled' && outcome.value[0]?.kind !== 'error')
        if (outcome.status === 'fulfilled') resolve(outcome.value)
        else reject(outcome.reason)
      }
    } while (this.#finished.length > 0)
    this.#sending = undefined
    this.#advance()
  }

  #advance(): void {
    if (this.#isDue()) this.#endGathering?.()
    if (this.#current !== undefined || this.#isPreparing) return
    const [next] = this.#waiting
    const lease = this.#lease
    const isKept = lease?.held.isHeld === true && performance.now() < lease.endsMs
    if (next === undefined) {
      if (this.#sending !== undefined) return
      if (lease?.endsMs !== Infinity) this.#release()
      clearTimeout(this.#timer)
      const rest = (): void => this.#rest()
      this.#timer = setTimeout(rest, this.#lease ? IDLE_MS : CLOSE_MS).unref()
    } else if (isKept && this.#tip?.isReadyFor(next.state)) this.#start(next, this.#tip, lease.held)
    else void this.#prepare(isKept)
  }

  #start(waiter: Waiter, tip: Tip, lease: WriteLease): void {
    this.#waiting.delete(waiter)
    this.#current = { tip, lease }
    waiter.start(undefined, this.#current)
  }

  /** Gets the lease if need be, and moves the tip to the newest version. Then starts a turn, even if the tip cannot take it. */
  async #prepare(keepsLease: boolean): Promise<void> {
    this.#isPreparing = true
    this.#willCatchUp = true
    try {
      this.hurry()
      await this.#sending
      if (!keepsLease) this.#release()
      this.#lease ??= await this.#acquire()
      const { held } = this.#lease
      await held.during(() => this.drain())
      const [next] = this.#waiting
      if (next !== undefined) {
        const { tips } = this.#components.sql
        if (tips === undefined) throw notRunning()
        this.#tip = tips.of(this.#namespace, this.#holder)
        this.#tip.restart(next.state)
        this.#start(next, this.#tip, held)
      }
    } catch (error) {
      this.#release()
      // The waiters have their own timeouts.
      const isTimeout = error instanceof DebrosError && error.code === 'CALL_TIMEOUT'
      for (const waiter of isTimeout ? [] : this.#waiting) {
        this.#waiting.delete(waiter)
        waiter.start(toError(error), undefined as never)
      }
    }
    this.#isPreparing = false
    this.#willCatchUp = false
    this.#advance()
  }

  async #acquire(): Promise<{ held: WriteLease; endsMs: number }> {
    const held = await this.#components.writeLeases.acquire(this.#namespace, freshRequestId(), LIMITS)
    const lease = { held, endsMs: Infinity }
    void held.untilWanted().then(() => {
      lease.endsMs = performance.now() + HANDOVER_MS
      if (lease === this.#lease) this.#advance()
    })
    return lease
  }

  #release(): void {
    this.#lease?.held.release()
    this.#lease = undefined
  }

  #rest(): void {
    if (this.#current || this.#isPreparing || this.#sending || this.#waiting.size > 0) return
    this.#tip?.pause()
    if (this.#lease === undefined && this.#arriving === 0) this.#onClosed()
    else {
      this.#release()
      this.#advance()
    }
  }
}
