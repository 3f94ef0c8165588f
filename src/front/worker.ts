/** The entry point of the threads that serve clients beside the main thread (src/threads). */
import { type MessagePort, parentPort } from 'node:worker_threads'
import { assert } from '../base/index.ts'
import { errorBody } from '../gateway/index.ts'
import { type FrontData, serveFront } from '../http/index.ts'
import { directAnswers } from '../rqlite/index.ts'
import { DirectReads, type DirectReadsInit, encodePlainWrite } from '../sql/index.ts'
import { serveParts } from '../threads/index.ts'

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
serveParts(parentPort, {
  api: serveApi,
  gateway: (port, data: FrontData) => serveFront(port, data, { errorBody }),
  // libp2p takes longer to load than all the rest.
  peers: async (port, data) => {
    const { servePeers } = await import('../p2p/index.ts')
    servePeers(port, data)
  },
})
