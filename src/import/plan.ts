/**
 * Reads a whole CSV or JSON file before anything is written, and returns a plan: the column mapping, the first rows as
 * they would be stored, and the doubts that the user has to accept. Files are streamed, and read again for the
 * statements, so their size does not matter.
 */
import { planCsvImport } from './csv/plan.ts'
import type { CsvParse } from './csv/rows.ts'
import { checkNotWorkbook, type FileBytes, textsOf } from './encoding.ts'
import { asFlag, Findings } from './findings.ts'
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
  const plan =
    options.separator === undefined && isJson(sample)
      ? await planJsonImport(() => jsonRecords(texts()), options)
      : await planCsvImport({ texts, sample }, parse, options, ofFile)
  const [notes, doubts] = [ofFile.messages('note'), ofFile.messages('doubt')]
  return { ...plan, notes: [...notes, ...plan.notes], doubts: [...doubts, ...plan.doubts] }
}
