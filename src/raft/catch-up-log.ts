/**
 * Spills compacted entries to the leader's disk while a follower still needs them. Otherwise, after a slow snapshot
 * transfer, the follower would immediately need another snapshot.
 *
 * The entries are not simply left in the durable log, because that log pads each write to 4 KiB, and is loaded whole at
 * startup (by older versions too). This is only a cache: it is never fsynced, and is discarded when the node stops
 * leading. After any failure, the follower gets a snapshot.
 *
 * Entries are stored in chunks, each the size of one append message. At most one write or removal is in flight, plus
 * one read per follower.
 */
import { errorMessage } from '../base/index.ts'
import type { RaftCore } from './core/core.ts'
import { entryBytes } from './core/log.ts'
import type { Entry, NodeId } from './core/types.ts'
import type { RaftSettings } from './settings.ts'
import type { CatchUpStore, RaftDriverComponents, Timer } from './types.ts'

/** Maximum entries per chunk. Decoding this many blocks the Raft thread for a few milliseconds. */
const CHUNK_ENTRIES_MAX = 4096
/**
 * Limit on spilled bytes still waiting to be written. If the backlog exceeds this when the next compaction starts, the
 * disk cannot keep up, and the spilled entries are discarded.
 */
const UNWRITTEN_BYTES_MAX = 64 * 1024 * 1024

interface Chunk {
  readonly first: number
  readonly last: number
  readonly bytes: number
}

interface CatchUpLogComponents extends Pick<RaftDriverComponents, 'clock' | 'logger'> {
  readonly store: CatchUpStore
}

interface CatchUpLogInit {
  readonly settings: RaftSettings
  /** Feeds an input to the Raft core, unless the driver has stopped. */
  readonly input: (run: (core: RaftCore) => void) => void
}

export class CatchUpLog {
  readonly #components: CatchUpLogComponents
  readonly #init: CatchUpLogInit
  /** The spilled chunks. They are contiguous, and end where the in-memory log begins. */
  readonly #chunks: Chunk[] = []
  readonly #unwritten = new Map<Chunk, readonly Entry[]>()
  /** Dropped chunks whose files may still exist, oldest first. */
  readonly #obsolete: Chunk[] = []
  readonly #reading = new Set<NodeId>()
  #bytes = 0
  #busy = false
  #retry: Timer | undefined

  constructor(components: CatchUpLogComponents, init: CatchUpLogInit) {
    this.#components = components
    this.#init = init
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Whether any chunk file may still contain an entry at or below `index`. */
  holds(index: number): boolean {
    const oldest = this.#obsolete[0] ?? this.#chunks[0]
    return oldest !== undefined && oldest.first <= index
  }

  /** Call this just before the core drops the entries up to `through`. */
  spill(core: RaftCore, through: number): void {
    const { appendBytesMax, catchUpDiskBytes } = this.#init.settings
    this.release(core)
    const unwrittenBytes = [...this.#unwritten.keys()].reduce((sum, { bytes }) => sum + bytes, 0)
    if (unwrittenBytes > UNWRITTEN_BYTES_MAX) this.#giveUp(core, 'the disk is too slow')
    let index = this.#chunks.at(-1)?.last ?? this.#neededAfter(core)
    while (index < through) {
      const entries = core.spill(index, Math.min(through - index, CHUNK_ENTRIES_MAX), appendBytesMax)
      const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), 0)
      const chunk = { first: index + 1, last: index + entries.length, bytes }
      this.#chunks.push(chunk)
      this.#unwritten.set(chunk, entries)
      this.#bytes += bytes
      index = chunk.last
    }
    if (this.#bytes > catchUpDiskBytes) this.#warn('it has reached raft.catch_up_disk')
    this.#dropWhile(core, () => this.#bytes > catchUpDiskBytes)
  }

  /** Drops chunks that no follower needs any more. Call this on every iteration of the Raft driver loop. */
  release(core: RaftCore): void {
    if (this.#chunks.length === 0) return
    const needed = this.#neededAfter(core)
    this.#dropWhile(core, ({ last }) => last <= needed)
  }

  /** Reads the spilled entries that the core has requested for followers. */
  serve(core: RaftCore): void {
    for (const { to, index } of core.spilledWanted) {
      if (this.#reading.has(to)) continue
      const chunk = this.#chunks.find(({ first, last }) => first <= index && index <= last)
      if (chunk !== undefined && !this.#unwritten.has(chunk)) this.#read(to, chunk)
      else this.#init.input(() => core.sendSpilled(to, (chunk && this.#unwritten.get(chunk)) ?? []))
    }
  }

  stop(): void {
    this.#retry?.cancel()
  }

  #neededAfter(core: RaftCore): number {
    const { catchUpMs, electionTimeoutMs } = this.#init.settings
    return core.continuedAfter(Math.ceil(catchUpMs / electionTimeoutMs))
  }

  #read(to: NodeId, chunk: Chunk): void {
    this.#reading.add(to)
    this.#components.store.read(chunk.first, (error, entries) =>
      this.#init.input((core) => {
        this.#reading.delete(to)
        const isWhole =
          error === undefined &&
          entries.at(-1)?.index === chunk.last &&
          entries.every(({ index }, i) => index === chunk.first + i)
        if (isWhole) core.sendSpilled(to, entries)
        else if (this.#chunks.includes(chunk)) this.#giveUp(core, errorMessage(error ?? 'a file is corrupt'))
      }),
    )
  }

