import { type Bug, edit, unit } from './mutant.ts'

export const ORM_BUGS: readonly Bug[] = [
  {
    id: 'R66',
    title: 'a value runs as SQL, or a batch is partly applied',
    mutants: [
      {
        what: 'the sql tag takes any object with SQL text for a fragment',
        edits: [
          edit('src/api/statements.ts', 'FRAGMENT in value', "'sql' in value"),
          ...['isOpen', 'placeholders'].map((field) =>
            edit('src/api/statements.ts', `value[FRAGMENT].${field}`, `value[FRAGMENT]?.${field}`),
          ),
        ],
        caughtBy: [unit('unit/api/statements', 'the sql tag - data never becomes SQL')],
      },
      {
        what: 'the sql tag accepts a value inside quotes',
        edits: [edit('src/api/sql-template.ts', 'tokens.start <= at', 'tokens.start === at')],
        caughtBy: [
          unit('unit/api/statements', 'the sql tag - never binds a value to the placeholder of another'),
        ],
      },
      {
        what: "Drizzle's batch sends each statement on its own",
        edits: [
          edit(
            'src/client/drizzle/databases.ts',
            'this.$client.transaction(statements)',
            'Promise.all(statements.map((one) => this.$client.query(one)))',
          ),
        ],
        caughtBy: [unit('cluster/drizzle', 'applies all of a batch, or nothing')],
      },
    ],
  },
]
