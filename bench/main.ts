/** `npm run bench`: measures debros and its peers side by side. See --help. */
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describeMachine, warningsAbout } from './machine.ts'
import { type BenchCommand, OPTIONS_HELP, parseCommand, UsageError } from './options.ts'
import { renderProfiles } from './report/profile.ts'
import { type Destination, outOfDate, publish } from './report/publish.ts'
import { readReport } from './report/store.ts'
import { renderScenario, renderTargets } from './report/table.ts'
import type { ScenarioReport } from './report/types.ts'
import { runScenario } from './run.ts'
import { SCENARIOS } from './scenarios/index.ts'
import { fetchEtcd } from './systems/fetch-etcd.ts'
import { systemsAt } from './systems/index.ts'
import { NotAvailable, type System } from './systems/types.ts'
import type { Scenario, SystemName } from './types.ts'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const RESULTS = join(ROOT, 'bench/results')
const PAGES = { performance: join(ROOT, 'docs/performance.md'), readme: join(ROOT, 'README.md') }
const INTERRUPTED = 130

const HELP = `Measures three nodes of debros, as separate processes on this machine, side by side with its peers:
the same load from the same generator, in turns.

  npm run bench -- [options] [scenario...]   runs these scenarios, or all of them
  npm run bench -- report [--check]          updates README.md, docs/performance.md, bench/results/README.md
                                             and the plots from the results, or only checks them

${OPTIONS_HELP}

Scenarios (* in the short run):
${SCENARIOS.map(({ name, title, short }) => `  ${short ? '*' : ' '} ${name.padEnd(14)} ${title}`).join('\n')}

Data goes to a new directory below $TMPDIR (or /tmp), which should be on a disk.`

async function main(): Promise<void> {
  const command = parseCommand(process.argv.slice(2))
  if (command.help) {
    console.log(HELP)
    return
  }
  if (command.scenarios[0] === 'report') {
    report(command)
    return
  }
  const scenarios = chosen(command)
  const interrupted = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    // Not `once`, because a second signal would end this process before its children have ended and its data has been
    // removed.
    process.on(signal, () => {
      interrupted.abort(new Error(`ended by ${signal}`))
      // The exit handler ends all children.
      process.exit(INTERRUPTED)
    })
  }
  const measured = await measure(command, scenarios, interrupted.signal)
  console.log(command.json ? JSON.stringify(measured, undefined, 2) : renderTargets(measured))
  if (command.profile !== undefined) console.log(renderProfiles(command.profile))
  if (command.out !== undefined) store(command, measured)
  if (measured.some(({ failure }) => failure !== undefined)) process.exitCode = 1
}

function store(command: BenchCommand, scenarios: readonly ScenarioReport[]): void {
  const to = destinationOf(command)
  const isPlain = command.only === undefined && command.profile === undefined
  const isComplete = (wanted: string): boolean =>
    scenarios.some(({ name, failure, missing }) => name === wanted && failure === undefined && !missing.etcd)
  if (to.pages !== undefined && !(isPlain && ['pages', 'overview'].every(isComplete))) {
    note(
      'the published results are unchanged: only a complete run of pages and overview, with etcd, replaces them',
    )
    return
  }
  publish({ format: 1, scenarios }, to)
  note(`the results are in ${command.out}`)
}

function report(command: BenchCommand): void {
  const at = destinationOf(command)
  const kept = readReport(at.results)
  if (!command.check) {
    publish(kept, at)
    return
  }
  const stale = outOfDate(kept, at)
  if (stale.length === 0) return
  console.error(`out of date: ${stale.join(', ')}\nrun: npm run bench -- report`)
  process.exitCode = 1
}

function destinationOf({ out }: BenchCommand): Destination {
  const results = resolve(out ?? RESULTS)
  return results === RESULTS ? { results, pages: PAGES } : { results }
}

function chosen({ scenarios: names, short }: BenchCommand): readonly Scenario[] {
  if (names.length === 0) return SCENARIOS.filter((scenario) => scenario.short || !short)
  return names.map((name) => {
    const found = SCENARIOS.find((scenario) => scenario.name === name)
    if (found === undefined) throw new UsageError(`there is no scenario "${name}"`)
    return found
  })
}

async function measure(
  command: BenchCommand,
  scenarios: readonly Scenario[],
  signal: AbortSignal,
): Promise<readonly ScenarioReport[]> {
  const { against, etcd, rqlited, nats, seconds, warmUpSeconds, pairs, clients, only, gigabytes, short } =
    command
  const systems = systemsAt({ root: ROOT, against, twin: command.twin, etcd, rqlited, nats })
  await requireNamed(command, systems)
  if (command.fetchPeers && etcd === undefined) await fetchPeers()
  const machine = await describeMachine()
  for (const warning of warningsAbout(machine)) note(`warning: ${warning}`)
  const options = {
    seconds,
    warmUpSeconds,
    pairs,
    short,
    ...(clients && { clients }),
    ...(only && { only }),
    ...(gigabytes && { gigabytes }),
  }
  const reports: ScenarioReport[] = []
  for (const scenario of scenarios) {
    const report = await runScenario(scenario, {
      ...{ systems, machine, options, signal, note },
      ...(command.profile !== undefined && { profileTo: resolve(command.profile) }),
    })
    reports.push(report)
    if (!command.json) console.log(`\n${renderScenario(report)}`)
  }
  return reports
}

/** If a program is named explicitly, it must be measurable, or the run fails at the beginning. */
async function requireNamed(
  { against, etcd, rqlited, nats }: BenchCommand,
  systems: ReadonlyMap<SystemName, System>,
): Promise<void> {
  for (const [name, path] of Object.entries({ against, etcd, rqlite: rqlited, nats })) {
    if (path === undefined) continue
    try {
      await systems.get(name as SystemName)?.version()
    } catch (error) {
      throw error instanceof NotAvailable ? new UsageError(error.message) : error
    }
  }
}

/** Without peers there is less to compare with, but everything else can be measured. */
async function fetchPeers(): Promise<void> {
  await fetchEtcd(note).catch((error: Error) => note(`etcd could not be fetched: ${error.message}`))
}

/** Progress messages, separate from the results. */
function note(text: string): void {
  console.error(text)
}

try {
  await main()
} catch (error) {
  if (!(error instanceof UsageError)) throw error
  console.error(`${error.message}\nnpm run bench -- --help shows what there is.`)
  process.exitCode = 2
}
