/** The same reads and writes, for either database. */
import { and, asc, eq, gt, inArray, lt, sql, sum } from 'drizzle-orm'
import { idOf, show } from '../show.ts'
import { db } from './db.ts'
import { sessions, users } from './schema.ts'

const NOW = new Date('2026-06-01T12:00:00Z')
const columns = { joinedAt: false }
const everything = () =>
  db.query.users.findMany({ columns, orderBy: users.email, with: { sessions: { orderBy: sessions.id } } })

async function seed() {
  await db.insert(users).values([
    {
      ...{ id: idOf(1), email: 'ada@example.org', role: 'admin', bornOn: '1815-12-10', balance: 0.3 },
      ...{
        settings: { a: [1, null, 'x, "y": z'], bb: { c: 1.5 } },
        tags: ['a b', 'é'],
        externalID: 2n ** 63n - 1n,
      },
      joinedAt: new Date('1969-12-31T23:59:59.250Z'),
    },
    {
      id: idOf(2),
      email: 'bo@example.org',
      isActive: false,
      tags: [],
      balance: 9_999_999_999.99,
      externalID: -5n,
    },
  ])
  const times = [
    '2020-01-01T00:00:00Z',
    '2026-06-01T12:00:00Z',
    '2030-01-01T00:00:01Z',
    '2031-01-01T00:00:00Z',
  ]
  await db
    .insert(sessions)
    .values(times.map((time, at) => ({ userId: idOf(1 + (at % 2)), expiresAt: new Date(time) })))
  await db.delete(sessions).where(eq(sessions.id, 4))
  // A default of PostgreSQL's has microseconds.
  await db.execute(sql`UPDATE users SET joined_at = '2026-01-01 00:00:00.123456+00' WHERE NOT is_active`)
}

async function use() {
  const emails = (where) =>
    db.select({ email: users.email }).from(users).where(where).orderBy(asc(users.email))
  await show('all', everything())
  await show('joined', db.select({ at: users.joinedAt }).from(users).orderBy(users.joinedAt))
  await show('valid', db.select().from(sessions).where(gt(sessions.expiresAt, NOW)))
  await show('exact', db.select().from(sessions).where(eq(sessions.expiresAt, NOW)))
  await show('early', emails(lt(users.joinedAt, new Date(0))))
  await show(
    'born',
    emails(and(lt(users.bornOn, '1900-01-01'), eq(users.isActive, true), inArray(users.role, ['admin']))),
  )
  await show('big', emails(eq(users.externalID, 2n ** 63n - 1n)))
  await show('tags', emails(eq(users.tags, ['a b', 'é'])))
  await show('json', emails(eq(users.settings, { a: [1, null, 'x, "y": z'], bb: { c: 1.5 } })))
  await show('total', db.select({ balance: sum(users.balance) }).from(users))
  const add = (expiresAt) => db.insert(sessions).values({ userId: idOf(2), expiresAt })
  await show('next id', add(new Date('2040-01-01Z')).returning())
  await show('duplicate', add(NOW))
  await show('upsert', add(NOW).onConflictDoNothing().returning())
  await show('same address', db.insert(users).values({ email: 'ADA@example.org' }))
  await show('overdrawn', db.update(users).set({ balance: -1 }))
  await show('orphan', db.insert(sessions).values({ userId: idOf(9), expiresAt: NOW }))
  await db
    .update(users)
    .set({ balance: sql`${users.balance} - 0.1` })
    .where(eq(users.id, idOf(1)))
  await db.delete(users).where(eq(users.id, idOf(2)))
  await show('afterwards', everything())
  await show('sessions', db.$count(sessions))
}

async function later() {
  await db.insert(users).values({ id: idOf(3), email: 'cy@example.org', role: 'guest', nickname: 'Cy' })
  await show('later', everything())
}

await { seed, use, later }[process.argv[2]]()
