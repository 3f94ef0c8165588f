/** How digests share the SQL thread with writes. */
import { expect, test } from 'vitest'
import { DigestQueue } from '../../../src/sql/threads/digest-queue.ts'

const STEPS = 1_000

/** The time that a digest takes whose steps take a millisecond each. */
function durationOf({ isWriting }: { isWriting: boolean }): number {
  let nowMs = 0
  let steps = 0
  const scheduled: [() => void, number][] = []
  const answers: object[] = []
  const queue = new DigestQueue({
    later: (run, pauseMs) => scheduled.push([run, pauseMs]),
    post: (responses) => answers.push(...responses),
    now: () => nowMs,
  })
  const step = () => {
    nowMs++
    return ++steps === STEPS ? 'digest' : undefined
  }
  queue.ask(1, () => ({ step, release: () => {} }))
  for (const [run, pauseMs] of scheduled) {
    nowMs += pauseMs
    if (isWriting && steps % 10 === 0) queue.stateChanges()
    run()
  }
  expect(answers).toEqual([{ id: 1, answer: 'digest' }])
  return nowMs
}

test('digests - take a quarter of the thread while there are writes, and all of it otherwise', () => {
  expect(durationOf({ isWriting: false })).toBe(STEPS)
  expect(STEPS / durationOf({ isWriting: true })).toBeCloseTo(1 / 4)
})
