/** A thread that kills the app's process group, even if the main thread is stuck in a loop. */
import { Worker } from 'node:worker_threads'
import { LEASE_FD } from './messages.ts'

const CHECK_MS = 100
const BLOCKED_MS_MAX = 10_000

/**
 * The source of the watchdog thread. It detects a blocked event loop by counting checks instead of elapsed time, so
 * that a suspended machine does not look like an endless loop.
 */
const PROGRAM = `
const { workerData: { checks, parent, memoryMiB, mayBlock } } = process.getBuiltinModule('node:worker_threads')
const end = (why) => {
  try { process.getBuiltinModule('node:fs').writeSync(2, why + '\\n') } finally { process.kill(${process.platform === 'win32' ? '' : '-'}process.pid, 'SIGKILL') }
}
let lease
let unread = ''
new (process.getBuiltinModule('node:net').Socket)({ fd: ${LEASE_FD}, writable: false }).on('error', () => {}).on('data', (data) => {
  const lines = (unread + data).split('\\n')
  unread = lines.pop()
  if (lines.length === 0) return
  clearTimeout(lease)
  const leftMs = Number(lines.at(-1)) - Number(process.hrtime.bigint() / 1000000n)
  lease = setTimeout(end, leftMs, 'its lock was lost')
})
setInterval(() => {
  if (process.ppid !== parent) end('the node has ended')
  if (process.memoryUsage.rss() > memoryMiB * 2 ** 20) end('the app exceeded its memory limit, "memoryMiB": ' + memoryMiB)
  if (!mayBlock && Atomics.add(checks, 0, 1) > ${BLOCKED_MS_MAX / CHECK_MS}) end('the app blocked its event loop for ${BLOCKED_MS_MAX / 1_000} seconds')
}, ${CHECK_MS})`

export function startWatchdog(memoryMiB: number, { mayBlock = false } = {}): void {
  const checks = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
  setInterval(() => Atomics.store(checks, 0, 0), 5 * CHECK_MS).unref()
  const worker = new Worker(PROGRAM, {
    eval: true,
    workerData: { checks, parent: process.ppid, memoryMiB, mayBlock },
  })
  worker.unref()
}
