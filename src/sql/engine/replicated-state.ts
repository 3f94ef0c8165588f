/** The replicated state of an engine, and its snapshots, checkpoints, digests and restores. */

import type { OutcomeLimits } from '../../raft/dedup/index.ts'
import { PragmaMarks } from '../batches/pragma-marks.ts'
import { NO_CHANGES } from '../changes/change-log.ts'
import { databaseDamaged, engineFailed } from '../errors.ts'
import type { BlockFile } from '../pages/block-file.ts'
import { isDiskFull } from '../pages/page-disk.ts'
import type { ReaderVersions } from '../pages/versions.ts'
import type { DatabaseComponents } from '../session/open-database.ts'
import { startsWithKeys } from '../session/stored-settings.ts'
import { Captures } from './captures.ts'
import { Databases, type DatabasesInit } from './databases.ts'
import { ResultHistory } from './result-history.ts'
import { digestSteps, type EngineState, writeCheckpoint, writeSnapshot } from './snapshot-format.ts'
import { StagedLoads } from './staged-loads.ts'
import { StateReader } from './state-reader.ts'

/** A serialized point-in-time copy of the state, unaffected by later writes. */
export interface EngineSnapshot {
  /** The next chunk, 64 KiB or less; undefined after the last. */
  next(): Uint8Array<ArrayBuffer> | undefined
  release(): void
}

/** A snapshot from which this node can restart. It holds the pages' locations on disk instead of their contents. */
export interface EngineCheckpoint extends EngineSnapshot {
  /**
   * Flushes the next group of pages, and resolves with its size in bytes. Resolves with undefined once all pages are
   * durable. Only then call `next`.
   */
  persist(): Promise<number | undefined>
  /** Call this once the chunks from `next` are durable too. */
  saved(): void
}

/** An incremental digest of the state at one point in time, unaffected by later writes. */
export interface EngineDigest {
  /** Hashes the next part of the state, in 1 to 2 ms. Returns the hex digest when complete, otherwise undefined. */
  step(): string | undefined
  /** Frees the memory. Do not call `step` afterwards. */
  release(): void
}

/** A snapshot that is being restored. Nothing changes until `finish` returns. */
export interface EngineRestore {
  /** Adds the next chunk. Throws `SQL_SNAPSHOT_INVALID`, which ends the restore. */
  push(chunk: Uint8Array): void
  /** Replaces the state; throws `SQL_SNAPSHOT_INVALID` if something is missing. */
  finish(): void
  /** Aborts the restore. Must also be called after an error. */
  abort(): void
}

export class SqlState {
  readonly databases: Databases
  readonly history: ResultHistory
  readonly loads = new StagedLoads(() => this.databases.newFile())
  readonly captures = new Captures()
  readonly pragmaMarks = new PragmaMarks()
  /** Index of the last entry that was applied. */
  index = 0
  #failure: Error | undefined

  constructor(
    components: DatabaseComponents,
    init: Omit<DatabasesInit, 'componentsOf'>,
    outcomeLimits?: OutcomeLimits,
  ) {
    this.history = new ResultHistory(outcomeLimits)
    this.databases = new Databases({
      ...init,
      componentsOf: (namespace) => ({
        ...components,
        watch: () => this.captures.watchOf(namespace),
        startsWithKeys: startsWithKeys(namespace),
      }),
    })
  }

  /** Why the state can no longer be trusted. */
  get failure(): Error | undefined {
    return this.#failure
  }

  /** Marks the state as failed. Returns the error that {@link check} throws from now on. */
  fail(what: string, error: unknown): Error {
    const { damaged } = this.databases
    this.#failure = damaged === undefined ? engineFailed(what, error) : databaseDamaged(damaged, error)
    return this.#failure
  }

  check(): this {
    if (this.#failure !== undefined) throw this.#failure
    return this
  }

  snapshot(): EngineSnapshot {
    const state = this.#freeze()
    const chunks = writeSnapshot(state)
    return {
      next: () => chunks.next().value ?? undefined,
      release: () => {
        chunks.return(undefined)
        release(state)
      },
    }
  }

  /** See `SqlMachine.checkpoint`. `readers`: as for `SqlEngine.apply`. */
  checkpoint(readers?: ReaderVersions): EngineCheckpoint {
    if (readers !== undefined) this.databases.readers = readers
    const state = this.#freeze()
    const { checkpoint, storeId } = this.databases.checkpoint()
    const steps = checkpoint.persist()
    let chunks: Generator<Uint8Array<ArrayBuffer>> | undefined
    return {
      persist: async () => {
        this.check()
        try {
          return (await steps.next()).value ?? undefined
        } catch (error) {
          if (isDiskFull(error)) throw error
          // Fatal, because after a failed fsync the kernel may have dropped pages that it later reports as written.
          throw this.fail('cannot store the databases', error)
        }
      },
      next: () => {
        chunks ??= writeCheckpoint(state, storeId)
        return chunks.next().value ?? undefined
      },
      saved: () => checkpoint.saved(),
      release: () => {
        chunks?.return(undefined)
        checkpoint.release()
        release(state)
      },
    }
  }

  /** See `SqlMachine.digest`. */
  digest(): EngineDigest {
    const state = this.#freeze()
    const steps = digestSteps(state)
    return { step: () => steps.next().value ?? undefined, release: () => release(state) }
  }

  restore(): EngineRestore {
    const files: BlockFile[] = []
    const newFile = (): BlockFile => {
      const file = this.databases.newFile()
      files.push(file)
      return file
    }
    const reader = new StateReader({ newFile, adopt: this.databases.adopt })
    return {
      push: (chunk) => reader.push(chunk),
      finish: () => {
        const state = reader.finish()
        if (reader.isCheckpoint) this.databases.adopted()
        this.databases.restore(state.databases)
        this.history.restore(state.history)
        this.loads.restore(state.loads)
        this.captures.restore(state)
        this.pragmaMarks.all = state.pragmaMarks
        files.length = 0
      },
      abort: () => {
        for (const file of files.splice(0)) file.discard()
      },
    }
  }

  /** Resets all state, as in a new process. Returns false if the engine has failed. */
  clear(): boolean {
    if (this.#failure !== undefined) return false
    this.databases.clear()
    this.history.outcomes.clear()
    this.loads.restore([])
    this.captures.restore({ changes: NO_CHANGES, rowHistories: [] })
    this.pragmaMarks.all = []
    return true
  }

  /** A copy-on-write view of the current state. Release it after use. */
  #freeze(): EngineState {
    return {
      databases: this.databases.snapshot(),
      history: this.history.snapshot(),
      loads: this.loads.snapshot(),
      changes: this.captures.changes.snapshot(),
      rowHistories: this.captures.rowHistories.snapshot(),
      pragmaMarks: this.pragmaMarks.all,
    }
  }
}

function release({ databases, loads }: EngineState): void {
  for (const { file } of databases) file.release()
  for (const { file } of loads) file.release()
}
