/** How a node learns what was written through others, such as a revocation, before it accepts a key. */
import { expect, test } from 'vitest'
import { CatchUp } from '../../../src/auth/freshness.ts'
import { TIMING } from '../../../src/base/index.ts'

function waitingLeader() {
  const questions: PromiseWithResolvers<number>[] = []
  const catchUp = new CatchUp({
    timing: TIMING,
    consensus: {
      readIndex: () => {
        const question = Promise.withResolvers<number>()
        questions.push(question)
        return question.promise
      },
    },
    router: { attempt: (run, limits) => run({ ...limits, mayHaveHappened: false }) },
  })
  return { catchUp, questions }
}

const turn = () => new Promise(setImmediate)

test('newest - an answer only serves those who came before the question', async () => {
  const { catchUp, questions } = waitingLeader()
  const first = catchUp.appliedForAll()
  await turn()
  const isKnown = { later: false }
  const later = [1, 2, 3].map(() => catchUp.appliedForAll().then(() => (isKnown.later = true)))
  await turn()
  expect(questions).toHaveLength(1)
  questions[0]?.resolve(5)
  await first
  await turn()
  expect(isKnown.later).toBe(false)
  expect(questions).toHaveLength(2)
  questions[1]?.resolve(6)
  await Promise.all(later)
})

test('newest - after a failure, the next caller asks again', async () => {
  const { catchUp, questions } = waitingLeader()
  const first = catchUp.appliedForAll()
  await turn()
  const second = catchUp.appliedForAll()
  questions[0]?.reject(new Error('no leader'))
  await expect(first).rejects.toThrow('no leader')
  await turn()
  questions[1]?.resolve(5)
  await second
})
