/**
 * Edits one row-level security rule. Each edit is tried in a dry run, which previews the errors and effects of saving
 * it.
 */
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { Result, SqlAnswer } from '../server/console/index.ts'
import { quoteIdentifier, quoteString, VISITOR } from '../sql/portable/index.ts'
import { ActAs, useActing } from './acting.tsx'
import { CodeArea } from './code-area.tsx'
import { CloseButton } from './confirm.tsx'
import { copyText } from './copy-as.tsx'
import { Grid } from './grid.tsx'
import { countText, Dialog, Field, Form, Input, Problem } from './parts.tsx'
import { textOf, useAction, useProblem, useShared } from './state.tsx'
import type { Statement, Table } from './table-sql.ts'
import { withLineEndsOf } from './typed-values.ts'
import { Text } from './values.tsx'

const DEBOUNCE_MS = 300
const PREVIEW_ROWS = 100

export interface EditedRule {
  readonly table: string
  readonly action: string
  /** The rule's saved expression, or undefined if the rule does not exist yet. */
  readonly saved: string | undefined
}

interface RuleEditorInit {
  readonly rule: EditedRule
  readonly schema: Table | undefined
  readonly close: (isChanged: boolean) => void
}

export function RuleEditor({ rule, schema, close }: RuleEditorInit): JSX.Element {
  const { connection, say } = useShared()
  const { user } = useActing()
  const [text, setText] = useState(rule.saved ?? '')
  const [test, setTest] = useState(() => testOf(rule, schema))
  const [problem, setProblem] = useProblem()
  const [isBusy, act] = useAction(setProblem)
  const allow = withLineEndsOf(rule.saved ?? '', text).trim()
  const isChanged = allow !== (rule.saved?.trim() ?? '')
  const migration = migrationOf(rule, allow)
  const setup = isChanged ? [{ sql: migration }] : []
  const checked = useDryRun({ setup, statements: [{ sql: 'SELECT 1' }], user: { caller: VISITOR } })
  const trial = user && { user, statements: [{ sql: test }], cutAt: 100 }
  const before = useDryRun(trial && { ...trial, setup: [] })
  const after = useDryRun(trial && { ...trial, setup })
  const save = async (): Promise<void> => {
    const { results } = await connection.call<SqlAnswer>(
      'sql',
      { statements: [savingOf(rule, allow)] },
      { slow: true },
    )
    const [result] = results
    if (result?.kind === 'error') throw new Error(result.message)
    if (result?.kind === 'write' && result.rowsAffected === 0)
      throw new Error('Nothing was saved: this rule was changed concurrently. Reload the page.')
    say(allow === '' ? 'The rule was deleted' : 'The rule was saved')
    close(true)
  }
  return (
    <Dialog
      title={`Rule for ${rule.action} on ${rule.table}`}
      close={() => close(false)}
      isWide
      isEdited={isChanged}
    >
      <Field
        label="Rule"
        hint={`A SQL condition on the row, such as owner = caller(). Leave it empty to deny the action. Columns: ${schema?.columns.map(({ name }) => name).join(', ') || 'unknown'}`}
      >
        <CodeArea rows={5} value={text} onInput={({ currentTarget }) => setText(currentTarget.value)} />
      </Field>
      <Problem
        text={
          checked?.kind === 'error'
            ? checked.message.replace(/; nothing of the request was done$/, '')
            : problem
        }
      />
      <ActAs />
      {user === undefined ? (
        <p class="quiet">Act as a user to see the rule's effect before you save it.</p>
      ) : (
        <>
          <Field label="Test statement">
            <Input class="mono" value={test} change={setTest} />
          </Field>
          <div class="comparison">
            <Effect title="With the saved rule" result={before} />
            {checked?.kind !== 'error' && <Effect title="With this rule" result={after} />}
          </div>
        </>
      )}
      <Form class="tools" submit={() => act(save)}>
        <button type="submit" class="main" disabled={isBusy || !isChanged}>
          Save
        </button>
        <button
          type="button"
          title={migration}
          onClick={() => act(() => copyText(migration).then(() => say('Copied the migration')))}
        >
          Copy as migration
        </button>
        <CloseButton close={() => close(false)} isEdited={isChanged && !isBusy} />
        <small>Saving applies the rule to all users immediately.</small>
      </Form>
    </Dialog>
  )
}

