/** Finds out with a dry run what foreign keys and triggers would change along with a delete. */
import { useEffect, useState } from 'preact/hooks'
import type { SqlAnswer } from '../server/console/index.ts'
import { quoteIdentifier } from '../sql/portable/index.ts'
import { countText } from './parts.tsx'
import { deleteAllOf, type ShownRow } from './row-sql.ts'
import { textOf, useShared } from './state.tsx'
import { readSchema, type Table } from './table-sql.ts'

/** Returns a sentence for each effect, or undefined while they are counted. */
export function useDeleteEffects(
  table: Table,
  rows: readonly ShownRow[],
  isReal: boolean,
): readonly string[] | undefined {
  const { connection } = useShared()
  const [effects, setEffects] = useState<readonly string[] | undefined>(isReal ? undefined : [])
  async function count(signal: AbortSignal): Promise<string[]> {
    const tables = (await readSchema(connection, signal)).filter(({ isView }) => !isView)
    const counts = tables.map(({ name, references }) => {
      const columns = ['*', ...references.map(({ from }) => quoteIdentifier(from))]
      return { sql: `SELECT ${columns.map((one) => `count(${one})`).join()} FROM ${quoteIdentifier(name)}` }
    })
    const deleting = deleteAllOf(table, rows)
    const body = { statements: [...counts, ...deleting, ...counts], unrestricted: true }
    const { results } = await connection.call<SqlAnswer>('dry-run', body, { signal, slow: true })
    const failed = results.find((result) => result.kind === 'error')
    if (failed) throw new Error(failed.message)
    const numbers = results.map((result) =>
      result.kind === 'rows' ? (result.rows[0]?.map(Number) ?? []) : [],
    )
    return tables.flatMap(({ name, references }, at) => {
      const after = numbers[counts.length + deleting.length + at]
      const [lost = 0, ...cleared] = numbers[at]?.map((before, i) => before - (after?.[i] ?? before)) ?? []
      const others = lost - (name === table.name ? rows.length : 0)
      return [
        ...(others > 0 ? [`This also deletes ${countText(others, 'row')} from ${name}.`] : []),
        ...references.flatMap(({ from }, i) => {
          // Exact unless the table also loses rows whose key was NULL already.
          const count = (cleared[i] ?? 0) - Math.max(lost, 0)
          const isLowerBound = lost > 0 && numbers[at]?.[0] !== numbers[at]?.[i + 1]
          if (isLowerBound && count + lost > 0 && references[i]?.table === table.name && others === 0)
            return `This may set ${name}.${from} to NULL in other rows.`
          return count > 0 ? `This sets ${name}.${from} to NULL in ${countText(count, 'row')}.` : []
        }),
      ]
    })
  }
  useEffect(() => {
    const closed = new AbortController()
    if (isReal)
      void count(closed.signal)
        .catch((error) => [`Cannot tell what else this changes: ${textOf(error)}`])
        .then(setEffects)
    return () => closed.abort()
  }, [])
  return effects
}
