/** Generates one script from a seed, a request at a time, because each request follows the schema that the others left. */
import type { TablePart } from '../../src/sql/index.ts'
import type { Catalog, SqlFunction } from './catalog.ts'
import { condition, literal } from './grammar/expressions.ts'
import { hugeValue, sabotage } from './grammar/extremes.ts'
import { deepQuery, narrowQuery, select } from './grammar/queries.ts'
import {
  changeRules,
  createIndex,
  createSearchView,
  createTable,
  createTrigger,
  createView,
  createVirtualTable,
  migration,
  rebuild,
  setRules,
  statistics,
  topicRule,
} from './grammar/schema.ts'
import { FEATURES, type Feature, type Scope, World } from './grammar/world.ts'
import { fill, write } from './grammar/writes.ts'
import { NOT_IN_STOCK } from './oracles/stock.ts'
import { PATH_NAMES, type Request, type Setup } from './script.ts'

const REQUESTS = 60
const TOP: Scope = { sources: [] }
const CALLERS = [
  { id: 'a', claims: { role: 1 } },
  { id: 'b', claims: { role: 'a' } },
  { id: '1', claims: { role: 0 } },
  {},
]
const SETTINGS = [
  'foreign_keys',
  'debros_foreign_keys',
  'debros_extended_errors',
  'defer_foreign_keys',
  'recursive_triggers',
  'ignore_check_constraints',
  'case_sensitive_like',
  'legacy_alter_table',
  'automatic_index',
  'reverse_unordered_selects',
]

/** The features with which an oracle has no expectation. */
const EXCLUDED: Readonly<Record<string, readonly Feature[]>> = {
  stock: [
    'forgedStatistics',
    'rules',
    'vectors',
    'volatile',
    'budgets',
    'sessions',
    'drafts',
    'offline',
    'nesting',
    'shadows',
    'topics',
    'hugeResults',
  ],
  'visible rows': ['volatile', 'unordered', 'nesting', 'shadows', 'topics', 'hugeResults'],
  readers: ['volatile'],
}

export class Generator {
  readonly setup: Setup
  readonly #w: World
  /** Statements to send again: what a connection has cached only matters then. */
  readonly #sent: string[] = []

  constructor(seed: number, functions: readonly SqlFunction[]) {
    const w = new World(seed)
    const reference = w.pick([
      'stock',
      'visible rows',
      'visible rows',
      'readers',
      undefined,
      undefined,
    ] as const)
    const features = new Set(
      FEATURES.filter((name) => w.oneIn(2) && !EXCLUDED[reference ?? '']?.includes(name)),
    )
    w.features = reference === 'visible rows' ? features.add('rules') : features
    w.functions = functions.filter(({ name }) => reference !== 'stock' || !NOT_IN_STOCK.test(name))
    const name = (): string => `§${w.pick(['a', 'b', 'c'])}`
    w.conditions = w.list(
      2,
      3,
      () => `${name()} ${w.oneIn(4) ? w.pick(['IS NOT NULL', 'IS NULL', '> 0']) : `= ${literal(w)}`}`,
    )
    w.expressions = w.list(2, 2, () =>
      w.pick([`lower(${name()})`, `${name()} + ${name()}`, `coalesce(${name()}, 0)`, `${name()} IS NULL`]),
    )
    this.#w = w
    const paths = new Set(w.some(PATH_NAMES, 2))
    // The judge's own queries close a restricted caller's connection, so another replica has to keep it.
    if (w.has('rules') && !paths.has('batched')) paths.add('unawaited')
    this.setup = {
      paths: [...paths],
      foreignKeys: w.has('foreignKeys'),
      captures: w.oneIn(2),
      ...(w.has('hugeResults') && { resultBytesMax: w.pick([1_000, 20_000, 400_000]) }),
      ...(reference && { reference }),
    }
  }

  /** `catalog` returns the schema after the requests so far. */
  *requests(catalog: () => Catalog): Iterable<Request> {
    const w = this.#w
    for (const request of this.#requests()) {
      yield request
      w.catalog = catalog()
    }
  }

