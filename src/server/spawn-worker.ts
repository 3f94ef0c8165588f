import { readFileSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import { embeddedFile } from '../base/index.ts'
import { createIoWorkerPool, type OpenIoWorker, planMemory } from '../base/system/index.ts'

/** Caps the young generation, since requests are short-lived. V8's default grows with the machine, and rarely shrinks. */
const YOUNG_MB = 3 * planMemory().semiSpaceMb

/**
 * The I/O workers of one node, which start on demand. Their code is read now, because the node's files may have been
 * deleted or upgraded by the time a worker starts.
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
