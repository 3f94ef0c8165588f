/** Row-level security: the rows that a given caller may see and change, and the tables that have no rules. */

import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { ActingUser, RulesAnswer, TableAccess } from '../server/console/index.ts'
import { ActAs, useActing } from './acting.tsx'
import { CopyAs } from './copy-as.tsx'
import { countText, Problem, Title } from './parts.tsx'
import { type EditedRule, RuleEditor } from './rule-editor.tsx'
import { textOf, useOpened, useReason, useSchema, useShared } from './state.tsx'
import { Text } from './values.tsx'

const ACTIONS = ['read', 'insert', 'update', 'delete'] as const

/** The placeholder for when no user is chosen. The page then shows only the rules. */
const NOBODY: ActingUser = { caller: '', claims: [] }

export function Rules(): JSX.Element {
  const { connection } = useShared()
  const { user = NOBODY } = useActing()
  const { tables: schema, problem: schemaProblem } = useSchema()
  const [edited, setEdited] = useOpened<EditedRule>()
  const [saves, setSaves] = useState(0)
  const [found, setFound] = useState<{ readonly user: ActingUser; readonly tables: readonly TableAccess[] }>()
  const [problem, setProblem] = useState<string>()
  useEffect(() => {
    const ended = new AbortController()
    setProblem(undefined)
    // No timeout, because counting the rows may take a long time.
    connection.call<RulesAnswer>('rules', user, { signal: ended.signal, slow: true }).then(
      ({ tables }) => setFound({ user, tables }),
      (error) => ended.signal.aborted || setProblem(textOf(error)),
    )
    return () => ended.abort()
  }, [connection, user, saves])
  return (
    <>
      <Title text="Row-level security">
        <CopyAs what={{ kind: 'rules', ...user }} />
      </Title>
      <ActAs />
      <Problem text={problem ?? schemaProblem} />
      {found?.user !== user && problem === undefined && <p role="status">Checking…</p>}
      {found?.user === user && <Found {...found} edit={setEdited} />}
      {edited && (schema || schemaProblem) && (
        <RuleEditor
          rule={edited}
          schema={schema?.find(({ name }) => name === edited.table)}
          close={(isChanged) => {
            setEdited(undefined)
            if (isChanged) setSaves(saves + 1)
          }}
        />
      )}
    </>
  )
}

function Found({
  user: { caller },
  tables,
  edit,
}: {
  readonly edit: (rule: EditedRule) => void
  readonly user: ActingUser
  readonly tables: readonly TableAccess[]
}): JSX.Element {
  const closed = tables.filter(({ rules }) => Object.keys(rules).length === 0)
  const ruled = tables.filter((one) => !closed.includes(one))
  if (tables.length === 0) return <p class="notice">There are no tables.</p>
  const card = (access: TableAccess): JSX.Element => (
    <section class="card" key={access.table} aria-label={`Rules of ${access.table}`}>
      <header>
        <h2>
          <Text text={access.table} />
        </h2>
        {caller !== '' && access.table !== 'debros_topics' && (
          <a href={`#/tables/${encodeURIComponent(access.table)}`}>
            Sees {access.sees.toLocaleString()} of {countText(access.rows, 'row')}
          </a>
        )}
      </header>
      <dl>
        {ACTIONS.map((action) => (
          <RuleCell key={action} access={access} action={action} edit={edit} />
        ))}
      </dl>
    </section>
  )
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
      {ruled.map(card)}
      {closed.length > 0 && (
        <details open={ruled.length === 0}>
          <summary>
            {closed.length === 1 ? 'One table has' : `${closed.length} tables have`} no rules, so restricted
            callers are denied access
          </summary>
          {closed.map(card)}
        </details>
      )}
      <p class="quiet">
        An action is allowed on the rows that match its rule. Callers with the right “read” see all rows.
      </p>
    </>
  )
}

function RuleCell({
  access: { table, rules, may },
  action,
  edit,
}: {
  readonly access: TableAccess
  readonly action: string
  readonly edit: (rule: EditedRule) => void
}): JSX.Element {
  const saved = rules[action]
  const lacksRead = /update|delete/.test(action) && rules.read === undefined
  return (
    <>
      <dt>
        <button
          type="button"
          class="plain"
          disabled={useReason('admin') !== undefined}
          aria-label={`Edit the rule for ${action} on ${table}`}
          onClick={() => edit({ table, action, saved })}
        >
          ✎ {action}
        </button>
      </dt>
      <dd>
        {saved === undefined ? (
          <span class="quiet">denied</span>
        ) : (
          <pre>
            <Text text={saved} isBlock />
          </pre>
        )}
        {saved !== undefined && (lacksRead || !may.includes(action)) && (
          <small>
            {lacksRead ? 'Saved. It applies once the table has a rule for read.' : 'Saved, but denied.'}
          </small>
        )}
      </dd>
    </>
  )
}
