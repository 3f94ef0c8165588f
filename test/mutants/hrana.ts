import { type Bug, edit, unit } from './mutant.ts'

const HRANA = 'src/server/gateway/hrana'
const TESTS = 'cluster/hrana'

export const HRANA_BUGS: readonly Bug[] = [
  {
    id: 'R61',
    title: 'a libSQL client applies a transaction twice or in part',
    mutants: [
      {
        what: 'a stream forgets that its transaction was lost',
        edits: [edit(`${HRANA}/stream.ts`, '? abortedHandle(error) :', '? undefined :')],
        caughtBy: [unit(TESTS, 'after a transaction was lost, nothing runs until ROLLBACK')],
      },
      {
        what: 'an unknown outcome keeps the code of its cause',
        edits: [edit(`${HRANA}/responses.ts`, " && error.outcome === 'not-applied'", '')],
        caughtBy: [unit(TESTS, 'an unknown outcome never looks like SQLITE_BUSY')],
      },
    ],
  },
]
