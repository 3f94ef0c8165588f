/**
 * Imports a database file or a SQL script on every node. An upload that is too large for one log entry is replicated in
 * chunks, which each state machine stages (see staged-loads.ts in src/sql) until the last one arrives. No database
 * changes before then, so an import that fails halfway is simply abandoned.
 */

import { MAINTAINER, type Principal } from '../../api/access/index.ts'
import type { BranchOptions, DatabaseResponse, FileContents, LoadOptions } from '../../api/index.ts'
import {
  type Counters,
  checkNamespace,
  DEFAULT_NAMESPACE,
  DebrosError,
  type DebrosErrorOptions,
  errorMessage,
} from '../../base/index.ts'
import {
  type CallLimits,
  type Consensus,
  callAborted,
  freshRequestId,
  limitsOf,
  principalIn,
} from '../../cluster/index.ts'
import { encodeBranch, isPlainText, type SqlScratch } from '../../sql/index.ts'
import { inPieces, LOAD_PIECE_BYTES, openLoadSource } from './load-source.ts'
import type { LoadSteps, Step } from './load-steps.ts'
import type { Scratches } from './scratches.ts'

/** The default size limit of an import, after decompression. */
const DEFAULT_LOAD_BYTES_MAX = 2 * 1024 * 1024 * 1024
/** The timeout for applying a fully replicated import. Generous, because it may have to run a lot of SQL. */
const LOAD_COMMIT_TIMEOUT_MS = 600_000
const SQLITE_MAGIC = Buffer.from('SQLite format 3\0')
/** The minimum size of a file for `boot`. Anything shorter cannot have a complete header. */
const BOOT_BYTES_MIN = 32

export interface LoadsComponents {
  readonly steps: LoadSteps
  readonly consensus: Consensus
  readonly scratches: Scratches
  readonly counters: Counters
}

interface LoadsInit {
  readonly servedBy: () => string
  readonly trustsIndexes?: boolean | undefined
}

/** One import in progress. */
interface Load {
  readonly isBackup?: boolean | undefined
  readonly loadId: string
  readonly namespace: string
  readonly limits: CallLimits
  readonly principal: Principal
}

export class Loads {
  readonly #components: LoadsComponents
  readonly #servedBy: () => string
  readonly #trustsIndexes: boolean

  constructor(components: LoadsComponents, { servedBy, trustsIndexes = false }: LoadsInit) {
    this.#trustsIndexes = trustsIndexes
    this.#components = components
    this.#servedBy = servedBy
    components.counters.declare('store', ['num_loads', 'num_boots'])
  }

  /** See {@link DatabaseService.load}. */
  async load(source: AsyncIterable<Uint8Array>, options: LoadOptions): Promise<DatabaseResponse> {
    const load = loadOf(options)
    const { bytesMax = DEFAULT_LOAD_BYTES_MAX } = options
    const { kind, chunks } = await openLoadSource(source, bytesMax)
    const response = kind === 'file' ? await this.#loadFile(load, chunks) : await this.#loadText(load, chunks)
    this.#components.counters.add('store', 'num_loads')
    return response
  }

