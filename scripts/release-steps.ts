/**
 * Runs the steps of a release check, which take hours, and skips those that have passed on the same files. A pass is
 * recorded only if this run built those files, and the checkout was unchanged both before and after the step.
 */
import { Passes } from './release-passes.ts'

/** Returns a description of the problem. Undefined if there is none. */
export type Check = () => string | undefined

export interface Step {
  readonly what: string
  readonly check: Check
  /** Why the step is never skipped: it looks beyond the commit's files, or it builds the ignored files that later steps test. */
  readonly always?: 'external' | 'builds'
}

export interface StepResult {
  readonly name: string
  readonly what: string
  readonly failure?: string | undefined
  /** Absent if the step was skipped, because it had passed. */
  readonly minutes?: number
}

interface RunOptions {
  readonly root: string
  /** Runs only these steps, even if they have passed. Empty for the whole check. */
  readonly only?: readonly string[]
  /** Forgets what has passed. */
  readonly fresh?: boolean
  readonly log: (line: string) => void
}

export function runSteps(
  steps: Readonly<Record<string, Step>>,
  { root, only = [], fresh = false, log }: RunOptions,
): StepResult[] {
  const passes = new Passes(root)
  if (fresh) for (const name of Object.keys(steps)) passes.withdraw(name)

  const isWhole = only.length === 0
  let testsCommit = passes.isUnchanged()
  if (!testsCommit) log('The checkout has changes, so no step is skipped or recorded.')
  const results: StepResult[] = []
  for (const [name, { what, check, always }] of Object.entries(steps)) {
    if (!isWhole && !only.includes(name)) {
      // Later steps may test the build of another commit.
      if (always === 'builds') testsCommit = false
      continue
    }
    if (isWhole && testsCommit && always === undefined && passes.of(name) !== undefined) {
      results.push({ name, what })
      continue
    }
    log(`\n=== ${name}: ${what}`)
    const startMs = performance.now()
    const failure = check()
    const minutes = Math.round((performance.now() - startMs) / 60_000)
    results.push({ name, what, failure, minutes })
    const isBuildBroken = always === 'builds' && failure !== undefined
    if (testsCommit && (isBuildBroken || !passes.isUnchanged())) {
      testsCommit = false
      log(
        `${isBuildBroken ? 'A build failed' : 'The checkout changed'}, so no more steps are skipped or recorded.`,
      )
    }
    if (failure !== undefined) passes.withdraw(name)
    else if (testsCommit) passes.add(name, minutes)
  }
  return results
}
