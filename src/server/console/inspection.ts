/** Calls for an app's developers: acting as an end user, trying rules, failed requests, and the deployed app. */
import { z } from 'zod'
import { toStatement } from '../../api/index.ts'
import { asLoggedIn, checkRules, readClaim } from '../../auth/index.ts'
import { DebrosError } from '../../base/index.ts'
import { inspectCallerRequest } from '../../sql/index.ts'
import { asTyped, type RowCaller } from '../../sql/portable/index.ts'
import { json } from '../gateway/index.ts'
import { STREAM_HEADERS } from '../http/index.ts'
import { fitsAsJson, resultBytes, tooLargeAsJson } from '../sql-values.ts'
import { type ConsoleRoutes, call, check, rawCall } from './call.ts'
import type { ActingUser, ExportLine, RulesAnswer, SqlAnswer } from './contract.ts'
import { SQL, SQL_TIMEOUT_MS, STATEMENTS, statementsOf, toResult, toTypedCell } from './data.ts'

const USER = z.object({ caller: z.string().default(''), claims: z.array(z.string()).default([]) })
/** A dry-run request. The `setup` statements run first, without row-level security, and their changes are discarded too. */
const DRY_RUN = SQL.extend({
  user: USER.prefault({}),
  setup: STATEMENTS.optional(),
  /** Whether to reject statements that write. */
  readOnly: z.boolean().default(false),
})
const EXPORT = z.object({ sql: z.string(), user: USER.optional() })
const CURSORS = z.object({ cursors: z.record(z.string(), z.number()).default({}) })

export const INSPECTION_CALLS: ConsoleRoutes = {
  /** Shows what row-level security lets a given end user see and do. */
  rules: call(USER, async ({ node, body, options, check }): Promise<RulesAnswer> => {
    check('read', { kind: 'database' })
    const { unlogged } = node.activity.inspection
    return { tables: await checkRules(unlogged, callerOf(body), { ...options, timeoutMs: SQL_TIMEOUT_MS }) }
  }),
  /** Runs statements without applying their writes. */
  'dry-run': rawCall(DRY_RUN, async ({ node, body, options: given, check }) => {
    check('read', { kind: 'database' })
    const { inspection } = node.activity
    const { setup, level } = body
    const statements = statementsOf(body)
    const [began, caller] = [performance.now(), callerOf(body.user)]
    const options = { ...given, timeoutMs: SQL_TIMEOUT_MS }
    // An ordinary read would refuse EXPLAIN.
    const { writes, refusal } = inspectCallerRequest(statements)
    const isRead = body.readOnly || (!writes && refusal === undefined)
    const results =
      setup === undefined && isRead
        ? (await inspection.unlogged.query(statements, { ...options, caller, level })).results
        : await inspection.dryRun(
            [...(setup ? [{ statements: setup }] : []), { statements, caller }],
            options,
          )
    const shown = results.map((result) => toResult(result, body))
    const answer: SqlAnswer = { results: shown, servedBy: node.id, ms: performance.now() - began }
    if (!fitsAsJson(answer)) throw tooLargeAsJson('not-applied')
    return { ...json(answer), heldBytes: resultBytes(results) }
  }),
  /** Streams the rows of one query from one snapshot, as the end user sees them if there is one. */
  export: rawCall(EXPORT, async ({ node, body: { sql, user }, options, check }) => {
    check('read', { kind: 'database' })
    const asked = { ...options, ...(user ? { caller: callerOf(user) } : { allRows: true }) }
    const database = user ? node.activity.inspection.unlogged : node.database
    const line = (content: ExportLine): Uint8Array => Buffer.from(`${JSON.stringify(content)}\n`)
    async function* lines(): AsyncGenerator<Uint8Array> {
      try {
        for await (const { values } of database.parts(asTyped(toStatement(sql)), undefined, asked))
          yield line({ rows: values.map((row) => row.map((value) => toTypedCell(value))) })
        yield line({ isComplete: true })
      } catch (error) {
        if (!(error instanceof DebrosError)) throw error // aborts the response
        yield line({ error: error.message })
      }
    }
    return { status: 200, type: 'ndjson', body: lines(), headers: STREAM_HEADERS }
  }),
  requests: call(undefined, ({ node, options }) => node.activity.inspection.requests(options)),
  app: call(undefined, async ({ caller, state }) => {
    check(caller, 'admin')
    const app = await state.appOf(caller.namespace)?.overview()
    check(caller, 'admin') // the right may have been withdrawn meanwhile
    return { app }
  }),
  'app-logs': call(CURSORS, async ({ caller, state, body: { cursors } }) => {
    check(caller, 'admin')
    const logs = await state.appOf(caller.namespace)?.logs(cursors)
    check(caller, 'admin') // the right may have been withdrawn meanwhile
    return logs ?? { cursors, lines: [] }
  }),
}

function callerOf({ caller, claims }: ActingUser): RowCaller {
  const wrong = claims.find((claim) => !/^[^=]+=/.test(claim))
  if (wrong !== undefined)
    throw new DebrosError('REQUEST_INVALID', `write claims as name=value, not as "${wrong}"`)
  return asLoggedIn({ id: caller, claims: Object.assign({}, ...claims.map(readClaim)) })
}
