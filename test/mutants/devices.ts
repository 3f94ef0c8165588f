import { type Bug, edit, unit } from './mutant.ts'

const WRITES = 'src/sql/sync/device-writes.ts'
const TESTS = 'unit/sql/sync/device-writes'

/** Quiet ways to break what docs/offline-sync.md promises for offline writes. */
export const DEVICES: readonly Bug[] = [
  {
    id: 'R30',
    title: 'a write of a device is applied twice, or lost without a word',
    mutants: [
      {
        what: 'a write that comes again is applied again if it was the last',
        edits: [
          edit(WRITES, 'if (write.number <= last) continue', 'if (write.number < last) continue'),
          edit(WRITES, 'if (write.after !== last)', 'if (write.after > last)'),
        ],
        caughtBy: [
          unit(TESTS, 'device writes - are applied once, however often and in whatever pieces they come'),
        ],
      },
      {
        what: 'a refusal is forgotten when the next write comes',
        edits: [edit(WRITES, 'Math.min(known, last)', 'last')],
        caughtBy: [
          unit(
            TESTS,
            'device writes - no refusal is forgotten before the device knows it: rather, nothing more is taken',
          ),
        ],
      },
      {
        what: 'a device that was removed registers and repeats in one step',
        edits: [edit(WRITES, 'this.#command.statements.length > 0', 'statements.length > 0')],
        caughtBy: [
          unit(TESTS, 'device writes - one that was removed is told, and never repeats what was applied'),
        ],
      },
      {
        what: "a write's filter runs on a table from which a cascade removed only hidden rows",
        edits: [
          edit('src/sql/conflicts/removed-rows.ts', 'count.readable(query)', 'count.readable(query) + 1'),
        ],
        caughtBy: [unit('unit/sql/sync/removed-rows', 'removed rows - hidden ones never decide the outcome')],
      },
      {
        what: 'a key counts as held if any row has it, even if the write has added its own under another',
        edits: [edit('src/sql/conflicts/write-run.ts', 'written.isSubsetOf(shown) && ', '')],
        caughtBy: [unit('unit/sql/sync/write-effects', 'write effects - generated keys that are taken')],
      },
    ],
  },
]
