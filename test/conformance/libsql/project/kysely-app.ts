import assert from 'node:assert/strict'
import { LibsqlDialect } from '@libsql/kysely-libsql'
import { Kysely, sql } from 'kysely'
import { Migrator } from 'kysely/migration'
import { connection } from './connection.ts'

const db = new Kysely({ dialect: new LibsqlDialect(connection) })

const posts = {
  up: (on) =>
    on.schema
      .createTable('posts')
      .addColumn('id', 'integer', (column) => column.primaryKey().autoIncrement())
      .addColumn('title', 'text', (column) => column.notNull())
      .execute(),
}
const migrator = new Migrator({ db, provider: { getMigrations: async () => ({ posts }) } })
assert.ifError((await migrator.migrateToLatest()).error)
assert.deepEqual((await migrator.migrateToLatest()).results, [])
const tables = await db.introspection.getTables()
assert.deepEqual(
  tables.map(({ name, columns }) => `${name}: ${columns.map((column) => column.name)}`),
  ['posts: id,title', 'users: id,name'],
)

const add = (on, title) => on.insertInto('posts').values({ title }).executeTakeFirstOrThrow()
await db.transaction().execute(async (tx) => {
  assert.equal((await add(tx, 'kept')).insertId, 1n)
  await sql`SAVEPOINT inner_step`.execute(tx)
  await add(tx, 'undone')
  await sql`ROLLBACK TO inner_step`.execute(tx)
})
const failed = db.transaction().execute(async (tx) => {
  await add(tx, 'undone')
  await add(tx, null)
})
await assert.rejects(failed, /NOT NULL/)
assert.equal((await db.selectFrom('posts').selectAll().execute()).map(({ title }) => title).join(), 'kept')
await db.destroy()
