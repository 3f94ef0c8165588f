/**
 * Leases on change histories. Replicas record a namespace's changes only while it has a lease in the log, which nodes
 * with subscribers keep renewing.
 */
import { checkNamespace, errorMessage, type Logger } from '../../base/index.ts'
import { type CallLimits, type Consensus, limitsOf, type Router } from '../../cluster/index.ts'
import type { Rpc } from '../../p2p/index.ts'
import type { Feeds } from './feeds.ts'

export interface LeaseComponents {
  readonly feeds: Feeds
  readonly consensus: Pick<Consensus, 'propose'>
  readonly router: Pick<Router, 'route'>
  readonly rpc: Rpc
  readonly logger: Logger
}

/** Describes the leases for one kind of change history: key changes or row changes. */
interface LeaseKind {
  /** The name of the feature that needs this history, for error messages. */
  readonly what: string
  /** The RPC method with which other nodes request a lease from the leader. */
  readonly method: string
  readonly encode: (namespace: string) => Uint8Array
  readonly decode: (request: Uint8Array) => string
  readonly entryOf: (namespace: string) => Uint8Array
  readonly renewMs: number
  readonly exists: (namespace: string) => Promise<boolean>
  readonly hasSubscribers: (namespace: string) => boolean
  readonly onUnused: (namespace: string) => void
}

const NEVER = Number.NEGATIVE_INFINITY

export class Leases {
  readonly #components: LeaseComponents
  readonly #kind: LeaseKind
  /** When this node last renewed each lease, and when it last saw a subscriber. */
  readonly #leases = new Map<string, { renewedMs: number; usedMs: number }>()
  readonly #timer: NodeJS.Timeout

  constructor(components: LeaseComponents, kind: LeaseKind) {
    this.#components = components
    this.#kind = kind
    components.rpc.handle(kind.method, 'member', async (bytes, { signal }) => {
      await components.consensus.propose(
        kind.entryOf(checkNamespace(kind.decode(bytes))),
        limitsOf({ signal }),
      )
      return new Uint8Array(0)
    })
    this.#timer = setInterval(() => this.#renew(), kind.renewMs / 4).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /** Proposes a lease, unless a recent one is in force. `usedMs` is when the namespace last had a subscriber. */
  async ensure(namespace: string, limits: CallLimits, usedMs = performance.now()): Promise<void> {
    const { consensus, router, rpc } = this.#components
    const { encode, entryOf, exists, method, renewMs } = this.#kind
    const beganMs = performance.now()
    const { renewedMs = NEVER } = this.#leases.get(namespace) ?? {}
    this.#leases.set(namespace, { renewedMs, usedMs })
    if (beganMs - renewedMs < renewMs && (await exists(namespace))) return
    await router.route(
      {
        kind: 'read', // safe to retry, like a read
        local: async (attempt) => void (await consensus.propose(entryOf(namespace), attempt)),
        remote: async (leader, { timeoutMs, signal }) => {
          await rpc.call(leader, method, encode(namespace), { timeoutMs, signal })
        },
      },
      limits,
    )
    this.#leases.set(namespace, { usedMs, ...this.#leases.get(namespace), renewedMs: beganMs })
  }

  /** Call this when the cluster no longer keeps the namespace's change history. */
  hasEnded(namespace: string): void {
    if (this.#leases.get(namespace)?.renewedMs === NEVER) return // a lease request is in flight
    this.#leases.set(namespace, { renewedMs: NEVER, usedMs: performance.now() })
    this.#renew()
  }

  #renew(): void {
    const { hasSubscribers, onUnused, renewMs, what } = this.#kind
    const nowMs = performance.now()
    for (const [namespace, lease] of this.#leases) {
      if (hasSubscribers(namespace)) lease.usedMs = nowMs
      if (nowMs - lease.renewedMs < renewMs) continue
      if (lease.usedMs < nowMs) onUnused(namespace)
      // Renew once more after the last subscriber has left, so that it can reconnect without missing changes.
      if (nowMs - lease.usedMs > 2 * renewMs) {
        this.#leases.delete(namespace)
        continue
      }
      this.ensure(namespace, limitsOf({}), lease.usedMs).catch((error: unknown) => {
        const fields = { namespace, what, error: errorMessage(error) }
        this.#components.logger.debug(fields, 'renewing a change feed lease failed; will retry')
      })
    }
  }
}
