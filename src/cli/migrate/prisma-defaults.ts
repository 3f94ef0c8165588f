/**
 * Repairs the defaults that Prisma writes for SQLite. Its client fills them in itself, but a migration gives them to
 * the existing rows.
 */
import { quoteString } from '../../sql/portable/index.ts'

/** Prisma writes one column on each line. */
const DEFAULT =
  /^((?: {4}|ALTER TABLE .* ADD COLUMN +)"[^"]+" (DATETIME|JSONB)(?: NOT NULL)? DEFAULT )(.*?)([,;]?\r?)$/gm

export function withSoundDefaults(sql: string): string {
  return sql.replaceAll(DEFAULT, (_, start: string, type: string, value: string, end: string) => {
    return `${start}${type === 'JSONB' ? jsonDefault(value) : timeDefault(value)}${end}`
  })
}

/** It comes without quotes, and SQLite reads `[]` as an empty name. */
function jsonDefault(value: string): string {
  return /^(?:\[.*\]|\{.*\}|".*")$/.test(value) ? quoteString(value) : value
}

/** Prisma compares times as text, so they must have its adapter's form. */
function timeDefault(value: string): string {
  const [, time, zone] = /^'(\d{4}-\d\d-\d\d [\d:.]+) ([+-]\d\d:\d\d)'$/.exec(value) ?? []
  if (time !== undefined)
    return `'${new Date(`${time.replace(' ', 'T')}${zone}`).toISOString().replace('Z', '+00:00')}'`
  return /^CURRENT_TIMESTAMP$/i.test(value) ? "(strftime('%Y-%m-%dT%H:%M:%f+00:00'))" : value
}
