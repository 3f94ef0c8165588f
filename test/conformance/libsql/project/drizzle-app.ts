import assert from 'node:assert/strict'
import { eq, relations, TransactionRollbackError } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/libsql'
import { connection } from './connection.ts'
import { posts, users } from './drizzle-schema-1.ts'

const schema = {
  users,
  posts,
  ofUsers: relations(users, ({ many }) => ({ posts: many(posts) })),
  ofPosts: relations(posts, ({ one }) => ({
    user: one(users, { fields: [posts.author], references: [users.id] }),
  })),
}
const db = drizzle({ connection, schema })

const id = await db.transaction(async (tx) => {
  const [{ id }] = await tx.insert(users).values({ name: 'Bo' }).returning()
  await tx.transaction((inner) => inner.insert(posts).values({ author: id, title: 'kept' }))
  const undone = tx.transaction(async (inner) => {
    await inner.insert(posts).values({ author: id, title: 'undone' })
    inner.rollback()
  })
  await assert.rejects(undone, TransactionRollbackError)
  return id
})
const found = await db.query.users.findFirst({ where: eq(users.id, id), with: { posts: true } })
assert.deepEqual(found.posts, [{ id: 1, author: id, title: 'kept' }])

await assert.rejects(db.insert(posts).values({ author: 99 }), ({ cause }) =>
  /FOREIGN KEY/.test(cause.message),
)
const [, left] = await db.batch([db.delete(users).where(eq(users.id, id)), db.select().from(posts)])
assert.deepEqual(left, [])
