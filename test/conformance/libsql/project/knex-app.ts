import assert from 'node:assert/strict'
import LibsqlClient from '@libsql/knex-libsql'
import createKnex from 'knex'
import { connection } from './connection.ts'

const filename = `${connection.url}?authToken=${encodeURIComponent(connection.authToken)}`
const knex = createKnex({ client: LibsqlClient, connection: { filename }, useNullAsDefault: true })

const MIGRATIONS = {
  async create(on) {
    await on.schema.createTable('users', (table) => {
      table.increments()
      table.string('name')
    })
    await on.schema.createTable('posts', (table) => {
      table.increments()
      table.integer('author').references('users.id').onDelete('CASCADE')
    })
    const [author] = await on('users').insert({ name: 'Ada' })
    await on('posts').insert({ author })
  },
}
const migrationSource = {
  getMigrations: async () => Object.keys(MIGRATIONS),
  getMigrationName: (name) => name,
  getMigration: async (name) => ({ up: MIGRATIONS[name], down: async () => {} }),
}
assert.deepEqual(await knex.migrate.latest({ migrationSource }), [1, ['create']])

// Knex turns foreign keys off in one request, and replaces the table in later ones.
await knex.schema.alterTable('users', (table) => table.string('name').notNullable().alter())
assert.equal((await knex('users').columnInfo('name')).nullable, false)
assert.equal((await knex('posts')).length, 1)
await assert.rejects(knex('posts').insert({ author: 99 }), /FOREIGN KEY/)

await knex.transaction(async (tx) => {
  await tx('users').insert({ name: 'Bo' })
  const undone = tx.transaction(async (inner) => {
    await inner('users').insert({ name: 'Cy' })
    await inner('users').insert({ name: null })
  })
  await assert.rejects(undone, /NOT NULL/)
})
await knex.destroy()
