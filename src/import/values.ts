/**
 * Converts CSV cells by their column's declared type. SQLite stores anything in any column, so a cell that does not fit
 * would go unnoticed until a query misses its row. Such a cell stays as it is written, and raises a doubt.
 */
import { datePattern, LOCAL_DATE, reordered } from './dates.ts'
import { blobFromShell, fromConsole, type ImportedValue, unescapeFormula } from './exports.ts'
import { asFlag, type Findings, type NameOption } from './findings.ts'
import { AMBIGUOUS, ColumnNumbers, type DecimalMark, fitsSqlite, PLAIN_NUMBER } from './numbers.ts'

export interface ImportColumn {
  readonly name: string
  readonly type: string
  /** Whether the column is NOT NULL. */
  readonly isRequired: boolean
}

export interface ValueOptions {
  /** The unquoted cell that means NULL in every column. @default none */
  readonly nullText?: string | undefined
  /** @default inferred for each column */
  readonly decimal?: DecimalMark | undefined
  /** The format of dates that are not ISO 8601, such as `DD/MM/YYYY`. @default none */
  readonly dateFormat?: string | undefined
  /** The program that wrote the file. @default `console` if recognized */
  readonly from?: 'console' | 'shell' | 'other' | undefined
  /** How messages name options. @default as the shell's flags */
  readonly option?: NameOption | undefined
}

export interface ReaderOptions extends ValueOptions {
  /** Whether the column's type is ours to choose, so that TEXT does not say that it holds no dates. */
  readonly infersType?: boolean
  /** Whether the file's quotes tell strings from BLOBs, as in a recognized export of the console. */
  readonly hasExactQuotes?: boolean
}

const KINDS = [
  ['text', /CHAR|CLOB|TEXT|STRING/i],
  ['untyped', /^(?:ANY)?$/i],
  ['boolean', /BOOL/i],
  ['integer', /INT(?!ERVAL)(?<!POINT)|SERIAL/i],
  ['number', /REAL|FLOA|DOUB|NUM(?:ERIC|BER)|DEC|MONEY/i],
  ['date', /DATE|TIME/i],
  ['blob', /BLOB|BYTEA|BINARY/i],
] as const

export const NULL_WORD: RegExp = /^(?:NULL|null|\\N)$/
const TRUE = /^(?:1|t|true|y|yes|on)$/i
const FALSE = /^(?:0|f|false|n|no|off)$/i
const HEX = /^(?:[\\0]x([\da-f]*)|x'([\da-f]*)')$/i
const DAY = /^\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])(?:[T ]|$)/
const TIME = /^(?:[01]\d|2[0-4]):[0-5]\d(?::[0-5]\d(?:\.\d+)?)? ?(?:Z|[-+]\d\d:\d\d)?$/i

type Report = (severity: 'note' | 'doubt', what: string, outcome: string) => void

export class ColumnReader {
  readonly numbers: ColumnNumbers
  readonly #column: ImportColumn
  readonly #options: ReaderOptions
  /** By SQLite's rules of affinity, under which even a STRING column turns `007` into 7. */
  readonly #keepsText: boolean
  readonly #datePattern: RegExp | undefined
  readonly #kind: (typeof KINDS)[number][0] | undefined

