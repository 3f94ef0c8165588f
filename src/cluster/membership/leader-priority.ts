/**
 * Moves leadership to the voter with the highest priority. Elections ignore priorities, so priorities never reduce
 * availability.
 *
 * A healthy voter with a priority sends the leader an offer to lead, once per election timeout. The leader transfers
 * leadership only in response to an offer, and thus never to a node that is shutting down. A leader that is itself
 * shutting down cannot wait, so it uses recent offers. Other voters send no offers.
 *
 * Only a leader uploads the off-site archive. So a voter that is set up for that makes offers too, and outranks every
 * voter that is not.
 */
import { errorMessage, type Logger } from '../../base/index.ts'
import { BackgroundJob, pause } from '../../base/system/index.ts'
import type { Rpc } from '../../p2p/index.ts'
import type { RaftSettings } from '../../raft/index.ts'
import { decodeFrame, LeadOffer } from '../../wire/index.ts'
import type { Consensus } from '../consensus.ts'

const OFFER = 'cluster/offer-lead'
const KEEP = 'cluster/keep-lead'
const EMPTY = new Uint8Array(0)

/**
 * A voter periodically offers to lead. It is given leadership only after keeping up with the log for this many
 * consecutive offers.
 */
const STEADY_OFFERS = 5
/** A voter's offer to lead expires after this many election timeouts. */
const OFFER_PERIODS = 3
/** The initial and maximum backoff between transfers to the same node. Each attempt doubles the backoff. */
const BACKOFF_MS = 15_000
const BACKOFF_MS_MAX = 600_000
/** How long leader priorities are ignored after an operator has transferred leadership manually. */
const MANUAL_MS = 300_000
/** What uploading the off-site archive adds to a voter's rank: more than any priority in an offer. */
const ARCHIVE_RANK = 2 ** 32

export interface LeaderPriorityComponents {
  readonly consensus: Pick<
    Consensus,
    'status' | 'config' | 'leader' | 'configCommitted' | 'servesCatchUp' | 'hears' | 'transferLeadership'
  >
  readonly rpc: Pick<Rpc, 'handle' | 'call'>
  /** Whether this node serves requests. */
  readonly isReady: () => boolean
  /** Whether the last consistency check found this node's data to be wrong. */
  readonly isDiverged: () => boolean
  readonly isConnected: (peerId: string) => boolean
  readonly logger: Logger
}

interface LeaderPriorityInit {
  readonly selfId: string
  readonly priority: number
  /** Whether this node uploads the off-site archive while it leads. */
  readonly uploadsArchive: boolean
  readonly settings: Pick<RaftSettings, 'electionTimeoutMs'>
  /** Monotonic milliseconds. @default performance.now */
  readonly now?: () => number
}

interface Offer {
  readonly rank: number
  readonly atMs: number
  /** The leader's term and commit index when the offer arrived. */
  readonly term: number
  readonly commit: number
  /**
   * The number of consecutive offers at which the voter was caught up. Caught up means that it had applied everything
   * committed at the time of its previous offer.
   */
  readonly steady: number
}

export class LeaderPriority extends BackgroundJob {
  readonly #components: LeaderPriorityComponents
  readonly #init: LeaderPriorityInit
  readonly #now: () => number
  readonly #offers = new Map<string, Offer>()
  /**
   * The last attempt to transfer leadership to each node, with its backoff. The backoff applies even after a success,
   * because needing another transfer soon means that the node could not stay leader.
   */
  readonly #attempts = new Map<string, { readonly atMs: number; readonly backoffMs: number }>()
  /**
   * After an operator has made this node the leader, it declines other voters' offers to lead, in this term and until
   * `untilMs`.
   */
  #kept = { term: 0, untilMs: 0 }
  /** After an operator has made this node step down, it does not offer to lead until this time. */
  #abstainsUntilMs = 0
  #transferring = false

