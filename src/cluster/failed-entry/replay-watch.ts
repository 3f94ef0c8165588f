/**
 * Finds a log entry that ends the process, as running out of memory does. Such a death cannot record anything, so after an
 * unclean exit, the replay records each batch before it applies it:
 *
 *   1. The process dies in a batch. The next one applies that range one entry at a time.
 *   2. It dies in one of those entries, start after start. `guard.ts` then waits before that entry.
 *
 * A kill from outside looks the same, so deaths count only if they are consecutive, and this node is not known to have
 * applied the entry. A slow entry attracts kills, but they come at different times, whereas an entry that aborts does so
 * after the same work. That is still only evidence, so the guard tries the entry again from time to time.
 *
 * The record is only a hint: it may be lost, and a failure to write it is no error. After the replay, nothing is written
 * until the node stops.
 */
import { timerMs } from '../../base/index.ts'
import type { PeerBookStore } from '../../p2p/index.ts'
import type { Entry } from '../../raft/index.ts'
import { describeEntry, skipsOf } from './skipped-entry.ts'

/** An entry is blamed after this many deaths at about the same time into it. */
export const ALIKE_DEATHS_MAX = 6
/** Or after this many at any time, because a busy machine blurs the times. */
export const DEATHS_MAX = 16
/** The time spent in an entry is recorded at this interval, or whenever it has grown by a tenth if that is longer. */
const BEAT_MS = 40

/** Both ends are included. */
interface Range {
  readonly from: number
  readonly through: number
}

/** Consecutive deaths in one entry. The last `alike` of them came about `afterMs` into it. */
interface Deaths {
  readonly entry: string
  readonly count: number
  readonly alike: number
  readonly afterMs: number
}

interface Progress {
  readonly scope: string
  /** Whether the process has stopped by itself, with no replay left to watch. */
  readonly isClean: boolean
  /** The highest index that this node is known to have applied. */
  readonly applied: number
  /** The batch in progress. `entry` is set if a death counts against it. */
  readonly applying?: (Range & { readonly entry: string | undefined; readonly afterMs: number }) | undefined
  /** Covers all batches in which a process has died, so that two fatal batches cannot take turns. */
  readonly alone?: Range | undefined
  readonly deaths?: Deaths | undefined
}

interface ReplayWatchInit {
  readonly store: PeerBookStore
  /** Evidence from another scope is dropped: an upgrade may fix or break an entry, and a recovery may reuse its index. */
  readonly scope: string
  /** The last entry that an earlier process may have begun. Not called before the log is loaded. */
  readonly replaysThrough: () => number
  /** Called at the first failure to write the record. */
  readonly onWriteFailed?: (error: unknown) => void
}

export class ReplayWatch {
  readonly #init: ReplayWatchInit
  #progress: Progress
  #applied: number
  #isWatching: boolean
  #blamed: Deaths | undefined
  #hasWriteFailed = false
  #saving: Promise<void> = Promise.resolve()

