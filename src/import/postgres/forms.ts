/** The forms that `--as` and an app's schema can choose for a column. */
import type { SourceColumn } from './catalog.ts'
import { AS_BLOB, AS_INTEGER, AS_JSON_OR_REAL, AS_TEXT_IN_BLOB } from './codecs.ts'
import { IS_NAN, isNumeric, plainMapping, real, text } from './mapping.ts'
import { isTime, TIME_FORMS, timeForm } from './time-forms.ts'
import type { Exception, Mapping } from './types.ts'

const MINOR_UNITS = /^minor-units(?:-(\d|1[0-8]))?$/
const NUMBER_FORMS = ['minor-units', 'integer', 'real', 'text']
const FORMS = [...TIME_FORMS, ...NUMBER_FORMS, 'json', 'bytes', 'text-blob', 'json-blob']
const NUMBERS = new Set(['int2', 'int4', 'int8', 'float4', 'float8', 'numeric', 'money'])

export function isForm(name: string): boolean {
  return FORMS.includes(name) || MINOR_UNITS.test(name)
}

/** The forms that fit the column, for advice. */
export function formsOf(column: SourceColumn): string[] {
  if (isTime(column)) return [...TIME_FORMS]
  if (!isNumeric(column)) return FORMS.filter((name) => formMapping(name, column))
  return [scaleOf(column) === undefined ? 'minor-units-DIGITS' : 'minor-units', ...NUMBER_FORMS.slice(1)]
}

/** The number of decimals that a numeric column declares. */
export function scaleOf({ base, modifier }: SourceColumn): number | undefined {
  if (base === 'money') return 2
  // After subtracting four, the modifier's low eleven bits are the scale, with a sign.
  return base === 'numeric' && modifier >= 0 ? Math.max(0, ((modifier - 4) << 21) >> 21) : undefined
}

/** Undefined if the form does not fit the column's type. */
export function formMapping(name: string, column: SourceColumn): Mapping | undefined {
  const mapping =
    timeForm(name, column) ??
    (NUMBERS.has(column.base) ? number(name, column) : undefined) ??
    other(name, column)
  return mapping && { ...mapping, form: name }
}

function number(name: string, column: SourceColumn): Mapping | undefined {
  const exact = (value: string): string =>
    column.base === 'money' ? `${value}::numeric` : `${value}::text::numeric`
  const [minorUnits, digits] = MINOR_UNITS.exec(name) ?? []
  const scale = name === 'integer' ? 0 : digits === undefined ? scaleOf(column) : Number(digits)
  if (name === 'integer' && column.base.startsWith('int')) return plainMapping(column)
  if (name === 'integer' || minorUnits) return scale === undefined ? undefined : whole(exact, scale)
  if (name === 'text')
    return text('other', { text: (value) => `${exact(value)}::text`, note: 'sorts and compares as text' })
  if (name !== 'real') return undefined
  return column.base.startsWith('float') ? plainMapping(column) : rounded(exact)
}

function whole(exact: (value: string) => string, scale: number): Mapping {
  const units = (value: string): string => `${exact(value)} * 1e${scale}`
  const isNan = (value: string): string => IS_NAN.when(exact(value))
  return {
    ...{ type: 'INTEGER', codec: AS_INTEGER, kind: 'integer', scale },
    text: (value) => `CASE WHEN ${isNan(value)} THEN 'NaN' ELSE round(${units(value)})::int8::text END`,
    ...(scale > 0 && { note: `multiplied by 1${'0'.repeat(scale)}` }),
    exceptions: [
      { ...IS_NAN, when: isNan },
      {
        check: 'rounding',
        when: (value) => `${units(value)} <> round(${units(value)})`,
        what: scale === 0 ? 'a fraction' : `more than ${scale} decimals`,
      },
      {
        check: 'no-form',
        when: (value) =>
          `NOT ${isNan(value)} AND round(${units(value)}) NOT BETWEEN -9223372036854775808 AND 9223372036854775807`,
        what: 'too many digits for a 64-bit integer: choose real or text',
      },
    ],
  }
}

function rounded(exact: (value: string) => string): Mapping {
  const isNumber = (value: string): string => `${exact(value)}::text NOT IN ('NaN', 'Infinity', '-Infinity')`
  const fits = (value: string): string =>
    `(${exact(value)} = 0 OR abs(${exact(value)}) BETWEEN 1e-300 AND 1e300)`
  const exceptions: Exception[] = [
    { ...IS_NAN, when: (value) => IS_NAN.when(exact(value)) },
    {
      check: 'rounding',
      when: (value) =>
        `CASE WHEN ${fits(value)} THEN ${exact(value)}::float8::text::numeric <> ${exact(value)} END`,
      what: 'more digits than a REAL keeps',
    },
    {
      check: 'no-form',
      when: (value) => `${isNumber(value)} AND NOT ${fits(value)}`,
      what: 'a size beyond the range of a REAL: choose text',
    },
  ]
  return { ...real((value) => `${exact(value)}::float8`), exceptions }
}

/** Without white space, as `JSON.stringify` writes it, because an ORM compares JSON as text. */
function compactJson(value: string): string {
  return String.raw`regexp_replace(to_json(${value})::text, '("(?:[^"\\]|\\.)*")|\s+', '\1', 'g')`
}

function other(name: string, column: SourceColumn): Mapping | undefined {
  const { base } = column
  const plain = plainMapping(column)
  const json = text('other', {
    text: compactJson,
    ...(base === 'jsonb' && { note: 'compares as text, with the keys in the order of jsonb' }),
    exceptions: isTime(column) ? [] : (plain?.exceptions ?? []),
  })
  const printed =
    plain?.type === 'TEXT' && plain.kind !== 'other' && plain.kind !== 'time' ? plain : text('other')
  if (name === 'json') return json
  if (name === 'text') return printed
  if (name === 'json-blob') return { ...json, type: 'BLOB', codec: AS_TEXT_IN_BLOB }
  if (name === 'text-blob') return { ...printed, type: 'BLOB', codec: AS_TEXT_IN_BLOB, kind: 'other' }
  if (name === 'integer' && base === 'bool') return plain
  if (name !== 'bytes') return undefined
  if (base !== 'uuid') return base === 'bytea' || base === 'vector' ? plain : undefined
  return {
    type: 'BLOB',
    codec: AS_BLOB,
    kind: 'other',
    text: (value) => `encode(uuid_send(${value}), 'hex')`,
  }
}

/** JSON for a column such as Prisma's JSONB, which turns the document `1.0` into a number. */
export function withNumbers(json: Mapping): Mapping {
  const isNumber = (value: string): string => `json_typeof(to_json(${value})) = 'number'`
  const { text, exceptions = [] } = rounded((value) => `to_json(${value})::text::numeric`)
  const ofNumbers = exceptions.map((one) => ({
    ...one,
    when: (value: string) => `CASE WHEN ${isNumber(value)} THEN ${one.when(value)} END`,
  }))
  return {
    ...json,
    codec: AS_JSON_OR_REAL,
    text: (value) => `CASE WHEN ${isNumber(value)} THEN '#' || ${text(value)} ELSE ${json.text(value)} END`,
    exceptions: [...(json.exceptions ?? []), ...ofNumbers],
  }
}