  /** See {@link DatabaseService.examine}. */
  async examine(source: AsyncIterable<Uint8Array>, options: LoadOptions): Promise<FileContents> {
    const { kind, chunks } = await openLoadSource(source, options.bytesMax ?? DEFAULT_LOAD_BYTES_MAX)
    return await this.#withScratch(loadOf(options), async (copy) => {
      await copy.write(chunks)
      if (kind === 'file') {
        await copy.check(options.isBackup)
        return { kind, tables: await copy.contents() }
      }
      await copy.checkText(this.#trustsIndexes)
      return { kind, tables: [] }
    })
  }

  /** See {@link ClusterService.branch}. */
  async branch(from: string, to: string, { replace = false, ...options }: BranchOptions): Promise<void> {
    const load = loadOf({ ...options, namespace: to })
    if (checkNamespace(from) === load.namespace) throw branchRefused(`${from} would be a branch of itself`)
    const data = encodeBranch({ from, replace })
    const { loadId, namespace } = load
    const step = { step: 'commit', loadId, namespace, offset: 0, data, content: 'branch' } as const
    const [failure] = (await this.#commit(load, step)).results
    if (failure?.kind === 'error') throw branchRefused(failure.message)
  }

  /** See {@link DatabaseService.boot}. */
  async boot(source: AsyncIterable<Uint8Array>, options: LoadOptions): Promise<DatabaseResponse> {
    const load = loadOf(options)
    const { consensus, counters } = this.#components
    const checkAlone = (): void => {
      if (!consensus.isLeader) throw bootRefused('not leader')
      if (consensus.config.members.length !== 1) throw bootRefused('not single-node')
    }
    checkAlone()
    const { start, chunks } = await openLoadSource(source, options.bytesMax ?? DEFAULT_LOAD_BYTES_MAX)
    if (start.length < BOOT_BYTES_MIN) throw bootRefused(`only ${start.length} bytes`)
    if (!SQLITE_MAGIC.equals(start.subarray(0, SQLITE_MAGIC.length))) {
      throw new DebrosError('LOAD_INVALID', 'invalid SQLite data')
    }
    const response = await this.#loadFile(load, chunks, checkAlone)
    counters.add('store', 'num_boots')
    return response
  }

  /** Imports a database file. `lastCheck` runs after the file has been validated, right before anything is replicated. */
  async #loadFile(
    load: Load,
    chunks: AsyncIterable<Uint8Array>,
    lastCheck?: () => void,
  ): Promise<DatabaseResponse> {
    return await this.#withScratch(load, async (copy) => {
      await copy.write(chunks)
      await copy.check(load.isBackup)
      lastCheck?.()
      const response = await this.#replicate(load, 'file', copy.file())
      const [failure] = response.results
      if (failure?.kind === 'error') throw loadFailed(failure.message)
      return response
    })
  }

  /**
   * Imports a SQL script. A single-chunk script that needs no inspection is replicated as is. Any other script is first
   * inspected, and rewritten if necessary, in a scratch database's thread.
   */
  async #loadText(load: Load, chunks: AsyncIterable<Uint8Array>): Promise<DatabaseResponse> {
    const pieces = inPieces(chunks, LOAD_PIECE_BYTES)
    const first = (await pieces.next()).value ?? new Uint8Array(0)
    if (first.length === 0) return { results: [], raftIndex: undefined, servedBy: this.#servedBy() }
    const second = await pieces.next()
    if (second.done === true && isPlainText(first)) return await this.#replicate(load, 'text', [first])
    return await this.#withScratch(load, async (copy) => {
      await copy.write(
        (async function* () {
          yield first
          if (second.done !== true) yield second.value
          yield* pieces
        })(),
      )
      return await this.#replicate(load, 'text', await copy.text(this.#trustsIndexes))
    })
  }

  /** Runs `use` with a scratch database, which has its own thread. The thread is terminated if the caller aborts. */
  async #withScratch<T>({ limits }: Load, use: (copy: SqlScratch) => Promise<T>): Promise<T> {
    const { copy, end } = await this.#components.scratches.lend(limits)
    try {
      return await use(copy)
    } catch (error) {
      const isOwn = error instanceof DebrosError && error.code !== 'SQL_SCRATCH_FAILED'
      if (limits.signal?.aborted === true && !isOwn) throw callAborted('not-applied', limits.signal.reason)
      throw error
    } finally {
      await end()
    }
  }

  async #replicate(
    load: Load,
    content: 'file' | 'text',
    chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  ): Promise<DatabaseResponse> {
    const { loadId, namespace } = load
    const pieces = inPieces(chunks, LOAD_PIECE_BYTES)
    let offset = 0
    let isBegun = false
    let piece = await pieces.next()
    let data: Uint8Array = piece.value ?? new Uint8Array(0)
    try {
      // Read one chunk ahead, so that the last chunk is held back for the commit step.
      for (piece = await pieces.next(); piece.done !== true; piece = await pieces.next()) {
        isBegun = true
        await this.#stage(load, { step: 'stage', loadId, namespace, offset, data })
        offset += data.length
        data = piece.value
      }
    } catch (error) {
      if (isBegun) this.#giveUp(load)
      throw error
    }
    return await this.#commit(load, { step: 'commit', loadId, namespace, offset, data, content })
  }

  /** Stages one chunk. Staging changes no database, so any failure is reported as `not-applied`. */
  async #stage(load: Load, step: Extract<Step, { step: 'stage' }>): Promise<void> {
    const { principal, limits } = load
    const refusal = await this.#components.steps
      .stage(step, { principal, needs: [] }, limits)
      .catch(asNotApplied)
    if (refusal !== undefined) throw loadFailed(refusal, { retryable: true })
  }

  async #commit(load: Load, step: Extract<Step, { step: 'commit' }>): Promise<DatabaseResponse> {
    const { principal, limits } = load
    const timeoutMs = Math.max(limits.timeoutMs, LOAD_COMMIT_TIMEOUT_MS)
    const payer = principal === MAINTAINER ? undefined : ''
    try {
      return await this.#components.steps.send(
        step,
        { principal, needs: [], payer },
        { ...limits, timeoutMs },
      )
    } catch (error) {
      if (!(error instanceof DebrosError)) throw error
      if (error.outcome === 'not-applied') {
        if (step.offset > 0) this.#giveUp(load)
      } else if (step.content === 'file') {
        throw loadFailed(error.message, { outcome: 'unknown', cause: error })
      }
      throw error
    }
  }

  /** Discards the import's staged chunks. Best effort, because they expire on all replicas anyway. */
  #giveUp({ loadId, namespace, principal }: Load): void {
    this.#components.steps.abandon({ loadId, namespace }, { principal, needs: [] })
  }
}

function loadOf(options: LoadOptions): Load {
  return {
    loadId: freshRequestId(),
    namespace: checkNamespace(options.namespace ?? DEFAULT_NAMESPACE),
    limits: limitsOf(options),
    principal: principalIn(options),
    isBackup: options.isBackup,
  }
}

function branchRefused(why: string): DebrosError {
  return new DebrosError('BRANCH_REFUSED', `${why}; nothing was copied`)
}

function bootRefused(why: string): DebrosError {
  return new DebrosError('BOOT_REFUSED', why)
}

function loadFailed(
  message: string,
  { retryable = false, outcome = 'not-applied', cause }: DebrosErrorOptions = {},
): DebrosError {
  return new DebrosError('LOAD_FAILED', `the load failed: ${message}`, { retryable, outcome, cause })
}

/** Rethrows a staging error as `not-applied`: even if replicas have staged the chunk, no database has changed. */
function asNotApplied(error: unknown): never {
  if (!(error instanceof DebrosError) || error.outcome === 'not-applied') throw error
  throw loadFailed(errorMessage(error), { retryable: true, cause: error })
}
