/** The entry point of the threads that serve clients beside the main thread (src/threads). */
import { getPriority, setPriority } from 'node:os'
import { type MessagePort, parentPort } from 'node:worker_threads'
import { assert } from '../base/index.ts'
import { errorBody } from '../gateway/index.ts'
import { type FrontData, serveFront } from '../http/index.ts'
import { directAnswers } from '../rqlite/index.ts'
import { DirectReads, type DirectReadsInit, encodePlainWrite } from '../sql/index.ts'
import { serveParts } from '../threads/index.ts'

/** While processors are scarce, Raft's thread gets three times as much of them as a front thread. */
const NICENESS = 5

/** On Linux, this only concerns the calling thread (man page setpriority(2), BUGS). */
function giveWayToRaft(): void {
  try {
    if (process.platform === 'linux') setPriority(Math.min(getPriority() + NICENESS, 19))
  } catch {
    // Not allowed here, for example by a filter of system calls.
  }
}

function serveApi(port: MessagePort, data: FrontData): void {
  serveFront(port, data, {
    open: (context) =>
      directAnswers(context, {
        openReads: (ask, init) => new DirectReads({ ask }, init as DirectReadsInit),
        encodeWrite: encodePlainWrite,
        servedBy: data.advertised,
        authEnabled: data.headers['www-authenticate'] !== undefined,
      }),
  })
}

assert(parentPort !== null, 'this file is a worker')
giveWayToRaft()
serveParts(parentPort, {
  api: serveApi,
  gateway: (port, data: FrontData) => serveFront(port, data, { errorBody }),
  // libp2p takes longer to load than all the rest.
  peers: async (port, data) => {
    const { servePeers } = await import('../p2p/index.ts')
    servePeers(port, data)
  },
})
