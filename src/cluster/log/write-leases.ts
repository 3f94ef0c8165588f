/**
 * A namespace's write lease blocks other SQL writes while an interactive transaction is open, so that its commit does
 * not conflict. Safety never depends on the lease, because a commit is validated when it is applied. So the leader
 * keeps leases only in memory (lease-queues.ts), and drops them when it steps down.
 *
 * A lease's id is the request id of the transaction's commit. That is how the commit bypasses the queue and releases
 * the lease. The holder's node renews the lease in the background, so statements cost no round trip.
 */
import { type CallLimits, checkNamespace, TIMER_MS_MAX, type Timing } from '../../base/index.ts'
import type { PeerAddress, Rpc } from '../../p2p/index.ts'
import { REQUEST_ID_BYTES } from '../../raft/dedup/index.ts'
import type { Consensus } from '../consensus.ts'
import { LeaseQueues } from './lease-queues.ts'
import { notLeader, type Router } from './router.ts'

interface WriteLeasesComponents {
  readonly consensus: Pick<Consensus, 'isLeader'>
  readonly router: Pick<Router, 'route'>
  readonly rpc: Pick<Rpc, 'handle' | 'call'>
}

/**
 * The lease operations, each with its own RPC. The request is the lease id followed by the namespace; the response is 1
 * if the lease is held.
 */
const ACTIONS = ['acquire', 'renew', 'release'] as const
type Action = (typeof ACTIONS)[number]

export class WriteLeases {
  readonly queues: LeaseQueues
  readonly #components: WriteLeasesComponents
  readonly #leaseMs: Timing['leaseMs']

  constructor(components: WriteLeasesComponents, leaseMs: Timing['leaseMs']) {
    this.queues = new LeaseQueues(leaseMs)
    this.#leaseMs = leaseMs
    this.#components = components
    for (const action of ACTIONS) {
      components.rpc.handle(`lease/${action}`, 'member', async (bytes, { signal }) => {
        const text = Buffer.from(bytes).toString('latin1')
        const namespace = checkNamespace(text.slice(REQUEST_ID_BYTES))
        // No timeout is needed here: the calling member cancels the call when its own timeout expires.
        const limits = { timeoutMs: TIMER_MS_MAX, signal }
        const isHeld = await this.#runOnLeader(action, namespace, text.slice(0, REQUEST_ID_BYTES), limits)
        return Uint8Array.of(Number(isHeld))
      })
    }
  }

  /**
   * Waits for the lease. A read index taken afterwards covers all earlier writes. `commitId` is the request id that the
   * transaction's commit will have. Rejects with `RAFT_BUSY` if the queue is full, or with `CALL_TIMEOUT`,
   * `CALL_ABORTED` or `RAFT_NO_LEADER`.
   */
  async acquire(namespace: string, commitId: string, limits: CallLimits): Promise<WriteLease> {
    const tell = (action: Action): Promise<boolean> =>
      this.#sendToLeader(action, namespace, commitId, { timeoutMs: this.#leaseMs.idle }).catch(() => false)
    await this.#sendToLeader('acquire', namespace, commitId, limits).catch((error: unknown) => {
      void tell('release') // a grant may still be in flight
      throw error
    })
    return new WriteLease(tell, this.#leaseMs)
  }

  roleChanged(): void {
    if (!this.#components.consensus.isLeader) this.queues.drop(notLeader())
  }

  #sendToLeader(action: Action, namespace: string, id: string, limits: CallLimits): Promise<boolean> {
    const { router, rpc } = this.#components
    const local = (attempt: CallLimits) => this.#runOnLeader(action, namespace, id, attempt)
    const remote = async (leader: PeerAddress, attempt: CallLimits) => {
      const [isHeld] = await rpc.call(
        leader,
        `lease/${action}`,
        Buffer.from(id + namespace, 'latin1'),
        attempt,
      )
      return isHeld === 1
    }
    return router.route({ kind: 'read', local, remote }, limits) // it can be retried like a read
  }

  async #runOnLeader(action: Action, namespace: string, id: string, limits: CallLimits): Promise<boolean> {
    if (!this.#components.consensus.isLeader) throw notLeader()
    if (action === 'renew') return this.queues.renew(namespace, id)
    if (action === 'acquire') await this.queues.acquire(namespace, id, limits)
    else this.queues.release(namespace, id)
    return action === 'acquire'
  }
}

/** A write lease, as seen by the node that holds it. */
export class WriteLease {
  readonly #tell: (action: Action) => Promise<boolean>
  readonly #renewals: ReturnType<typeof setInterval>
  #isHeld = true
  #running = 0
  #usedMs = performance.now()

  constructor(tell: (action: Action) => Promise<boolean>, leaseMs: Timing['leaseMs']) {
    this.#tell = tell
    this.#renewals = setInterval(async () => {
      const isIdle = this.#running === 0 && performance.now() - this.#usedMs >= leaseMs.idle
      if (isIdle || !(await tell('renew'))) this.release()
    }, leaseMs.renewal).unref()
  }

  /** Whether the lease is still held, as far as this node knows. A lost lease cannot be regained: acquire a new one. */
  get isHeld(): boolean {
    return this.#isHeld
  }

  /** Runs `work`, during which the lease does not count as idle. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    this.#running++
    try {
      return await work()
    } finally {
      this.#running--
      this.#usedMs = performance.now()
    }
  }

  /**
   * Releases the lease. Idempotent. Set `isCommitted` if the leader has responded to the commit, which has already
   * released the lease there.
   */
  release(isCommitted = false): void {
    if (this.#isHeld && !isCommitted) void this.#tell('release')
    this.#isHeld = false
    clearInterval(this.#renewals)
  }
}
