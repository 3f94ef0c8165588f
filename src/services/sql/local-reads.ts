/**
 * Serves reads from this node's databases, once they are fresh enough for the read's consistency level. Every read names
 * its authorization, which is reauthorized after the data was read.
 */

import { type Authorization, type Reauthorizer, reauthorized } from '../../api/access/index.ts'
import {
  type DatabaseResponse,
  DEFAULT_READ_LEVEL,
  type ReadLevel,
  type ReadOptions,
  type SqlRequest,
} from '../../api/index.ts'
import { DebrosError, SharedLimit, waitWithin } from '../../base/index.ts'
import { randomUint32 } from '../../base/system/index.ts'
import {
  type CallLimits,
  type Command,
  type Consensus,
  callAborted,
  callTimeout,
  freshRequestId,
  limitsOf,
  type NodeStateMachine,
  type Prepared,
  type Router,
  sqlScope,
  untilLeading,
  untilResumed,
} from '../../cluster/index.ts'
import {
  monotonicMs,
  SQL_STEPS_PER_MILLISECOND,
  type SqlMachine,
  type SqlQueryOptions,
  type SqlRows,
} from '../../sql/index.ts'
import type { TimeLimits } from './time-limits.ts'

/** The most reads waiting for the SQL worker. Further ones are rejected as busy. */
const READS_IN_FLIGHT_MAX = 4_096
/** Statements are stopped this long after their caller's timeout, so that the caller gets that error. */
const STOP_DELAY_MS = 100

interface LocalReadsComponents {
  readonly consensus: Consensus
  readonly identity: Reauthorizer
  readonly router: Router
  readonly sql: SqlMachine
  readonly stateMachine: NodeStateMachine
}

export type Reading = Pick<Prepared, 'request' | 'executionTimeoutMs'> &
  Pick<SqlQueryOptions, 'timeMs' | 'seed'> & { readonly authorization: Authorization }

type LocalResult = Pick<DatabaseResponse, 'results' | 'raftIndex'>

type ReadMarker = Omit<Extract<Command, { kind: 'sql' }>, 'kind'>

