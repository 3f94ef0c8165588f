import { edit, type Mutant, unit } from './mutant.ts'

const TESTS = 'unit/sql/row-security/row-security'
const LEVEL_4_TESTS = 'unit/sql/legacy/rules-level-4'

/** Quiet ways to break docs/row-level-security.md. */
export const RESTRICTED_CALLERS_LEVEL: readonly Mutant[] = [
  {
    what: 'a row satisfies its own rule',
    edits: [edit('src/sql/row-security/row-security.ts', 'verdict === VERDICT.denied', 'verdict === -1')],
    caughtBy: [unit(TESTS, 'a row cannot satisfy its own rule')],
  },
  {
    what: 'a schema change binds a name in a rule to another table',
    edits: [edit('src/sql/row-security/schema-change.ts', 'isSafe ? rule.pinned :', 'isSafe ? rule.allow :')],
    caughtBy: [unit(TESTS, 'a column that disappears closes the table, until it is back')],
  },
  {
    what: 'entries of feature level 4 are replayed with other checks',
    edits: [
      edit('src/sql/legacy/ruled-table.ts', 'const allowed = this.#allows(verb)', "const allowed = '1'"),
    ],
    caughtBy: [unit(LEVEL_4_TESTS, 'entries of feature level 4 keep their outcomes, holes included')],
  },
  {
    what: 'callers whom rules limit share the results of followed queries',
    edits: [
      edit(
        'src/feeds/queries/live-queries.ts',
        'JSON.stringify([namespace, statement, caller, !publicCaller]',
        'JSON.stringify([namespace, statement]',
      ),
    ],
    caughtBy: [
      unit(
        'cluster/row-callers',
        'row callers - a row that changes hands leaves one live query, and enters another',
      ),
    ],
  },
  {
    what: 'followers do not notice which tables a new rule reads',
    edits: [edit('src/feeds/rows/visible-changes.ts', 'change.table.toLowerCase() === RULES_TABLE', 'false')],
    caughtBy: [
      unit(
        'cluster/row-callers',
        'row callers - a row that changes hands leaves one feed of changes, and enters another',
      ),
    ],
  },
  {
    what: 'a caller who gets more rights continues a feed without the rows that it could not read',
    edits: [edit('src/feeds/rows/allowed-feed.ts', 'isPartial: true', 'isPartial: false')],
    caughtBy: [
      unit('property/allowed-feed', 'rows by rules - conditions, new columns, cursors and closed tables'),
    ],
  },
  {
    what: 'the SQL service trusts the caller in the options of a restricted principal',
    edits: [
      edit(
        'src/services/sql/database-service.ts',
        "typeof access === 'string' ? caller : access",
        "typeof access === 'string' ? caller : (caller ?? access)",
      ),
    ],
    caughtBy: [
      unit(
        'cluster/service-authorization',
        'a restricted principal sees only its rows, without a caller or with another',
      ),
    ],
  },
  {
    what: 'reads in an I/O worker ignore row-level security',
    edits: [
      edit(
        'src/server/workers/bridge/database.ts',
        "typeof access === 'string' ? options.caller : access",
        'options.caller',
      ),
    ],
    caughtBy: [
      unit(
        'cluster/service-authorization',
        'reads in an I/O worker apply row-level security, also to a query that others have run',
      ),
    ],
  },
  {
    what: 'a caller that is undefined makes the call unrestricted',
    edits: [
      edit(
        'src/api/known-options.ts',
        'if (!needsValue) continue',
        'if (!needsValue || Reflect.get(options, name) === undefined) continue',
      ),
    ],
    caughtBy: [unit('cluster/overlooked-mistakes', 'a caller that is no object is rejected')],
  },
]
