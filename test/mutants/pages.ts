import { type Bug, edit, unit } from './mutant.ts'

const APPLIED_STATE = 'src/raft/applied-state.ts'
const LOSS_TESTS = 'unit/raft/state-loss'
const GOES_ON = 'state loss - a follower asks its leader, and goes on from the snapshot with its own log'

/** R31 */
export const PAGES: readonly Bug[] = [
  {
    id: 'R31',
    title: 'a node that gets what it lacks from another one ends up with other data',
    mutants: [
      {
        what: 'a block is taken from this node although its page was replaced or damaged since the last checkpoint',
        edits: [
          edit(
            'src/sql/engine/known-blocks.ts',
            'return Buffer.compare(sha256(bytes), digest) === 0 ? bytes.subarray(0, length) : undefined',
            'return bytes.subarray(0, length)',
          ),
        ],
        caughtBy: [
          unit(
            'unit/sql/known-blocks',
            'known blocks - never with other bytes than asked for, if pages were replaced or damaged',
          ),
        ],
      },
      {
        what: 'a node that has lost its state answers reads as if it had an empty one',
        edits: [edit(APPLIED_STATE, 'const NO_STATE = -1', 'const NO_STATE = 0')],
        caughtBy: [unit(LOSS_TESTS, GOES_ON)],
      },
      {
        what: 'what was committed while the state was lost is not applied to the new one',
        edits: [
          edit(
            APPLIED_STATE,
            'this.applier.continueFrom(snapshot, entries)',
            'this.applier.continueFrom(snapshot, [])',
          ),
        ],
        caughtBy: [unit(LOSS_TESTS, GOES_ON)],
      },
      {
        what: 'the state is replaced before the log begins with the snapshot, so that a crash leaves neither',
        edits: [
          edit(
            APPLIED_STATE,
            'const isAdopted = this.#driver.keeper.adopt(snapshot, { keepsNoEntries }, (error) => {',
            'this.applier.continueFrom(snapshot, core.entriesAfter(snapshot.index))\n    const isAdopted = this.#driver.keeper.adopt(snapshot, { keepsNoEntries }, (error) => {',
          ),
        ],
        caughtBy: [unit(LOSS_TESTS, GOES_ON)],
      },
      {
        what: 'the leader deletes a snapshot that it is sending for a repair',
        edits: [edit('src/raft/log-persister.ts', 'keeper.inUse(core)', 'core.snapshotsInUse')],
        caughtBy: [unit(LOSS_TESTS, 'state loss - the leader keeps a snapshot until its transfer has ended')],
      },
      {
        what: 'a snapshot counts although the log begins with a later one, which is damaged',
        edits: [edit('src/raft/state-loss.ts', 'snapshot.index > (begin?.index ?? 0) && ', '')],
        caughtBy: [
          unit(LOSS_TESTS, 'state loss - a snapshot from before the beginning of its log is of no use'),
        ],
      },
    ],
  },
]
