/** Deletes rows, after a confirmation that says what else will change. */
import type { ComponentChildren, JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { useActing } from './acting.tsx'
import { Confirm } from './confirm.tsx'
import { type DeletePlan, planDelete } from './delete-effects.ts'
import { countText, Problem } from './parts.tsx'
import { explained, OutcomeNotice, useOutcome, useRowChanges } from './row-changes.tsx'
import { deleteAllOf, type ShownRow } from './row-sql.ts'
import { textOf, useShared } from './state.tsx'
import type { Table } from './table-sql.ts'

interface DeleteRowsInit {
  readonly table: Table
  readonly rows: readonly ShownRow[]
  /** `done` if the rows are gone. After `failed`, the shown rows may be out of date. */
  readonly close: (end: 'done' | 'failed' | 'cancelled') => void
  readonly children?: ComponentChildren
}

export function DeleteRows({ table, rows, close, children }: DeleteRowsInit): JSX.Element {
  const { connection } = useShared()
  const { user } = useActing()
  const { remove } = useRowChanges(table)
  const { outcome, finish } = useOutcome(table, () => close('done'))
  const [plan, setPlan] = useState<DeletePlan>()
  async function check(): Promise<void> {
    if (user) return setPlan({ effects: [], statements: deleteAllOf(table, rows) })
    setPlan(undefined)
    const failed = (error: unknown): DeletePlan => ({
      effects: [],
      error: `Cannot tell what else this changes: ${textOf(error)}`,
    })
    setPlan(await planDelete(connection, table, rows).catch(failed))
  }
  useEffect(() => void check(), [])
  const count = countText(rows.length, 'row')
  async function run(statements: DeletePlan['statements'] = []): Promise<void> {
    const write = remove(statements)
    await finish(write, `Deleted ${count}`)
    if ('hasOtherEffects' in (await write)) await check()
  }
  return (
    <Confirm
      title={`Delete ${count} from ${table.name}?`}
      label="Confirm delete"
      disabled={!plan?.statements}
      run={() => run(plan?.statements)}
      close={() => close(outcome?.kind === 'error' || plan?.error ? 'failed' : 'cancelled')}
    >
      {(plan?.effects ?? ['Checking what else this changes…']).map((effect) => (
        <p class="notice" role="status" key={effect}>
          {effect}
        </p>
      ))}
      {plan?.error ? (
        <Problem text={explained(plan.error, 'delete')} />
      ) : (
        <>
          <p>{user ? "This user's writes are rolled back." : 'This cannot be undone.'}</p>
          <OutcomeNotice outcome={outcome} />
        </>
      )}
      {children}
    </Confirm>
  )
}
