/**
 * Adds to Vitest's minimal output: a line of progress for each tenth of a long run, the reasons for skipped tests, and one
 * line for each failure. Failures come last, because CI systems often show only the end of a log.
 */
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Reporter, TestModule } from 'vitest/node'

const MANY_FILES = 50
const SLOW_TEST_MS = 1_000
let total = 0
let finished = 0

const tenths = (count: number): number => Math.floor((10 * count) / total)

/** `.ci/run` sums these up over all its runs of Vitest. */
function recordTimes(file: TestModule, directory: string): void {
  const record = (table: string, ms: number, ...names: string[]): void =>
    appendFileSync(join(directory, table), `${[(ms / 1000).toFixed(1), ...names].join('\t')}\n`)
  record('files.tsv', file.diagnostic().duration, file.relativeModuleId)
  for (const test of file.children.allTests()) {
    const ms = test.diagnostic()?.duration ?? 0
    if (ms >= SLOW_TEST_MS) record('tests.tsv', ms, file.relativeModuleId, test.name)
  }
}

export const summary: Reporter = {
  onTestRunStart(files) {
    total = files.length
    finished = 0
  },
  onTestModuleEnd(file) {
    finished++
    if (process.env.TEST_TIMES) recordTimes(file, process.env.TEST_TIMES)
    if (total >= MANY_FILES && tenths(finished) > tenths(finished - 1))
      console.log(`${finished} of ${total} files after ${Math.round(process.uptime())} s`)
  },
  onTestRunEnd(modules) {
    for (const file of modules) {
      const notes = new Set(file.children.allTests('skipped').map((test) => test.result().note))
      for (const note of notes) if (note) console.log(`Skipped in ${file.relativeModuleId}: ${note}`)
    }
    for (const file of modules.filter((one) => !one.ok())) {
      const failed = [...file.children.allTests('failed')]
      if (failed.length === 0) console.log(`FAILED ${file.relativeModuleId}`)
      for (const test of failed) {
        const reason = test.result().errors?.[0]?.message.split('\n')[0]?.slice(0, 120)
        console.log(`FAILED ${file.relativeModuleId} > ${test.name}: ${reason}`)
      }
    }
  },
}
