/**
 * Runs the steps of a release check, which take hours, and resumes them on the same commit. A pass is recorded in git's
 * directory, and only if the checkout was that commit, without changes, both before and after the step.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Returns a description of the problem. Undefined if there is none. */
export type Check = () => string | undefined

export interface Step {
  readonly what: string
  readonly check: Check
  /** Why the step is never skipped: it looks beyond the commit, or it builds the ignored files that later steps test. */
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
  const git = (...args: string[]): string => execFileSync('git', args, { cwd: root, encoding: 'utf8' }).trim()
  const commit = git('rev-parse', 'HEAD')
  const isUnchanged = (): boolean =>
    git('rev-parse', 'HEAD') === commit && git('status', '--porcelain', '--untracked-files=normal') === ''
  const passes = join(git('rev-parse', '--absolute-git-dir'), 'release-check', commit)
  if (fresh) rmSync(passes, { recursive: true, force: true })
  mkdirSync(passes, { recursive: true })

  const isWhole = only.length === 0
  // A step that runs alone may test the build of another commit.
  let testsCommit = isWhole && isUnchanged()
  if (isWhole && !testsCommit) log('The checkout has changes, so no step is skipped or recorded.')
  const results: StepResult[] = []
  for (const [name, { what, check, always }] of Object.entries(steps)) {
    if (!isWhole && !only.includes(name)) continue
    const pass = join(passes, name)
    if (testsCommit && always === undefined && existsSync(pass)) {
      results.push({ name, what })
      continue
    }
    log(`\n=== ${name}: ${what}`)
    const startMs = performance.now()
    const failure = check()
    results.push({ name, what, failure, minutes: Math.round((performance.now() - startMs) / 60_000) })
    const isBuildBroken = always === 'builds' && failure !== undefined
    if (testsCommit && (isBuildBroken || !isUnchanged())) {
      testsCommit = false
      log(
        `${isBuildBroken ? 'A build failed' : 'The checkout changed'}, so no more steps are skipped or recorded.`,
      )
    }
    if (failure !== undefined) rmSync(pass, { force: true })
    else if (testsCommit) writeFileSync(pass, '')
  }
  return results
}
