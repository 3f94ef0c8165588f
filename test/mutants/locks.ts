import { type Bug, edit, unit } from './mutant.ts'

const LOCKS = 'src/client/services/network-locks.ts'
const REVOCATION = 'src/backup/full/locks.ts'
const RESTORE_TESTS = 'cluster/restored-locks'
const STAYS_TAKEN = 'restore - a lock cannot be renewed, and stays taken while its holder does not know'
const STAMPS = 'src/cluster/state-machine/log-time.ts'
const FROM_THE_QUESTION =
  'locks - the time that is left counts from the question, because the answer may be late'
const NEVER_FASTER =
  'stamps - log time is never faster than real time, whatever the clocks show, and whoever leads'

export const LOCK_BUGS: readonly Bug[] = [
  {
    id: 'R28',
    title: 'a lock has two holders, or a key ends early',
    mutants: [
      {
        what: 'the time for which a lock is held counts from the answer',
        edits: [
          edit(
            LOCKS,
            'this.#untilMs = askedMs + ttlMs\n    this.#wait(ttlMs / BEATS)',
            'this.#untilMs = performance.now() + ttlMs\n    this.#wait(ttlMs / BEATS)',
          ),
        ],
        caughtBy: [unit('unit/client/services/network-locks', FROM_THE_QUESTION)],
      },
      {
        what: 'the time for which a renewed lock is held counts from the answer',
        edits: [
          edit(
            LOCKS,
            'else this.#untilMs = askedMs + ttlMs',
            'else this.#untilMs = performance.now() + ttlMs',
          ),
        ],
        caughtBy: [unit('unit/client/services/network-locks', FROM_THE_QUESTION)],
      },
      {
        what: 'a restore frees a lock whose holder does not know',
        edits: [edit(REVOCATION, 'expected, value: EMPTY, ttlMs }', 'expected, value: EMPTY, ttlMs: 1 }')],
        caughtBy: [unit(RESTORE_TESTS, STAYS_TAKEN)],
      },
      {
        what: 'a caller that arrives during a restore overtakes the revoked holder',
        edits: [edit(REVOCATION, '[barrier, ...arrivals]', '[barrier, ...arrivals.slice(0, 1)]')],
        caughtBy: [
          unit(
            RESTORE_TESTS,
            'restore - a caller that arrives during the revocation does not overtake the holder',
          ),
        ],
      },
      {
        what: 'a restore revives the tickets of a backup',
        edits: [edit('src/backup/full/restoration.ts', 'if (lockOf(put) !== undefined) continue', '')],
        caughtBy: [
          unit(
            RESTORE_TESTS,
            "restore - the backup's locks stay released, and an app's keys under lock/ return",
          ),
        ],
      },
      {
        what: 'a new leader counts time that its predecessor has counted',
        edits: [
          edit(
            STAMPS,
            'this.#seen = { seenIndex: index, seenMs: this.#now() }',
            'this.#seen = { ...this.#seen, seenIndex: index }',
          ),
        ],
        caughtBy: [unit('unit/cluster/state-machine/stamps', NEVER_FASTER)],
      },
    ],
  },
]
