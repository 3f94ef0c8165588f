import { relations, sql } from 'drizzle-orm'
import * as t from 'drizzle-orm/sqlite-core'

export const users = t.sqliteTable(
  'users',
  {
    id: t
      .text()
      .primaryKey()
      .$defaultFn(() => crypto.randomUUID()),
    email: t.text().notNull(),
    role: t
      .text({ enum: ['admin', 'member'] })
      .notNull()
      .default('member'),
    isActive: t.integer({ mode: 'boolean' }).notNull().default(true),
    bornOn: t.text(),
    settings: t.text({ mode: 'json' }),
    tags: t.text({ mode: 'json' }),
    balance: t.numeric({ mode: 'number' }).notNull().default(0),
    externalID: t.blob({ mode: 'bigint' }),
    joinedAt: t
      .integer({ mode: 'timestamp_ms' })
      .notNull()
      .$defaultFn(() => new Date()),
    // later columns
  },
  (users) => [
    t.uniqueIndex('by_email').on(sql`lower(${users.email})`),
    t.check('solvent', sql`${users.balance} >= 0`),
  ],
)
export const sessions = t.sqliteTable(
  'sessions',
  {
    id: t.integer().primaryKey({ autoIncrement: true }),
    userId: t
      .text()
      .notNull()
      .references(() => users.id, { onDelete: 'cascade' }),
    expiresAt: t.integer('valid_until', { mode: 'timestamp' }).notNull(),
  },
  (sessions) => [t.unique().on(sessions.userId, sessions.expiresAt)],
)

export const usersRelations = relations(users, ({ many }) => ({ sessions: many(sessions) }))
export const sessionsRelations = relations(sessions, ({ one }) => ({
  user: one(users, { fields: [sessions.userId], references: [users.id] }),
}))
