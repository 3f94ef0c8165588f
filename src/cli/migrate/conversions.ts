/**
 * Compares the values of columns whose affinity a migration changes. SQLite converts such values as it copies them, and
 * silently turns '007' into 7. The values are compared as multisets, because a rebuild may change keys and rowids too.
 */
import { quoteIdentifier } from '../../sql/portable/index.ts'
import type { MigrationConnection } from './connection.ts'

export type ColumnName = readonly [table: string, column: string]

export interface Conversion {
  readonly from: ColumnName
  readonly to: ColumnName
}

export interface ComparedValues {
  /** How many old values the new column does not preserve. */
  readonly count: number
  /** One of those as an SQL literal, and what it becomes, if that is evident. */
  readonly example: string
  /** Whether the new column has all the old values, apart from the rounding and spelling of numbers. */
  readonly isCopy: boolean
}

/** Precedes the file, so that its old values need to be saved only once an affinity has turned out to change. */
export const BEFORE_FILE = 'SAVEPOINT debros_before_file'

/** The form in which `v` is compared: a string counts as a number only if that number is written the same way. */
const EXACT = `iif(typeof(v) = 'text' AND v IN (CAST(CAST(v AS NUMERIC) AS TEXT), CAST(CAST(v AS REAL) AS TEXT),
  format('%!.16g', v)), CAST(v AS NUMERIC), v)`
/** The comparison applies numeric affinity to `v`, so it holds for every string that SQLite would convert. */
const ROUNDED = 'iif(v = CAST(v AS NUMERIC), CAST(v AS REAL), v)'

/** https://sqlite.org/datatype3.html#determination_of_column_affinity. `type` is in upper case. */
export function affinityOf(type: string, isStrict: boolean): string {
  if (type.includes('INT')) return 'INTEGER'
  if (/CHAR|CLOB|TEXT/.test(type)) return 'TEXT'
  if (type === '' || type.includes('BLOB') || (isStrict && type === 'ANY')) return 'BLOB'
  return /REAL|FLOA|DOUB/.test(type) ? 'REAL' : 'NUMERIC'
}

/** Undoes the file, saves the old values, and has `runFile` run it again. */
export async function compareValues<One extends Conversion>(
  connection: MigrationConnection,
  conversions: readonly One[],
  runFile: () => Promise<unknown>,
): Promise<(One & ComparedValues)[]> {
  if (conversions.length === 0) return []
  const saved = (at: number): string => `temp.debros_values_${at}`
  await connection.rows(`ROLLBACK TO ${BEFORE_FILE}`)
  for (const [at, { from }] of conversions.entries())
    await connection.rows(`CREATE TABLE ${saved(at)} AS ${valuesOf(from)}`)
  await runFile()
  const compared: (One & ComparedValues)[] = []
  for (const [at, conversion] of conversions.entries()) {
    const both = `SELECT raw, 1 AS n FROM ${saved(at)} UNION ALL SELECT raw, -1 FROM (${valuesOf(conversion.to)})`
    const { count, gone, becomes } = await differenceOf(connection, both, EXACT)
    const isCopy = gone === null || (await differenceOf(connection, both, ROUNDED)).gone === null
    const example = becomes === null ? `${gone}` : `${gone}, which becomes ${becomes}`
    compared.push({ ...conversion, count, example, isCopy })
  }
  await connection.reset()
  return compared
}

/** The unary plus strips the column's affinity, and COLLATE its collation. */
function valuesOf([table, column]: ColumnName): string {
  return `SELECT +${quoteIdentifier(column)} COLLATE BINARY AS raw FROM main.${quoteIdentifier(table)}`
}

interface Difference {
  readonly count: number
  readonly gone: string | null
  readonly becomes: string | null
}

/**
 * `both` selects the old values with `n` = 1, and the new ones with -1. A value has changed if it is gone and another
 * has appeared. Otherwise its row was deleted, which is `lost-rows`. To fill in a NULL loses nothing.
 */
async function differenceOf(
  connection: MigrationConnection,
  both: string,
  form: string,
): Promise<Difference> {
  const [difference] = await connection.rows<Difference>(`
    WITH surplus AS MATERIALIZED (
      SELECT iif(sum(n) > 0, max(raw) FILTER (WHERE n > 0), max(raw) FILTER (WHERE n < 0)) AS raw, sum(n) AS n
      FROM (SELECT raw, n, iif(typeof(raw) = 'blob', CAST(raw AS TEXT), raw) AS v FROM (${both}))
      GROUP BY ${form} HAVING sum(n) != 0),
    gone AS (SELECT raw, n FROM surplus WHERE n > 0 AND raw NOT NULL),
    example AS MATERIALIZED (SELECT raw FROM gone LIMIT 1)
    SELECT min((SELECT total(n) FROM gone), (SELECT total(-n) FROM surplus WHERE n < 0)) AS count,
      (SELECT iif(length(quote(raw)) > 60, substr(quote(raw), 1, 60) || '...', quote(raw)) FROM example) AS gone,
      (SELECT quote(new.raw) FROM surplus new, example WHERE n < 0 AND typeof(new.raw) IN ('integer', 'real')
        AND CAST(new.raw AS REAL) = CAST(example.raw AS REAL)) AS becomes`)
  return difference ?? { count: 0, gone: null, becomes: null }
}
