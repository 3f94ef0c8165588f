/** Turns a plan into SQL. */
import { quoteIdentifier, quoteString } from '../sql/portable/index.ts'
import type { ImportedValue } from './exports.ts'
import type { ImportPlan } from './types.ts'

export interface ImportStatement {
  readonly sql: string
  /** The line in the CSV file. Undefined for the statement that creates the table. */
  readonly line: number | undefined
}

/** Yields one INSERT per row, preceded by CREATE TABLE if the table is new. */
export async function* importStatements(
  table: string,
  { isNew, targets, rows }: ImportPlan,
): AsyncGenerator<ImportStatement> {
  const names = targets.flatMap((column) => (column ? quoteIdentifier(column.name) : []))
  if (isNew) {
    const types = targets
      .flatMap((column) => (column ? `${quoteIdentifier(column.name)} ${column.type}`.trimEnd() : []))
      .join(', ')
    yield { sql: `CREATE TABLE ${quoteIdentifier(table)}(${types})`, line: undefined }
  }
  const insert = `INSERT INTO ${quoteIdentifier(table)}(${names.join(', ')})`
  for await (const { line, values } of rows()) {
    const stored = values.filter((_, i) => targets[i] !== undefined)
    yield { sql: `${insert} VALUES(${stored.map(importedLiteral).join(',')})`, line }
  }
}

export function importedLiteral(value: ImportedValue): string {
  if (value === null) return 'NULL'
  if (typeof value === 'string') return quoteString(value)
  return 'hex' in value ? `x'${value.hex}'` : value.number.replace('Infinity', '9e999')
}
