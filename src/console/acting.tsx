/** Impersonates an end user: row-level security applies to every statement, and writes are dry runs. */
import { createContext, type JSX } from 'preact'
import { useCallback, useContext, useState } from 'preact/hooks'
import type { ActingUser, Cell, Level, Result, SqlAnswer } from '../server/console/index.ts'
import { type Denial, denialOf } from '../sql/portable/index.ts'
import { Dialog, Field, Form, Input, Problem } from './parts.tsx'
import { useRows, useShared } from './state.tsx'
import { withStrictNames } from './statements.ts'
import { Text, textOfCell } from './values.tsx'

export interface Acting {
  readonly user: ActingUser | undefined
  readonly actAs: (user: ActingUser | undefined) => void
}

export const ActingContext = createContext<Acting>({ user: undefined, actAs: () => {} })

export function useActing(): Acting {
  return useContext(ActingContext)
}

interface SqlRequest {
  readonly statements: readonly { readonly sql: string; readonly args?: readonly Cell[] }[]
  readonly transaction?: boolean
  /** A filter is the user's own SQL, so only a request that says so may write. @default true */
  readonly readOnly?: boolean
  readonly level?: Level
  /** Whether a whole REAL arrives as `{ real }`, rather than as a number. */
  readonly typed?: boolean
  readonly cutAt?: number
  readonly keyColumns?: number
}

/** Returns a function that runs the page's own statements, as the impersonated user if there is one. */
export function useRunSql(): (body: SqlRequest, signal?: AbortSignal) => Promise<SqlAnswer> {
  const { connection } = useShared()
  const { user } = useActing()
  return useCallback(
    ({ readOnly = true, ...body }, signal) => {
      const statements = body.statements.map((one) => ({ ...one, sql: withStrictNames(one.sql) }))
      const name = user ? 'dry-run' : readOnly ? 'query' : 'sql'
      return connection.call(name, { ...body, readOnly, statements, user }, { signal, slow: true })
    },
    [connection, user],
  )
}

export function ActAs({ disabled = false }: { readonly disabled?: boolean }): JSX.Element {
  const { user, actAs } = useActing()
  const [isOpen, setOpen] = useState(false)
  return (
    <div class={user ? 'tools notice acting' : 'tools'}>
      {user && (
        <span class="grow">
          Acting as{' '}
          <b>
            <Text text={user.caller} />
          </b>{' '}
          <Text text={user.claims.join(', ')} />
          <small> This user's writes are rolled back.</small>
        </span>
      )}
      <button type="button" disabled={disabled} onClick={() => setOpen(true)}>
        {user ? 'Change user' : 'Act as a user'}
      </button>
      {user && (
        <button type="button" disabled={disabled} onClick={() => actAs(undefined)}>
          Stop acting
        </button>
      )}
      {isOpen && <UserDialog close={() => setOpen(false)} />}
    </div>
  )
}

function UserDialog({ close }: { readonly close: () => void }): JSX.Element {
  const { user, actAs } = useActing()
  const [caller, setCaller] = useState(user?.caller ?? '')
  const [claims, setClaims] = useState(user?.claims.join('\n') ?? '')
  const submit = (): void => {
    // Unedited claims stay as they are, because one from Users may contain a line break.
    const isSame = claims === user?.claims.join('\n')
    actAs({
      caller: caller.trim(),
      claims: isSame ? user.claims : claims.split('\n').flatMap((line) => line.trim() || []),
    })
    close()
  }
  return (
    <Dialog title="Act as a user" close={close}>
      <Form submit={submit}>
        <Field
          label="Caller"
          hint="An end user such as acme:f3a0, a wallet address, an API key ID, or anonymous"
        >
          <Input required class="mono" value={caller} change={setCaller} />
        </Field>
        <Field label="Claims" hint='One per line, such as role=clerk, level=3, or zip="10115" for a string'>
          <textarea rows={3} value={claims} onInput={({ currentTarget }) => setClaims(currentTarget.value)} />
        </Field>
        <div class="tools">
          <button type="submit" class="main">
            Act as this user
          </button>
          <button type="button" onClick={close}>
            Close
          </button>
          {!user && <a href="#/users">Choose from the app's users</a>}
        </div>
      </Form>
    </Dialog>
  )
}

/** The error of a statement. For a denial, it also shows the table, the action and its rule. */
export function StatementError({ result }: { readonly result: Result | undefined }): JSX.Element | null {
  if (result?.kind !== 'error') return null
  const denial = result.details?.reason === 'denied' && denialOf(result.message)
  return (
    <>
      <Problem text={result.message} />
      {denial && <DenyingRules {...denial} />}
    </>
  )
}

export function DenyingRules({ table, actions }: Denial): JSX.Element | null {
  const { rows } = useRows({
    sql: 'SELECT action, allow FROM debros_rules WHERE on_table = ?',
    args: [table],
  })
  if (rows === undefined) return null
  return (
    <div class="notice">
      {actions.map((action) => {
        const rule = rows.find(([name]) => name === action)?.[1]
        return (
          <div key={action}>
            The rule for <b>{action}</b> on{' '}
            <b>
              <Text text={table} />
            </b>
            {rule === undefined ? (
              ' is missing.'
            ) : (
              <pre>
                <Text text={textOfCell(rule)} isBlock />
              </pre>
            )}
          </div>
        )
      })}
    </div>
  )
}
