import { expect, test } from 'vitest'
import { runSteps } from '../../../scripts/steps.ts'

/** Returns the steps that ran, and those that are reported as failed. */
function run(only: string[], failing: string[] = []) {
  const ran: string[] = []
  const step = (name, needs = []) => ({
    what: '',
    needs,
    check: () => {
      ran.push(name)
      return failing.includes(name) ? 'failed' : undefined
    },
  })
  const steps = { build: step('build'), a: step('a', ['build']), b: step('b') }
  const failed = runSteps(steps, only, () => {}).filter(({ failure }) => failure !== undefined)
  return { ran, failed: failed.map(({ name }) => name) }
}

test('steps - all run by default, also after a failure', () => {
  expect(run([], ['a'])).toEqual({ ran: ['build', 'a', 'b'], failed: ['a'] })
})

test('steps - a single one runs with the builds that it needs', () => {
  expect(run(['a']).ran).toEqual(['build', 'a'])
  expect(run(['b']).ran).toEqual(['b'])
})

test('steps - none passes on an older build', () => {
  expect(run([], ['build'])).toEqual({ ran: ['build', 'b'], failed: ['build', 'a'] })
})
