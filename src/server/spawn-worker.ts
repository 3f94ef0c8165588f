import { readFileSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import { embeddedFile } from '../base/index.ts'
import { createIoWorkerPool, type OpenIoWorker, planMemory } from '../base/system/index.ts'

/** Requests are short-lived. V8 gives threads more on large machines, and would hardly ever return it. */
const YOUNG_MB = 3 * planMemory().semiSpaceMb

/**
 * The I/O workers of one node, which start when they are needed. Their program is read now, because that may be much
 * later, when the node's files were deleted or replaced with another version.
 */
export function openIoWorkers(): OpenIoWorker {
  const options = {
    name: 'front',
    execArgv: [] as string[],
    resourceLimits: { maxYoungGenerationSizeMb: YOUNG_MB },
  }
  // From source, the program is a module. The build bundles it into one file (scripts/bundle.ts). This module must stay
  // directly in src/server, so that the file has the same relative path for the programs and for the library.
  if (import.meta.url.endsWith('.ts')) {
    const module = new URL('./workers/worker.ts', import.meta.url)
    return createIoWorkerPool(() => new Worker(module, options))
  }
  const file = embeddedFile('front.cjs') ?? readFileSync(new URL('../server/front.cjs', import.meta.url))
  const program = file.toString('latin1') // only ASCII, as bundled
  return createIoWorkerPool(
    () => new Worker(program, { ...options, eval: true, execArgv: ['--input-type=commonjs'] }),
  )
}
