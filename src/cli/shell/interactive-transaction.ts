/**
 * A transaction that stays open on a node while the user types. rqlite's API has no interactive transactions, so this
 * uses the web console's API.
 */
import { plainValue } from '../../api/index.ts'
import { parseJson } from '../../base/index.ts'
import type { Result, TransactionAnswer, TransactionRequest } from '../../server/console/index.ts'
import { fromCell } from '../../server/gateway/index.ts'
import { columnEncoder } from '../../server/rqlite/index.ts'
import { asArray, requestFailed, responseText, type ShellResult, succeeded } from '../http/responses.ts'
import type { ShellSession } from './session.ts'
import { showResult } from './statements.ts'

/** The keep-alive interval, well below a node's idle timeout for transactions. */
const KEEP_ALIVE_MS = 10_000

export class InteractiveTransaction {
  readonly #session: ShellSession
  readonly #timer = setInterval(() => this.#call({}).catch(() => {}), KEEP_ALIVE_MS).unref()
  /** The node's handle for the transaction. Undefined unless the transaction is open. */
  handle: string | undefined

  constructor(session: ShellSession) {
    this.#session = session
  }

  /** Begins the transaction. Returns undefined if the server cannot keep one open, for whatever reason. */
  async begin(sql: string): Promise<this | undefined> {
    const { connection, signal } = this.#session
    const answer = await this.#call({ statements: [...connection.statements, sql] }, signal).catch(() => {})
    this.handle = answer?.transaction
    if (this.handle === undefined) await this.end()
    return this.handle === undefined ? undefined : this
  }

  /** Returns whether the statement succeeded. */
  async run(sql: string): Promise<boolean> {
    const { results, transaction } = await this.#call({ statements: [sql] }, this.#session.signal)
    this.handle = transaction
    return await showResult(this.#session, sql, shellResultOf(results[0], this.#session.settings.blobarray))
  }

  /** Rolls back an uncommitted transaction. If this request is lost, the node rolls back after its idle timeout. */
  async end(): Promise<void> {
    clearInterval(this.#timer)
    if (this.handle) await this.#call({ ends: true }, AbortSignal.timeout(1_000)).catch(() => {})
  }

  async #call(request: TransactionRequest, signal?: AbortSignal): Promise<TransactionAnswer> {
    const { endpoint } = this.#session
    const body = JSON.stringify({ ...request, transaction: this.handle })
    const headers = { 'X-Namespace': endpoint.namespace }
    const path = 'console/api/transaction'
    const response = await endpoint.call({ method: 'POST', path, headers, body, keyed: true, signal })
    const answer = JSON.parse(await responseText(await succeeded(response, [200, 400, 503])))
    if (response.status === 200) return answer
    throw requestFailed(answer.error + (answer.outcome === 'unknown' ? ' (outcome unknown)' : ''))
  }
}

/** Converts a result from the console's API, so that values are displayed as they are outside a transaction. */
function shellResultOf(result: Result | undefined, blobArray: boolean): ShellResult {
  if (result?.kind === 'error') return result
  if (result?.kind !== 'rows') {
    const { rowsAffected = 0, lastInsertId = '0', ms = 0 } = result?.kind === 'write' ? result : {}
    return { kind: 'write', rowsAffected: String(rowsAffected), lastInsertId, seconds: ms / 1_000 }
  }
  const encoders = result.types.map((type) => columnEncoder(type, blobArray))
  const rows = result.rows
    .map((row) => encoders.map((encode, i) => encode(plainValue(fromCell(row[i] ?? null)))))
    .map((texts) => asArray(parseJson(`[${texts}]`)))
  return { kind: 'rows', rows: { columns: result.columns, rows }, seconds: result.ms / 1_000 }
}
