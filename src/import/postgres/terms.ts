/** Translated values, and how their units are reconciled. */
import { quoteString } from '../../sql/portable/index.ts'
import type { Kind } from './types.ts'

export interface Term {
  readonly sql: string
  readonly kind: Kind | 'null'
  /** An integer counts units of 10^-scale. */
  readonly scale?: number | undefined
  /** The form of a time. */
  readonly form?: string | undefined
  /** A constant time, in each form that holds it exactly. */
  readonly inForms?: Readonly<Record<string, string>> | undefined
  /** Whether it is `numeric` in PostgreSQL, and so prints with its own number of decimals. */
  readonly isDecimal?: boolean | undefined
  /** A real that stands for another type, so that arithmetic on it would differ. */
  readonly isRounded?: boolean | undefined
  /** A constant number, as it was written. */
  readonly literal?: string | undefined
}

export class Untranslatable extends Error {}

export function untranslatable(): never {
  throw new Untranslatable()
}

const DIGITS_MAX = 18

/** `type` is the name of a built-in type, or else qualified. */
export function constant(text: string, type: string): Term {
  const sql = quoteString(text)
  if (type === 'text' || type === 'varchar') return { sql, kind: 'text' }
  if (type === 'bpchar') return { sql, kind: 'padded' }
  if (type === 'uuid' || type.includes('.')) return { sql, kind: 'label' }
  if (type === 'date' && /^\d{4}-\d\d-\d\d$/.test(text)) return { sql, kind: 'time', form: 'date' }
  const [, day, clock, micros = ''] = /^(\d{4}-\d\d-\d\d) ([\d:]{8})(?:\.(\d+))?(?:\+00)?$/.exec(text) ?? []
  if (type.startsWith('timestamp') && day) return timeConstant(day, `${clock}`, micros.padEnd(6, '0'))
  const [, whole, fraction = ''] = /^(-?\d+)(?:\.(\d*?)0*)?$/.exec(text) ?? []
  if (whole === undefined || whole.length + fraction.length > DIGITS_MAX) return untranslatable()
  if (type === 'float8') return { sql: `CAST(${text} AS REAL)`, kind: 'real', literal: text }
  if (!/^(?:int[248]|numeric)$/.test(type)) return untranslatable()
  const isDecimal = type === 'numeric'
  return {
    sql: `${BigInt(whole + fraction)}`,
    kind: 'integer',
    scale: fraction.length,
    literal: text,
    isDecimal,
  }
}

function timeConstant(day: string, clock: string, micros: string): Term {
  const [iso, ms] = [`${day}T${clock}`, micros.slice(0, 3)]
  const epochMs = Date.parse(`${iso}.${ms}Z`)
  const sql = `'${iso}.${micros}Z'`
  const inForms = {
    'datetime-us': `'${day} ${clock}.${micros}'`,
    ...(micros.endsWith('000') && {
      iso8601: `'${iso}.${ms}+00:00'`,
      'iso8601-z': `'${iso}.${ms}Z'`,
      'unixepoch-ms': `${epochMs}`,
    }),
    ...(Number(micros) === 0 && { datetime: `'${day} ${clock}'`, unixepoch: `${epochMs / 1_000}` }),
  }
  return { sql, kind: 'time', form: 'iso8601-us', inForms }
}

/** Rounds half away from zero, as PostgreSQL does. */
export function rescaled(term: Term, scale: number): Term {
  const { sql, scale: own = 0, literal, isDecimal } = term
  if (own === scale) return term
  if (Math.abs(own - scale) > DIGITS_MAX) return untranslatable()
  const factor = 10n ** BigInt(Math.abs(own - scale))
  const up = literal === undefined ? `(${sql} * ${factor})` : `${BigInt(sql) * factor}`
  const down = `((${sql} + sign(${sql}) * ${factor / 2n}) / ${factor})`
  return { sql: own < scale ? up : down, kind: 'integer', scale, isDecimal }
}

/** Brings terms that are to be compared, added or chosen among to one unit. */
export function unify(given: readonly Term[]): Term[] {
  const form = given.find(({ kind, inForms }) => kind === 'time' && !inForms)?.form ?? ''
  const terms = given.map((term): Term => {
    const sql = term.inForms?.[form]
    return sql === undefined ? term : { sql, kind: 'time', form }
  })
  const known = terms.filter(({ kind }) => kind !== 'null')
  // PostgreSQL widens a `real`, so its 0.1 exceeds the constant 0.1. The copy holds 0.1 itself.
  const isInexact = ({ literal }: Term): boolean => Math.fround(Number(literal ?? 0)) !== Number(literal ?? 0)
  if (known.some(({ isRounded, isDecimal }) => isRounded && !isDecimal) && known.some(isInexact))
    untranslatable()
  const hasReal = known.some(({ kind }) => kind === 'real')
  const scale = Math.max(...known.map((term) => term.scale ?? 0))
  return terms.map((term) => {
    if (term.kind === 'null') return term
    if (term.kind === 'integer' && hasReal)
      return { sql: term.literal ?? (term.scale ? untranslatable() : term.sql), kind: 'real' }
    const fits = ({ kind, form }: Term): boolean =>
      (kind === term.kind && (kind !== 'time' || form === term.form)) ||
      (kind === 'integer' && term.kind === 'real')
    if (term.kind === 'other' || !known.every(fits)) return untranslatable()
    return term.kind === 'integer' ? rescaled(term, scale) : term
  })
}
