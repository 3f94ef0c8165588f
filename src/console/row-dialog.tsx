/** Shows one row in full, to view, change, delete or insert it. */

import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Cell } from '../server/console/index.ts'
import { useRunSql } from './acting.tsx'
import { CloseButton } from './confirm.tsx'
import { CopyAs } from './copy-as.tsx'
import { DeleteRows } from './delete-rows.tsx'
import { ColumnField, cellOfDraft, type Draft } from './fields.tsx'
import { Dialog, Form } from './parts.tsx'
import { OutcomeNotice, useOutcome, useRowChanges } from './row-changes.tsx'
import { type Change, deleteOf, insertOf, rowOf, type ShownRow, sampleOf, updateOf } from './row-sql.ts'
import { textOf, useAction, useOpened } from './state.tsx'
import { fillIn } from './statements.ts'
import { literal, type Statement, type Table } from './table-sql.ts'
import { standsFor } from './values.tsx'

/** Longer values fit no command line, and quoting them would slow down typing. */
const COPIED_CHARS_MAX = 100_000

interface RowDialogInit {
  readonly table: Table
  /** The row to show, or undefined to insert a new row. */
  readonly row: ShownRow | undefined
  /** The column to begin with. */
  readonly focus?: string | undefined
  readonly canWrite: boolean
  readonly close: (mustReload: boolean) => void
}

export function RowDialog({ table, row: opened, focus, canWrite, close }: RowDialogInit): JSX.Element {
  const runSql = useRunSql()
  const { insert, save } = useRowChanges(table)
  const { outcome, setOutcome, finish } = useOutcome(table, close)
  const [row, setRow] = useState<ShownRow>()
  const [sample, setSample] = useState<readonly (readonly Cell[])[]>()
  const [drafts, setDrafts] = useState<ReadonlyMap<string, Draft>>(new Map())
  const [deleting, setDeleting] = useOpened<ShownRow>()
  const hasDeleteFailed = useRef(false)
  const fail = (message: string): void => setOutcome({ kind: 'error', message })
  const [isBusy, act] = useAction(fail)
  const fields = useRef<HTMLDivElement>(null)

  async function load(): Promise<void> {
    const [others, own] = await Promise.all([
      runSql({ statements: [sampleOf(table)], cutAt: 40 }),
      opened && runSql({ statements: [rowOf(table, opened)] }),
    ])
    if (opened) {
      const result = own?.results[0]
      if (result?.kind !== 'rows') return setOutcome(result?.kind === 'error' ? result : undefined)
      const [cells] = result.rows
      if (cells === undefined) return fail('This row no longer exists.')
      setRow({ key: opened.key, cells })
    }
    // A user may be allowed to insert, but not to read.
    setSample(others.results.flatMap((result) => (result.kind === 'rows' ? result.rows : [])))
  }
  // Only once: a second read would put another row under the user's edits.
  useEffect(() => void load().catch((error) => fail(textOf(error))), [])
  useEffect(() => {
    const field =
      fields.current?.children[
        Math.max(
          0,
          table.columns.findIndex(({ name }) => name === focus),
        )
      ]
    field?.querySelector<HTMLElement>('input, textarea, button')?.focus()
  }, [sample])

  /** Throws if a field has an invalid value. */
  const changes = (): Change[] =>
    table.columns.flatMap((column, i) => {
      const to = cellOfDraft(drafts.get(column.name), column, row?.cells[i])
      return to === undefined ? [] : { column: column.name, to }
    })
  /** The pending action, for the user to copy. */
  const pending = (): Statement => {
    try {
      const made = changes()
      if (made.length > 0) return row ? updateOf(table, row, made) : insertOf(table, made)
    } catch {
      // The field shows its error.
    }
    return opened ? rowOf(table, opened) : insertOf(table, [])
  }
  const submit = async (): Promise<void> => {
    const made = changes()
    if (!opened) await finish(insert(made), 'Inserted')
    else if (row && made.length > 0) await finish(save(row, made), 'Saved')
    else close(false)
  }
  const isNewer = row && opened?.cells.some((cell, i) => !standsFor(cell, row.cells[i] ?? null))
  // After a failure, the grid's rows may be out of date.
  const leave = (): void => close(isNewer || hasDeleteFailed.current || outcome?.kind === 'error')
  const isEdited = outcome?.kind !== 'allowed' && [...drafts.values()].some(Boolean)
  return (
    <Dialog
      title={opened ? `Row of ${table.name}` : `New row in ${table.name}`}
      close={leave}
      isEdited={isEdited}
    >
      <Form class="row-form" submit={() => act(submit)}>
        {isNewer && (
          <p class="notice warning">This row was changed or replaced after the table was loaded.</p>
        )}
        <div class="row-fields" ref={fields}>
          {sample &&
            table.columns.map((column, i) => (
              <ColumnField
                key={column.name}
                table={table}
                column={column}
                stored={row?.cells[i]}
                example={sample.find((cells) => cells[i] !== null)?.[i] ?? null}
                draft={drafts.get(column.name)}
                isFixed={!canWrite || column.isGenerated}
                change={(draft, name = column.name) => {
                  setOutcome(undefined)
                  setDrafts((before) => new Map(before).set(name, draft))
                }}
              />
            ))}
        </div>
        <OutcomeNotice outcome={outcome} />
        <div class="tools">
          {canWrite && (
            <button type="submit" class="main" disabled={isBusy || !sample}>
              {opened ? 'Save' : 'Insert'}
            </button>
          )}
          <CloseButton close={leave} isEdited={isEdited && !isBusy} />
          {canWrite && row && (
            <button type="button" class="danger" disabled={isBusy} onClick={() => setDeleting(row)}>
              Delete
            </button>
          )}
          <CopyStatement {...pending()} />
        </div>
      </Form>
      {deleting && (
        <DeleteRows
          table={table}
          rows={[deleting]}
          close={(end) => {
            setDeleting(undefined)
            if (end === 'failed') hasDeleteFailed.current = true
            if (end === 'done') close(true)
          }}
        >
          <CopyStatement {...deleteOf(table, deleting)} />
        </DeleteRows>
      )}
    </Dialog>
  )
}

function CopyStatement({ sql, args }: Statement): JSX.Element | null {
  if (JSON.stringify(args).length >= COPIED_CHARS_MAX) return null
  return <CopyAs what={{ kind: 'sql', sql: fillIn(sql, args.map(literal)) }} />
}
