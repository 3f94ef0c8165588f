/**
 * Stands in for the write lease, whose timers are real. Safety must not depend on a lease, so this one is worse than the
 * real one: contenders take it by force after a short wait, and its holder does not always notice.
 */
import type { Prng } from '../../../src/base/index.ts'
import { TIMING } from '../../../src/base/index.ts'
import type { Lease } from '../../../src/services/batches/backend.ts'
import type { SimProcess } from './process.ts'

const POLLS_MAX = 30
const POLL_US = 3_000

export class UnreliableLease {
  readonly #prng: Prng
  #holder: Lease | undefined

  constructor(prng: Prng) {
    this.#prng = prng
  }

  async wait(process: SimProcess): Promise<void> {
    for (let left = this.#prng.between(0, POLLS_MAX); left > 0 && this.#holder !== undefined; left--) {
      await process.sleep(POLL_US)
    }
  }

  async acquire(process: SimProcess): Promise<Lease> {
    await this.wait(process)
    const notices = this.#prng.chance(0.5)
    let usedMs = process.clock.now()
    const isHeld = (): boolean =>
      process.clock.now() - usedMs < TIMING.leaseMs.idle && (!notices || this.#holder === lease)
    const lease: Lease = {
      get isHeld() {
        return isHeld()
      },
      during: (work) =>
        work().finally(() => {
          if (isHeld()) usedMs = process.clock.now()
        }),
      release: () => {
        if (this.#holder === lease) this.#holder = undefined
      },
    }
    this.#holder = lease
    return lease
  }
}
