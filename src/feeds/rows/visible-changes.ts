/**
 * Filters the change history down to the rows that one caller may read, and signals when the rows must be reread
 * instead.
 *
 * A rule may have a subquery, such as one for the caller's teams. Filtering a log entry needs that subquery's result as
 * of the entry, but SQLite can only query the current state. So the result is cached, and recomputed when an entry
 * touches the rows that it derives from. An unchanged result may still have differed in between: the caller may have
 * left a team and rejoined it. So the entries up to the recomputation are not filtered one by one. They are merged into
 * a single step, because the cached result is known to be correct before and after that step.
 */
import { isDeepStrictEqual } from 'node:util'
import type { Cursor } from '../../api/index.ts'
import type { Holder } from '../../base/index.ts'
import { callerMemory } from '../../base/system/index.ts'
import {
  DEVICES_TABLE,
  RULED_QUESTIONS,
  RULES_TABLE,
  type SqlMachine,
  type SqlResult,
  type SyncedEvent,
  TABLES_QUESTIONS,
  tablesRead,
} from '../../sql/index.ts'
import { quoteIdentifier, type RowCaller } from '../../sql/portable/index.ts'
import { parseCursor } from '../core/cursor.ts'
import type { Interest } from '../core/interests.ts'
import type { HistoryReader, Watch } from '../core/subscriber.ts'
import { LIVE_QUERY_LIMITS } from '../limits.ts'
import { Rerun } from './rerun.ts'
import {
  allRows,
  type CallerSet,
  keyOf,
  type Lookup,
  type RowMatch,
  readRule,
  rowsWith,
} from './row-local-rule.ts'
import type { SchemaCache } from './schema-cache.ts'
import { plain } from './touched-rows.ts'

const { querySetValuesMax, rowsMax, runMs, setValuesMax } = LIVE_QUERY_LIMITS
/** The approximate memory overhead of each value in a subquery's result set, including its entry in the interest index. */
const VALUE_BYTES = 200

export interface VisibleChangesInit {
  readonly sql: Pick<SqlMachine, 'queryAt'>
  readonly namespace: string
  readonly schema: Pick<SchemaCache, 'refresh' | 'current' | 'shared'>
  /** Set if row-level security restricts the caller. */
  readonly caller: RowCaller | undefined
  readonly holder?: Holder
  /** The name that identifies this cluster's log in cursors. */
  readonly log: string
  /** Throws if the caller has lost the right to subscribe. */
  readonly check: () => void
  /** Returns this node's applied index. */
  readonly applied: () => number
  /** Subscribes to the namespace's changes of rows. */
  readonly changes: (watch: Watch<SyncedEvent>) => Promise<HistoryReader<SyncedEvent>>
  /**
   * Takes one of the limited slots for feeds that reread their tables after changes. Returns a function that releases
   * the slot, or throws `RPC_BUSY`.
   */
  readonly takeQuery?: (() => () => void) | undefined
}

/**
 * One step of the filtered history. After a `stale` step, the consumer must reread the rows before calling `next`
 * again.
 */
export type FeedStep =
  | { readonly type: 'live'; readonly index: number }
  | { readonly type: 'stale'; readonly timeMs: number; readonly reason: string }
  | {
      readonly type: 'changes'
      readonly index: number
      readonly timeMs: number
      readonly changes: readonly SyncedEvent[]
    }

export class VisibleChanges extends Rerun<SyncedEvent> {
  /** The read rule of each table whose changes can be filtered, by lower-case table name. */
  rules: ReadonlyMap<string, RowMatch> = new Map()
  /** Whether any table has to be reread after each change, because its changes cannot be filtered. */
  isRereading = false
  readonly #init: VisibleChangesInit
  readonly #hasTable: (name: string) => boolean
  /** Matches the sync client's own row of `debros_devices`. Empty if the subscriber is not a sync client. */
  readonly #device: readonly RowMatch[]
  #sets: readonly CallerSet[] = []
  /** The rows that the subquery results in `#sets` depend on. */
  #members: readonly RowMatch[] = []
  /** Matchers for all rows whose changes this feed selects from the history, by lower-case table name. */
  #matches = new Map<string, RowMatch[]>()
  #interests: readonly Interest<SyncedEvent>[] = []
  /**
   * The applied index just before `prepare` read the rules and their subquery results. Entries between it and `index`
   * may have invalidated them. Undefined once those entries have been checked.
   */
  #preparedAt: number | undefined
  #releases: ((() => void) | undefined)[] = []

