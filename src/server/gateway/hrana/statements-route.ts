/** sqld's first HTTP API, which DBeaver's driver uses. A request is one transaction, on a Hrana stream of its own. */
import { z } from 'zod'
import { exactInteger } from '../../../base/index.ts'
import { type BatchStep, type RowValue, transactionStepOf, wordsOf } from '../../../sql/portable/index.ts'
import type { HttpReply } from '../../http/index.ts'
import { invalidRequest } from '../errors.ts'
import { type Call, post, type Route } from '../route.ts'
import { VALUE } from '../sql/build.ts'
import { toParameter } from '../sql/values.ts'
import type { HranaError } from './responses.ts'
import { Stream } from './stream.ts'

const BLOB = z.strictObject({ base64: z.string().regex(/^[A-Za-z0-9+/]*={0,2}$/) })
const ARGUMENT = z.union([BLOB, VALUE])
const PARAMETERS = z.union([z.array(ARGUMENT), z.record(z.string(), ARGUMENT)])
const BODY = z.object({
  statements: z.array(z.union([z.string(), z.object({ q: z.string(), params: PARAMETERS.nullish() })])),
})
/** Any other statement needs a transaction even alone, or `OR FAIL` would keep its first rows. */
const RUNS_ALONE = new Set(['select', 'explain', 'pragma', 'vacuum'])

interface HranaValue {
  readonly type: string
  readonly value?: unknown
  readonly base64?: string
}

interface HranaResult {
  readonly cols: readonly { readonly name: string }[]
  readonly rows: readonly (readonly HranaValue[])[]
  readonly affected_row_count: number
}

interface HranaBatchResponse {
  readonly result: {
    readonly step_results: (HranaResult | null)[]
    readonly step_errors: (HranaError | null)[]
  }
}

export const STATEMENTS_ROUTE: Route = post('/', {
  summary: "Run statements as one transaction (sqld's first HTTP API)",
  body: { schema: BODY, refusal: 'invalid body: {statements: [sql | {q, params?}]}' },
  exactNumbers: true,
  replies: { 200: z.array(z.object({ results: z.looseObject({}) })) },
  handle: runStatements,
})

async function runStatements(call: Call<z.output<typeof BODY>>): Promise<HttpReply> {
  const given = call.body.statements.map(stepOf)
  if (given.some(({ sql }) => transactionStepOf(sql).kind !== 'none'))
    throw invalidRequest(
      'each request is one transaction, so it cannot begin or end another. In DBeaver, turn auto-commit on',
    )
  const isWrapped = given.length > 1 || given.some(({ sql }) => !RUNS_ALONE.has(wordsOf(sql)[0]?.word ?? ''))
  const all = isWrapped ? [stepOf('BEGIN'), ...given, stepOf('COMMIT')] : given
  const steps = all.map((step, at) =>
    at === 0 ? step : { ...step, condition: { type: 'ok', step: at - 1 } as const },
  )
  if (isWrapped)
    steps.push({
      ...stepOf('ROLLBACK'),
      condition: { type: 'not', cond: { type: 'ok', step: all.length - 1 } },
    })
  const stream = new Stream()
  try {
    const { result } = (await stream.handle(
      { type: 'batch', steps },
      call,
      async () => true,
    )) as HranaBatchResponse
    const failure = result.step_errors.find((error) => error !== null)
    if (failure)
      return {
        status: 400,
        type: 'json',
        body: JSON.stringify({ error: failure.message, code: failure.code }),
      }
    const results = result.step_results.slice(Number(isWrapped)).slice(0, given.length)
    const body = JSON.stringify(results.map((one) => one && { results: resultOf(one) }))
    return { status: 200, type: 'json', body, heldBytes: body.length, mustBeSent: stream.hasEffects }
  } finally {
    await stream.close(call)
  }
}

function stepOf(statement: z.output<typeof BODY>['statements'][number]): BatchStep {
  const { q, params } = typeof statement === 'string' ? { q: statement, params: [] } : statement
  const named = Array.isArray(params) ? [] : Object.entries(params ?? {})
  return {
    sql: q.toWellFormed(),
    positional: Array.isArray(params) ? params.map(argumentOf) : [],
    named: Object.fromEntries(named.map(([name, value]) => [name, argumentOf(value)])),
    wantsRows: true,
  }
}

function argumentOf(value: unknown): RowValue {
  const blob = BLOB.safeParse(value)
  const parameter = blob.success ? Buffer.from(blob.data.base64, 'base64') : toParameter(value)
  return typeof parameter === 'boolean' ? Number(parameter) : parameter
}

function resultOf({ cols, rows, affected_row_count: written }: HranaResult): object {
  const plain = ({ type, value, base64 }: HranaValue): unknown =>
    type === 'integer' ? exactInteger(BigInt(String(value))) : type === 'blob' ? { base64 } : (value ?? null)
  const counts = { rows_read: 0, rows_written: written, query_duration_ms: 0 }
  return { columns: cols.map(({ name }) => name), rows: rows.map((row) => row.map(plain)), ...counts }
}
