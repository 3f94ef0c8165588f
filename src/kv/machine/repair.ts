/**
 * A key-value machine that repairs itself. Its database can be derived from the Raft log plus a snapshot or checkpoint.
 * So if corruption is found, the whole database is rebuilt from them, up to the index it had reached. A partial repair
 * could miss the corruption's consequences, or corruption elsewhere. A checkpoint shares files with the database, so it
 * is verified first.
 *
 * During a repair, changes wait, and reads fail with a retryable error. If no source can be read, the database stays as
 * it is: reads of corrupt records fail, and so do changes that depend on them. The only remedy then is to `restore`
 * another member's state. That state is at a different index, so the rest of the node's state must be replaced too.
 */
import { assert, DebrosError, errorMessage, hasErrorCode, type Logger } from '../../base/index.ts'
import { eraseDatabase, type KvDatabase } from '../leveldb/database.ts'
import type {
  FreeSpaceStep,
  KvApplyItem,
  KvClock,
  KvDigest,
  KvEntry,
  KvListOptions,
  KvMachine,
  KvOrigin,
  KvPage,
  KvSizes,
  KvSnapshot,
  KvStreams,
  KvView,
} from '../types.ts'
import { applySteps } from './expiry.ts'

/** How many commands are replayed at a time. */
const REPLAY_STEP_ITEMS = 256
/**
 * How long to wait after a failed repair. Otherwise, every failed read would cause a whole snapshot to be
 * read again.
 */
const RETRY_AFTER_MS = 60_000

const DAMAGED = 'the key-value store of this node was damaged'
/** The error codes that a read can get while a repair is closing the database. */
const FAILURES = ['KV_NOT_RUNNING', 'KV_ENGINE_FAILED', 'KV_DAMAGED']

interface RepairComponents {
  readonly machine: KvMachine
  readonly database: () => KvDatabase
  readonly origin: () => Promise<KvOrigin>
  readonly logger: Logger
  readonly onLost?: ((error: DebrosError) => void) | undefined
}

export class RepairingKvMachine implements KvMachine {
  readonly #components: RepairComponents
  readonly #machine: KvMachine
  #repairing: Promise<void> | undefined
  /** During a rebuild, the applied index that the state machine had before the repair. */
  #index: number | undefined
  /** Why the repair failed, and when. */
  #failedRepair: { readonly reason: unknown; readonly atMs: number } | undefined
  /** Set if a repair was interrupted, leaving the state machine with only part of its state. */
  #broken: DebrosError | undefined
  #isStarted = false
  #stopping: Promise<void> | undefined
  #repairs = 0

  constructor(components: RepairComponents) {
    this.#components = components
    this.#machine = components.machine
  }

  get appliedIndex(): number {
    return this.#index ?? this.#machine.appliedIndex
  }

  get clock(): KvClock | undefined {
    return this.#machine.clock
  }

  get nextExpiryMs(): number | undefined {
    return this.#machine.nextExpiryMs
  }

  hasApplied(requestId: string): boolean {
    return this.#machine.hasApplied(requestId)
  }

  watch(namespace: string, key: Uint8Array, wake: () => void): () => void {
    return this.#machine.watch(namespace, key, wake)
  }

  readonly streams: KvStreams = {
    has: (stream) => this.#machine.streams.has(stream),
    hasAny: (namespace, kind) => this.#machine.streams.hasAny(namespace, kind),
    names: (namespace) => this.#machine.streams.names(namespace),
    size: (prefix) => this.#machine.streams.size(prefix),
    read: (stream, query) => this.#read(() => this.#machine.streams.read(stream, query)),
    watch: (stream, wake) => this.#machine.streams.watch(stream, wake),
  }