  /** `hasTable` tells whether a schema change of the named table concerns the subscriber. */
  constructor(init: VisibleChangesInit, hasTable: (name: string) => boolean, device?: string) {
    super(init.applied)
    this.#init = init
    this.#hasTable = hasTable
    this.#device = device === undefined ? [] : [rowsWith(DEVICES_TABLE, 0, device)]
  }

  /**
   * Whether rows can become visible or hidden indirectly, for example because their rule reads another table.
   * Otherwise, only a write to the row itself or a change to a rule or the schema affects visibility.
   */
  get isIndirect(): boolean {
    return this.isRereading || this.#sets.length > 0
  }

  async subscribe(from?: Cursor): Promise<void> {
    const select: Watch<SyncedEvent>['select'] = ({ changes }) => changes.filter((one) => this.#selects(one))
    await this.open(this.#init.changes({ select, from, interests: () => this.#interests }))
  }

  /**
   * Builds the change filter for these tables. Call this before each read of them. `unfiltered` receives the tables
   * whose rules only SQLite can evaluate, and returns all tables that must be reread after changes.
   */
  async prepare(
    tables: readonly string[],
    unfiltered: (names: string[]) => readonly string[],
    valuesMax: number = setValuesMax,
  ): Promise<void> {
    const { applied, caller, holder, schema, takeQuery } = this.#init
    const names = tables.map((name) => name.toLowerCase())
    this.#release()
    if (caller === undefined) return this.#watch(new Map(names.map((name) => [name, allRows(name)])))
    this.#preparedAt = applied()
    const { tables: described } = await schema.shared.run('schema', this.signal, () => schema.refresh())
    const { results } = await this.#definitions()
    const texts = results[2]?.kind === 'rows' ? results[2].values : []
    const rules = new Map<string, ReturnType<typeof readRule>>()
    for (const [on, allow] of texts) {
      const name = String(on).toLowerCase()
      const table = described.find((one) => one.name.toLowerCase() === name)
      if (table === undefined || !names.includes(name)) continue
      const rule = readRule(String(allow), table, caller, described)
      const own = { kind: 'rows', values: [[name, String(allow)]] } as const
      const { isSilent, usesClock } = tablesRead(quoteIdentifier(name), [...results.slice(0, 2), own])
      rules.set(name, rule?.sets.length && (isSilent || usesClock) ? undefined : rule)
    }
    const sets = [...rules.values()].flatMap((rule) => rule?.sets ?? [])
    const { found } = await this.#compute(sets, valuesMax)
    let bytes = 0
    for (const keys of found) for (const key of keys ?? []) bytes += 2 * key.length + VALUE_BYTES
    const memory = callerMemory.open({ use: 'feeds', holder })
    const fits = memory.tryResize(bytes)
    this.#releases.push(() => memory.release())
    for (const [i, { keys }] of fits ? sets.entries() : []) for (const key of found[i] ?? []) keys.add(key)
    const isKnown = (set: CallerSet): boolean => fits && found[sets.indexOf(set)] !== undefined
    const others = unfiltered([...rules].flatMap(([name, rule]) => (rule?.sets.every(isKnown) ? [] : [name])))
    const filtered = [...rules].flatMap(([name, rule]) => (rule && !others.includes(name) ? [rule] : []))
    this.isRereading = others.length > 0
    if (this.isRereading) this.#releases.push(takeQuery?.())
    if (this.signal.aborted) this.#release()
    this.reads = tablesRead(others.map(quoteIdentifier).join(), results)
    this.#sets = filtered.flatMap((rule) => rule.sets)
    this.#members = filtered.flatMap((rule) => rule.members)
    this.#watch(new Map(filtered.map((rule) => [rule.table, rule])))
  }

  /**
   * Builds the change filter for a live query. Unlike users of `prepare`, a live query gets its events from `read`, and
   * must check {@link outdatesFilter} itself.
   */
  async prepareQuery(text: string): Promise<void> {
    const { results } = await this.#definitions()
    const column = (result: SqlResult | undefined, at: number): Set<string> =>
      new Set(result?.kind === 'rows' ? result.values.map((row) => String(row[at]).toLowerCase()) : [])
    const named = tablesRead(text, results.slice(0, TABLES_QUESTIONS.length)).names
    const [all, views, ruled] = [column(results[0], 1), column(results[1], 0), column(results[2], 0)]
    // Find the views that have their own security rule. Such a view bypasses the rules of its underlying tables, so
    // those rules cannot be used to filter its changes.
    const bypassing = named.intersection(ruled).difference(all.difference(views))
    await this.prepare([...named.intersection(all)], (others) => [...others, ...bypassing], querySetValuesMax)
    this.reads = tablesRead(text, results)
  }

  /** Reads the tables and views, and for a restricted caller the read rules. */
  #definitions(): ReturnType<SqlMachine['queryAt']> {
    const { caller, namespace, schema, sql } = this.#init
    const { signal } = this
    if (caller === undefined) return sql.queryAt(namespace, TABLES_QUESTIONS, { signal })
    return schema.shared.run('rules', signal, () => sql.queryAt(namespace, RULED_QUESTIONS, { signal }))
  }

  outdatesFilter(change: SyncedEvent): boolean {
    return isDefinition(change) || this.#isMember(change)
  }

  #watch(rules: ReadonlyMap<string, RowMatch>): void {
    const reread = this.#init.caller === undefined ? [] : [...this.reads.names].map(allRows)
    const matches = [...rules.values(), ...this.#members, ...this.#device, ...reread]
    this.rules = rules
    this.#matches = Map.groupBy(matches, ({ table }) => table)
    this.#interests = [
      SCHEMA,
      ...matches.flatMap(({ table, lookups }) => lookups.map((one) => interestIn(table, one))),
    ]
  }

