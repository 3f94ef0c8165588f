/** Searches the table that a foreign key references. Choosing a row fills all columns of the key. */
import type { JSX, TargetedKeyboardEvent } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Cell, Result } from '../server/console/index.ts'
import { quoteIdentifier } from '../sql/portable/index.ts'
import { StatementError, useRunSql } from './acting.tsx'
import { Input } from './parts.tsx'
import { textOf } from './state.tsx'
import type { Table } from './table-sql.ts'
import { Value } from './values.tsx'

const MATCHES_MAX = 6
const DEBOUNCE_MS = 200

interface LookupInit {
  readonly column: string
  readonly parent: string
  readonly references: Table['references']
  readonly choose: (column: string, cell: Cell) => void
}

export function Lookup({ column, parent, references, choose }: LookupInit): JSX.Element {
  const runSql = useRunSql()
  const toggle = useRef<HTMLButtonElement>(null)
  const panel = useRef<HTMLDivElement>(null)
  /** Undefined while the lookup is closed. */
  const [search, setSearch] = useState<string>()
  const [result, setResult] = useState<Result>()
  const isOpen = search !== undefined

  async function find(text: string, signal: AbortSignal): Promise<Result | undefined> {
    const from = `FROM ${quoteIdentifier(parent)}`
    const [shape] = (await runSql({ statements: [{ sql: `SELECT * ${from} LIMIT 0` }] }, signal)).results
    if (shape?.kind !== 'rows') return shape
    const key = references.map(({ to }) => to)
    const labels = shape.columns.filter(
      (name, i) => !key.includes(name) && /^$|char|text/i.test(shape.types[i] ?? ''),
    )
    const names = [...key, ...labels.slice(0, 3)].map(quoteIdentifier)
    const where = names.map((name) => `instr(lower(${name}), lower(?1))`).join(' OR ')
    const statements = [
      { sql: `SELECT ${names.join(', ')} ${from} WHERE ${where} LIMIT ${MATCHES_MAX + 1}`, args: [text] },
    ]
    return (await runSql({ statements, cutAt: 60, keyColumns: key.length }, signal)).results[0]
  }
  useEffect(() => {
    if (search === undefined) return
    panel.current?.querySelector('input')?.focus()
    const ended = new AbortController()
    const show = (found: Result | undefined) => ended.signal.aborted || setResult(found)
    const timer = setTimeout(
      () => find(search, ended.signal).then(show, (error) => show({ kind: 'error', message: textOf(error) })),
      search ? DEBOUNCE_MS : 0,
    )
    return () => {
      clearTimeout(timer)
      ended.abort()
    }
  }, [search])

  const close = (): void => {
    setSearch(undefined)
    toggle.current?.focus()
  }
  const onKeyDown = (event: TargetedKeyboardEvent<HTMLElement>): void => {
    const { key, currentTarget: current } = event
    const isDown = key === 'ArrowDown' || (key === 'Enter' && current.tagName === 'INPUT')
    if (!isDown && key !== 'ArrowUp' && key !== 'Escape') return
    event.preventDefault() // neither save nor close the dialog
    const next = isDown ? current.nextElementSibling : current.previousElementSibling
    if (key === 'Escape') close()
    else if (next instanceof HTMLElement) next.focus()
  }
  const rows = result?.kind === 'rows' ? result.rows : undefined
  return (
    <>
      <button
        type="button"
        ref={toggle}
        aria-label={`Find ${column}`}
        aria-expanded={isOpen}
        onClick={() => setSearch(isOpen ? undefined : '')}
      >
        Find
      </button>
      {isOpen && (
        <div class="lookup" ref={panel}>
          <Input
            aria-label={`Search ${parent}`}
            placeholder={`Search ${parent}`}
            value={search}
            change={setSearch}
            onKeyDown={onKeyDown}
          />
          {rows?.slice(0, MATCHES_MAX).map((row) => (
            <button
              type="button"
              class="plain"
              key={JSON.stringify(row)}
              onKeyDown={onKeyDown}
              onClick={() => {
                for (const [i, { from }] of references.entries()) choose(from, row[i] ?? null)
                close()
              }}
            >
              {row.map((cell, i) => (
                <span key={i}>
                  <Value cell={cell} />{' '}
                </span>
              ))}
            </button>
          ))}
          {rows?.length === 0 && <small>No row matches.</small>}
          {rows?.[MATCHES_MAX] && <small>Type to find others.</small>}
          <StatementError result={result} />
        </div>
      )}
    </>
  )
}
