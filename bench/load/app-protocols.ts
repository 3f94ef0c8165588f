/** The app's requests in each HTTP API, and how to read the responses. */
import type { Statement, Value } from './app-data.ts'
import type { AppApi } from './app-plan.ts'

type Request = readonly [path: string, body: unknown]

export interface Protocol {
  read(statement: Statement): Request
  write(statements: readonly Statement[]): Request
  rowsIn(json: string): readonly (readonly unknown[])[]
  /** The number of changed rows, by statement. */
  changesIn(json: string): readonly unknown[]
}

interface Changes {
  readonly results: readonly { readonly rows_affected: number }[]
}

interface HranaResult {
  readonly rows: readonly (readonly { readonly value: string }[])[]
  readonly step_results: readonly ({ readonly affected_row_count: number } | null)[]
}

export const PROTOCOLS: Readonly<Record<Exclude<AppApi, 'library'>, Protocol>> = {
  rqlite: {
    read: (statement) => ['/db/query', [statement]],
    write: (statements) => ['/db/execute?transaction', statements],
    rowsIn: (json) => (JSON.parse(json) as { results: { values?: Value[][] }[] }).results[0]?.values ?? [],
    changesIn,
  },
  gateway: {
    read: ([sql, ...args]) => ['/v1/db/query', { sql, args }],
    write: (statements) => [
      '/v1/db/transaction',
      { ops: statements.map(([sql, ...args]) => ({ kind: 'exec', sql, args })), return_results: true },
    ],
    rowsIn: (json) => (JSON.parse(json) as { rows: Value[][] }).rows,
    changesIn,
  },
  hrana: {
    read: (statement) => pipeline({ type: 'execute', stmt: hranaStatement(statement) }),
    write: (statements) => pipeline({ type: 'batch', batch: { steps: hranaSteps(statements) } }),
    rowsIn: (json) => hranaResult(json).rows.map((row) => row.map(({ value }) => value)),
    changesIn: (json) =>
      hranaResult(json)
        .step_results.slice(1, -2)
        .map((step) => step?.affected_row_count),
  },
}

function changesIn(json: string): readonly number[] {
  return (JSON.parse(json) as Changes).results.map((result) => result.rows_affected)
}

function pipeline(request: object): Request {
  return ['/v2/pipeline', { requests: [request, { type: 'close' }] }]
}

function hranaStatement([sql, ...values]: Statement): object {
  const args = values.map((value) => ({
    type: typeof value === 'number' ? 'integer' : 'text',
    value: String(value),
  }))
  return { sql, args, named_args: [], want_rows: true }
}

/** A transaction as `batch()` of `@libsql/client` sends it: each step runs if the previous one succeeded. */
function hranaSteps(statements: readonly Statement[]): object[] {
  const all: Statement[] = [['BEGIN IMMEDIATE'], ...statements, ['COMMIT']]
  const after = (step: number): object => ({ type: 'ok', step })
  return [
    ...all.map((statement, i) => ({
      stmt: hranaStatement(statement),
      condition: i === 0 ? null : after(i - 1),
    })),
    { stmt: hranaStatement(['ROLLBACK']), condition: { type: 'not', cond: after(all.length - 1) } },
  ]
}

function hranaResult(json: string): HranaResult {
  const { results } = JSON.parse(json) as { results: [{ response: { result: HranaResult } }] }
  return results[0].response.result
}
