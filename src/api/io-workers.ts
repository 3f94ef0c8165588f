/**
 * The services that take work off the main thread, which runs Raft. I/O workers serve point reads themselves: the main
 * thread only says, once for many reads, which version of the databases is fresh enough.
 */
import type { SqlResult, SqlStatement } from '../sql/index.ts'
import type { ReadLevel } from './database.ts'

export type LookupLevel = Extract<ReadLevel, 'none' | 'weak' | 'linearizable'>

/** False unless the caller is restricted. */
export type LookupCaller = false | { readonly id: string | undefined }

/** Returns the newest version. Send it to the thread immediately, because it continues from the last one. */
export type TakeVersion = () => unknown

export interface LookupService {
  /** For one thread. */
  share(): LookupShare
}

/** The data for the thread is opaque here. It passes all of it to `WorkerPointReads`. */
export interface LookupShare {
  readonly init: unknown
  /**
   * Resolves when the newest version is as fresh as reads at this level require, if they were requested before this call.
   * With a `namespace`, that only holds for its database. Undefined: the main thread has to serve them, or knows why nobody can.
   */
  version(level: LookupLevel, namespace?: string): Promise<TakeVersion | undefined>
  /** Counts authorized reads against the request rates. The main thread has to serve those that are not admitted. */
  admit(namespace: string, callers: readonly LookupCaller[]): readonly boolean[]
  /** Reads in another thread. The results are of the version, or of an earlier one. */
  read(
    namespace: string,
    statements: readonly SqlStatement[],
  ): Promise<{ readonly results: readonly SqlResult[]; readonly version: TakeVersion }>
  /** Whether the thread keeps memory that nobody uses any more, until it gets the next version. */
  readonly isStale: boolean
  /** Call this when the thread has ended. */
  close(): void
}

export interface EncodedWrite {
  /** From `encodePlainWrite`. It is not checked again. */
  readonly content: Uint8Array
  /** Both as in `content`. */
  readonly namespace: string
  readonly mode: 'execute' | 'request'
}
