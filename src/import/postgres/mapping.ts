/**
 * The one mapping from PostgreSQL's types to SQLite's, as docs/moving.md states it. PostgreSQL turns each value into a
 * text, which a codec turns into SQLite's value and back. So both sides can compute the same checksum.
 */
import type { SqlParameter, SqlValue } from '../../sql/index.ts'
import type { SourceColumn } from './catalog.ts'

export interface Codec {
  decode(text: string): SqlParameter
  encode(value: SqlValue): string
}

export interface Mapping {
  readonly type: string
  readonly codec: Codec
  /** PostgreSQL's expression for the text of a value. */
  readonly text: (value: string) => string
  readonly collation?: string
  /** The `strftime` format of the current time. */
  readonly clock?: string
  readonly note?: string
  /** Values that the mapping's rule does not cover. `what` follows their count. */
  readonly exceptions?: readonly { readonly when: (value: string) => string; readonly what: string }[]
}

/** What a numeric column's values allow. */
interface NumericSurvey {
  readonly hasValues: boolean
  readonly areWhole: boolean
  readonly areExact: boolean
}

const NAN = 'NaN'
const DIGITS_SAFE = 15
const double = Buffer.alloc(8)
const bytesOf = (value: SqlValue): Buffer => Buffer.from(value instanceof Uint8Array ? value : [])

const AS_TEXT: Codec = { decode: String, encode: (value) => (typeof value === 'string' ? value : '') }
const AS_INTEGER: Codec = {
  decode: (text) => (text === NAN ? text : text.length > DIGITS_SAFE ? BigInt(text) : Number(text)),
  encode: String,
}
const AS_REAL: Codec = {
  decode(text) {
    if (text === NAN) return text
    double.write(text, 'hex')
    return { real: double.readDoubleBE() }
  },
  encode(value) {
    if (typeof value !== 'number') return String(value)
    double.writeDoubleBE(value)
    return double.toString('hex')
  },
}
const AS_BLOB: Codec = {
  decode: (text) => Buffer.from(text, 'hex'),
  encode: (value) => bytesOf(value).toString('hex'),
}
/** PostgreSQL's floats are big-endian. */
const AS_VECTOR: Codec = {
  decode: (text) => Buffer.from(text, 'hex').swap32(),
  encode: (value) => bytesOf(value).swap32().toString('hex'),
}

/** Unlike a cast, `format` prints a value as clients see it. */
const printed = (value: string): string => `CASE WHEN num_nulls(${value}) = 0 THEN format('%s', ${value}) END`
const text = (rest: Partial<Mapping> = {}): Mapping => ({
  type: 'TEXT',
  codec: AS_TEXT,
  text: printed,
  ...rest,
})
const unlessNan = (value: string, otherwise: string): string =>
  `CASE WHEN ${value} = 'NaN' THEN 'NaN' ELSE ${otherwise} END`

const INTEGER: Mapping = { type: 'INTEGER', codec: AS_INTEGER, text: (value) => `${value}::text` }
const IS_NAN = { when: (value: string) => `${value} = 'NaN'`, what: "NaN, stored as the text 'NaN'" }
const NEGATIVE_ZERO = {
  when: (value: string) => `CASE WHEN ${value} = 0 THEN ${value}::text = '-0' END`,
  what: '-0, stored as 0',
}

function real(toDouble: (value: string) => string): Mapping {
  const bits = (value: string): string => `encode(float8send(${toDouble(value)} + 0), 'hex')`
  return {
    type: 'REAL',
    codec: AS_REAL,
    text: (value) => unlessNan(value, bits(value)),
    exceptions: [IS_NAN, NEGATIVE_ZERO],
  }
}

function dated(format: string, clock: string): Mapping {
  const when = (value: string): string => `${value} < '0001-01-01' OR ${value} >= '10000-01-01'`
  return text({
    text: (value) => `CASE WHEN ${when(value)} THEN ${value}::text ELSE to_char(${value}, '${format}') END`,
    clock,
    exceptions: [
      {
        when,
        what: "infinite, BC or after 9999, stored as PostgreSQL's text, which date functions cannot read",
      },
    ],
  })
}

function timeOfDay(toTime: (value: string) => string): Mapping {
  return text({
    text: (value) => `to_char(${toTime(value)}::interval, 'HH24:MI:SS.US')`,
    clock: '%H:%M:%f000',
  })
}

