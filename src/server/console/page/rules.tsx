/** Row-level security: the rows that a given caller may see and change, and the tables that have no rules. */

import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { RulesAnswer, TableAccess } from '../contract.ts'
import { CopyAs } from './copy-as.tsx'
import { Field, Form, Input, Listing, Problem, Title } from './parts.tsx'
import { textOf, useShared } from './state.tsx'
import { Text } from './values.tsx'

const EXAMPLE = `INSERT INTO debros_rules VALUES ('notes', 'read', 'owner = caller()')`
const ACTIONS = ['read', 'insert', 'update', 'delete'] as const

/** Rules are shown in full, unless they are enormous. */
const RULE_CHARS = 4_000

/** The caller to check. Without a name, the page shows the rules themselves. */
interface Person {
  readonly caller: string
  /** Each is `name=value`. */
  readonly claims: readonly string[]
}

export function Rules(): JSX.Element {
  const { connection } = useShared()
  const [caller, setCaller] = useState('')
  const [claims, setClaims] = useState('')
  const [person, setPerson] = useState<Person>({ caller: '', claims: [] })
  const [found, setFound] = useState<{ readonly person: Person; readonly tables: readonly TableAccess[] }>()
  const [problem, setProblem] = useState<string>()
  useEffect(() => {
    const ended = new AbortController()
    setProblem(undefined)
    setFound(undefined)
    // It counts rows, which may take any time.
    connection.call<RulesAnswer>('rules', person, { signal: ended.signal, slow: true }).then(
      ({ tables }) => setFound({ person, tables }),
      (error) => ended.signal.aborted || setProblem(textOf(error)),
    )
    return () => ended.abort()
  }, [connection, person])
  return (
    <>
      <Title text="Row-level security">
        <CopyAs what={{ kind: 'rules', ...person }} />
      </Title>
      <Form
        class="tools"
        submit={() => {
          const given = claims.split(',').map((one) => one.trim())
          setPerson({ caller: caller.trim(), claims: given.filter((one) => one !== '') })
        }}
      >
        <Field label="Caller" hint="A wallet address, an end user such as acme:f3a0, or an API key ID">
          <Input class="mono" value={caller} change={setCaller} />
        </Field>
        <Field label="Claims" hint="Token claims, such as role=clerk, level=3">
          <Input class="mono" value={claims} change={setClaims} />
        </Field>
        <button type="submit" class="main">
          Check
        </button>
      </Form>
      <Problem text={problem} />
      {found === undefined && problem === undefined && <p role="status">Checking…</p>}
      {found && <Found {...found} />}
    </>
  )
}

function Found({
  person: { caller },
  tables,
}: {
  readonly person: Person
  readonly tables: readonly TableAccess[]
}): JSX.Element {
  const closed = tables.filter(({ rules }) => Object.keys(rules).length === 0)
  const ruled = tables.filter((one) => !closed.includes(one))
  if (tables.length === 0) return <p class="notice">There are no tables.</p>
  return (
    <>
      {ruled
        .flatMap(({ problems }) => problems)
        .map((text) => (
          <Problem key={text} text={text} />
        ))}
      {ruled
        .flatMap(({ scans = [] }) => scans)
        .map((text) => (
          <p key={text} class="notice warning">
            <b>Slow as the table grows:</b> {text}
          </p>
        ))}
      {closed.length > 0 && (
        <div class="notice warning">
          <b>
            {closed.length === 1 ? 'One table has' : `${closed.length} tables have`} no rules, so restricted
            callers are denied access:
          </b>
          <ul class="names" aria-label="Tables without rules">
            {closed.map(({ table }) => (
              <li key={table}>
                <Text text={table} />
              </li>
            ))}
          </ul>
          {ruled.length === 0 && (
            <p>
              Rules are rows of <code>debros_rules</code>. <a href="#/sql">Add a rule</a>, such as{' '}
              <code>{EXAMPLE}</code>
            </p>
          )}
        </div>
      )}
      {ruled.length > 0 && (
        <>
          <h2>
            {caller === '' ? (
              'Rules by table'
            ) : (
              <>
                Effective access of <Text text={caller} />
              </>
            )}
          </h2>
          <Listing
            label="Rules by table"
            columns={[
              'Table',
              ...(caller === '' ? [] : [{ number: 'Visible' }]),
              'Read',
              'Insert',
              'Update',
              'Delete',
            ]}
          >
            {ruled.map((one) => (
              <tr key={one.table}>
                <td>
                  <Text text={one.table} />
                </td>
                {caller !== '' && (
                  <td class="number">
                    {one.table !== 'debros_topics' &&
                      `${one.sees.toLocaleString('en')} of ${one.rows.toLocaleString('en')} rows`}
                  </td>
                )}
                {ACTIONS.map((action) => (
                  <td key={action}>
                    <Allowed access={one} action={action} />
                  </td>
                ))}
              </tr>
            ))}
          </Listing>
          <p class="quiet">
            An action is allowed on the rows that match its rule. Callers with the right “read” see all rows.
          </p>
        </>
      )}
    </>
  )
}

function Allowed({ access, action }: { readonly access: TableAccess; readonly action: string }): JSX.Element {
  const rule = access.rules[action]
  if (rule === undefined || !access.may.includes(action)) return <span class="quiet">denied</span>
  return (
    <code class="rule">
      <Text text={rule} limit={RULE_CHARS} />
    </code>
  )
}
