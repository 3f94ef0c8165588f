import { readFileSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import { embeddedFile } from '../base/index.ts'
import { createIoWorkerPool, forgetMemoryOf, type OpenIoWorker, planMemory } from '../base/system/index.ts'

/**
 * The size of a worker's young generation heap. It can be small, because requests are short-lived. V8's default grows
 * with the machine's memory, and rarely shrinks.
 */
const YOUNG_MB = 3 * planMemory().semiSpaceMb

/**
 * Creates a node's pool of I/O workers, which start on demand. Their code is read now, because the installation may
 * have been deleted or upgraded by the time a worker starts.
 */
export function openIoWorkers(): OpenIoWorker {
  const options = {
    name: 'io',
    execArgv: [] as string[],
    resourceLimits: { maxYoungGenerationSizeMb: YOUNG_MB },
  }
  // When running from source, load the worker as a module. Otherwise use its single-file bundle (scripts/bundle.ts). Do
  // not move this file out of src/server or into a subfolder: the relative path from here to the bundle must be the
  // same in the executables and in the library build.
  if (import.meta.url.endsWith('.ts')) {
    const module = new URL('../node/io-worker.ts', import.meta.url)
    return createIoWorkerPool(() => accounted(new Worker(module, options)))
  }
  const file =
    embeddedFile('io-worker.cjs') ?? readFileSync(new URL('../server/io-worker.cjs', import.meta.url))
  const program = file.toString('latin1') // the bundle is pure ASCII
  return createIoWorkerPool(() =>
    accounted(new Worker(program, { ...options, eval: true, execArgv: ['--input-type=commonjs'] })),
  )
}

function accounted(worker: Worker): Worker {
  const { threadId } = worker // which is -1 after the exit
  return worker.once('exit', () => forgetMemoryOf(threadId))
}
