/**
 * Takes real time out of a test that cannot fake all timers, because it has sockets, threads or nodes. A busy machine may
 * stall a test for seconds at any point. Everything here lasts until the test ends.
 */
import { Socket } from 'node:net'
import { onTestFinished } from 'vitest'

const NEVER_MS = 2 ** 31 - 1

/** Unlike a spy, this does not keep every call. */
function replace(owner: object, name: string, wrap): void {
  const original = owner[name]
  owner[name] = wrap(original)
  onTestFinished(() => {
    owner[name] = original
  })
}

/**
 * For synchronous code: the monotonic clocks advance by 0.1 ms whenever they are read, so only work that keeps checking
 * them reaches a deadline. Returns a function that lets time pass.
 */
export function steppingClock(): (ms: number) => void {
  let nowMs = 0
  const pass = (ms: number) => (nowMs += ms)
  replace(performance, 'now', () => () => pass(0.1))
  replace(process.hrtime, 'bigint', () => () => BigInt(Math.round(pass(0.1) * 1e6)))
  return pass
}

/**
 * Timeouts of exactly `heldMs` (of timers, abort signals and sockets) end only when the returned function is called.
 * Choose a duration that nothing else uses.
 */
export function holdTimeouts(heldMs: number): () => void {
  const held = new Map<unknown, () => void>()
  replace(globalThis, 'setTimeout', (set) => (run, ms, ...values) => {
    if (ms !== heldMs) return set(run, ms, ...values)
    const timer = set(run, NEVER_MS).unref()
    held.set(timer, () => run(...values))
    return timer
  })
  replace(globalThis, 'clearTimeout', (clear) => (timer) => {
    held.delete(timer)
    clear(timer)
  })
  replace(AbortSignal, 'timeout', (timeout) => (ms) => {
    if (ms !== heldMs) return timeout(ms)
    const controller = new AbortController()
    held.set(controller, () => controller.abort(new DOMException('timeout', 'TimeoutError')))
    return controller.signal
  })
  replace(
    Socket.prototype,
    'setTimeout',
    (set) =>
      function (this: Socket, ms, listener) {
        if (ms === heldMs) held.set(this, () => this.destroyed || this.emit('timeout'))
        else held.delete(this)
        return set.call(this, ms === heldMs ? NEVER_MS : ms, listener)
      },
  )
  return () => {
    for (const [key, expire] of [...held]) if (held.delete(key)) expire()
  }
}
