/** What all rules of the grammar share: the dice, the features of this script, and the current schema. */
import { Dice } from '../../property/noninterference/dice.ts'
import type { Catalog, Relation, SqlFunction, StoredRelation } from '../catalog.ts'

/** Each script has a random part of these (swarm testing), so that some scripts use a few features very often. */
export const FEATURES = [
  ...['manyJoins', 'outerJoins', 'subqueries', 'windows', 'ctes', 'compounds', 'functions', 'operators'],
  ...['views', 'triggers', 'upserts', 'generated', 'partial', 'collations', 'withoutRowid', 'strict'],
  ...['constraints', 'foreignKeys', 'fullText', 'trees', 'vectors', 'shadows', 'analyze', 'migrations'],
  ...[
    'rules',
    'topics',
    'savepoints',
    'sessions',
    'drafts',
    'offline',
    'parameters',
    'nesting',
    'budgets',
    'edgeValues',
  ],
  // Functions of time and randomness, and tables that describe the file or the connection.
  'volatile',
  // Results that depend on the plan, such as LIMIT without a total order.
  'unordered',
  // Writes to `sqlite_stat1`. Stock SQLite does not see them before it reads the schema again.
  'forgedStatistics',
  // Values, messages and RETURNING beyond a small result budget, and beyond the inline reader's.
  'hugeResults',
] as const
export type Feature = (typeof FEATURES)[number]

export const COLUMNS = ['id', 'a', 'b', 'c', 'd']

/** The names that an expression can use. */
export interface Scope {
  /** The innermost last. A source without a name has unqualified columns. */
  readonly sources: readonly Relation[]
  readonly ctes?: readonly Relation[] | undefined
  /** In an index, a CHECK or a generated column: no subqueries, and only deterministic functions. */
  readonly isPure?: boolean | undefined
  /** In a view, a trigger or a rule: no parameters. */
  readonly isStored?: boolean | undefined
  /** How many queries enclose the expression. */
  readonly level?: number
  readonly allows?: 'aggregates' | 'windows' | undefined
}

/** A weight and an alternative. A feature as the weight counts 1 if the script has it. */
export type Choice<T> = readonly [weight: number | Feature, make: () => T]

export class World extends Dice {
  catalog: Catalog = { relations: [], indexes: [], triggers: [] }
  features: ReadonlySet<Feature> = new Set()
  functions: readonly SqlFunction[] = []
  /**
   * Conditions and expressions that indexes, rules and statements all use, with `§` for a column's qualifier. Independent
   * random ones would never match a partial index or an index on an expression.
   */
  conditions: readonly string[] = []
  expressions: readonly string[] = []
  #aliases = 0

  /** A depth can fall below 0. */
  override below(count: number): number {
    return super.below(Math.max(1, count))
  }

  has(feature: Feature): boolean {
    return this.features.has(feature)
  }

  /** The weight if the script has the feature, otherwise 0. */
  with(feature: Feature, weight: number): number {
    return this.has(feature) ? weight : 0
  }

  choose<T>(...choices: readonly Choice<T>[]): T {
    const weights = choices.map(([weight]) => (typeof weight === 'number' ? weight : this.with(weight, 1)))
    let left = (this.below(1e6) / 1e6) * weights.reduce((sum, weight) => sum + weight)
    for (const [i, weight] of weights.entries()) {
      left -= weight
      if (left < 0) return (choices[i] as Choice<T>)[1]()
    }
    throw new Error('no alternative has a weight')
  }

  /** Once in `count` times, if the script has the feature. */
  optional(feature: Feature, count: number, make: () => string): string {
    return this.has(feature) ? this.maybe(count, make) : ''
  }

  /** From 1 to `most` of the items, each at most once. */
  some<T>(items: readonly T[], most: number): T[] {
    return [...new Set(this.list(1, most, () => this.pick(items)))]
  }

  alias(): string {
    return `s${this.#aliases++ % 100}`
  }

  relations(...kinds: StoredRelation['kind'][]): StoredRelation[] {
    return this.catalog.relations.filter(({ kind }) => kinds.includes(kind))
  }

  /** A relation of one of these kinds, or a table if there is none. */
  relation(...kinds: StoredRelation['kind'][]): StoredRelation {
    return this.pick(this.relations(...kinds)) ?? this.pick(this.relations('table')) ?? MISSING
  }
}

const MISSING: StoredRelation = {
  name: 't0',
  kind: 'table',
  sql: `CREATE TABLE t0 (${COLUMNS})`,
  module: undefined,
  columns: COLUMNS,
  writable: COLUMNS,
  key: ['rowid'],
}
