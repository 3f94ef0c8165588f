/**
 * A page of a table, operated like a spreadsheet. The current cell is the one with the browser's focus. Only its row
 * is in the tab order, so Tab moves along the row and then leaves the grid.
 */
import type { JSX } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { useRunSql } from './acting.tsx'
import { type CellEdits, type Edit, isAt, type SheetRow } from './cell-edits.ts'
import { copyText } from './copy-as.tsx'
import { Headings, type Sorting } from './grid.tsx'
import { ReadableValue, timestampOf } from './previews.tsx'
import { cellOf } from './row-sql.ts'
import { textOf, useShared } from './state.tsx'
import { type Column, referencedBy, type Selection, type Table } from './table-sql.ts'
import { classOfText } from './typed-values.ts'
import { isCut, isNumeric, standsFor, Text, textOfCell } from './values.tsx'

type Step = readonly [down: number, right: number]

const STEPS: Readonly<Record<string, Step>> = {
  ArrowUp: [-1, 0],
  ArrowDown: [1, 0],
  ArrowLeft: [0, -1],
  ArrowRight: [0, 1],
  PageUp: [-15, 0],
  PageDown: [15, 0],
  Home: [0, -Infinity],
  End: [0, Infinity],
}

interface SheetInit extends Sorting {
  readonly table: Table
  readonly rows: readonly SheetRow[]
  /** Undefined if the rows are read-only. */
  readonly edits: CellEdits | undefined
  readonly selected: readonly string[]
  readonly select: (ids: readonly string[]) => void
  readonly deleteSelected: () => void
  readonly openRow: (row: SheetRow, column?: string) => void
  readonly follow: (parent: Selection) => void
}

