/**
 * The consistency check. At an interval the leader puts a digest entry into the log, and every replica hashes its state
 * as of that entry. The key-value part is read from disk. The databases contribute stored hashes of their blocks, which
 * the scrub checks against the disk. The leader compares the digests, and puts the result into the log, so every node can
 * report it.
 *
 * A difference means that data was corrupted without a checksum noticing, or that applying the log was not
 * deterministic. Diverged nodes replace their state with the leader's, as if they had lost it (`src/raft/state-loss.ts`),
 * but only if a majority agrees with the leader. Otherwise they keep running: after a systematic error, that could be
 * most of the cluster. A diverged leader first transfers leadership to a member that agrees with the majority.
 */
import type { IntegrityReport } from '../../api/index.ts'
import { DebrosError, errorMessage, type Logger } from '../../base/index.ts'
import { BackgroundJob, repeat } from '../../base/system/index.ts'
import type { PeerAddress, Rpc } from '../../p2p/index.ts'
import { DigestAnswer, DigestQuery, RepairRequest } from '../../wire/index.ts'
import { encodeCommand } from '../codec/command-codec.ts'
import type { Consensus } from '../consensus.ts'
import { DEFAULT_TIMEOUT_MS, DIGEST_TIMEOUT_MS } from '../defaults.ts'
import type { Scrub, ScrubVerdict } from './scrub.ts'
import type { StateDigest, StateDigests } from './state-digests.ts'

const DIGEST = 'cluster/digest'
const REPAIR = 'cluster/repair'

type Peer = PeerAddress & { readonly id: string }

interface IntegrityComponents {
  readonly consensus: Consensus
  readonly rpc: Rpc
  readonly digests: StateDigests
  readonly scrub: Pick<Scrub, 'run' | 'verdict'>
  /** Makes this node replace its whole state with the leader's. */
  readonly replaceState: (reason: Error) => void
  readonly logger: Logger
}

interface IntegrityInit {
  readonly selfId: string
  /** The interval between consistency checks; 0 disables them. */
  readonly intervalMs: number
}

export class Integrity extends BackgroundJob {
  readonly #components: IntegrityComponents
  readonly #init: IntegrityInit
  #last: IntegrityReport | undefined

