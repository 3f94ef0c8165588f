/** Turns PostgreSQL's tables into SQLite's statements, and lists what has no counterpart. */
import { foldCase, quoteIdentifier, quoteString } from '../../sql/portable/index.ts'
import {
  type LeftBehind,
  readCatalog,
  readTables,
  type SourceCatalog,
  type SourceConstraint,
  type SourceIndex,
  type SourceTable,
  usedSchemas,
} from './catalog.ts'
import { type PlannedColumn, type SurveyedTable, surveyTable } from './columns.ts'
import { importFailed, type PostgresSource } from './source.ts'

export interface Selection {
  readonly schemas: readonly string[]
  /** Tables, with or without their schema. */
  readonly excluded: readonly string[]
}

interface NamedTable extends SurveyedTable {
  readonly source: SourceTable
  /** Its name in SQLite. */
  readonly name: string
}

export interface PlannedTable extends NamedTable {
  readonly key: readonly string[]
  readonly create: string
  /** What runs after its rows are in. */
  readonly finish: readonly string[]
}

export interface PostgresPlan {
  readonly tables: readonly PlannedTable[]
  readonly leftBehind: readonly LeftBehind[]
}

/** A table such as `debros_rules` would open the others to end users. */
const RESERVED_NAME = /^(?:sqlite|debros|libsql|pragma)_/i
const ACTIONS: Readonly<Record<string, string>> = {
  r: 'RESTRICT',
  c: 'CASCADE',
  n: 'SET NULL',
  d: 'SET DEFAULT',
}

/** Begins the source's snapshot, from which the rows must be read too. */
export async function planPostgresImport(
  source: PostgresSource,
  { schemas, excluded }: Selection,
): Promise<PostgresPlan> {
  const isNamed = (table: SourceTable, name: string): boolean =>
    [table.name, `${table.schema}.${table.name}`].includes(name)
  const isWanted = (table: SourceTable): boolean => !excluded.some((name) => isNamed(table, name))
  const before = await readTables(source, schemas)
  const existing = await usedSchemas(source)
  const empty = schemas.find((schema) => !existing.includes(schema))
  if (empty !== undefined)
    throw importFailed(
      `the schema ${empty} is empty, or does not exist. Choose with --schema from: ${existing.join(', ') || 'none'}`,
    )
  const unknown = excluded.find((name) => !before.some((table) => isNamed(table, name)))
  if (unknown !== undefined) throw importFailed(`--exclude names ${unknown}, but there is no such table`)
  await source.begin(before.filter(isWanted).map(({ reference }) => reference))
  const all = await readTables(source, schemas)
  if (JSON.stringify(all) !== JSON.stringify(before))
    throw importFailed('tables were created or renamed just now; retry')
  const wanted = all.filter(isWanted)
  if (wanted.length === 0) throw importFailed('there is no table to import')
  const catalog = await readCatalog(source, schemas, wanted)
  const planner = new Planner(source, catalog)
  for (const table of wanted)
    await planner.survey(
      table,
      table.schema === 'public' || schemas.length === 1 ? table.name : `${table.schema}_${table.name}`,
    )
  for (const name of existing) if (!schemas.includes(name)) planner.leave('schema', name)
  for (const table of all) if (!isWanted(table)) planner.leave('excluded table', table.reference)
  return await planner.finish()
}

class Planner {
  readonly #source: PostgresSource
  readonly #catalog: SourceCatalog
  readonly #tables = new Map<number, NamedTable>()
  /** Tables and indexes share their names, and SQLite ignores their case. */
  readonly #names = new Set<string>()
  readonly #leftBehind: LeftBehind[] = []
  readonly #carriedSequences = new Set<string>()

  constructor(source: PostgresSource, catalog: SourceCatalog) {
    this.#source = source
    this.#catalog = catalog
  }

  leave(kind: string, name: string, definition = ''): void {
    this.#leftBehind.push({ kind, name, definition })
  }

