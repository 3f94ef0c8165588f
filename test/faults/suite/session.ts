/** Executes several runs one after the other, each in its own namespaces, and summarizes them. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { removeDirectory, temporaryDirectory } from '../../processes/children.ts'
import { runInside, whyNoHosts } from './isolation.ts'
import type { LeftOut } from './left-out.ts'
import { commandOf, type RunOptions } from './options.ts'
import type { OverviewRow, SessionFacts } from './report/facts.ts'
import { BROKEN_OFF, completeReport, PAGE } from './report/index.ts'
import { overviewOf } from './report/overview.ts'
import { provenanceOf } from './report/provenance.ts'
import type { RunRecord } from './run.ts'
import { endOf, printSummary } from './summary.ts'

export interface Finished {
  /** 0 if everything is fine, 130 if the user interrupted it. */
  readonly code: number
  /** Undefined if the run was interrupted. */
  readonly record: RunRecord | undefined
}

/** The exit code that shells use for SIGINT. */
export const INTERRUPTED = 130

const INSIDE = 'test/faults/suite/inside.ts'

/** For the start of a run, and everything after its faults. A run that hangs longer is ended. */
const AROUND_MS = 15 * 60_000

/** `root`: the source tree whose build runs. */
export async function runOnce(options: RunOptions, out: string, root: string): Promise<Finished> {
  const { workloads, nemeses, nodes, seconds, seed } = options
  const directory = await temporaryDirectory('faults')
  try {
    const hasHosts = whyNoHosts() === undefined
    const init = { workloads, nemeses, nodes, seconds, seed, directory, out, root, hasHosts }
    // The clients are those of that source tree, too.
    const code = await runInside(init, seconds * 1_000 + AROUND_MS, join(root, INSIDE))
    if (code !== 0) return { code, record: undefined }
  } finally {
    await removeDirectory(directory)
  }
  const record = await completeReport(out)
  return { code: record.verdicts.every(({ result }) => result.verdict === 'ok') ? 0 : 1, record }
}

export interface SessionInit {
  readonly runs: Iterable<RunOptions>
  readonly out: string
  readonly root: string
  /** No run starts after this time, in ms. */
  readonly limitMs: number
  /** The command that repeats the same runs. */
  readonly command: string
  readonly seed: number
  /** What this machine could not do. */
  readonly leftOut: readonly LeftOut[]
}

/** Continues after a failed run. Returns the exit code of the first such run, or 0. */
export async function runAll(init: SessionInit): Promise<number> {
  const { runs, out, root, limitMs, command, leftOut, seed } = init
  const begun = { startedAt: new Date().toISOString(), command, seed, about: provenanceOf(root) }
  const began = performance.now()
  const factsNow = (): SessionFacts => ({ ...begun, minutes: (performance.now() - began) / 60_000 })
  const finished: OverviewRow[] = []
  let isInterrupted = false
  for (const options of runs) {
    if (performance.now() - began > limitMs) break
    const folder = `${finished.length + 1}-${options.nemeses.join('-') || 'none'}`.slice(0, 100)
    console.log(`\n${commandOf(options)}`)
    const run = await runNext(options, join(out, folder), root)
    isInterrupted = run.code === INTERRUPTED
    if (isInterrupted) break
    if (run.record !== undefined) printSummary(run.record, join(out, folder))
    finished.push({ folder, options, run })
    // The page is written after each run, so that it exists even if this process is killed.
    await writeFile(join(out, PAGE), overviewOf(finished, factsNow()))
  }
  const bad = finished.filter(({ run }) => run.code !== 0)
  if (bad.length > 0) console.log('\nrepeat what failed with:')
  for (const { options } of bad) console.log(`  ${commandOf(options)}`)
  console.log(`\nall reports: ${join(out, PAGE)}`)
  const { lines, isGood } = endOf(finished, leftOut)
  console.log(`\n${lines.join('\n')}`)
  return isInterrupted ? INTERRUPTED : isGood ? 0 : (bad[0]?.run.code ?? 1)
}

async function runNext(options: RunOptions, out: string, root: string): Promise<Finished> {
  try {
    return await runOnce(options, out, root)
  } catch (error) {
    const text = `no report could be made: ${(error as Error).stack}`
    console.error(text)
    await mkdir(out, { recursive: true })
    await writeFile(join(out, BROKEN_OFF), `${text}\n`)
    return { code: 1, record: undefined }
  }
}
