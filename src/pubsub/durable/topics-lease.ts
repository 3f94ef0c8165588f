/**
 * Keeps a node that has missed `keep` from acknowledging a message as a plain one, without a round trip per message.
 *
 * A read index gives a node a short lease on its list of durable topics. A publish to any other topic needs that lease,
 * and `keep` succeeds only once every member has applied it, or all earlier leases have expired.
 *
 * Only namespaces that use durable topics need the lease, so that the others publish without a quorum. So every member
 * must know of such a namespace before its first topic. Two empty streams record the steps, which lets any node resume
 * an attempt that has failed halfway. They last as long as the namespace.
 */
import type { CallOptions } from '../../api/index.ts'
import { DebrosError, hasErrorCode, timerMs, toError, withinLimits } from '../../base/index.ts'
import { pause } from '../../base/system/index.ts'
import {
  askLevel,
  type CallLimits,
  isOlder,
  limitsOf,
  type ProposerComponents,
  TOPICS_SCOPE,
} from '../../cluster/index.ts'
import type { KvMachine } from '../../kv/index.ts'
import type { ClusterConfig, Member } from '../../raft/index.ts'
import { streamName } from './durable-pages.ts'

const METHOD = 'topics/catch-up'
const NOTHING = new Uint8Array()

/** Counted from the request for the read index. All versions must agree on it. */
const LEASE_MS = 1_000
/** When another node's lease has certainly expired, even if its clock is slow. */
const EXPIRED_MS = LEASE_MS + 100
/** The longest that a first `keep` waits for a member, which may be restarting. */
const MEMBERS_WAIT_MS = 5_000
const RETRY_MS = 100

const MARKER = 'keep:'
/** A node that has this stream needs the lease. */
const ANNOUNCED = `${MARKER}announced`
/** Every member has one of these streams, or a topic of the namespace. */
const KNOWN = `${MARKER}known`

interface TopicsLeaseComponents extends Pick<ProposerComponents, 'consensus' | 'router' | 'rpc'> {
  readonly kv: Pick<KvMachine, 'streams'>
}

interface HeldCall {
  readonly arrivedMs: number
  readonly end: (error?: Error) => void
}

export class TopicsLease {
  readonly #components: TopicsLeaseComponents
  readonly #peerId: string
  /** The end of the log at startup. After a power failure, the node may have applied more than it remembers. */
  readonly #storedIndex: number
  /** The index that this node must apply to know all announced namespaces, and the membership that it was found for. */
  #needed: { readonly config: ClusterConfig; index: number } | undefined
  /** The calls that wait for the lease, by namespace, in the order of their arrival. */
  readonly #held = new Map<string, Set<HeldCall>>()
  #endsMs = Number.NEGATIVE_INFINITY
  #isRenewing = false

  constructor(components: TopicsLeaseComponents, { peerId }: { readonly peerId: string }) {
    this.#components = components
    this.#peerId = peerId
    this.#storedIndex = components.consensus.status.lastIndex
    components.rpc.handle(METHOD, 'member', async (_, { signal }) => {
      await this.#catchUp(limitsOf({ signal }))
      return NOTHING
    })
  }

  /** Whether the namespace may have a durable topic that this node has missed. */
  isNeeded(namespace: string): boolean {
    const { streams } = this.#components.kv
    if (streams.hasAny(namespace, MARKER) || streams.hasAny(namespace, streamName(''))) return true
    return !this.#knowsNamespaces()
  }

