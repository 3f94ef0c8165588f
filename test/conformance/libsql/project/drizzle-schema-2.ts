import { index, integer, sqliteTable, text } from 'drizzle-orm/sqlite-core'

export const users = sqliteTable(
  'users',
  { id: integer().primaryKey(), name: text().notNull().default('anonymous'), age: integer() },
  (table) => [index('users_age').on(table.age)],
)

export const posts = sqliteTable('posts', {
  id: integer().primaryKey(),
  author: integer().references(() => users.id, { onDelete: 'cascade' }),
  title: text(),
})
