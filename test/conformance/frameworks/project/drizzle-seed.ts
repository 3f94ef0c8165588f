import { drizzle } from 'drizzle-orm/libsql'
import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core'
import { reset, seed } from 'drizzle-seed'
import { connection } from './connection.ts'

const authors = sqliteTable('authors', { id: integer().primaryKey(), name: text() })
const posts = sqliteTable('posts', {
  title: text(),
  author: integer()
    .notNull()
    .references(() => authors.id),
})

const db = drizzle({ connection })
await db.run('CREATE TABLE authors (id INTEGER PRIMARY KEY, name TEXT)')
await db.run('CREATE TABLE posts (title TEXT, author INTEGER NOT NULL REFERENCES authors ON DELETE CASCADE)')
await seed(db, { authors, posts }, { count: 5 })
await reset(db, process.argv[2] === 'full' ? { authors, posts } : { authors })
