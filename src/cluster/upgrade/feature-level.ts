/**
 * Decides the feature level of new log entries. During an upgrade, members run different versions. Once all of them
 * support a newer level, a log entry can put it into force. That is irreversible: a node that does not support the
 * level can no longer join, and a downgraded member stops at the first entry of that level. So an operator decides when
 * a downgrade is no longer needed (`finalize`).
 *
 * There are two exceptions. A cluster without data gets the newest level. And older data is raised to
 * {@link SERVED_LEVEL_MIN}, because this version serves no caller below it. While a member prevents that, the leader gives way
 * to an older member, which can still serve.
 *
 * The same entry says whether foreign keys are enforced. If a new leader's own setting differs, it proposes that entry
 * again before anything else.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import {
  countdown,
  DebrosError,
  errorMessage,
  FIRST_LEVEL,
  LOG_TIME_LEVEL,
  type Logger,
  NEWEST_LEVEL,
  SERVED_LEVEL_MIN,
  TENANT_LEVEL,
  TIMER_MS_MAX,
} from '../../base/index.ts'
import { abortable, pause } from '../../base/system/index.ts'
import type { Rpc } from '../../p2p/index.ts'
import { encodeCommand } from '../codec/command-codec.ts'
import { type CallLimits, type Consensus, callAborted } from '../consensus.ts'
import { DEFAULT_TIMEOUT_MS } from '../defaults.ts'
import { untilResumed } from '../log/read-readiness.ts'
import type { Router } from '../log/router.ts'
import { askLevel, isOlder, type MemberLevel, membersBelow, membersWithoutSecret } from './member-levels.ts'

/** The backoff between two polls of the members. */
const PAUSE_MS = { first: 100, factor: 2, max: 2_000 }
/** How long a call waits for a member that keeps the level from rising. It may be starting at the same time. */
const WAIT_MS = 2_000
const POLL_MS = 20

export interface FeatureLevelComponents {
  readonly consensus: Consensus
  readonly router: Pick<Router, 'attempt'>
  readonly rpc: Rpc
  /** The state machine, which reports the feature level in force as of this node's applied index. */
  readonly applied: {
    readonly featureLevel: number
    readonly foreignKeys: boolean
    readonly requests: { readonly last: number }
  }
  readonly secret: { readonly isMissing: boolean }
  /** Exempts existing namespaces from the default limits. Called before an upgrade introduces those limits. */
  readonly exemptExisting: (limits: CallLimits) => Promise<void> | undefined
  readonly logger: Logger
}

interface FeatureLevelInit {
  readonly selfId: string
  /** Whether this node is configured to enforce foreign keys. Undefined leaves the cluster's setting as it is. */
  readonly foreignKeys: boolean | undefined
  /** Overrides the newest supported level, for testing future levels. @default the newest */
  readonly newest?: number
}

export class FeatureLevel {
  readonly #components: FeatureLevelComponents
  readonly #selfId: string
  readonly #newest: number
  readonly #foreignKeys: boolean | undefined
  readonly #lifetime = new AbortController()
  /** The calls that wait for {@link isServed}, in the order of their arrival. */
  readonly #waiting = new Set<() => void>()
  #role = new AbortController()
  #raising: Promise<void> | undefined
  #isServed: boolean
  #problem: string | undefined

  constructor(
    components: FeatureLevelComponents,
    { selfId, foreignKeys, newest = NEWEST_LEVEL }: FeatureLevelInit,
  ) {
    this.#components = components
    this.#selfId = selfId
    this.#newest = newest
    this.#foreignKeys = foreignKeys
    this.#isServed = this.inForce >= SERVED_LEVEL_MIN
  }

  /** The feature level for new log entries. */
  get inForce(): number {
    return this.#components.applied.featureLevel
  }

  /** Whether this node has applied a level at which it serves callers. */
  get isServed(): boolean {
    return this.#isServed
  }

  /** What the operator must do before this node can serve. */
  get problem(): string | undefined {
    return this.#isServed ? undefined : this.#problem
  }

