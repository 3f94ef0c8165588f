/** The files of one process's catch-up log: slow, in any order, and failing now and then. */
import type { Prng } from '../../../src/base/index.ts'
import type { Callback, Entry } from '../../../src/raft/index.ts'
import type { CatchUpStore } from '../../../src/raft/types.ts'

export function createSimCatchUpStore(components: {
  readonly prng: Prng
  readonly schedule: (delayUs: number, run: () => void) => void
  readonly happened: (what: string) => void
}): CatchUpStore {
  const { prng, schedule, happened } = components
  const files = new Map<number, readonly Entry[]>()
  const later = <T>(done: Callback<T>, run: () => T): void =>
    schedule(prng.between(100, 30_000), () => {
      if (prng.chance(0.02)) done(new Error('EIO'), undefined as never)
      else done(undefined, run())
    })
  return {
    write: (first, entries, done) => later(done, () => void files.set(first, entries)),
    read: (first, done) => {
      happened('catch-up log read')
      later(done, () => files.get(first) ?? [])
    },
    remove: (first, done) => later(done, () => void files.delete(first)),
  }
}
