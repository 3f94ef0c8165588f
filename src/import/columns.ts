/** Finds a table's columns by the names in a file or in an option. */
import { invalidCsv, shown } from './findings.ts'
import type { ImportLayout } from './types.ts'
import type { ImportColumn } from './values.ts'

/** Finds a column by its name or, failing that, by a heading such as "Unit price" for `unit_price`. */
export function indexIn(columns: readonly string[], name: string): number {
  const exact = columns.findIndex((column) => column.toLowerCase() === name.trim().toLowerCase())
  if (exact !== -1 || compact(name) === '') return exact
  return columns.map(compact).indexOf(compact(name))
}

export function compact(name: string): string {
  return name.normalize().toLowerCase().replaceAll(/[\s_]/g, '')
}

export function chosen(into: readonly string[], columns: readonly ImportColumn[]): ImportLayout['targets'] {
  const names = columns.map(({ name }) => name)
  const targets = into.map((name) => (name === '' ? undefined : columns[indexIn(names, name)]))
  for (const [i, name] of into.entries()) {
    if (name === '') continue
    if (targets[i] === undefined) throw invalidCsv(`the table has no column ${shown(name)}`)
    if (targets.indexOf(targets[i]) !== i) throw invalidCsv(`the column ${shown(name)} is named twice`)
  }
  if (!targets.some(Boolean)) throw invalidCsv('every column is left out')
  return targets
}
