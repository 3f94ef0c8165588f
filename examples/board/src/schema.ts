import { blob, index, integer, primaryKey, sqliteTable, text } from 'drizzle-orm/sqlite-core'

export const STATUSES = ['todo', 'doing', 'done'] as const
export const STATUS_NAMES = { todo: 'To do', doing: 'In progress', done: 'Done' }

export type Status = (typeof STATUSES)[number]
export type Team = typeof teams.$inferSelect
export type Task = Omit<typeof tasks.$inferSelect, 'photo'>

export const teams = sqliteTable('teams', {
  id: text().primaryKey(),
  name: text().notNull(),
  owner: text().notNull(),
})

/** A row without `person` is an invitation. */
export const members = sqliteTable(
  'members',
  { team: text().notNull(), email: text().notNull(), person: text() },
  ({ team, email, person }) => [primaryKey({ columns: [email, team] }), index('members_person').on(person)],
)

export const tasks = sqliteTable(
  'tasks',
  {
    id: text().primaryKey(),
    team: text().notNull(),
    title: text().notNull(),
    status: text({ enum: STATUSES }).notNull(),
    author: text().notNull(),
    created: integer({ mode: 'timestamp_ms' }).notNull(),
    hasPhoto: integer({ mode: 'boolean' }).notNull(),
    photo: blob({ mode: 'buffer' }).$type<Uint8Array>(),
  },
  ({ team }) => [index('tasks_team').on(team)],
)
