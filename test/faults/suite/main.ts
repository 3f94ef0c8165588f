/** `npm run faults`: real processes under real faults. See --help. */
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describeLeftOut, leftOutOf } from './left-out.ts'
import { matrix, quick } from './matrix.ts'
import { NEMESES } from './nemeses/index.ts'
import {
  commandOf,
  HELP,
  OptionError,
  type Options,
  parseOptions,
  sessionCommandOf,
  UNABLE,
} from './options.ts'
import { prove } from './prove.ts'
import { judgeAgain } from './report/index.ts'
import { runAll, runOnce } from './session.ts'
import { endOf, printSummary } from './summary.ts'
import { describeTools, missing } from './tools.ts'
import { WORKLOADS } from './workloads/index.ts'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))

function readOptions(): Options {
  try {
    return parseOptions(process.argv.slice(2))
  } catch (error) {
    if (!(error instanceof OptionError)) throw error
    console.error(`${error.message}; see --help`)
    process.exit(2)
  }
}

function list(): void {
  const width = 14
  console.log('Workloads:')
  for (const { name, what } of WORKLOADS) console.log(`  ${name.padEnd(width)}${what}`)
  console.log('\nNemeses:')
  for (const { name, what, needs } of NEMESES) {
    const absent = missing(needs)
    const note = absent.length > 0 ? ` (missing: ${describeTools(absent)})` : ''
    console.log(`  ${name.padEnd(width)}${what}${note}`)
  }
}

/** Returns the exit code. */
async function runAsAsked(): Promise<number> {
  if (options.judge !== undefined) {
    const directory = resolve(options.judge)
    return printSummary(await judgeAgain(directory), directory) ? 0 : 1
  }
  const stamp = new Date().toISOString().slice(0, 19).replaceAll(':', '')
  const out = resolve(options.out ?? join(ROOT, 'data/faults', stamp))
  if (options.prove) return await prove(options, out)
  const leftOut = leftOutOf(options.nemeses)
  const nemeses = options.nemeses.filter((name) => !leftOut.some((one) => one.name === name))
  if (leftOut.length > 0 && (!options.available || nemeses.length === 0)) {
    console.error(describeLeftOut(leftOut).join('\n'))
    return UNABLE
  }
  const wanted = { ...options, nemeses }
  if (options.matrix || options.quick) {
    const command = sessionCommandOf(wanted)
    console.log(command)
    const runs = options.matrix ? matrix(wanted) : quick(wanted)
    const limits = { limitMs: options.minutes * 60_000, seed: options.seed }
    return await runAll({ runs, command, out, root: ROOT, ...limits, leftOut })
  }
  console.log(commandOf(wanted))
  const run = await runOnce(wanted, out, ROOT)
  if (run.record !== undefined) printSummary(run.record, out)
  const { lines, isGood } = endOf([{ options: wanted, run }], leftOut)
  console.log(`\n${lines.join('\n')}`)
  return isGood ? 0 : run.code || 1
}

const options = readOptions()
if (options.help) console.log(HELP)
else if (options.list) list()
else process.exitCode = await runAsAsked()
