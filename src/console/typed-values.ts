/** Turns typed text into a column's value, for both the grid and the row dialog. */
import type { Cell } from '../server/console/index.ts'
import { indentedJson } from './previews.tsx'
import type { Column } from './table-sql.ts'
import { fromHex, isCut, isNumeric, textOfCell, toBase64 } from './values.tsx'

export type StorageClass = 'text' | 'number' | 'bytes' | 'null'

const NUMBER = /^[+-]?(?:(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?|Infinity)$/
const NUMBER_TYPE = /int(?:eger|\d|\b)|real|floa|doub|num|dec|bool/
const TEXT_TYPE = /char|clob|text/

/** Returns `stored` itself if the text is unchanged. Throws if the text does not fit the column. */
export function cellOfText(text: string, column: Column, stored: Cell): Cell {
  if (isCut(stored)) throw new Error(`Open the row to edit all of ${column.name}.`)
  if (withLineEndsOf(stored, text) === textOfCell(stored)) return stored
  const kind = classOfText(text, column, stored)
  if (kind === 'text' && (column.type.includes('json') || indentedJson(stored))) checkJson(text, column)
  return cellOfClass(kind, text, column, stored)
}

export function classOf(cell: Cell): StorageClass {
  if (cell === null) return 'null'
  if (isNumeric(cell)) return 'number'
  return typeof cell === 'string' ? 'text' : 'bytes'
}

/** SQLite allows any value in any column, so the stored value counts for more than the declared type. */
export function classOfText(text: string, { type }: Column, stored: Cell): StorageClass {
  const before = classOf(stored)
  if (before === 'bytes' || (before === 'null' && type === 'blob')) return 'bytes'
  if (TEXT_TYPE.test(type)) return 'text'
  if (before === 'text') return text === '' && /json|date|time/.test(type) ? 'null' : 'text'
  if (text === '') return 'null'
  // In a column without a type, `007` stays text.
  return NUMBER_TYPE.test(type) || (NUMBER.test(text) && !/^(?:\+|0\d)/.test(text)) ? 'number' : 'text'
}

export function cellOfClass(kind: StorageClass, text: string, { name }: Column, stored: Cell): Cell {
  if (kind === 'null') return null
  if (kind === 'text') return withLineEndsOf(stored, text)
  if (kind === 'number') return numberOf(text.trim(), name)
  const bytes = fromHex(text)
  if (bytes === undefined) throw new Error(`${name} must be pairs of hexadecimal digits.`)
  return { bytes: toBase64(bytes) }
}

function checkJson(text: string, { name }: Column): void {
  try {
    JSON.parse(text)
  } catch (error) {
    throw new Error(`${name} is not valid JSON: ${(error as SyntaxError).message}`)
  }
}

function numberOf(text: string, name: string): Cell {
  if (!NUMBER.test(text)) throw new Error(`${name} is not a number.`)
  if (!/^[+-]?\d+$/.test(text)) return { real: text }
  const integer = BigInt(text)
  if (BigInt.asIntN(64, integer) !== integer)
    throw new Error(`${name} exceeds 64 bits. Add .0 to store it rounded.`)
  return Number.isSafeInteger(Number(integer)) ? Number(integer) : { integer: String(integer) }
}

/**
 * Browsers turn every line end of a field into LF. Lines before and after the edit get their own ends back, as do all
 * lines if their number is the same. New lines get a neighbour's.
 */
export function withLineEndsOf(stored: Cell, text: string): string {
  if (typeof stored !== 'string' || !stored.includes('\r')) return text
  const lineEnd = /\r\n?|\n/g
  const ends = stored.match(lineEnd) ?? []
  const before = stored.split(lineEnd)
  const after = text.split(lineEnd)
  const added = after.length - before.length
  const firstEdited = after.findIndex((line, i) => line !== before[i])
  let next = 0
  return text.replace(lineEnd, () => {
    const i = next++
    return ends[firstEdited < 0 || i < firstEdited ? i : i - added] ?? ends[0] ?? '\n'
  })
}
