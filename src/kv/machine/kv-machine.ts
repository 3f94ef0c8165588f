/**
 * The key-value state machine on an abstract-level database: reads, snapshots and digests. `running-database.ts` opens
 * and closes the database, `replicated-state.ts` applies log entries to it.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { assert, type DebrosError, type Logger } from '../../base/index.ts'
import type { OutcomeLimits, RequestOutcome } from '../../raft/dedup/index.ts'
import { APPLIED_KEY, CALLERS_KEYS, concat, keyText, namespacePrefix } from '../keys.ts'
import { type KvDatabase, readRange } from '../leveldb/database.ts'
import { readBootId } from '../leveldb/level-files.ts'
import { decodeStored } from '../record.ts'
import { readHeads } from '../streams/read-stream.ts'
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
  KvResult,
  KvSizes,
  KvSnapshot,
  KvStreams,
  KvView,
} from '../types.ts'
import { BEGIN_REPLACING, decodeApplied, endReplacing } from './applied.ts'
import { firstToExpire } from './expiry.ts'
import { pagesOf, parseList, readPage } from './list.ts'
import { begin, clearState, type Recovered, recover } from './recovery.ts'
import { RepairingKvMachine } from './repair.ts'
import { KvState } from './replicated-state.ts'
import { kvNotRunning, mapErrors, RunningDatabase } from './running-database.ts'
import { NamespaceSizes } from './sizes.ts'
import { encodeKvSnapshot, restoreState } from './snapshot-format.ts'
import { contentsOf, digestOf, readState, type StateView } from './state-view.ts'

const DIGEST_REST_MS_MAX = 50

interface KvMachineComponents {
  /** Creates the database without opening it. Called by every `start`. See `levelDatabase`. */
  readonly database: () => KvDatabase
  readonly logger: Logger
  /** Identifies the current boot of the operating system. @default Linux's boot id */
  readonly bootId?: () => Promise<string | undefined>
  /**
   * Throttles a digest: awaited after each step, with the step's duration. `stop` may have to wait for it.
   * @default pause for as long as the step took, up to 50 ms, so that a digest uses at most about half of a core
   */
  readonly rest?: (stepMs: number) => Promise<void>
  /**
   * Finds a snapshot and log from which the state can be rebuilt, or rejects. If this function is provided, the state
   * machine repairs a corrupt database by itself; see repair.ts.
   */
  readonly origin?: () => Promise<KvOrigin>
  /**
   * Called, possibly more than once, on corruption that cannot be repaired from `origin`. The remedy is to `restore`
   * another member's state.
   */
  readonly onLost?: (error: DebrosError) => void
  /** Whether a namespace is deleted. A deleted namespace reads as empty, even while it is still being purged. */
  readonly isDeleted?: (namespace: string) => boolean
}

interface KvMachineInit {
  /** Path of the database, for messages. */
  readonly location: string
  /** Limits on the request outcomes kept for deduplication. Must be the same on all replicas. @default OUTCOME_LIMITS */
  readonly outcomeLimits?: OutcomeLimits
}

/**
 * Creates the key-value state machine. Calls to `apply`, `snapshot` and `restore` must not overlap, and `digest` must
 * be called between them. Reads are allowed at any time. Rejections:
 * - `start`: `DATA_DIR_IN_USE`, `DATA_DIR_UNREADABLE`;
 * - `get`, `exists`, `list`: `NAMESPACE_INVALID`, `KV_LIMIT_INVALID`, `KV_CURSOR_INVALID`;
 * - `restore`: `KV_SNAPSHOT_INVALID`, or the error from reading the chunks;
 * - any method: `KV_NOT_RUNNING`, `KV_ENGINE_FAILED`, or `KV_DAMAGED` if the database is corrupt.
 *
 * During a restore, and after a failed one, reads still see the previous state. The only change allowed after a failed
 * restore is another `restore`.
 *
 * A write is never retried after `KV_DAMAGED` or `KV_ENGINE_FAILED`. With an `origin`, `KV_DAMAGED` is retryable during
 * the repair, and permanent if no repair is possible.
 */
