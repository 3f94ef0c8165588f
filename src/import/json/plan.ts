/** Plans the import of JSON records, in the same form as that of a CSV file. Every key of any record is a column. */

import { foldCase } from '../../sql/portable/index.ts'
import { chosen, indexIn } from '../columns.ts'
import type { ImportedValue } from '../exports.ts'
import { asFlag, Findings, invalidCsv, shown } from '../findings.ts'
import { fitsSqlite } from '../numbers.ts'
import type { ImportOptions, ImportPlan } from '../types.ts'
import { ColumnReader, type ImportColumn } from '../values.ts'
import type { JsonRecord } from './records.ts'

const PREVIEW_ROWS = 5
/** SQLite's limit. */
const COLUMNS_MAX = 2_000

/** A `wide` integer is one that a REAL would round. */
type Kind = 'integer' | 'wide' | 'real' | 'text'

export async function planJsonImport(
  records: () => AsyncIterable<JsonRecord>,
  options: ImportOptions,
): Promise<ImportPlan> {
  const { columns, into, option = asFlag } = options
  const { skip, nullText, decimal, from, separator } = options
  const forCsv = { skip, null: nullText, decimal, from, colsep: separator }
  for (const flag of ['skip', 'null', 'decimal', 'from', 'colsep'] as const)
    if (forCsv[flag] !== undefined) throw invalidCsv(`the file is JSON, and ${option(flag)} is only for CSV`)
  const kinds = await kindsOf(records())
  const keys = [...kinds.keys()]
  const known =
    columns ??
    keys.map((key, at) => ({ name: into?.[at] ?? key, type: typeOf(kinds.get(key)), isRequired: false }))
  const names = known.map(({ name }) => name)
  const targets = into ? chosen(into, known) : columns ? keys.map((key) => known[indexIn(names, key)]) : known
  checkTargets(keys, targets)
  const readers = new Map(keys.map((key, at) => [key, { at, read: readerOf(targets[at], options) }]))
  async function* rows(findings?: Findings) {
    for await (const { line, members } of records()) {
      const values: ImportedValue[] = keys.map(() => null)
      for (const [key, json] of members) {
        const reader = readers.get(key)
        if (reader === undefined) throw invalidCsv('the file has changed while it was read')
        values[reader.at] = reader.read(json, line, findings)
        if (targets[reader.at] === undefined && into === undefined)
          findings?.add(
            'doubt',
            line,
            `the key ${shown(key)}, for which the table has no column: it is left out`,
          )
      }
      if (members.length < keys.length)
        findings?.add('note', line, 'only some of the keys: the other columns are NULL')
      yield { line, values }
    }
  }
  const findings = new Findings()
  const preview: ImportPlan['preview'][number][] = []
  let count = 0
  for await (const row of rows(findings)) if (count++ < PREVIEW_ROWS) preview.push(row)
  if (count === 1 && preview[0]?.values.some((value) => typeof value === 'string' && value.startsWith('[{')))
    findings.add(
      'doubt',
      1,
      'the only record, with a list of objects in it: if those are the rows, save that list alone',
    )
  const header = { line: 0, fields: keys, quoted: keys.map(() => true) }
  const messages = { notes: findings.messages('note'), doubts: findings.messages('doubt') }
  return { header, targets, isNew: columns === undefined, separator: ',', count, preview, rows, ...messages }
}

async function kindsOf(records: AsyncIterable<JsonRecord>): Promise<Map<string, Set<Kind>>> {
  const kinds = new Map<string, Set<Kind>>()
  for await (const { line, members } of records) {
    if (new Set(members.map(([key]) => key)).size < members.length)
      throw invalidCsv(`line ${line} has a key twice`)
    for (const [key, json] of members) {
      const found = kinds.get(key) ?? new Set()
      kinds.set(key, json === 'null' ? found : found.add(kindOf(json)))
    }
    if (kinds.size > COLUMNS_MAX)
      throw invalidCsv(`by line ${line}, the records have more keys than a table has columns`)
  }
  if (kinds.size === 0) throw invalidCsv('the file has no rows')
  return kinds
}

