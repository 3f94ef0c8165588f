/** The command line of `npm run bench`. */
import { parseArgs } from 'node:util'
import type { BenchOptions } from './types.ts'

export interface BenchCommand extends BenchOptions {
  /** Names of scenarios. Empty: all, or those of the short run. */
  readonly scenarios: readonly string[]
  readonly against?: string
  readonly twin: boolean
  readonly etcd?: string
  readonly rqlited?: string
  readonly nats?: string
  readonly profile?: string
  readonly fetchPeers: boolean
  readonly json: boolean
  /** @default a run stores nothing, and `report` reads bench/results */
  readonly out?: string
  /** For `report`: only check, and write nothing. */
  readonly check: boolean
  readonly help: boolean
}

export class UsageError extends Error {}

const SHORT = { seconds: '1', pairs: '3', warmUpSeconds: 0.3 }
const LONG = { seconds: '5', pairs: '5', warmUpSeconds: 1 }

export const OPTIONS_HELP = `  --short            shorter samples, and fewer scenarios and rows
  --seconds N        length of a sample (default ${LONG.seconds}, short ${SHORT.seconds})
  --pairs N          samples of each system, taken in turn (default ${LONG.pairs}, short ${SHORT.pairs})
  --clients A,B,...  how many clients write, or read (default: see each scenario)
  --only A,B,...     only the rows whose ids have these parts: "gateway-rls", "leader-1"
  --gigabytes N      size of the database in "large" (default 1); needs seven times as much disk
  --against DIR      another working copy of debros, built, to compare with as a peer
  --twin             also measure a second cluster of this build (A/A), which shows the noise
  --etcd PATH        the etcd program (default: the newest of "etcd" in PATH and what --fetch-peers got)
  --fetch-peers      if there is no etcd, unpack Debian's package into ~/.cache/debros-bench; installs nothing
  --rqlited PATH     the rqlited program; without it rqlite is not measured
  --nats PATH        the nats-server program; without it NATS is not measured
  --out DIR          store the results there, replacing earlier ones; bench/results also updates the manual
  --profile DIR      take CPU profiles of the debros nodes and show where time goes; slows them down
  --json             print the results as JSON as well
  --help             this text`

export function parseCommand(args: readonly string[]): BenchCommand {
  const { values, positionals } = parse(args)
  const fallback = values.short === true ? SHORT : LONG
  return {
    scenarios: positionals,
    short: values.short ?? false,
    seconds: positive('seconds', values.seconds ?? fallback.seconds),
    warmUpSeconds: fallback.warmUpSeconds,
    pairs: whole('pairs', values.pairs ?? fallback.pairs),
    ...(values.clients !== undefined && {
      clients: values.clients.split(',').map((count) => whole('clients', count)),
    }),
    ...(values.only !== undefined && { only: values.only.split(',') }),
    ...(values.gigabytes !== undefined && { gigabytes: positive('gigabytes', values.gigabytes) }),
    ...(values.against !== undefined && { against: values.against }),
    ...(values.etcd !== undefined && { etcd: values.etcd }),
    ...(values.rqlited !== undefined && { rqlited: values.rqlited }),
    ...(values.nats !== undefined && { nats: values.nats }),
    twin: values.twin ?? false,
    fetchPeers: values['fetch-peers'] ?? false,
    ...(values.profile !== undefined && { profile: values.profile }),
    json: values.json ?? false,
    check: values.check ?? false,
    ...(values.out !== undefined && { out: values.out }),
    help: values.help ?? false,
  }
}

/** Whether `--only` selects a row. Parts are matched whole, so `leader-1` does not select `leader-16`. */
export function isSelected({ only }: Pick<BenchOptions, 'only'>, id: string): boolean {
  return only?.some((parts) => `-${id}-`.includes(`-${parts}-`)) ?? true
}

/** The flags that correspond to these options, without defaults. */
export function flagsOf({ short, seconds, pairs, clients, gigabytes }: BenchOptions): readonly string[] {
  const fallback = short ? SHORT : LONG
  return [
    ...(short ? ['--short'] : []),
    ...(seconds === Number(fallback.seconds) ? [] : [`--seconds ${seconds}`]),
    ...(pairs === Number(fallback.pairs) ? [] : [`--pairs ${pairs}`]),
    ...(clients === undefined ? [] : [`--clients ${clients.join(',')}`]),
    ...(gigabytes === undefined ? [] : [`--gigabytes ${gigabytes}`]),
  ]
}

function parse(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      allowPositionals: true,
      options: {
        short: { type: 'boolean' },
        seconds: { type: 'string' },
        pairs: { type: 'string' },
        clients: { type: 'string' },
        only: { type: 'string' },
        gigabytes: { type: 'string' },
        against: { type: 'string' },
        twin: { type: 'boolean' },
        etcd: { type: 'string' },
        rqlited: { type: 'string' },
        nats: { type: 'string' },
        'fetch-peers': { type: 'boolean' },
        profile: { type: 'string' },
        json: { type: 'boolean' },
        check: { type: 'boolean' },
        out: { type: 'string' },
        help: { type: 'boolean', short: 'h' },
      },
    })
  } catch (error) {
    throw new UsageError((error as Error).message)
  }
}

function positive(name: string, text: string): number {
  const value = Number(text)
  if (!Number.isFinite(value) || value <= 0)
    throw new UsageError(`--${name} takes a positive number, not "${text}"`)
  return value
}

function whole(name: string, text: string): number {
  const value = positive(name, text)
  if (!Number.isSafeInteger(value)) throw new UsageError(`--${name} takes whole numbers, not "${text}"`)
  return value
}