  async survey(table: SourceTable, name: string): Promise<void> {
    const columns = this.#catalog.columns.filter((column) => column.table === table.oid)
    const problem =
      (RESERVED_NAME.test(name) && 'its name is reserved') ||
      (this.#names.has(foldCase(name)) && `another table is named ${name} too, if case is ignored`) ||
      (columns.length === 0 && 'it has no columns') ||
      (new Set(columns.map((column) => foldCase(column.name))).size < columns.length &&
        'two of its columns differ only in case')
    if (problem)
      throw importFailed(
        `${table.reference} cannot be imported: ${problem}. Change it, or leave it out with --exclude`,
      )
    this.#names.add(foldCase(name))
    this.#tables.set(table.oid, { ...(await surveyTable(this.#source, table, columns)), source: table, name })
  }

  async finish(): Promise<PostgresPlan> {
    const { indexes, constraints, others } = this.#catalog
    const tables: PlannedTable[] = []
    for (const table of this.#tables.values()) tables.push(await this.#plan(table))
    for (const { table, name, definition } of [...indexes, ...constraints])
      if (!this.#tables.has(table)) this.leave('index or constraint of one partition', name, definition)
    const rest = others.filter(({ kind, name }) => kind !== 'sequence' || !this.#carriedSequences.has(name))
    return {
      tables,
      leftBehind: [...this.#leftBehind, ...rest].toSorted((a, b) => a.kind.localeCompare(b.kind)),
    }
  }

  async #plan(table: NamedTable): Promise<PlannedTable> {
    const { oid, hasHeirs, reference } = table.source
    const indexes = this.#catalog.indexes.filter((index) => index.table === oid)
    const primary = indexes.find(({ isPrimary, isPlain }) => isPrimary && isPlain)
    const key = columnsAt(table, primary?.columns ?? [])
    const counted =
      key.length === 1 && key[0]?.mapping.type === 'INTEGER' && key[0].sequence !== null ? key[0] : undefined
    const lines = table.columns.map((column) => this.#column(table, column, column === counted))
    if (key.length > 0 && counted === undefined) lines.push(`PRIMARY KEY (${listOf(key)})`)
    for (const constraint of this.#catalog.constraints)
      if (constraint.table === oid) lines.push(...this.#constraint(table, constraint))
    if (hasHeirs) this.leave("inheritance (queries no longer see the heirs' rows)", reference)
    const finish = indexes.flatMap((index) => this.#index(table, index, index === primary))
    if (counted?.sequence) finish.push(...(await this.#counter(table, counted.sequence)))
    const create = `CREATE TABLE ${quoteIdentifier(table.name)} (\n  ${lines.join(',\n  ')}\n)`
    return { ...table, key: key.map(({ name }) => name), create, finish }
  }

  #column({ source: { reference } }: NamedTable, column: PlannedColumn, isCounted: boolean): string {
    const { mapping, labels, expression, sequence, isGenerated } = column
    const name = quoteIdentifier(column.name)
    if (!isCounted && column.default === undefined && (expression ?? sequence) !== null) {
      const kind = isGenerated
        ? 'generated column'
        : sequence
          ? 'counter outside a single-column key'
          : 'default'
      const clause = isGenerated
        ? `SET EXPRESSION AS (${expression})`
        : `SET DEFAULT ${expression ?? `nextval(${quoteString(sequence ?? '')})`}`
      this.leave(kind, `${reference}.${column.name}`, `ALTER TABLE ${reference} ALTER ${name} ${clause}`)
    }
    const parts = [
      name,
      mapping.type,
      isCounted && 'PRIMARY KEY AUTOINCREMENT',
      column.isRequired && 'NOT NULL',
      mapping.collation && `COLLATE ${mapping.collation}`,
      column.default !== undefined && `DEFAULT ${column.default}`,
      column.category === 'E' && `CHECK (${name} IN (${labels.map(quoteString).join(', ')}))`,
    ]
    return parts.filter(Boolean).join(' ')
  }

  #constraint(table: NamedTable, constraint: SourceConstraint): string[] {
    const { name, definition, onUpdate, onDelete } = constraint
    const parent = this.#tables.get(constraint.parent)
    if (constraint.parent === 0) this.leave('constraint', name, definition)
    else if (parent === undefined)
      this.leave(`foreign key to ${constraint.parentReference}, which is not imported`, name, definition)
    else if (!constraint.isPlain)
      this.leave('foreign key that is NOT VALID, or whose action names columns', name, definition)
    else {
      const [from, to] = [columnsAt(table, constraint.columns), columnsAt(parent, constraint.parentColumns)]
      const formsDiffer = from.some(({ mapping }, at) => mapping.clock !== to[at]?.mapping.clock)
      if (formsDiffer || [...from, ...to].some(({ comparesDifferently }) => comparesDifferently)) {
        this.leave('foreign key whose values SQLite compares differently', name, definition)
        return []
      }
      if (constraint.isFullMatch) this.leave('MATCH FULL of a foreign key', name, definition)
      if (constraint.isDeferrable && !constraint.isDeferred)
        this.leave('DEFERRABLE of a foreign key that is initially immediate', name, definition)
      const parts = [
        `FOREIGN KEY (${listOf(from)}) REFERENCES ${quoteIdentifier(parent.name)} (${listOf(to)})`,
        ACTIONS[onUpdate] && `ON UPDATE ${ACTIONS[onUpdate]}`,
        ACTIONS[onDelete] && `ON DELETE ${ACTIONS[onDelete]}`,
        constraint.isDeferred && 'DEFERRABLE INITIALLY DEFERRED',
      ]
      return [parts.filter(Boolean).join(' ')]
    }
    return []
  }

  #index(table: NamedTable, index: SourceIndex, isKey: boolean): string[] {
    const { isUnique, isPlain, definition, descending } = index
    if (!isPlain) this.leave(isUnique ? 'unique index' : 'index', index.name, definition)
    else if (index.hasUniqueOptions)
      this.leave('DEFERRABLE, NULLS NOT DISTINCT or collation of a unique key', index.name, definition)
    if (!isPlain || isKey) return []
    let name = RESERVED_NAME.test(index.name) ? `index_${index.name}` : index.name
    while (this.#names.has(foldCase(name))) name += '_'
    this.#names.add(foldCase(name))
    const columns = columnsAt(table, index.columns).map(
      (column, at) => listOf([column]) + (descending[at] ? ' DESC' : ''),
    )
    const on = `${quoteIdentifier(table.name)} (${columns.join(', ')})`
    return [`CREATE ${isUnique ? 'UNIQUE ' : ''}INDEX ${quoteIdentifier(name)} ON ${on}`]
  }

  /** Without this, or if the sequence is behind, the table continues after its highest key. */
  async #counter(table: NamedTable, sequence: string): Promise<string[]> {
    const last = await this.#source.tryValue(
      `SELECT last_value - (NOT is_called)::int FROM ${sequence}, pg_sequence WHERE seqrelid = ${quoteString(sequence)}::regclass AND seqincrement = 1`,
    )
    if (last === undefined || last === null) {
      this.leave(
        'sequence that cannot be read, or has another step (keys continue after the highest)',
        sequence,
      )
      return []
    }
    if (this.#carriedSequences.has(sequence))
      this.leave('sharing of a sequence (each table now counts alone)', sequence)
    this.#carriedSequences.add(sequence)
    const name = quoteString(table.name)
    return [
      `INSERT INTO sqlite_sequence SELECT ${name}, 0 WHERE ${name} NOT IN (SELECT name FROM sqlite_sequence)`,
      `UPDATE sqlite_sequence SET seq = max(seq, ${BigInt(last)}) WHERE name = ${name}`,
    ]
  }
}

function columnsAt({ columns }: NamedTable, numbers: readonly number[]): PlannedColumn[] {
  return numbers.flatMap((number) => columns.find((column) => column.number === number) ?? [])
}

function listOf(columns: readonly PlannedColumn[]): string {
  return columns.map(({ name }) => quoteIdentifier(name)).join(', ')
}
