/**
 * Writes that do not fit in a log entry. They go through the log in pieces, as loads do, and are applied as
 * one request when the last piece has arrived. The node that received the request cuts it up, so that the
 * leader, which has the most work, never handles more at a time than for other writes.
 */
import { setImmediate } from 'node:timers/promises'
import type { DatabaseResponse, SqlRequest, StatementInput } from '../../api/index.ts'
import { payerFor } from '../../auth/index.ts'
import { countdown, DebrosError, FairScheduler } from '../../base/index.ts'
import {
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
 * A write with more statements and parameters than this is also split, however short they are. Forwarding it whole
 * would take some microseconds for each on the leader's main thread, which delays heartbeats.
 */
const ENTRY_VALUES_MAX = 50_000
/** Room for what the leader adds to an entry: its clock, a seed, an index. */
const STAMP_BYTES = 64
/** An entry's overhead per offline write, beyond statements and effects. It also bounds the sync client's own fields. */
const DEVICE_WRITE_BYTES = 64
const WAITING_MAX = 64

export class LargeRequests {
  readonly #steps: LoadSteps
  /** Room for the request in an entry. */
  readonly #roomBytes: number
  /** Staging slots are few, and a share that is waiting for the log must not hold them all. */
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
   * Whether the request may be too large for an entry. Throws `RAFT_ENTRY_TOO_LARGE` if it is too large even
   * for pieces.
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
   * Returns undefined, and does nothing, if the request fits in an entry after all. `since`: see
   * `sinceFirst`.
   */
  async write(
    { request, requestId, principal }: Pick<Prepared, 'request' | 'requestId' | 'principal'>,
    { timeoutMs, signal }: CallLimits,
    since: ReturnType<typeof sinceFirst>,
    sharer?: LogSharer,
  ): Promise<DatabaseResponse | undefined> {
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
      principal,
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
      this.#steps.abandon(load, options) // after the last piece, if that is in the log
      throw error
    }
  }

  /** Returns no pieces if the request fits in an entry. Yields to the event loop while encoding. */
  async #piecesOf(request: SqlRequest, id: string): Promise<Uint8Array[]> {
    const tag = { id, since: 0, timeMs: 0 }
    const parts: Uint8Array[] = []
    let bytes = 0
    for (const part of encodeSqlParts({ request: tag, command: { ...request, timeMs: 0, seed: 0 } })) {
      parts.push(part)
      bytes += part.length
      await setImmediate()
    }
    const needsPieces = bytes > this.#roomBytes || (hasMany(request.statements) && this.#steps.takeRequests)
    if (!needsPieces) return []
    const pieces: Uint8Array[] = []
    const pieceBytes = Math.min(LOAD_PIECE_BYTES, Math.floor(this.#roomBytes / 2))
    for await (const piece of inPieces(parts, pieceBytes)) pieces.push(piece)
    return pieces
  }
}

function hasMany(statements: readonly SqlStatement[]): boolean {
  let values = statements.length
  for (const { positional, named } of statements) {
    values += positional.length
    for (const _ in named) values++
    if (values > ENTRY_VALUES_MAX) return true
  }
  return false
}

/** A piece may have been staged, but the request was not applied. */
function notApplied(error: unknown, timeoutMs: number): unknown {
  if (!(error instanceof DebrosError) || error.outcome === 'not-applied') return error
  if (error.code === 'CALL_ABORTED') return callAborted('not-applied', error.cause)
  return error.code === 'CALL_TIMEOUT' ? callTimeout(timeoutMs, 'not-applied') : leaderNotFound(error)
}

/** The size of a number, and roughly what a log entry adds to each value. */
const NUMBER_BYTES = 8
const OVERHEAD_BYTES = 8
/** The most UTF-8 bytes per UTF-16 code unit. */
const UTF8_BYTES_MAX = 3

/** An upper bound of the statements' size in a log entry. */
export function entryBytesOf(statements: readonly StatementInput[]): number {
  return measured(statements, Buffer.byteLength)
}

/** A looser bound, up to three times as high, but much faster to compute. */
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
    for (const name in named) bytes += measure(name) + valueBytes(named[name] as SqlParameter, measure) // it is one of its own names
  }
  return bytes
}

function valueBytes(value: SqlParameter, measure: Measure): number {
  if (typeof value === 'string') return 2 * OVERHEAD_BYTES + measure(value)
  return 2 * OVERHEAD_BYTES + (value instanceof Uint8Array ? value.byteLength : NUMBER_BYTES)
}
