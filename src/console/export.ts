/** Exports results as files. */

import { consoleField } from '../import/index.ts'
import type { Cell, ExportLine, Result } from '../server/console/index.ts'
import { hex, isNumeric, textOfCell, toBytes } from './values.tsx'

type Rows = Pick<Extract<Result, { kind: 'rows' }>, 'columns' | 'rows'>
export type RowParts = AsyncIterable<Rows['rows']>
export type Format = 'CSV' | 'JSON'

/**
 * Formats rows as CSV, with a byte-order mark to identify the encoding. Escapes strings that a spreadsheet would run as
 * formulas.
 */
export function toCsv({ columns, rows }: Rows): string {
  return `\ufeff${columns.map((name) => consoleField(name, true)).join(',')}\r\n${csvLines(rows)}`
}

function csvLines(rows: Rows['rows']): string {
  return rows.map((row) => `${row.map(csvCell).join(',')}\r\n`).join('')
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
export function toJson(result: Rows): string {
  return `[\n${jsonObjects(result)}\n]\n`
}

function jsonObjects({ columns, rows }: Rows): string {
  const names: string[] = []
  for (const column of columns) {
    let name = column
    for (let n = 2; names.includes(name); n++) name = `${column}_${n}`
    names.push(name)
  }
  const key = names.map((name) => JSON.stringify(name))
  const objects = rows.map((row) => `  {${row.map((cell, i) => `${key[i]}: ${jsonCell(cell)}`).join(', ')}}`)
  return objects.join(',\n')
}

function jsonCell(cell: Cell): string {
  if (typeof cell !== 'object' || cell === null) return JSON.stringify(cell)
  if ('integer' in cell) return cell.integer
  if ('real' in cell && Number.isFinite(Number(cell.real))) return cell.real
  if ('bytes' in cell) return JSON.stringify({ base64: cell.bytes })
  return JSON.stringify(textOfCell(cell))
}

/** Reads the response of the `export` call. Throws unless the node confirms that it has sent all rows. */
export async function* rowPartsOf({ body }: Response): RowParts {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  try {
    for (let next = await reader?.read(); next?.done === false; next = await reader?.read()) {
      // Split only the new text, because a large value arrives in thousands of chunks.
      const lines = next.value.split('\n')
      lines[0] = rest + lines[0]
      rest = lines.pop() ?? ''
      for (const text of lines) {
        const line: ExportLine = JSON.parse(text)
        if ('error' in line) throw new Error(line.error)
        if ('isComplete' in line) return
        yield line.rows
      }
    }
    throw new Error('the connection was lost. Try again.')
  } finally {
    reader?.cancel().catch(() => {})
  }
}

/** Builds a file from one Blob per part, which the browser can move to disk. */
export async function fileOf(
  format: Format,
  columns: Rows['columns'],
  rowParts: RowParts,
  progress: (rows: number) => void,
): Promise<{ readonly file: Blob; readonly total: number }> {
  const isCsv = format === 'CSV'
  const parts: BlobPart[] = [isCsv ? toCsv({ columns, rows: [] }) : '[\n']
  let total = 0
  for await (const rows of rowParts) {
    if (rows.length === 0) continue
    parts.push(new Blob(isCsv ? [csvLines(rows)] : [total > 0 ? ',\n' : '', jsonObjects({ columns, rows })]))
    total += rows.length
    progress(total)
  }
  const file = new Blob([...parts, isCsv ? '' : '\n]\n'], { type: isCsv ? 'text/csv' : 'application/json' })
  // A browser that is out of space reports it only when the Blob is read.
  await file.slice(-1).arrayBuffer()
  return { file, total }
}

export function save(name: string, content: string | Blob, type = 'text/plain'): void {
  const blob = content instanceof Blob ? content : new Blob([content], { type })
  const link = document.createElement('a')
  link.href = URL.createObjectURL(blob)
  link.download = name
  link.click()
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000)
}
