/** Under rules, a read equals the same query on a copy that holds only the visible rows. No code of row-level security makes that copy. */
import { isDeepStrictEqual } from 'node:util'
import type { SqlEngine, SqlResult } from '../../../src/sql/index.ts'
import type { RowCaller } from '../../../src/sql/portable/index.ts'
import { restoreInto, snapshotOf, stmt, TestEngine } from '../../unit/sql/support.ts'
import type { Catalog } from '../catalog.ts'
import { AMPLE_STEPS, type Request, statementsOf } from '../script.ts'
import { expectSame } from './finding.ts'
import { rowsIn } from './replica.ts'

let copy = new TestEngine()

/** Returns how many results it could judge. */
export function expectVisibleRows(
  engine: SqlEngine,
  catalog: Catalog,
  request: Request,
  results: readonly SqlResult[],
): number {
  const asCaller = (sql: string): string => withIdentity(sql, request.caller as RowCaller)
  const rules = new Map(
    rowsIn(engine)("SELECT on_table, allow FROM debros_rules WHERE action = 'read'").map(([table, allow]) => [
      String(table),
      asCaller(String(allow)),
    ]),
  )
  const tables = catalog.relations.filter(({ name, kind }) => kind === 'table' && rules.has(name))
  // A view with a rule shows hidden rows on purpose.
  const opensRows = catalog.relations.some(({ name, kind }) => kind === 'view' && rules.has(name))
  if (copy.engine.failure !== undefined) copy = new TestEngine()
  restoreInto(copy.engine, snapshotOf(engine))
  const hiding = [
    ...tables.map(
      ({ name, key }) =>
        `CREATE TEMP TABLE hidden_${name} AS SELECT ${key} FROM ${name} WHERE CASE WHEN ${rules.get(name)} THEN 0 ELSE 1 END`,
    ),
    'DROP TABLE IF EXISTS debros_rules',
    'PRAGMA foreign_keys = OFF',
    ...catalog.triggers.map((name) => `DROP TRIGGER ${name}`),
    ...tables.map(({ name, key }) => `DELETE FROM ${name} WHERE (${key}) IN hidden_${name}`),
  ]
  if (copy.failure(hiding, { stepsMax: AMPLE_STEPS }) !== undefined) return 0
  const judged = statementsOf(request).filter((statement, i) => {
    const actual = sortedRows(results[i])
    if (actual === undefined || (opensRows && /\bv\d/.test(statement.sql))) return false
    const run = (...settings: string[]): string[] | undefined =>
      sortedRows(
        copy
          .apply([...settings.map((sql) => stmt(sql)), { ...statement, sql: asCaller(statement.sql) }], {
            mode: 'request',
            stepsMax: AMPLE_STEPS,
          })
          .at(-1),
      )
    const expected = run()
    if (isDeepStrictEqual(actual, expected)) return true
    // The plans differ, so a result that depends on the plan proves nothing.
    const unindexed = catalog.indexes.map(({ name }) => `DROP INDEX IF EXISTS ${name}`)
    const others = [
      run('PRAGMA reverse_unordered_selects = ON'),
      run(...unindexed, 'PRAGMA automatic_index = OFF'),
    ]
    if (expected === undefined || others.some((other) => !isDeepStrictEqual(other, expected))) return false
    expectSame('a restricted read differs from one of the visible rows', actual, expected)
    return true
  })
  return judged.length
}

export function withIdentity(sql: string, { id, claims }: RowCaller): string {
  // Unlike a literal, a function has no effect on the plan, and is not a column's position.
  const call = (value: unknown): string =>
    `coalesce(${typeof value === 'string' ? `'${value}'` : (value ?? 'NULL')}, NULL)`
  return sql.replaceAll('caller()', call(id)).replaceAll("claim('role')", call(claims?.role))
}

/** Of values that a collation takes for equal, DISTINCT, UNION and GROUP BY may return any. */
function sortedRows(result: SqlResult | undefined): string[] | undefined {
  if (result?.kind !== 'rows') return undefined
  return result.values
    .map((row) => row.map((value) => `${typeof value} ${value}`.toLowerCase().trimEnd()).join())
    .sort()
}
