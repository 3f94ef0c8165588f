/**
 * Keeps sync clients from undoing an in-place restore. A client that finds its row of `debros_devices` rewound resends
 * the writes after it, including the DELETE that the operator wanted to undo. So the entry that replaces a database also
 * records each client's last write number, and writes up to that number are rejected.
 *
 * The record is the rejection of the client's last write, stored in advance in its row. A rejection beyond `last` stands
 * for all writes up to its number. As part of the row, it is in snapshots and backups, and expires with the row.
 */
import { StatementError } from '../errors.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { SqlCommand } from '../types.ts'
import type { DeviceRow, RefusalRecord } from './copy-read.ts'
import { DEVICES_TABLE, deviceRowOf, registration, saving } from './devices-table.ts'

const UNDONE = { code: 'WRITE_UNDONE', message: 'a restore of the database undid this write' }
/** A client's row after its first write, whose seed is all zeros. */
const REGISTERED = { last: 1, mark: '0'.repeat(16), refused: [] }
/** The budget for saving one row. It only stops triggers that came with the restored file. */
const STEPS_PER_ROW = 100_000

/** The rejection for a write beyond the row's `last`, if a restore undid that write. */
export function undoneRefusal({ refused }: DeviceRow, number: number): RefusalRecord | undefined {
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
 * The transaction that records, in a restored database, each client's last write `before` the restore. `registers`:
 * also add missing clients, so that they learn which writes were undone, and cannot register again and replay them.
 */
export function recordingUndone(
  restored: Connection,
  before: readonly DeviceRow[],
  { timeMs, registers }: { readonly timeMs: number; readonly registers: boolean },
): Pick<SqlCommand, 'statements' | 'stepsMax' | 'transaction'> {
  const present = new Map(devicesIn(restored).map((row) => [row.device, row]))
  const texts: string[] = []
  for (const { device, owner, last, refused } of before) {
    // The client may not have reconnected since an earlier restore.
    const number = refused.reduce((most, one) => Math.max(most, one.number), last)
    const row = present.get(device) ?? { ...REGISTERED, device, owner }
    if (number <= row.last || undoneRefusal(row, number) || !(registers || present.has(device))) continue
    const decided = row.refused.filter((one) => one.number <= row.last)
    const next = { ...row, refused: [...decided, { number, ...UNDONE }] }
    const mayLackTable = present.size === 0 && texts.length === 0
    texts.push(...(mayLackTable ? registration(restored, next, timeMs) : [saving(next, timeMs)]))
  }
  const statements = texts.map((sql) => ({ sql, positional: [], named: {} }))
  return { statements, stepsMax: STEPS_PER_ROW * statements.length, transaction: true }
}
