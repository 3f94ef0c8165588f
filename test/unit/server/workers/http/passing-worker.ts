/** An I/O worker that answers nothing itself. */
import { parentPort } from 'node:worker_threads'
import { serveParts } from '../../../../../src/base/system/index.ts'
import { serveHttp } from '../../../../../src/server/workers/http/serve.ts'

serveParts(parentPort!, {
  passing: (port, data) => serveHttp(port, data, ({ main }) => main),
})
