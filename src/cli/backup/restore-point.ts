/** Restore points as users give them: a local time, or the index of a log entry. */
import { InvalidArgumentError, Option } from 'commander'
import { parseTime } from '../../backup/format/index.ts'

export type GivenRestorePoint = { readonly index: number } | { readonly atMs: number }

const FORMAT_HINT =
  'Use a time such as "2026-12-24 09:41", 09:41 or 2026-12-24T09:41:30Z, or the index of a log entry.'

/**
 * Parses a log index or a time (see {@link parseTime}). A number with a leading zero, such as 0941, counts as a
 * mistyped time, not an index.
 */
export function parseRestorePoint(text: string, now = new Date()): GivenRestorePoint {
  if (/^(?:0|[1-9]\d{0,14})$/.test(text)) return { index: Number(text) }
  const atMs = parseTime(text, now.getTime())
  if (atMs === undefined) throw new InvalidArgumentError(FORMAT_HINT)
  return { atMs }
}

/** Formats a time in the local time zone, in a form that `--at` accepts. */
export function formatLocalTime(timeMs: number): string {
  const date = new Date(timeMs)
  const joined = (separator: string, ...parts: number[]): string =>
    parts.map((part) => String(part).padStart(2, '0')).join(separator)
  const day = joined('-', date.getFullYear(), date.getMonth() + 1, date.getDate())
  return `${day} ${joined(':', date.getHours(), date.getMinutes(), date.getSeconds())}`
}

export function atOption(what: string): Option {
  return new Option('--at <time|index>', what).argParser((text: string) => parseRestorePoint(text))
}

export function parseIndex(text: string): number {
  const index = Number(text)
  if (/^\d+$/.test(text) && Number.isSafeInteger(index) && index > 0) return index
  throw new InvalidArgumentError('Use the index of a log entry, which "debros history" shows.')
}

export const REVIVES =
  'A restore revives the ended sessions, deleted accounts and old passwords that an app had stored.'
