/** Shows one row in full, to view, change, delete or insert it. */

import type { JSX } from 'preact'
import { useEffect, useMemo, useState } from 'preact/hooks'
import { headOf } from '../../../sql/portable/index.ts'
import type { Cell, Result } from '../contract.ts'
import { DenyingRules, StatementError, useActing, useRunSql } from './acting.tsx'
import { CopyAs } from './copy-as.tsx'
import { Dialog, Form, Problem } from './parts.tsx'
import { Preview } from './previews.tsx'
import { textOf, useAction, useShared } from './state.tsx'
import { fillIn } from './statements.ts'
import {
  type Column,
  deleteOf,
  insertOf,
  literal,
  rowOf,
  type Statement,
  type Table,
  updateOf,
} from './table-sql.ts'
import { fromHex, isNumeric, Text, textOfCell, toBase64 } from './values.tsx'

type Kind = 'text' | 'number' | 'bytes' | 'null' | 'default'

interface Draft {
  readonly kind: Kind
  readonly text: string
}

const KINDS: Readonly<Record<Kind, string>> = {
  text: 'text',
  number: 'number',
  bytes: 'bytes (hex)',
  null: 'null',
  default: 'default',
}

interface RowDialogInit {
  readonly table: Table
  /** The key of the row to show, or undefined to insert a new row. */
  readonly rowKey: readonly Cell[] | undefined
  readonly canWrite: boolean
  readonly close: (isChanged: boolean) => void
}

export function RowDialog({ table, rowKey, canWrite, close }: RowDialogInit): JSX.Element {
  const { say } = useShared()
  const { user } = useActing()
  const runSql = useRunSql()
  const [outcome, setOutcome] = useState<Result>()
  const [row, setRow] = useState<readonly Cell[]>()
  const [drafts, setDrafts] = useState<readonly Draft[]>(
    table.columns.map(() => ({ kind: 'default', text: '' })),
  )
  const [problem, setProblem] = useState<string>()
  const [action, setAction] = useState('')
  const [isSure, setSure] = useState(false)
  const [isBusy, act] = useAction(setProblem)

  useEffect(() => {
    if (rowKey === undefined) return
    const body = { statements: [rowOf(table, rowKey)] }
    runSql(body).then(
      ({ results: [result] }) => {
        const found = result?.kind === 'rows' ? result.rows[0] : undefined
        if (found === undefined) setProblem('This row no longer exists.')
        setRow(found)
        setDrafts((found ?? []).map(draftOf))
      },
      (error) => setProblem(textOf(error)),
    )
  }, [runSql, table, rowKey])

  /** Returns the edited columns with their old and new values. Throws if a field has an invalid value. */
  const changes = (): { column: string; from: Cell; to: Cell }[] =>
    table.columns.flatMap((column, i) => {
      const draft = drafts[i]
      const from = row?.[i] ?? null
      if (draft === undefined || draft.kind === 'default' || column.isGenerated) return []
      if (row !== undefined && sameDraft(draft, draftOf(from))) return []
      return [{ column: column.name, from, to: cellOf(draft, column) }]
    })
  const statement = (): Statement | undefined => {
    const made = changes()
    if (rowKey === undefined) return insertOf(table, made)
    return made.length === 0 ? undefined : updateOf(table, rowKey, made)
  }
  /** Returns the SQL of the pending action, for the user to copy. */
  const shown = (): string => {
    const reading = rowKey === undefined ? insertOf(table, []) : rowOf(table, rowKey)
    if (isSure && rowKey !== undefined) return written(deleteOf(table, rowKey))
    try {
      return written(statement() ?? reading)
    } catch {
      return written(reading) // a field has not been filled in yet
    }
  }
  const run = (make: () => Statement | undefined, done: string): void =>
    act(async () => {
      const wanted = make()
      setAction(
        headOf(wanted?.sql ?? '', 1)
          .join()
          .toLowerCase(),
      )
      if (wanted === undefined) {
        close(false)
        return
      }
      setProblem(undefined)
      setOutcome(undefined)
      const answer = await runSql({ statements: [wanted] })
      const [result] = answer.results
      if (user || result?.kind === 'error') return setOutcome(result)
      if (result?.kind === 'write' && result.rowsAffected === 0)
        throw new Error('Nothing was changed: this row was modified or deleted concurrently. Reopen it.')
      say(done)
      close(true)
    })
  return (
    <Dialog
      title={rowKey === undefined ? `New row in ${table.name}` : `Row of ${table.name}`}
      close={() => close(false)}
    >
      <Form submit={() => run(statement, rowKey === undefined ? 'Inserted' : 'Saved')}>
        {(rowKey === undefined || row !== undefined) &&
          table.columns.map((column, i) => (
            <ColumnField
              key={column.name}
              column={column}
              stored={row?.[i] ?? null}
              draft={drafts[i] ?? { kind: 'null', text: '' }}
              isNew={rowKey === undefined}
              isFixed={!canWrite || column.isGenerated}
              change={(draft) => setDrafts(drafts.map((one, at) => (at === i ? draft : one)))}
            />
          ))}
        <Problem text={problem} />
        <StatementError result={outcome} />
        {outcome?.kind === 'write' && (
          <p class="notice" role="status">
            {outcome.rowsAffected > 0
              ? 'Allowed, and rolled back.'
              : 'No row would change: the rule skips this row for this user.'}
          </p>
        )}
        {outcome?.kind === 'write' && outcome.rowsAffected === 0 && (
          <DenyingRules table={table.name} actions={[action]} />
        )}
        <div class="tools">
          {canWrite && (
            <button type="submit" class="main" disabled={isBusy}>
              {rowKey === undefined ? 'Insert' : 'Save'}
            </button>
          )}
          <button type="button" onClick={() => close(false)}>
            Close
          </button>
          {canWrite && rowKey !== undefined && (
            <button
              type="button"
              class="danger"
              disabled={isBusy}
              onClick={() => (isSure ? run(() => deleteOf(table, rowKey), 'Deleted') : setSure(true))}
            >
              {isSure ? 'Confirm delete' : 'Delete'}
            </button>
          )}
          <CopyAs what={{ kind: 'sql', sql: shown() }} />
        </div>
      </Form>
    </Dialog>
  )
}

