/** The app's end users, from Better Auth's table. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { ProviderSummary } from '../api/index.ts'
import type { Access, Cell } from '../server/console/index.ts'
import { quoteIdentifier } from '../sql/portable/index.ts'
import { useActing } from './acting.tsx'
import { Line, Listing, Problem, Title } from './parts.tsx'
import { ReadableValue } from './previews.tsx'
import { columnFor, isUserTable } from './sign-in-tables.ts'
import { useAnswer, useRows, useSchema } from './state.tsx'
import { PAGE_ROWS, type Table } from './table-sql.ts'
import { textOfCell, Value } from './values.tsx'

export function Users(): JSX.Element {
  const { tables, problem } = useSchema()
  const { data, error } = useAnswer<Access>('access')
  const [chosen, setChosen] = useState(0)
  const table = tables?.find(isUserTable)
  // Reversed, so that the deployed app's provider comes first.
  const providers = data?.providers.toReversed() ?? []
  return (
    <>
      <Title text="Users">
        {providers.length > 1 && (
          <select
            aria-label="Login provider"
            onChange={({ currentTarget }) => setChosen(currentTarget.selectedIndex)}
          >
            {providers.map(({ name }) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        )}
      </Title>
      <Problem text={problem ?? error} />
      {tables && !table && (
        <p class="notice">
          This database has no Better Auth user table. You can still act as any user in{' '}
          <a href="#/tables">Tables</a>.
        </p>
      )}
      {table && data && <UserList key={chosen} table={table} provider={providers[chosen]} />}
    </>
  )
}

function UserList({
  table,
  provider,
}: {
  readonly table: Table
  readonly provider: ProviderSummary | undefined
}): JSX.Element {
  const { actAs } = useActing()
  const [text, setText] = useState('')
  const [search, setSearch] = useState('')
  const claimNames = provider?.claims ?? []
  const columns = ['id', 'email', 'name', 'emailVerified', 'createdAt', ...claimNames].map((field) => {
    const column = columnFor(table, field === 'sub' ? 'id' : field)
    return column === undefined ? 'NULL' : quoteIdentifier(column)
  })
  const { rows, problem } = useRows({
    sql: `SELECT ${columns.join()} FROM ${quoteIdentifier(table.name)}
      WHERE id = ?1 OR ?2 || id = ?1 OR instr(lower(email), lower(?1)) OR instr(lower(name), lower(?1))
      ORDER BY ${table.key[0]} DESC LIMIT ${PAGE_ROWS}`,
    args: [search, `${provider?.name}:`],
  })
  const choose = (id: Cell, values: readonly Cell[]): void => {
    const claims = values.flatMap((value, i) =>
      value === null ? [] : `${claimNames[i]}=${claimText(value)}`,
    )
    actAs({ caller: `${provider?.name}:${textOfCell(id)}`, claims })
    location.hash = '#/tables'
  }
  return (
    <>
      <Line
        label="Search users"
        placeholder="E-mail address, name or ID"
        text={text}
        change={setText}
        enter={() => setSearch(text.trim())}
      >
        <button type="submit">Search</button>
      </Line>
      <Problem text={problem} />
      {provider === undefined && (
        <p class="notice">The namespace has no login provider, so these users cannot query it.</p>
      )}
      <Listing
        label="Users"
        columns={[{ unseen: 'Action' }, 'E-mail', 'Name', 'Verified', 'Signed up', 'ID']}
      >
        {rows?.map(([id = null, email = null, name = null, verified, created = null, ...claims]) => (
          <tr key={textOfCell(id)}>
            <td>
              <button
                type="button"
                class="plain"
                disabled={!provider}
                aria-label={`Act as ${textOfCell(email)}`}
                onClick={() => choose(id, claims)}
              >
                Act as
              </button>
            </td>
            <td>
              <Value cell={email} />
            </td>
            <td>
              <Value cell={name} />
            </td>
            <td>{verified ? 'yes' : 'no'}</td>
            <td>
              <ReadableValue cell={created} column="createdAt" />
            </td>
            <td>
              <Value cell={id} />
            </td>
          </tr>
        ))}
      </Listing>
      <p class="quiet">
        {rows?.length === 0 && 'No user matches. '}
        {rows?.length === PAGE_ROWS && `These are the newest ${PAGE_ROWS}; search to find others. `}
        “Act as” takes each claim from the column of the same name.
      </p>
    </>
  )
}

/** Formats a cell as a claim value, quoting any string that would otherwise lose its type, quotes or spaces. */
function claimText(cell: Cell): string {
  const ambiguous = /^(?:-?(?:0|[1-9]\d*)(?:\.\d+)?|true|false)$|^["'“\s]|[\r\n]|\s$/
  return typeof cell === 'string' && ambiguous.test(cell) ? `"${cell}"` : textOfCell(cell)
}
