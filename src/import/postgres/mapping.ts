/** The plain copy's mapping from PostgreSQL's types to SQLite's, as docs/moving.md states it. */
import type { SourceColumn } from './catalog.ts'
import { AS_BLOB, AS_INTEGER, AS_REAL, AS_TEXT, AS_VECTOR } from './codecs.ts'
import { timeForm } from './time-forms.ts'
import type { Exception, Kind, Mapping } from './types.ts'

/** Unlike a cast, `format` prints a value as clients see it. */
export function text(kind: Kind, rest: Partial<Mapping> = {}): Mapping {
  const printed = (value: string): string =>
    `CASE WHEN num_nulls(${value}) = 0 THEN format('%s', ${value}) END`
  return { type: 'TEXT', codec: AS_TEXT, text: printed, kind, ...rest }
}

export const IS_NAN: Exception = {
  check: 'changed-values',
  when: (value) => `${value}::text = 'NaN'`,
  what: "NaN, which becomes the text 'NaN'",
}

export function real(toDouble: (value: string) => string): Mapping {
  // Adding 0 turns -0 into 0, as SQLite does.
  const text = (value: string): string =>
    `CASE WHEN ${toDouble(value)} = 'NaN' THEN 'NaN' ELSE encode(float8send(${toDouble(value)} + 0), 'hex') END`
  return { type: 'REAL', codec: AS_REAL, text, kind: 'real', form: 'real', exceptions: [IS_NAN] }
}

export function isBeyondAscii(value: string): string {
  return `octet_length(convert_to(${value}::text, 'UTF8')) > length(${value}::text)`
}

const INTEGER: Mapping = {
  type: 'INTEGER',
  codec: AS_INTEGER,
  text: (value) => `${value}::text`,
  kind: 'integer',
}
const AS_JSON = text('other', { text: (value) => `to_json(${value})::text`, note: 'as JSON' })
const ARRAY: Mapping = {
  ...AS_JSON,
  exceptions: [
    {
      check: 'changed-values',
      when: (value) => `array_dims(${value}) !~ '^([[]1:[0-9]+[]])+$'`,
      what: 'a lower bound other than 1, which is lost',
    },
  ],
}

function timeOfDay(toTime: (value: string) => string): Mapping {
  return text('time', {
    text: (value) => `to_char(${toTime(value)}::interval, 'HH24:MI:SS.US')`,
    now: () => "strftime('%H:%M:%f000', 'now')",
  })
}

const BY_NAME: ReadonlyMap<string, Mapping> = new Map(
  Object.entries({
    bool: { ...INTEGER, kind: 'boolean', text: (value) => `${value}::int::text` },
    int2: INTEGER,
    int4: INTEGER,
    int8: INTEGER,
    oid: INTEGER,
    // By its shortest decimal, so that 0.1 stays 0.1.
    float4: real((value) => `${value}::text::float8`),
    float8: real((value) => value),
    text: text('text'),
    varchar: text('text'),
    bpchar: text('padded', { collation: 'RTRIM' }),
    uuid: text('label'),
    json: text('other'),
    jsonb: text('other'),
    hstore: AS_JSON,
    citext: text('caseless', {
      collation: 'NOCASE',
      exceptions: [
        {
          check: 'changed-values',
          when: isBeyondAscii,
          what: 'letters beyond ASCII, whose case then matters',
        },
      ],
    }),
    bytea: { type: 'BLOB', codec: AS_BLOB, text: (value) => `encode(${value}, 'hex')`, kind: 'other' },
    time: timeOfDay((value) => value),
    timetz: { ...timeOfDay((value) => `(${value} AT TIME ZONE 'UTC')::time`), note: 'converted to UTC' },
    interval: text('other', { note: 'in ISO 8601, and sorts as text' }),
  } satisfies Record<string, Mapping>),
)

export function isNumeric({ base }: SourceColumn): boolean {
  return base === 'numeric' || base === 'money'
}

/** Undefined for exact decimals, which SQLite lacks: every way to store them has a cost, so the user chooses. */
export function plainMapping(column: SourceColumn): Mapping | undefined {
  const { base, category, modifier, send } = column
  if (isNumeric(column)) return undefined
  if (base === 'timestamp' || base === 'timestamptz') return timeForm('iso8601-us', column)
  if (base === 'date') return timeForm('date', column)
  if (category === 'A') return ARRAY
  if (category === 'C') return AS_JSON
  if (category === 'E') return text('label', { note: "sorts as text, not in the enum's order" })
  if (base !== 'vector') return BY_NAME.get(base) ?? text('other', { note: "as PostgreSQL's text" })
  // Its binary form begins with four bytes of header.
  const floats = (value: string): string => `encode(substr(${send}(${value}), 5), 'hex')`
  return {
    type: modifier > 0 ? `F32_BLOB(${modifier})` : 'BLOB',
    codec: AS_VECTOR,
    text: floats,
    kind: 'other',
  }
}

/** `char(n)` without its padding, for where SQLite compares it byte by byte. */
export const UNPADDED: Mapping = text('padded', {
  text: (value) => `${value}::text`,
  note: 'without its padding',
})
