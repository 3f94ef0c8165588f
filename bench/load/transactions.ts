/**
 * Increments one counter in interactive transactions over Hrana, with the three requests that `@libsql/client` sends. Nothing
 * is retried. Takes its plan as JSON on standard input, and prints a LoadResult.
 */
import { Agent, request } from 'node:http'
import { json, text } from 'node:stream/consumers'
import { runClosedLoop } from './closed-loop.ts'
import type { TransactionsPlan } from './transactions-plan.ts'

interface Failure {
  readonly code: string
}

type Rows = { readonly rows: readonly (readonly { readonly value: string }[])[] }

interface Pipeline {
  readonly baton: string | null
  readonly results: readonly {
    readonly error?: Failure
    readonly response?: {
      readonly result?: { readonly step_results?: readonly Rows[]; readonly step_errors?: (Failure | null)[] }
    }
  }[]
}

const plan = JSON.parse(await text(process.stdin)) as TransactionsPlan
const agent = new Agent({ keepAlive: true })

/** Rejects if a statement failed. */
async function send(baton: string | null, ...requests: readonly object[]): Promise<Pipeline> {
  const pipeline = await new Promise<Pipeline>((resolve, reject) => {
    request(`http://${plan.address}/v2/pipeline`, { method: 'POST', agent }, (response) => {
      const { statusCode } = response
      if (statusCode === 200) resolve(json(response) as Promise<Pipeline>)
      else response.resume().on('end', () => reject(new Error(`HTTP ${statusCode}`)))
    })
      .on('error', reject)
      .end(JSON.stringify({ baton, requests }))
  })
  for (const { error, response } of pipeline.results) {
    const failure = error ?? response?.result?.step_errors?.find((step) => step !== null)
    if (failure) throw new Error(failure.code)
  }
  return pipeline
}

function batch(...statements: readonly object[]): object {
  const steps = statements.map((stmt, i) => ({
    stmt,
    ...(i > 0 && { condition: { type: 'ok', step: i - 1 } }),
  }))
  return { type: 'batch', batch: { steps } }
}

function counterIn({ results }: Pipeline): number {
  return Number(results[0]?.response?.result?.step_results?.at(-1)?.rows[0]?.[0]?.value)
}

const READ = { sql: 'SELECT n FROM counter WHERE id = 1' }
const CLOSE = { type: 'close' }

async function increment(): Promise<undefined> {
  const read = await send(null, batch({ sql: 'BEGIN IMMEDIATE' }, READ))
  const args = [{ type: 'integer', value: String(counterIn(read) + 1) }]
  const { baton } = await send(read.baton, batch({ sql: 'UPDATE counter SET n = ? WHERE id = 1', args }))
  await send(baton, { type: 'execute', stmt: { sql: 'COMMIT' } }, CLOSE)
  committed++
}

let committed = 0
let failed = 0
const before = counterIn(await send(null, batch(READ), CLOSE))
const result = await runClosedLoop(plan, () =>
  increment().catch((error: Error) => {
    failed++
    return error.message
  }),
)
const added = counterIn(await send(null, batch(READ), CLOSE)) - before
agent.destroy()
if (added < committed || added > committed + failed)
  throw new Error(`${committed} transactions committed, but the counter rose by ${added}`)
// The loop does not report failures in the warm-up, or after its end.
const unreported = failed - Object.values(result.errors).reduce((sum, count) => sum + count, 0)
const errors = { ...result.errors, ...(unreported > 0 && { 'outside the sample': unreported }) }
process.stdout.write(JSON.stringify({ ...result, errors }))
