/** The driver's clock in production, built on Node's timers. */

import { performance } from 'node:perf_hooks'
import { timerMs } from '../base/index.ts'
import type { Clock } from '../raft/index.ts'

export const systemClock: Clock = {
  now: () => performance.now(),
  every: (intervalMs, run) => {
    const timer = setInterval(run, timerMs(intervalMs))
    return { cancel: () => clearInterval(timer) }
  },
  after: (delayMs, run) => {
    const timer = setTimeout(run, timerMs(delayMs))
    return { cancel: () => clearTimeout(timer) }
  },
  // Runs after the event loop has polled the sockets, so that the driver's next pass includes their messages.
  defer: (run) => {
    setImmediate(run)
  },
}
