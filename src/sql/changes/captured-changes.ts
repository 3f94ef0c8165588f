/**
 * The row changes made by one log entry, as the engine records them while statements run: copies of SQLite's
 * values, which are only decoded when somebody reads them. Integers are little-endian, as in WebAssembly.
 *
 *   per event:
 *     1  kind, plus 128 if the values of the row are left out
 *     rows:   2  position of the table in `tables`   …  the old rowid, the new rowid, the values before, those after
 *     others: …  a value: JSON text
 *   per value:
 *     1  SQLite's type   8  an integer or real | 4  length   …  text or blob
 */
import { exactText, type RowValue } from '../portable/index.ts'

/** The name and columns of a table at the time of a change. */
export interface ChangedTable {
  readonly name: string
  /** Names of the columns, without generated ones. */
  readonly columns: readonly string[]
}

export interface CapturedChanges {
  readonly tables: readonly ChangedTable[]
  /** The encoded events. May be a getter that allocates, so use `length` if only the size is needed. */
  readonly bytes: Uint8Array
  readonly length: number
  /** An upper bound for the size of the events as JSON. */
  readonly jsonBytesMax: number
  /** The number of events. Undefined if any event is of a kind that CDC does not report. */
  readonly count?: number | undefined
  /** Why there are no events. Set if the changes were too large to record. */
  readonly missing?: string
}

/** Event kinds. `json` is a CDC event that is already serialized, and `copied` an initial row of `CREATE TABLE AS`. */
export const EVENT = {
  insert: 0,
  update: 1,
  delete: 2,
  json: 3,
  copied: 4,
  schema: 5,
  reset: 6,
} as const
export const WITHOUT_VALUES = 0x80

/** SQLite's codes for its storage classes. */
export const TYPE = { integer: 1, real: 2, text: 3, blob: 4, null: 5 } as const

export interface CapturedRow {
  readonly kind: (typeof EVENT)['insert' | 'update' | 'delete' | 'copied']
  readonly table: ChangedTable
  readonly oldId: RowValue
  readonly newId: RowValue
  /** The row's values before and after the change. Undefined if values were not recorded, or the row did not exist. */
  readonly before: readonly RowValue[] | undefined
  readonly after: readonly RowValue[] | undefined
}

export type CapturedEvent =
  | CapturedRow
  | { readonly kind: (typeof EVENT)['json' | 'schema' | 'reset']; readonly text: string }

/**
 * Decodes captured events without losing type information: a whole-number REAL becomes `{ real }`, to distinguish it
 * from an INTEGER. Integers are numbers, or bigints beyond the safe range.
 */
export function* capturedEvents({
  tables,
  bytes,
}: Pick<CapturedChanges, 'tables' | 'bytes'>): Generator<CapturedEvent, void> {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  let at = 0
  const value = (): RowValue => {
    const type = buffer[at++]
    if (type === TYPE.null) return null
    if (type === TYPE.integer) {
      at += 8
      const integer = buffer.readInt32LE(at - 4) * 2 ** 32 + buffer.readUInt32LE(at - 8)
      return Number.isSafeInteger(integer) ? integer : buffer.readBigInt64LE(at - 8)
    }
    if (type === TYPE.real) {
      at += 8
      const real = buffer.readDoubleLE(at - 8)
      return Number.isSafeInteger(real) ? { real } : real
    }
    const from = at + 4
    at = from + buffer.readUInt32LE(at)
    return type === TYPE.text
      ? exactText(buffer.toString('utf8', from, at), () => buffer.subarray(from, at))
      : new Uint8Array(buffer.subarray(from, at))
  }
  while (at < buffer.length) {
    const first = buffer[at++] as number // known to exist
    const kind = (first & ~WITHOUT_VALUES) as CapturedEvent['kind']
    if (kind === EVENT.json || kind === EVENT.schema || kind === EVENT.reset) {
      yield { kind, text: String(value()) }
      continue
    }
    const table = tables[buffer.readUInt16LE(at)] as ChangedTable // the recorder wrote a valid index
    at += 2
    const oldId = value()
    const newId = value()
    const values = (): RowValue[] | undefined =>
      (first & WITHOUT_VALUES) === 0 ? table.columns.map(value) : undefined
    const before = kind === EVENT.update || kind === EVENT.delete ? values() : undefined
    const after = kind === EVENT.delete ? undefined : values()
    yield { kind, table, oldId, newId, before, after }
  }
}
