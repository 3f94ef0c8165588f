/**
 * Expires the outcomes that request deduplication keeps. State machines cannot decide that: they only know the times of
 * log entries, which come from leaders' clocks, and those may be wrong or be adjusted. So every node records on its
 * monotonic clock when each part of the log was applied, and the leader proposes an entry that names the expired
 * outcomes. It counts only time that it has observed itself.
 *
 * The notes outlast the process, or a node that restarts often would never expire anything, and load more outcomes at
 * each start. A reboot invalidates them, because it restarts the monotonic clock.
 */
import { errorMessage, FIRST_LEVEL, type Logger } from '../../base/index.ts'
import { BackgroundJob, repeat } from '../../base/system/index.ts'
import { readBootId } from '../../kv/index.ts'
import type { PeerBookStore } from '../../p2p/index.ts'
import { OUTCOME_LIMITS } from '../../raft/dedup/index.ts'
import { encodeCommand } from '../codec/command-codec.ts'
import type { Consensus } from '../consensus.ts'
import { DEFAULT_TIMEOUT_MS } from '../defaults.ts'
import type { NodeStateMachine } from './state-machine.ts'

const CHECK_INTERVAL_MS = 60_000

export interface OutcomeExpiryComponents {
  readonly consensus: Pick<Consensus, 'isLeader' | 'propose'>
  readonly stateMachine: Pick<NodeStateMachine, 'requests' | 'featureLevel'>
  /** Keeps the notes for the next process. */
  readonly notes: PeerBookStore
  readonly logger: Logger
  /** Identifies the current boot of the operating system. @default Linux's boot id */
  readonly bootId?: () => Promise<string | undefined>
  /** Milliseconds on a monotonic clock that all processes share. @default process.hrtime */
  readonly now?: () => number
}

export interface OutcomeExpiryInit {
  /** Notes about the log of another cluster do not count. */
  readonly clusterId: string
}

interface Seen {
  readonly index: number
  readonly atMs: number
}

export class OutcomeExpiry extends BackgroundJob {
  readonly #components: OutcomeExpiryComponents
  readonly #clusterId: string
  readonly #now: () => number
  /** When each index had been applied, oldest first. Only the newest expired record is kept. */
  #seen: Seen[] = []
  /** Undefined if the system has no boot id. Stored notes could then be from an earlier boot, with another clock. */
  #bootId: string | undefined

  constructor(components: OutcomeExpiryComponents, { clusterId }: OutcomeExpiryInit) {
    super()
    this.#components = components
    this.#clusterId = clusterId
    this.#now = components.now ?? (() => Number(process.hrtime.bigint() / 1_000_000n))
  }

  protected async run(): Promise<void> {
    await this.resume()
    // Checks immediately, because the process may exit before the first interval.
    await this.look()
    await repeat(CHECK_INTERVAL_MS, this.signal, () => this.look())
  }

  /** Continues with the notes of the last process. Never rejects. */
  async resume(): Promise<void> {
    const { notes, logger, bootId = readBootId } = this.#components
    this.#bootId = await bootId()
    try {
      this.#seen = parseNotes(await notes.read(), this.#head).filter(({ atMs }) => atMs <= this.#now())
    } catch (error) {
      logger.debug({ error: errorMessage(error) }, 'outcomes of requests will be kept longer')
    }
  }

  /** Stored notes are valid only if these fields match. */
  get #head(): Pick<Notes, 'clusterId' | 'bootId'> | undefined {
    return this.#bootId === undefined ? undefined : { clusterId: this.#clusterId, bootId: this.#bootId }
  }

  async #note(seen: Seen): Promise<void> {
    const { notes, logger } = this.#components
    this.#seen.push(seen)
    if (this.#head === undefined) return
    try {
      await notes.write(JSON.stringify({ ...this.#head, seen: this.#seen }))
    } catch (error) {
      logger.debug({ error: errorMessage(error) }, 'could not save the ages of request outcomes')
    }
  }

  /** Call this regularly on every node. Never rejects. */
  async look(): Promise<void> {
    const { consensus, stateMachine, logger } = this.#components
    const { last, forgottenThrough } = stateMachine.requests
    const now = this.#now()
    if (last > (this.#seen.at(-1)?.index ?? 0)) await this.#note({ index: last, atMs: now })
    const old = this.#seen.findLast(({ atMs }) => atMs <= now - OUTCOME_LIMITS.ageMaxMs)
    if (old === undefined) return
    this.#seen = this.#seen.slice(this.#seen.indexOf(old))
    const { index: through } = old
    if (through <= forgottenThrough || stateMachine.featureLevel === FIRST_LEVEL || !consensus.isLeader)
      return
    try {
      const entry = encodeCommand({ kind: 'requests-forgotten', through })
      await consensus.propose(entry, { timeoutMs: DEFAULT_TIMEOUT_MS, signal: this.signal })
    } catch (error) {
      logger.debug({ error: errorMessage(error) }, 'old outcomes of requests were not deleted yet')
    }
  }
}

interface Notes {
  readonly clusterId: string
  readonly bootId: string
  readonly seen: readonly Seen[]
}

/** Empty if the notes are missing, or from another cluster or boot. Throws if they are corrupt. */
function parseNotes(text: string | undefined, head: Pick<Notes, 'clusterId' | 'bootId'> | undefined): Seen[] {
  if (text === undefined || head === undefined) return []
  const { clusterId, bootId, seen }: Partial<Notes> = JSON.parse(text)
  if (clusterId !== head.clusterId || bootId !== head.bootId || !Array.isArray(seen)) return []
  return seen.filter(({ index, atMs }) => Number.isSafeInteger(index) && Number.isFinite(atMs))
}
