/**
 * Subscribers of a prefix sleep while other keys change. Each must still get every change that concerns it, once and in
 * order, or a reset.
 */
import { setImmediate as turn } from 'node:timers/promises'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { prefixInterest } from '../../src/feeds/core/interests.ts'
import { runs } from '../runs.ts'
import { MemoryHistory } from '../unit/feeds/core/memory-history.ts'

const step = fc.oneof(
  {
    weight: 12,
    arbitrary: fc.record({ apply: fc.array(fc.integer({ min: 0, max: 130 }), { maxLength: 3 }) }),
  },
  { weight: 4, arbitrary: fc.record({ turns: fc.integer({ min: 1, max: 4 }) }) },
  {
    weight: 4,
    arbitrary: fc.record({ follow: fc.constantFrom('', '1', '2', '12', '13', '120'), pause: fc.nat(3) }),
  },
  fc.record({ close: fc.nat(5) }),
  fc.record({ special: fc.constantFrom('replace', 'forget') }),
)

function follow(source, text, pause) {
  const interests = [prefixInterest(Buffer.from(text), (number) => Buffer.from(String(number)))]
  const concerned = (number) => String(number).startsWith(text)
  const since = source.index
  const feed = source.subscribe({
    select: ({ changes }) => changes.filter(concerned),
    ...(text !== '' && { interests: () => interests }),
  })
  const events = []
  const done = (async () => {
    for (let read = await feed.read(); read.length > 0; read = await feed.read()) {
      events.push(...read)
      for (let i = 0; i < pause; i++) await turn()
    }
  })()
  return { since, concerned, feed, events, done }
}

/** What it got since its beginning, or since a reset, is everything that concerned it. */
function check({ since, concerned, events }, log) {
  let from = since
  let got = []
  const complete = (through) => {
    expect(log.filter(({ index, isReset }) => isReset && index > from && index <= through)).toEqual([])
    const all = log.filter(({ index }) => index > from && index <= through)
    const own = all.map(({ index, changes }) => [index, changes.filter(concerned)])
    expect(got).toEqual(own.filter(([, changes]) => changes.length > 0))
  }
  let last = since
  for (const { type, cursor, changes } of events) {
    const index = Number(cursor)
    expect(index).toBeGreaterThanOrEqual(last)
    if (type === 'changes') got.push([index, changes])
    if (type === 'reset') {
      complete(last)
      from = index
      got = []
    }
    last = index
  }
  complete(Number.POSITIVE_INFINITY)
}

it('followers of prefixes - get all of their changes, once and in order', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 5, maxLength: 80, size: 'max' }), async (steps) => {
      const source = new MemoryHistory()
      const log = []
      const apply = (...changes) => log.push({ index: source.apply(...changes), changes })
      const subscribers = []
      for (const { apply: changes, turns = 0, follow: text, pause, close, special } of steps) {
        if (changes !== undefined) apply(...changes)
        for (let i = 0; i < turns; i++) await turn()
        if (text !== undefined) subscribers.push(follow(source, text, pause))
        if (close !== undefined) await subscribers.splice(close, 1)[0]?.feed.close()
        if (special === 'replace') {
          source.replace()
          log.push({ index: source.index, changes: [], isReset: true })
        }
        if (special === 'forget') source.forgetThrough(source.index - 1)
      }
      apply(1201)
      apply(2)
      for (let i = 0; i < 20 || subscribers.some(({ events }) => events.length === 0); i++) await turn()
      for (let i = 0; i < 60; i++) await turn()
      for (const { feed, done } of subscribers) {
        await feed.close()
        await done
      }
      for (const subscriber of subscribers) check(subscriber, log)
      expect(source.history.subscribers).toBe(0)
    }),
    { numRuns: runs(300) },
  )
})
