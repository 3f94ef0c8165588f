/** Reads dates like `01/02/2026`, whose order of day and month only the user knows. */
import { invalidCsv, type NameOption } from './findings.ts'

/** A date that does not begin with its year. `1.2.26` is left out, because it is more often a version. */
export const LOCAL_DATE: RegExp = /^\d\d?(?:([-./])\s?\d\d?\1\s?\d{4}|\/\d\d?\/\d\d)(?:,? +\d\d?:\d\d|$)/

const FORMAT = /^(?:DD([-./])MM\1YYYY|MM([-./])DD\2YYYY|YYYY([-./])MM\3DD)$/
const PARTS: Readonly<Record<string, string>> = {
  DD: '(?<day>\\d\\d?)',
  MM: '(?<month>\\d\\d?)',
  YYYY: '(?<year>\\d{4})',
}
const TIME = '(?:,? +(?<time>\\d\\d?:.*))?'

/** The pattern for a format such as `DD.MM.YYYY`. */
export function datePattern(format: string, option: NameOption): RegExp {
  const upper = format.toUpperCase()
  if (!FORMAT.test(upper))
    throw invalidCsv(`${option('date-format')} needs a format like DD/MM/YYYY, DD.MM.YYYY or MM/DD/YYYY`)
  const date = upper.replaceAll(/[A-Z]+|./g, (part) => PARTS[part] ?? `[${part}] ?`)
  return new RegExp(`^${date}${TIME}$`)
}

/** Puts a date into the order of ISO 8601, without checking that it exists. Undefined if the pattern does not match. */
export function reordered(text: string, pattern: RegExp): string | undefined {
  const { year, month, day, time } = pattern.exec(text)?.groups ?? {}
  if (month === undefined || day === undefined) return undefined
  const date = `${year}-${month.padStart(2, '0')}-${day.padStart(2, '0')}`
  return time === undefined ? date : `${date} ${time.replace(/^\d:/, '0$&')}`
}
