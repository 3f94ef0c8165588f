/** Ends the output with one line for each failure, because CI systems often show only the end of a log. */
import type { Reporter } from 'vitest/node'

export const failureList: Reporter = {
  onTestRunEnd(modules) {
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
