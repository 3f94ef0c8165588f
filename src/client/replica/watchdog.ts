/**
 * Detects a tab that has stopped running without notice. It counts pings instead of time, because the watching side may
 * have been suspended or throttled, too.
 */
const PING_MS = 1_000
const PINGS_MAX = 5

/** `ping` gets a function to call on a response. `onSilent` is called once per silence. Returns a function that stops it. */
export function watchdog(ping: (onResponse: () => void) => void, onSilent: () => void): () => void {
  let missed = 0
  const onResponse = (): void => {
    missed = 0
  }
  const timer = setInterval(() => {
    if (missed++ === PINGS_MAX) onSilent()
    ping(onResponse)
  }, PING_MS)
  ;(timer as { unref?: () => void }).unref?.()
  return () => clearInterval(timer)
}

/** A page awaits this before it responds to a ping: Chromium delivers messages to a frozen page, but runs no timers. */
export const running = (): Promise<void> => new Promise((resolve) => setTimeout(resolve))
