import assert from 'node:assert/strict'
import { PrismaLibSql } from '@prisma/adapter-libsql'
import { connection } from './connection.ts'
import { PrismaClient } from './generated/client.ts'
import './raw-code.ts'

const prisma = new PrismaClient({ adapter: new PrismaLibSql(connection) })

const created = new Date('2026-01-02T03:04:05.678Z')
const bo = await prisma.user.create({
  data: { name: 'Bo', created, posts: { create: [{ title: 'one' }, { title: 'two' }] } },
  include: { posts: true },
})
assert.deepEqual([bo.active, bo.created, bo.posts.length], [true, created, 2])

// Prisma rolls back by closing the stream.
const undone = prisma.$transaction(async (tx) => {
  await tx.post.deleteMany()
  await tx.user.create({ data: { name: 'Bo' } })
})
await assert.rejects(undone, { code: 'P2002' })
await assert.rejects(prisma.post.updateMany({ data: { author: 999 } }), { code: 'P2003' })
assert.equal(await prisma.post.count(), 2)

await prisma.user.delete({ where: { id: bo.id } })
assert.equal(await prisma.post.count(), 0)
await prisma.$disconnect()
