/** The SQL editor. Tab completes the current word. If there is nothing to complete, it moves to the next control. */
import type { JSX, RefObject } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { quoteIdentifier } from '../sql/portable/index.ts'
import { CodeArea } from './code-area.tsx'
import type { Table } from './table-sql.ts'

const KEYWORDS =
  'SELECT FROM WHERE ORDER BY GROUP HAVING LIMIT OFFSET INSERT INTO VALUES UPDATE SET DELETE CREATE TABLE INDEX VIEW TRIGGER DROP ALTER JOIN LEFT INNER ON AS AND OR NOT NULL IS IN LIKE BETWEEN EXISTS DISTINCT UNION ALL CASE WHEN THEN ELSE END PRIMARY KEY INTEGER TEXT REAL BLOB DEFAULT UNIQUE REFERENCES RETURNING WITH PRAGMA EXPLAIN count sum avg min max coalesce length lower upper replace substr date datetime'.split(
    ' ',
  )
const OFFERED = 8

interface EditorInit {
  readonly area: RefObject<HTMLTextAreaElement | null>
  readonly text: string
  readonly change: (text: string) => void
  readonly run: () => void
  readonly tables: readonly Table[]
}

export function Editor({ area, text, change, run, tables }: EditorInit): JSX.Element {
  const [offers, setOffers] = useState<readonly string[]>([])

  const look = (): void => {
    const { value = '', selectionStart = 0 } = area.current ?? {}
    setOffers(complete(value.slice(0, selectionStart), value, tables))
  }
  // Recompute the completions when the schema loads, because the user may already be typing.
  useEffect(() => {
    if (document.activeElement === area.current) look()
  }, [tables])
  const accept = (offer: string): void => {
    const { current } = area
    if (current === null) return
    const { selectionStart, value } = current
    const begun = /[\w$]*$/.exec(value.slice(0, selectionStart))?.[0].length ?? 0
    current.focus()
    current.setRangeText(`${offer} `, selectionStart - begun, selectionStart, 'end')
    change(current.value)
    setOffers([])
  }
  const press = (event: KeyboardEvent): void => {
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) {
      event.preventDefault()
      setOffers([])
      run()
    } else if (event.key === 'Escape') setOffers([])
    else if (event.key === 'Tab' && !event.shiftKey && offers[0] !== undefined) {
      event.preventDefault()
      accept(offers[0])
    }
  }
  return (
    <>
      <CodeArea
        ref={area}
        aria-label="SQL"
        aria-describedby="keys"
        placeholder="For example: SELECT name, sql FROM sqlite_schema"
        rows={Math.min(16, Math.max(5, text.split('\n').length + 1))}
        value={text}
        onInput={({ currentTarget }) => {
          change(currentTarget.value)
          look()
        }}
        onKeyDown={press}
      />
      <div class="hints" id="keys">
        {offers.length === 0 ? (
          <small>Ctrl+Enter runs the selection or all, Tab completes</small>
        ) : (
          offers.map((offer) => (
            <button type="button" class="plain" key={offer} tabIndex={-1} onClick={() => accept(offer)}>
              {offer}
            </button>
          ))
        )}
      </div>
    </>
  )
}

/**
 * Returns completions for the word at the cursor. Columns of the tables named in `text` come first. After `table.`,
 * only that table's columns are offered.
 */
function complete(before: string, text: string, tables: readonly Table[]): readonly string[] {
  const [, owner, begun = ''] = /(?:([\w$]+)\.)?([\w$]*)$/.exec(before) ?? []
  if (owner === undefined && begun === '') return []
  const named = tables.filter(({ name }) => new RegExp(`\\b${escaped(name)}\\b`, 'i').test(text))
  const owners = owner === undefined ? [] : aliased(owner, text, tables)
  const columnsOf = (from: readonly Table[]): string[] =>
    from.flatMap(({ columns }) => columns.map(({ name }) => written(name)))
  const all =
    owner === undefined
      ? [...columnsOf(named), ...tables.map(({ name }) => written(name)), ...KEYWORDS]
      : columnsOf(owners)
  const matching = all.filter((name) => name.toLowerCase().startsWith(begun.toLowerCase()) && name !== begun)
  return [...new Set(matching)].slice(0, OFFERED)
}

/** Quotes a name unless it is a plain identifier. */
function written(name: string): string {
  return /^[a-z_]\w*$/i.test(name) ? name : quoteIdentifier(name)
}

function aliased(owner: string, text: string, tables: readonly Table[]): readonly Table[] {
  return tables.filter(
    ({ name }) =>
      name.toLowerCase() === owner.toLowerCase() ||
      new RegExp(`\\b${escaped(name)}"?\\s+(?:as\\s+)?${escaped(owner)}\\b`, 'i').test(text),
  )
}

function escaped(name: string): string {
  return name.replace(/[^\w\s]/g, '\\$&')
}
