/**
 * Decides the feature level of new log entries. During an upgrade, members run different versions. Once all of them
 * support a newer level, a log entry can put it into force. That is irreversible: a node that does not support the
 * level can no longer join, and a downgraded member stops at the first entry of that level. So an operator decides when
 * a downgrade is no longer needed (`finalize`). Only a cluster without data is raised automatically.
 *
 * From level 5, the same entry says whether foreign keys are enforced. If a new leader's own setting differs, it
 * proposes that entry again before anything else.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import {
  AUTO_UPGRADE_LEVEL_MAX,
  DebrosError,
  errorMessage,
  FIRST_LEVEL,
  FOREIGN_KEYS_LEVEL,
  type Logger,
  NEWEST_LEVEL,
  otherRevision,
  TENANT_LEVEL,
  TIMER_MS_MAX,
} from '../../base/index.ts'
import { pause } from '../../base/system/index.ts'
import type { Rpc } from '../../p2p/index.ts'
import { encodeCommand } from '../codec/command-codec.ts'
import type { CallLimits, Consensus } from '../consensus.ts'
import { DEFAULT_TIMEOUT_MS } from '../defaults.ts'
import { askNodeInfo } from '../membership/node-info.ts'

/** The backoff between two polls of the members. */
const PAUSE_MS = { first: 100, factor: 2, max: 5_000 }
/** How long a request waits for the feature level that it needs. A new cluster raises its level almost immediately. */
const WAIT_MS = 2_000
const POLL_MS = 10
const SESSIONS = 'BEGIN, SAVEPOINT, temporary objects and PRAGMAs that set a connection'

export interface FeatureLevelComponents {
  readonly consensus: Consensus
  readonly rpc: Rpc
  /** The state machine, which reports the feature level in force as of this node's applied index. */
  readonly applied: {
    readonly featureLevel: number
    readonly foreignKeys: boolean
    readonly requests: { readonly last: number }
  }
  /** Exempts existing namespaces from the default limits. Called before an upgrade introduces those limits. */
  readonly exemptExisting?: (limits: CallLimits) => Promise<void> | undefined
  readonly logger: Logger
}

interface FeatureLevelInit {
  readonly selfId: string
  /** Whether this node has just bootstrapped the cluster. */
  readonly bootstraps: boolean
  /** Whether this node is configured to enforce foreign keys. */
  readonly foreignKeys: boolean
  /** Overrides the newest supported level, for testing future levels. @default the newest */
  readonly newest?: number
}

export class FeatureLevel {
  readonly #components: FeatureLevelComponents
  readonly #selfId: string
  readonly #newest: number
  readonly #foreignKeys: boolean
  readonly #lifetime = new AbortController()
  #role = new AbortController()
  #isNew: boolean
  #raising: Promise<void> | undefined
  /** The members that did not respond or support only older levels, with the reasons. */
  #behind: readonly string[] = []

  constructor(
    components: FeatureLevelComponents,
    { selfId, bootstraps, foreignKeys, newest = NEWEST_LEVEL }: FeatureLevelInit,
  ) {
    this.#components = components
    this.#selfId = selfId
    this.#isNew = bootstraps
    this.#newest = newest
    this.#foreignKeys = foreignKeys
  }

  /** The feature level for new log entries. */
  get inForce(): number {
    return this.#components.applied.featureLevel
  }

  /** Whether this node has founded the cluster, and is about to raise its level. A write should wait for that. */
  get isAboutToRise(): boolean {
    return (
      this.#isNew && this.inForce === FIRST_LEVEL && this.#newest > FIRST_LEVEL && this.#behind.length === 0
    )
  }

