/** Browses and changes tables. */
import type { JSX } from 'preact'
import { useCallback, useEffect, useState } from 'preact/hooks'
import { ActAs, useActing } from './acting.tsx'
import { ImportButton } from './import.tsx'
import { Problem } from './parts.tsx'
import { isInternal } from './sign-in-tables.ts'
import { useSchema } from './state.tsx'
import { useOwnKey } from './stored.ts'
import { Structure } from './structure.tsx'
import { TableRows } from './table-rows.tsx'
import type { Selection, Table } from './table-sql.ts'
import { Text } from './values.tsx'

/**
 * Returns the selected table and filter. The filter is never read from the URL, because a crafted link could then run
 * SQL.
 */
function currentSelection(ownKey: string): Selection {
  return history.state?.[ownKey] ?? { table: decoded(location.hash.split('/')[2] ?? ''), filter: '' }
}

/** A name that was typed into the address may have a bare `%`. */
function decoded(name: string): string {
  try {
    return decodeURIComponent(name)
  } catch {
    return name
  }
}

export function Tables(): JSX.Element {
  const { tables, problem, reload } = useSchema()
  const { user } = useActing()
  const ownKey = useOwnKey('selection')
  const [selection, setSelection] = useState(() => currentSelection(ownKey))
  const [tab, setTab] = useState('Rows')
  const [isListed, setListed] = useState(true)
  const [visit, setVisit] = useState(0)
  const { own = [], internal = [] } = Object.groupBy(tables ?? [], (one) =>
    isInternal(one) ? 'internal' : 'own',
  )
  const first = own.find(({ columns }) => columns.length > 0) ?? own[0] ?? internal[0]
  const table = selection.table === '' ? first : tables?.find(({ name }) => name === selection.table)
  const show = useCallback(() => {
    setSelection(currentSelection(ownKey))
    setVisit((count) => count + 1)
  }, [ownKey])
  useEffect(() => {
    addEventListener('popstate', show)
    return () => removeEventListener('popstate', show)
  }, [show])
  const open = (next: Selection): void => {
    history.pushState({ [ownKey]: next }, '', `#/tables/${encodeURIComponent(next.table)}`)
    show()
  }
  /** Stores the filter in the history entry, where Back and a reload find it. */
  const keep = (next: Selection): void => {
    history.replaceState({ [ownKey]: next }, '')
    setSelection(next)
  }
  const list = (label: string, some: readonly Table[]): JSX.Element => (
    <ul class="list" aria-label={label}>
      {some.map((one) => (
        <li key={one.name}>
          <button
            type="button"
            class="plain"
            aria-current={one === table}
            onClick={() => open({ table: one.name, filter: '' })}
          >
            <Text text={one.name} />
          </button>
        </li>
      ))}
    </ul>
  )
  const isBroken = table?.columns.length === 0
  return (
    <div class="tables">
      <div class="sidebar" hidden={!first || (table && !isListed)}>
        {list('Tables', own)}
        {internal.length > 0 && (
          <details open={table && isInternal(table)}>
            <summary>Internal and sign-in ({internal.length})</summary>
            {list('Internal tables', internal)}
          </details>
        )}
      </div>
      <div class="pane">
        <header class="tools">
          {table && (
            <button
              type="button"
              class="plain"
              aria-label="Table list"
              title="Table list"
              aria-expanded={isListed}
              onClick={() => setListed(!isListed)}
            >
              {isListed ? '«' : '»'}
            </button>
          )}
          <h1>
            <Text text={table?.name ?? 'Tables'} />
          </h1>
          <span class="grow tabs">
            {table &&
              !isBroken &&
              ['Rows', 'Structure'].map((name) => (
                <button type="button" key={name} aria-pressed={name === tab} onClick={() => setTab(name)}>
                  {name}
                </button>
              ))}
          </span>
          <ActAs />
          {tables && !user && (
            <ImportButton
              tables={tables}
              current={table?.isView ? undefined : table?.name}
              done={(name) => void reload().then(() => name && open({ table: name, filter: '' }))}
            />
          )}
        </header>
        <Problem text={problem} />
        {tables === undefined && problem === undefined && <p class="quiet">Loading the schema…</p>}
        {tables?.length === 0 && (
          <p class="notice">
            There are no tables yet. <a href="#/sql">Create a table</a>.
          </p>
        )}
        {first && !table && (
          <p class="notice">
            There is no table named <Text text={selection.table} />.
          </p>
        )}
        {isBroken && (
          <p>
            Its columns cannot be read. <a href="#/sql">Repair or drop it in SQL</a>.
          </p>
        )}
        {table && (
          <section class="pane" aria-label={table.name} key={JSON.stringify([table.name, visit, user])}>
            {tab === 'Rows' && !isBroken ? (
              <TableRows
                table={table}
                used={selection.filter}
                setUsed={(filter) => keep({ table: table.name, filter })}
                open={open}
                reloadSchema={reload}
              />
            ) : (
              <Structure table={table} />
            )}
          </section>
        )}
      </div>
    </div>
  )
}
