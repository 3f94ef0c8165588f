import { type Bug, edit, unit } from './mutant.ts'

/** The budget of work. */
export const BUDGETS: readonly Bug[] = [
  {
    id: 'R41',
    title: 'replicas stop a write at different points',
    mutants: [
      {
        what: 'a used connection may spend the whole budget, although a new one would need more',
        edits: [
          edit(
            'src/sql/sqlite/execution-guard.ts',
            'isEstimate ? limit.steps / ESTIMATE_FACTOR : limit.steps',
            'limit.steps',
          ),
        ],
        caughtBy: [unit('property/sql-work', 'a restricted caller')],
      },
    ],
  },
]