  constructor(components: IntegrityComponents, init: IntegrityInit) {
    super()
    this.#components = components
    this.#init = init
    components.rpc.handle(DIGEST, 'member', async (bytes, { signal }) =>
      DigestAnswer.encode(await this.#ownState(DigestQuery.decode(bytes), signal)),
    )
    components.rpc.handle(REPAIR, 'member', async (bytes) => {
      this.#repair(RepairRequest.decode(bytes))
      return new Uint8Array()
    })
  }

  protected async run(): Promise<void> {
    const { intervalMs } = this.#init
    const { signal } = this
    if (intervalMs === 0) return
    await Promise.all([
      repeat(intervalMs, signal, () => this.#check()),
      this.#components.scrub.run(intervalMs, signal),
    ])
  }

  /** Handles the result of a consistency check, which every replica receives through the log. */
  reported(report: IntegrityReport): void {
    const { logger } = this.#components
    if (report.index <= (this.#last?.index ?? 0)) return
    this.#last = report
    const { index, agreeing, diverged, unchecked } = report
    if (diverged.length === 0) {
      logger.debug({ index, agreeing, unchecked }, 'the replicas are equal')
      return
    }
    const at = new Date(report.timeMs).toISOString()
    logger.error(
      { index, diverged, agreeing, unchecked, at },
      agreeing.length === 0
        ? `DATA DIVERGED: at log index ${index} the data of ${diverged.join(', ')} is corrupt or differs, and there is no majority to repair it from (docs/operating/recovery.md)`
        : `DATA DIVERGED: at log index ${index} the data of ${diverged.join(', ')} differs from that of ${agreeing.join(', ')}; repair starts once a majority of the members agree and have completed a scrub`,
    )
  }

  async #check(): Promise<void> {
    const { consensus, scrub, logger } = this.#components
    if (!consensus.isLeader) return
    try {
      // A single node has no peers to compare with. It runs the check only when the scrub's verdict has changed, to
      // raise or clear the corruption alarm.
      const isAlarmed = (this.#last?.diverged.length ?? 0) > 0
      if (consensus.config.members.length < 2 && (await scrub.verdict()).isCorrupt === isAlarmed) return
      await this.#compare(this.signal)
    } catch (error) {
      // Any divergence will be reported by the next check, on this leader or its successor.
      logger.warn(
        { error: errorMessage(error) },
        'the consistency check could not be completed; retrying at the next interval',
      )
    }
  }

  async #compare(signal: AbortSignal): Promise<void> {
    const { consensus } = this.#components
    const limits = { timeoutMs: DIGEST_TIMEOUT_MS, signal }
    const { index } = await consensus.propose(encodeCommand({ kind: 'digest' }), limits)
    const { members } = consensus.config
    const states = new Map(
      await Promise.all(
        members.map(async (member) => [member.id, await this.#stateOf(member, index, signal)] as const),
      ),
    )
    const report = compareDigests(index, Date.now(), states)
    await consensus.propose(encodeCommand({ kind: 'report', report }), limits)
    const sources = repairSources(report, states)
    if (report.diverged.includes(this.#init.selfId)) {
      const voters = [...sources, ...report.agreeing].filter((id) => consensus.config.voters.includes(id))
      if (voters.length === 0) return
      const heirs = new Map(voters.map((id) => [id, Number(sources.includes(id))]))
      await consensus.transferLeadership(heirs, { timeoutMs: DEFAULT_TIMEOUT_MS, signal })
    }
    if (sources.length === 0) return
    const diverged = members.filter(({ id }) => report.diverged.includes(id))
    await Promise.all(diverged.map((member) => this.#orderRepair(member, { sources: [...sources] }, signal)))
  }

  async #stateOf(member: Peer, index: number, signal: AbortSignal): Promise<DigestAnswer | undefined> {
    const { rpc, logger } = this.#components
    const timeoutMs = DIGEST_TIMEOUT_MS
    const query = { index, timeoutMs }
    try {
      if (member.id === this.#init.selfId) return await this.#ownState(query, signal)
      return DigestAnswer.decode(
        await rpc.call(member, DIGEST, DigestQuery.encode(query), { timeoutMs, signal }),
      )
    } catch (error) {
      logger.debug({ id: member.id, index, error: errorMessage(error) }, 'no digest from a member')
      return undefined
    }
  }

  async #ownState({ index, timeoutMs }: DigestQuery, signal: AbortSignal): Promise<DigestAnswer> {
    const { digests, scrub } = this.#components
    const limit = AbortSignal.timeout(Math.min(timeoutMs, DIGEST_TIMEOUT_MS))
    const digest = await digests.at(index, AbortSignal.any([signal, limit, this.signal]))
    return { ...digest, ...(await scrub.verdict()) }
  }

  async #orderRepair(member: Peer, request: RepairRequest, signal: AbortSignal): Promise<void> {
    if (member.id === this.#init.selfId) return this.#repair(request)
    const limits = { timeoutMs: DEFAULT_TIMEOUT_MS, signal }
    await this.#components.rpc.call(member, REPAIR, RepairRequest.encode(request), limits)
  }

  /**
   * Replaces this node's state with the leader's, but only if the leader is still one of the verified `sources`.
   * Otherwise, the next consistency check decides again.
   */
  #repair({ sources }: RepairRequest): void {
    const { consensus, replaceState } = this.#components
    if (!sources.some((id) => id === consensus.leaderId)) return
    const message = `the data of this node differs from that of ${sources.join(', ')}`
    replaceState(new DebrosError('SQL_DATABASE_DAMAGED', message, { retryable: true }))
  }
}

/** The state that each member reports; undefined if it has not responded. */
type MemberStates = ReadonlyMap<string, (StateDigest & ScrubVerdict) | undefined>

/**
 * Compares the members' digests. Corrupt members do not count toward the majority, because their digests are built from
 * stored hashes that no longer match their pages.
 */
export function compareDigests(index: number, timeMs: number, states: MemberStates): IntegrityReport {
  const sides = new Map<string, string[]>()
  const unchecked: string[] = []
  const corrupt: string[] = []
  for (const [id, state] of states) {
    const digest = digestOf(state)
    if (state === undefined) unchecked.push(id)
    else if (state.isCorrupt) corrupt.push(id)
    else sides.set(digest, [...(sides.get(digest) ?? []), id])
  }
  const compared = states.size - unchecked.length - corrupt.length
  const majority = [...sides.values()].find((side) => 2 * side.length > compared) ?? []
  const diverged = [...[...sides.values()].filter((side) => side !== majority).flat(), ...corrupt]
  return { index, timeMs, agreeing: majority, diverged, unchecked }
}

/**
 * The members whose state may replace that of diverged members. A repair destroys data, so there are two conditions.
 *
 * First, the sources must have been scrubbed, and must be a majority of all members that are not known to be corrupt,
 * including unresponsive members.
 *
 * Second, a majority of all members must report the same digest as the sources, as evidence that the sources have lost
 * no updates. Corrupt members count toward this majority, because a digest is built from stored hashes, which a corrupt
 * page does not change.
 */
export function repairSources({ agreeing }: IntegrityReport, states: MemberStates): readonly string[] {
  const sources = agreeing.filter((id) => states.get(id)?.isScrubbed)
  const eligible = [...states.values()].filter((state) => state?.isCorrupt !== true)
  const digest = digestOf(states.get(sources[0] ?? ''))
  const witnesses = [...states.values()].filter((state) => digestOf(state) === digest)
  return 2 * sources.length > eligible.length && 2 * witnesses.length > states.size ? sources : []
}

function digestOf(state: StateDigest | undefined): string {
  return `${state?.sql} ${state?.kv}`
}
