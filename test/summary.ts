/**
 * Adds to Vitest's minimal output: a line of progress for each tenth of a long run, its slowest files, and one line for
 * each failure. Failures come last, because CI systems often show only the end of a log.
 */
import type { Reporter, TestModule } from 'vitest/node'

const MANY_FILES = 50
let total = 0
let finished = 0

const secondsOf = (file: TestModule): number => Math.round(file.diagnostic().duration / 1000)
const tenths = (count: number): number => Math.floor((10 * count) / total)

export const summary: Reporter = {
  onTestRunStart(files) {
    total = files.length
    finished = 0
  },
  onTestModuleEnd() {
    finished++
    if (total >= MANY_FILES && tenths(finished) > tenths(finished - 1))
      console.log(`${finished} of ${total} files after ${Math.round(process.uptime())} s`)
  },
  onTestRunEnd(modules) {
    if (total >= MANY_FILES) {
      for (const file of modules.toSorted((a, b) => secondsOf(b) - secondsOf(a)).slice(0, 3))
        console.log(`Slowest: ${file.relativeModuleId} (${secondsOf(file)} s)`)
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
