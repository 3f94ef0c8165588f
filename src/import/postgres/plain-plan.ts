/** Plans a plain copy, whose tables, constraints and indexes are translated from PostgreSQL's. */
import { foldCase, quoteIdentifier, quoteString } from '../../sql/portable/index.ts'
import { ACTIONS, type SourceConstraint, type SourceIndex } from './catalog.ts'
import { columnsAt, countOf, hasSpellings, listOf, type PlannedColumn } from './columns.ts'
import { defaultOf } from './defaults.ts'
import { type Translation, translate } from './expressions.ts'
import type { NamedTable, PlannedTable, Planning, Statements } from './plan-notes.ts'

/** A table such as `debros_rules` would open the others to end users. */
export const RESERVED_NAME = /^(?:sqlite|debros|libsql|pragma)_/i
const NO_EQUIVALENT = 'SQLite has no equivalent of'

export async function planPlainCopy(planning: Planning): Promise<Statements> {
  const planner = new PlainPlanner(planning)
  const tables: PlannedTable[] = []
  for (const table of planning.tables.values()) tables.push(await planner.plan(table))
  return { tables, prepare: [], finish: [] }
}

class PlainPlanner {
  readonly #planning: Planning
  /** Tables and indexes share their names, and SQLite ignores their case. */
  readonly #names: Set<string>

  constructor(planning: Planning) {
    this.#planning = planning
    this.#names = new Set([...planning.tables.values()].map(({ name }) => foldCase(name)))
  }

