import { expect, test } from 'vitest'
import { Load, leastBusy } from '../../../src/deploy/load.ts'

test('load - idle streams only break ties, and all threads count', () => {
  const [streaming, fresh] = [{ load: Load.create(1) }, { load: Load.create(1) }]
  for (let i = 0; i < 10; i++) streaming.load.begin()
  expect(leastBusy([streaming, fresh])).toBe(fresh)
  const inWorker = new Load(fresh.load.table, 1)
  const answered = inWorker.awaitAnswer()
  expect(leastBusy([fresh, streaming])).toBe(streaming)
  for (const _ of ['response', 'close']) answered()
  expect(fresh.load.unanswered).toBe(0)
  inWorker.awaitAnswer()
  inWorker.begin()
  fresh.load.forget(1)
  expect([fresh.load.unanswered, fresh.load.inFlight]).toEqual([0, 0])
})
