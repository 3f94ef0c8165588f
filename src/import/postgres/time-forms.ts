/** The forms in which apps store times in SQLite. */
import type { SourceColumn } from './catalog.ts'
import { AS_INTEGER, AS_TEXT } from './codecs.ts'
import type { Exception, Mapping } from './types.ts'

interface TimeForm {
  /** What it keeps, as `date_trunc` names it. */
  readonly unit: 'day' | 'second' | 'millisecond' | 'microsecond'
  /** The pattern of `to_char`, or how many units a second has. */
  readonly postgres: string | number
  /** The pattern of `strftime`. */
  readonly sqlite?: string
}

const ISO = 'YYYY-MM-DD"T"HH24:MI:SS'

const FORMS: ReadonlyMap<string, TimeForm> = new Map(
  Object.entries({
    unixepoch: { unit: 'second', postgres: 1 },
    'unixepoch-ms': { unit: 'millisecond', postgres: 1_000 },
    iso8601: { unit: 'millisecond', postgres: `${ISO}.MS"+00:00"`, sqlite: '%Y-%m-%dT%H:%M:%f+00:00' },
    'iso8601-z': { unit: 'millisecond', postgres: `${ISO}.MS"Z"`, sqlite: '%Y-%m-%dT%H:%M:%fZ' },
    'iso8601-us': { unit: 'microsecond', postgres: `${ISO}.US"Z"`, sqlite: '%Y-%m-%dT%H:%M:%f000Z' },
    datetime: { unit: 'second', postgres: 'YYYY-MM-DD HH24:MI:SS', sqlite: '%Y-%m-%d %H:%M:%S' },
    'datetime-us': {
      unit: 'microsecond',
      postgres: 'YYYY-MM-DD HH24:MI:SS.US',
      sqlite: '%Y-%m-%d %H:%M:%f000',
    },
    date: { unit: 'day', postgres: 'YYYY-MM-DD', sqlite: '%Y-%m-%d' },
  } satisfies Record<string, TimeForm>),
)

export const TIME_FORMS: readonly string[] = [...FORMS.keys()]

/** A time of day counts as one on 1970-01-01, as in Prisma. */
const INSTANTS: ReadonlyMap<string, (value: string) => string> = new Map([
  ['timestamptz', (value) => value],
  ['timestamp', (value) => value],
  ['date', (value) => value],
  ['time', (value) => `(date '1970-01-01' + ${value})`],
  ['timetz', (value) => `(date '1970-01-01' + (${value} AT TIME ZONE 'UTC')::time)`],
])

export function isTime({ base }: SourceColumn): boolean {
  return INSTANTS.has(base)
}

/** Undefined unless `name` is a form of times, and the column has those. */
export function timeForm(name: string, { base }: SourceColumn): Mapping | undefined {
  const [form, instant] = [FORMS.get(name), INSTANTS.get(base)]
  if (form === undefined || instant === undefined) return undefined
  const { unit, postgres, sqlite } = form
  const isOdd = (value: string): string =>
    `${instant(value)} < '0001-01-01' OR ${instant(value)} >= '10000-01-01'`
  const truncated = (value: string): string => `date_trunc('${unit}', ${instant(value)})`
  const usual = (value: string): string =>
    typeof postgres === 'string'
      ? `to_char(${instant(value)}, '${postgres}')`
      : `round(extract(epoch FROM ${truncated(value)}) * ${postgres})::int8::text`
  const odd: Exception = {
    check: 'changed-values',
    when: isOdd,
    what: "an infinite time, or one BC or after 9999, which stays PostgreSQL's text",
  }
  const fraction: Exception = {
    check: 'lost-fractions',
    when: (value) => `CASE WHEN NOT (${isOdd(value)}) THEN ${instant(value)} <> ${truncated(value)} END`,
    what: `a fraction of a ${unit}, which ${name} drops`,
  }
  return {
    ...(sqlite === undefined ? { type: 'INTEGER', codec: AS_INTEGER } : { type: 'TEXT', codec: AS_TEXT }),
    kind: 'time',
    form: name,
    text: (value) => `CASE WHEN ${isOdd(value)} THEN ${value}::text ELSE ${usual(value)} END`,
    now: (modifiers) =>
      sqlite === undefined
        ? `CAST(round(unixepoch('now', 'subsec'${modifiers}) * 1000) AS INTEGER) * ${postgres} / 1000`
        : `strftime('${sqlite}', 'now'${modifiers})`,
    exceptions: unit === 'microsecond' || base === 'date' ? [odd] : [odd, fraction],
    ...(base === 'timestamp' && { note: 'taken as UTC' }),
  }
}
