/** A field that fits its column. "Raw" shows the exact value with its storage class, and accepts any other. */
import type { JSX } from 'preact'
import { useRef, useState } from 'preact/hooks'
import type { Cell } from '../server/console/index.ts'
import { type DateFormat, dateFormatOf } from './dates.ts'
import { save } from './export.ts'
import { Lookup } from './lookup.tsx'
import { bytesText } from './parts.tsx'
import { imageOf, Preview } from './previews.tsx'
import { textOf } from './state.tsx'
import { type Column, isRowid, type Table } from './table-sql.ts'
import { cellOfClass, cellOfText, classOf, classOfText, type StorageClass } from './typed-values.ts'
import { sizeOf, Text, textOfCell, toBase64, toBytes } from './values.tsx'

/** An edit: a chosen value, or typed text. Undefined while the field is untouched. */
export type Draft =
  | { readonly cell: Cell }
  | { readonly text: string; readonly kind?: StorageClass; readonly problem?: string }
  | undefined

const UPLOAD_BYTES_MAX = 10_000_000
const FLAG_NAME = /^(?:is|has|can)[A-Z_]|(?:^|_)(?:done|active|enabled)$|[vV]erified$/

/** The value to write, or undefined to leave the column alone. Throws if the draft is invalid. */
export function cellOfDraft(draft: Draft, column: Column, stored: Cell | undefined): Cell | undefined {
  if (draft === undefined) return undefined
  if ('cell' in draft) return draft.cell === stored ? undefined : draft.cell
  const { text, kind, problem } = draft
  if (problem) throw new Error(problem)
  // In a new row, a cleared field gets its default or automatic id again.
  if (stored === undefined && text === '' && (!kind || kind === 'number')) return undefined
  const cell = kind
    ? cellOfClass(kind, text, column, stored ?? null)
    : cellOfText(text, column, stored ?? null)
  return cell === stored ? undefined : cell
}

interface FieldInit {
  readonly table: Table
  readonly column: Column
  /** Undefined in a new row. */
  readonly stored: Cell | undefined
  /** Another row's value, which shows how the app stores dates. */
  readonly example: Cell
  readonly draft: Draft
  readonly isFixed: boolean
  /** Edits this column, or the named one. */
  readonly change: (draft: Draft, column?: string) => void
}

interface ControlInit extends FieldInit {
  /** The value after saving. Undefined for the column's default. */
  readonly cell: Cell | undefined
  readonly problem: string | undefined
  /** What an empty control stands for. */
  readonly placeholder: string
}

export function ColumnField(init: FieldInit): JSX.Element {
  const { table, column, stored, draft, isFixed, change } = init
  const { name, type } = column
  const [isRaw, setRaw] = useState(false)
  let edited: Cell | undefined
  let problem: string | undefined
  try {
    edited = cellOfDraft(draft, column, stored)
  } catch (error) {
    problem = textOf(error)
  }
  const cell = edited === undefined ? stored : edited
  const absent = isRowid(table, column) || column.isGenerated ? 'automatic' : 'default'
  const control = {
    ...init,
    cell,
    problem,
    placeholder: cell === undefined ? absent : cell === null ? 'null' : '',
  }
  const isEdited = edited !== undefined || problem !== undefined
  return (
    <div class="row-field" data-edited={isEdited}>
      <span>
        <Text text={name} />{' '}
        <small>
          <Text text={type} />
        </small>
      </span>
      <div class="control">
        {isRaw ? <RawControl {...control} /> : <FittingControl {...control} />}
        {problem && (
          <small class="bad" role="status">
            <Text text={problem} />
          </small>
        )}
      </div>
      <div>
        {!isFixed && (isEdited || (cell !== null && !column.isRequired && !column.keyPlace)) && (
          <button
            type="button"
            class="plain quiet"
            aria-label={isEdited ? `Undo ${name}` : `Set ${name} to null`}
            onClick={() => change(isEdited ? undefined : { cell: null })}
          >
            {isEdited ? 'Undo' : 'Null'}
          </button>
        )}
        <button
          type="button"
          class="plain quiet"
          aria-label={`Raw value of ${name}`}
          aria-pressed={isRaw}
          onClick={() => setRaw(!isRaw)}
        >
          Raw
        </button>
      </div>
    </div>
  )
}

function FittingControl(init: ControlInit): JSX.Element {
  const { table, column, stored, example, cell = null, isFixed, change } = init
  const { name, type } = column
  // Chosen by the value at first sight, so that the control does not change while the user types.
  const [first] = useState(cell ?? stored ?? null)
  const reference = table.references.find(({ from }) => from === name)
  if (reference && !isFixed)
    return (
      <>
        <TextControl {...init} />
        <Lookup
          column={name}
          parent={reference.table}
          references={table.references.filter(({ id }) => id === reference.id)}
          choose={(from, chosen) => change({ cell: chosen }, from)}
        />
      </>
    )
  if (classOf(cell ?? first) === 'bytes' || (type === 'blob' && (cell ?? first) === null))
    return <FileControl {...init} />
  const isFlag = type.includes('bool') || (type.includes('int') && FLAG_NAME.test(name))
  if (isFlag && [first, cell].every((one) => one === null || one === 0 || one === 1))
    return (
      <label class="choice">
        <input
          type="checkbox"
          aria-label={name}
          disabled={isFixed}
          checked={cell === 1}
          indeterminate={cell === null}
          onChange={() => change({ cell: cell === 1 ? 0 : 1 })}
        />
        <small>{init.placeholder || String(cell === 1)}</small>
      </label>
    )
  const format = dateFormatOf(first ?? example, column)
  if (format && (cell === null || format.toInput(cell))) return <DateControl {...init} format={format} />
  return (
    <>
      <TextControl {...init} />
      {!init.problem && <Preview cell={cell} column={name} />}
    </>
  )
}

