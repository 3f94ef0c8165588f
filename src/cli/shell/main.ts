#!/usr/bin/env node
import { runProcess } from '../process-main.ts'

// Import dynamically, so that `runProcess` can tune V8 before the program loads.
await runProcess(
  async (io) => await (await import('./command-shell.ts')).runRqlite(process.argv.slice(2), io),
)
