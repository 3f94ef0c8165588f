/** Random histories with many subscribers that read at different speeds, reconnect, and start again. */
import { expect, test } from 'vitest'
import { createPrng } from '../../src/base/index.ts'
import { runs } from '../runs.ts'
import { MemoryHistory } from '../unit/feeds/core/memory-history.ts'

const FOLLOWERS = 8
const STEPS = 200

test('nobody misses anything, gets it twice, or in another order', async () => {
  for (let seed = 1; seed <= runs(200); seed++) await follow(seed)
})

async function follow(seed) {
  const random = createPrng(seed)
  const source = new MemoryHistory()
  const applied = []
  let isDone = false
  let readers = FOLLOWERS
  const writer = async () => {
    for (let step = 0; step < STEPS; step++) {
      const number = applied.length + 1
      if (random.chance(0.7)) applied.push({ index: source.apply(number), number })
      else source.apply()
      if (random.chance(0.01)) source.forgetThrough(random.between(0, source.index))
      if (random.chance(0.3)) await pause()
    }
    isDone = true
    // A subscriber that was sent to the end of the history has missed the final sign, and needs another one.
    while (readers > 0) {
      source.apply(0)
      await pause()
    }
  }
  const reader = async () => {
    const seen = []
    const begin = source.index
    let [from, complete] = [undefined, begin]
    while (true) {
      const feed = source.subscribe({
        from,
        ...(random.chance(0.5) && { interests: () => [{ name: '', keysOf: () => [''], keys: [''] }] }),
      })
      const patience = random.between(1, 6)
      for (let reads = 0; reads < patience; reads++) {
        for (const event of await feed.read()) {
          from = event.cursor
          if (event.type === 'reset') {
            // It has read everything up to here.
            complete = Number(event.cursor)
            seen.length = 0
          }
          if (event.type !== 'changes') continue
          if (event.changes[0] === 0) {
            await feed.close()
            readers--
            const expected = applied.filter(({ index }) => index > complete).map(({ number }) => number)
            expect(seen, `seed ${seed}`).toEqual(expected)
            return
          }
          seen.push(...event.changes)
        }
        if (!isDone && random.chance(0.5)) await pause()
      }
      await feed.close()
    }
  }
  await Promise.all([writer(), ...Array.from({ length: FOLLOWERS }, reader)])
  expect(source.history.subscribers).toBe(0)
}

function pause() {
  return new Promise((resolve) => setImmediate(resolve))
}