function textOfDraft({ draft, cell }: ControlInit): string {
  return draft && 'text' in draft ? draft.text : textOfCell(cell ?? null)
}

function TextControl(init: ControlInit & { readonly type?: (text: string) => void }): JSX.Element {
  const { column, isFixed, placeholder, problem, change, type = (text) => change({ text }) } = init
  const text = textOfDraft(init)
  const lines = text.split('\n', 8).length
  return (
    <textarea
      aria-label={column.name}
      aria-invalid={problem !== undefined}
      dir="auto"
      spellcheck={false}
      rows={lines}
      readOnly={isFixed}
      value={text}
      placeholder={placeholder}
      onInput={({ currentTarget }) => type(currentTarget.value)}
      onKeyDown={(event) => {
        if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey)) return
        event.currentTarget.form?.requestSubmit()
      }}
    />
  )
}

function RawControl(init: ControlInit): JSX.Element {
  const { column, draft, cell, isFixed, change } = init
  const kind = (draft && 'text' in draft && draft.kind) || classOf(cell ?? null)
  return (
    <>
      <TextControl
        {...init}
        type={(text) => change({ text, kind: kind === 'null' ? classOfText(text, column, null) : kind })}
      />
      <select
        aria-label={`Type of ${column.name}`}
        disabled={isFixed}
        value={cell === undefined && kind === 'null' ? '' : kind}
        onChange={({ currentTarget: { value } }) =>
          change(value === 'null' ? { cell: null } : { text: textOfDraft(init), kind: value as StorageClass })
        }
      >
        <option>text</option>
        <option>number</option>
        <option value="bytes">bytes (hex)</option>
        <option>null</option>
      </select>
    </>
  )
}

function DateControl(init: ControlInit & { readonly format: DateFormat }): JSX.Element {
  const {
    column: { name },
    format,
    stored,
    cell = null,
    problem,
    isFixed,
    change,
  } = init
  const read = ({ value, validity }: HTMLInputElement): void => {
    if (!validity.valid) change({ text: value, problem: `${name} is not a complete date.` })
    // The control hides fractions of a second, which must survive if it shows the stored time again.
    else if ([value, `${value}:00`].includes(format.toInput(stored ?? null))) change(undefined)
    else change({ cell: value ? format.toCell(value) : null })
  }
  return (
    <>
      <input
        type={format.type}
        step={1}
        max={format.type === 'date' ? '9999-12-31' : '9999-12-31T23:59:59'}
        aria-label={name}
        readOnly={isFixed}
        // Setting even an equal value would interrupt the typing of a part.
        ref={(input) => {
          if (input && input !== document.activeElement && !problem) input.value = format.toInput(cell)
        }}
        onInput={({ currentTarget }) => read(currentTarget)}
        // Editing an incomplete date fires no input event.
        onKeyUp={({ currentTarget }) => (problem || !currentTarget.validity.valid) && read(currentTarget)}
      />
      <small>
        {format.zone} {init.placeholder}
      </small>
    </>
  )
}

function FileControl({
  column: { name },
  cell = null,
  placeholder,
  isFixed,
  change,
}: ControlInit): JSX.Element {
  const picker = useRef<HTMLInputElement>(null)
  const base64 = typeof cell === 'object' && cell && 'bytes' in cell ? cell.bytes : undefined
  async function upload(file: File): Promise<void> {
    if (file.size > UPLOAD_BYTES_MAX)
      throw new Error(`Choose a file of at most ${bytesText(UPLOAD_BYTES_MAX)}.`)
    // Save must not succeed without the file.
    change({ text: '', problem: `Still reading ${file.name}.` })
    change({ cell: { bytes: toBase64(new Uint8Array(await file.arrayBuffer())) } })
  }
  return (
    <>
      {!isFixed && (
        <button type="button" aria-label={`Upload ${name}`} onClick={() => picker.current?.click()}>
          Upload
        </button>
      )}
      <input
        type="file"
        hidden
        ref={picker}
        onChange={({ currentTarget }) => {
          const file = currentTarget.files?.[0]
          if (file) upload(file).catch((error) => change({ text: '', problem: textOf(error) }))
          currentTarget.value = ''
        }}
      />
      {base64 !== undefined && (
        <button
          type="button"
          aria-label={`Download ${name}`}
          onClick={() =>
            save(
              `${name}.${imageOf(cell)?.format ?? 'bin'}`,
              new Blob([toBytes(base64)], { type: 'application/octet-stream' }),
            )
          }
        >
          Download
        </button>
      )}
      <small>{base64 === undefined ? placeholder : bytesText(sizeOf(base64))}</small>
      <Preview cell={cell} column={name} />
    </>
  )
}
