/** What runs in an I/O worker, which serves clients beside the main thread (src/base/system/threads). */

import { getPriority, setPriority } from 'node:os'
import { parentPort } from 'node:worker_threads'
import { assert } from '../../../base/index.ts'
import { collectWhileMemoryIsShort, serveParts } from '../../../base/system/index.ts'
import type { CreateInterceptor } from '../gateway.ts'
import type { HttpWorkerData } from '../http/messages.ts'
import { serveHttp } from '../http/serve.ts'
import type { PeerWorkerData } from '../peers/messages.ts'
import { WorkerApi } from '../rqlite-api.ts'

export type { CreateInterceptor, InterceptorContext } from '../gateway.ts'

/**
 * How much an I/O worker raises its nice value. Under CPU contention, Raft's thread then gets three times as much CPU
 * time as a worker.
 */
const NICENESS = 5

/**
 * Lowers this thread's priority. Linux only, where the call affects just the calling thread (see BUGS in
 * setpriority(2)).
 */
function giveWayToRaft(): void {
  try {
    if (process.platform === 'linux') setPriority(Math.min(getPriority() + NICENESS, 19))
  } catch {
    // Best effort: the call may be forbidden, for example by a seccomp filter.
  }
}

/** `loadInterceptor` is called only for a gateway that has an interceptor. */
export function runIoWorker(loadInterceptor: () => Promise<CreateInterceptor>): void {
  assert(parentPort !== null, 'this thread is a worker')
  giveWayToRaft()
  collectWhileMemoryIsShort()
  serveParts(parentPort, {
    api: (port, data: HttpWorkerData) => serveHttp(port, data, (context) => new WorkerApi(context, data)),
    // The next two are imported lazily, because their libraries take longer to load than everything else.
    gateway: async (port, data: HttpWorkerData) => {
      const { serveGateway } = await import('../gateway.ts')
      serveGateway(port, data, data.intercepted === undefined ? undefined : await loadInterceptor())
    },
    peers: async (port, data: PeerWorkerData) => {
      const { servePeers } = await import('../peers/serve-peers.ts')
      const { serveClients } = await import('../clients.ts')
      servePeers(port, data, (context) => serveClients(context, data.thread))
    },
  })
}
