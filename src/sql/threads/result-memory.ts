/** This node's memory for result rows, see `RowKeeper`. A full heap would end the process. */
import { DebrosError, type Holder } from '../../base/index.ts'
import { callerMemory, planMemory, type Reservation } from '../../base/system/index.ts'
import type { SqliteSession } from '../session/session.ts'

const { callerBytes } = planMemory()

export const RESULT_MEMORY = Object.freeze({
  /** For one read, or one interactive transaction. */
  read: callerBytes,
  /** For all requests of one call of `apply` together. */
  apply: callerBytes / 2,
  /** A streamed result keeps a thread, with its instance of SQLite. */
  stream: 16 * 1024 * 1024,
})

/** A read that has found no memory asks for this many times what it had, so that it runs again only a few times. */
const GROWTH = 4

/** Thrown to start a read again, once it has memory. */
export class NeedsMemory extends Error {
  readonly bytes: number

  constructor(bytes: number) {
    super('the read has to wait for memory')
    this.bytes = bytes
  }
}

/**
 * Runs a read whose size is unknown. `attempt` gets a function to call as the rows grow, which throws `NeedsMemory`.
 * The read then drops its rows, waits with none, and starts again. The server counts the response that it makes of them.
 */
export async function withResultMemory<T>(
  holder: Holder | undefined,
  signal: AbortSignal | undefined,
  attempt: (hold: (bytes: number) => void) => Promise<T>,
): Promise<T> {
  const init = { use: 'results', holder } as const
  let memory: Reservation | undefined
  const hold = (bytes: number): void => {
    if (bytes <= (memory?.bytes ?? 0)) return
    memory ??= callerMemory.open(init)
    // The node's own reads never wait. `RowKeeper` ends a read that the whole account cannot hold.
    if (holder === undefined) memory.resize(bytes)
    else if (!memory.tryResize(Math.min(bytes, callerMemory.limitBytes)))
      throw new NeedsMemory(Math.max(GROWTH * bytes, callerMemory.limitBytes / 16))
  }
  for (;;) {
    let wanted: number
    try {
      return await attempt(hold)
    } catch (error) {
      if (!(error instanceof NeedsMemory)) throw error
      wanted = error.bytes
    } finally {
      memory?.release()
    }
    memory = await callerMemory.reserve(wanted, init, signal)
  }
}

/** What any read may use inside SQLite: its page cache, and a sort before it spills to disk. */
const USUAL_SQLITE_BYTES = 16 * 1024 * 1024

interface ReadDatabase {
  readonly session: Pick<SqliteSession, 'initialBytes' | 'memoryBytes'> | undefined
  dropSession(): void
}

/** Follows the memory that one read takes inside SQLite, for example for an aggregate of a whole table. */
export class SqliteGrowth {
  readonly #database: ReadDatabase
  readonly #onGrowth: ((bytes: number) => void) | undefined
  #bytes = 0

  constructor(database: ReadDatabase, onGrowth?: (bytes: number) => void) {
    this.#database = database
    this.#onGrowth = onGrowth
  }

  get #unusualBytes(): number {
    const { session } = this.#database
    return session === undefined ? 0 : session.memoryBytes - session.initialBytes - USUAL_SQLITE_BYTES
  }

  /** Call this often while the read runs. */
  isTooLarge(): boolean {
    const more = this.#unusualBytes - this.#bytes
    if (more > 0) {
      this.#bytes += more
      this.#onGrowth?.(more)
    }
    return this.#bytes > RESULT_MEMORY.read
  }

  /** Frees an instance that has grown, since its memory cannot shrink. Throws if the read was ended for its size. */
  finish(): void {
    const bytes = this.#unusualBytes
    if (bytes > 0) this.#database.dropSession()
    callerMemory.noteReturned(bytes)
    if (this.#bytes <= RESULT_MEMORY.read) return
    throw new DebrosError(
      'SQL_READ_FAILED',
      'the read needs more memory than this node has for callers; aggregate fewer rows',
    )
  }
}
