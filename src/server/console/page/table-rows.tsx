/** The rows of a table, a page at a time. */
import type { JSX } from 'preact'
import { useCallback, useEffect, useState } from 'preact/hooks'
import type { Cell, Result } from '../contract.ts'
import { StatementError, useRunSql } from './acting.tsx'
import { CopyAs } from './copy-as.tsx'
import { Grid, type Rows } from './grid.tsx'
import { countText, Line } from './parts.tsx'
import { ReadableValue } from './previews.tsx'
import { RowDialog } from './row-dialog.tsx'
import { textOf, useShared } from './state.tsx'
import { MissingIndex } from './structure.tsx'
import {
  PAGE_ROWS,
  type Place,
  pageOf,
  referencedBy,
  type Selection,
  type Sort,
  type Table,
} from './table-sql.ts'

const FIRST: Place = { direction: 'next' }
/** The longest value that the grid shows in full. Opening a row reads all of it. */
const CUT_AT = 400

interface Page {
  readonly place: Place
  readonly sort: Sort | undefined
  readonly rows: Rows
  readonly keys: readonly (readonly Cell[])[]
  readonly hasMore: boolean
}

interface TableRowsInit {
  readonly table: Table
  readonly initialFilter: string
  readonly open: (selection: Selection) => void
}

export function TableRows({ table, initialFilter, open }: TableRowsInit): JSX.Element {
  const { session } = useShared()
  const runSql = useRunSql()
  const [sort, setSort] = useState<Sort>()
  const [filter, setFilter] = useState(initialFilter)
  const [used, setUsed] = useState(initialFilter)
  const [place, setPlace] = useState<Place>(FIRST)
  const [page, setPage] = useState<Page>()
  const [failure, setFailure] = useState<Result>()
  const [opened, setOpened] = useState<readonly Cell[] | 'new'>()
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
        setPage({
          place,
          sort,
          hasMore: all.length > PAGE_ROWS,
          keys: inOrder.map((row) => row.slice(0, width)),
          rows: {
            columns: table.columns.map(({ name }) => name),
            types: table.columns.map(({ type }) => type),
            rows: inOrder.map((row) => row.slice(width)),
          },
        })
      } catch (error) {
        if (signal?.aborted !== true) setFailure({ kind: 'error', message: textOf(error) })
      }
    },
    [runSql, table, used, place, sort],
  )
  useEffect(() => {
    const ended = new AbortController()
    void load(ended.signal)
    return () => ended.abort()
  }, [load])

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
  const renderCell = (row: readonly Cell[], at: number): JSX.Element => {
    const { name, type } = table.columns[at] ?? {}
    const value = <ReadableValue cell={row[at] ?? null} column={`${name} ${type}`} />
    const parent = referencedBy(table, row, at)
    return parent ? (
      <button type="button" class="plain" title={`Open in ${parent.table}`} onClick={() => open(parent)}>
        {value} →
      </button>
    ) : (
      value
    )
  }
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
        }}
      >
        <button type="submit">Filter</button>
        {sort && failure && (
          <button type="button" onClick={() => sortBy(undefined)}>
            Stop sorting
          </button>
        )}
        {canWrite && (
          <button type="button" onClick={() => setOpened('new')}>
            Insert row
          </button>
        )}
      </Line>
      <StatementError result={failure} />
      {sort && (failure || !isFirst || !isLast) && <MissingIndex table={table} column={sort.column} />}
      {page && !failure && (
        <>
          <Grid
            result={page.rows}
            label={`Rows of ${table.name}`}
            edit={
              table.key.length > 0 ? (row) => setOpened(page.keys[row]?.slice(-table.key.length)) : undefined
            }
            sort={page.sort}
            sortBy={sortBy}
            renderCell={renderCell}
          />
          <div class="tools">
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
            <small>{countText(page.rows.rows.length, 'row')} on this page</small>
            <CopyAs what={{ kind: 'sql', sql: pageOf(table, used, FIRST, sort)[0]?.sql ?? '' }} />
          </div>
        </>
      )}
      {opened && (
        <RowDialog
          table={table}
          rowKey={opened === 'new' ? undefined : opened}
          canWrite={canWrite}
          close={(isChanged) => {
            setOpened(undefined)
            if (isChanged) setPlace({ ...place })
          }}
        />
      )}
    </>
  )
}
