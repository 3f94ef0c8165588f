import { type Bug, edit, unit } from './mutant.ts'

/** The budget of work, and who may lift it. */
export const BUDGETS: readonly Bug[] = [
  {
    id: 'R41',
    title: 'replicas stop a write at different points, or a restricted caller lifts its limit',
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
      {
        what: "a restricted caller's own timeout replaces the operator's",
        edits: [edit('src/services/sql/time-limits.ts', 'own === 0 || isUntrusted(tenant) ?', 'own === 0 ?')],
        caughtBy: [
          unit(
            'unit/services/sql/time-limits',
            "restricted callers and wallets - cannot lift the operator's timeout",
          ),
        ],
      },
    ],
  },
]
