/** Finds the header among the first rows of a CSV file, and maps the file's columns to the table's. */

import { chosen, compact, indexIn } from '../columns.ts'
import type { CsvRow } from '../exports.ts'
import { asFlag, Findings, invalidCsv, shown } from '../findings.ts'
import type { HeaderOptions, ImportLayout } from '../types.ts'
import { ColumnReader, type ImportColumn } from '../values.ts'
import { filled, withoutTrailingEmpty } from './rows.ts'

/** A CSV row with its position. `before` is the number of preceding rows, counted the same way as for `--skip`. */
export type NumberedRow = CsvRow & { readonly before: number }

export function layoutOf(
  first: readonly NumberedRow[],
  options: HeaderOptions,
  findings: Findings,
): ImportLayout {
  const { columns, skip, into, option = asFlag } = options
  const [top, second] = first
  if (top === undefined) throw invalidCsv('the file has no rows')
  if (columns === undefined) {
    if (skip === undefined && second !== undefined && mayBeTitle(top, second)) {
      const [few, many] = [filled(top), filled(second)]
      const what = `line ${top.line} has ${few === 1 ? 'one value' : `${few} values`}, and line ${second.line} has ${many}`
      throw invalidCsv(
        `${what}: if it is a title, skip it with ${option('skip', 1)}; if it has the names of columns, ${option('skip', 0)}`,
      )
    }
    const names = into ?? columnsOf(top)
    return {
      header: top,
      targets: chosen(
        names,
        names.map((name) => ({ name, type: 'TEXT', isRequired: false })),
      ),
    }
  }
  const given = into && chosen(into, columns)
  if (skip === 0) return { header: undefined, targets: given ?? columns }
  const exact = first.find((row) => filled(row) > 0 && !byName(row, columns).includes(undefined))
  // The shell's exports often have no header, and their values need not fit their columns.
  const header =
    exact ??
    (options.from === 'shell'
      ? undefined
      : guessedHeader(first, columns, given ?? columns, options, findings))
  if (header === undefined) return { header, targets: given ?? columns }
  for (const row of first.slice(0, first.indexOf(header))) {
    if (filled(row) > 1 || !mayBeTitle(row, header))
      throw invalidCsv(
        `line ${header.line} has the names of the columns, but line ${row.line} has values: skip the rows above the names with ${option('skip', header.before)}, or import every row with ${option('skip', 0)}`,
      )
    findings.add('note', row.line, 'a title, which is not imported', row.fields.join(''))
  }
  const targets = given ?? guessedTargets(header, columns)
  if (exact || byName(header, columns).some((column, i) => column && column === given?.[i])) {
    findings.add(
      'note',
      header.line,
      `the names of the columns, and is not imported (${option('skip', 0)} imports it)`,
    )
  } else {
    const pairs = targets.map(
      (column, i) => `${shown(header.fields[i] ?? '')} → ${column?.name ?? '(left out)'}`,
    )
    const what = `headings that differ from the table's columns: ${pairs.join(', ')}`
    findings.add(
      'doubt',
      header.line,
      `${what} (${option('columns')} changes this; ${option('skip', 0)} imports the line as a row)`,
    )
  }
  return { header, targets }
}

/** Finds a row of words that names some of the columns, or that fits none of the columns that hold no text. */
function guessedHeader(
  first: readonly NumberedRow[],
  columns: readonly ImportColumn[],
  targets: ImportLayout['targets'],
  { skip, option = asFlag }: HeaderOptions,
  findings: Findings,
): NumberedRow | undefined {
  const row = first.find((one) => filled(one) > 1) ?? (first[0] as NumberedRow)
  const isWords = row.fields.every((text) => /^\s*$|^\D*\p{L}/u.test(text) && !/^#?n\/?a$/i.test(text))
  const hasName = byName(row, columns).some(Boolean)
  const misfits = new Findings()
  const isText = targets.every((column, i) => {
    const text = row.fields[i] ?? ''
    return (
      !column ||
      !text ||
      new ColumnReader(column, { from: 'other' }).read(text, true, row.line, misfits) === text
    )
  })
  if (skip === undefined && isWords && (hasName || (isText && misfits.messages('doubt').length > 0)))
    return row
  const outcome = `it is imported as a row, unless you use ${option('skip', row.before + 1)}`
  if (hasName && (isWords || skip === undefined))
    findings.add('doubt', row.line, `the name of a column: ${outcome}`)
  else if (isWords && skip === undefined) findings.add('note', row.line, `no name of a column: ${outcome}`)
  return undefined
}

/** The column that each field names, unless an earlier field does. */
function byName({ fields }: CsvRow, columns: readonly ImportColumn[]): (ImportColumn | undefined)[] {
  const names = columns.map(({ name }) => name)
  const places = withoutTrailingEmpty(fields).map((field) => indexIn(names, field))
  return places.map((at, i) => (places.indexOf(at) === i ? columns[at] : undefined))
}

/** Maps headings by name, then by a part of the name, and then in order, if as many columns as headings remain. */
function guessedTargets(header: CsvRow, columns: readonly ImportColumn[]): ImportLayout['targets'] {
  const targets = byName(header, columns)
  const free = (): ImportColumn[] => columns.filter((column) => !targets.includes(column))
  for (const i of targets.keys()) {
    const words = (header.fields[i] ?? '').split(/[\s_]/).map(compact)
    targets[i] ??= free().find(({ name }) => words.includes(compact(name)))
  }
  if (targets.length === columns.length || !targets.some(Boolean))
    for (const i of targets.keys()) targets[i] ??= free()[0]
  return targets
}

/**
 * Whether the row `top` looks like a title rather than a header. A title fills the first cell and leaves most others
 * empty. A header's empty cell, if it has one, is usually the first.
 */
function mayBeTitle(top: CsvRow, next: CsvRow): boolean {
  return top.fields[0] !== '' && filled(top) * 2 <= filled(next)
}

/** Names a new table's columns. Empty and duplicate names get their position as a suffix. */
function columnsOf({ fields }: CsvRow): string[] {
  const names = withoutTrailingEmpty(fields).map((name) => name.trim())
  const counts = new Map<string, number>()
  for (const name of names) counts.set(name.toLowerCase(), (counts.get(name.toLowerCase()) ?? 0) + 1)
  return names.map((name, i) =>
    name === '' || (counts.get(name.toLowerCase()) ?? 0) > 1 ? `${name || 'column'}_${i + 1}` : name,
  )
}