const INSTANT = dated('YYYY-MM-DD"T"HH24:MI:SS.US"Z"', '%Y-%m-%dT%H:%M:%f000Z')
const AS_JSON = text({ text: (value) => `to_json(${value})::text`, note: 'as JSON' })
const ARRAY: Mapping = {
  ...AS_JSON,
  exceptions: [
    {
      when: (value) => `array_dims(${value}) !~ '^([[]1:[0-9]+[]])+$'`,
      what: 'with a lower bound other than 1, which is lost',
    },
  ],
}

const BY_NAME: ReadonlyMap<string, Mapping> = new Map(
  Object.entries({
    bool: { ...INTEGER, text: (value) => `${value}::int::text` },
    int2: INTEGER,
    int4: INTEGER,
    int8: INTEGER,
    oid: INTEGER,
    // By its shortest decimal, so that 0.1 stays 0.1.
    float4: real((value) => `${value}::text::float8`),
    float8: real((value) => value),
    text: text(),
    varchar: text(),
    bpchar: text({ collation: 'RTRIM' }),
    uuid: text(),
    json: text(),
    jsonb: text(),
    hstore: AS_JSON,
    citext: text({
      collation: 'NOCASE',
      exceptions: [
        {
          when: (value) => `octet_length(convert_to(${value}::text, 'UTF8')) > length(${value}::text)`,
          what: 'beyond ASCII, where comparisons become case-sensitive',
        },
      ],
    }),
    bytea: { type: 'BLOB', codec: AS_BLOB, text: (value) => `encode(${value}, 'hex')` },
    timestamptz: INSTANT,
    timestamp: { ...INSTANT, note: 'taken as UTC' },
    date: dated('YYYY-MM-DD', '%Y-%m-%d'),
    time: timeOfDay((value) => value),
    timetz: { ...timeOfDay((value) => `(${value} AT TIME ZONE 'UTC')::time`), note: 'converted to UTC' },
    interval: text({ note: 'in ISO 8601, and sorts as text' }),
  } satisfies Record<string, Mapping>),
)

export function isNumeric({ base }: SourceColumn): boolean {
  return base === 'numeric' || base === 'money'
}

/** The conditions for a value that is not whole, and for one that a REAL cannot hold. */
export function numericConditions(column: string): [fraction: string, inexact: string] {
  const value = `${column}::numeric`
  return [
    `${value} <> 'NaN' AND (${value} <> trunc(${value}) OR ${value} NOT BETWEEN -9223372036854775808 AND 9223372036854775807)`,
    `CASE WHEN ${value} = 0 OR ${value}::text IN ('NaN', 'Infinity', '-Infinity') THEN false
      WHEN abs(${value}) NOT BETWEEN 1e-300 AND 1e300 THEN true ELSE ${value}::float8::text::numeric <> ${value} END`,
  ]
}

function numeric({ modifier }: SourceColumn, { hasValues, areWhole, areExact }: NumericSurvey): Mapping {
  // The modifier's low bits are the scale, plus four.
  const isDeclaredWhole = modifier >= 0 && (modifier & 0xffff) === 4
  let mapping = text({ note: 'some values have too many digits for REAL, so it sorts and compares as text' })
  const isDeclaredFractional = modifier >= 0 && !isDeclaredWhole
  if (hasValues ? areWhole && !(isDeclaredFractional && areExact) : isDeclaredWhole) {
    const note = isDeclaredWhole ? {} : { note: 'all values are whole, so dividing by an integer truncates' }
    mapping = { ...INTEGER, ...note, text: (value) => unlessNan(value, `${value}::int8::text`) }
  } else if (areExact) {
    // Its high bits are the precision.
    const note = modifier >> 16 > DIGITS_SAFE ? { note: `later values keep only ${DIGITS_SAFE} digits` } : {}
    mapping = { ...real((value) => `${value}::float8`), ...note }
  }
  const exceptions = [{ ...IS_NAN, when: (value: string) => IS_NAN.when(`${value}::numeric`) }]
  return { ...mapping, text: (value) => mapping.text(`${value}::numeric`), exceptions }
}

/** Exceptions do not depend on `survey`, so they can be counted with it. */
export function mappingOf(column: SourceColumn, survey: NumericSurvey): Mapping {
  const { base, category, modifier, send } = column
  if (isNumeric(column)) return numeric(column, survey)
  if (category === 'A') return ARRAY
  if (category === 'C') return AS_JSON
  if (category === 'E') return text({ note: "sorts as text, not in the enum's order" })
  if (base !== 'vector') return BY_NAME.get(base) ?? text({ note: "as PostgreSQL's text" })
  // Its binary form begins with four bytes of header.
  const floats = (value: string): string => `encode(substr(${send}(${value}), 5), 'hex')`
  return { type: modifier > 0 ? `F32_BLOB(${modifier})` : 'BLOB', codec: AS_VECTOR, text: floats }
}
