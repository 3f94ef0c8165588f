import { DebrosError } from '../../base/index.ts'

/** Returns the worker's script. This is a stub that the build replaces (`scripts/replica-worker.ts`). */
export function workerCode(): string {
  throw new DebrosError('REPLICA_WORKER_FAILED', 'the worker is only in builds: run "make build"')
}
