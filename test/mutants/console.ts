import { type Bug, edit, unit } from './mutant.ts'

export const CONSOLE: readonly Bug[] = [
  {
    id: 'R68',
    title: 'the console exceeds the rights of its user',
    mutants: [
      {
        what: "the right to write also shows other callers' failed requests",
        edits: [edit('src/services/inspection/inspection.ts', "'admin'", "'write'")],
        caughtBy: [unit('cluster/inspection', "inspection - is only for the namespace's administrators")],
      },
      {
        what: 'the permission to load a file also allows point-in-time recovery',
        edits: [
          edit('src/server/console/call.ts', "pitr: { permission: 'all'", "pitr: { permission: 'load'"),
        ],
        caughtBy: [
          unit(
            'cluster/console',
            'console - point-in-time recovery needs all permissions, and changes one namespace',
          ),
        ],
      },
      {
        what: 'the login providers of other namespaces are listed',
        edits: [edit('src/auth/oidc/end-users.ts', 'return own.map(', 'return this.#providers.map(')],
        caughtBy: [
          unit('cluster/console', 'console - lists the login providers of one namespace, without secrets'),
        ],
      },
    ],
  },
]
