import { type Column, getTableName, Subquery, sql, type Table } from 'drizzle-orm'

/**
 * A table for `from()`, in which the columns that the replica lacks are NULL. An updated app may first start offline,
 * and a new column only arrives when it connects.
 */
export function columnsOrNull<Columns extends Record<string, Column>>(table: Table, columns: Columns) {
  const names = Object.values(columns).map(({ name }) => sql.identifier(name))
  const nulls = names.map((name) => sql`null as ${name}`)
  // A natural join takes each column from the left side if it is there. NULLs match no row.
  const rows = sql`select ${sql.join(names, sql`, `)} from ${table} natural left join (select ${sql.join(nulls, sql`, `)})`
  return Object.assign(new Subquery(rows, columns, getTableName(table)), columns)
}
