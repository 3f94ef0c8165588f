/** The rows of a result. Only a limited number is shown at a time, so that a large result is as fast as a small one. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { Result } from '../contract.ts'
import { Scroll } from './parts.tsx'
import type { Sort } from './table-sql.ts'
import { isNumeric, Text, Value } from './values.tsx'

const STEP = 200

export type Rows = Pick<Extract<Result, { kind: 'rows' }>, 'columns' | 'types' | 'rows'>

export function Grid({
  result: { columns, types, rows },
  label,
  edit,
  sort,
  sortBy,
  renderCell,
}: {
  readonly result: Rows
  readonly label: string
  readonly edit?: ((row: number) => void) | undefined
  readonly sort?: Sort | undefined
  readonly sortBy?: (column: string) => void
  readonly renderCell?: (row: Rows['rows'][number], column: number) => JSX.Element
}): JSX.Element {
  const [shown, setShown] = useState(STEP)
  const direction = sort?.isDescending ? 'descending' : 'ascending'
  const first = rows.slice(0, STEP)
  const isNumber = columns.map((_, i) => {
    const cells = first.map((row) => row[i] ?? null).filter((cell) => cell !== null)
    return cells.length > 0 && cells.every(isNumeric)
  })
  return (
    <>
      <Scroll label={label}>
        <table>
          <thead>
            <tr>
              {edit && (
                <th scope="col">
                  <span class="unseen">Edit</span>
                </th>
              )}
              {columns.map((name, i) => (
                <th
                  scope="col"
                  key={i}
                  class={isNumber[i] ? 'number' : undefined}
                  aria-sort={sort?.column === name ? direction : undefined}
                >
                  {sortBy && types[i] !== 'blob' ? (
                    <button
                      type="button"
                      class="plain"
                      aria-label={`Sort by ${name}`}
                      onClick={() => sortBy(name)}
                    >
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
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, shown).map((row, at) => (
              <tr key={at} onDblClick={edit && (() => edit(at))}>
                {edit && (
                  <td>
                    <button
                      type="button"
                      class="plain"
                      aria-label={`Edit row ${at + 1}`}
                      onClick={() => edit(at)}
                    >
                      ✎
                    </button>
                  </td>
                )}
                {row.map((cell, i) => (
                  <td key={i} class={isNumeric(cell) ? 'number' : undefined}>
                    {renderCell?.(row, i) ?? <Value cell={cell} />}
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