  constructor(components: LeaderPriorityComponents, init: LeaderPriorityInit) {
    super()
    this.#components = components
    this.#init = init
    this.#now = init.now ?? (() => performance.now())
    const { rpc, consensus } = components
    rpc.handle(OFFER, 'member', async (bytes, { peerId }) => {
      const offer = decodeFrame('offer to lead', () => LeadOffer.decode(bytes))
      const member = consensus.config.members.find((one) => one.peerId === peerId)
      if (member !== undefined && this.#accepts(member.id, offer)) await this.#transfer(member.id)
      return EMPTY
    })
    rpc.handle(KEEP, 'member', async () => {
      this.#kept = { term: consensus.status.term, untilMs: this.#now() + MANUAL_MS }
      return EMPTY
    })
  }

  protected async run(): Promise<void> {
    if (rankOf(this.#init) === 0) return
    while (await pause(this.#init.settings.electionTimeoutMs, this.signal)) await this.offer()
  }

  /** Sends the leader one offer to take over leadership, if this node is fit to lead. */
  async offer(): Promise<void> {
    const { consensus, isReady, isDiverged, isConnected } = this.#components
    const { selfId, priority, uploadsArchive } = this.#init
    const { voters, members } = consensus.config
    if (!voters.includes(selfId) || !isReady() || this.#now() < this.#abstainsUntilMs) return
    // A diverged node must not lead: it would serve wrong data and spread it through snapshots.
    if (isDiverged()) return
    // If this node cannot reach a majority, its campaign would depose the leader without winning.
    const reached = members.filter(
      ({ id, peerId }) => voters.includes(id) && (id === selfId || isConnected(peerId)),
    )
    if (2 * reached.length <= voters.length) return
    const appliedIndex = consensus.status.applied
    await this.#tellLeader(OFFER, LeadOffer.encode({ priority, uploadsArchive, appliedIndex }))
  }

  /**
   * Call this on the former leader after an operator has transferred leadership, so that priorities do not undo the
   * transfer. `to` is the successor, if the operator chose one.
   */
  async steppedDown(to: string | undefined): Promise<void> {
    if (to === undefined) this.#abstainsUntilMs = this.#now() + MANUAL_MS
    else await this.#tellLeader(KEEP, EMPTY)
  }

  /** Maps each voter to its rank, for choosing a stopping leader's successor. Unhealthy voters get rank 0. */
  successors(): ReadonlyMap<string, number> {
    const { consensus } = this.#components
    this.#expire(consensus.status.term, this.#now())
    const ranks = new Map(consensus.config.voters.map((id) => [id, 0]))
    for (const [id, { rank, steady }] of this.#offers) {
      if (steady > 0 && consensus.hears(id)) ranks.set(id, rank)
    }
    return ranks
  }

  async #tellLeader(method: string, request: Uint8Array): Promise<void> {
    const { consensus, rpc, logger } = this.#components
    const { leader } = consensus
    if (leader === undefined || leader.id === this.#init.selfId || this.signal.aborted) return
    try {
      await rpc.call(leader, method, request, { timeoutMs: this.#offerMs, signal: this.signal })
    } catch (error) {
      logger.debug({ method, error: errorMessage(error) }, 'a call about leader priority failed')
    }
  }

  get #offerMs(): number {
    return OFFER_PERIODS * this.#init.settings.electionTimeoutMs
  }

  /** Records an offer, and returns whether to transfer leadership now. */
  #accepts(id: string, offer: LeadOffer): boolean {
    const { role, term, commit, config } = this.#components.consensus.status
    if (role !== 'leader' || !config.voters.includes(id)) return false
    const atMs = this.#now()
    this.#expire(term, atMs)
    const attempt = this.#attempts.get(id)
    if (attempt !== undefined && atMs < attempt.atMs + attempt.backoffMs) return false
    const last = this.#offers.get(id)
    const steady = last !== undefined && offer.appliedIndex >= last.commit ? last.steady + 1 : 0
    const rank = rankOf(offer)
    this.#offers.set(id, { rank, atMs, term, commit, steady })
    if (rank <= rankOf(this.#init) || steady < STEADY_OFFERS) return false
    if ([...this.#offers.values()].some((other) => other.rank > rank && other.steady > 0)) return false
    return this.#mayStepDown(atMs)
  }

  #expire(term: number, nowMs: number): void {
    for (const [id, offer] of this.#offers) {
      if (offer.term !== term || nowMs - offer.atMs > this.#offerMs) this.#offers.delete(id)
    }
    for (const [id, { atMs, backoffMs }] of this.#attempts) {
      if (nowMs - atMs > backoffMs + BACKOFF_MS_MAX) this.#attempts.delete(id)
    }
  }

  #mayStepDown(nowMs: number): boolean {
    const { consensus, isReady } = this.#components
    const { term, transferTarget } = consensus.status
    if (this.signal.aborted || !isReady() || !consensus.configCommitted) return false
    if (this.#transferring || transferTarget !== undefined) return false
    if (term === this.#kept.term && nowMs < this.#kept.untilMs) return false
    return !consensus.servesCatchUp
  }

  async #transfer(to: string): Promise<void> {
    const { consensus, logger } = this.#components
    const last = this.#attempts.get(to)
    const backoffMs = last === undefined ? BACKOFF_MS : Math.min(2 * last.backoffMs, BACKOFF_MS_MAX)
    this.#attempts.set(to, { atMs: this.#now(), backoffMs })
    const addsArchive = !this.#init.uploadsArchive && (this.#offers.get(to)?.rank ?? 0) >= ARCHIVE_RANK
    this.#offers.delete(to)
    this.#transferring = true
    try {
      const why = addsArchive ? 'uploads the off-site archive' : 'has a higher priority'
      logger.info({ to }, `transferring leadership to node ${to}, which ${why}`)
      await consensus.transferLeadership(to, { timeoutMs: this.#offerMs })
    } catch (error) {
      logger.warn(
        { to, backoffMs, error: errorMessage(error) },
        `leadership transfer to node ${to} failed; retrying after a backoff`,
      )
    } finally {
      this.#transferring = false
    }
  }
}

function rankOf({ priority, uploadsArchive }: Pick<LeadOffer, 'priority' | 'uploadsArchive'>): number {
  return priority + (uploadsArchive ? ARCHIVE_RANK : 0)
}
