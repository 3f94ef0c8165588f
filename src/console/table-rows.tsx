/** The rows of a table, a page at a time. */
import type { JSX } from 'preact'
import { useCallback, useEffect, useMemo, useState } from 'preact/hooks'
import type { Cell, Result } from '../server/console/index.ts'
import { quoteIdentifier } from '../sql/portable/index.ts'
import { StatementError, useRunSql } from './acting.tsx'
import { ExportRows } from './bulk-actions.tsx'
import { type SheetRow, useCellEdits } from './cell-edits.ts'
import { CopyAs } from './copy-as.tsx'
import { DeleteRows } from './delete-rows.tsx'
import { countText, Line } from './parts.tsx'
import { OutcomeNotice } from './row-changes.tsx'
import { RowDialog } from './row-dialog.tsx'
import { Sheet } from './sheet.tsx'
import { repeat, textOf, useOpened, useShared } from './state.tsx'
import { MissingIndex } from './structure.tsx'
import { PAGE_ROWS, type Place, pageOf, type Selection, type Sort, type Table } from './table-sql.ts'
import { Text } from './values.tsx'

const FIRST: Place = { direction: 'next' }
/** The longest value that the grid shows in full. Opening a row reads all of it. */
const CUT_AT = 400

interface Page {
  readonly place: Place
  readonly sort: Sort | undefined
  readonly filter: string
  readonly rows: readonly SheetRow[]
  readonly keys: readonly (readonly Cell[])[]
  readonly hasMore: boolean
}

interface TableRowsInit {
  readonly table: Table
  /** The filter in force. */
  readonly used: string
  readonly setUsed: (filter: string) => void
  readonly open: (selection: Selection) => void
  readonly reloadSchema: () => Promise<void>
}

/** Starts afresh when the table's definition changes, and keeps only the filter. */
export function TableRows(init: TableRowsInit): JSX.Element {
  const definition = JSON.stringify(init.table)
  const table = useMemo(() => init.table, [definition])
  return <Rows {...init} key={definition} table={table} />
}

