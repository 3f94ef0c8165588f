/** Proves that the tests pass on the unchanged sources, and fail on every mutant. */
import type { NamedMutant } from './bugs.ts'
import { checkTypes, failingTests, runChecks, runSeeds, type Verdict } from './checks.ts'
import { type Catcher, SEEDS } from './mutant.ts'
import type { MutantResult } from './report.ts'
import { Workspace } from './workspace.ts'

export interface RunInit {
  readonly mutants: readonly NamedMutant[]
  readonly jobs: number
  /** Also run the simulator on every mutant of consensus. */
  readonly simulate: boolean
  /** Instead of the named catchers, run all quick tests of the part and report which fail. */
  readonly discover: boolean
  readonly signal: AbortSignal
  readonly onProgress: (done: number, result: MutantResult) => void
}

export interface RunResult {
  /** The problems of the unchanged sources. Mutants whose catchers they affect were not run. */
  readonly baseline: readonly string[]
  readonly results: readonly MutantResult[]
}

export async function runMutants(init: RunInit): Promise<RunResult> {
  const { jobs, signal } = init
  const workspaces: Workspace[] = []
  try {
    for (let i = 0; i < jobs; i++) workspaces.push(await Workspace.create())
    const { baseline, mutants } = init.discover
      ? { baseline: [], mutants: init.mutants }
      : await checkBaseline(workspaces, init.mutants, signal)
    const compiled = await compileTogether(workspaces, mutants, signal)
    const results: MutantResult[] = new Array(mutants.length)
    let next = 0
    let done = 0
    await shared(workspaces, async (workspace) => {
      for (let at = next++; at < mutants.length; at = next++) {
        const result = await runMutant(workspace, mutants[at] as NamedMutant, init, compiled)
        results[at] = result
        init.onProgress(++done, result)
      }
    })
    return { baseline, results }
  } finally {
    await Promise.all(workspaces.map((workspace) => workspace.remove()))
  }
}

/** Runs in every workspace at once, and waits for all of them even if one fails. */
async function shared(
  workspaces: readonly Workspace[],
  run: (workspace: Workspace) => Promise<void>,
): Promise<void> {
  const ended = await Promise.allSettled(workspaces.map(run))
  for (const each of ended) if (each.status === 'rejected') throw each.reason
}

/** The unchanged sources must compile and pass every catcher. Only then is a failure caused by the mutant. */
async function checkBaseline(
  workspaces: readonly Workspace[],
  mutants: readonly NamedMutant[],
  signal: AbortSignal,
): Promise<{ baseline: string[]; mutants: readonly NamedMutant[] }> {
  const problems: string[] = []
  const passed = new Set<string>()
  const tasks = [...groupsOf(distinct(mutants.flatMap(({ caughtBy }) => caughtBy)))]
  const untyped = new Set(workspaces)
  await shared(workspaces, async (workspace) => {
    // Each workspace has its own compiler cache, so that only the changes of a mutant are checked.
    if (untyped.delete(workspace)) {
      const errors = await checkTypes(workspace, signal)
      if (errors !== undefined) return void problems.push(`the sources do not compile:\n${errors}`)
    }
    for (let group = tasks.shift(); group !== undefined; group = tasks.shift()) {
      for (const { catcher, verdict, detail } of await runChecks(workspace, group, signal)) {
        const what =
          catcher.kind === 'test' ? `${catcher.file}: ${catcher.title}` : `seeds from ${catcher.first}`
        if (verdict === 'passed') passed.add(JSON.stringify(catcher))
        else problems.push(`without any mutant, ${what}: ${detail}`)
      }
    }
  })
  const hasPassed = (catcher: Catcher): boolean => passed.has(JSON.stringify(catcher))
  return { baseline: problems, mutants: mutants.filter(({ caughtBy }) => caughtBy.every(hasPassed)) }
}

function distinct(catchers: readonly Catcher[]): Catcher[] {
  return [...new Map(catchers.map((catcher) => [JSON.stringify(catcher), catcher])).values()]
}

/** Starting Vitest takes longer than most catchers. */
const FILES_PER_RUN = 10

