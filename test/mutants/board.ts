import { type Bug, edit, unit } from './mutant.ts'

const TESTS = 'cluster/board-rules'

export const BOARD: readonly Bug[] = [
  {
    id: 'R75',
    title: 'the app from `debros init` lets an outsider into a team',
    mutants: [
      {
        what: 'a membership can be moved to another team',
        edits: [edit('examples/board/migrations/0001_rules.sql', ' AND new.team = old.team', '')],
        caughtBy: [unit(TESTS, 'board - nobody gets into a team uninvited')],
      },
      {
        what: 'a token outlives its session',
        edits: [edit('examples/board/migrations/0001_rules.sql', " WHERE id = claim(''sid'')", '')],
        caughtBy: [
          unit(
            TESTS,
            "board - a revoked session's token opens nothing, while the user's other sessions work",
          ),
        ],
      },
      {
        what: 'a token without a session passes',
        edits: [edit('examples/board/migrations/0001_rules.sql', "= ''console''", 'IS NULL')],
        caughtBy: [unit(TESTS, 'board - a token that names no session opens nothing')],
      },
      {
        what: 'an unverified address receives invitations',
        edits: [edit('examples/board/debros.json', '"email_verified": true', '')],
        caughtBy: [unit(TESTS, 'board - an unverified address grants nothing')],
      },
    ],
  },
]
