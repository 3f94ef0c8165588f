import { type Bug, edit, unit } from './mutant.ts'

const TESTS = 'cluster/migrate'

export const MIGRATIONS: readonly Bug[] = [
  {
    id: 'R64',
    title: 'a migration changes data in a way that was not rehearsed',
    mutants: [
      {
        what: 'a file is applied although another has come between',
        edits: [edit('src/cli/migrate/history.ts', ' END,', " ELSE 'late' END,")],
        caughtBy: [unit(TESTS, 'migrate - a runner with other files outdates the rehearsal')],
      },
      {
        what: 'a rehearsal can commit',
        edits: [
          edit('src/services/batches/transaction.ts', 'if (this.#isRehearsal) throw', 'if (false) throw'),
        ],
        caughtBy: [unit(TESTS, 'rehearsal - does not conflict with writers, and cannot commit')],
      },
    ],
  },
]