  /** Call this when the state machine has applied a level, or restored a snapshot. */
  applied(): void {
    this.#isServed = this.inForce >= SERVED_LEVEL_MIN
    if (!this.#isServed) return
    this.#problem = undefined
    for (const resume of this.#waiting) resume()
  }

  /** Call this when this node's role or its leader changes. */
  roleChanged(): void {
    const { consensus, applied } = this.#components
    this.#role.abort()
    this.#role = new AbortController()
    const limits = { timeoutMs: TIMER_MS_MAX, signal: this.#role.signal }
    void consensus.holdFor(async (via) => {
      if (this.#foreignKeys === undefined) return
      const leads = via.isLeader
      // Skip the comparison if the applied foreign-key setting matches this node's. A leader must also be sure that the
      // applied setting is current. Its log has every committed entry, so it is enough that no unapplied entry can
      // change the setting. Writes then need not wait for a read index.
      if (applied.foreignKeys === this.#foreignKeys && (!leads || via.settingsApplied)) return
      // Ignore failures: the comparison fails if the leader changes, and `roleChanged` then runs it again.
      const comparing = this.#compareForeignKeys(via, limits).catch(() => {})
      if (leads) await comparing
    })
    this.#raising ??= this.#raise().finally(() => {
      this.#raising = undefined
    })
  }

  async stop(): Promise<void> {
    this.#lifetime.abort()
    this.#role.abort()
    await this.#raising
  }

  /**
   * Resolves once this node serves callers; undefined if it does already. Rejects with `CLUSTER_VERSION_MIXED`, or as a
   * linearizable read does.
   */
  untilServed(limits: CallLimits): Promise<void> | undefined {
    if (this.#isServed) return undefined
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.#waiting.add(resolve)
    this.#awaitRaise(limits).then(resolve, reject)
    return promise.finally(() => this.#waiting.delete(resolve))
  }

  /** Resolves once this node serves callers, however long that takes, or when the signal aborts. */
  async reached(signal: AbortSignal): Promise<void> {
    if (this.#isServed) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#waiting.add(resolve)
    await abortable(promise, signal).catch(() => {})
    this.#waiting.delete(resolve)
  }

  async #awaitRaise(limits: CallLimits): Promise<void> {
    const { consensus, router } = this.#components
    const startedMs = performance.now()
    const left = countdown(limits)
    // Usually the level has been raised, and this node has yet to apply that entry.
    await untilResumed(consensus, limits)
    if (!this.#isServed) await router.attempt((remaining) => consensus.readIndex(remaining), left(), 'read')
    while (!this.#isServed) {
      if (limits.signal?.aborted === true) throw callAborted('not-applied', limits.signal.reason)
      const waitMs = Math.min(limits.timeoutMs, this.#problem === undefined ? Infinity : WAIT_MS)
      if (this.#lifetime.signal.aborted || performance.now() - startedMs >= waitMs)
        throw mixed(`this node ${this.#problem ?? 'is still upgrading its data'}`)
      await sleep(POLL_MS)
    }
  }

  /**
   * For a level above {@link SERVED_LEVEL_MIN}: rejects with `CLUSTER_VERSION_MIXED` unless it is in force on this node. `what`
   * names the requested feature in the error message.
   */
  async require(featureLevel: number, limits: CallLimits, what: string): Promise<void> {
    await this.untilServed(limits)
    if (this.inForce >= featureLevel) return
    throw mixed(
      `${what} can be used once the upgrade of the cluster is final: run "debros cluster finalize" when every member ` +
        'runs the new version and none has to go back',
    )
  }

  /**
   * Puts the newest level into force, on the leader. Rejects with `CLUSTER_VERSION_MIXED` if a member does not support
   * it or does not respond, and as `Consensus.propose` does.
   */
  async finalize(limits: CallLimits): Promise<void> {
    await this.untilServed(limits)
    // Catch up first, in case an earlier leader has already raised the level.
    await this.#components.consensus.readIndex(limits)
    if (this.inForce >= this.#newest) return
    const behind = membersBelow(this.#newest, await this.#askMembers())
    if (behind.length > 0)
      throw mixed(`an upgrade can be finalized once every member runs the new version (${behind.join('; ')})`)
    await this.#putInForce(this.#newest, limits)
    this.#components.logger.info(
      { featureLevel: this.#newest },
      'finalized the upgrade; members can no longer be downgraded',
    )
  }

  /** Puts this node's foreign-key setting into force if possible, and otherwise logs why not. */
  async #compareForeignKeys(consensus: Consensus, limits: CallLimits): Promise<void> {
    const { applied, logger } = this.#components
    await consensus.readIndex(limits)
    const fields = { configured: this.#foreignKeys, inForce: applied.foreignKeys }
    // Below the served levels, the entry that raises the level will carry the setting.
    if (fields.configured === fields.inForce || this.inForce < SERVED_LEVEL_MIN) return
    if (!consensus.isLeader) {
      logger.warn(
        fields,
        'database.foreign_keys has no effect until the leader has the same setting; set it on every node',
      )
    } else {
      await this.#putInForce(this.inForce, limits, consensus)
      logger.warn(
        {},
        `foreign keys are ${fields.configured ? 'now' : 'no longer'} enforced, to match the leader's database.foreign_keys setting`,
      )
    }
  }

  /** Runs until the level is served. Followers only find out what the leader is waiting for. */
  async #raise(): Promise<void> {
    const { logger } = this.#components
    const { signal } = this.#lifetime
    let pauseMs = PAUSE_MS.first
    while (!signal.aborted && !this.#isServed) {
      const role = this.#role.signal
      await this.#tryRaise({ timeoutMs: DEFAULT_TIMEOUT_MS, signal: role }).catch((error: unknown) =>
        logger.debug({ error: errorMessage(error) }, 'could not raise the feature level; retrying'),
      )
      if (this.#isServed) return
      await pause(pauseMs, role)
      pauseMs = role.aborted ? PAUSE_MS.first : Math.min(pauseMs * PAUSE_MS.factor, PAUSE_MS.max)
    }
  }

  async #tryRaise(limits: CallLimits): Promise<void> {
    const { consensus, applied, exemptExisting, logger } = this.#components
    await consensus.readIndex(limits)
    if (this.#isServed) return
    const members = await this.#askMembers()
    const steps = [...membersBelow(SERVED_LEVEL_MIN, members), ...membersWithoutSecret(members)]
    const older = members.filter((one) => isOlder(one) && consensus.config.voters.includes(one.id))
    const leader = older.find(({ id }) => id === consensus.leaderId)
    if (steps.length === 0 && leader !== undefined)
      steps.push(`${leader.id} leads with the previous version: run "debros cluster finalize"`)
    this.#report(steps)
    if (!consensus.isLeader) return
    if (steps.length > 0) {
      const successors = new Map(older.map(({ id }) => [id, 0]))
      if (successors.size > 0) await consensus.transferLeadership(successors, limits)
      return
    }
    const from = this.inForce
    if (from === FIRST_LEVEL && applied.requests.last === 0)
      return await this.#putInForce(Math.min(this.#newest, ...members.map((one) => one.featureLevel)), limits)
    // The exemptions are in `_system`, which the first level lacks.
    if (from < LOG_TIME_LEVEL) await this.#putInForce(LOG_TIME_LEVEL, limits)
    if (from < TENANT_LEVEL) await exemptExisting(limits)
    await this.#putInForce(SERVED_LEVEL_MIN, limits)
    logger.info({ from, featureLevel: SERVED_LEVEL_MIN }, 'raised the feature level of the stored data')
  }

  #report(steps: readonly string[]): void {
    const before = this.#problem
    this.#problem =
      steps.length === 0
        ? undefined
        : `serves no data until the cluster's feature level rises from ${this.inForce} to ${SERVED_LEVEL_MIN} (${steps.join('; ')})`
    if (this.problem !== undefined && this.problem !== before)
      this.#components.logger.warn({}, `this node ${this.problem}`)
  }

  async #putInForce(
    featureLevel: number,
    limits: CallLimits,
    via = this.#components.consensus,
  ): Promise<void> {
    const foreignKeys = this.#foreignKeys ?? this.#components.applied.foreignKeys
    await via.propose(encodeCommand({ kind: 'rules-raised', featureLevel, foreignKeys }), limits)
  }

  async #askMembers(): Promise<MemberLevel[]> {
    const { consensus, rpc, secret } = this.#components
    const self = { featureLevel: this.#newest, info: { version: '', lacksSecret: secret.isMissing } }
    return await Promise.all(
      consensus.config.members.map((member) =>
        member.id === this.#selfId
          ? { id: member.id, ...self }
          : askLevel(rpc, member, this.#lifetime.signal),
      ),
    )
  }
}

function mixed(message: string): DebrosError {
  return new DebrosError('CLUSTER_VERSION_MIXED', `${message}; nothing was done`, { retryable: true })
}
