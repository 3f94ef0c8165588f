/**
 * Divides the leader's free disk space among the SQL writes in flight, whose sizes are unknown until they have run. One
 * write at a time gets most of it. The others get a small share, and run again in their turn if that was too little.
 *
 * Each entry carries its own budget. A running total would need no second run, but would make the exact page count of
 * every write replicated state, so writes could no longer share a transaction.
 */
import { type CallLimits, withinLimits } from '../../base/index.ts'
import type { Consensus } from '../consensus.ts'
import type { DiskReserve } from './disk-reserve.ts'

/** The part of the space that is set aside for small shares. Each takes `SHARE` of what is left of that. */
const POOL = 1 / 8
const SHARE = 1 / 64
/** Enough for a row with many indexes. */
const BYTES_MIN = 128 * 1024
const APPLY_LIMITS = { timeoutMs: 600_000 }

interface PageBudgetsComponents {
  readonly disk: Pick<DiskReserve, 'changeableBytes'>
  readonly consensus: Pick<Consensus, 'inherited' | 'readIndex'>
}

type Propose<T> = (changedBytesMax: number) => Promise<T>

export class PageBudgets {
  readonly #components: PageBudgetsComponents
  /** Resolves when the last write in line for the large budget is done. */
  #line: Promise<void> | undefined
  #sharedBytes = 0

  constructor(components: PageBudgetsComponents) {
    this.#components = components
  }

  /** Whether `large` would not wait. An earlier leader's entry may have a large budget, too. */
  get isIdle(): boolean {
    return this.#line === undefined && this.#components.consensus.inherited
  }

  async small<T>(propose: Propose<T>): Promise<T> {
    const bytes = budgetOf((this.#components.disk.changeableBytes * POOL - this.#sharedBytes) * SHARE)
    this.#sharedBytes += bytes
    try {
      return await propose(bytes)
    } finally {
      this.#sharedBytes -= bytes
    }
  }

  async large<T>(propose: Propose<T>, limits: CallLimits): Promise<T> {
    const { disk, consensus } = this.#components
    const [before, turn] = [this.#line, Promise.withResolvers<void>()]
    this.#line = turn.promise
    const end = (): void => {
      if (this.#line === turn.promise) this.#line = undefined
      turn.resolve()
    }
    try {
      if (before !== undefined)
        await withinLimits<void>(limits, 'not-applied', (done) => void before.then(() => done(undefined)))
      const result = await propose(budgetOf(disk.changeableBytes * (1 - POOL)))
      end()
      return result
    } catch (error) {
      // A write goes on running after its caller has timed out.
      Promise.resolve(before)
        .then(() => consensus.readIndex(APPLY_LIMITS))
        .then(end, end)
      throw error
    }
  }
}

function budgetOf(bytes: number): number {
  return Math.min(Math.max(BYTES_MIN, Math.floor(bytes)), 2 ** 43) // some file systems report exabytes
}
