/**
 * Reads a whole CSV or JSON file before anything is written, and returns a plan: the column mapping, the first rows as
 * they would be stored, and the doubts that the user has to accept. Files are streamed, and read again for the
 * statements, so their size does not matter.
 */
import { planCsvImport } from './csv/plan.ts'
import type { CsvParse } from './csv/rows.ts'
import { checkNotWorkbook, type FileBytes, textsOf } from './encoding.ts'
import { asFlag, Findings, invalidCsv } from './findings.ts'
import { planJsonImport } from './json/plan.ts'
import { isJson, jsonRecords } from './json/records.ts'
import type { ImportOptions, ImportPlan } from './types.ts'

const SAMPLE_CHARS = 64 * 1024

/** Rejects with `CSV_INVALID` if the file cannot be imported even with consent. */
export async function planImport(
  bytes: FileBytes,
  parse: CsvParse,
  options: ImportOptions,
): Promise<ImportPlan> {
  const ofFile = new Findings()
  const { option = asFlag } = options
  await checkNotWorkbook(bytes)
  const texts = (): AsyncGenerator<string> => textsOf(bytes, options.encoding, option)
  let sample = ''
  for await (const text of texts()) {
    sample += text.slice(0, SAMPLE_CHARS)
    if (sample.length >= SAMPLE_CHARS) break
  }
  const plan = readsAsJson(sample, options)
    ? await planJsonImport(() => jsonRecords(texts()), options)
    : await planCsvImport({ texts, sample }, parse, options, ofFile)
  const [notes, doubts] = [ofFile.messages('note'), ofFile.messages('doubt')]
  return { ...plan, notes: [...notes, ...plan.notes], doubts: [...doubts, ...plan.doubts] }
}

/** The content decides only where the name does not. */
function readsAsJson(sample: string, { fileName = '', separator, option = asFlag }: ImportOptions): boolean {
  if (/\.(?:json[lc5]?|ndjson)$/i.test(fileName)) return true
  if (separator !== undefined || !isJson(sample)) return false
  if (!/\.[ct]sv$/i.test(fileName)) return true
  throw invalidCsv(
    `line 1 begins like JSON, but the file is named as CSV: rename it to .json, or name its separator with ${option('colsep')}`,
  )
}
