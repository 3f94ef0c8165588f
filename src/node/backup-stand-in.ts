/**
 * The leader makes the automatic backups. If it was started without their settings, the first member that has them stands
 * in, so that an election cannot end the backups. Two members may briefly both act, as two leaders may.
 */
import type { Checkup } from '../api/index.ts'
import { BackgroundJob, repeat } from '../base/system/index.ts'
import type { Consensus } from '../cluster/index.ts'

/** Checkups write to every member's disk, so they should be rare. */
const POLL_MS_MAX = 30_000

interface BackupStandInComponents {
  readonly consensus: Pick<Consensus, 'isLeader' | 'leaderId' | 'status'>
  readonly checkups: (signal: AbortSignal) => Promise<readonly Checkup[]>
}

interface BackupStandInInit {
  readonly nodeId: string
  /** The interval between backups. */
  readonly intervalMs: number
}

export class BackupStandIn extends BackgroundJob {
  readonly #components: BackupStandInComponents
  readonly #init: BackupStandInInit
  /** The last term whose leader was found to make backups. Its settings cannot change within the term. */
  #preparedTerm: number | undefined
  /** The term in which this node stands in. */
  #ownTerm: number | undefined

  constructor(components: BackupStandInComponents, init: BackupStandInInit) {
    super()
    this.#components = components
    this.#init = init
  }

  get isActive(): boolean {
    return this.#ownTerm === this.#components.consensus.status.term
  }

  protected async run(): Promise<void> {
    await repeat(Math.min(this.#init.intervalMs, POLL_MS_MAX), this.signal, () => this.#check())
  }

  async #check(): Promise<void> {
    const { consensus, checkups } = this.#components
    const { term } = consensus.status
    if (consensus.isLeader || consensus.leaderId === undefined || term === this.#preparedTerm) return
    const members = await checkups(this.signal).catch(() => []) // the next round asks again
    const leader = members.find((one) => one.leader)?.found
    if (leader?.backups?.length) this.#preparedTerm = term
    const [first] = members
      .flatMap(({ id, found }) => (found?.ready && found.backups?.length ? id : []))
      .sort()
    this.#ownTerm = leader?.backups?.length === 0 && first === this.#init.nodeId ? term : undefined
  }
}
