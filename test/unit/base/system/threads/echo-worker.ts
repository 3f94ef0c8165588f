/** An I/O worker whose parts answer with its id, or fail. */
import { parentPort, threadId } from 'node:worker_threads'
import { serveParts } from '../../../../../src/base/system/index.ts'

serveParts(parentPort!, {
  echo: (port) =>
    port.on('message', (message) => {
      if (message === 'fail') throw new Error('as asked')
      port.postMessage(threadId)
    }),
})