function Rows({ table, used, setUsed, open, reloadSchema }: TableRowsInit): JSX.Element {
  const { session } = useShared()
  const runSql = useRunSql()
  const [sort, setSort] = useState<Sort>()
  const [filter, setFilter] = useState(used)
  const [place, setPlace] = useState<Place>(FIRST)
  const [page, setPage] = useState<Page>()
  const [failure, setFailure] = useState<Result>()
  const [opened, setOpened] = useOpened<{ readonly row?: SheetRow; readonly focus?: string | undefined }>()
  const [selected, select] = useState<readonly string[]>([])
  const [deleting, setDeleting] = useOpened<readonly SheetRow[]>()
  const [version, setVersion] = useState(0)
  const refresh = (): void => setVersion((count) => count + 1)
  const refreshAll = (): void => {
    refresh()
    void reloadSchema()
  }
  // An edited row stays in its place, even if it no longer fits the order or the filter.
  const edits = useCellEdits(table, (saved) => {
    if (saved === undefined) refresh()
    else setPage((old) => old && { ...old, rows: old.rows.map((row) => (row.id === saved.id ? saved : row)) })
  })
  const load = useCallback(
    async (signal?: AbortSignal) => {
      try {
        const width = table.key.length + (sort ? 1 : 0)
        const statements = pageOf(table, used, place, sort)
        const { results } = await runSql({ statements, cutAt: CUT_AT, keyColumns: width }, signal)
        setFailure(results.find(({ kind }) => kind === 'error'))
        const all = results.flatMap((result) => (result.kind === 'rows' ? result.rows : []))
        const found = all.slice(0, PAGE_ROWS)
        const inOrder = place.direction === 'next' ? found : found.reverse()
        select([])
        setPage({
          filter: used,
          place,
          sort,
          hasMore: all.length > PAGE_ROWS,
          keys: inOrder.map((row) => row.slice(0, width)),
          rows: inOrder.map((row, i) => {
            const key = row.slice(width - table.key.length, width)
            return { id: JSON.stringify(key.length > 0 ? key : i), key, cells: row.slice(width) }
          }),
        })
      } catch (error) {
        if (signal?.aborted !== true) setFailure({ kind: 'error', message: textOf(error) })
      }
    },
    [runSql, table, used, place, sort],
  )
  useEffect(() => repeat(undefined, load), [load, version])

  const canWrite = session.may.write === true && table.key.length > 0
  const turn = (direction: Place['direction']): void => {
    if (page === undefined || page.sort !== sort) return
    if (table.key.length === 0) {
      const offset = Math.max(0, (page.place.offset ?? 0) + (direction === 'next' ? PAGE_ROWS : -PAGE_ROWS))
      setPlace({ direction: 'next', offset })
      return
    }
    const key = direction === 'next' ? page.keys.at(-1) : page.keys[0]
    setPlace(key === undefined ? FIRST : { direction, key })
  }
  const isFirst =
    page === undefined ||
    (page.place.direction === 'next' ? page.place.key === undefined && !page.place.offset : !page.hasMore)
  const isLast =
    page === undefined || (page.place.direction === 'next' ? !page.hasMore : page.place.key === undefined)
  /** Cycles the column's sort order: ascending, descending, unsorted. */
  const sortBy = (column: string | undefined): void => {
    const isSame = sort?.column === column
    setSort(
      column === undefined || (isSame && sort?.isDescending) ? undefined : { column, isDescending: isSame },
    )
    setPlace(FIRST)
  }
  const selectedRows = page?.rows.filter(({ id }) => selected.includes(id)) ?? []
  const deleteSelected = (): void => setDeleting(canWrite ? selectedRows : undefined)
  const close = (isChanged: boolean): void => {
    setOpened(undefined)
    setDeleting(undefined)
    if (isChanged) refresh()
  }
  const failed = edits.unsaved.findLast(({ outcome }) => outcome)
  return (
    <>
      <Line
        label="Row filter"
        placeholder="SQL condition, such as id > 100"
        text={filter}
        change={setFilter}
        enter={() => {
          setPlace(FIRST)
          setUsed(filter)
          refreshAll()
        }}
      >
        <button type="submit">Filter</button>
        <button type="button" aria-label="Refresh" title="Refresh" onClick={refreshAll}>
          ↻
        </button>
        {sort && failure && (
          <button type="button" onClick={() => sortBy(undefined)}>
            Stop sorting
          </button>
        )}
        {canWrite && (
          <button type="button" class="main" onClick={() => setOpened({})}>
            Insert row
          </button>
        )}
      </Line>
      <StatementError result={failure} />
      {failure?.kind === 'error' && failure.message.startsWith('no such column') && (
        <p>Put text in 'single quotes'. If the table has changed, refresh.</p>
      )}
      {sort && (failure || !isFirst || !isLast) && <MissingIndex table={table} column={sort.column} />}
      {page && !failure && (
        <>
          <Sheet
            table={table}
            rows={page.rows}
            edits={canWrite ? edits : undefined}
            selected={selected}
            select={select}
            deleteSelected={deleteSelected}
            openRow={(row, focus) => setOpened({ row, focus })}
            follow={open}
            sort={page.sort}
            sortBy={sortBy}
          />
          <div class="tools footer">
            <span aria-live="polite">
              {selected.length > 0 && <b>{selected.length} of </b>}
              <RowCount key={version} from={fromOf(table, page.filter)} />
            </span>
            {canWrite && selected.length > 0 && (
              <button type="button" class="danger" onClick={deleteSelected}>
                Delete selected
              </button>
            )}
            <span class="pages" hidden={isFirst && isLast}>
              <button type="button" disabled={isFirst} onClick={() => setPlace(FIRST)}>
                First
              </button>
              <button type="button" disabled={isFirst} onClick={() => turn('previous')}>
                Previous
              </button>
              <button type="button" disabled={isLast} onClick={() => turn('next')}>
                Next
              </button>
              {table.key.length > 0 && (
                <button type="button" disabled={isLast} onClick={() => setPlace({ direction: 'previous' })}>
                  Last
                </button>
              )}
            </span>
            <ExportRows table={table} rows={selectedRows} from={allRowsOf(table, page)} />
            <CopyAs what={{ kind: 'sql', sql: pageOf(table, used, FIRST, sort)[0]?.sql ?? '' }} />
          </div>
        </>
      )}
      {failed && (
        <div class="unsaved">
          <div class="title">
            <span>
              Your edit of{' '}
              <b>
                <Text text={failed.column.name} />
              </b>
              : <Text text={failed.text} limit={60} />
            </span>
            <button type="button" onClick={() => edits.discard(failed)}>
              {failed.outcome && 'isInDoubt' in failed.outcome ? 'Dismiss' : 'Discard'}
            </button>
          </div>
          <OutcomeNotice outcome={failed.outcome} />
        </div>
      )}
      {opened && (
        <RowDialog table={table} row={opened.row} focus={opened.focus} canWrite={canWrite} close={close} />
      )}
      {deleting && <DeleteRows table={table} rows={deleting} close={(end) => close(end !== 'cancelled')} />}
    </>
  )
}

/** Counts in a request of its own, so that the rows of a large table need not wait for it. */
function RowCount({ from }: { readonly from: string }): JSX.Element {
  const runSql = useRunSql()
  const [text, setText] = useState('… rows')
  useEffect(() => {
    return repeat(undefined, async (signal) => {
      setText('… rows')
      const statements = [{ sql: `SELECT count(*) ${from}` }]
      const result = (await runSql({ statements }, signal).catch(() => undefined))?.results[0]
      if (signal.aborted) return
      setText(
        result?.kind === 'rows' ? countText(Number(result.rows[0]?.[0]), 'row') : '? rows (counting failed)',
      )
    })
  }, [runSql, from])
  return <>{text}</>
}

function allRowsOf(table: Table, { filter, sort }: Page): string {
  const order = sort ? [quoteIdentifier(sort.column), ...table.key] : table.key
  const terms = order.map((name) => (sort?.isDescending ? `${name} DESC` : name)).join()
  return `${fromOf(table, filter)}${terms && ` ORDER BY ${terms}`}`
}

function fromOf({ name }: Table, filter: string): string {
  // The newline terminates any trailing `--` comment in the filter.
  return `FROM ${quoteIdentifier(name)}${filter.trim() && ` WHERE (${filter}\n)`}`
}
