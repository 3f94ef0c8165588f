/**
 * Durations in Go's notation: signed decimals with a unit, in any combination (`300ms`, `1.5h`, `2m30s`, `0`). Source:
 * the Go standard library, `time.ParseDuration` and `Duration.String`.
 */

const UNIT_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3, // U+00B5
  μs: 1e-3, // U+03BC
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
}

const DURATION = /^[-+]?(?:0|(?:(?:\d+(?:\.\d*)?|\.\d+)(?:ns|us|µs|μs|ms|s|m|h))+)$/
const PART = /(\d+(?:\.\d*)?|\.\d+)(ns|us|µs|μs|ms|s|m|h)/g

/** The longest duration accepted. It matches Go, which stores durations as 64-bit nanoseconds. */
const DURATION_MAX_MS = 9_223_372_036_854

/** Milliseconds, or undefined if `text` is not a duration. */
export function parseDuration(text: string): number | undefined {
  if (!DURATION.test(text)) return undefined
  let ms = 0
  for (const [, digits, unit] of text.matchAll(PART))
    ms += Number(digits) * (UNIT_MS[unit ?? ''] ?? Number.NaN)
  if (!(ms <= DURATION_MAX_MS)) return undefined
  return text.startsWith('-') ? -ms : ms
}

/** Formats a duration as Go does: `100ms`, `1.5s`, `1m0s`, `24h0m0s`; `0s` for 0. */
export function formatDuration(ms: number): string {
  if (ms === 0) return '0s'
  const sign = ms < 0 ? '-' : ''
  const size = Math.abs(ms)
  if (size < 1e-3) return `${sign}${decimal(size * 1e6)}ns`
  if (size < 1) return `${sign}${decimal(size * 1e3)}µs`
  if (size < 1_000) return `${sign}${decimal(size)}ms`
  const hours = Math.floor(size / 3_600_000)
  const minutes = Math.floor((size % 3_600_000) / 60_000)
  const seconds = `${decimal((size % 60_000) / 1_000)}s`
  if (hours > 0) return `${sign}${hours}h${minutes}m${seconds}`
  return minutes > 0 ? `${sign}${minutes}m${seconds}` : `${sign}${seconds}`
}

/** Formats a number with at most nine decimal places and no trailing zeros. */
function decimal(value: number): string {
  return String(Number(value.toFixed(9)))
}

/** The longest delay of a JavaScript timer, in milliseconds: about 25 days. A timer with a longer one fires immediately. */
export const TIMER_MS_MAX = 2 ** 31 - 1

/**
 * Converts a caller's or operator's duration to a delay that every kind of timer accepts: whole, not negative, and at most
 * {@link TIMER_MS_MAX}. `test/tidy/timers.test.ts` finds the timers that lack it.
 */
export function timerMs(ms: number): number {
  return Math.min(Math.max(0, Math.ceil(ms)), TIMER_MS_MAX)
}
