/**
 * Detects a tab that has stopped running without notice. Counts missed pings rather than elapsed time, because the
 * watcher may itself have been suspended or throttled.
 */
const PING_MS = 1_000
const PINGS_MAX = 5

/**
 * Calls `ping` periodically, passing a callback for the response. Calls `onSilent` once each time responses stop.
 * Returns a function that stops the watchdog.
 */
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

/**
 * Resolves only if the page is not frozen. Await this before responding to a ping: Chromium delivers messages to a
 * frozen page, but runs no timers there.
 */
export const running = (): Promise<void> => new Promise((resolve) => setTimeout(resolve))
