import { blob, index, integer, primaryKey, sqliteTable, text } from 'drizzle-orm/sqlite-core'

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
    status: text({ enum: ['todo', 'doing', 'done'] }).notNull(),
    author: text().notNull(),
    created: integer({ mode: 'timestamp_ms' }).notNull(),
    hasPhoto: integer({ mode: 'boolean' }).notNull(),
    photo: blob({ mode: 'buffer' }).$type<Uint8Array>(),
  },
  ({ team }) => [index('tasks_team').on(team)],
)
