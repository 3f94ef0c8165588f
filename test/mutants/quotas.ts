import { type Bug, edit, unit } from './mutant.ts'

const SIZES = 'src/kv/machine/sizes.ts'

/** Quiet ways to break the storage quotas of docs/operating/multi-tenancy.md. */
export const QUOTAS: readonly Bug[] = [
  {
    id: 'R47',
    title: 'a namespace stores more than its quota',
    mutants: [
      {
        what: 'keys in flight reserve no space',
        edits: [edit('src/auth/tenants/quotas.ts', ' + (this.#reserved.get(name) ?? 0)', '')],
        caughtBy: [unit('cluster/quotas', 'quotas - concurrent writes of keys share the free space')],
      },
      {
        what: 'the space that a batch frees in one key is credited to another',
        edits: [
          edit(
            SIZES,
            'growth += Math.max(0, bytesOf(put) - (replaced',
            'growth += Math.max(-Infinity, bytesOf(put) - (replaced',
          ),
        ],
        caughtBy: [
          unit(
            'cluster/quotas',
            'quotas - the space of a key cannot be spent by each of the batches that free it',
          ),
        ],
      },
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
