/**
 * Infers the type of a new table's column from all its cells, in constant memory. It is numeric only if no value changes
 * by that. Where numbers and text are both plausible, it stays TEXT and raises a doubt.
 */
import { asFlag, Findings } from '../findings.ts'
import { type DecimalMark, fitsSqlite, numberWith } from '../numbers.ts'
import { NULL_WORD, type ReaderOptions } from '../values.ts'

/** Not `007`, `+1`, `-0`, `1e5` or `12E-3`, which may be codes: programs write `1e+05` or `1.0E5`. */
const NUMBER = /^(?:0|-?[1-9]\d*|-?(?:0|[1-9]\d*)?\.\d+|-?[1-9](?:e[-+]|\.\d+e[-+]?)\d+)$/i
/** What R, spreadsheets, Python and people write for a missing number. */
export const MISSING_WORDS: readonly string[] = ['NA', 'N/A', 'n/a', '#N/A', 'NaN', 'nan', 'None', '-']
/** A column with more distinct words is text that happens to have numbers, such as sizes. */
const WORDS_MAX = 3
const NOT_AN_AMOUNT = /version|release|section|code/i
/** How Excel saves a number with twelve digits or more. */
const SHORTENED = /^\d[.,]\d{1,5}E\+(?:1[1-9]|2\d)$/
const PHONE = /^\d{3}(?: \d{3}){2,}$/

interface Cell {
  readonly text: string
  readonly line: number
}

interface Inferred {
  readonly type: 'INTEGER' | 'REAL' | 'TEXT'
  readonly decimal?: DecimalMark
}

interface NewColumnOptions extends ReaderOptions {
  readonly separator: string
}

export class NewColumn {
  /** The findings about its cells, which hold only if it stays TEXT. */
  readonly findings: Findings = new Findings()
  readonly #name: string
  readonly #options: NewColumnOptions
  readonly #isExported: boolean
  /** The readings that all cells have allowed so far. */
  #readings: Reading[]
  /** The first line of each cell without digits. */
  readonly #words = new Map<string, number>()
  /** The count of numbers, less that of words that may be values. */
  #numbersLead = 0
  /** Whether there is a value other than a phone number in groups of three. */
  #hasNumber = false
  #shortened: Cell | undefined

  constructor(name: string, options: NewColumnOptions) {
    this.#name = name
    this.#options = options
    this.#isExported = options.from === 'console' || options.from === 'shell'
    const declared = this.#isExported ? '.' : options.decimal
    this.#readings = (declared ? [declared] : (['.', ','] as const)).map((mark) => new Reading(mark))
  }

  get hasDecimalCommas(): boolean {
    return this.#readings[0]?.mark === ',' && this.#readings[0].isReal
  }

