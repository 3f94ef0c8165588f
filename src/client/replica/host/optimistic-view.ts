/** The database that apps read: a branch of the confirmed state, with the pending writes applied optimistically. */

import type { CopiedTable, ReplicaSchema } from '../../../api/index.ts'
import {
  type CurrentColumns,
  claimEntries,
  columnConflict,
  idsInDigest,
  idsOf,
  type LocalDatabase,
  namesIn,
  tagOf,
  WriteRun,
} from '../../../sql/embedded.ts'
import type { SqlResult, SqlStatement, TablePart, WriteEffects } from '../../../sql/index.ts'
import type { RowCaller } from '../../../sql/portable/index.ts'
import { selectAll, statement } from './local-tables.ts'
import { WriteFilters } from './write-filters.ts'
import type { ReplicaWrite } from './write-queue.ts'

/** The caller that runs statements, and the subset of each table that the replica syncs. */
export interface ViewContext {
  readonly caller?: RowCaller | undefined
  readonly tables?: readonly CopiedTable[]
  readonly schema?: readonly ReplicaSchema[]
}

type PendingWrite = Pick<ReplicaWrite, 'statements' | 'timeMs' | 'seed'> & ViewContext

export class OptimisticView {
  #database: LocalDatabase | undefined
  /** Pending writes that fail on the current confirmed state. */
  readonly #hidden = new Set<string>()
  /** Maps the hash of a row's key to the pending write that assigned the key. See `WriteRun`. */
  readonly #origins = new Map<number, string>()
  readonly #columns = new Map<string, CurrentColumns>()
  #schema: readonly ReplicaSchema[] = []
  /**
   * The caller and table restrictions of the last call, reused for rebases. They include no row filters, because local
   * statements see all rows on the device.
   */
  #scope: { readonly caller?: RowCaller | undefined; readonly parts: readonly TablePart[] } = { parts: [] }