export function createKvMachine(components: KvMachineComponents, init: KvMachineInit): KvMachine {
  const machine = new LevelKvMachine(components, init)
  const { database, logger, origin, onLost } = components
  if (origin === undefined) return machine
  return new RepairingKvMachine({ machine, database, logger, origin, onLost })
}

class LevelKvMachine implements KvMachine {
  readonly #components: KvMachineComponents
  readonly #location: string
  readonly #database: RunningDatabase
  readonly #state: KvState

  constructor(components: KvMachineComponents, { location, outcomeLimits }: KvMachineInit) {
    this.#components = components
    this.#location = location
    const { database, logger } = components
    this.#database = new RunningDatabase(
      {
        database,
        logger,
        recover: (db, from) => this.#recover(db, from),
        begin: async (db) => this.#continue(db, await begin(db, this.#state, await this.#bootId())),
        onClosing: () => this.#state.watchers.changedAll(),
      },
      location,
    )
    this.#state = new KvState(this.#database, outcomeLimits)
    this.#state.streams.isDeleted = components.isDeleted
  }

  get appliedIndex(): number {
    return this.#state.appliedIndex
  }

  get clock(): KvClock | undefined {
    return this.#state.clock
  }

  get nextExpiryMs(): number | undefined {
    return this.#state.nextExpiryMs
  }

  get streams(): KvStreams {
    return this.#state.streams
  }

  watch(namespace: string, key: Uint8Array, wake: () => void): () => void {
    return this.#state.watchers.add(keyText(concat(namespacePrefix(namespace), key)), wake)
  }

  start(): Promise<void> {
    return this.#database.start()
  }

  stop(): Promise<void> {
    return this.#database.stop()
  }

  #bootId(): Promise<string | undefined> {
    const { bootId = readBootId } = this.#components
    return bootId()
  }

  async #recover(
    db: KvDatabase,
    { isCheckpoint }: { readonly isCheckpoint: boolean },
  ): Promise<string | undefined> {
    const init = { bootId: await this.#bootId(), location: this.#location, isCheckpoint }
    const found = await recover(db, this.#state, init)
    if (typeof found === 'string') return found
    await this.#continue(db, found)
    return undefined
  }

  async #continue(db: KvDatabase, { applied, nextExpiryMs }: Recovered): Promise<void> {
    this.#state.sizes = await new NamespaceSizes().load(db)
    this.#state.replaced(applied, nextExpiryMs, await readHeads(db))
  }

  apply(items: readonly KvApplyItem[]): Promise<readonly (RequestOutcome<KvResult> | undefined)[]> {
    return this.#database.change((db) => {
      assert(!this.#database.isRestoring, 'nothing is applied to a state half restored')
      return this.#state.apply(db, items)
    })
  }

  async get(namespace: string, key: Uint8Array): Promise<KvEntry | undefined> {
    const storedKey = concat(namespacePrefix(namespace), key)
    return await this.#database.read(async (db, snapshot) => {
      const record = await db.get(storedKey, { snapshot })
      if (this.#components.isDeleted?.(namespace)) return undefined
      return record && decodeStored(storedKey, key, record)
    })
  }

  async exists(namespace: string, key: Uint8Array): Promise<boolean> {
    return (await this.get(namespace, key)) !== undefined
  }

  async list(namespace: string, options: KvListOptions = {}): Promise<KvPage> {
    const query = parseList(namespace, options)
    const nowMs = this.#state.clock?.timeMs ?? 0
    const page = await this.#database.read((db, snapshot) => readPage(db, snapshot, query, { nowMs }))
    return this.#components.isDeleted?.(namespace) ? { entries: [], cursor: undefined } : page
  }

  async hasKeys(): Promise<boolean> {
    return await this.#database.read(async (db) => {
      const { snapshot, release } = this.#database.hold(db)
      try {
        for (const range of CALLERS_KEYS) {
          for await (const _ of readRange(db, { ...range, snapshot, limit: 1 }, 1)) return true
        }
        return false
      } finally {
        release()
      }
    })
  }

  hasApplied(id: string): boolean {
    return this.#state.history.lookup({ id, since: 0, timeMs: 0 }).kind === 'known'
  }

  async sizes(maySave: boolean): Promise<ReadonlyMap<string, KvSizes>> {
    return await this.#database.read((db) =>
      this.#state.sizes.all(db, () => this.#database.hold(db), maySave),
    )
  }

  async view(namespace: string, prefix: Uint8Array): Promise<KvView> {
    return await this.#database.read(async (db) => {
      const { snapshot, release } = this.#database.hold(db)
      try {
        const record = await db.get(APPLIED_KEY, { snapshot })
        const appliedIndex = record === undefined ? 0 : decodeApplied(record, this.#location).index
        const pages = mapErrors(pagesOf(db, snapshot, namespace, prefix), (error) =>
          this.#database.readError(db, error),
        )
        return { appliedIndex, pages, release }
      } catch (error) {
        release()
        throw error
      }
    })
  }

  async snapshot(): Promise<KvSnapshot> {
    const view = this.#state.view(this.#database.settled())
    let released = false
    const read = <T>(parts: () => AsyncIterable<T>): AsyncIterable<T> => {
      assert(!released, 'a released snapshot is not read')
      return mapErrors(parts(), (error) => this.#database.failure(error))
    }
    return {
      appliedIndex: this.#state.appliedIndex,
      chunks: () => read(() => encodeKvSnapshot(readState(view), view.clock)),
      contents: () => read(() => contentsOf(view)),
      release: () => {
        if (!released) this.#database.release(view.snapshot)
        released = true
      },
    }
  }

  async checkpoint(): Promise<number> {
    const { appliedIndex } = this.#state
    await this.#database.checkpoint(appliedIndex)
    return appliedIndex
  }

  async rewrite(signal: AbortSignal): Promise<void> {
    await this.#database.running().rewrite?.(signal)
  }

  async freeSpace(step: FreeSpaceStep, sinceMs: number): Promise<boolean> {
    return (await this.#database.running().freeSpace?.(step, sinceMs)) ?? false
  }

  async digest(): Promise<KvDigest> {
    const view = this.#state.view(this.#database.settled())
    const index = this.#state.appliedIndex
    return { index, digest: await this.#database.releaseAfter(this.#digestOf(view), view.snapshot) }
  }

  async #digestOf(view: StateView): Promise<string> {
    const { rest = (stepMs) => sleep(Math.min(stepMs, DIGEST_REST_MS_MAX)) } = this.#components
    try {
      return await digestOf(encodeKvSnapshot(readState(view), view.clock), async (stepMs) => {
        await rest(stepMs)
        if (!this.#database.isOpen(view.db)) throw kvNotRunning() // end early, because `stop` waits for the digest
      })
    } catch (error) {
      throw this.#database.readError(view.db, error)
    }
  }

  restore(chunks: AsyncIterable<Uint8Array>, appliedIndex: number): Promise<void> {
    const [database, state] = [this.#database, this.#state]
    return database.change(async (db) => {
      assert(
        appliedIndex >= state.appliedIndex,
        `the applied index never goes back (${state.appliedIndex} to ${appliedIndex})`,
      )
      database.beginRestore(db)
      await database.write(async () => {
        await db.batch([...BEGIN_REPLACING], { sync: true })
        await clearState(db)
      })
      const { history, entriesSum, clock } = await restoreState(chunks, (operations) =>
        database.write(() => db.batch(operations, { sync: false })),
      )
      const applied = { index: appliedIndex, entriesSum, outcomesSum: history.sum, clock }
      const { first, heads } = await database.write(async () => {
        await db.batch(endReplacing(applied), { sync: true })
        const [first] = await firstToExpire(db, 1)
        return { first, heads: await readHeads(db) }
      })
      database.endRestore()
      history.moveInto(state.history, state.records)
      state.sizes = new NamespaceSizes()
      state.replaced(applied, first?.deadlineMs, heads)
      state.watchers.changedAll()
    })
  }
}
