/** Exports many rows of a table. */
import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { STALE } from '../sql/portable/index.ts'
import { useActing, useRunSql } from './acting.tsx'
import { type Format, fileOf, type RowParts, rowPartsOf, save } from './export.ts'
import { countText } from './parts.tsx'
import { assertUnchanged, rowOf, type ShownRow, selectAll } from './row-sql.ts'
import { useAction, useShared } from './state.tsx'
import { withStrictNames } from './statements.ts'
import { readSchema, type Table } from './table-sql.ts'

interface ExportRowsInit {
  readonly table: Table
  readonly rows: readonly ShownRow[]
  readonly from: string
}

/** Exports the selected rows or, if there are none, all rows of the clause `from`. */
export function ExportRows({ table, rows, from }: ExportRowsInit): JSX.Element {
  const { connection, say } = useShared()
  const { user } = useActing()
  const runSql = useRunSql()
  const [count, setCount] = useState(0)
  const [isBusy, act] = useAction((problem) => say(`Nothing was exported: ${problem}`, true))
  const running = useRef<AbortController>(undefined)
  const cancel = (): void => running.current?.abort(new Error('the export was cancelled'))
  useEffect(() => cancel, [])

  /** Reads the rows again, because the grid has only the start of long values. */
  async function* selectedRows(signal: AbortSignal): RowParts {
    const statements = [
      ...rows.map((row) => assertUnchanged(table, row, [])),
      ...rows.map((row) => rowOf(table, row)),
    ]
    const { results } = await runSql(
      { statements, transaction: true, typed: true, level: 'linearizable' },
      signal,
    )
    const message = results.find((result) => result.kind === 'error')?.message
    if (message && !message.includes(STALE)) throw new Error(message)
    const found = results.slice(rows.length).flatMap((result) => (result.kind === 'rows' ? result.rows : []))
    if (message || found.length !== rows.length) throw new Error('a row has changed. Refresh, and try again.')
    yield found
  }
  async function checkColumns(signal: AbortSignal): Promise<void> {
    const current = (await readSchema(connection, signal)).find(({ name }) => name === table.name)
    if (JSON.stringify(current?.columns) !== JSON.stringify(table.columns))
      throw new Error('the columns have changed. Refresh, and try again.')
  }
  async function run(format: Format): Promise<void> {
    running.current = new AbortController()
    const { signal } = running.current
    setCount(0)
    await checkColumns(signal)
    const sql = withStrictNames(`${selectAll(table)} ${from}`)
    const parts =
      rows.length > 0
        ? selectedRows(signal)
        : rowPartsOf(await connection.open('export', { sql, user }, signal))
    const columns = table.columns.map(({ name }) => name)
    const { file, total } = await fileOf(format, columns, parts, setCount)
    // A column may have been added between the first check and the snapshot.
    await checkColumns(signal)
    signal.throwIfAborted()
    save(`${table.name}.${format.toLowerCase()}`, file)
    say(`Exported ${countText(total, 'row')}`)
  }
  const label = rows.length > 0 ? 'Export selected' : 'Export all'
  return (
    <span class="copy-as">
      {isBusy ? `Exporting, ${countText(count, 'row')} so far` : label}
      {(['CSV', 'JSON'] as const).map((format) => (
        <button
          type="button"
          class="plain"
          key={format}
          aria-label={`${label} as ${format}`}
          aria-disabled={isBusy}
          onClick={() => act(() => run(format))}
        >
          {format}
        </button>
      ))}
      {isBusy && (
        <button type="button" class="plain" onClick={cancel}>
          Cancel
        </button>
      )}
    </span>
  )
}