export class LocalReads {
  readonly #components: LocalReadsComponents
  readonly #selfId: string
  readonly #timeLimits: TimeLimits
  readonly #inFlight = new SharedLimit(READS_IN_FLIGHT_MAX, () => {
    return new DebrosError('RAFT_BUSY', 'too many reads are waiting; try again shortly', { retryable: true })
  })

  constructor(components: LocalReadsComponents, init: { selfId: string; timeLimits: TimeLimits }) {
    this.#components = components
    this.#selfId = init.selfId
    this.#timeLimits = init.timeLimits
  }

  /**
   * Resolves the read level. `auto` means `weak` on a voter and `none` on a learner. Restricted callers never read
   * through the log, so their `strong` becomes `linearizable`.
   */
  effectiveLevel(level = DEFAULT_READ_LEVEL, caller?: SqlRequest['caller']): Exclude<ReadLevel, 'auto'> {
    if (level === 'strong' && caller !== undefined) return 'linearizable'
    if (level !== 'auto') return level
    return this.#components.consensus.config.learners.includes(this.#selfId) ? 'none' : 'weak'
  }

  /** Waits until this node has replayed everything that it had applied before its restart. */
  resumed(namespace: string, options: ReadOptions): Promise<void> {
    return untilResumed(this.#components.consensus, limitsOf(options), sqlScope(namespace))
  }

  /** Serves a read at consistency level `none`. */
  async readStale(reading: Reading, options: ReadOptions): Promise<LocalResult> {
    await this.resumed(reading.request.namespace, options)
    this.#checkFreshness(options)
    return await this.read(reading, options.signal)
  }

  /** Serves a read at consistency level `weak`, on the leader. */
  async asLeader(reading: Reading, limits: CallLimits): Promise<LocalResult> {
    await untilLeading(this.#components.consensus, limits)
    return await this.read(reading, limits.signal)
  }

  /**
   * Serves a linearizable read on any node: gets a read index, and waits until the namespace's entries are applied up
   * to that index.
   */
  async linearizable(reading: Reading, options: ReadOptions, limits: CallLimits): Promise<LocalResult> {
    await this.untilRead(reading.request.namespace, options, limits)
    return await this.read(reading, options.signal)
  }

  async untilRead(namespace: string, options: ReadOptions, limits: CallLimits): Promise<void> {
    const { consensus, router } = this.#components
    const timeoutMs = Math.min(limits.timeoutMs, options.linearizableTimeoutMs ?? limits.timeoutMs)
    const scope = sqlScope(namespace)
    await router.attempt((left) => consensus.readIndex(left, scope), { ...limits, timeoutMs }, 'read')
  }

  /**
   * Streams the statement's rows from the local database. The read is never forwarded: any node can catch up to the
   * leader's state, which avoids sending large results between nodes.
   */
  async *stream(
    { request, executionTimeoutMs, authorization }: Reading,
    level: Exclude<ReadLevel, 'auto' | 'strong'>,
    options: ReadOptions,
  ): AsyncGenerator<SqlRows> {
    await this.#untilFresh(request.namespace, level, options)
    const { caller, namespace, statements, transaction, qualifyColumns } = request
    const [statement] = statements
    if (statement === undefined) return
    const { runMs = Number.POSITIVE_INFINITY, ...limits } = this.#timeLimits.ofRead(request)
    const rows = this.#components.sql
      .stream(namespace, statement, {
        caller,
        transaction,
        qualifyColumns,
        signal: options.signal,
        runMs: Math.min(runMs, executionTimeoutMs || runMs),
        ...limits,
      })
      [Symbol.asyncIterator]()
    const read = () => reauthorized(this.#components.identity, authorization, rows.next())
    try {
      for (let next = await this.#counted(request, read); next.done !== true; next = await read())
        yield next.value
    } catch (error) {
      if (!(error instanceof DebrosError) || error.code !== 'SQL_FAILED') throw error
      const message = this.#timeLimits.explain(request, error)
      throw new DebrosError('SQL_FAILED', message, { details: error.details, cause: error })
    } finally {
      await rows.return?.()
    }
  }

  async #untilFresh(namespace: string, level: ReadLevel, options: ReadOptions): Promise<void> {
    if (level === 'none') {
      await this.resumed(namespace, options)
      this.#checkFreshness(options)
      return
    }
    const { consensus } = this.#components
    const isFresh = level === 'weak' && consensus.leaseMs > 0
    if (!isFresh) await this.untilRead(namespace, options, limitsOf(options))
  }

  /**
   * Serves a read at level `strong` by logging a marker entry without statements. Once the marker is applied here, the
   * database contains everything committed before it, and the read runs like any other.
   */
  async throughLog(
    { request, authorization }: Pick<Reading, 'request' | 'authorization'>,
    since: number,
    { timeoutMs, signal }: CallLimits,
    commit: (entry: ReadMarker) => Promise<LocalResult>,
  ): Promise<LocalResult> {
    if (signal?.aborted === true) throw callAborted('not-applied', signal.reason)
    const began = performance.now()
    const seed = randomUint32()
    const timeMs = Date.now()
    // Reads are not deduplicated, so each gets a fresh id, even if the caller chose one.
    const tag = { id: freshRequestId(), since, timeMs }
    const place = await commit({
      request: tag,
      sql: { ...request, statements: [], stepsMax: 0, timeMs, seed },
    })
    const isLate = AbortSignal.timeout(Math.max(1, Math.ceil(timeoutMs - (performance.now() - began))))
    const { stepsMax = 0 } = request
    const reading = {
      request,
      authorization,
      executionTimeoutMs: stepsMax / SQL_STEPS_PER_MILLISECOND,
      timeMs,
      seed,
    }
    try {
      const { results } = await this.read(reading, signal ? AbortSignal.any([signal, isLate]) : isLate)
      return { results, raftIndex: place.raftIndex }
    } catch (error) {
      if (isLate.aborted && !signal?.aborted) throw callTimeout(timeoutMs, 'not-applied')
      throw error
    }
  }

  /** Returns the error of each statement that does not compile. */
  parse({
    request,
    authorization,
  }: Pick<Reading, 'authorization'> & { readonly request: Pick<SqlRequest, 'namespace' | 'statements'> }) {
    const { identity, sql } = this.#components
    const { namespace, statements } = request
    return this.#counted(request, () =>
      reauthorized(identity, authorization, sql.parse(namespace, statements)),
    )
  }

  /** Runs `ask`, counting it towards the limit on reads in flight. Throws `RAFT_BUSY`. */
  async #counted<T>(
    of: Pick<SqlRequest, 'namespace' | 'caller' | 'publicCaller'>,
    ask: () => Promise<T>,
  ): Promise<T> {
    const release = this.#inFlight.take(
      this.#components.sql.holderOf?.(of.namespace, of.caller ?? of.publicCaller),
    )
    try {
      return await ask()
    } finally {
      release()
    }
  }

  /** Like {@link read}, but rejects with `CALL_TIMEOUT`. A deadline stops the statements, since a signal per read is costly. */
  readWithin(
    { request, executionTimeoutMs, authorization }: Reading,
    { timeoutMs, signal }: CallLimits,
  ): Promise<LocalResult> {
    const reading = {
      request,
      authorization,
      executionTimeoutMs: Math.min(executionTimeoutMs || Infinity, timeoutMs + STOP_DELAY_MS),
    }
    return waitWithin({ timeoutMs, signal: undefined }, this.read(reading, signal))
  }

  /** Reads the local state, which must be fresh enough. An abort frees the read's thread for others. */
  async read(
    { request, executionTimeoutMs, timeMs, seed, authorization }: Reading,
    signal: AbortSignal | undefined,
  ): Promise<LocalResult> {
    const { batch, caller, namespace, statements, transaction, qualifyColumns = false } = request
    const options = {
      batch,
      caller,
      transaction,
      qualifyColumns,
      signal,
      deadlineMs: executionTimeoutMs > 0 ? monotonicMs() + executionTimeoutMs : undefined,
      timeMs,
      seed,
      ...this.#timeLimits.ofRead(request),
    }
    const { identity, sql } = this.#components
    const results = await this.#counted(request, () =>
      reauthorized(identity, authorization, sql.query(namespace, statements, options)),
    )
    return {
      results: this.#timeLimits.explained({ ...request, mode: 'query' }, results),
      raftIndex: undefined,
    }
  }

  #checkFreshness({ freshnessMs = 0, freshnessStrict = false }: ReadOptions): void {
    const { consensus, stateMachine } = this.#components
    if (freshnessMs === 0 || consensus.isLeader) return
    const { lastContactMs, commit, applied } = consensus.status
    const silent = lastContactMs === undefined || lastContactMs > freshnessMs
    const { lastAppliedTimeMs, lastCommandTimeMs } = stateMachine
    const lagging =
      freshnessStrict && applied !== commit && lastAppliedTimeMs - lastCommandTimeMs > freshnessMs
    if (silent || lagging) {
      throw new DebrosError('SQL_STALE_READ', 'stale read: this node is not as fresh as requested', {
        retryable: true,
      })
    }
  }
}
