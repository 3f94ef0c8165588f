import { type Bug, edit, unit } from './mutant.ts'

const TOMBSTONES = 'unit/cluster/state-machine/tombstones'
const ERASED = unit('cluster/erasure', 'erasing - leaves deleted rows, keys and namespaces in no file')

export const DELETION: readonly Bug[] = [
  {
    id: 'R45',
    title: 'deleted data does not come back, and erased data is in no file',
    mutants: [
      {
        what: 'a repair of the key-value store forgets the tombstones of its snapshot',
        edits: [
          edit(
            'src/cluster/state-machine/kv-origin.ts',
            'new Tombstones(about?.namespaces)',
            'new Tombstones()',
          ),
        ],
        caughtBy: [
          unit(TOMBSTONES, 'a deletion - has the same effect after a snapshot, a restart and a repair'),
        ],
      },
      {
        what: 'a late retry deletes a namespace that was reopened',
        edits: [edit('src/cluster/state-machine/tombstones.ts', 'if (seen !== (', 'if (seen > (')],
        caughtBy: [
          unit(
            TOMBSTONES,
            'a deletion - purges in bounded steps, rejects late writes, and is not repeated by a retry',
          ),
        ],
      },
      {
        what: "LevelDB's manifest keeps the name of an erased key",
        edits: [edit('src/kv/leveldb/write-buffer.ts', 'this.#db.reopen?.()', 'undefined')],
        caughtBy: [ERASED],
      },
      {
        what: 'free slots of the page file keep erased rows',
        edits: [
          edit(
            'src/sql/pages/page-store.ts',
            '(this.#born[slot] ?? 0) !== 0 && this.#writer',
            'this.#writer',
          ),
        ],
        caughtBy: [ERASED],
      },
    ],
  },
]
