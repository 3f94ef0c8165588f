/**
 * Reads numbers with a decimal point or comma, and with grouped digits. Most have only one reading. For those like
 * `1,234`, the other numbers of the column decide.
 */
export type DecimalMark = '.' | ','

export const AMBIGUOUS: unique symbol = Symbol('ambiguous')

/** Numbers as SQLite writes and reads them. */
export const PLAIN_NUMBER: RegExp = /^[-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?$/i
const GROUPED = /^[-+]?[1-9]\d{0,2}([, '’\xa0\u202f])\d{3}(?:\1\d{3}){0,9}(?:\.\d+)?$/

/** Returns the number in SQLite's notation, or undefined if the text is no number with this mark. */
export function numberWith(mark: DecimalMark, text: string): string | undefined {
  const pointed = mark === '.' ? text : text.replaceAll(/[.,]/g, (one) => (one === '.' ? ',' : '.'))
  if (PLAIN_NUMBER.test(pointed)) return pointed
  return GROUPED.test(pointed) ? pointed.replaceAll(/[^-\d.]/g, '') : undefined
}

export class ColumnNumbers {
  /** The decimal marks of the numbers that had only one reading. */
  readonly marks: Set<DecimalMark> = new Set()
  /** An example each of `1.234` and `1,234`, by whether it has a point. */
  readonly #ambiguous = new Map<boolean, string>()
  readonly #declared: DecimalMark | undefined
  #inferred: DecimalMark | undefined
  #suspectsCommas = false
  #groupsWithPoints = false
  readonly #isWhole: boolean

  constructor(declared: DecimalMark | undefined, isWhole: boolean) {
    this.#isWhole = isWhole
    this.#declared = declared
  }

  /** Returns the number in SQLite's notation, or undefined if the text is no number. */
  read(text: string): string | typeof AMBIGUOUS | undefined {
    if (this.#declared !== undefined) return numberWith(this.#declared, text)
    const [point, comma] = [numberWith('.', text), numberWith(',', text)]
    if (point === comma) return point
    if (point === undefined || comma === undefined) {
      this.marks.add(point === undefined ? ',' : '.')
      this.#groupsWithPoints ||= point === undefined && text.includes('.')
      return point ?? comma
    }
    this.#ambiguous.set(text.includes('.'), text)
    // One stray `1,5` must not multiply the column's `2.125` by a thousand.
    if (this.#inferred === ',' && point === text && !this.#groupsWithPoints) return AMBIGUOUS
    if (this.#inferred !== undefined) return numberWith(this.#inferred, text)
    return point === text && !this.#suspectsCommas && !this.#isWhole ? point : AMBIGUOUS
  }

  /** Infers the decimal mark once the whole column was read. Returns whether that changes any reading. */
  infer(suspectsCommas: boolean): boolean {
    const examples = [...this.#ambiguous.values()]
    const before = examples.map((text) => this.read(text))
    this.#inferred = this.marks.size === 1 ? [...this.marks][0] : undefined
    this.#suspectsCommas = suspectsCommas
    return examples.some((text, i) => this.read(text) !== before[i])
  }
}

const NUMBER_CHARS_MAX = 400

/** Whether SQLite stores this decimal number without losing a digit: as an INTEGER, or unless `asInteger`, as a REAL. */
export function fitsSqlite(number: string, { asInteger = false } = {}): boolean {
  if (/^-?\d{1,19}$/.test(number) && BigInt.asIntN(64, BigInt(number)) === BigInt(number)) return true
  const digitsOf = (text: string): string =>
    text.replace(/e.*/i, '').replace(/\D/g, '').replace(/^0+/, '').replace(/0+$/, '')
  if (asInteger || number.length > NUMBER_CHARS_MAX || !Number.isFinite(Number(number))) return false
  const digits = digitsOf(number)
  // A numeric column would store the double as the integer that it is, which shows digits that were never written.
  if (!/e/i.test(number) && Math.abs(Number(number)) > Number.MAX_SAFE_INTEGER)
    return digitsOf(String(BigInt(Number(number)))) === digits
  // Programs print a double with its shortest digits, or with a fixed count of them.
  const forms = [
    String(Number(number)),
    Number(number).toExponential(Math.min(Math.max(digits.length - 1, 0), 16)),
  ]
  return forms.some((form) => digitsOf(form) === digits)
}
