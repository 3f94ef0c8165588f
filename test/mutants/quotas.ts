import { type Bug, edit, unit } from './mutant.ts'

const SIZES = 'src/kv/machine/sizes.ts'

/** Quiet ways to break the storage quotas of docs/operating/multi-tenancy.md. */
export const QUOTAS: readonly Bug[] = [
  {
    id: 'R47',
    title: 'a namespace stores more than its quota',
    mutants: [
      {
        what: 'counting begins in the middle of a batch, and misses it',
        edits: [edit(SIZES, 'written !== this.#writing; await written)', 'written !== this.#writing; )')],
        caughtBy: [
          unit('unit/kv/machine/sizes', 'are exact if they are counted during writes (buffered: false)'),
        ],
      },
    ],
  },
]