  *#requests(): Iterable<Request> {
    const w = this.#w
    const times = function* (least: number, most: number, make: (w: World) => string): Iterable<Request> {
      for (let left = least + w.below(most - least + 1); left > 0; left--) yield { statements: [make(w)] }
    }
    yield* times(2, 4, createTable)
    if (w.has('fullText') || w.has('trees')) yield* times(1, 2, createVirtualTable)
    yield* times(1, 6, createIndex)
    yield { statements: w.relations('table', 'virtual').map((table) => fill(w, table)) }
    if (w.has('views')) yield* times(1, 3, createView)
    // Such a view shows the numbers of cursors, which depend on the plan.
    for (const table of this.setup.reference ? [] : w.relations('virtual'))
      if (table.module === 'fts5' && w.has('rules')) yield { statements: [createSearchView(w, table)] }
    if (w.has('triggers')) yield* times(1, 3, createTrigger)
    const ruled = w.has('rules')
      ? w
          .relations('table', 'view')
          .filter(({ kind, sql }) => kind === 'table' || sql.includes(' AS words') || w.oneIn(5))
      : []
    for (const table of ruled)
      yield {
        statements: [
          setRules(w, table, table.kind === 'view' ? ['read'] : ['read', 'insert', 'update', 'delete']),
        ],
      }
    if (w.has('rules') && w.has('topics')) yield* times(1, 1, topicRule)
    for (let i = 0; i < REQUESTS; i++) yield this.#request()
  }

  #request(): Request {
    const w = this.#w
    if (w.has('migrations') && w.has('drafts') && w.oneIn(12)) {
      const as = w.pick(['batch', 'draft'] as const)
      const statements = as === 'batch' && w.oneIn(2) ? ['BEGIN', ...rebuild(w), 'COMMIT'] : rebuild(w)
      return { as, isStream: true, statements }
    }
    if (w.has('shadows') && w.oneIn(60)) return { statements: sabotage(w) }
    if (this.setup.reference === 'readers' && w.oneIn(10)) return { statements: [statistics(w)] }
    const isRestricted = w.has('rules') && w.below(3) > 0
    const common = {
      ...(isRestricted && { caller: w.pick(CALLERS) }),
      ...(w.has('parameters') && {
        parameters: { p: w.pick([0, 1, 2, 'a', 'a%', null]), q: w.pick([0, 1, 'b']) },
      }),
    }
    if (
      w.oneIn(
        this.setup.reference === 'visible rows' && isRestricted
          ? 2
          : this.setup.reference === 'readers'
            ? 4
            : 8,
      )
    )
      return {
        ...common,
        ...(w.has('budgets') && w.oneIn(3) && { valueBytesMax: 2_000 }),
        as: 'read',
        statements: w.list(2, 6, () => this.#query()),
      }
    const as = w.choose<Request['as']>(
      [8, () => undefined],
      ['drafts', () => 'batch'],
      [isRestricted ? 0 : 'drafts', () => 'draft'],
      [w.with('offline', 4), () => 'offline'],
    )
    const statements = w.list(1, w.pick(as === 'offline' ? [1, 1, 3] : [1, 3, 5]), () =>
      this.#statement(isRestricted || as === 'offline'),
    )
    const hasSavepoints = w.has('savepoints') && as !== 'offline' && w.oneIn(isRestricted ? 20 : 4)
    return {
      ...common,
      ...(w.has('budgets') && w.oneIn(2) && this.#limits()),
      ...(as ? { as } : !hasSavepoints && w.oneIn(4) && { transaction: true }),
      ...((as === 'batch' || as === 'draft') &&
        w.oneIn(2) && { isStream: true, ...(w.has('foreignKeys') && w.oneIn(2) && { isMarked: true }) }),
      ...(as === 'offline' && { parts: this.#parts(), isStale: w.oneIn(3) }),
      ...(as === undefined && w.oneIn(12) && { qualifyColumns: true }),
      statements: hasSavepoints ? this.#withSavepoints(statements, as === 'draft') : statements,
    }
  }

  #parts(): TablePart[] {
    const w = this.#w
    return w.relations('table').map((table) => ({
      table: table.name,
      ...(w.oneIn(2) && {
        where: condition(w, { sources: [table], isPure: !w.oneIn(20), isStored: true }, w.below(2)),
      }),
      ...(w.oneIn(5) && { omitted: table.columns.slice(-1) }),
    }))
  }

  #limits(): Partial<Request> {
    const w = this.#w
    const anywhere = Math.ceil(2 ** (w.below(190) / 10))
    return w.pick([
      { stepsMax: anywhere },
      { stepsMax: anywhere, countsWork: true },
      { stepsMax: anywhere, countsWork: true, isTrial: true },
      { countsWork: true },
      { countsWork: true, valueBytesMax: w.pick([500, 2_000]) },
      { databaseBytesMax: 4096 * w.below(20) },
      { changedBytesMax: 4096 * w.below(8) },
    ])
  }

  #withSavepoints(statements: readonly string[], isInTransaction: boolean): string[] {
    const w = this.#w
    const between = (): string[] =>
      w.list(0, 1, () =>
        w.pick([
          'SAVEPOINT y',
          'SAVEPOINT y',
          'ROLLBACK TO y',
          'RELEASE SAVEPOINT y',
          'ROLLBACK TRANSACTION TO SAVEPOINT x',
        ]),
      )
    const body = ['SAVEPOINT x', ...statements.flatMap((sql) => [sql, ...between()])]
    if (isInTransaction) return body
    const begin = w.list(0, 1, () =>
      w.pick(['BEGIN', 'BEGIN IMMEDIATE', 'BEGIN DEFERRED TRANSACTION', 'BEGIN EXCLUSIVE']),
    )
    return [...begin, ...body, w.pick(['COMMIT', 'COMMIT', 'END', 'RELEASE x', 'ROLLBACK'])]
  }

  #query(): string {
    const w = this.#w
    if (w.has('nesting') && w.oneIn(60)) return deepQuery(w)
    if (w.has('hugeResults') && w.oneIn(8))
      return `SELECT ${hugeValue(w)} FROM ${w.relation('table').name} LIMIT 3`
    if (w.has('topics') && w.oneIn(12))
      return `SELECT rowid, * FROM debros_topics(${literal(w)}, '${w.pick(['read', 'read', 'insert', 'other'])}')`
    // Only a query that reads few columns is answered from a covering index.
    if (w.oneIn(6)) return narrowQuery(w)
    const query = select(w, TOP, w.pick([0, 0, 1, 1, 2])).sql
    // This shows the state of the random generator, whether or not the query has rows.
    return w.has('volatile') && w.oneIn(2) ? `SELECT random(), count(*) FROM (${query})` : query
  }

  #statement(isOnlyData: boolean): string {
    const w = this.#w
    if (this.#sent.length > 0 && w.oneIn(4)) return w.pick(this.#sent.slice(-8))
    if (isOnlyData || w.below(4) > 0) {
      const sql = w.choose(
        [6, () => write(w, TOP, w.pick([0, 1, 1, 2]))],
        [2, () => this.#query()],
        [1, () => fill(w, w.relation('table', 'virtual'))],
      )
      this.#sent.push(sql)
      return sql
    }
    return w.choose(
      [1, () => fill(w, w.relation('table', 'virtual'))],
      [w.with('migrations', 3), () => migration(w)],
      ['analyze', () => statistics(w)],
      [w.with('rules', 3), () => changeRules(w)],
      ['sessions', () => `PRAGMA ${w.pick(SETTINGS)} = ${w.pick(['ON', 'ON', 'OFF'])}`],
      ['sessions', () => w.pick([createTable, createView, createTrigger])(w, 'TEMP')],
      [
        w.with('volatile', 0.5),
        () => `EXPLAIN ${w.maybe(2, () => 'QUERY PLAN ')}${w.oneIn(2) ? this.#query() : write(w, TOP, 1)}`,
      ],
      [
        0.3,
        () =>
          `PRAGMA ${w.pick(['integrity_check', 'quick_check', 'foreign_key_check', 'main.user_version', `table_xinfo(${w.relation('view').name})`])}`,
      ],
      [0.2, () => `${write(w, TOP, 0)}; ${write(w, TOP, 0)}`],
    )
  }
}