  #dropWhile(core: RaftCore, isDropped: (oldest: Chunk) => boolean): void {
    for (let chunk = this.#chunks[0]; chunk !== undefined && isDropped(chunk); chunk = this.#chunks[0]) {
      this.#chunks.shift()
      this.#bytes -= chunk.bytes
      // Queue the chunk's file for removal, even if the chunk is unwritten, since its write may be in flight. The
      // exception is while a failed removal is being retried. No writes run then, so unwritten chunks have no file, and
      // queueing them would make the queue grow without bound.
      if (!this.#unwritten.delete(chunk) || this.#retry === undefined) this.#obsolete.push(chunk)
      core.dropSpilled(chunk.last)
    }
    this.#work()
  }

  /** Starts the next file operation. Removals go before writes, so that disk usage never exceeds the limit. */
  #work(): void {
    if (this.#busy) return
    const [obsolete] = this.#obsolete
    const [unwritten] = this.#unwritten
    if (obsolete !== undefined) this.#remove(obsolete)
    else if (unwritten !== undefined) this.#write(...unwritten)
  }

  #write(chunk: Chunk, entries: readonly Entry[]): void {
    this.#busy = true
    this.#components.store.write(chunk.first, entries, (error) =>
      this.#init.input((core) => {
        this.#busy = false
        this.#unwritten.delete(chunk)
        if (error === undefined) this.#work()
        else this.#giveUp(core, errorMessage(error))
      }),
    )
  }

  #remove(chunk: Chunk): void {
    const { store, clock, logger } = this.#components
    this.#busy = true
    store.remove(chunk.first, (error) =>
      this.#init.input(() => {
        if (error !== undefined) {
          logger.warn({ error: errorMessage(error) }, 'could not delete a catch-up log file; will retry')
          this.#retry = clock.after(this.#init.settings.snapshotRetryMaxMs, () => this.#remove(chunk))
          return
        }
        this.#busy = false
        this.#retry = undefined
        this.#obsolete.shift()
        this.#work()
      }),
    )
  }

  #giveUp(core: RaftCore, reason: string): void {
    this.#warn(reason)
    this.#dropWhile(core, () => true)
  }

  #warn(reason: string): void {
    this.#components.logger.warn(
      { reason },
      'dropping entries from the catch-up log; a lagging member will need another snapshot',
    )
  }
}
