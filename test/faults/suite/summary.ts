/** Prints the results of a run to the terminal. */
import { join } from 'node:path'
import { describeResult } from '../../checkers/history.ts'
import { describeLeftOut, type LeftOut } from './left-out.ts'
import { commandOf, type RunOptions } from './options.ts'
import { PAGE } from './report/index.ts'
import type { RunRecord } from './run.ts'
import type { Finished } from './session.ts'

const ANOMALIES_SHOWN = 3
const WIDTH = 25

/** Returns whether everything is fine. */
export function printSummary({ verdicts, options }: RunRecord, directory: string): boolean {
  for (const { name, basis, result } of verdicts) {
    const text = result.verdict === 'ok' ? `ok (${basis})` : describeResult(result, ANOMALIES_SHOWN)
    console.log(name.padEnd(WIDTH) + text)
  }
  const isGood = verdicts.every(({ result }) => result.verdict === 'ok')
  if (!isGood) console.log(`\nrepeat it with: ${commandOf(options)}`)
  console.log(`report: ${join(directory, PAGE)}`)
  return isGood
}

export interface EndedRun {
  readonly options: RunOptions
  readonly run: Finished
}

interface End {
  /** The last lines of all output. */
  readonly lines: readonly string[]
  readonly isGood: boolean
}

/** Which faults were made, and how many runs passed. */
export function endOf(runs: readonly EndedRun[], leftOut: readonly LeftOut[]): End {
  const windows = runs.flatMap(({ run }) => run.record?.windows ?? [])
  const made = [...Map.groupBy(windows, ({ name }) => name)].map(([name, same]) => `${same.length} ${name}`)
  // Without a fault, nothing was shown, unless nobody asked for any.
  const isEmpty = made.length === 0 && runs.some(({ options }) => options.nemeses.length > 0)
  const failed = isEmpty ? runs.length : runs.filter(({ run }) => run.code !== 0).length
  const none = isEmpty ? 'none, which counts as a failure' : 'none'
  return {
    lines: [
      ...describeLeftOut(leftOut),
      `faults made: ${made.join(', ') || none}`,
      `${runs.length - failed} passed, ${failed} failed`,
    ],
    isGood: failed === 0,
  }
}
