import assert from 'node:assert/strict'
import sqlite3 from '@libsql/sqlite3'
import { DataTypes, Sequelize, UniqueConstraintError } from 'sequelize'
import { connection } from './connection.ts'

/** Sequelize changes the rows that it gets, but the driver's are read-only, with any server. */
class Database extends sqlite3.Database {
  all(...args) {
    const done = args.pop()
    return super.all(...args, function (error, rows) {
      done.call(this, error, structuredClone(rows))
    })
  }
}

const sequelize = new Sequelize({
  dialect: 'sqlite',
  dialectModule: { ...sqlite3, Database },
  storage: `${connection.url.replace('http', 'ws')}?authToken=${connection.authToken}`,
  // With OPEN_CREATE, Sequelize would create a directory for the URL.
  dialectOptions: { mode: sqlite3.OPEN_READWRITE },
  define: { timestamps: false },
  logging: false,
})
const defineAuthor = (name = {}) =>
  sequelize.define('author', {
    name: { type: DataTypes.TEXT, ...name },
    handle: { type: DataTypes.TEXT, unique: true },
  })
const Author = defineAuthor()
const Post = sequelize.define('post', { title: DataTypes.TEXT })
Author.hasMany(Post, { onDelete: 'CASCADE' })
await sequelize.sync()
await Author.create({ handle: 'ada', posts: [{ title: 'Notes' }] }, { include: Post })
await assert.rejects(Author.create({ handle: 'ada' }), UniqueConstraintError)

if (process.argv[2] === 'alter') await defineAuthor({ defaultValue: 'anonymous' }).sync({ alter: true })
else {
  await Author.sync({ force: true })
  const bob = await Author.create({ handle: 'bob' })
  assert.equal(await bob.countPosts(), 0)
}
await sequelize.close()
