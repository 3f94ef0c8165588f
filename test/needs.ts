import { TestRunner } from 'vitest'

/**
 * Ends the current test if the machine lacks a program or a privilege: it is skipped, or in CI it fails, because a run
 * that skips tests would look like one that passes them. Call this in a test or in `beforeEach`.
 */
export function need(isPresent: boolean, what: string): asserts isPresent {
  if (isPresent) return
  if (process.env.CI) throw new Error(`needs ${what}, and CI skips no test`)
  TestRunner.getCurrentTest()?.context.skip(`needs ${what}`)
  throw new Error(`needs ${what}`) // outside a test, there is nothing to skip
}
