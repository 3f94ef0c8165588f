/** Converts between date inputs and stored dates, keeping the app's unit, notation and time zone. */
import type { Cell } from '../server/console/index.ts'
import type { Column } from './table-sql.ts'

export interface DateFormat {
  readonly type: 'date' | 'datetime-local'
  readonly zone: string
  /** Empty if the value is not a date. */
  readonly toInput: (cell: Cell) => string
  readonly toCell: (input: string) => Cell
}

const TIME_WORD =
  /\b(?:at|date|time|datetime|timestamp|ts|created|updated|modified|deleted|expires|expiry|sent|seen|due|since|until)\b/i
const ISO = /^\d{4}-\d\d-\d\d(?:([T ])\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)?)?$/

/**
 * The units per second of a Unix time, if the column's name or type suggests one. Accepts seconds, milliseconds or
 * microseconds between the years 2001 and 2096.
 */
export function unitsOf(cell: Cell, column: string): number | undefined {
  if (typeof cell !== 'number' || !suggestsTime(column)) return undefined
  return [1, 1e3, 1e6].find((units) => cell / units >= 1e9 && cell / units < 4e9)
}

export function dateFormatOf(example: Cell, { name, type }: Column): DateFormat | undefined {
  const units = unitsOf(example, `${name} ${type}`)
  if (units)
    return {
      type: 'datetime-local',
      zone: 'UTC',
      toInput: (cell) => (typeof cell === 'number' ? isoOf((cell / units) * 1_000) : ''),
      toCell: (input) => (Date.parse(`${input}Z`) / 1_000) * units,
    }
  // Without an example, write dates as SQLite's own functions do.
  const declared = type === 'date' ? '2000-01-01' : /datetime|timestamp/.test(type) && '2000-01-01 00:00:00'
  const match = ISO.exec(String(example ?? declared))
  if (!match || !suggestsTime(`${name} ${type}`)) return undefined
  const [, separator, fraction = '', zone = ''] = match
  return {
    type: separator ? 'datetime-local' : 'date',
    zone: zone.replace('Z', 'UTC'),
    toInput: (cell) => {
      const input = String(cell).slice(0, 19).replace(' ', 'T')
      return isoOf(separator ? `${input}Z` : input).slice(0, separator ? 19 : 10) === input ? input : ''
    },
    toCell: (input) =>
      separator ? isoOf(`${input}Z`).replace('T', separator) + fraction.replace(/\d/g, '0') + zone : input,
  }
}

/** To the second. Empty for an invalid time. */
export function isoOf(time: number | string): string {
  return new Date(time).toJSON()?.slice(0, 19) ?? ''
}

function suggestsTime(column: string): boolean {
  return TIME_WORD.test(column.replace(/_|(?<=[a-z])(?=[A-Z])/g, ' '))
}
