/** Parses the time of a restore point. A time that does not identify exactly one instant is rejected, never rounded. */
import { DebrosError } from '../../base/index.ts'

/**
 * A sentinel time that selects the newest log entry, regardless of clocks. Released versions of the CLI send this value
 * too.
 */
export const NEWEST_MS = Date.parse('9999-12-31')

/** How far a caller's clock may be ahead. */
const CLOCK_SKEW_MS = 10_000
const [MINUTE_MS, DAY_MS] = [60_000, 86_400_000]
const TIME =
  /^(?:(\d{4})-(\d\d?)-(\d\d?)(?:(?:T|\s+)(?=\d)|(?![\d:+-])))?(?:(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?)?\s*(Z|UTC|GMT)?(?:([-+])([01]?\d)(?::?([0-5]\d))?)?(?: UTC)?$/i

/**
 * Parses a time. The zone defaults to the local one, and the date to today in that zone. Returns undefined if the
 * string is not a time. Throws `REQUEST_INVALID` for a local time that daylight saving time skips or repeats.
 */
export function parseTime(text: string, nowMs = Date.now()): number | undefined {
  if (new Date(text).toUTCString() === text) return Date.parse(text) || undefined
  const [, year, month, day, hour, minute, second, fraction = '', utc, sign, hours = 0, minutes = 0] =
    TIME.exec(text.trim()) ?? []
  if ((year ?? hour) === undefined) return undefined
  const zoneMs = (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS
  const offsetAt = (ms: number): number =>
    (utc ?? sign) === undefined ? -new Date(ms).getTimezoneOffset() * MINUTE_MS : zoneMs
  const today = new Date(nowMs + offsetAt(nowMs)).toISOString().slice(0, 10)
  const date = year === undefined ? today : `${year}-${twoDigits(month)}-${twoDigits(day)}`
  const wall = `${date}T${[hour, minute, second].map(twoDigits).join(':')}.${fraction.padEnd(3, '0').slice(0, 3)}Z`
  const wallMs = Date.parse(wall)
  // Check the round trip, because Date.parse rolls an invalid date such as February 30 over into March.
  if (Number.isNaN(wallMs) || (new Date(wallMs).toISOString() !== wall && hour !== '24')) return undefined
  const offsets = [...new Set([offsetAt(wallMs - DAY_MS), offsetAt(wallMs + DAY_MS)])]
  const valid = offsets.filter((offsetMs) => offsetAt(wallMs - offsetMs) === offsetMs)
  if (valid.length === 1) return wallMs - (valid[0] as number)
  const what = valid.length === 0 ? 'does not exist: clocks went forward' : 'occurs twice: clocks went back'
  const choices = offsets.map((offsetMs) => `"${wall.slice(0, 19)}${formatOffset(offsetMs)}"`)
  throw new DebrosError('REQUEST_INVALID', `the local time ${text} ${what}. Use ${choices.join(' or ')}`)
}

/**
 * Throws `REQUEST_INVALID` if `atMs` is in the future. `newestMs` is the timestamp of the newest log entry, which may
 * be ahead of the local clock.
 */
export function checkNotFuture(atMs: number, newestMs: number): void {
  if (atMs <= Math.max(Date.now(), newestMs) + CLOCK_SKEW_MS) return
  const [at, now] = [atMs, Date.now()].map((ms) => `${new Date(ms).toISOString().slice(0, 19)}Z`)
  throw new DebrosError(
    'REQUEST_INVALID',
    `${at} is in the future: it is ${now} now. Check the date and time zone`,
  )
}

function formatOffset(offsetMs: number): string {
  return `${offsetMs < 0 ? '-' : '+'}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`
}

function twoDigits(part = '0'): string {
  return part.padStart(2, '0')
}
