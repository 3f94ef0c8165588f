/**
 * Handles writes that do not fit in a log entry. Like imports, they are replicated in chunks, and applied as one
 * request when the last chunk arrives. The node that receives the write from the client splits it. This spares the
 * leader, the busiest node, from handling anything larger than an ordinary write.
 */
import { setImmediate } from 'node:timers/promises'
import type { DatabaseResponse, SqlRequest, StatementInput } from '../../api/index.ts'
import { payerFor } from '../../auth/index.ts'
import { countdown, DebrosError, FairScheduler } from '../../base/index.ts'
import {
  authorizationOf,
  type CallLimits,
  callAborted,
  callTimeout,
  freshRequestId,
  type LogSharer,
  leaderNotFound,
  overShare,
  type Prepared,
  REQUEST_BYTES_MAX,
  type sinceFirst,
} from '../../cluster/index.ts'
import { encodeSqlParts, type SqlParameter, type SqlStatement } from '../../sql/index.ts'
import { inPieces, LOAD_PIECE_BYTES } from './load-source.ts'
import type { LoadSteps, StepOptions } from './load-steps.ts'

/**
 * A write is split if its statements and parameters number more than this, even if it would fit in a log entry. Each
 * statement or parameter costs the leader's main thread a few microseconds, so forwarding them all together would delay
 * heartbeats.
 */
export const ENTRY_VALUES_MAX = 50_000
/** Headroom for the fields that the leader adds to a log entry: a timestamp, a seed and an index. */
const STAMP_BYTES = 64
/**
 * The log entry overhead per offline write, beyond its statements and effects. Also an upper bound for the fields that
 * describe the sync client.
 */
const DEVICE_WRITE_BYTES = 64
const WAITING_MAX = 64

