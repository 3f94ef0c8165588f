/** Writes rows, for both the grid and the row dialog, and explains why nothing was written. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { Cell, Result } from '../server/console/index.ts'
import { NOT_DELETED, OTHER_EFFECTS, STALE } from '../sql/portable/index.ts'
import { DenyingRules, StatementError, useActing, useRunSql } from './acting.tsx'
import { mayBeApplied } from './connection.ts'
import { orphanGuardOf } from './effect-sql.ts'
import { countText } from './parts.tsx'
import { assertUnchanged, type Change, insertOf, rowOf, type ShownRow, updateOf } from './row-sql.ts'
import { textOf, useIsClosed, useShared } from './state.tsx'
import { plain, type Statement, type Table } from './table-sql.ts'

/** Only `done` means that the write was applied. `allowed` and `skipped` come from acting as a user. */
export type Outcome =
  | {
      readonly kind: 'done' | 'allowed'
      /** The saved row, unless its key changed. */
      readonly cells?: readonly Cell[] | undefined
    }
  | { readonly kind: 'skipped'; readonly table: string; readonly action: string }
  | (Extract<Result, { kind: 'error' }> & { readonly isInDoubt?: true; readonly hasOtherEffects?: true })

/** The promises never reject. */
interface RowChanges {
  readonly insert: (values: readonly Change[]) => Promise<Outcome>
  readonly save: (row: ShownRow, changes: readonly Change[]) => Promise<Outcome>
  /** Runs the statements of a `DeletePlan`. */
  readonly remove: (statements: readonly Statement[]) => Promise<Outcome>
}

export function useRowChanges(table: Table): RowChanges {
  const runSql = useRunSql()
  const { user } = useActing()
  async function run(action: string, statements: readonly Statement[]): Promise<Outcome> {
    try {
      const { results } = await runSql({ statements, transaction: true, readOnly: false, cutAt: 400 })
      const error = results.find((result) => result.kind === 'error')
      if (error?.message.includes(OTHER_EFFECTS)) {
        if (action === 'update') return { kind: 'error', message: orphansText(results) }
        const message =
          'Nothing was deleted, because the database has changed meanwhile. Check the effects, and confirm again.'
        return { kind: 'error', message, hasOtherEffects: true }
      }
      if (error && !error.message.includes(NOT_DELETED))
        return { ...error, message: explained(error.message, action) }
      const last = results.at(-1)
      const cells = action === 'update' && last?.kind === 'rows' ? last.rows[0] : undefined
      if (!error && results.some((result) => result.kind === 'write' && result.rowsAffected > 0))
        return { kind: user ? 'allowed' : 'done', cells }
      if (user) return { kind: 'skipped', table: table.name, action }
      throw new Error(explained(NOT_DELETED, action))
    } catch (error) {
      if (user || !mayBeApplied(error)) return { kind: 'error', message: textOf(error) }
      // Even a request that was applied may have failed its assertion.
      const message = `The ${action} may have succeeded. Check the table before you retry: ${textOf(error)}`
      return { kind: 'error', message, isInDoubt: true }
    }
  }
  function save(row: ShownRow, changes: readonly Change[]): Promise<Outcome> {
    const edited = changes.map(({ column }) => column)
    // A user may not read the schema, and that write is rolled back anyway.
    const { before, after } = user ? { before: [], after: [] } : orphanGuardOf(table, edited)
    return run('update', [
      assertUnchanged(table, row, changes),
      ...before.map(plain),
      updateOf(table, row, changes),
      ...after.map(plain),
      rowOf(table, row),
    ])
  }
  // The assertions tell a stale row from one that a rule or trigger skips.
  return {
    insert: (values) => run('insert', [insertOf(table, values)]),
    save,
    remove: (statements) => run('delete', statements),
  }
}

/** Says why the statements of `orphanGuardOf` stopped an update. */
function orphansText(results: readonly Result[]): string {
  const children = results
    .flatMap((result) => (result.kind === 'rows' && result.columns.length === 3 ? result.rows : []))
    .map(([table, columns, count]) => `${countText(Number(count), 'row')} in ${table} (${columns})`)
  if (children.length === 0)
    return 'Nothing was changed: the foreign keys have changed. Refresh, and try again.'
  return `Nothing was changed: ${children.join(' and ')} would still refer to the old value, because foreign keys are off. Change or delete such rows first, or update them together with this row on the SQL page.`
}

/** Puts the error of a failed assertion into words. */
export function explained(message: string, action: string): string {
  if (message.includes(STALE))
    return 'Nothing was changed: a row was modified or deleted concurrently. Reload it and try again.'
  if (message.includes(NOT_DELETED))
    return `A trigger, rule or ON CONFLICT clause of this table prevented the ${action}.`
  return message
}

/** The outcome of a dialog's write. If the dialog has been closed meanwhile, the page reports a failure. */
export function useOutcome(
  table: Table,
  close: (mustReload: boolean) => void,
): {
  readonly outcome: Outcome | undefined
  readonly setOutcome: (outcome: Outcome | undefined) => void
  readonly finish: (write: Promise<Outcome>, done: string) => Promise<void>
} {
  const { say } = useShared()
  const isClosed = useIsClosed()
  const [outcome, setOutcome] = useState<Outcome>()
  async function finish(write: Promise<Outcome>, done: string): Promise<void> {
    setOutcome(undefined)
    const result = await write
    if (result.kind === 'done') say(done)
    else if (result.kind === 'error' && isClosed()) say(`${table.name}: ${result.message}`, true)
    else return setOutcome(result)
    close(true)
  }
  return { outcome, setOutcome, finish }
}

export function OutcomeNotice({ outcome }: { readonly outcome: Outcome | undefined }): JSX.Element | null {
  if (outcome === undefined || outcome.kind === 'done') return null
  if (outcome.kind === 'error') return <StatementError result={outcome} />
  return (
    <>
      <p class="notice" role="status">
        {outcome.kind === 'allowed'
          ? 'Allowed, and rolled back.'
          : 'No row would change: the rule skips a row for this user.'}
      </p>
      {outcome.kind === 'skipped' && <DenyingRules table={outcome.table} actions={[outcome.action]} />}
    </>
  )
}
