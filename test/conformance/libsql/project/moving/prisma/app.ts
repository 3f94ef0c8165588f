/** The same reads and writes, for either database. */
import { idOf, show as print } from '../show.ts'
import { db } from './db.ts'

const SLOT = new Date('2026-06-01T12:00:00Z')
const SETTINGS = { a: [1, null, 'x, "y": z'], bb: { c: 1.5 } }
const show = (title, work) => print(title, work, (error) => error.code ?? error.message)
const everything = () =>
  db.user.findMany({
    orderBy: { email: 'asc' },
    include: { bookings: { orderBy: { id: 'asc' } }, teams: true },
  })

async function seed() {
  const ada = {
    ...{
      id: idOf(1),
      email: 'ada@example.org',
      role: 'ADMIN',
      bornOn: new Date('1815-12-10'),
      balance: '0.30',
    },
    ...{ settings: SETTINGS, tags: ['a b', 'é'], externalId: 2n ** 63n - 1n, avatar: Uint8Array.of(0, 255) },
  }
  const bo = {
    id: idOf(2),
    email: 'bo@example.org',
    isActive: false,
    settings: 1.5,
    tags: [],
    balance: '9999999999.99',
  }
  await db.team.create({ data: { name: 'Core', members: { create: [ada, bo] } } })
  const times = [
    new Date('1969-12-31T23:59:59.250Z'),
    SLOT,
    new Date('2030-01-01T00:00:00.001Z'),
    new Date(0),
  ]
  await db.booking.createMany({
    data: times.map((startsAt, at) => ({ room: 'A', startsAt, userId: idOf(1 + (at % 2)) })),
  })
  await db.booking.delete({ where: { id: 4 } })
}

async function use() {
  const emails = (where) => db.user.findMany({ where, select: { email: true }, orderBy: { email: 'asc' } })
  await show('all', everything())
  for (const test of ['equals', 'gte', 'lte', 'gt'])
    await show(
      test,
      db.booking.findMany({ where: { startsAt: { [test]: SLOT } }, orderBy: { startsAt: 'asc' } }),
    )
  await show('born', emails({ bornOn: new Date('1815-12-10'), isActive: true, role: 'ADMIN' }))
  await show('big', emails({ externalId: { gt: 2n ** 63n - 2n } }))
  await show('json', emails({ settings: { equals: SETTINGS } }))
  await show('rich', emails({ balance: { gt: '0.3' }, teams: { some: { name: 'Core' } } }))
  await show('total', db.user.aggregate({ _sum: { balance: true } }))
  // With the other format, the adapter misreads this on any server; see docs/libsql.md.
  if (!process.env.TIMESTAMP_FORMAT) await show('latest', db.user.aggregate({ _max: { bornOn: true } }))
  const data = { room: 'A', startsAt: SLOT, userId: idOf(1) }
  await show('next id', db.booking.create({ data: { ...data, room: 'B' } }))
  await show('booked twice', db.booking.create({ data }))
  const where = { room_startsAt: { room: 'A', startsAt: SLOT } }
  await show('upsert', db.booking.upsert({ where, create: data, update: { userId: idOf(1) } }))
  await show('orphan', db.booking.create({ data: { ...data, room: 'C', userId: idOf(9) } }))
  await db.user.update({ where: { id: idOf(1) }, data: { balance: { decrement: '0.10' } } })
  await db.user.delete({ where: { id: idOf(2) } })
  await show('afterwards', everything())
}

async function later() {
  await db.user.create({
    data: { id: idOf(3), email: 'cy@example.org', role: 'GUEST', tags: [], nickname: 'Cy' },
  })
  await show('later', everything())
}

await { seed, use, later }[process.argv[2]]()
await db.$disconnect()
