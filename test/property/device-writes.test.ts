/**
 * Devices that send any part of their writes, any number of times, to replicas that cut the log differently and start from
 * snapshots. What is there in the end is what a naive model has: each write once, in order, or refused.
 */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { NEWEST_LEVEL } from '../../src/base/index.ts'
import { deviceAnswerOf, type SqlApplyItem } from '../../src/sql/index.ts'
import { runs } from '../runs.ts'
import {
  digestOf,
  NAMESPACE,
  restoreInto,
  resultsOf,
  snapshotOf,
  stmt,
  TestEngine,
  TIME_MS,
} from '../unit/sql/support.ts'

const sending = fc.record({
  device: fc.nat(2),
  /** How many of its writes it makes before, and how many of the old ones it sends again. */
  made: fc.nat(4),
  again: fc.nat(5),
  knows: fc.boolean(),
  /** Of the second replica: a snapshot before this entry, and whether the entry shares a batch with the one before. */
  restarts: fc.boolean(),
  joins: fc.boolean(),
})

interface Device {
  readonly id: string
  made: number
  known: number
}

const isRefused = (number: number) => number % 4 === 0
const seedOf = (device: string, number: number) =>
  Buffer.from(`${device.slice(-4)}${String(number).padStart(12)}`)

function itemOf({ id, known }: Device, first: number, last: number, index: number): SqlApplyItem {
  const numbers = Array.from({ length: last - first + 1 }, (_, i) => first + i)
  const sql = 'INSERT INTO notes (device, number, place) VALUES (?, ?, (SELECT count(*) FROM notes))'
  const statementsOf = (number: number) => {
    if (number === 1) return []
    const insert = stmt(sql, [id, number])
    return isRefused(number) ? [insert, stmt('INSERT INTO notes (number) VALUES (NULL)')] : [insert]
  }
  const writes = numbers.map((number) => ({
    ...{ number, after: number - 1, timeMs: number, seed: seedOf(id, number) },
    count: statementsOf(number).length,
  }))
  const command = {
    ...({
      namespace: NAMESPACE,
      mode: 'execute',
      transaction: true,
      timeMs: TIME_MS + index,
      seed: index,
    } as const),
    ...{ featureLevel: NEWEST_LEVEL, statements: numbers.flatMap(statementsOf) },
    device: { id, owner: '', known, writes },
  }
  return { index, command, wantResults: true }
}

function restarted({ engine }: TestEngine): TestEngine {
  const next = new TestEngine()
  restoreInto(next.engine, snapshotOf(engine))
  return next
}

test('device writes - are applied once and in order, on all replicas alike', { tags: 'ci' }, () => {
  fc.assert(
    fc.property(fc.array(sending, { minLength: 1, maxLength: 12 }), (sendings) => {
      const devices: Device[] = [0, 1, 2].map((i) => ({ id: String(i).repeat(32), made: 0, known: 0 }))
      const one = new TestEngine()
      let other = new TestEngine()
      for (const replica of [one, other]) {
        replica.execute('CREATE TABLE notes (id INTEGER PRIMARY KEY, device, number NOT NULL, place)')
      }
      let waiting: SqlApplyItem[] = []
      for (const [i, { device: position, made, again, knows, restarts, joins }] of sendings.entries()) {
        const device = devices[position]
        const first = device.made === 0 ? 1 : Math.max(2, device.made + 1 - again)
        const last = device.made === 0 ? 1 : device.made + made
        if (last < first) continue
        const item = itemOf(device, first, last, 100 + i)
        device.made = last
        const [outcome] = one.engine.apply([item])
        expect(deviceAnswerOf(resultsOf(outcome)[0])).toEqual({ last, problem: undefined })
        if (knows) device.known = last

        waiting.push(item)
        if (joins) continue
        other.engine.apply(waiting)
        waiting = []
        if (restarts) other = restarted(other)
      }
      if (waiting.length > 0) other.engine.apply(waiting)
      expect(digestOf(other.engine)).toBe(digestOf(one.engine))

      const [notes] = one.query('SELECT device, number FROM notes ORDER BY place')
      for (const { id, made } of devices) {
        const numbers = notes.values.filter(([device]) => device === id).map(([, number]) => number)
        const all = Array.from({ length: Math.max(0, made - 1) }, (_, i) => i + 2)
        expect(numbers).toEqual(all.filter((number) => !isRefused(number)))
      }
    }),
    { numRuns: runs(60) },
  )
})