  /**
   * Runs the rules' subqueries. A result set is undefined if its query fails, it has too many values, or its values
   * cannot be compared reliably.
   */
  async #compute(
    sets: readonly CallerSet[],
    valuesMax: number = setValuesMax,
  ): Promise<{ index: number; found: readonly (ReadonlySet<string> | undefined)[] }> {
    const { applied, caller, namespace, schema, sql } = this.#init
    const before = applied()
    if (sets.length === 0) return { index: before, found: [] }
    const statements = sets.map(({ statement }) => statement)
    const options = { runMs, publicCaller: caller, signal: this.signal }
    // Callers never share a read, because it counts against the resource limits of one.
    const name = JSON.stringify([caller, valuesMax, statements, sets.map(({ collation }) => collation)])
    return await schema.shared.run(name, this.signal, async () => {
      const { index, results } = await sql.queryAt(namespace, statements, options)
      return {
        index: Math.max(before, index),
        found: sets.map((set, i) => keysIn(results[i], set, valuesMax)),
      }
    })
  }

  /**
   * Resumes from the cursor index `from` without reading any rows. This node must have applied `from` before `prepare`
   * was called. Cursors can be forged, so this returns false unless the history proves that the rules and their
   * subquery results are unchanged since `from`.
   */
  async resume(from: number): Promise<boolean> {
    const through = this.index
    const { isSilent, usesClock } = this.reads
    if (isSilent || usesClock) return false
    const holds = (change: SyncedEvent): boolean => !this.#isStale(change) && !this.#isMember(change)
    if (this.#preparedAt !== undefined && !(await this.#scan(from, through, holds))) return false
    this.#preparedAt = undefined
    this.index = from
    this.changes?.seek(through, from)
    return true
  }

  /** Waits for the next steps. May return none. */
  async next(): Promise<readonly FeedStep[]> {
    const stale = (reason: string, timeMs = Date.now()): FeedStep => ({ type: 'stale', timeMs, reason })
    const changed = 'the tables have changed, or what you may read of them'
    if (this.#preparedAt !== undefined) {
      // Entries applied between `prepare` and the read of the rows may have invalidated the filter, so check them.
      const holds = (change: SyncedEvent): boolean => !this.outdatesFilter(change)
      if (!(await this.#scan(this.#preparedAt, this.index, holds))) return [stale(changed)]
      this.#preparedAt = undefined
      return [{ type: 'live', index: this.index }]
    }
    const events = await this.read()
    if (this.isDue) return [stale(changed)]
    const steps: FeedStep[] = []
    for (const event of events) {
      const { index } = parseCursor(event.cursor)
      if (event.type === 'reset') return [...steps, stale(event.message)]
      if (event.type === 'live' && index >= this.index) steps.push({ type: 'live', index })
      if (event.type === 'changes' && index > this.index) {
        const { changes, timeMs } = event
        if (changes.some((change) => this.#isStale(change))) return [...steps, stale(changed, timeMs)]
        if (changes.some((change) => this.#isMember(change)))
          return [...steps, (await this.#merged(index - 1, timeMs)) ?? stale(changed, timeMs)]
        steps.push({ type: 'changes', index, timeMs, changes })
      }
      this.index = Math.max(this.index, index)
    }
    return steps
  }

  /**
   * Merges all changes after index `after` into one step. Returns undefined if a subquery's result has changed, or
   * there are too many changes.
   */
  async #merged(after: number, timeMs: number): Promise<FeedStep | undefined> {
    const { index, found } = await this.#compute(this.#sets)
    if (!this.#sets.every(({ keys }, i) => found[i]?.symmetricDifference(keys).size === 0)) return undefined
    const changes: SyncedEvent[] = []
    const add = (change: SyncedEvent): boolean => !this.#isStale(change) && changes.push(change) <= rowsMax
    if (!(await this.#scan(after, index, add))) return undefined
    this.index = index
    return { type: 'changes', index, timeMs, changes }
  }

  /**
   * Returns whether the history still covers this index range, and every selected change in it satisfies `passes`. The
   * next read continues after the range.
   */
  async #scan(after: number, through: number, passes: (change: SyncedEvent) => boolean): Promise<boolean> {
    this.changes?.seek(through, after)
    for (let index = after; index < through; ) {
      for (const event of await this.read()) {
        index = parseCursor(event.cursor).index
        if (event.type === 'reset') return false
        if (event.type === 'changes' && index <= through && !event.changes.every(passes)) return false
        if (index >= through) break
      }
    }
    this.changes?.seek(undefined, through)
    return true
  }

  #selects(change: SyncedEvent): boolean {
    if (change.kind === 'row') return matches(change, this.#matches.get(change.table.toLowerCase()))
    // A feed that rereads its tables reacts to every schema change. It has rules that only SQLite evaluates, and those
    // may depend on any view.
    const concerns = (name: string): boolean =>
      this.#hasTable(name) || (name !== DEVICES_TABLE && this.#matches.has(name.toLowerCase()))
    return this.isRereading || change.tables.some(concerns)
  }

  #isStale(change: SyncedEvent): boolean {
    return change.kind === 'schema' || this.reads.names.has(change.table.toLowerCase())
  }

  #isMember(change: SyncedEvent): boolean {
    return change.kind === 'row' && matches(change, this.#members)
  }

  #release(): void {
    for (const release of this.#releases.splice(0)) release?.()
  }

  override stop(reason?: Error): void {
    super.stop(reason)
    this.#release()
  }
}

function isDefinition(change: SyncedEvent): boolean {
  return change.kind === 'schema' || change.table.toLowerCase() === RULES_TABLE
}

function matches(change: Extract<SyncedEvent, { kind: 'row' }>, among: readonly RowMatch[] = []): boolean {
  const { before, after } = change
  const name = change.table.toLowerCase()
  const touches = ({ columns }: RowMatch): boolean =>
    !(columns && before && after) ||
    change.columns.some(
      (column, i) => columns.has(column.toLowerCase()) && !isDeepStrictEqual(before[i], after[i]),
    )
  return among.some(
    (one) => one.table === name && ((before && one.has(before)) || (after && one.has(after))) && touches(one),
  )
}

function keysIn(
  result: SqlResult | undefined,
  { collation }: CallerSet,
  valuesMax: number,
): Set<string> | undefined {
  if (result?.kind !== 'rows' || result.values.length > valuesMax) return undefined
  const keys = result.values.map(([value = null]) => keyOf(value, collation))
  // Give up on values that cannot be compared reliably here: invalid UTF-8 is decoded as U+FFFD, and NOCASE ignores
  // everything after a NUL.
  return keys.some((key) => key.includes('\uFFFD') || key.includes('\0')) ? undefined : new Set(keys)
}

const SCHEMA: Interest<SyncedEvent> = { name: '', keysOf: ({ kind }) => [kind], keys: ['schema'] }

function interestIn(table: string, { column, collation, keys }: Lookup): Interest<SyncedEvent> {
  const keysOf = (change: SyncedEvent): string[] => {
    if (change.kind !== 'row' || change.table.toLowerCase() !== table) return []
    const rows = [change.before, change.after].filter((row) => row !== undefined)
    return rows.map((row) => keyOf(column === undefined ? 1 : plain(row[column] ?? null), collation))
  }
  return { name: `${column} ${collation} ${table}`, keysOf, keys }
}
