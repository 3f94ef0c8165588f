import { type Bug, edit, unit } from './mutant.ts'

const POOL = 'src/sql/threads/draft-pool.ts'
const TESTS = 'unit/sql/drafts/drafts'

export const DRAFTS: readonly Bug[] = [
  {
    id: 'R55',
    title: 'an interactive transaction does not see one current version of its database',
    mutants: [
      {
        what: 'a draft begins before the read index',
        edits: [
          edit(
            'src/services/batches/transaction.ts',
            `      await this.#backend.readIndex(call.namespace, call.left())
      this.#draft = await this.#backend.draft(call, state)`,
            `      this.#draft = await this.#backend.draft(call, state)
      await this.#backend.readIndex(call.namespace, call.left())`,
          ),
        ],
        caughtBy: [
          unit(
            'unit/services/batches/coordinator',
            'a draft begins after the read index, which is taken after the lease',
          ),
          unit('sim/transactions', 'simulation - interactive transactions are strictly serializable'),
        ],
      },
      {
        what: "a draft's version is only pinned while a statement runs",
        edits: [edit(POOL, 'for (const { pin } of this.#drafts) versions.add(pin.version)', '')],
        caughtBy: [
          unit(TESTS, 'stays intact while its pages are replaced and evicted, and is released at the end'),
        ],
      },
      {
        what: 'a draft that moves to another thread opens the newest version there',
        edits: [edit(POOL, 'file: pin.file', 'file: pinOf(this.#readers, this.#keys, namespace).file')],
        caughtBy: [unit(TESTS, 'lets drafts continue in another thread while a statement blocks theirs')],
      },
    ],
  },
]
