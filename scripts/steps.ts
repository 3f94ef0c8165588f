/** Runs the steps of `npm run release:check` and `npm run soak`. Nothing is recorded: a step either passes or names a problem. */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

export const root = fileURLToPath(new URL('..', import.meta.url))

/** Returns a description of the problem. Undefined if there is none. */
export type Check = () => string | undefined

export interface Step {
  readonly what: string
  readonly check: Check
  /** Earlier steps that build what this one tests. They also run when this step is run singly. */
  readonly needs?: readonly string[]
}

type Steps = Readonly<Record<string, Step>>

export interface StepResult {
  readonly name: string
  readonly what: string
  readonly failure: string | undefined
  readonly minutes: number
}

export function command(line: string, env: Readonly<Record<string, string>> = {}): Check {
  return () => {
    const [program = '', ...args] = line.split(' ')
    const { status } = spawnSync(program, args, {
      cwd: root,
      stdio: 'inherit',
      env: { ...process.env, ...env },
    })
    return status === 0 ? undefined : `"${line}" failed`
  }
}

/** Runs the steps that `only` names, or else all. Continues after a failure, so that one run finds every problem. */
export function runSteps(steps: Steps, only: readonly string[], log: (line: string) => void): StepResult[] {
  const wanted = new Set(only.length === 0 ? Object.keys(steps) : only)
  for (const name of wanted) for (const needed of steps[name]?.needs ?? []) wanted.add(needed)
  const results: StepResult[] = []
  for (const [name, { what, check, needs = [] }] of Object.entries(steps)) {
    if (!wanted.has(name)) continue
    log(`\n=== ${name}: ${what}`)
    // After a failed build, the step would test an older one.
    const broken = results.find((one) => one.failure !== undefined && needs.includes(one.name))
    const startMs = performance.now()
    const failure = broken === undefined ? check() : `not run, because "${broken.name}" failed`
    results.push({ name, what, failure, minutes: Math.round((performance.now() - startMs) / 60_000) })
  }
  return results
}

/** Runs the steps that the command line names, and prints a summary. Returns the exit code. */
export function runCommandLine(steps: Steps, args: readonly string[]): number {
  const unknown = args.filter((name) => !Object.hasOwn(steps, name))
  if (unknown.length > 0) {
    const isHelp = unknown.includes('--help')
    if (!isHelp) console.error(`There is no step ${unknown.join(', ')}.`)
    console.log('Name the steps to run, or none for all:')
    for (const [name, { what }] of Object.entries(steps)) console.log(`  ${name.padEnd(12)} ${what}`)
    return isHelp ? 0 : 2
  }
  const results = runSteps(steps, args, console.log)
  console.log('\nChecked:')
  for (const { name, what, failure, minutes } of results) {
    const verdict = failure === undefined ? 'ok    ' : 'FAILED'
    console.log(`${verdict} ${name.padEnd(11)} ${failure ?? what} (${minutes} min)`)
  }
  return results.some(({ failure }) => failure !== undefined) ? 1 : 0
}