  async view(namespace: string, prefix: Uint8Array): Promise<KvView> {
    const view = await this.#read(() => this.#machine.view(namespace, prefix))
    return { ...view, pages: this.#watched(view.pages) }
  }

  async start(): Promise<void> {
    if (this.#stopping !== undefined) await this.#stopping
    this.#isStarted = true
    this.#broken = undefined
    await this.#machine.start()
  }

  /** Stops the state machine, and abandons any repair in progress. The next start deals with the partial state. */
  stop(): Promise<void> {
    this.#isStarted = false
    if (this.#repairing === undefined) return this.#machine.stop()
    this.#stopping ??= this.#repaired()
      .then(() => this.#machine.stop())
      .finally(() => {
        this.#stopping = undefined
      })
    return this.#stopping
  }

  async apply(items: readonly KvApplyItem[]): ReturnType<KvMachine['apply']> {
    const outcomes: Awaited<ReturnType<KvMachine['apply']>>[number][] = []
    for (const step of applySteps(items)) outcomes.push(...(await this.#applyStep(step)))
    return outcomes
  }

  /** Applies the items atomically. */
  async #applyStep(items: readonly KvApplyItem[]): ReturnType<KvMachine['apply']> {
    for (let isFirst = true; ; isFirst = false) {
      while (this.#repairing !== undefined) await this.#repaired()
      this.#checkIntact()
      try {
        return await this.#machine.apply(items)
      } catch (error) {
        // No item has been applied, so repair and retry. Do so only once, or recurring corruption would cause an
        // endless loop.
        if (!isDamaged(error) || !isFirst || !this.#isStarted) throw error
        await this.#repair(error)
      }
    }
  }

  get(namespace: string, key: Uint8Array): Promise<KvEntry | undefined> {
    return this.#read(() => this.#machine.get(namespace, key))
  }

  async exists(namespace: string, key: Uint8Array): Promise<boolean> {
    return await this.#read(() => this.#machine.exists(namespace, key))
  }

  async list(namespace: string, options?: KvListOptions): Promise<KvPage> {
    return await this.#read(() => this.#machine.list(namespace, options))
  }

  async hasKeys(): Promise<boolean> {
    return await this.#read(() => this.#machine.hasKeys())
  }

  async sizes(maySave: boolean): Promise<ReadonlyMap<string, KvSizes>> {
    return await this.#read(() => this.#machine.sizes(maySave))
  }

  async rewrite(signal: AbortSignal): Promise<void> {
    await this.#read(async () => await this.#machine.rewrite?.(signal))
  }

  async freeSpace(step: FreeSpaceStep, sinceMs: number): Promise<boolean> {
    return await this.#read(async () => (await this.#machine.freeSpace?.(step, sinceMs)) ?? false)
  }

  async digest(): Promise<KvDigest> {
    return await this.#read(() => this.#machine.digest())
  }

  async snapshot(): Promise<KvSnapshot> {
    while (this.#repairing !== undefined) await this.#repaired()
    this.#checkIntact()
    const snapshot = await this.#machine.snapshot()
    return {
      ...snapshot,
      chunks: () => this.#watched(snapshot.chunks()),
      contents: () => this.#watched(snapshot.contents()),
    }
  }

  async checkpoint(): Promise<number> {
    while (this.#repairing !== undefined) await this.#repaired()
    this.#checkIntact()
    return await this.#machine.checkpoint()
  }

  async restore(chunks: AsyncIterable<Uint8Array>, appliedIndex: number): Promise<void> {
    const before = this.appliedIndex
    while (this.#repairing !== undefined) await this.#repaired()
    if (this.#broken !== undefined || this.#failedRepair !== undefined) {
      return await this.#replacing(() => this.#replace({ chunks, appliedIndex }))
    }
    // A repair may have finished while this call waited, perhaps using this same snapshot. Skip the restore if that
    // repair has already brought the store up to the snapshot's index.
    if (this.appliedIndex > before && this.appliedIndex >= appliedIndex) return
    try {
      await this.#machine.restore(chunks, appliedIndex)
    } catch (error) {
      if (!isDamaged(error)) throw error
      await this.#repair(error)
      if (this.appliedIndex < appliedIndex) throw error
    }
  }

  async #read<T>(read: () => Promise<T>): Promise<T> {
    this.#checkIntact()
    if (this.#repairing !== undefined) throw underRepair()
    const repairs = this.#repairs
    try {
      return await read()
    } catch (error) {
      throw this.#handleReadError(error, repairs)
    }
  }

  async *#watched<T>(chunks: AsyncIterable<T>): AsyncGenerator<T, void> {
    const repairs = this.#repairs
    try {
      yield* chunks
    } catch (error) {
      throw this.#handleReadError(error, repairs)
    }
  }

  /** Handles corruption that a read has found. Returns the error for its caller. */
  #handleReadError(error: unknown, repairs: number): unknown {
    if (!this.#isStarted) return error
    const isOvertaken = this.#repairing !== undefined || this.#repairs !== repairs
    if (isOvertaken && FAILURES.some((code) => hasErrorCode(error, code))) return underRepair(error)
    if (!isDamaged(error)) return error
    if (this.#failedRepair !== undefined && performance.now() - this.#failedRepair.atMs < RETRY_AFTER_MS) {
      return notRepaired(error, this.#failedRepair.reason)
    }
    this.#repair(error).catch(() => {}) // logged; later readers get the error again
    return underRepair(error)
  }

  #checkIntact(): void {
    if (this.#broken !== undefined) throw this.#broken
  }

  /** Resolves once no repair is running, whatever the result. */
  async #repaired(): Promise<void> {
    while (this.#repairing !== undefined) await this.#repairing.catch(() => {})
  }

  /** Starts a repair, or joins the one in progress. Rejects with `KV_DAMAGED` if no repair is possible. */
  #repair(found: DebrosError): Promise<void> {
    return this.#repairing ?? this.#replacing(() => this.#rebuild(found))
  }

  #replacing(replace: () => Promise<void>): Promise<void> {
    assert(this.#repairing === undefined, 'one repair at a time')
    this.#repairing = replace().finally(() => {
      this.#repairing = undefined
      this.#index = undefined
    })
    return this.#repairing
  }

  /** Erases a store that cannot be repaired, and restores it from the snapshot. */
  async #replace({ chunks, appliedIndex }: NonNullable<KvOrigin['snapshot']>): Promise<void> {
    try {
      await this.#machine.stop()
      this.#index = this.#machine.appliedIndex
      await eraseDatabase(this.#components.database())
      await this.#machine.start()
      await this.#machine.restore(this.#untilStopped(chunks), appliedIndex)
    } catch (error) {
      this.#broken ??= notRepaired(new DebrosError('KV_DAMAGED', DAMAGED), error)
      throw error
    }
    this.#markIntact()
  }

  #markIntact(): void {
    this.#repairs++
    this.#broken = undefined
    this.#failedRepair = undefined
  }

  async #rebuild(found: DebrosError): Promise<void> {
    const { database, logger } = this.#components
    const begunMs = performance.now()
    logger.error(
      { error: found.message },
      'the key-value store is corrupt; rebuilding it from local data and the Raft log',
    )
    const origin = await this.#findOrigin(found)
    let index: number
    try {
      await this.#machine.stop() // this also ends the change in progress
      index = this.#machine.appliedIndex
      this.#index = index
      this.#checkStarted()
      const db = database()
      const isReverted = needsCheckpoint(origin)
      if (isReverted) await db.checkpoints?.revert()
      else await eraseDatabase(db)
      await this.#machine.start()
      if (isReverted) await this.#checkReverted(origin)
      await this.#build(origin, index)
    } catch (error) {
      this.#broken = notRepaired(found, error)
      if (this.#isStarted) {
        logger.error(
          { error: errorMessage(error) },
          'rebuilding the key-value store failed; this node needs a snapshot from another member',
        )
        this.#components.onLost?.(this.#broken)
      }
      throw this.#broken
    } finally {
      await origin.release()
    }
    this.#markIntact()
    const tookMs = Math.round(performance.now() - begunMs)
    logger.info({ index, tookMs }, 'rebuilt the key-value store')
  }

  /** Finds a source to rebuild from. If none reaches the applied index, rejects and leaves the current state as it is. */
  async #findOrigin(found: DebrosError): Promise<KvOrigin> {
    const { database, logger, onLost } = this.#components
    let origin: KvOrigin | undefined
    let isLost = true
    try {
      origin = await this.#components.origin()
      isLost = origin.through >= this.#machine.appliedIndex
      if (!isLost) throw new Error('the log has not reached that index again')
      if (needsCheckpoint(origin)) await checkCheckpoint(database())
      return origin
    } catch (reason) {
      await origin?.release()
      this.#failedRepair = { reason, atMs: performance.now() }
      logger.error(
        { error: errorMessage(reason) },
        'cannot rebuild the corrupt key-value store from local data; reads of corrupt keys fail until a retry succeeds or another member sends a snapshot',
      )
      const error = notRepaired(found, reason)
      if (isLost) onLost?.(error)
      throw error
    }
  }

  async #checkReverted({ since = 0 }: KvOrigin): Promise<void> {
    const { appliedIndex } = this.#machine
    if (appliedIndex < since)
      throw new Error(`its checkpoint ends at index ${appliedIndex}, and the log begins after ${since}`)
    await this.#machine.digest() // reads, and so verifies, every record
  }

  async #build({ snapshot, items, knownThrough }: KvOrigin, reached: number): Promise<void> {
    const index = knownThrough?.(reached) ?? reached
    if (snapshot !== undefined) {
      await this.#machine.restore(this.#untilStopped(snapshot.chunks), snapshot.appliedIndex)
    }
    let step: KvApplyItem[] = []
    for (const item of items(index)) {
      step.push(item)
      if (step.length < REPLAY_STEP_ITEMS) continue
      this.#checkStarted()
      await this.#machine.apply(step)
      step = []
    }
    await this.#machine.apply(step)
    if (this.#machine.appliedIndex < index) await this.#machine.apply([{ index, command: undefined }])
    assert(this.#machine.appliedIndex >= index, 'the applied index never goes back')
  }

  async *#untilStopped(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of chunks) {
      this.#checkStarted()
      yield chunk
    }
  }

  #checkStarted(): void {
    if (!this.#isStarted) throw new Error('the node is stopping')
  }
}

function isDamaged(error: unknown): error is DebrosError {
  return hasErrorCode(error, 'KV_DAMAGED')
}

function underRepair(cause?: unknown): DebrosError {
  const what = isDamaged(cause) ? cause.message : DAMAGED
  return new DebrosError('KV_DAMAGED', `${what}; it is being rebuilt, try again shortly`, {
    retryable: true,
    cause,
  })
}

function notRepaired(found: DebrosError, cause: unknown): DebrosError {
  const message = `${found.message}. This node cannot rebuild it: ${errorMessage(cause)}. It needs the state of another member`
  return new DebrosError('KV_DAMAGED', message, { cause })
}

function needsCheckpoint({ snapshot, since = 0 }: KvOrigin): boolean {
  return snapshot === undefined && since > 0
}

async function checkCheckpoint({ checkpoints }: KvDatabase): Promise<void> {
  if (!(await checkpoints?.exists()))
    throw new Error('it has no checkpoint, and the log does not go back far enough')
  await checkpoints?.check?.()
}
