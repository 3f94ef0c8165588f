/** Saves edited cells in order and in the background, so that the user can keep typing. */
import { useRef, useState } from 'preact/hooks'
import type { Cell } from '../server/console/index.ts'
import { type Outcome, useRowChanges } from './row-changes.tsx'
import type { ShownRow } from './row-sql.ts'
import { textOf, useIsClosed, useShared } from './state.tsx'
import type { Column, Table } from './table-sql.ts'
import { cellOfText } from './typed-values.ts'

export interface SheetRow extends ShownRow {
  /** Unique on the page. */
  readonly id: string
}

export interface Edit {
  /** The row as it was when editing began. */
  readonly row: SheetRow
  readonly column: Column
  readonly text: string
  /** The edit of this cell that was still being saved when editing began. */
  readonly corrects?: Edit | undefined
  /** Why it was not saved. */
  readonly outcome?: Outcome
}

export interface CellEdits {
  /** Edits that are being saved or have failed, at most one per cell. */
  readonly unsaved: readonly Edit[]
  readonly commit: (edit: Edit) => void
  readonly discard: (edit: Edit) => void
}

/** `onSaved` gets the row as stored, or undefined if the rows must be read again. */
export function useCellEdits(table: Table, onSaved: (row: SheetRow | undefined) => void): CellEdits {
  const { connection, session, say } = useShared()
  const { save } = useRowChanges(table)
  const [unsaved, setUnsaved] = useState<readonly Edit[]>([])
  const queue = useRef(Promise.resolve())
  // What our own saves made of each row. Otherwise the next edit would take them for someone else's change.
  const successors = useRef(new WeakMap<SheetRow, SheetRow>()).current
  const latest = (row: SheetRow): SheetRow => {
    const next = successors.get(row)
    return next ? latest(next) : row
  }
  /** The value that each edit left in its cell. */
  const values = useRef(new WeakMap<Edit, Cell>()).current
  /** The edits that may have been saved, so that their cell's value is not known. */
  const inDoubt = useRef(new WeakMap<Edit, Outcome>()).current
  const isClosed = useIsClosed()
  /** Does nothing if a correction has taken the edit's place. */
  const replace = (edit: Edit, ...next: Edit[]): void =>
    setUnsaved((all) => all.flatMap((one) => (one === edit ? next : one)))

  async function write(edit: Edit): Promise<Outcome> {
    const { row, column, text, corrects } = edit
    const doubt = corrects && inDoubt.get(corrects)
    if (doubt) {
      inDoubt.set(edit, doubt)
      return doubt
    }
    const at = table.columns.indexOf(column)
    const seen: Cell = (corrects ? values.get(corrects) : row.cells[at]) ?? null
    values.set(edit, seen)
    const to = cellOfText(text, column, seen)
    if (to === seen) return { kind: 'done' }
    if (connection.namespace !== session.namespace)
      return { kind: 'error', message: `Not saved, because you left ${session.namespace} first.` }
    const known = latest(row)
    const outcome = await save({ ...known, cells: known.cells.with(at, seen) }, [{ column: column.name, to }])
    if (outcome.kind === 'done') {
      const stored = outcome.cells && { ...known, cells: outcome.cells }
      if (stored) successors.set(known, stored)
      values.set(edit, stored ? (stored.cells[at] ?? null) : to)
      onSaved(stored)
    }
    if (outcome.kind === 'error' && outcome.isInDoubt) {
      const message =
        'Not saved, because the edit before it may have succeeded. Check the table before you retry.'
      inDoubt.set(edit, { kind: 'error', message })
      onSaved(undefined)
    }
    return outcome
  }
  function commit(edit: Edit): void {
    setUnsaved((all) => [...all.filter((one) => !isAt(one, edit.row, edit.column)), edit])
    // Makes the browser ask before a reload drops the edit.
    const hold = (event: Event): void => event.preventDefault()
    addEventListener('beforeunload', hold)
    queue.current = queue.current.then(async () => {
      const outcome = await write(edit).catch((error): Outcome => ({ kind: 'error', message: textOf(error) }))
      removeEventListener('beforeunload', hold)
      if (outcome.kind === 'done') replace(edit)
      else if (!isClosed()) replace(edit, { ...edit, outcome })
      else if (outcome.kind === 'error') say(`${table.name}.${edit.column.name}: ${outcome.message}`, true)
    })
  }
  const discard = ({ row, column }: Edit): void =>
    setUnsaved((all) => all.filter((one) => one.outcome === undefined || !isAt(one, row, column)))
  return { unsaved, commit, discard }
}

export function isAt(edit: Edit, row: SheetRow, column: Column): boolean {
  return edit.row.id === row.id && edit.column.name === column.name
}
