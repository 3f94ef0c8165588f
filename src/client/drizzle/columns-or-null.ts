import * as orm from 'drizzle-orm' // see index.ts

/**
 * A table for `from()`, in which the columns that the replica lacks are NULL. An updated app may first start offline,
 * and a new column only arrives when it connects.
 */
export function columnsOrNull<
  T extends orm.Table,
  Columns extends Record<string, orm.Column> = T['_']['columns'],
>(table: T, columns = orm.getTableColumns(table) as Columns): orm.Subquery<string, Columns> & Columns {
  const names = Object.values(columns).map(({ name }) => orm.sql.identifier(name))
  const nulls = names.map((name) => orm.sql`null as ${name}`)
  // A natural join takes each column from the left side if it is there. NULLs match no row.
  const rows = orm.sql`select ${orm.sql.join(names, orm.sql`, `)} from ${table} natural left join (select ${orm.sql.join(nulls, orm.sql`, `)})`
  return Object.assign(new orm.Subquery(rows, columns, orm.getTableName(table)), columns)
}