  /** Call this when this node's role or its leader changes. */
  roleChanged(): void {
    const { consensus, applied } = this.#components
    this.#role.abort()
    this.#role = new AbortController()
    const limits = { timeoutMs: TIMER_MS_MAX, signal: this.#role.signal }
    void consensus.holdFor(async (via) => {
      const leads = via.isLeader && !this.#isNew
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
   * Resolves once `featureLevel` is in force on this node. Otherwise rejects with `CLUSTER_VERSION_MIXED`, before the
   * request has had any effect. `what` names the requested feature in the error message.
   */
  async require(featureLevel: number, { timeoutMs, signal }: CallLimits, what = SESSIONS): Promise<void> {
    const deadlineMs = performance.now() + Math.min(timeoutMs, WAIT_MS)
    while (this.inForce < featureLevel) {
      if (this.inForce >= AUTO_UPGRADE_LEVEL_MAX) throw notFinalized(what)
      if (signal?.aborted === true || performance.now() >= deadlineMs) {
        throw mixed(
          `${what} can be used once every member of the cluster runs a version that knows them`,
          this.#behind,
        )
      }
      await sleep(POLL_MS)
    }
  }

  /**
   * Puts the newest level into force, on the leader. Rejects with `CLUSTER_VERSION_MIXED` if a member does not support
   * it or does not respond, and as `Consensus.propose` does.
   */
  async finalize(limits: CallLimits): Promise<void> {
    // Catch up first, in case an earlier leader has already raised the level.
    await this.#components.consensus.readIndex(limits)
    if (this.inForce >= this.#newest) return
    if ((await this.#knownByAll()) < this.#newest) {
      throw mixed('an upgrade can be finalised once every member runs the new version', this.#behind)
    }
    if (this.inForce < TENANT_LEVEL) await this.#components.exemptExisting?.(limits)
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
    if (fields.configured === fields.inForce) return
    if (this.inForce < FOREIGN_KEYS_LEVEL) {
      logger.warn(fields, 'database.foreign_keys has no effect until you run "debros cluster finalize"')
    } else if (!consensus.isLeader) {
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

  async #raise(): Promise<void> {
    const { consensus, logger } = this.#components
    const { signal } = this.#lifetime
    const limits = { timeoutMs: DEFAULT_TIMEOUT_MS, signal }
    let pauseMs = PAUSE_MS.first
    while (!signal.aborted && consensus.isLeader && this.inForce < this.#newest) {
      try {
        if (!this.#isNew) this.#isNew = await this.#hasNoData(limits)
        const allowed = this.#isNew ? this.#newest : AUTO_UPGRADE_LEVEL_MAX
        const known = Math.min(allowed, await this.#knownByAll())
        if (known > this.inForce) {
          await this.#putInForce(known, limits)
          this.#isNew = false
          logger.debug({ featureLevel: known }, 'raised the feature level, which every member supports')
          continue
        }
        if (this.inForce >= allowed && this.#behind.length === 0) {
          logger.info(
            { featureLevel: this.#newest },
            'every member runs the new version; "debros cluster finalize" enables its new features and rules out a downgrade',
          )
          return
        }
      } catch (error) {
        logger.debug({ error: errorMessage(error) }, 'could not raise the feature level; retrying')
      }
      await pause(pauseMs, signal)
      pauseMs = Math.min(pauseMs * PAUSE_MS.factor, PAUSE_MS.max)
    }
  }

  /**
   * Whether the cluster is still empty and at the first feature level. That happens if a new cluster's leader stopped
   * before raising the level.
   */
  async #hasNoData(limits: CallLimits): Promise<boolean> {
    if (this.inForce > FIRST_LEVEL) return false
    await this.#components.consensus.readIndex(limits)
    const { featureLevel, requests } = this.#components.applied
    return featureLevel === FIRST_LEVEL && requests.last === 0
  }

  async #putInForce(
    featureLevel: number,
    limits: CallLimits,
    via = this.#components.consensus,
  ): Promise<void> {
    await via.propose(
      encodeCommand({ kind: 'rules-raised', featureLevel, foreignKeys: this.#foreignKeys }),
      limits,
    )
  }

  /** The newest level that every member supports. A member that does not respond counts as the first level. */
  async #knownByAll(): Promise<number> {
    const { consensus, rpc } = this.#components
    const { signal } = this.#lifetime
    const behind: string[] = []
    const others = consensus.config.members.filter(({ id }) => id !== this.#selfId)
    const known = await Promise.all(
      others.map(async (member) => {
        try {
          const info = await askNodeInfo(rpc, member, { signal })
          const other = otherRevision(info)
          const featureLevel = other === undefined ? info.featureLevel : info.featureLevel - 1
          if (featureLevel < this.#newest)
            behind.push(`${member.id} runs ${info.version}${other ? ` with ${other}` : ''}`)
          return featureLevel
        } catch (error) {
          behind.push(`${member.id} does not respond: ${errorMessage(error)}`)
          return FIRST_LEVEL
        }
      }),
    )
    this.#behind = behind
    return Math.min(this.#newest, ...known)
  }
}

function mixed(message: string, behind: readonly string[]): DebrosError {
  const why = behind.length > 0 ? ` (${behind.join('; ')})` : ''
  return new DebrosError('CLUSTER_VERSION_MIXED', `${message}${why}; nothing was done`, { retryable: true })
}

function notFinalized(what: string): DebrosError {
  return new DebrosError(
    'CLUSTER_VERSION_MIXED',
    `${what} can be used once the upgrade of the cluster is final: run "debros cluster finalize" when every member ` +
      'runs the new version and none has to go back; nothing was done',
    { retryable: true },
  )
}