  /** False on a node that has just restarted or joined, until it has applied what was announced before. */
  #knowsNamespaces(): boolean {
    const { consensus } = this.#components
    if (!consensus.resumed) return false
    if (this.#needed?.config !== consensus.config)
      this.#needed = { config: consensus.config, index: this.#neededIndex() }
    if (this.#needed.index === 0) return true
    const { applied, lastIndex, config } = consensus.status
    if (!this.#isIn(config) || applied < Math.min(this.#needed.index, lastIndex)) return false
    this.#needed.index = 0
    return true
  }

  #neededIndex(): number {
    const { consensus } = this.#components
    const { config, configIndex } = consensus.status
    // A new member's entry may be rolled back, and an announcement take its place without asking this node.
    const ownIndex = this.#isIn(config) && this.#isIn(consensus.previousConfig) ? 0 : Math.max(1, configIndex)
    const through = Math.max(configIndex, this.#storedIndex)
    return Math.max(
      ownIndex,
      consensus.lastUnapplied(through, (scope) => scope === 'all' || scope === TOPICS_SCOPE),
    )
  }

  #isIn(config: ClusterConfig | undefined): boolean {
    return config?.members.some(({ peerId }) => peerId === this.#peerId) === true
  }

  /** Whether a publish to a topic that seems plain must go through {@link hold}. Renews a lease that is half over. */
  mustHold(namespace: string): boolean {
    if (this.#held.has(namespace)) return true
    if (!this.isNeeded(namespace)) return false
    const nowMs = performance.now()
    if (!this.#covers(nowMs)) return true
    if (!this.#covers(nowMs + LEASE_MS / 2)) void this.#renew()
    return false
  }

  #covers(timeMs: number): boolean {
    return timeMs < this.#endsMs && this.#components.consensus.resumed
  }

  /**
   * Calls `send` once this node knows every `keep` that succeeded before this call. It is a callback, so that no later
   * message can overtake this one.
   */
  async hold<T>(namespace: string, options: CallOptions, send: () => Promise<T>): Promise<T> {
    const calls = this.#held.get(namespace) ?? new Set()
    this.#held.set(namespace, calls)
    let call: HeldCall | undefined
    let sent: Promise<T> | undefined
    await withinLimits<void>(limitsOf(options), 'not-applied', (done) => {
      const end = (error?: Error): void => {
        if (error === undefined) sent = send()
        done(error)
      }
      call = { arrivedMs: performance.now(), end }
      calls.add(call)
      void this.#renew()
    }).finally(() => call && calls.delete(call))
    return await (sent as Promise<T>)
  }

  async #renew(): Promise<void> {
    if (this.#isRenewing) return
    this.#isRenewing = true
    const { consensus } = this.#components
    do {
      const askedMs = performance.now()
      try {
        // Replaying the log needs no quorum, and may show that no lease is needed.
        if (!consensus.resumed) await consensus.resume(limitsOf({}))
        else {
          await this.#catchUp(limitsOf({}))
          this.#endsMs = askedMs + LEASE_MS
        }
        this.#release()
      } catch (error) {
        // Each call has a timeout of its own.
        this.#release(hasErrorCode(error, 'CALL_TIMEOUT') ? undefined : toError(error))
      }
    } while (this.#held.size > 0)
    this.#isRenewing = false
  }

  /** Sends the messages that may go now. With an `error`, the others fail. */
  #release(error?: Error): void {
    for (const [namespace, calls] of this.#held) {
      for (const call of calls) {
        const mayGo = this.#covers(call.arrivedMs) || !this.isNeeded(namespace)
        if (!mayGo && error === undefined) break
        calls.delete(call)
        call.end(mayGo ? undefined : error)
      }
      if (calls.size === 0) this.#held.delete(namespace)
    }
  }

  /**
   * Makes sure that every member needs the lease in this namespace. Call it on a node that has caught up, before a
   * topic is kept or deleted. `mark` creates a stream.
   */
  async announce(namespace: string, options: CallOptions, mark: (stream: string) => Promise<unknown>) {
    const { streams } = this.#components.kv
    if (streams.has({ namespace, name: KNOWN })) return
    // Stored topics can be older than these streams, and every member already knows of them.
    if (!streams.hasAny(namespace, streamName(''))) {
      if (!streams.has({ namespace, name: ANNOUNCED })) {
        // The stream costs the namespace its publishing without a quorum, so do not write it while a member is down.
        await this.#askAll(namespace, options)
        await mark(ANNOUNCED)
      }
      await this.#askAll(namespace, options)
    }
    await mark(KNOWN)
  }

  async #askAll(namespace: string, options: CallOptions): Promise<void> {
    // A third of the time for each round, so that this error arrives before the caller's own timeout.
    const timeoutMs = Math.min(MEMBERS_WAIT_MS, Math.ceil(limitsOf(options).timeoutMs / 3))
    const ids = await this.#notCaughtUp(timeoutMs, options.signal)
    if (ids.length > 0) throw notAnnounced(namespace, ids)
  }

  /** Resolves once no member has a lease without knowing the topics that are durable now. Never rejects. */
  async invalidate(): Promise<void> {
    await this.#notCaughtUp(EXPIRED_MS)
  }

  /** Has every member catch up. Returns the ids of those that have not, and only when the time is up. */
  async #notCaughtUp(timeoutMs: number, cancel?: AbortSignal): Promise<readonly string[]> {
    const { consensus } = this.#components
    const signal = AbortSignal.any([AbortSignal.timeout(timerMs(timeoutMs)), ...(cancel ? [cancel] : [])])
    const lagging = async (member: Member): Promise<string[]> => {
      while (!(await this.#ask(member, { timeoutMs, signal })))
        if (!(await pause(RETRY_MS, signal))) return [member.id]
      return []
    }
    // This node first, or it might not know all members.
    const self = await lagging({ id: consensus.status.id, peerId: this.#peerId, address: '', voter: false })
    if (self.length > 0) return self
    const others = consensus.config.members.filter(({ peerId }) => peerId !== this.#peerId)
    return (await Promise.all(others.map(lagging))).flat()
  }

  async #ask(member: Member, limits: CallLimits & { readonly signal: AbortSignal }): Promise<boolean> {
    const { rpc } = this.#components
    try {
      if (member.peerId === this.#peerId) await this.#catchUp(limits)
      else await rpc.call(member, METHOD, NOTHING, limits)
      return true
    } catch (error) {
      // An older member never holds a publish, so there is nothing to wait for. One that is starting lacks the method too.
      return hasErrorCode(error, 'RPC_METHOD_UNKNOWN') && isOlder(await askLevel(rpc, member, limits.signal))
    }
  }

  async #catchUp(limits: CallLimits): Promise<void> {
    const { consensus, router } = this.#components
    await router.attempt((remaining) => consensus.readIndex(remaining, TOPICS_SCOPE), limits, 'read')
  }
}

function notAnnounced(namespace: string, ids: readonly string[]): DebrosError {
  const message =
    `every member must learn of the first durable topic of the namespace ${namespace}, but ${ids.join(', ')} did not ` +
    'confirm it, so no topic was made durable. Start or reconnect each, or stop it for good and run ' +
    '"debros cluster remove ID". Then try again'
  return new DebrosError('NODE_UNREACHABLE', message, { retryable: true })
}