export function Sheet(init: SheetInit): JSX.Element {
  const { table, rows, edits, selected, select, openRow } = init
  const { say } = useShared()
  const runSql = useRunSql()
  const body = useRef<HTMLTableSectionElement>(null)
  /** The row where a range selected with Shift begins. */
  const anchor = useRef(0)
  const [current, setCurrent] = useState(-1)
  const [editing, setEditing] = useState<Edit & { readonly replaces: boolean }>()
  const hasKey = table.key.length > 0
  const ids = rows.map(({ id }) => id)
  const firstId = useRef(ids[0])
  const rangeTo = (y: number): string[] =>
    ids.slice(Math.min(y, anchor.current), Math.max(y, anchor.current) + 1)
  const unsavedAt = (row: SheetRow, column: Column) => edits?.unsaved.find((edit) => isAt(edit, row, column))

  function focus(y: number, x: number): void {
    const cells = body.current?.rows[clamp(y, rows)]?.querySelectorAll<HTMLElement>('td[tabindex]')
    const cell = cells?.[clamp(x, table.columns)]
    cell?.focus({ preventScroll: true })
    cell?.scrollIntoView({ block: 'nearest', inline: 'nearest' })
  }
  // Another page begins at its top, and the keyboard stays in the grid when the current row is deleted.
  useLayoutEffect(() => {
    const isSamePage = firstId.current === ids[0]
    firstId.current = ids[0]
    if (!isSamePage) body.current?.closest('section')?.scrollTo({ top: 0 })
    if (current >= 0 && document.activeElement === document.body) focus(isSamePage ? current : 0, 0)
  }, [ids.join()])
  function toggle({ id }: SheetRow, y: number, isRange: boolean): void {
    const changed = isRange && selected.length > 0 ? rangeTo(y) : [id]
    select(ids.filter((one) => (changed.includes(one) ? !selected.includes(id) : selected.includes(one))))
    anchor.current = y
  }
  const deletesSelected = (key: string): boolean => /^(?:Delete|Backspace)$/.test(key) && selected.length > 0
  function onCheckboxKeyDown(event: KeyboardEvent): void {
    if (!deletesSelected(event.key)) return
    event.preventDefault()
    init.deleteSelected()
  }

  function renderCell(row: SheetRow, y: number, column: Column, x: number, tabIndex: number): JSX.Element {
    const cell = row.cells[x] ?? null
    const about = `${column.name} ${column.type}`
    const unsaved = unsavedAt(row, column)
    const isSaving = unsaved !== undefined && unsaved.outcome === undefined
    const isEditing = editing !== undefined && isAt(editing, row, column)
    const parent = referencedBy(table, row.cells, x)
    function edit(replaces: boolean): void {
      if (!hasKey) return
      // Not after a reload, which makes new keys: another row may have this id by then.
      const typed = unsaved?.row.key === row.key ? unsaved.text : undefined
      const needsField = isCut(cell) || classOfText('', column, cell) === 'bytes' || timestampOf(cell, about)
      if (!edits || column.isGenerated || needsField) openRow(row, column.name)
      else
        setEditing({
          row,
          column,
          replaces,
          text: typed ?? textOfCell(cell),
          corrects: isSaving ? unsaved : undefined,
        })
    }
    function move([down, right]: Step, extendsSelection: boolean): void {
      focus(y + down, x + right)
      if (!extendsSelection || !hasKey || down === 0) return
      if (!selected.includes(row.id)) anchor.current = y
      select(rangeTo(clamp(y + down, rows)))
    }
    async function copy(): Promise<void> {
      let whole = cell
      if (isCut(cell)) {
        const [result] = (await runSql({ statements: [cellOf(table, row, column.name)] })).results
        if (result?.kind === 'error') throw new Error(result.message)
        const found = result?.kind === 'rows' ? result.rows : []
        if (found.length > 1) throw new Error('Several rows look like this one. Export the view.')
        whole = found[0]?.[0] ?? null
        if (!standsFor(cell, whole)) throw new Error('This row has changed. Refresh, and try again.')
      }
      await copyText(textOfCell(whole))
      say('Copied')
    }
    function onKeyDown(event: KeyboardEvent): void {
      if (event.target !== event.currentTarget) return
      const { key, shiftKey, altKey } = event
      // A shortcut of the browser. AltGr and Option type other characters.
      if (altKey && !event.ctrlKey && /^[a-z\d ]$/i.test(key)) return
      const isCommand = (event.ctrlKey || event.metaKey) && !altKey
      const step = altKey ? undefined : STEPS[key]
      if (step) move(isCommand ? [step[0] * rows.length, step[1] * table.columns.length] : step, shiftKey)
      else if (isCommand && key === 'c' && !getSelection()?.toString())
        copy().catch((error) => say(textOf(error), true))
      else if (!hasKey) return
      else if (isCommand && key === 'a') select(ids)
      else if (key === ' ') toggle(row, y, shiftKey)
      else if (key === 'Enter' && shiftKey) openRow(row, column.name)
      else if (key === 'Enter' || key === 'F2') edit(false)
      else if (key === 'Escape' && unsaved?.outcome) edits?.discard(unsaved)
      else if (key === 'Escape') select([])
      else if (deletesSelected(key)) init.deleteSelected()
      else {
        // The editor gets the focus before the key takes effect, so the browser types or pastes into it.
        if (isCommand ? key === 'v' : /^(?:.|Delete|Backspace|Dead|Process)$/u.test(key)) edit(true)
        return
      }
      event.preventDefault()
    }
    return (
      <td
        key={x}
        tabIndex={tabIndex}
        class={isNumeric(cell) ? 'number' : undefined}
        aria-busy={isSaving}
        aria-invalid={unsaved?.outcome?.kind === 'error'}
        onKeyDown={onKeyDown}
        onDblClick={() => isEditing || edit(false)}
      >
        {isSaving ? <Text text={unsaved.text} /> : <ReadableValue cell={cell} column={about} />}
        {parent && (
          <button
            type="button"
            class="plain"
            tabIndex={tabIndex}
            title={`Open in ${parent.table}`}
            aria-label={`Open in ${parent.table}`}
            onClick={() => init.follow(parent)}
          >
            →
          </button>
        )}
        {isEditing && (
          <CellEditor
            {...editing}
            end={(text, step) => {
              setEditing(undefined)
              if (text === undefined) edits?.discard(editing)
              else edits?.commit({ ...editing, text })
              if (step) move(step, false)
            }}
          />
        )}
      </td>
    )
  }

  function renderRow(row: SheetRow, y: number): JSX.Element {
    const tabIndex = y === clamp(current, rows) ? 0 : -1
    const isSelected = selected.includes(row.id)
    return (
      <tr key={row.id} aria-selected={isSelected} onFocusIn={() => setCurrent(y)}>
        {hasKey && (
          <td class="handle">
            <input
              type="checkbox"
              tabIndex={tabIndex}
              aria-label={`Select row ${y + 1}`}
              checked={isSelected}
              onClick={({ shiftKey }) => toggle(row, y, shiftKey)}
              onKeyDown={onCheckboxKeyDown}
            />
            <button
              type="button"
              class="plain"
              tabIndex={tabIndex}
              aria-label={`Edit row ${y + 1}`}
              onClick={() => openRow(row)}
            >
              ✎
            </button>
          </td>
        )}
        {table.columns.map((column, x) => renderCell(row, y, column, x, tabIndex))}
      </tr>
    )
  }
  const isAll = rows.length > 0 && selected.length === rows.length
  const columns = table.columns.map(({ name }) => name)
  const types = table.columns.map(({ type, keyPlace }) => (keyPlace ? `${type} key` : type))
  return (
    <section
      class="scroll sheet"
      style={{ '--columns': columns.length }}
      aria-label={`Rows of ${table.name}`}
    >
      {/* biome-ignore lint/a11y/noNoninteractiveElementToInteractiveRole: ARIA's data grid is a table */}
      <table role="grid" aria-multiselectable={hasKey} aria-readonly={!edits}>
        <thead>
          <tr>
            {hasKey && (
              <td class="handle">
                <input
                  type="checkbox"
                  aria-label="Select all rows on this page"
                  checked={isAll}
                  indeterminate={!isAll && selected.length > 0}
                  onClick={() => select(isAll ? [] : ids)}
                  onKeyDown={onCheckboxKeyDown}
                />
              </td>
            )}
            <Headings {...init} result={{ columns, types, rows: rows.map(({ cells }) => cells) }} />
          </tr>
        </thead>
        <tbody ref={body}>{rows.map(renderRow)}</tbody>
      </table>
      {rows.length === 0 && <p>No rows to show.</p>}
    </section>
  )
}

