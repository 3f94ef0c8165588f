/**
 * Manages a key-value machine's database: opens and closes it, allows one change at a time, and translates LevelDB's
 * errors into the machine's.
 */
import { assert, DebrosError, errorMessage, type Logger } from '../../base/index.ts'
import {
  eraseDatabase,
  isDamage,
  type KvCheckpoints,
  type KvDatabase,
  type KvDatabaseSnapshot,
  openError,
} from '../leveldb/database.ts'
import { SystemRestarted } from '../record.ts'
import { EMPTY } from './recovery.ts'

const DAMAGED = 'it was corrupt'

interface RunningDatabaseComponents {
  /** Creates the database without opening it. */
  readonly database: () => KvDatabase
  readonly logger: Logger
  /**
   * Loads the open database. If its state cannot be trusted, returns the reason, or {@link EMPTY} if there is no state.
   * `isCheckpoint` says that the database was just reverted to its checkpoint.
   */
  readonly recover: (db: KvDatabase, from: { readonly isCheckpoint: boolean }) => Promise<string | undefined>
  /** Resets the database to an empty state. */
  readonly begin: (db: KvDatabase) => Promise<void>
  /** Called when reads are no longer possible. */
  readonly onClosing: () => void
}

export interface HeldSnapshot {
  readonly snapshot: KvDatabaseSnapshot
  /** Idempotent. */
  release(): void
}

/** It is closed when its last holder releases it. */
interface SharedSnapshot {
  readonly snapshot: KvDatabaseSnapshot
  holders: number
}

export class RunningDatabase {
  readonly #components: RunningDatabaseComponents
  readonly #location: string
  #started: Promise<void> | undefined
  #stopping: Promise<void> | undefined
  #db: KvDatabase | undefined
  /** The call that is currently changing the state, if there is one. */
  #change: Promise<unknown> | undefined
  /** The pre-restore snapshot that serves reads until the restore succeeds. The restore is one of its holders. */
  #view: SharedSnapshot | undefined
  /** Set once a write has failed, which leaves the database in an unknown state. */
  #failure: DebrosError | undefined
  readonly #readers = new Set<Promise<unknown>>()
  readonly #releases = new Set<Promise<void>>()

  /** `location` is the database's path, for error messages. */
  constructor(components: RunningDatabaseComponents, location: string) {
    this.#components = components
    this.#location = location
  }

  get isRestoring(): boolean {
    return this.#view !== undefined
  }

  isOpen(db: KvDatabase): boolean {
    return this.#db === db
  }

  start(): Promise<void> {
    if (this.#started !== undefined) return this.#started
    // Ignore the error of a pending `stop`: it goes to the caller of `stop`.
    const stopped = this.#stopping?.catch(() => {}) ?? Promise.resolve()
    const started = stopped.then(() => this.#open())
    this.#started = started
    started.catch(() => {
      if (this.#started === started) this.#started = undefined
    })
    return started
  }

  stop(): Promise<void> {
    if (this.#started === undefined) return this.#stopping ?? Promise.resolve()
    // A failed start has left nothing to stop.
    const stopping = this.#started.then(
      () => this.#close(),
      () => {},
    )
    this.#started = undefined
    this.#stopping = stopping.finally(() => {
      this.#stopping = undefined
    })
    return this.#stopping
  }

  async #open(): Promise<void> {
    const db = this.#components.database()
    const distrust = await this.#recover(db, { isCheckpoint: false })
    if (distrust !== undefined) await this.#replace(db, distrust)
    this.#view = undefined
    this.#failure = undefined
    this.#db = db
  }

