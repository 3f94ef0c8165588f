import { defineConfig } from 'vitest/config'
import { summary } from '../summary.ts'
import { PREVIOUS } from './released-program.ts'

/** `.ci/run` only upgrades from the last release, and so builds no other. */
const selection =
  process.env.UPGRADES === 'previous'
    ? {
        include: ['test/upgrades/{there-and-back,stuck-cluster,local-replicas,topics}.test.ts'],
        testNamePattern: PREVIOUS,
      }
    : { include: ['test/upgrades/*.test.ts'], globalSetup: ['test/upgrades/released-program.ts'] }

export default defineConfig({
  test: {
    ...selection,
    // The default on two cores is one.
    maxWorkers: 2,
    reporters: ['minimal', summary],
  },
})