interface CellEditorInit extends Edit {
  /** Whether the text starts selected, so that typing replaces it. */
  readonly replaces: boolean
  /** Gets no text if the edit was cancelled. */
  readonly end: (text: string | undefined, step?: Step) => void
}

function CellEditor({ column, text, replaces, end }: CellEditorInit): JSX.Element {
  const area = useRef<HTMLTextAreaElement>(null)
  // Ending moves the focus, and that blur must not save.
  const isEnded = useRef(false)
  const finish: typeof end = (...result) => {
    if (isEnded.current) return
    isEnded.current = true
    end(...result)
  }
  useLayoutEffect(() => {
    area.current?.focus()
    area.current?.setSelectionRange(replaces ? 0 : text.length, text.length)
  }, [replaces, text])
  return (
    <textarea
      ref={area}
      aria-label={column.name}
      dir="auto"
      rows={text.split('\n').length}
      spellcheck={false}
      defaultValue={text}
      // Switching to another window does not save half a value.
      onBlur={({ currentTarget }) => document.hasFocus() && finish(currentTarget.value)}
      onKeyDown={(event) => {
        const { key, shiftKey, currentTarget } = event
        if (event.isComposing) return
        if (key === 'Escape') finish(undefined, [0, 0])
        else if (key === 'Tab') finish(currentTarget.value, [0, shiftKey ? -1 : 1])
        else if (key === 'Enter' && !shiftKey) finish(currentTarget.value, [1, 0])
        else return
        event.preventDefault()
      }}
    />
  )
}

function clamp(at: number, { length }: readonly unknown[]): number {
  return Math.max(0, Math.min(at, length - 1))
}