  async plan(table: NamedTable): Promise<PlannedTable> {
    const { catalog, notes } = this.#planning
    const { oid } = table.source
    const indexes = catalog.indexes.filter((index) => index.table === oid)
    const primary = indexes.find(({ isPrimary, isUsable }) => isPrimary && isUsable)
    const key = columnsAt(table, primary?.columns ?? [])
    const counted =
      key.length === 1 && key[0]?.mapping.type === 'INTEGER' && key[0].sequence !== null ? key[0] : undefined
    const [columns, lines, finish]: [PlannedColumn[], string[], string[]] = [[], [], []]
    for (const column of table.columns) {
      const computed = column.isGenerated ? await this.#generated(table, column, key) : undefined
      columns.push({ ...column, isComputed: computed !== undefined })
      lines.push(
        await this.#column(table, column, {
          isCounted: column === counted,
          isLoneKey: key.length === 1 && key[0] === column,
          computed,
        }),
      )
    }
    if (key.length > 0 && counted === undefined) lines.push(`PRIMARY KEY (${listOf(key)})`)
    for (const one of catalog.constraints.filter((constraint) => constraint.table === oid))
      lines.push(...(one.kind === 'f' ? this.#foreignKey(table, one) : await this.#check(table, one)))
    for (const index of indexes) finish.push(...(await this.#index(table, index, index === primary)))
    if (counted?.sequence) finish.push(...(await notes.counter(table, counted.sequence)))
    const create = `CREATE TABLE ${quoteIdentifier(table.name)} (\n  ${lines.join(',\n  ')}\n)`
    return { ...table, columns, key: key.map(({ name }) => name), prepare: [create], finish }
  }

  async #column(
    table: NamedTable,
    column: PlannedColumn,
    {
      isCounted,
      isLoneKey,
      computed,
    }: { isCounted: boolean; isLoneKey: boolean; computed: string | undefined },
  ): Promise<string> {
    const { source, notes } = this.#planning
    const { reference } = table.source
    const { mapping, labels, expression, sequence, isGenerated } = column
    const name = quoteIdentifier(column.name)
    const fallback = await defaultOf(source, column)
    if (!isCounted && !isGenerated && fallback === undefined && (expression ?? sequence) !== null)
      notes.leave(
        sequence ? 'counter outside a single-column key' : 'default',
        `${reference}.${column.name}`,
        `ALTER TABLE ${reference} ALTER ${name} SET DEFAULT ${expression ?? `nextval(${quoteString(sequence ?? '')})`}`,
      )
    const parts = [
      name,
      // A lone INTEGER key would be the rowid, which ignores its default.
      fallback !== undefined && isLoneKey && mapping.type === 'INTEGER' ? 'INT' : mapping.type,
      isCounted && 'PRIMARY KEY AUTOINCREMENT',
      column.isRequired && 'NOT NULL',
      mapping.collation && `COLLATE ${mapping.collation}`,
      fallback !== undefined && `DEFAULT ${fallback}`,
      computed !== undefined && `GENERATED ALWAYS AS (${computed}) STORED`,
      column.category === 'E' &&
        mapping.kind === 'label' &&
        `CHECK (${name} IN (${labels.map(quoteString).join(', ')}))`,
    ]
    return parts.filter(Boolean).join(' ')
  }

  async #generated(
    table: NamedTable,
    column: PlannedColumn,
    key: readonly PlannedColumn[],
  ): Promise<string | undefined> {
    const expression = column.expression ?? ''
    // SQLite has no generated column in a primary key.
    const found = key.includes(column) ? undefined : await translate(expression, columnIn(table), column)
    const unfolded = await this.#unfolded(table, [found])
    if (found !== undefined && unfolded === undefined) return found.sql
    const definition = `ALTER TABLE ${table.source.reference} ALTER ${listOf([column])} SET EXPRESSION AS (${expression})`
    const why = `it keeps its values, but is no longer computed: ${unfolded ?? `${NO_EQUIVALENT} ${expression}`}`
    this.#planning.notes.lose('generated column', { name: `${table.name}.${column.name}`, definition }, why)
    return undefined
  }

  #unfolded(
    table: NamedTable,
    translations: readonly (Translation | undefined)[],
  ): Promise<string | undefined> {
    return this.#planning.notes.unfolded(table, [
      ...new Set(translations.flatMap((one) => one?.folded ?? [])),
    ])
  }

  async #check(table: NamedTable, constraint: SourceConstraint): Promise<string[]> {
    const { source, notes } = this.#planning
    const { kind, expression, isValid, columns } = constraint
    const ofDomain = (): PlannedColumn | undefined => columnsAt(table, columns)[0]
    const found =
      expression === null ? undefined : await translate(expression, kind === 'd' ? ofDomain : columnIn(table))
    if (found === undefined || (kind === 'd' && !isValid)) {
      notes.lose('constraint', constraint, `${NO_EQUIVALENT} ${expression ?? 'an exclusion constraint'}`)
      return []
    }
    const violations = isValid ? 0 : await source.count(table.source.from, `NOT (${expression})`)
    const unfolded = await this.#unfolded(table, [found])
    if (violations === 0 && unfolded === undefined)
      return [`CONSTRAINT ${quoteIdentifier(constraint.ownName)} CHECK (${found.sql})`]
    notes.lose(
      'constraint',
      constraint,
      unfolded ?? `it is NOT VALID, and ${countOf(violations, 'row')} other values`,
    )
    return []
  }

  #foreignKey(table: NamedTable, constraint: SourceConstraint): string[] {
    const { tables, notes } = this.#planning
    const { name, definition, onUpdate, onDelete } = constraint
    const parent = tables.get(constraint.parent)
    const lose = (kind: string): string[] => {
      notes.lose(kind, constraint)
      return []
    }
    if (parent === undefined)
      return lose(`foreign key to ${constraint.parentReference}, which is not imported`)
    if (!constraint.isValid || !constraint.isPlain)
      return lose('foreign key that is NOT VALID, has a PERIOD, or whose action names columns')
    const [from, to] = [columnsAt(table, constraint.columns), columnsAt(parent, constraint.parentColumns)]
    if (from.some((column, at) => !comparesAlike(column, to[at] ?? column)))
      return lose('foreign key whose values SQLite compares differently')
    if (constraint.isFullMatch) lose('MATCH FULL of a foreign key')
    if (constraint.isDeferrable && !constraint.isDeferred)
      notes.leave('DEFERRABLE of a foreign key that is initially immediate', name, definition)
    const parts = [
      `FOREIGN KEY (${listOf(from)}) REFERENCES ${quoteIdentifier(parent.name)} (${listOf(to)})`,
      ACTIONS[onUpdate] && `ON UPDATE ${ACTIONS[onUpdate]}`,
      ACTIONS[onDelete] && `ON DELETE ${ACTIONS[onDelete]}`,
      constraint.isDeferred && 'DEFERRABLE INITIALLY DEFERRED',
    ]
    return [parts.filter(Boolean).join(' ')]
  }

  async #index(table: NamedTable, index: SourceIndex, isKey: boolean): Promise<string[]> {
    const { notes } = this.#planning
    const { isUnique, definition, descending, predicate } = index
    const keys: (Translation | undefined)[] = []
    for (const [at, number] of index.columns.entries()) {
      const plain = { sql: listOf(columnsAt(table, [number])), folded: [] }
      keys.push(number > 0 ? plain : await translate(index.keys[at] ?? '', columnIn(table)))
    }
    const conditions = predicate === null ? [] : [await translate(predicate, columnIn(table))]
    if (!index.isUsable || [...keys, ...conditions].includes(undefined)) {
      if (isUnique) notes.lose('unique index', index, `${NO_EQUIVALENT} ${definition}`)
      else notes.leave('index', index.name, definition)
      return []
    }
    const unfolded = isUnique ? await this.#unfolded(table, [...keys, ...conditions]) : undefined
    if (unfolded !== undefined) notes.stop('lost-constraints', index.name, `it is kept, but ${unfolded}`)
    if (index.hasLooseCollation) notes.lose('collation of a unique key', index)
    if (isUnique) notes.checkTextualKey(table, index)
    if (index.isDeferrable) notes.leave('DEFERRABLE of a unique key', index.name, definition)
    if (isKey) return []
    const where = conditions.map((condition) => ` WHERE ${condition?.sql}`).join('')
    const create = (list: readonly string[]): string =>
      `CREATE ${isUnique ? 'UNIQUE ' : ''}INDEX ${this.#newName(index.name)} ON ${quoteIdentifier(table.name)} (${list.join(', ')})${where}`
    const usual = create(keys.map((key, at) => `${key?.sql}${descending[at] ? ' DESC' : ''}`))
    if (!index.hasEqualNulls) return [usual]
    // Queries and foreign keys cannot use the second index, so it does not replace the first.
    const neverNull = keys.map((key, at) => {
      const collation = columnsAt(table, [index.columns[at] ?? 0])[0]?.mapping.collation ?? 'BINARY'
      return `${key?.sql} IS NULL, ifnull(${key?.sql}, 0) COLLATE ${collation}`
    })
    return [usual, create(neverNull)]
  }

  #newName(wanted: string): string {
    let name = RESERVED_NAME.test(wanted) ? `index_${wanted}` : wanted
    while (this.#names.has(foldCase(name))) name += '_'
    this.#names.add(foldCase(name))
    return quoteIdentifier(name)
  }
}

function columnIn({ columns }: NamedTable): (name: string) => PlannedColumn | undefined {
  return (name) => columns.find((column) => column.name === name)
}

/** Whether values that are equal in PostgreSQL are equal in SQLite too, unlike 1.5 and 1.50 as text. */
function comparesAlike(...both: [PlannedColumn, PlannedColumn]): boolean {
  const [child, parent] = both.map(({ mapping: { kind, form, scale = 0, type } }) =>
    kind === 'time' ? form : kind === 'integer' || kind === 'real' ? scale : type,
  )
  const isLoose = (column: PlannedColumn): boolean =>
    column.hasLooseCollation ||
    hasSpellings(column) ||
    (column.mapping.kind === 'caseless' && column.obstacles.length > 0)
  return child === parent && !both.some(isLoose)
}
