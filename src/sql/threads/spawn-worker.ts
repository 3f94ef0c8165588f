import { Worker, type WorkerOptions } from 'node:worker_threads'
import { planMemory } from '../../base/system/index.ts'
import { NEWEST_BUILD } from '../newest-build.ts'
import { BUILD_NAMES, type BuildName, buildFor, sqliteCode } from '../shipped-sqlite.ts'
import { startWorkerProgram } from '../worker-program.ts'
import type { WorkerData, WorkerInit } from './protocol.ts'

/**
 * The size of a worker's native stack. SQLite limits its recursion depth, and the deepest known recursion uses less
 * than half of this. Do not make it much larger: SQLite's stack inside WebAssembly (5 MB) has no overflow check, so the
 * native stack must overflow first.
 */
const STACK_MB = 4
/**
 * The size of a worker's young generation. V8's default is larger on large machines, and V8 rarely releases that
 * memory.
 */
const YOUNG_MB = 3 * planMemory().semiSpaceMb

const NAMES = {
  engine: 'sql',
  reader: 'sql-read',
  draft: 'sql-draft',
  scratch: 'sql-scratch',
  'known-blocks': 'sql-blocks',
} as const

/**
 * Starts a thread in the given role. `module` replaces the built-in worker program.
 *
 * Everything a thread needs is read from disk once and cached, because a node may start threads after its installed
 * files have been deleted or upgraded.
 */
export function spawnWorker(init: WorkerInit, module?: URL): Worker {
  const workerData: WorkerData = { ...init, sqlite: buildsFor(init).map(sqliteCode) }
  const options: WorkerOptions = {
    workerData,
    name: NAMES[init.role],
    execArgv: [],
    resourceLimits: { stackSizeMb: STACK_MB, maxYoungGenerationSizeMb: YOUNG_MB },
  }
  return module === undefined ? startWorkerProgram(options) : new Worker(module, options)
}

/**
 * The SQLite builds that a thread needs. The engine needs all of them, to replay old entries. For reading, the newest
 * is enough, because it can read whatever older builds wrote.
 */
function buildsFor(init: WorkerInit): readonly BuildName[] {
  if (init.role === 'known-blocks') return []
  if (init.role === 'scratch' || init.role === 'draft') return [buildFor(init.featureLevel)]
  return init.role === 'engine' ? BUILD_NAMES : [NEWEST_BUILD]
}