/** One group for each range of seeds, first because they take longest, and one for every few test files. */
function groupsOf(catchers: readonly Catcher[]): Catcher[][] {
  const seeds = catchers.filter((each) => each.kind === 'seeds').map((each) => [each])
  const tests = catchers.filter((each) => each.kind === 'test')
  const files = [...new Set(tests.map(({ file }) => file))]
  return [
    ...seeds,
    ...Map.groupBy(tests, ({ file }) => Math.floor(files.indexOf(file) / FILES_PER_RUN)).values(),
  ]
}

/** The compiler takes longer than most catchers, so mutants of different files share a run. Returns those that passed. */
async function compileTogether(
  workspaces: readonly Workspace[],
  mutants: readonly NamedMutant[],
  signal: AbortSignal,
): Promise<ReadonlySet<NamedMutant>> {
  const editsOf = (group: readonly NamedMutant[]) => group.flatMap(({ edits }) => edits)
  const groups: NamedMutant[][] = []
  for (const mutant of mutants) {
    const files = new Set(mutant.edits.map(({ file }) => file))
    const free = groups.find((group) => !editsOf(group).some(({ file }) => files.has(file)))
    if (free === undefined) groups.push([mutant])
    else free.push(mutant)
  }
  const compiled = new Set<NamedMutant>()
  await shared(workspaces, async (workspace) => {
    for (let group = groups.shift(); group !== undefined; group = groups.shift()) {
      const errors = await workspace.mutated(editsOf(group), () => checkTypes(workspace, signal))
      if (errors === undefined) for (const mutant of group) compiled.add(mutant)
      else {
        const others = group.filter(({ edits }) => !edits.some(({ file }) => errors.includes(file)))
        if (others.length > 0 && others.length < group.length) groups.push(others)
      }
    }
  })
  return compiled
}

async function runMutant(
  workspace: Workspace,
  mutant: NamedMutant,
  init: RunInit,
  compiled: ReadonlySet<NamedMutant>,
): Promise<MutantResult> {
  const { simulate, discover, signal } = init
  const started = performance.now()
  return await workspace.mutated(mutant.edits, async () => {
    const typeErrors = compiled.has(mutant) ? undefined : await checkTypes(workspace, signal)
    const isProgram = typeErrors === undefined
    const checks = isProgram && !discover ? await runChecks(workspace, mutant.caughtBy, signal) : []
    const failing =
      isProgram && discover ? await failingTests(workspace, quickTestsOf(mutant), signal) : undefined
    const simulation =
      isProgram && simulate && isSimulated(mutant)
        ? await runSeeds(workspace, { kind: 'seeds', first: 1, count: SEEDS, nodes: '3-5' }, signal)
        : undefined
    const seconds = (performance.now() - started) / 1000
    const verdict = verdictOf(isProgram, [...checks, ...(failing ?? [])])
    return { mutant, verdict, checks, typeErrors, simulation, failing, seconds }
  })
}

/** By the directory that a mutant changes: the tests that a contributor would run, too. */
const QUICK_TESTS: Readonly<Record<string, readonly string[]>> = {
  raft: ['test/datadriven', 'test/unit/raft/'],
}

function quickTestsOf({ edits }: NamedMutant): string[] {
  const folders = new Set(edits.map(({ file }) => file.split('/')[1] ?? ''))
  return [...folders].flatMap((folder) => QUICK_TESTS[folder] ?? [`test/unit/${folder}`])
}

/** The simulator can only find bugs in code that it runs. */
function isSimulated({ edits }: NamedMutant): boolean {
  return edits.every(
    ({ file }) =>
      file.startsWith('src/raft/') && !/legacy|disk-files|snapshot-file|snapshot-format/.test(file),
  )
}

/** All named catchers have to catch it, because each is there for a reason. */
function verdictOf(isProgram: boolean, checks: readonly { readonly verdict: Verdict }[]): Verdict {
  if (!isProgram || checks.some(({ verdict }) => verdict === 'broken')) return 'broken'
  return checks.length > 0 && checks.every(({ verdict }) => verdict === 'caught') ? 'caught' : 'passed'
}
