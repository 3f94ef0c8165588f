import assert from 'node:assert/strict'
import { EntitySchema, MikroORM } from '@mikro-orm/libsql'
import { connection } from './connection.ts'

const isFirst = process.argv[2] === '1'
const id = { type: 'number', primary: true }
const Author = new EntitySchema({
  name: 'Author',
  tableName: 'authors',
  properties: { id, name: { type: 'string', ...(isFirst ? { nullable: true } : { default: 'anonymous' }) } },
})
const Post = new EntitySchema({
  name: 'Post',
  tableName: 'posts',
  properties: {
    id,
    title: { type: 'string' },
    author: { kind: 'm:1', entity: () => Author, deleteRule: 'cascade' },
  },
})

const orm = await MikroORM.init({
  entities: [Author, Post],
  dbName: connection.url,
  password: connection.authToken,
})
if (!isFirst) assert.match(await orm.schema.getUpdateSchemaSQL(), /drop table `authors`/)
await orm.schema.update()
const em = orm.em.fork()
if (isFirst) await em.persist(em.create(Post, { title: 'Notes', author: { name: 'Ada' } })).flush()
assert.equal((await em.fork().findOneOrFail(Post, 1, { populate: ['author'] })).author.name, 'Ada')
await orm.close()
