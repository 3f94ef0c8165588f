/**
 * The CSV that the console and the shell export. CSV has no types, so the console quotes every string that could be
 * mistaken for NULL, a number or a BLOB. Spreadsheets ignore those quotes.
 */

export interface CsvRow {
  /** The 1-based line on which the row begins. */
  readonly line: number
  readonly fields: readonly string[]
  readonly quoted: readonly boolean[]
}

export type ImportedValue = string | null | { readonly number: string } | { readonly hex: string }

/** Text that a spreadsheet would run. It may follow apostrophes, because escaping must be reversible. */
const FORMULA = /^'*[\s\p{Cf}]*[=+\-@＝＋－＠\t\r]/u
const NUMBER = /^-?(?:(?:0|[1-9]\d*)(?:\.\d+)?(?:e[-+]\d+)?|Infinity)$/

/** Formats a string. An apostrophe before a formula makes spreadsheets treat it as text. */
export function consoleField(text: string, isHeading = false): string {
  const escaped = FORMULA.test(text) ? `'${text}` : text
  return isHeading || needsQuotes(escaped) ? `"${escaped.replaceAll('"', '""')}"` : escaped
}

function needsQuotes(text: string): boolean {
  return /[",\r\n]|^\s|\s$/.test(text) || typeof fromConsole(text, false) !== 'string'
}

export function unescapeFormula(text: string): string {
  return text.startsWith("'") && FORMULA.test(text) ? text.slice(1) : text
}

/**
 * Recognizes the console's export by its BOM, and by quotes around every heading but around no value that can do
 * without. Other programs quote headings and strings alike.
 */
export async function isConsoleExport(sample: string, rows: AsyncIterable<CsvRow>): Promise<boolean> {
  if (!/^\ufeff"[^"]*(?:",?"[^"]*)*"\r\n/.test(sample)) return false
  for await (const { line, fields, quoted } of rows) {
    if (line > 1 && fields.some((text, i) => quoted[i] && !needsQuotes(text))) return false
    if (line > SAMPLE_LINES) break
  }
  return true
}

const SAMPLE_LINES = 1_000

export function fromConsole(text: string, isQuoted: boolean): ImportedValue {
  if (isQuoted) return unescapeFormula(text)
  if (text === '') return null
  if (NUMBER.test(text)) return { number: text }
  return /^0x[\da-f]*$/.test(text) && text.length % 2 === 0 ? { hex: text.slice(2) } : unescapeFormula(text)
}

/** Decodes a BLOB of the shell's `.mode csv`: base64, or an array of bytes with `.blobarray`. */
export function blobFromShell(text: string): ImportedValue {
  let bytes: number[] | undefined
  if (/^\[[\d,]*\]$/.test(text)) bytes = (text.match(/\d+/g) ?? []).map(Number)
  else if (text.length % 4 === 0 && /^[a-z\d+/]*={0,2}$/i.test(text))
    bytes = Array.from(atob(text), (byte) => byte.charCodeAt(0))
  if (bytes === undefined || bytes.some((byte) => byte > 255)) return text
  return { hex: bytes.map((byte) => byte.toString(16).padStart(2, '0')).join('') }
}
