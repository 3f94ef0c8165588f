/**
 * Preloaded into every thread of a measured node. On SIGUSR2, each thread collects its garbage, and appends what is left
 * to the file PROBE_FILE. With PROBE_SNAPSHOTS, it also writes a heap snapshot into that directory, once it exists.
 */
const { appendFileSync, existsSync } = require('node:fs')
const { writeHeapSnapshot } = require('node:v8')
const { isMainThread, threadId, threadName } = require('node:worker_threads')

const { PROBE_FILE, PROBE_LIMIT_BYTES, PROBE_SNAPSHOTS } = process.env
// Stands in for a cgroup, which only root could create.
if (PROBE_LIMIT_BYTES) process.constrainedMemory = () => Number(PROBE_LIMIT_BYTES)

function report(round) {
  require('node:v8').setFlagsFromString('--expose-gc')
  // The second collection waits until the buffers of the first are freed.
  require('node:vm').runInNewContext('gc(); gc()')
  const { heapUsed, heapTotal, external } = process.memoryUsage()
  const thread = `${threadName || 'main'}-${threadId}`
  appendFileSync(PROBE_FILE, `${JSON.stringify({ thread, heapUsed, heapTotal, external })}\n`)
  if (PROBE_SNAPSHOTS && existsSync(PROBE_SNAPSHOTS))
    writeHeapSnapshot(`${PROBE_SNAPSHOTS}/${thread}-${round}.heapsnapshot`)
}

const channel = new BroadcastChannel('probe')
channel.onmessage = ({ data }) => report(data)
channel.unref()
let rounds = 0
if (isMainThread) {
  process.on('SIGUSR2', () => {
    channel.postMessage(++rounds)
    report(rounds)
  })
}
