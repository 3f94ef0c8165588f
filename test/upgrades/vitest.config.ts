import { defineConfig } from 'vitest/config'
import { summary } from '../summary.ts'
import { TAGS } from '../tiers.ts'

export default defineConfig({
  test: {
    include: ['test/upgrades/*.test.ts'],
    globalSetup: ['test/upgrades/released-program.ts'],
    tags: TAGS,
    // The default on two cores is one.
    maxWorkers: 2,
    // Every test restarts real nodes, which takes longer than the defaults allow.
    testTimeout: 300_000,
    expect: { poll: { timeout: 60_000 } },
    reporters: ['minimal', summary],
  },
})