export class LargeRequests {
  readonly #steps: LoadSteps
  /** The bytes available to the request in one log entry. */
  readonly #roomBytes: number
  /**
   * Limits concurrent large writes, to at most one per fair-share group of callers. Replicas can stage only a few
   * chunked writes at a time, so one group whose writes are queued for the log could otherwise lock out all others.
   */
  readonly #turns = new FairScheduler({
    capacity: 2,
    shareCapacity: 1,
    waitingMax: WAITING_MAX,
    busy: overShare,
  })

  constructor(steps: LoadSteps, { entryBytesMax }: { entryBytesMax: number }) {
    this.#steps = steps
    this.#roomBytes = entryBytesMax - STAMP_BYTES
  }

  /**
   * Whether the request may be too large for one log entry. Throws `RAFT_ENTRY_TOO_LARGE` if it exceeds even the limit
   * for split requests.
   */
  mayBeLarge({ mode, statements, device, batch = '' }: SqlRequest): boolean {
    if (mode === 'query') return false
    let besides = batch.length + (device === undefined ? 0 : DEVICE_WRITE_BYTES)
    for (const write of device?.writes ?? [])
      besides += DEVICE_WRITE_BYTES + Buffer.byteLength(write.effects ?? '')
    if (bytesAtMost(statements) + besides <= this.#roomBytes) return hasMany(statements)
    const bytes = entryBytesOf(statements) + besides
    if (bytes <= REQUEST_BYTES_MAX) return bytes > this.#roomBytes || hasMany(statements)
    throw new DebrosError(
      'RAFT_ENTRY_TOO_LARGE',
      `the request takes about ${bytes} bytes in the log; at most ${REQUEST_BYTES_MAX} are allowed`,
    )
  }

  /**
   * Replicates a request in chunks. Does nothing, and returns undefined, if it fits in one log entry after all. `since`
   * is used for deduplication: it gives a log index up to which the request cannot have been applied (see
   * `sinceFirst`).
   */
  async write(
    prepared: Prepared,
    { timeoutMs, signal }: CallLimits,
    since: ReturnType<typeof sinceFirst>,
    sharer?: LogSharer,
  ): Promise<DatabaseResponse | undefined> {
    const { request, requestId } = prepared
    const startedMs = performance.now()
    const remaining = countdown({ timeoutMs, signal })
    const end = sharer && (await this.#turns.take(sharer, remaining()))
    using _turn = { [Symbol.dispose]: () => end?.(performance.now() - startedMs) }
    const pieces = await this.#piecesOf(request, requestId)
    const last = pieces.pop()
    if (last === undefined) return undefined
    const { mode, namespace } = request
    const load = { loadId: freshRequestId(), namespace }
    const options: StepOptions = {
      ...authorizationOf(prepared, 'write'),
      requestMode: mode,
      payer: payerFor(request.caller ?? request.publicCaller),
      sharer,
    }
    let offset = 0
    try {
      for (const data of pieces) {
        const refusal = await this.#steps.stage(
          { ...load, step: 'stage', offset, data },
          options,
          remaining(),
        )
        if (refusal !== undefined) throw new DebrosError('RAFT_BUSY', refusal, { retryable: true })
        offset += data.length
      }
    } catch (error) {
      this.#steps.abandon(load, options)
      throw notApplied(error, timeoutMs)
    }
    const commit = { ...load, step: 'commit', content: 'request', offset, data: last } as const
    try {
      return await this.#steps.send(commit, { ...options, requestId, since }, remaining())
    } catch (error) {
      this.#steps.abandon(load, options) // safe: the abort is ordered after any commit in the log
      throw error
    }
  }

  /**
   * Encodes a request into chunks, yielding to the event loop as it goes. Returns an empty list if the request fits in
   * one log entry.
   */
  async #piecesOf(request: SqlRequest, id: string): Promise<Uint8Array[]> {
    const tag = { id, since: 0, timeMs: 0 }
    const parts: Uint8Array[] = []
    let bytes = 0
    for (const part of encodeSqlParts({ request: tag, command: { ...request, timeMs: 0, seed: 0 } })) {
      parts.push(part)
      bytes += part.length
      await setImmediate()
    }
    const needsPieces = bytes > this.#roomBytes || hasMany(request.statements)
    if (!needsPieces) return []
    const pieces: Uint8Array[] = []
    const pieceBytes = Math.min(LOAD_PIECE_BYTES, Math.floor(this.#roomBytes / 2))
    for await (const piece of inPieces(parts, pieceBytes)) pieces.push(piece)
    return pieces
  }
}

function hasMany(statements: readonly SqlStatement[]): boolean {
  return valuesIn(statements) > ENTRY_VALUES_MAX
}

/** Counts statements and parameters, but not far beyond {@link ENTRY_VALUES_MAX}. */
export function valuesIn(statements: readonly StatementInput[]): number {
  let values = statements.length
  for (const statement of statements) {
    if (typeof statement === 'string') continue
    values += statement.positional?.length ?? 0
    for (const _ in statement.named) values++
    if (values > ENTRY_VALUES_MAX) break
  }
  return values
}

/** Marks a staging error as `not-applied`: a chunk may have been staged, but the request itself has not run. */
function notApplied(error: unknown, timeoutMs: number): unknown {
  if (!(error instanceof DebrosError) || error.outcome === 'not-applied') return error
  if (error.code === 'CALL_ABORTED') return callAborted('not-applied', error.cause)
  return error.code === 'CALL_TIMEOUT' ? callTimeout(timeoutMs, 'not-applied') : leaderNotFound(error)
}

/** Size estimates for a log entry: the bytes of a number, and the encoding overhead per value. */
const NUMBER_BYTES = 8
const OVERHEAD_BYTES = 8
/** The most UTF-8 bytes per UTF-16 code unit. */
const UTF8_BYTES_MAX = 3

/** An upper bound of the statements' size in a log entry. */
export function entryBytesOf(statements: readonly StatementInput[]): number {
  return measured(statements, Buffer.byteLength)
}

/**
 * An upper bound on the statements' size in a log entry. Much faster than `entryBytesOf`, but up to three times as
 * high.
 */
function bytesAtMost(statements: readonly StatementInput[]): number {
  return measured(statements, (text) => UTF8_BYTES_MAX * text.length)
}

type Measure = (text: string) => number

function measured(statements: readonly StatementInput[], measure: Measure): number {
  let bytes = 0
  for (const statement of statements) {
    if (typeof statement === 'string') {
      bytes += OVERHEAD_BYTES + measure(statement)
      continue
    }
    const { sql, positional = [], named = {} } = statement
    bytes += OVERHEAD_BYTES + measure(sql)
    for (const value of positional) bytes += valueBytes(value, measure)
    for (const name in named) bytes += measure(name) + valueBytes(named[name] as SqlParameter, measure) // `name` is a key of `named`
  }
  return bytes
}

function valueBytes(value: SqlParameter, measure: Measure): number {
  if (typeof value === 'string') return 2 * OVERHEAD_BYTES + measure(value)
  return 2 * OVERHEAD_BYTES + (value instanceof Uint8Array ? value.byteLength : NUMBER_BYTES)
}
