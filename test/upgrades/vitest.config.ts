import { defineConfig } from 'vitest/config'
import { summary } from '../summary.ts'

export default defineConfig({
  test: {
    include: ['test/upgrades/*.test.ts'],
    globalSetup: ['test/upgrades/released-program.ts'],
    // The default on two cores is one.
    maxWorkers: 2,
    reporters: ['minimal', summary],
  },
})
