/**
 * Prevents sync clients from undoing an in-place restore. A restore rewinds a client's row in `debros_devices`, so the
 * client would resend its later writes, perhaps including the very DELETE that the operator wanted to undo. The log
 * entry that replaces the database therefore records each client's last write number as a high-water mark, and resent
 * writes up to that number are rejected.
 *
 * The high-water mark is stored in the client's row, as a rejection numbered above `last`. So it is included in
 * snapshots and backups, and expires with the row.
 */
import { StatementError } from '../errors.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { SqlCommand } from '../types.ts'
import { DEVICES_TABLE, deviceRowOf, registration, saving } from './devices-table.ts'
import type { DeviceRow, RejectionRecord } from './replica-read.ts'

const UNDONE = { code: 'WRITE_UNDONE', message: 'a restore of the database undid this write' }
/** A newly registered client's row. Registration is write number 1, with an all-zero seed. */
const REGISTERED = { last: 1, mark: '0'.repeat(16), refused: [] }
/** The instruction budget for saving one row. Only a trigger from the restored file could exceed it. */
const STEPS_PER_ROW = 100_000

/**
 * Returns a `WRITE_UNDONE` rejection if a database restore undid the write with this number. Only call it for numbers
 * above the row's `last`.
 */
export function undoneRejection({ refused }: DeviceRow, number: number): RejectionRecord | undefined {
  return refused.find((one) => one.code === UNDONE.code && one.number >= number)
}

/** All registered clients. Empty if the table has an unexpected schema. */
export function devicesIn(connection: Connection): DeviceRow[] {
  try {
    const isTable = `SELECT 1 FROM main.sqlite_schema WHERE type = 'table' AND name = '${DEVICES_TABLE}'`
    if (connection.texts(isTable).length === 0) return []
    return connection
      .texts(`SELECT device, owner, last, mark, refused FROM main.${DEVICES_TABLE} ORDER BY device`)
      .flatMap(([device = '', owner = '', last, mark = '', refused = '']) =>
        Number.isSafeInteger(Number(last))
          ? (deviceRowOf({ device, owner, last: Number(last), mark, refused }) ?? [])
          : [],
      )
  } catch (error) {
    if (error instanceof StatementError) return []
    throw error
  }
}

/**
 * Builds the transaction that records each sync client's last pre-restore write in the restored database. `before`
 * holds the clients' rows from before the restore. With `registers`, clients missing from the restored database are
 * added, so that they learn which writes were undone and cannot re-register and replay them.
 */
export function recordingUndone(
  restored: Connection,
  before: readonly DeviceRow[],
  { timeMs, registers }: { readonly timeMs: number; readonly registers: boolean },
): Pick<SqlCommand, 'statements' | 'stepsMax' | 'transaction'> {
  const present = new Map(devicesIn(restored).map((row) => [row.device, row]))
  const texts: string[] = []
  for (const { device, owner, last, refused } of before) {
    // Carry over the high-water mark of an earlier restore, since the client may not have reconnected yet.
    const number = refused.reduce((most, one) => Math.max(most, one.number), last)
    const row = present.get(device) ?? { ...REGISTERED, device, owner }
    if (number <= row.last || undoneRejection(row, number) || !(registers || present.has(device))) continue
    const decided = row.refused.filter((one) => one.number <= row.last)
    const next = { ...row, refused: [...decided, { number, ...UNDONE }] }
    const mayLackTable = present.size === 0 && texts.length === 0
    texts.push(...(mayLackTable ? registration(restored, next, timeMs) : [saving(next, timeMs)]))
  }
  const statements = texts.map((sql) => ({ sql, positional: [], named: {} }))
  return { statements, stepsMax: STEPS_PER_ROW * statements.length, transaction: true }
}
