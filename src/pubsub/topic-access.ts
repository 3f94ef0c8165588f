/**
 * Authorizes access to topics by the caller's rights, or failing that by the rules on `debros_topics`. A rule is
 * evaluated with a linearizable read, and the verdict is cached as a short lease. A partitioned or lagging node cannot
 * renew the lease, so it automatically stops granting access.
 */
import {
  type Authorization,
  authorize,
  type Decision,
  type Principal,
  rowCallerOf,
} from '../api/access/index.ts'
import type { CallOptions } from '../api/index.ts'
import { enforce, type Identity } from '../auth/index.ts'
import { DebrosError, detailsOf } from '../base/index.ts'
import { principalIn } from '../cluster/index.ts'
import type { SqlMachine } from '../sql/index.ts'
import type { RowCaller } from '../sql/portable/index.ts'
import type { TopicName } from './topic-name.ts'

const ACTIONS = { subscribe: 'read', publish: 'insert' } as const
export type TopicRight = keyof typeof ACTIONS

/**
 * How long a rule's verdict is cached, counted from the start of the read that evaluated the rule. It is just under a
 * second, because a user who loses access must stop receiving messages within one second.
 */
const LEASE_MS = 900
const TOPICS_PER_QUERY = 1_000

interface TopicAccessComponents {
  readonly identity: Pick<Identity, 'decide'>
  /** Runs a SQL query, subject to the caller's read limits. */
  readonly queryAt: SqlMachine['queryAt']
  readonly catchUp: (options: CallOptions) => Promise<unknown>
}

export class TopicAccess {
  readonly #components: TopicAccessComponents
  readonly #leases = new Map<string, { readonly untilMs: number; readonly verdict: Promise<void> }>()

  constructor(components: TopicAccessComponents) {
    this.#components = components
  }

  /** Decides by rights alone, ignoring rules. */
  decide(principal: Principal, right: TopicRight | 'admin' | 'rows', name: TopicName): Decision {
    return this.#components.identity.decide(principal, right, { kind: 'topic', ...name })
  }

  /**
   * Whether the caller lacks the right, and so needs a topic rule to grant access. Throws `NOT_AUTHORIZED` if no rule
   * could grant it.
   */
  needsRule(principal: Principal, right: TopicRight, name: TopicName): boolean {
    const decision = this.decide(principal, right, name)
    if (decision.allowed) return false
    if (!this.#callerOf(principal, name.namespace) || !this.decide(principal, 'rows', name).allowed)
      enforce(decision)
    return true
  }

  /** The rights by which the caller may use these topics, subject to their rules. Throws as {@link needsRule} does. */
  authorize(
    principal: Principal,
    right: TopicRight,
    namespace: string,
    topics: readonly string[],
  ): Authorization {
    const needs = topics.map((topic) => ({
      right: this.needsRule(principal, right, { namespace, topic }) ? ('rows' as const) : right,
      resource: { kind: 'topic', namespace, topic } as const,
    }))
    return authorize(this.#components.identity, principal, needs)
  }

  /** Authorizes the caller for these topics. Rejects with `NOT_AUTHORIZED`, or with any error that a read can produce. */
  async check(
    right: TopicRight,
    namespace: string,
    topics: readonly string[],
    options: CallOptions,
  ): Promise<void> {
    const principal = principalIn(options)
    const ruled = topics.filter((topic) => this.needsRule(principal, right, { namespace, topic }))
    if (ruled.length === 0) return
    const admitted = await this.admitted(right, namespace, ruled, options)
    const topic = ruled.find((one) => !admitted?.has(one))
    if (topic === undefined) return
    if (admitted === undefined) enforce(this.decide(principal, right, { namespace, topic }))
    throw new DebrosError(
      'NOT_AUTHORIZED',
      `the rules do not allow you to ${right} to ${JSON.stringify(topic)}`,
    )
  }

  /** A cached {@link check}, for use on every message. Calls settle in order, which preserves message order. */
  leased(principal: Principal, right: TopicRight, { namespace, topic }: TopicName): Promise<void> {
    const key = JSON.stringify([namespace, topic, right, principal])
    const known = this.#leases.get(key)
    if (known !== undefined && performance.now() < known.untilMs) return known.verdict
    const untilMs = performance.now() + LEASE_MS
    const checked = this.check(right, namespace, [topic], { principal })
    const verdict = Promise.allSettled([known?.verdict, checked]).then(() => checked)
    const forget = (): void => {
      if (this.#leases.get(key)?.verdict === verdict) this.#leases.delete(key)
    }
    this.#leases.set(key, { untilMs, verdict })
    // Denials are not cached, because the caller may be about to gain access.
    verdict.then(() => setTimeout(forget, LEASE_MS).unref(), forget)
    return verdict
  }

  /** The topics that the rule allows. Undefined if no rule applies to this caller. */
  async admitted(
    right: TopicRight,
    namespace: string,
    topics: readonly string[],
    options: CallOptions,
  ): Promise<ReadonlySet<string> | undefined> {
    const { catchUp, queryAt } = this.#components
    const principal = principalIn(options)
    const caller = this.#callerOf(principal, namespace)
    if (caller === undefined) return undefined
    await catchUp(options)
    const sql = `SELECT 1 FROM debros_topics(?, '${ACTIONS[right]}')`
    // Drop topics outside the API key's patterns, because no rule can grant access to them. If no topics remain, still
    // run one query with NULL, to find out whether a rule applies to this caller.
    const left = topics.filter((topic) => this.decide(principal, 'rows', { namespace, topic }).allowed)
    const admitted = new Set<string>()
    do {
      const some = left.length === 0 ? [null] : left.splice(0, TOPICS_PER_QUERY)
      // Use one statement per topic, so that a rule error on one name does not affect the others.
      const { results } = await queryAt(
        namespace,
        some.map((topic) => ({ sql, positional: [topic], named: {} })),
        { caller },
      )
      for (const [i, result] of results.entries()) {
        const { reason } = result.kind === 'error' ? detailsOf(result) : {}
        if (reason === 'denied') return undefined
        if (reason === 'timeout')
          throw new DebrosError('RPC_BUSY', 'the rule for topics has timed out', { retryable: true })
        if (reason === 'rule-broken')
          throw new DebrosError('NOT_AUTHORIZED', 'the rule for topics is broken; see "debros rules check"')
        if (result.kind === 'rows' && result.values.length > 0) admitted.add(some[i] ?? '')
      }
    } while (left.length > 0)
    return admitted
  }

  #callerOf(principal: Principal, namespace: string): RowCaller | undefined {
    const { allowed } = this.#components.identity.decide(principal, 'rows', { kind: 'database', namespace })
    return allowed ? rowCallerOf(principal) : undefined
  }
}
