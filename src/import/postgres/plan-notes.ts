/** A plan, and the notes that its planners take: what stays behind, and what stops the import. */
import { quoteIdentifier, quoteString } from '../../sql/portable/index.ts'
import type { ChosenTable, LeftBehind, SourceCatalog, SourceIndex, SourceTable } from './catalog.ts'
import {
  columnsAt,
  countOf,
  hasSpellings,
  listOf,
  type PlannedColumn,
  type SurveyedTable,
} from './columns.ts'
import { isBeyondAscii } from './mapping.ts'
import type { Obstacle } from './obstacles.ts'
import type { PostgresSource } from './source.ts'

export interface NamedTable extends SurveyedTable {
  readonly source: ChosenTable
  /** Its name in SQLite. */
  readonly name: string
}

export interface PlannedTable extends NamedTable {
  /** The source's primary key. */
  readonly key: readonly string[]
  /** What runs before and after its rows are copied. */
  readonly prepare: readonly string[]
  readonly finish: readonly string[]
}

export interface PostgresPlan {
  readonly tables: readonly PlannedTable[]
  /** What runs before the first table, and after the last. */
  readonly prepare: readonly string[]
  readonly finish: readonly string[]
  readonly leftBehind: readonly LeftBehind[]
  readonly obstacles: readonly Obstacle[]
}

export type Statements = Pick<PostgresPlan, 'tables' | 'prepare' | 'finish'>

export interface Planning {
  readonly source: PostgresSource
  readonly catalog: SourceCatalog
  /** By their OIDs in the source. */
  readonly tables: ReadonlyMap<number, NamedTable>
  readonly notes: PlanNotes
}

type Named = Pick<LeftBehind, 'name' | 'definition'>

export class PlanNotes {
  readonly #source: PostgresSource
  readonly #leftBehind: LeftBehind[] = []
  readonly #obstacles: Obstacle[] = []
  readonly #carriedSequences = new Set<string>()

  constructor(source: PostgresSource) {
    this.#source = source
  }

  leave(kind: string, name: string, definition = ''): void {
    this.#leftBehind.push({ kind, name, definition })
  }

  stop(check: Obstacle['check'], subject: string, message: string): void {
    this.#obstacles.push({ check, subject, message })
  }

  /** Notes something that the source enforces, and the copy would not. */
  lose(kind: string, { name, definition }: Named, why = kind): void {
    this.leave(kind, name, definition)
    this.stop('lost-constraints', name, why)
  }

  async loseColumn(table: Pick<ChosenTable, 'label' | 'from'>, column: string): Promise<void> {
    const values = await this.count(table, `num_nulls(${quoteIdentifier(column)}) = 0`, 'value')
    this.leave('column', `${table.label}.${column}`)
    this.stop('lost-columns', `${table.label}.${column}`, `it has ${values}`)
  }

  checkTextualKey(table: NamedTable, { name, columns }: SourceIndex): void {
    if (!columnsAt(table, columns).some(hasSpellings)) return
    this.stop(
      'lost-constraints',
      name,
      'it compares texts, so 1.5 differs from 1.50, and the order of JSON keys matters',
    )
  }

  /** Says in how many rows `lower` or `upper` would treat these columns differently, if in any. */
  async unfolded(table: NamedTable, columns: readonly PlannedColumn[]): Promise<string | undefined> {
    const condition = columns.map((column) => isBeyondAscii(listOf([column]))).join(' OR ')
    const count = condition === '' ? 0 : await this.#source.count(table.source.from, condition)
    if (count === 0) return undefined
    return `${countOf(count, 'row')} letters beyond ASCII in ${listOf(columns)}, which SQLite's lower() and upper() ignore`
  }

  /** Such as "3 rows". */
  async count(table: Pick<ChosenTable, 'from'>, condition: string, noun: string): Promise<string> {
    const count = await this.#source.count(table.from, condition)
    return `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`
  }

  /** Makes AUTOINCREMENT continue where the sequence does. If that is behind, it continues after the highest key. */
  async counter(table: NamedTable, sequence: string): Promise<string[]> {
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

  finish(
    { indexes, constraints, partitionsNotNull, others }: SourceCatalog,
    chosen: readonly SourceTable[],
  ): Pick<PostgresPlan, 'leftBehind' | 'obstacles'> {
    const isOfPartition = ({ table }: { table: number }): boolean => !chosen.some(({ oid }) => oid === table)
    for (const index of indexes.filter(isOfPartition))
      if (index.isUnique) this.lose('unique index of one partition', index)
      else this.leave('index of one partition', index.name, index.definition)
    for (const constraint of [...constraints.filter(isOfPartition), ...partitionsNotNull])
      this.lose('constraint of one partition', constraint)
    const rest = others.filter(({ kind, name }) => kind !== 'sequence' || !this.#carriedSequences.has(name))
    return {
      leftBehind: [...this.#leftBehind, ...rest].toSorted((a, b) => a.kind.localeCompare(b.kind)),
      obstacles: this.#obstacles,
    }
  }
}
