import { defineConfig } from 'vitest/config'
import { summary } from '../summary.ts'
import { IN_CI } from './released-program.ts'

const selection =
  process.env.UPGRADES === 'previous'
    ? {
        include: ['test/upgrades/{there-and-back,stuck-cluster,local-replicas,topics}.test.ts'],
        testNamePattern: IN_CI.join('|'),
      }
    : { include: ['test/upgrades/*.test.ts'], globalSetup: ['test/upgrades/released-program.ts'] }

export default defineConfig({
  test: {
    ...selection,
    // The default on two cores is one.
    maxWorkers: 2,
    // Every test restarts real nodes, which takes longer than the defaults allow.
    testTimeout: 300_000,
    expect: { poll: { timeout: 60_000 } },
    reporters: ['minimal', summary],
  },
})