function kindOf(json: string): Kind {
  if (json === 'true' || json === 'false') return 'integer'
  if (!isNumber(json) || !fitsSqlite(json)) return 'text'
  if (/[.e]/i.test(json) || !fitsSqlite(json, { asInteger: true })) return 'real'
  return Number.isSafeInteger(Number(json)) ? 'integer' : 'wide'
}

/** Mixed values get a column without a type, in which SQLite converts none. */
function typeOf(kinds: ReadonlySet<Kind> = new Set()): string {
  const only = (...allowed: Kind[]): boolean =>
    kinds.size > 0 && [...kinds].every((kind) => allowed.includes(kind))
  return only('text') ? 'TEXT' : only('integer', 'wide') ? 'INTEGER' : only('integer', 'real') ? 'REAL' : ''
}

function isNumber(json: string): boolean {
  return /^[-\d]/.test(json)
}

function checkTargets(keys: readonly string[], targets: readonly (ImportColumn | undefined)[]): void {
  const keyOf = new Map<string, string>()
  for (const [at, target] of targets.entries()) {
    if (target === undefined) continue
    const [key = '', other] = [keys[at], keyOf.get(foldCase(target.name))]
    if (other !== undefined)
      throw invalidCsv(`the keys ${shown(other)} and ${shown(key)} mean the same column`)
    keyOf.set(foldCase(target.name), key)
  }
  if (keyOf.size === 0)
    throw invalidCsv(`no key is a column of the table; the first is ${shown(keys[0] ?? '')}`)
}

function readerOf(column: ImportColumn | undefined, options: ImportOptions) {
  if (column === undefined) return (): ImportedValue => null
  const infersType = options.columns === undefined && !options.actsAsRqlite
  const reader = new ColumnReader(column, { ...options, from: 'other', decimal: '.', infersType })
  const isText = !/INT/i.test(column.type) && /CHAR|CLOB|TEXT/i.test(column.type)
  const isReal = !/INT/i.test(column.type) && /REAL|FLOA|DOUB/i.test(column.type)
  return (json: string, line: number, findings?: Findings): ImportedValue => {
    if (json === 'null') return null
    const text: string = json.startsWith('"') ? JSON.parse(json) : json
    if (text.includes('\0') || !text.isWellFormed())
      throw invalidCsv(`line ${line} has a NUL character, or half of a surrogate pair`)
    if (isText) {
      if (/^[-\dtf]/.test(json))
        findings?.add(
          'note',
          line,
          `a number or boolean in the text column ${column.name}: it is stored as written`,
          json,
        )
      return reader.read(text, true, line, findings)
    }
    const kind = kindOf(json)
    if (isReal && /^-?\d+$/.test(text) && kindOf(text) === 'wide')
      findings?.add('doubt', line, `an integer that the column ${column.name} rounds`, json)
    if (kind !== 'text') return { number: json === 'true' ? '1' : json === 'false' ? '0' : json }
    if (isNumber(json)) {
      const [severity, outcome] =
        column.type === '' ? (['note', 'stored as text'] as const) : (['doubt', 'rounded'] as const)
      findings?.add(
        severity,
        line,
        `a number with too many digits for the column ${column.name}: it is ${outcome}`,
        json,
      )
    }
    // As in CSV, a string in a typed column is converted if it fits, and is doubtful otherwise.
    if (isNumber(json)) return text
    const value = reader.read(text, true, line, findings)
    if (value === null)
      findings?.add('doubt', line, `a string that becomes NULL in the column ${column.name}`, json)
    else if (typeof value === 'object' && /^\s*(?:\+|-?0\d|-?\d[\d.]*[^\d.e])/i.test(text.trimEnd()))
      findings?.add(
        'doubt',
        line,
        `a string with a leading zero, a plus sign or a separator, which becomes a number in the column ${column.name}`,
        json,
      )
    return value
  }
}
