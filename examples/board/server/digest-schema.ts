import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core'

export const digests = sqliteTable('digests', { email: text().primaryKey(), sent: integer().notNull() })
