import { type Bug, edit, unit } from './mutant.ts'

/** What goes into databases, and comes out of them, whole. */
export const DATA: readonly Bug[] = [
  {
    id: 'R23',
    title: 'dumps and backups contain everything, and can be restored',
    mutants: [
      {
        what: 'replicas with older rules give other errors for a loaded text',
        edits: [
          edit(
            'src/sql/engine/database.ts',
            'analyses.featureLevel >= SQLITE_BUILD_LEVEL',
            'analyses.featureLevel > 0',
          ),
        ],
        caughtBy: [unit('unit/sql/loads', 'an error by older rules is what it was')],
      },
      {
        what: 'the data of a virtual table is added to what it has when it is created',
        edits: [
          edit(
            'src/sql/dump/inspect-text.ts',
            'if (!this.#owners.some((owner) => name.startsWith(owner)))',
            'if (!this.#owners.some((owner) => name === owner))',
          ),
        ],
        caughtBy: [unit('unit/sql/virtual-tables', 'is searched and changed as in the program that made it')],
      },
      {
        what: 'a file whose rows nobody can read is loaded',
        edits: [
          edit(
            'src/sql/dump/load-checks.ts',
            'if (found === undefined) continue',
            'if (found === undefined || fileBytes > 0) continue',
          ),
        ],
        caughtBy: [
          unit('unit/sql/dump/scratch', 'a value that could not be read later is refused, and found'),
        ],
      },
    ],
  },
]
