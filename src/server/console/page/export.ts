/** Exports results as files. */
import { consoleField } from '../../../sql/portable/index.ts'
import type { Cell, Result } from '../contract.ts'
import { hex, isNumeric, textOfCell, toBytes } from './values.tsx'

type Rows = Pick<Extract<Result, { kind: 'rows' }>, 'columns' | 'rows'>

/**
 * Formats rows as CSV, with a byte-order mark to identify the encoding. Escapes strings that a spreadsheet would run as
 * formulas.
 */
export function toCsv({ columns, rows }: Rows): string {
  const lines = [columns.map((name) => consoleField(name, true)), ...rows.map((row) => row.map(csvCell))]
  return `\ufeff${lines.map((cells) => cells.join(',')).join('\r\n')}\r\n`
}

function csvCell(cell: Cell): string {
  if (cell === null || isNumeric(cell)) return textOfCell(cell)
  if (typeof cell === 'object' && 'bytes' in cell) return `0x${hex(toBytes(cell.bytes))}`
  return consoleField(textOfCell(cell))
}

/**
 * Formats rows as a JSON array of objects. Duplicate column names are numbered, so that no column is lost. BLOBs become
 * `{base64}`, as in the CLI.
 */
export function toJson({ columns, rows }: Rows): string {
  const names: string[] = []
  for (const column of columns) {
    let name = column
    for (let n = 2; names.includes(name); n++) name = `${column}_${n}`
    names.push(name)
  }
  const key = names.map((name) => JSON.stringify(name))
  const objects = rows.map((row) => `  {${row.map((cell, i) => `${key[i]}: ${jsonCell(cell)}`).join(', ')}}`)
  return `[\n${objects.join(',\n')}\n]\n`
}

function jsonCell(cell: Cell): string {
  if (typeof cell !== 'object' || cell === null) return JSON.stringify(cell)
  if ('integer' in cell) return cell.integer
  if ('bytes' in cell) return JSON.stringify({ base64: cell.bytes })
  return JSON.stringify(textOfCell(cell))
}

export function save(name: string, content: string | Blob, type = 'text/plain'): void {
  const blob = content instanceof Blob ? content : new Blob([content], { type })
  const link = document.createElement('a')
  link.href = URL.createObjectURL(blob)
  link.download = name
  link.click()
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000)
}