function Effect({
  title,
  result,
}: {
  readonly title: string
  readonly result: Result | undefined
}): JSX.Element {
  return (
    <section aria-label={title}>
      <h3>{title}</h3>
      <p role="status">
        {result === undefined && 'Running…'}
        {result?.kind === 'error' && <Text text={result.message} />}
        {result?.kind === 'write' && `Would change ${countText(result.rowsAffected, 'row')}`}
        {result?.kind === 'rows' && countText(result.rows.length, 'row')}
      </p>
      {result?.kind === 'rows' && result.rows.length > 0 && <Grid result={result} label={`${title}: rows`} />}
    </section>
  )
}

/**
 * Dry-runs a request, and returns its last statement's result. Returns undefined while the request is pending, so a
 * stale result is never shown.
 */
function useDryRun(body: object | undefined): Result | undefined {
  const { connection } = useShared()
  const request = JSON.stringify(body)
  const [done, setDone] = useState<{ readonly request: string; readonly result: Result | undefined }>()
  useEffect(() => {
    if (body === undefined) return
    const ended = new AbortController()
    const timer = setTimeout(async () => {
      const result = await connection
        .call<SqlAnswer>('dry-run', body, { signal: ended.signal, slow: true })
        .then(
          ({ results }) => results.at(-1),
          (error): Result => ({ kind: 'error', message: textOf(error) }),
        )
      if (!ended.signal.aborted) setDone({ request, result })
    }, DEBOUNCE_MS)
    return () => {
      clearTimeout(timer)
      ended.abort()
    }
  }, [connection, request])
  return done?.request === request ? done?.result : undefined
}

function testOf({ table, action }: EditedRule, schema: Table | undefined): string {
  const name = quoteIdentifier(table)
  const columns = (schema?.columns ?? []).flatMap((one) => (one.isGenerated ? [] : quoteIdentifier(one.name)))
  if (table === 'debros_topics') return `SELECT 1 FROM debros_topics('TOPIC', '${action}')`
  if (action === 'read') return `SELECT * FROM ${name} LIMIT ${PREVIEW_ROWS}`
  const [first = 'rowid'] = columns
  if (action === 'update') return `UPDATE ${name} SET ${first} = ${first}`
  if (action === 'delete') return `DELETE FROM ${name}`
  return `INSERT INTO ${name} (${columns.join(', ')}) VALUES (${columns.map(() => '0').join(', ')})`
}

/** Returns the rule change as migration SQL. It is idempotent, so it works even where the rule is already saved. */
function migrationOf({ table, action }: EditedRule, allow: string): string {
  if (allow === '')
    return `DELETE FROM debros_rules WHERE on_table = ${quoteString(table)} AND action = '${action}';\n`
  return `REPLACE INTO debros_rules (on_table, action, allow) VALUES\n  (${[table, action, allow].map(quoteString).join(', ')});\n`
}

/** Builds the statement that saves the rule. It has no effect if someone else has changed the rule in the meantime. */
function savingOf({ table, action, saved }: EditedRule, allow: string): Statement {
  if (saved === undefined)
    return {
      sql: 'INSERT OR IGNORE INTO debros_rules (on_table, action, allow) VALUES (?, ?, ?)',
      args: [table, action, allow],
    }
  const where = 'WHERE on_table = ? AND action = ? AND allow = ?'
  return allow === ''
    ? { sql: `DELETE FROM debros_rules ${where}`, args: [table, action, saved] }
    : { sql: `UPDATE debros_rules SET allow = ? ${where}`, args: [allow, table, action, saved] }
}
