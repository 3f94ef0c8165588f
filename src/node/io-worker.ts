/** The entry point of the I/O workers. It lies above the servers, because the workers also serve apps. */
import { runIoWorker } from '../server/workers/thread/index.ts'

runIoWorker(async () => (await import('../deploy/workers/index.ts')).interceptApps)