  /** Call this for each cell that is not NULL. */
  add(written: string, isQuoted: boolean, line: number): void {
    if (this.#readings.length === 0) return
    const text = written.trim()
    // Exports quote only strings, and write each number in its shortest form.
    if (this.#isExported && (isQuoted || !NUMBER.test(written) || /\.\d+0$/.test(text))) this.#readings = []
    if (text === '' || (!isQuoted && NULL_WORD.test(text))) return
    if (!/\d/.test(text) || text === '#DIV/0!') {
      if (!this.#words.has(text)) this.#words.set(text, line)
      if (this.#words.size > WORDS_MAX) this.#readings = []
      if (!MISSING_WORDS.includes(text)) this.#numbersLead--
      return
    }
    this.#numbersLead++
    if (SHORTENED.test(text)) this.#shortened ??= { text, line }
    this.#hasNumber ||= !PHONE.test(text)
    this.#readings = this.#readings.filter((reading) => reading.add(text, line))
  }

  /** `suspectsCommas` says that the file has signs of decimal commas. */
  infer(suspectsCommas: boolean): Inferred {
    const [reading] = this.#readings
    if (reading === undefined || !this.#hasNumber || this.#numbersLead < 0) return { type: 'TEXT' }
    const doubt = this.#doubtOf(reading, suspectsCommas)
    if (doubt === undefined) return { type: reading.isReal ? 'REAL' : 'INTEGER', decimal: reading.mark }
    const outcome = `the new column ${this.#name} is TEXT, unless you ${doubt.remedy}`
    this.findings.add('doubt', doubt.line, `${doubt.what}: ${outcome}`, doubt.text)
    return { type: 'TEXT' }
  }

  #doubtOf(
    { mark, isReal, scales, padded, respelled, hasPoint, hasBothMarks }: Reading,
    suspectsCommas: boolean,
  ): (Cell & { readonly what: string; readonly remedy: string }) | undefined {
    const { decimal, separator, option = asFlag } = this.#options
    const [word] = this.#words
    if (word !== undefined) {
      const [text, line] = word
      const remedy = MISSING_WORDS.includes(text)
        ? `use ${option('null', text)}`
        : 'correct or empty the cell'
      return { text, line, what: 'a word among numbers', remedy }
    }
    if (decimal !== undefined) return undefined
    const remedy = `use ${option('decimal', mark === '.' ? 'point' : 'comma')}`
    if (this.#shortened)
      return { ...this.#shortened, what: 'what may be an id that Excel has rounded', remedy }
    const other = this.#readings[1]?.respelled
    if (other && (respelled || suspectsCommas)) {
      const either = `use ${option('decimal', 'comma')} or ${option('decimal', 'point')}`
      return { ...other, what: 'either decimals or thousands', remedy: either }
    }
    // `1,5` may be a list, and `10.100.200.250` an address. One stray `1,5` must not make `2.125` thousands.
    const isSure = isReal && (mark === '.' || hasBothMarks || (separator === ';' && !hasPoint))
    if (respelled && !isSure) return { ...respelled, what: 'either a number or a code', remedy }
    // Amounts have a fixed count of decimals. Versions need not, and 1.10 would become 1.1.
    if (padded && (scales.size > 1 || NOT_AN_AMOUNT.test(this.#name)))
      return { ...padded, what: 'a final zero that a number would lose', remedy }
    return undefined
  }
}

/** A column's cells, read as numbers with one decimal mark. */
class Reading {
  readonly mark: DecimalMark
  isReal = false
  hasPoint = false
  /** Whether a cell is like `1.234,5`. */
  hasBothMarks = false
  /** The counts of decimals that occur. */
  readonly scales: Set<number> = new Set()
  /** The first cell like `1.10`. */
  padded: Cell | undefined
  /** The first cell with a decimal comma or grouped digits. */
  respelled: Cell | undefined
  /** Whether an integer is too large for a REAL. */
  #isWide = false

  constructor(mark: DecimalMark) {
    this.mark = mark
  }

  /** Returns false if the column cannot hold these numbers unchanged. */
  add(text: string, line: number): boolean {
    if (/^[1-9]\d{0,14}$/.test(text)) return true // the common case, for speed
    const number = text.startsWith('+') ? undefined : numberWith(this.mark, text)
    if (number === undefined || !NUMBER.test(number)) return false
    const isWhole = !/[.e]/i.test(number)
    if ((number.length > 15 || /e/i.test(number)) && !fitsSqlite(number, { asInteger: isWhole })) return false
    this.isReal ||= !isWhole
    this.hasPoint ||= text.includes('.')
    this.hasBothMarks ||= text.includes('.') && text.includes(',')
    this.#isWide ||= isWhole && !Number.isSafeInteger(Number(number))
    if (number !== text) this.respelled ??= { text, line }
    const [, decimals] = /\.(\d+)$/.exec(number) ?? []
    if (decimals !== undefined) this.scales.add(decimals.length)
    if (decimals !== undefined && /\d0$/.test(decimals)) this.padded ??= { text, line }
    return !(this.isReal && this.#isWide)
  }
}
