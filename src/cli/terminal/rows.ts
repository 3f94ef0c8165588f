/** Formats rows in the shell's output modes, and JSON documents as trees. */
import { NumberText } from '../../base/index.ts'
import { displayWidth, visible } from './display.ts'

export interface ResultRows {
  readonly columns: readonly string[]
  readonly rows: readonly (readonly unknown[])[]
}

export const OUTPUT_MODES = ['column', 'csv', 'json', 'line'] as const
export type Mode = (typeof OUTPUT_MODES)[number]

export interface RenderOptions {
  /** Whether the output is a terminal, in which case control characters are made visible. */
  readonly terminal: boolean
  /** Colours the name of a column. */
  readonly heading: (text: string) => string
  /** For a result rendered in parts, whether this part is the first and whether it is the last. @default both true */
  readonly isFirst?: boolean
  readonly isLast?: boolean
}

const RENDERERS: Readonly<Record<Mode, (rows: ResultRows, options: RenderOptions) => Iterable<string>>> = {
  column: renderColumns,
  csv: renderCsv,
  json: renderJson,
  line: renderLines,
}

/** Formats rows in an output mode. Each chunk yielded consists of whole lines. */
export function renderRows(rows: ResultRows, mode: Mode, options: RenderOptions): Iterable<string> {
  return RENDERERS[mode](rows, options)
}

/** A value for display: NULL as a word, and arrays (BLOBs as bytes) as JSON. */
function cellText(value: unknown, terminal: boolean): string {
  if (typeof value === 'string') return terminal ? visible(value) : value
  if (value === null || value === undefined) return 'NULL'
  return jsonText(value)
}

/** Serializes a value as JSON. A {@link NumberText} keeps its original digits. */
function jsonText(value: unknown): string {
  if (value instanceof NumberText) return value.text
  if (Array.isArray(value)) return `[${value.map(jsonText).join(',')}]`
  return JSON.stringify(value ?? null)
}

/** Renders a table with `+`, `-` and `|` borders, like rqlite's shell. A cell may span several lines, as in `.schema`. */
function* renderColumns(
  { columns, rows }: ResultRows,
  { terminal, heading }: RenderOptions,
): Generator<string> {
  if (columns.length === 0) return
  const linesOf = (value: unknown): string[] => cellText(value, terminal).split('\n')
  const cells = [columns, ...rows].map((row) => columns.map((_, i) => linesOf(row[i])))
  const widths = columns.map(() => 0)
  for (const row of cells)
    row.forEach((lines, i) => {
      for (const line of lines) widths[i] = Math.max(widths[i] as number, displayWidth(line))
    })
  const border = `+${widths.map((width) => '-'.repeat(width + 2)).join('+')}+\n`
  yield border
  for (const [position, row] of cells.entries()) {
    const height = Math.max(...row.map((lines) => lines.length))
    let text = ''
    for (let line = 0; line < height; line++) {
      text += '|'
      for (const [i, lines] of row.entries()) {
        const cell = lines[line] ?? ''
        const padded = ` ${cell}${' '.repeat((widths[i] as number) - displayWidth(cell))} `
        text += `${position === 0 ? heading(padded) : padded}|`
      }
      text += '\n'
    }
    yield text + border
  }
}

/**
 * Renders CSV (RFC 4180) with a header. NULL is written as `NULL`, as in rqlite's shell. The strings "" and "NULL" are
 * quoted, so that they are not mistaken for it.
 */
function* renderCsv({ columns, rows }: ResultRows, { isFirst = true }: RenderOptions): Generator<string> {
  if (columns.length === 0) return
  if (isFirst) yield `${columns.map(csvField).join(',')}\n`
  for (const row of rows) yield `${columns.map((_, i) => csvField(row[i])).join(',')}\n`
}

function csvField(value: unknown): string {
  if (value === null || value === undefined) return 'NULL'
  const text = typeof value === 'string' ? value : jsonText(value)
  return text === '' || text === 'NULL' || /[",\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
}

/** An array with one object per line. Columns with the same name are numbered. */
function* renderJson(
  { columns, rows }: ResultRows,
  { isFirst = true, isLast = true }: RenderOptions,
): Generator<string> {
  const keys = distinct(columns).map((name) => JSON.stringify(name))
  if (rows.length === 0) yield '[]\n'
  for (const [at, row] of rows.entries()) {
    const members = keys.map((key, i) => `${key}:${jsonText(row[i])}`)
    const [begin, end] = [isFirst && at === 0, isLast && at === rows.length - 1]
    yield `${begin ? '[' : ''}{${members.join(',')}}${end ? ']' : ','}\n`
  }
}

/** Adds a numeric suffix to duplicate names, as SQLite does in subqueries. */
export function distinct(names: readonly string[]): string[] {
  const taken = new Set<string>()
  return names.map((name) => {
    let free = name
    for (let number = 1; taken.has(free); number++) free = `${name}:${number}`
    taken.add(free)
    return free
  })
}

/** Renders each column as a `name = value` line, with an empty line between rows. */
function* renderLines(
  { columns, rows }: ResultRows,
  { terminal, heading, isFirst = true }: RenderOptions,
): Generator<string> {
  const names = columns.map((name) => cellText(name, terminal))
  const width = Math.max(0, ...names.map(displayWidth))
  for (const [at, row] of rows.entries()) {
    const lines = names.map((name, i) => {
      const indent = ' '.repeat(width - displayWidth(name))
      return `${indent}${heading(name)} = ${cellText(row[i], terminal)}\n`
    })
    yield `${isFirst && at === 0 ? '' : '\n'}${lines.join('')}`
  }
}

const INDENT = '  '

/** Sorted `key: value` lines, with nested keys indented. Fields with the value null are left out. */
export function renderTree(document: Readonly<Record<string, unknown>>, indent = ''): string {
  let text = ''
  for (const key of Object.keys(document).sort()) {
    const value = document[key]
    if (value === null || value === undefined) continue
    text += `${indent}${visible(key)}:${renderValue(value, indent)}`
  }
  return text
}

/** Renders the value part of a `key: value` entry, either inline or on the following lines. */
function renderValue(value: unknown, indent: string): string {
  if (Array.isArray(value)) {
    if (!value.some(isContainer)) return ` [${value.map(scalarText).join(' ')}]\n`
    const items = value.map((item) =>
      isContainer(item)
        ? `${indent}${INDENT}-\n${renderTree(item, indent + INDENT + INDENT)}`
        : `${indent}${INDENT}- ${scalarText(item)}\n`,
    )
    return `\n${items.join('')}`
  }
  if (isContainer(value)) return `\n${renderTree(value, indent + INDENT)}`
  return ` ${scalarText(value)}\n`
}

function isContainer(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !(value instanceof NumberText)
}

function scalarText(value: unknown): string {
  if (value instanceof NumberText) return value.text
  return typeof value === 'string' ? visible(value) : String(value)
}
