/**
 * The table `debros_devices`, which records each sync client's last write. It is updated in the same transaction as the
 * write, so a backup, branch or restore point always contains both the write and its record, or neither.
 */
import { DEVICE_DAYS_MAX, DEVICES_MAX } from '../limits.ts'
import { quoteString } from '../portable/index.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { SqlValue } from '../types.ts'
import type { DeviceRow, RejectionRecord } from './replica-read.ts'

export const DEVICES_TABLE = 'debros_devices'

/** The size limit for a client's unacknowledged outcomes. Above it, the client cannot write, see {@link isFull}. */
const REJECTED_BYTES_MAX = 32 * 1024
const MESSAGE_LENGTH_MAX = 500
/** The maximum number of clients that one statement evicts. */
const REMOVED_MAX = 1_000
const DAY_MS = 24 * 60 * 60 * 1000

const CREATE: readonly string[] = [
  `CREATE TABLE ${DEVICES_TABLE} (
  device TEXT NOT NULL PRIMARY KEY,
  owner TEXT NOT NULL,
  last INTEGER NOT NULL,
  mark TEXT NOT NULL,
  day INTEGER NOT NULL,
  refused TEXT NOT NULL
)`,
  `CREATE INDEX ${DEVICES_TABLE}_by_day ON ${DEVICES_TABLE} (day)`,
  `CREATE INDEX ${DEVICES_TABLE}_by_owner ON ${DEVICES_TABLE} (owner, day)`,
]
const EXISTS = `SELECT 1 FROM main.sqlite_schema WHERE name = '${DEVICES_TABLE}' COLLATE NOCASE`

/**
 * A sync client's full stored row. `lost` lists recently rejected writes that had inserted rows, which later writes may
 * still refer to, and from level 7 at least one entry after any write that was not applied in full, and the columns
 * that such writes missed (`conflicts/missed-columns.ts`).
 * `counts` and `lost` are stored inside the `refused` column, where released versions ignore them.
 */
export interface StoredDevice extends DeviceRow {
  readonly lost?: readonly string[]
}

/** Parses a row from a change feed. Undefined if it does not match the schema above. */
export function deviceRowOf(values: Readonly<Record<string, SqlValue>>): DeviceRow | undefined {
  const { device, owner, last, mark, refused } = values
  if (typeof device !== 'string' || typeof owner !== 'string' || typeof last !== 'number') return undefined
  if (typeof mark !== 'string' || typeof refused !== 'string') return undefined
  return { device, owner, last, mark, ...outcomesIn(refused) }
}

/**
 * Reads a sync client's row, or returns undefined if it is not registered. Throws `StatementError` if the table has
 * unexpected columns.
 */
export function findDevice(connection: Connection, device: string): StoredDevice | undefined {
  if (connection.texts(EXISTS).length === 0) return undefined
  const columns = 'owner, last, mark, refused'
  const [row] = connection.texts(
    `SELECT ${columns} FROM main.${DEVICES_TABLE} WHERE device = ${quoteString(device)}`,
  )
  if (row === undefined) return undefined
  const [owner = '', last, mark = '', refused = ''] = row
  return { device, owner, last: Number(last), mark, ...outcomesIn(refused) }
}

/** Returns the statements that register a sync client and evict old clients. */
export function registration(connection: Connection, row: DeviceRow, timeMs: number): readonly string[] {
  const day = dayOf(timeMs)
  const owner = quoteString(row.owner)
  const remove = (which: string): string =>
    `DELETE FROM ${DEVICES_TABLE} WHERE device IN (SELECT device FROM ${DEVICES_TABLE} WHERE ${which})`
  return [
    ...(connection.texts(EXISTS).length === 0 ? CREATE : []),
    remove(`day < ${day - DEVICE_DAYS_MAX} ORDER BY day LIMIT ${REMOVED_MAX}`),
    remove(`owner = ${owner} ORDER BY day DESC LIMIT ${REMOVED_MAX} OFFSET ${DEVICES_MAX - 1}`),
    saving(row, timeMs),
  ]
}

/** Returns the SQL that saves a sync client's row in `debros_devices`. */
export function saving(row: StoredDevice, timeMs: number): string {
  const { device, owner, last, mark, refused, counts = [], lost = [] } = row
  const texts = [device, owner, mark, JSON.stringify([...refused, ...counts, ...lost])].map(quoteString)
  const [deviceText, ownerText, markText, refusedText] = texts
  return `INSERT INTO main.${DEVICES_TABLE} (device, owner, last, mark, day, refused)
VALUES (${deviceText}, ${ownerText}, ${last}, ${markText}, ${dayOf(timeMs)}, ${refusedText})
ON CONFLICT (device) DO UPDATE SET last = excluded.last, mark = excluded.mark, day = excluded.day, refused = excluded.refused`
}

export function shortened(message: string): string {
  const isLong = message.length > MESSAGE_LENGTH_MAX
  return isLong ? `${message.slice(0, MESSAGE_LENGTH_MAX).toWellFormed()}…` : message
}

/**
 * Whether the client's stored write outcomes exceed their size limit. If so, it must acknowledge them before it can
 * write again.
 */
export function isFull({ refused, counts = [] }: DeviceRow): boolean {
  return JSON.stringify([...refused, ...counts]).length > REJECTED_BYTES_MAX
}

/** Parses the `refused` column. Tolerates any content, because the owner of the database can write to the table. */
function outcomesIn(text: string): Pick<StoredDevice, 'refused' | 'counts' | 'lost'> {
  try {
    const list: unknown = JSON.parse(text)
    if (!Array.isArray(list)) return { refused: [] }
    const [counts, lost] = [list.filter(isCounts), list.filter((item) => typeof item === 'string')]
    return { refused: list.filter(isRejection), ...(counts[0] && { counts }), ...(lost[0] && { lost }) }
  } catch {
    return { refused: [] }
  }
}

function isCounts(value: unknown): value is NonNullable<DeviceRow['counts']>[number] {
  const { number, counts } = Object(value) as Record<string, unknown>
  return !isRejection(value) && Array.isArray(counts) && [number, ...counts].every(Number.isSafeInteger)
}

function isRejection(value: unknown): value is RejectionRecord {
  if (typeof value !== 'object' || value === null) return false
  const { number, code, message, extendedCode = 0, reason = '' } = value as Partial<RejectionRecord>
  const hasTexts = [code, message, reason].every((text) => typeof text === 'string')
  return typeof number === 'number' && hasTexts && extendedCode >>> 0 === extendedCode
}

/**
 * Converts a time to days since the epoch. Storing only the day means that the column and its indexes change at most
 * once a day.
 */
function dayOf(timeMs: number): number {
  return Math.floor(timeMs / DAY_MS)
}
