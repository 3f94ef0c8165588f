/** The database that apps read: a branch of the confirmed state, with the pending writes applied optimistically. */

import type { CopiedTable } from '../../../api/index.ts'
import type { LocalDatabase } from '../../../sql/embedded.ts'
import type { SqlResult, SqlStatement, WriteEffects } from '../../../sql/index.ts'
import type { RowCaller } from '../../../sql/portable/index.ts'
import type { ReplicaWrite } from './write-queue.ts'

/** Who runs statements, and which parts of the tables the replica has. */
export interface ViewContext {
  readonly caller?: RowCaller | undefined
  readonly tables?: readonly CopiedTable[]
}

export type PendingWrite = Pick<ReplicaWrite, 'statements' | 'timeMs' | 'seed'> & ViewContext

export class OptimisticView {
  #database: LocalDatabase | undefined
  /** Pending writes that fail on the current confirmed state. */
  readonly #hidden = new Set<string>()

  /** Without pending writes, this is the confirmed state itself. Valid until the next {@link invalidate}. */
  of(confirmed: LocalDatabase, pending: readonly ReplicaWrite[]): LocalDatabase {
    if (this.#database === undefined && pending.length === 0) return confirmed
    return this.#rebased(confirmed, pending)
  }

  /** Runs the pending writes again on the confirmed state, unless that has been done since the last change. */
  #rebased(confirmed: LocalDatabase, pending: readonly ReplicaWrite[]): LocalDatabase {
    if (this.#database !== undefined) return this.#database
    const branch = confirmed.branch()
    this.#hidden.clear()
    for (const write of pending) {
      // One that fails now may still succeed in the cluster, which decides. Until then, it does not show.
      if (applyPending(branch, write).some(({ kind }) => kind === 'error')) this.#hidden.add(write.id)
    }
    this.#database = branch
    return branch
  }

  /** Applies another write. If a statement fails, nothing has changed. */
  add(
    confirmed: LocalDatabase,
    pending: readonly ReplicaWrite[],
    write: PendingWrite,
  ): { readonly results: readonly SqlResult[]; readonly effects: WriteEffects } {
    const results = applyPending(this.#rebased(confirmed, pending), write)
    return { results, effects: { counts: results.map((r) => (r.kind === 'write' ? r.rowsAffected : 0)) } }
  }

  /** Runs the app's queries. */
  read(
    confirmed: LocalDatabase,
    pending: readonly ReplicaWrite[],
    statements: readonly SqlStatement[],
    _context: ViewContext,
  ): readonly SqlResult[] {
    return this.of(confirmed, pending).read(statements)
  }

  /** Whether reads show this pending write. */
  isShown(id: string): boolean {
    return !this.#hidden.has(id)
  }

  /** Call this when the confirmed state or the pending writes have changed. `isLost`: the store has abandoned its databases. */
  invalidate({ isLost = false } = {}): void {
    if (!isLost) this.#database?.discard()
    this.#database = undefined
  }
}

/** With the same time and random values as later in the cluster. */
function applyPending(view: LocalDatabase, { statements, timeMs, seed }: PendingWrite): readonly SqlResult[] {
  return view.apply({ statements, timeMs, seed: 0, deviceSeed: { bytes: seed } })
}