  constructor(column: ImportColumn, options: ReaderOptions) {
    this.#column = column
    this.#options = options
    this.#kind = KINDS.find(([, pattern]) => pattern.test(column.type))?.[0]
    this.#keepsText = !/INT/i.test(column.type) && /CHAR|CLOB|TEXT|BLOB|^(?:ANY)?$/i.test(column.type)
    const { dateFormat } = options
    this.#datePattern = dateFormat === undefined ? undefined : datePattern(dateFormat, this.#option)
    this.numbers = new ColumnNumbers(options.decimal, this.#kind === 'integer')
  }

  read(text: string, isQuoted: boolean, line: number, findings?: Findings): ImportedValue {
    const { name, type, isRequired } = this.#column
    const { from, nullText = from === 'shell' ? 'NULL' : undefined } = this.#options
    const report: Report = (severity, what, outcome) =>
      findings?.add(
        severity,
        line,
        `${what} in the ${type && `${type.toUpperCase()} `}column ${name}: ${outcome}`,
        text,
      )
    if (!isQuoted && text === nullText && !(isRequired && text === '')) return null
    if (from === 'console' || from === 'shell') return this.#exported(text, isQuoted, report)
    const trimmed = text.trim()
    const isNumber =
      !this.#keepsText && (this.#isText || this.#kind === undefined) && PLAIN_NUMBER.test(trimmed)
    if (isNumber && String(Number(text)) !== text) report('doubt', 'digits', 'SQLite stores them as a number')
    const date = this.#isText || this.#kind === 'date' ? this.#localDate(trimmed, report) : undefined
    if (date !== undefined) return date === trimmed ? text : date
    if (this.#isText) return this.#text(text, isQuoted, report)
    if (isQuoted && this.#kind === undefined && trimmed !== '') return text // such as JSON's "null"
    if (trimmed !== '' && !NULL_WORD.test(trimmed)) return this.#typed(trimmed, report) ?? text
    if (!isRequired) return null
    report('doubt', 'no value', 'it stays text, because the column is NOT NULL')
    return text
  }

  get #option(): NameOption {
    return this.#options.option ?? asFlag
  }

  get #isText(): boolean {
    return this.#kind === 'text' || this.#kind === 'untyped'
  }

  /** Returns the date as ISO 8601, or unchanged after a doubt. Undefined for any other cell. */
  #localDate(text: string, report: Report): ImportedValue | undefined {
    const { dateFormat, infersType } = this.#options
    if (dateFormat === undefined && this.#isText && !infersType) return undefined
    const ordered = this.#datePattern && reordered(text, this.#datePattern)
    if (ordered === undefined && !LOCAL_DATE.test(text)) return undefined
    const date = ordered && dateOf(ordered)
    if (date) return date
    if (dateFormat !== undefined) {
      report(
        'doubt',
        `a value that is not a date like ${dateFormat}, or like ${dateFormat} 18:30`,
        'it stays as it is',
      )
      return text
    }
    const mark = text.charAt(text.search(/\D/))
    const [dayFirst, monthFirst] = ['DD/MM/YYYY', 'MM/DD/YYYY'].map((format) =>
      this.#option('date-format', format.replaceAll('/', mark)),
    )
    report(
      'doubt',
      'a date that SQLite cannot compare',
      `it stays as it is, unless you use ${dayFirst} or ${monthFirst}`,
    )
    return text
  }

  #text(text: string, isQuoted: boolean, report: Report): string {
    const { from, nullText } = this.#options
    if (from === undefined && unescapeFormula(text) !== text)
      report(
        'doubt',
        'an apostrophe that may escape a formula',
        `it stays, unless you use ${this.#option('from', 'console')}`,
      )
    if (isQuoted || nullText !== undefined || this.#column.isRequired) return text
    if (text === '')
      report('note', 'no value', `it is empty text, unless you use ${this.#option('null', '')}`)
    if (NULL_WORD.test(text))
      report('doubt', 'a word for NULL', `it stays text, unless you use ${this.#option('null', text)}`)
    return text
  }

  /** Exports hold what a table held, so their strings are never reinterpreted. */
  #exported(text: string, isQuoted: boolean, report: Report): ImportedValue {
    const kind = this.#kind
    const isNumeric = kind === 'integer' || kind === 'number' || kind === 'boolean'
    let value: ImportedValue = text
    if (this.#options.from === 'console') value = fromConsole(text, isQuoted)
    else if (kind === 'blob') value = blobFromShell(text)
    else if (kind === 'boolean' && /^(?:true|false)$/.test(text)) value = booleanOf(text) ?? text
    else if (isNumeric) value = text === '' && !isQuoted ? null : (infinityOf(text) ?? text)
    if (typeof value !== 'string')
      return kind === 'text' && value !== null && ('number' in value || !this.#options.hasExactQuotes)
        ? text
        : value
    if (isNumeric && PLAIN_NUMBER.test(value)) return { number: value }
    if (isNumeric)
      report(
        'doubt',
        'exported text',
        `it stays text, unless ${this.#option('from', 'other')} can convert it`,
      )
    return value
  }

  /** Returns undefined for a cell that stays as it is. */
  #typed(text: string, report: Report): ImportedValue | undefined {
    const misfit = (expected: string): undefined => {
      report('doubt', `a value that is not ${expected}`, 'it stays as it is')
    }
    switch (this.#kind) {
      case 'boolean':
        return booleanOf(text) ?? misfit('true or false')
      case 'date':
        return dateOf(text) ?? misfit('a date or time like 2026-12-24 18:30')
      case 'blob':
        return blobOf(text) ?? misfit('bytes like \\x00ff')
      case 'integer':
        // Drizzle and STRICT tables declare booleans as integers.
        if (/^[tf]$/.test(text) || /^(?:true|false)$/i.test(text)) return booleanOf(text)
        return this.#number(text, report) ?? misfit('a number')
      case 'number':
        return infinityOf(text) ?? this.#number(text, report) ?? misfit('a number')
      default:
        return undefined
    }
  }

  #number(text: string, report: Report): ImportedValue | undefined {
    const number = this.numbers.read(text)
    if (number === undefined) return undefined
    if (number === AMBIGUOUS) {
      report(
        'doubt',
        'either decimals or thousands',
        `it stays as it is, unless you use ${this.#option('decimal', 'comma')} or ${this.#option('decimal', 'point')}`,
      )
      return PLAIN_NUMBER.test(text) ? { number: text } : text
    }
    if (number !== text) report('note', 'a decimal comma or grouped digits', 'it is read as a number')
    if (this.#kind === 'integer') {
      if (isRounded(number)) report('doubt', 'a number that loses digits', 'it is rounded')
      else if (Number(number) % 1 !== 0) report('doubt', 'a fraction', 'it stays a fraction')
    } else if (!/REAL|FLOA|DOUB/i.test(this.#column.type) && isInexact(number)) {
      report('doubt', 'a number that loses digits', 'it is rounded')
    }
    return { number }
  }
}

function booleanOf(text: string): ImportedValue | undefined {
  if (TRUE.test(text)) return { number: '1' }
  return FALSE.test(text) ? { number: '0' } : undefined
}

function infinityOf(text: string): ImportedValue | undefined {
  return /^-?Infinity$/.test(text) ? { number: text } : undefined
}

function blobOf(text: string): ImportedValue | undefined {
  const [, prefixed, hex = prefixed] = HEX.exec(text) ?? []
  return hex !== undefined && hex.length % 2 === 0 ? { hex } : undefined
}

/** Accepts what SQLite's date functions can read. */
function dateOf(text: string): ImportedValue | undefined {
  if (/^(?:19|20)\d{6}(?:\d{6})?$/.test(text)) return undefined // 20261224, with or without a time
  // Unix times and Julian days have more digits than the day numbers of spreadsheets.
  if (/^(?:0|-?\d{7,}(?:\.\d+)?)$/.test(text)) return { number: text }
  // PostgreSQL writes the offset +00, which SQLite reads only as +00:00.
  const date = /:[\d.]+[-+]\d\d$/.test(text) ? `${text}:00` : text
  const time = date.replace(DAY, '')
  if (time !== date && new Date(date.slice(0, 10)).getUTCDate() !== Number(date.slice(8, 10)))
    return undefined
  return time === '' || TIME.test(time) ? date : undefined
}

/** Whether an integer exceeds 64 bits, or a spreadsheet has already shortened it to `1.23457E+15`. */
function isRounded(number: string): boolean {
  if (Math.abs(Number(number)) < 1e11) return false
  if (/^[-+]?\d{1,19}$/.test(number)) return BigInt.asIntN(64, BigInt(number)) !== BigInt(number)
  return /e/i.test(number) || Math.abs(Number(number)) > Number.MAX_SAFE_INTEGER
}

/** Whether a decimal has digits that neither a 64-bit integer nor a double can hold. */
function isInexact(number: string): boolean {
  if (/^[-+]?\d+$/.test(number)) return isRounded(number)
  const digitsOf = (text: string): string | undefined =>
    /[1-9](?:\d*[1-9])?/.exec(text.replaceAll(/e.*|\./gi, ''))?.[0]
  return digitsOf(number) !== digitsOf(String(Number(number))) || !fitsSqlite(number)
}
