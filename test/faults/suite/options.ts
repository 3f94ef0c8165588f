/** Parses the options of `npm run faults`, and formats them as a command. */
import { parseArgs } from 'node:util'
import { NEMESES } from './nemeses/index.ts'
import { PROOFS } from './proofs.ts'
import { WORKLOADS } from './workloads/index.ts'

export const HELP = `Runs clusters of real processes under faults, and judges what clients saw. Each run has a network of its own, in
namespaces that end with it.

  npm run faults -- [options]

  --workload NAMES  what clients do: names separated by commas, or all (default)
  --nemesis NAMES   what goes wrong, at the same time: names, all, or none (default: kill,pause,split)
  --nodes N         3 (default) or 5, or any other number up to 9
  --seconds N       how long clients work under faults (default 30)
  --seed N          decides what happens in which order (default: random; 1 with --quick)
  --out DIR         where the report goes (default: data/faults/…)

  --matrix          all workloads under each nemesis, then under two at a time
  --minutes N       for all of the matrix together (default 60)
  --quick           all workloads under all nemeses, a few at a time; four minutes
  --prove           builds the program with known bugs, and shows that every check finds its own
  --only IDS        with --prove: these builds alone, such as promises,no-sync
  --judge DIR       judges the histories of an old run again
  --available       leave out what this machine has no tools for, and say so
  --list            list workloads, nemeses and missing tools
  --help            this text

Exit codes: 0 all is well, 1 a violation or an undecided check, 2 wrong options, 3 this machine lacks a tool.`

export interface RunOptions {
  readonly workloads: readonly string[]
  readonly nemeses: readonly string[]
  readonly nodes: number
  readonly seconds: number
  readonly seed: number
}

export interface Options extends RunOptions {
  readonly out: string | undefined
  readonly matrix: boolean
  readonly minutes: number
  readonly quick: boolean
  readonly prove: boolean
  readonly only: readonly string[] | undefined
  readonly judge: string | undefined
  readonly available: boolean
  readonly list: boolean
  readonly help: boolean
}

/** The exit code if this machine lacks a tool. */
export const UNABLE = 3

/** Invalid options. The message says why. */
export class OptionError extends Error {}

const DEFAULT_NEMESES = 'kill,pause,split'
const SEEDS = 1_000_000
const PROOF_NAMES = PROOFS.map(({ id }) => ({ name: id }))

export function parseOptions(args: readonly string[]): Options {
  const { values } = parse(args)
  return {
    workloads: names('workload', values.workload, WORKLOADS),
    nemeses: nemesesOf(values),
    nodes: wholeNumber('nodes', values.nodes, 1, 9),
    seconds: wholeNumber('seconds', values.seconds, 1, 86_400),
    seed: wholeNumber('seed', values.seed ?? defaultSeed(values), 0, 2 ** 32 - 1),
    out: values.out,
    matrix: values.matrix,
    quick: values.quick,
    minutes: wholeNumber('minutes', values.minutes, 1, 10_000),
    prove: values.prove,
    only: values.only === undefined ? undefined : names('only', values.only, PROOF_NAMES),
    judge: values.judge,
    available: values.available,
    list: values.list,
    help: values.help,
  }
}

function parse(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      options: {
        workload: { type: 'string', default: 'all' },
        nemesis: { type: 'string' },
        nodes: { type: 'string', default: '3' },
        seconds: { type: 'string', default: '30' },
        seed: { type: 'string' },
        out: { type: 'string' },
        matrix: { type: 'boolean', default: false },
        minutes: { type: 'string', default: '60' },
        quick: { type: 'boolean', default: false },
        prove: { type: 'boolean', default: false },
        only: { type: 'string' },
        judge: { type: 'string' },
        available: { type: 'boolean', default: false },
        list: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
    })
  } catch (error) {
    throw new OptionError((error as Error).message)
  }
}

/** Quick runs always use the same seed, so that a new failure is caused by a change. */
function defaultSeed({ quick }: ReturnType<typeof parse>['values']): string {
  return quick ? '1' : String(Math.floor(Math.random() * SEEDS))
}

function nemesesOf(values: ReturnType<typeof parse>['values']): readonly string[] {
  const { matrix, quick, nemesis = matrix || quick ? 'all' : DEFAULT_NEMESES } = values
  return nemesis === 'none' ? [] : names('nemesis', nemesis, NEMESES)
}

function names(option: string, text: string, known: readonly { readonly name: string }[]): readonly string[] {
  const all = known.map(({ name }) => name)
  if (text === 'all') return all
  const wanted = [...new Set(text.split(',').map((name) => name.trim()))]
  for (const name of wanted) {
    if (!all.includes(name)) {
      throw new OptionError(`--${option} takes ${all.join(', ')} or all, not ${JSON.stringify(name)}`)
    }
  }
  return wanted
}

function wholeNumber(option: string, text: string, min: number, max: number): number {
  const number = Number(text)
  if (/^\d+$/.test(text) && number >= min && number <= max) return number
  throw new OptionError(`--${option} takes a whole number from ${min} to ${max}, not ${JSON.stringify(text)}`)
}

/** The command that repeats a run. */
export function commandOf({ workloads, nemeses, nodes, seconds, seed }: RunOptions): string {
  const listed = (some: readonly string[], known: readonly unknown[]): string =>
    some.length === known.length ? 'all' : some.join(',') || 'none'
  // The nodes inherit this variable.
  const threads = process.env.DEBROS_HTTP_THREADS
  return [
    ...(threads ? [`DEBROS_HTTP_THREADS=${threads}`] : []),
    'npm run faults --',
    `--workload ${listed(workloads, WORKLOADS)}`,
    `--nemesis ${listed(nemeses, NEMESES)}`,
    `--nodes ${nodes} --seconds ${seconds} --seed ${seed}`,
  ].join(' ')
}

/** The command that repeats the same runs in the same order. */
export function sessionCommandOf(options: Options): string {
  const session = options.matrix ? `--matrix --minutes ${options.minutes}` : '--quick'
  return commandOf(options).replace('--workload', `${session} --workload`)
}
