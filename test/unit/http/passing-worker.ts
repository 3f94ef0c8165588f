/** A front thread that answers nothing itself. */
import { parentPort } from 'node:worker_threads'
import { serveFront } from '../../../src/http/index.ts'
import { serveParts } from '../../../src/threads/index.ts'

serveParts(parentPort!, {
  passing: (port, data) => serveFront(port, data, { createApplication: ({ main }) => main }),
})
