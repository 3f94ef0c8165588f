import { type Bug, edit, unit } from './mutant.ts'

/** Fair shares of the log. */
export const SHARES: readonly Bug[] = [
  {
    id: 'R40',
    title: 'a caller gets more than a fair share, or loses a write to it',
    mutants: [
      {
        what: 'a turn ends when its caller gives up, although the entry is still in the log',
        edits: [
          edit(
            'src/cluster/log/admission.ts',
            'const settled = ended.catch(() => {})',
            "const settled = ended.catch(() => {})\nlimits.signal?.addEventListener('abort', () => end(0))",
          ),
        ],
        caughtBy: [
          unit(
            'unit/cluster/log/admission',
            'admission - a caller who gives up does not free the turn of an entry that is still in the log',
          ),
        ],
      },
      {
        what: 'a write keeps its turn while it waits for a write lease',
        edits: [edit('src/cluster/log/admission.ts', 'end(0)', 'void waiting.then(() => end(0))')],
        caughtBy: [
          unit(
            'unit/cluster/log/write-leases',
            'write leases - a waiting write holds no turn of its fair share',
          ),
        ],
      },
      {
        what: 'a transaction gets the write lease while earlier writes are in flight',
        edits: [edit('src/cluster/log/lease-queues.ts', '!this.#inFlight.has(namespace)', 'true')],
        caughtBy: [
          unit(
            'unit/cluster/log/write-leases',
            'write leases - the first holder waits for writes in flight, and later writes wait for it',
          ),
        ],
      },
      {
        what: 'a stopped trial keeps the statements that it had completed',
        edits: [
          edit(
            'src/sql/engine/database.ts',
            'const isStopped = command.isTrial === true && results.some((result) => isTimeout(result, command))',
            'const isStopped = false\nif (command.isTrial && results.some((result) => isTimeout(result, command))) results = TRIAL_STOPPED',
          ),
        ],
        caughtBy: [
          unit(
            'unit/sql/trials',
            'trials - one that is stopped leaves no trace, and the request is then applied once',
          ),
        ],
      },
    ],
  },
]