  /**
   * Returns the optimistic view, built by replaying the pending writes on the confirmed state (a rebase). The result is
   * cached until the next change.
   */
  #rebased(confirmed: LocalDatabase, pending: readonly ReplicaWrite[]): LocalDatabase {
    if (this.#database !== undefined) return this.#database
    const branch = confirmed.branch()
    this.#hidden.clear()
    this.#origins.clear()
    this.#columns.clear()
    let isPartial = false
    for (const write of pending) {
      const conflict = this.columnConflict(branch, write)
      // A write that fails locally may still succeed in the cluster, which is authoritative. So it stays pending, but
      // is hidden from reads.
      const expected = write.effects
      const isConfined: boolean = expected?.followsRejected || isPartial || this.#hidden.size > 0
      const run = new WriteRun({ expected, conflict, isConfined, removable: expected?.removed })
      const results = this.#apply(branch, write, run)
      if (results.at(-1)?.kind === 'error') this.#hidden.add(write.id)
      else this.#addOrigins(write, run)
      isPartial ||= run.isPartial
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
    this.#use(write)
    const view = this.#rebased(confirmed, pending)
    const filters = new WriteFilters(write.tables, write.schema)
    let run = new WriteRun({ origins: this.#origins })
    let results = this.#apply(view, write, run, filters.traps)
    if (filters.traps.length > 0 && results.at(-1)?.kind === 'error') {
      filters.widen(view)
      run = new WriteRun({ origins: this.#origins })
      results = this.#apply(view, write, run)
      filters.widen(view) // again: a statement may use rows that an earlier one moved outside a filter
    }
    const parts = [...filters.parts, ...this.#scope.parts]
    const names = write.statements.map(({ sql }) => namesIn(sql))
    const layouts = (write.schema ?? [])
      .filter(({ name }) => names.some((some) => some.has(name.toLowerCase())))
      .map(({ name }) => [name, ...this.#columnsOf(view, name).columns])
    const columnIds = layouts.map(([name = '']) => {
      const { columns, recorded } = this.#columnsOf(view, name)
      return recorded === undefined ? [] : idsOf(columns, recorded)
    })
    const removed = { ...run.removed, tables: tablesAtRisk(write.schema ?? [], names) }
    if (results.at(-1)?.kind !== 'error') this.#addOrigins(write, run)
    const claims = write.caller?.claims && { claims: claimEntries(write.caller) }
    return {
      results,
      effects: {
        ...run.effects,
        ...claims,
        removed,
        layouts,
        columnIds,
        parts,
        followsPending: pending.length > 0,
      },
    }
  }

  /** Returns a conflict message if a migration may have changed the write's meaning. */
  columnConflict(
    view: LocalDatabase,
    { effects = { counts: [] }, statements }: ReplicaWrite,
  ): string | undefined {
    return columnConflict(effects, statements, (table) => this.#columnsOf(view, table))
  }

  #columnsOf(view: LocalDatabase, table: string): CurrentColumns {
    const columns = this.#columns.get(table) ?? {
      recorded: idsInDigest(
        this.#schema.find(({ name }) => name.toLowerCase() === table.toLowerCase())?.digest,
      ),
      columns: selectAll(view, statement('SELECT name FROM pragma_table_xinfo(?)', [table]))
        .flat()
        .map(String),
    }
    this.#columns.set(table, columns)
    return columns
  }

  /** The view's database, or undefined if the next read has to rebase first. */
  get current(): LocalDatabase | undefined {
    return this.#database
  }

  /** Runs the app's queries. */
  read(
    confirmed: LocalDatabase,
    pending: readonly ReplicaWrite[],
    statements: readonly SqlStatement[],
    context: ViewContext,
  ): readonly SqlResult[] {
    return this.database(confirmed, pending, context).read(statements, { scope: this.#scope })
  }

  /** Direct access to the view's database, in which omitted columns can be read. Valid until the next change. */
  database(confirmed: LocalDatabase, pending: readonly ReplicaWrite[], context: ViewContext): LocalDatabase {
    this.#use(context)
    const isConfirmed = this.#database === undefined && pending.length === 0
    return isConfirmed ? confirmed : this.#rebased(confirmed, pending)
  }

  #use({ caller, schema = [] }: ViewContext): void {
    const parts = schema.flatMap(({ name, omitted = [] }) =>
      omitted.length > 0 ? { table: name, omitted } : [],
    )
    this.#scope = { caller, parts }
    this.#schema = schema
  }

  /** Applies a write with the same time and random values that the cluster will use. */
  #apply(
    view: LocalDatabase,
    { statements, timeMs, seed }: PendingWrite,
    run: WriteRun,
    traps: readonly TablePart[] = [],
  ): readonly SqlResult[] {
    const scope = { ...this.#scope, parts: [...traps, ...this.#scope.parts], write: run }
    return view.apply({ statements, timeMs, seed: 0, deviceSeed: { bytes: seed }, scope })
  }

  #addOrigins({ seed }: PendingWrite, run: WriteRun): void {
    const tag = tagOf(seed)
    for (const key of run.keys) this.#origins.set(key, tag)
  }

  /** Whether reads show this pending write. */
  isShown(id: string): boolean {
    return !this.#hidden.has(id)
  }

  /**
   * Drops the view. Call this when the confirmed state or the pending writes have changed. Set `isLost` if the store
   * has abandoned all its databases, so the view's branch must not be discarded again.
   */
  invalidate({ isLost = false } = {}): void {
    if (!isLost) this.#database?.discard()
    this.#database = undefined
  }
}

/** The synced tables from which statements with these names could remove rows. Without a cascade, only those they name. */
function tablesAtRisk(schema: readonly ReplicaSchema[], names: readonly ReadonlySet<string>[]): string[] {
  const isNamed = (name: string): boolean => names.some((some) => some.has(name.toLowerCase()))
  const named = schema.filter(({ name }) => isNamed(name))
  const mayCascade =
    isNamed('delete') || isNamed('replace') || named.some(({ sql }) => /replace/i.test(String(sql)))
  return (mayCascade ? schema : named).map(({ name }) => name.toLowerCase())
}