function ColumnField({
  column,
  stored,
  draft,
  isNew,
  isFixed,
  change,
}: {
  readonly column: Column
  readonly stored: Cell
  readonly draft: Draft
  readonly isNew: boolean
  readonly isFixed: boolean
  readonly change: (draft: Draft) => void
}): JSX.Element {
  const { name, type } = column
  const original = useMemo(() => draftOf(stored), [stored])
  const hasText = draft.kind !== 'null' && draft.kind !== 'default'
  return (
    <div class="field column">
      <span>
        <Text text={name} /> <small>{type}</small>
      </span>
      <select
        aria-label={`Type of ${name}`}
        disabled={isFixed}
        value={draft.kind}
        onChange={({ currentTarget }) => change({ ...draft, kind: currentTarget.value as Kind })}
      >
        {Object.entries(KINDS)
          .filter(([kind]) => isNew || kind !== 'default')
          .map(([kind, meaning]) => (
            <option key={kind} value={kind}>
              {meaning}
            </option>
          ))}
      </select>
      <textarea
        aria-label={name}
        dir="auto"
        rows={Math.min(8, Math.max(1, draft.text.split('\n').length))}
        readOnly={isFixed}
        value={hasText ? draft.text : ''}
        placeholder={hasText ? '' : draft.kind}
        onInput={({ currentTarget }) => {
          const kind = hasText ? draft.kind : /int|real|num|floa|doub/.test(type) ? 'number' : 'text'
          change({ kind, text: currentTarget.value })
        }}
      />
      {sameDraft(draft, original) && <Preview cell={stored} column={`${name} ${type}`} />}
    </div>
  )
}

function draftOf(cell: Cell): Draft {
  const text = textOfCell(cell)
  if (cell === null) return { kind: 'null', text }
  if (isNumeric(cell)) return { kind: 'number', text }
  return { kind: typeof cell === 'string' ? 'text' : 'bytes', text }
}

function sameDraft(a: Draft, b: Draft): boolean {
  return a.kind === b.kind && (a.kind === 'null' || a.text === b.text)
}

function cellOf({ kind, text }: Draft, { name }: Column): Cell {
  if (kind === 'null' || kind === 'default') return null
  if (kind === 'text') return text
  if (kind === 'number') {
    const trimmed = text.trim()
    if (/^-?\d{1,19}$/.test(trimmed)) {
      return Number.isSafeInteger(Number(trimmed)) ? Number(trimmed) : { integer: trimmed }
    }
    if (trimmed === '' || Number.isNaN(Number(trimmed))) throw new Error(`${name} is not a number.`)
    return Number(trimmed)
  }
  const bytes = fromHex(text)
  if (bytes === undefined) throw new Error(`${name} must be pairs of hexadecimal digits.`)
  return { bytes: toBase64(bytes) }
}

/** Returns the statement's SQL with its parameters inlined as literals. */
function written({ sql, args }: Statement): string {
  return fillIn(sql, args.map(literal))
}