  /** Reads how the last process has ended, and marks this one as running. Never rejects. */
  static async open(init: ReplayWatchInit): Promise<ReplayWatch> {
    const left: Partial<Progress> | undefined = await init.store
      .read()
      .then((text) => JSON.parse(text ?? '{}'))
      .catch(() => undefined)
    const watch = new ReplayWatch(
      left?.scope === init.scope ? left : { isClean: left?.isClean === true },
      init,
    )
    await watch.save()
    // A record that cannot be replaced may be stale, and would blame the entry at every start.
    if (watch.#hasWriteFailed) watch.#blamed = undefined
    return watch
  }

  private constructor(left: Partial<Progress>, init: ReplayWatchInit) {
    const { isClean, applied = 0, applying, alone = applying } = left
    const deaths = deathsAfter(left)
    this.#init = init
    this.#applied = applied
    this.#isWatching = !isClean
    // A process that has ended while it waited has not died in the entry, so a restart tries it again.
    this.#blamed = applying?.entry !== undefined && isDamning(deaths) ? deaths : undefined
    const { from = Number.POSITIVE_INFINITY, through = 0 } = applying ?? {}
    const widened = alone && { from: Math.min(alone.from, from), through: Math.max(alone.through, through) }
    this.#progress = { scope: init.scope, isClean: false, applied, alone: widened, deaths }
  }

  get isWatching(): boolean {
    return this.#isWatching
  }

  /** The first entry that may have ended a replay, and so may yet be skipped. An unclean exit alone makes none suspect. */
  get suspectFrom(): number {
    return Math.max(this.#progress.alone?.from ?? Number.POSITIVE_INFINITY, this.#applied + 1)
  }

  isAlone(index: number): boolean {
    const { alone } = this.#progress
    return alone !== undefined && index >= alone.from && index <= alone.through
  }

  /** Why the node must wait before this entry, if it must. Says so only once, so that the entry can be tried again. */
  takeBlame(entry: Entry): string | undefined {
    const blamed = this.#blamed
    if (blamed === undefined || blamed.entry !== nameOf(entry)) return undefined
    this.#blamed = undefined
    return `the process has died ${blamed.count} times in a row in log entry ${entry.index} (${describeEntry(entry)})`
  }

  /** Applies a batch. Call {@link passed} or {@link save} unless another follows, or a later death counts as inside it. */
  async during<T>(batch: readonly Entry[], apply: () => Promise<T>): Promise<T> {
    const [first, last] = [batch[0], batch.at(-1)] as [Entry, Entry] // a batch is not empty
    let timer: NodeJS.Timeout | undefined
    try {
      // A death in a single entry that has been applied before would teach nothing.
      if (this.#isWatching && (batch.length > 1 || first.index > this.#applied)) {
        const entry = batch.length === 1 ? nameOf(first) : undefined
        const note = (afterMs: number): Promise<void> =>
          this.save({ applying: { from: first.index, through: last.index, entry, afterMs } })
        const beat = (afterMs: number): void => {
          const delayMs = Math.max(BEAT_MS, Math.round(afterMs / 10))
          timer = setTimeout(() => {
            void note(afterMs + delayMs)
            beat(afterMs + delayMs)
          }, timerMs(delayMs))
        }
        await note(0)
        if (entry !== undefined) beat(0)
      }
      const results = await apply()
      this.#applied = Math.max(this.#applied, last.index)
      return results
    } catch (error) {
      clearTimeout(timer)
      if (this.#isWatching) await this.save() // the process has survived, and the guard records the failure
      throw error
    } finally {
      clearTimeout(timer)
    }
  }

  /** Call this when the state has reached `index`, by a batch or a snapshot. */
  async passed(index: number): Promise<void> {
    if (!this.#isWatching) return
    this.#isWatching = index < this.#init.replaysThrough()
    await this.save(this.#isWatching ? {} : { alone: undefined, deaths: undefined })
  }

  /** Call this once nothing is being applied any more. The next process continues an unfinished watch. */
  async close(): Promise<void> {
    await this.save({ isClean: !this.#isWatching })
  }

  /** Records that no batch is in progress, unless `change` has one. Writes are serialized, and never reject. */
  save(change: Partial<Progress> = {}): Promise<void> {
    this.#progress = { ...this.#progress, applied: this.#applied, applying: undefined, ...change }
    const text = JSON.stringify(this.#progress)
    this.#saving = this.#saving
      .then(() => this.#init.store.write(text))
      .catch((error: unknown) => {
        if (!this.#hasWriteFailed) this.#init.onWriteFailed?.(error)
        this.#hasWriteFailed = true
      })
    return this.#saving
  }
}

/** Adds the end of the last process to the deaths before it. */
function deathsAfter({ applying, deaths }: Partial<Progress>): Deaths | undefined {
  // An end elsewhere breaks the series, unless that was complete: waiting nodes are restarted.
  if (applying?.entry === undefined) return isDamning(deaths) ? deaths : undefined
  const { entry, afterMs } = applying
  if (deaths?.entry !== entry) return { entry, count: 1, alike: 1, afterMs }
  const count = deaths.count + 1
  // Times are rounded down to a beat, so neighbouring beats are alike.
  const isAlike = Math.abs(afterMs - deaths.afterMs) <= Math.max(BEAT_MS, deaths.afterMs / 8)
  return isAlike ? { ...deaths, count, alike: deaths.alike + 1 } : { entry, count, alike: 1, afterMs }
}

function isDamning(deaths: Deaths | undefined): boolean {
  return deaths !== undefined && (deaths.alike >= ALIKE_DEATHS_MAX || deaths.count >= DEATHS_MAX)
}

/** Tells an entry from its replacements. Undefined if it cannot be skipped, so that waiting would not help. */
function nameOf(entry: Entry): string | undefined {
  if (describeEntry(entry) === undefined) return undefined
  return [entry.index, entry.term, ...skipsOf(entry)].join('/')
}