  /** Opens and loads the database. If its contents cannot be used, returns the reason. */
  async #recover(db: KvDatabase, from: { readonly isCheckpoint: boolean }): Promise<string | undefined> {
    const { logger, recover } = this.#components
    return await this.#opening(db, async () => {
      try {
        await db.open()
        return await recover(db, from)
      } catch (error) {
        if (error instanceof SystemRestarted) return error.message
        if (!isDamage(error)) throw error
        logger.error(
          { location: this.#location, error: errorMessage(error) },
          'the key-value store is corrupt; reverting to its checkpoint, if there is one',
        )
        return DAMAGED
      }
    })
  }

  /** Replaces an untrusted state with the checkpoint, or with an empty state if there is no checkpoint. */
  async #replace(db: KvDatabase, distrust: string): Promise<void> {
    const { logger, begin } = this.#components
    const location = this.#location
    const { checkpoints } = db
    const hasCheckpoint = (await checkpoints?.exists()) ?? false
    if (checkpoints !== undefined && hasCheckpoint) {
      const isReverted = await this.#opening(db, async () => {
        await db.close()
        return await revert(checkpoints, { isSuspect: distrust === DAMAGED })
      })
      if (isReverted && (await this.#recover(db, { isCheckpoint: true })) === undefined) {
        logger.info({ location, reason: distrust }, 'reverted the key-value store to its last checkpoint')
        return
      }
      logger.error(
        { location },
        'the key-value checkpoint is corrupt; discarding it and rebuilding the store',
      )
    }
    const isNew = distrust === EMPTY && !hasCheckpoint
    await this.#opening(db, async () => {
      if (!isNew) {
        await db.close()
        await eraseDatabase(db)
        await db.open()
      }
      await begin(db)
    })
    if (isNew) return
    logger.info(
      { location, reason: distrust },
      'reset the key-value store; it will be rebuilt from a snapshot and the Raft log',
    )
  }

  /** Runs a step of opening the database, and closes it if the step fails. */
  async #opening<T>(db: KvDatabase, step: () => Promise<T>): Promise<T> {
    try {
      return await step()
    } catch (error) {
      await db.close().catch(() => {}) // the first error is more informative
      throw error instanceof DebrosError ? error : openError(this.#location, error)
    }
  }

  async #close(): Promise<void> {
    const db = this.#db
    this.#db = undefined
    this.#components.onClosing()
    // Wait for changes and readers to release their resources. Their errors go to their own callers.
    await Promise.allSettled([this.#change, ...this.#readers])
    await Promise.allSettled(this.#releases)
    await db?.close()
  }

  /** Returns the open database. Throws `KV_NOT_RUNNING`, or the earlier write error that left the state unknown. */
  running(): KvDatabase {
    if (this.#failure !== undefined) throw this.#failure
    if (this.#db !== undefined) return this.#db
    throw kvNotRunning()
  }

  /** Returns the database for a read of the whole state. No change may be in progress. */
  settled(): KvDatabase {
    const db = this.running()
    assert(this.#change === undefined, 'the whole state is read between changes')
    assert(this.#view === undefined, 'a state half restored is not read')
    return db
  }

  /** Runs a read. During a restore, the callback gets a snapshot of the previous state, and must read from it. */
  async read<T>(read: (db: KvDatabase, snapshot: KvDatabaseSnapshot | undefined) => Promise<T>): Promise<T> {
    const db = this.running()
    const held = this.#view && this.hold(db)
    try {
      return await read(db, held?.snapshot)
    } catch (error) {
      throw this.readError(db, error)
    } finally {
      held?.release()
    }
  }

  /** The state that reads see now, for a read of several steps. It stays readable if a restore begins or ends. */
  hold(db: KvDatabase): HeldSnapshot {
    const shared = this.#view ?? { snapshot: db.snapshot(), holders: 0 }
    shared.holders++
    let isHeld = true
    const release = (): void => {
      if (isHeld) this.#letGo(shared)
      isHeld = false
    }
    return { snapshot: shared.snapshot, release }
  }

  #letGo(shared: SharedSnapshot): void {
    if (--shared.holders === 0) this.release(shared.snapshot)
  }

  /**
   * Converts a read's error. If `stop` has closed the database meanwhile, the error is no sign of corruption, and
   * becomes `KV_NOT_RUNNING`.
   */
  readError(db: KvDatabase, error: unknown): DebrosError {
    return this.#db === db ? this.failure(error) : kvNotRunning()
  }

  async change<T>(change: (db: KvDatabase) => Promise<T>): Promise<T> {
    const db = this.running()
    assert(this.#change === undefined, 'changes are made one at a time')
    const changed = change(db)
    this.#change = changed
    try {
      return await changed
    } finally {
      this.#change = undefined
    }
  }

  /**
   * Runs a write that is part of a change. After a failure, the database is not used again, because it might lose later
   * writes.
   */
  async write<T>(run: () => Promise<T>): Promise<T> {
    try {
      return await run()
    } catch (error) {
      this.#failure = this.failure(error)
      throw this.#failure
    }
  }

  /** Pins the current state for reads until a restore succeeds, across failed attempts. */
  beginRestore(db: KvDatabase): void {
    this.#view ??= { snapshot: db.snapshot(), holders: 1 }
  }

  endRestore(): void {
    if (this.#view !== undefined) this.#letGo(this.#view)
    this.#view = undefined
  }

  /** Releases the snapshot when `reading` has ended. `stop` waits for that. */
  releaseAfter<T>(reading: Promise<T>, snapshot: KvDatabaseSnapshot): Promise<T> {
    return this.#stopAfter(reading.finally(() => this.release(snapshot)))
  }

  /** Makes the current state durable. `index` is the state's applied index. */
  async checkpoint(index: number): Promise<void> {
    const { checkpoints } = this.settled()
    if (checkpoints === undefined) return
    try {
      await this.#stopAfter(checkpoints.take(index).durable)
    } catch (cause) {
      throw new DebrosError(
        'KV_CHECKPOINT_FAILED',
        `cannot make the key-value store in ${this.#location} durable: ${errorMessage(cause)}. The last durable ` +
          'copy of it remains, and the store still works',
        { retryable: true, cause },
      )
    }
  }

  #stopAfter<T>(reading: Promise<T>): Promise<T> {
    const read = reading.finally(() => this.#readers.delete(read))
    this.#readers.add(read)
    return read
  }

  /** Closes the snapshot. Calls in flight finish, but later ones fail. */
  release(snapshot: KvDatabaseSnapshot): void {
    const release = snapshot
      .close()
      .catch((error: unknown) => {
        // A leaked snapshot only wastes disk space until the database is closed.
        this.#components.logger.warn(
          { error: errorMessage(error) },
          'releasing a LevelDB snapshot failed; it may hold disk space until the node restarts',
        )
      })
      .finally(() => this.#releases.delete(release))
    this.#releases.add(release)
  }

  /** Converts a database error into the error that the key-value state machine reports. */
  failure(cause: unknown): DebrosError {
    const store = `the key-value store in ${this.#location}`
    if (isDamage(cause)) {
      return new DebrosError('KV_DAMAGED', `${store} is damaged: ${errorMessage(cause)}`, { cause })
    }
    return new DebrosError('KV_ENGINE_FAILED', `${store} failed: ${errorMessage(cause)}`, { cause })
  }
}

/**
 * Reverts the database to its checkpoint. `isSuspect` means that the database was corrupt, so the checkpoint, which
 * shares files with it, is checked first. Returns false if the checkpoint is corrupt too.
 */
async function revert(
  checkpoints: KvCheckpoints,
  { isSuspect }: { readonly isSuspect: boolean },
): Promise<boolean> {
  try {
    if (isSuspect) await checkpoints.check?.()
  } catch (error) {
    if (!isDamage(error)) throw error
    return false
  }
  await checkpoints.revert()
  return true
}

export function kvNotRunning(): DebrosError {
  return new DebrosError('KV_NOT_RUNNING', 'the key-value store is not running', { retryable: true })
}

export async function* mapErrors<T>(
  parts: AsyncIterable<T>,
  map: (error: unknown) => unknown,
): AsyncGenerator<T, void> {
  try {
    yield* parts
  } catch (error) {
    throw map(error)
  }
}
