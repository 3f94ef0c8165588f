/** The rows of a result. Only a limited number is shown at a time, so that a large result is as fast as a small one. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { Result } from '../server/console/index.ts'
import { Scroll } from './parts.tsx'
import type { Sort } from './table-sql.ts'
import { isNumeric, Text, Value } from './values.tsx'

const STEP = 200

type Rows = Pick<Extract<Result, { kind: 'rows' }>, 'columns' | 'types' | 'rows'>

export interface Sorting {
  readonly sort?: Sort | undefined
  readonly sortBy?: (column: string) => void
}

export function Grid({ result, label }: { readonly result: Rows; readonly label: string }): JSX.Element {
  const { rows } = result
  const [shown, setShown] = useState(STEP)
  return (
    <>
      <Scroll label={label}>
        <table>
          <thead>
            <tr>
              <Headings result={result} />
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, shown).map((row, at) => (
              <tr key={at}>
                {row.map((cell, i) => (
                  <td key={i} class={isNumeric(cell) ? 'number' : undefined}>
                    <Value cell={cell} />
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
      {rows.length > shown && (
        <button type="button" onClick={() => setShown(shown + STEP * 5)}>
          Show more of {rows.length.toLocaleString()} rows
        </button>
      )}
    </>
  )
}

export function Headings({
  result: { columns, types, rows },
  sort,
  sortBy,
}: Sorting & { readonly result: Rows }): JSX.Element {
  const direction = sort?.isDescending ? 'descending' : 'ascending'
  const first = rows.slice(0, STEP)
  const isNumber = columns.map((_, i) => {
    const cells = first.map((row) => row[i] ?? null).filter((cell) => cell !== null)
    return cells.length > 0 && cells.every(isNumeric)
  })
  return (
    <>
      {columns.map((name, i) => (
        <th
          scope="col"
          key={i}
          class={isNumber[i] ? 'number' : undefined}
          aria-sort={sort?.column === name ? direction : undefined}
        >
          {sortBy && types[i] !== 'blob' ? (
            <button type="button" class="plain" aria-label={`Sort by ${name}`} onClick={() => sortBy(name)}>
              <Text text={name} />
            </button>
          ) : (
            <Text text={name} />
          )}
          {types[i] && (
            <small>
              <Text text={types[i]} />
            </small>
          )}
        </th>
      ))}
    </>
  )
}
