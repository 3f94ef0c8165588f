import { relations, sql } from 'drizzle-orm'
import * as t from 'drizzle-orm/pg-core'

export const role = t.pgEnum('role', ['admin', 'member'])
export const users = t.pgTable(
  'users',
  {
    id: t.uuid().primaryKey().defaultRandom(),
    email: t.text().notNull(),
    role: role().notNull().default('member'),
    isActive: t.boolean().notNull().default(true),
    bornOn: t.date(),
    settings: t.jsonb(),
    tags: t.text().array(),
    balance: t.numeric({ precision: 12, scale: 2, mode: 'number' }).notNull().default(0),
    externalID: t.bigint({ mode: 'bigint' }),
    joinedAt: t.timestamp({ withTimezone: true }).notNull().defaultNow(),
    // later columns
  },
  (users) => [
    t.uniqueIndex('by_email').on(sql`lower(${users.email})`),
    t.check('solvent', sql`${users.balance} >= 0`),
  ],
)
export const sessions = t.pgTable(
  'sessions',
  {
    id: t.serial().primaryKey(),
    userId: t
      .uuid()
      .notNull()
      .references(() => users.id, { onDelete: 'cascade' }),
    expiresAt: t.timestamp('valid_until').notNull(),
  },
  (sessions) => [t.unique().on(sessions.userId, sessions.expiresAt)],
)

export const usersRelations = relations(users, ({ many }) => ({ sessions: many(sessions) }))
export const sessionsRelations = relations(sessions, ({ one }) => ({
  user: one(users, { fields: [sessions.userId], references: [users.id] }),
}))
