/**
 * The messages and the shared memory between the machine and its reader threads. Reads are batched by version, and can be
 * withdrawn from a busy thread, so they do not use the call channel.
 */

import { assert, type CallError } from '../../base/index.ts'
import type { Publication } from '../engine/publication.ts'
import type { SharedPageFile } from '../pages/page-disk.ts'
import type { Columns } from '../statements/statement-runner.ts'
import type { CopyPiece, CopyRead } from '../sync/copy-read.ts'
import type { SqlQueryOptions, SqlResult, SqlStatement, SqlStreamOptions, SqlValue } from '../types.ts'

export interface ReaderWorkerInit {
  readonly role: 'reader'
  /** See {@link ReadFlags}. */
  readonly readFlags: SharedArrayBuffer
  /** See {@link CONTROL}. */
  readonly control: SharedArrayBuffer
  /** How long a read may run, in milliseconds. 0: without limit. */
  readonly timeBudgetMs: number
  readonly pageFile: SharedPageFile | undefined
}

/**
 * Words of memory that both sides share. Reads are numbered by their place in the order in which the thread
 * gets them, from 1 on, in 32 bits that wrap around.
 * - `position`: the place of the current or last read;
 * - `skipThrough`: reads up to this place must not be started;
 * - `taken`: received pieces of results, counted in 32 bits that wrap around;
 * - `restPercent`: how long the current read must pause, relative to the time that it runs.
 */
export const CONTROL = { position: 0, skipThrough: 1, taken: 2, restPercent: 3, words: 4 } as const

/** The most pieces on their way. With more of them, the receiver would have no time for anything else. */
export const PIECES_MAX = 2

/** Whether the first place is not after the second. */
export function isThrough(place: number, through: number): boolean {
  return ((place - through) | 0) <= 0
}

export type ReadRequest = {
  readonly namespace: string
  readonly statements: readonly SqlStatement[]
  /** An index in `ReaderWorkerInit.readFlags`. Raised when the caller has left. */
  readonly flag?: number | undefined
  /** The thread skips it, without a response, once it exceeds a small budget. */
  readonly isTrial?: boolean
} & (
  | { readonly kind: 'query'; readonly options: Omit<SqlQueryOptions, 'signal'> }
  /** Like `query`, but its rows are taken as they are read, so there can be any number. */
  | { readonly kind: 'stream'; readonly options: SqlStreamOptions }
  /** Its `statements` only describe it to operators. */
  | { readonly kind: 'copy'; readonly read: CopyRead }
  | { readonly kind: 'classify' }
  | { readonly kind: 'parse' }
)

/** The result of each kind of read. */
export interface ReadResults {
  query: readonly SqlResult[]
  /** The last rows. */
  stream: readonly SqlResult[]
  /** Everything comes in pieces. */
  copy: readonly []
  classify: readonly boolean[]
  parse: readonly (string | undefined)[]
}

/** Reads that run at the same version. */
export interface ReadBatch {
  /** The place of the first read. */
  readonly first: number
  /** The publications that lead to that version, in order. */
  readonly publications: readonly Publication[]
  readonly reads: readonly { readonly id: number; readonly request: ReadRequest }[]
}

/** `ms`: how long the read ran, without pauses. */
export type ReadResponse = { readonly id: number; readonly ms: number } & (
  | { readonly result: ReadResults[keyof ReadResults] }
  | { readonly error: CallError }
)

/** The first rows of a large result. More rows, or the result with the last ones, follow. */
export interface ResultPiece {
  readonly id: number
  /** The result's position in the read. */
  readonly result: number
  readonly values: readonly (readonly SqlValue[])[]
  readonly columns: Columns
  /** A piece for a copy, in place of rows. */
  readonly copied?: CopyPiece
}

export type ReaderMessage = { readonly piece: ResultPiece } | ReaderProgress

/** The first one says that the thread has started. */
export interface ReaderProgress {
  /** In the order of the reads. */
  readonly responses: readonly ReadResponse[]
  /** Reads up to this place are finished, or were skipped if they have no response. */
  readonly through: number
}

/** The most reads with a flag at one time. Others run to their end. */
export const READ_FLAGS = 8_192

interface ReadFlag {
  readonly number: number
  readonly release: () => void
}

/**
 * Tells a reader thread that the caller of a read has left. A busy thread receives no messages, but it can check a word of
 * shared memory.
 */
export class ReadFlags {
  readonly memory = new SharedArrayBuffer(READ_FLAGS * Int32Array.BYTES_PER_ELEMENT)
  readonly #words = new Int32Array(this.memory)
  readonly #free: number[] = []
  #used = 0

  /**
   * Returns a flag that is raised when the signal aborts. Release it after the read has its response, not before.
   */
  follow(signal: AbortSignal): ReadFlag | undefined {
    const number = this.take()
    if (number === undefined) return undefined
    const raise = (): void => this.raise(number)
    if (signal.aborted) raise()
    else signal.addEventListener('abort', raise)
    const release = (): void => {
      signal.removeEventListener('abort', raise)
      this.give(number)
    }
    return { number, release }
  }

  /** Takes a lowered flag. Undefined if there is none left. */
  take(): number | undefined {
    const flag = this.#free.pop() ?? (this.#used < READ_FLAGS ? this.#used++ : undefined)
    if (flag !== undefined) Atomics.store(this.#words, flag, 0)
    return flag
  }

  raise(flag: number): void {
    Atomics.store(this.#words, flag, 1)
  }

  /** Only after the read has its response, because the flag's next owner must not affect this read. */
  give(flag: number): void {
    assert(flag < this.#used, 'only a flag that was taken is given back')
    this.#free.push(flag)
  }
}

/** The reader's side: returns whether a flag is raised. */
export function flagReader(memory: SharedArrayBuffer): (flag: number) => boolean {
  const words = new Int32Array(memory)
  return (flag) => Atomics.load(words, flag) !== 0
}
