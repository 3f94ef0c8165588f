import { type Bug, edit, unit } from './mutant.ts'

const POOL = 'src/sql/threads/draft-pool.ts'
const ON_TIP = 'src/services/batches/tip-transaction.ts'
const tips = (title: string) => unit('cluster/tips', `tips - ${title}`)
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
        what: 'a transaction begins on the tip without a read index of its own',
        edits: [
          edit('src/services/batches/line.ts', 'this.#lease !== undefined && !this.#willCatchUp', 'false'),
        ],
        caughtBy: [
          tips('a transaction sees a write that was acknowledged before its BEGIN, without the lease'),
        ],
      },
      {
        what: "the tip is not rebuilt after another node's write",
        edits: [
          edit(
            'src/sql/drafts/lineage.ts',
            'if (place > this.#applied + 1) this.break()',
            'if (place > this.#applied + 1) return',
          ),
        ],
        caughtBy: [tips('a write that slips in before a commit makes its successors start again')],
      },
      {
        what: 'a read on the tip shows a commit in flight',
        edits: [edit(ON_TIP, 'isDeepStrictEqual(applied.values, result.values)', 'true')],
        caughtBy: [tips('a read shows nothing that has not committed')],
      },
      {
        what: 'any RETURNING on the tip is shown at once',
        edits: [edit(ON_TIP, '!returnsOwnRow(step)', 'false')],
        caughtBy: [tips('an INSERT that reads shows nothing that has not committed')],
      },
      {
        what: "a read on the tip is compared with a version that lacks the transaction's own writes",
        edits: [edit('src/sql/drafts/tip.ts', 'overlaps === false', 'true')],
        caughtBy: [tips('a read after a write that undoes the sale shows nothing that has not committed')],
      },
      {
        what: 'any count on the tip is shown at once',
        edits: [edit(ON_TIP, 'return isSureCount(', 'return true || isSureCount(')],
        caughtBy: [tips('the count of an UPDATE shows nothing that has not committed')],
      },
      {
        what: 'a ROLLBACK on the tip does not wait for the commits before it',
        edits: [edit(ON_TIP, 'return (await this.#isFounded())', 'return true')],
        caughtBy: [tips('a new id rests on no commit that has failed, at ROLLBACK')],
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
