/** Parses Hrana's JSON requests into the types of the batch API. Unknown fields are ignored, and null means absent. */

import { z } from 'zod'
import type { RowValue, StepCondition } from '../../../sql/portable/index.ts'
import { int64Of } from '../../sql-values.ts'
import { HRANA_CONDITION_DEPTH } from '../limits.ts'

/**
 * Validates base64, because Node's decoder silently skips invalid characters. A stricter pattern that matched groups of
 * four characters could overflow the stack.
 */
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/
const ID = z.int32()
const TEXT = z.string().transform((text) => text.toWellFormed())

/** Converts a Hrana JSON value to a SQL value. Returns undefined if it is invalid. */
function fromJson({ type, value, base64 }: z.output<typeof JSON_VALUE>): RowValue | undefined {
  switch (type) {
    case 'null':
      return null
    case 'integer':
      return typeof value === 'string' ? int64Of(value) : undefined
    case 'float':
      if (typeof value !== 'number') return undefined
      return Number.isInteger(value) ? { real: value } : value
    case 'text':
      return typeof value === 'string' ? value.toWellFormed() : undefined
    case 'blob':
      return base64 != null && BASE64.test(base64) ? Buffer.from(base64, 'base64') : undefined
  }
}

const named = (name: string): { $ref: string } => ({ $ref: `#/components/schemas/Hrana${name}` })

function variant(types: readonly string[], fields: object = {}): object {
  const properties = { type: { type: 'string', enum: types }, ...fields }
  return { type: 'object', properties, required: Object.keys(properties) }
}

/** Schemas of the values that `fromJson` and `isCondition` accept, for the OpenAPI document. */
export const components = {
  HranaValue: {
    anyOf: [
      variant(['null']),
      variant(['integer'], { value: { type: 'string', pattern: '^-?[0-9]{1,19}$' } }),
      variant(['float'], { value: { type: 'number', format: 'double' } }),
      variant(['text'], { value: { type: 'string' } }),
      variant(['blob'], { base64: { type: 'string', pattern: BASE64.source } }),
    ],
  },
  HranaCondition: {
    anyOf: [
      variant(['is_autocommit']),
      variant(['ok', 'error'], {
        step: { type: 'integer', format: 'int64', minimum: 0, maximum: 2 ** 32 - 1 },
      }),
      named('Negation'),
      named('Junction'),
    ],
  },
  HranaNegation: variant(['not'], { cond: named('Condition') }),
  HranaJunction: variant(['and', 'or'], { conds: { type: 'array', items: named('Condition') } }),
}

const JSON_VALUE = z.object({
  type: z.enum(['null', 'integer', 'float', 'text', 'blob']),
  value: z.unknown().optional(),
  base64: z.string().nullish(),
})

const VALUE = z
  .unknown()
  .meta(named('Value'))
  .pipe(JSON_VALUE)
  .transform((json, { issues }) => {
    const value = fromJson(json)
    if (value === undefined) issues.push({ code: 'custom', input: json })
    return value ?? null
  })

/**
 * Validates a step's condition, with a depth limit. A recursive Zod schema would overflow the stack on deeply nested
 * input.
 */
function isCondition(given: unknown, depth = 1): boolean {
  if (typeof given !== 'object' || given === null || depth > HRANA_CONDITION_DEPTH) return false
  const { type, step, cond, conds } = given as Readonly<Record<string, unknown>>
  if (type === 'ok' || type === 'error') return typeof step === 'number' && step >>> 0 === step
  if (type === 'not') return isCondition(cond, depth + 1)
  if (type !== 'and' && type !== 'or') return type === 'is_autocommit'
  return Array.isArray(conds) && conds.every((one) => isCondition(one, depth + 1))
}

const SQL = z.object({ sql: TEXT.nullish(), sql_id: ID.nullish() })

const STATEMENT = SQL.extend({
  args: z.array(VALUE).nullish(),
  named_args: z.array(z.object({ name: TEXT, value: VALUE })).nullish(),
  want_rows: z.boolean().nullish(),
})

const CONDITION = z.custom<StepCondition>((given) => isCondition(given)).meta(named('Condition'))
const BATCH = z.object({ steps: z.array(z.object({ stmt: STATEMENT, condition: CONDITION.nullish() })) })

/** `stream_id` is optional, because over HTTP the baton identifies the stream. */
const IN_STREAM = z.object({ stream_id: ID.nullish() })

const OF_STREAMS = [
  IN_STREAM.extend({ type: z.literal('execute'), stmt: STATEMENT }),
  IN_STREAM.extend({ type: z.literal('batch'), batch: BATCH }),
  IN_STREAM.extend({ type: z.enum(['sequence', 'describe']), ...SQL.shape }),
  IN_STREAM.extend({ type: z.literal('get_autocommit') }),
] as const

const OF_TEXTS = [
  z.object({ type: z.literal('store_sql'), sql_id: ID, sql: TEXT }),
  z.object({ type: z.literal('close_sql'), sql_id: ID }),
] as const

const CLOSE = z.object({ type: z.literal('close') })

export const PIPELINE = z.object({
  baton: z.string().nullish(),
  requests: z.array(z.discriminatedUnion('type', [...OF_STREAMS, ...OF_TEXTS, CLOSE])),
})

export const V1_EXECUTE = z.object({ stmt: STATEMENT })
export const V1_BATCH = z.object({ batch: BATCH })

export const CURSOR = z.object({ baton: z.string().nullish(), batch: BATCH })

const SOCKET_REQUEST = z.discriminatedUnion('type', [
  ...OF_STREAMS,
  ...OF_TEXTS,
  z.object({ type: z.enum(['open_stream', 'close_stream']), stream_id: ID }),
  z.object({ type: z.literal('open_cursor'), stream_id: ID, cursor_id: ID, batch: BATCH }),
  z.object({ type: z.literal('fetch_cursor'), cursor_id: ID, max_count: z.uint32() }),
  z.object({ type: z.literal('close_cursor'), cursor_id: ID }),
])

export const SOCKET_MESSAGE = z.discriminatedUnion('type', [
  z.object({ type: z.literal('hello'), jwt: z.string().nullish() }),
  z.object({ type: z.literal('request'), request_id: z.int(), request: SOCKET_REQUEST }),
])

export type SqlReference = z.output<typeof SQL>
export type HranaBatch = z.output<typeof BATCH>
export type StreamRequest = z.output<(typeof OF_STREAMS)[number]>
export type TextRequest = z.output<(typeof OF_TEXTS)[number]>
export type SocketRequest = z.output<typeof SOCKET_REQUEST>
