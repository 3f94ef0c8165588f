/**
 * Keeps a log entry that crashes the state machine from stopping a node forever. A crash can depend on a replica's heap,
 * so it must not become the entry's result, and the node stops. A file then carries it through these starts:
 *
 *   1. A batch fails. The node notes its range, and stops.
 *   2. The node applies that range one entry at a time. If one fails, the node names it, and stops.
 *   3. The node applies everything before that entry, and is then stuck: it votes and replicates, but serves no data.
 *      See `stuck-members.ts` for the ways out. The next start is like the second, so a restart tries the entry again.
 *
 * An entry that ends the whole process leaves no note. `replay-watch.ts` finds it, and the node is then stuck in the same way.
 */
import { DebrosError, errorMessage, failedPartOf, isSystemError, toError } from '../../base/index.ts'
import type { PeerBookStore } from '../../p2p/index.ts'
import {
  type Entry,
  promised,
  type SnapshotMeta,
  type StateMachine,
  type StoredLog,
} from '../../raft/index.ts'
import { FAILED_ENTRY_FILE_NAME } from '../data-dir.ts'
import type { ReplayWatch } from './replay-watch.ts'
import {
  describeEntry,
  describeSkip,
  hasParts,
  isAt,
  nextSkipOf,
  type SkippedPosition,
  type Skips,
  skipsOf,
  WHOLE,
  withoutSkipped,
} from './skipped-entry.ts'

/** How long a node waits before it retries an entry in which processes have died. They may have been killed. */
export const RETRY_MS = 15 * 60_000

interface Failed {
  readonly index: number
  readonly version: string
  readonly problem: string
  readonly skips: Skips
  /** See `nextSkipOf`. */
  readonly nextSkip: number | undefined
}

interface Notes {
  /** The batch that failed. An earlier process may have acknowledged the entries up to `replaysThrough`. */
  readonly suspect?:
    | { readonly from: number; readonly through: number; readonly replaysThrough: number }
    | undefined
  /** The entry before which the next start of this version waits. */
  readonly failed?: Failed | undefined
  /** The entries that this node has promised never to try, because another member may make their last skip. */
  readonly promised?: readonly SkippedPosition[]
  readonly skipped: readonly SkippedPosition[]
}

interface GuardInit {
  readonly store: PeerBookStore
  /** The version of debros, with its feature level and revision. After an upgrade, a failed entry is tried again. */
  readonly version: string
  /** The last entry that an earlier process may have applied. Not called before the log is loaded. */
  readonly replaysThrough: () => number
  /** What to do about an entry that has failed twice. */
  readonly advice: (index: number, nextSkip: number | undefined) => string
  readonly watch?: ReplayWatch
  readonly onStuck?: (stuck: Stuck) => void
  /** Called when the node ends its wait by itself, to try the entry again. */
  readonly onRetry?: (index: number) => void
  /** Drops the entries from this index on wherever this node keeps them outside the log. If it rejects, the node stops. */
  readonly discardFrom?: (index: number) => Promise<void> | undefined
}

export interface Stuck extends Required<SkippedPosition>, Pick<Failed, 'nextSkip'> {
  readonly error: DebrosError
  /** Whether this node may have applied and acknowledged the entry before a restart. */
  readonly wasReplay: boolean
  readonly hasParts: boolean
}

/** Throws if the file is unreadable: a node that forgot a skipped entry would apply it. */
export async function readNotes(store: Pick<PeerBookStore, 'read'>): Promise<Notes> {
  try {
    return { skipped: [], ...JSON.parse((await store.read()) ?? '{}') }
  } catch (cause) {
    throw new DebrosError(
      'DATA_DIR_UNREADABLE',
      `cannot read ${FAILED_ENTRY_FILE_NAME}: ${errorMessage(cause)}`,
    )
  }
}

export class FailedEntryGuard {
  stuck: Stuck | undefined
  readonly #init: GuardInit
  readonly #suspectAtStart: Notes['suspect']
  #notes: Notes
  /** Unlike other notes, a promise takes effect before it is durable. */
  #promised: readonly SkippedPosition[]
  #saving: Promise<unknown> = Promise.resolve()
  /** Ends the wait: resolves with the entry to apply instead, or rejects. */
  #waiting: (PromiseWithResolvers<Entry> & { readonly entry: Entry }) | undefined
  /** The skip in progress. One that has failed stays, so that later commands get its error until the node has stopped. */
  #skipping: Promise<void> | undefined
  #stopped: Error | undefined

  constructor(notes: Notes, init: GuardInit) {
    this.#notes = notes
    this.#init = init
    this.#promised = notes.promised ?? []
    this.#suspectAtStart = notes.suspect
  }

  /** The last entry that an earlier process may have acknowledged. */
  get #replaysThrough(): number {
    // Since a failure, processes have begun later entries, but acknowledged none.
    const suspect = this.#suspectAtStart
    return suspect ? Math.max(suspect.replaysThrough, suspect.from - 1) : this.#init.replaysThrough()
  }

  /** The first entry that may not have been applied because of a failure, a death or a promise. */
  get suspectFrom(): number {
    const firsts = [this.#notes.suspect?.from, this.#init.watch?.suspectFrom]
    return Math.min(this.#firstPromised, ...firsts.filter((index) => index !== undefined))
  }

  /** What a replay must skip to get past the entry that has failed twice. Undefined if nothing is left of that. */
  get remedy():
    | (SkippedPosition & { readonly description: string; readonly losesOthers: boolean })
    | undefined {
    const { failed } = this.#notes
    if (failed === undefined || failed.skips.at(-2) === WHOLE) return undefined
    const description = `${failed.problem}. Continuing ${describeSkip(failed.nextSkip)}`
    return {
      index: failed.index,
      skips: [...failed.skips, failed.nextSkip ?? WHOLE],
      description,
      losesOthers: failed.nextSkip === undefined,
    }
  }

  /** What this node knows to have been skipped of an entry. */
  skipsAt(index: number): Skips {
    const noted = this.#notes.skipped.findLast((one) => one.index === index)?.skips ?? []
    const received = this.stuck?.index === index ? this.stuck.skips : []
    return received.length > noted.length ? received : noted
  }

  /** The skip that this node has promised to follow these with. */
  promisedAfter({ index, term, skips }: SkippedPosition): number | undefined {
    return this.#promised.find((one) => one.index === index && one.term === term)?.skips[skips.length]
  }

  /**
   * The first entry that this node has promised not to try. If a snapshot takes the node past it, the node never learns
   * whether it was skipped. It then discards its copy, which it would otherwise archive or send. The term does
   * not matter: had the node applied any entry at that index since, the promise would be gone.
   */
  get #firstPromised(): number {
    return Math.min(...this.#promised.map(({ index }) => index))
  }

  /** Whether an earlier process may have acknowledged the entry, and no operator has accepted its next skip yet. */
  wasReplay(position: Required<SkippedPosition>): boolean {
    return position.index <= this.#replaysThrough && this.promisedAfter(position) === undefined
  }

  /** Replaces skipped entries in a log that is being loaded, so that they are never applied, archived or sent. */
  withoutSkipped(stored: StoredLog | undefined): StoredLog | undefined {
    return stored && { ...stored, entries: withoutSkipped(stored.entries, this.#notes.skipped) }
  }

  wrap(machine: StateMachine): StateMachine {
    const guard = this
    return {
      apply: (entries, done) => {
        this.#apply(machine, entries).then(
          (results) => done(undefined, results),
          (error: unknown) => done(toError(error), []),
        )
      },
      snapshot: (isForAll, done) => machine.snapshot(isForAll, done),
      restore: (snapshot, done) => {
        this.#restore(machine, snapshot).then(() => done(undefined), done)
      },
      get hasOwnSnapshots() {
        return machine.hasOwnSnapshots ?? false
      },
      get staleBytes() {
        return machine.staleBytes ?? 0
      },
      get replaceableFrom() {
        return Math.max(guard.stuck?.index ?? 0, machine.replaceableFrom ?? 0)
      },
      hasUnsettled: (entries) => this.#promised.some((one) => entries.some((entry) => isAt(entry, one))),
      get stuck() {
        return guard.stuck
      },
      isOwn: (snapshot) => machine.isOwn?.(snapshot) ?? false,
      isReplaceable: (error) => error === this.stuck?.error || (machine.isReplaceable?.(error) ?? false),
    }
  }

  async #restore(machine: StateMachine, snapshot: SnapshotMeta): Promise<void> {
    if (this.#firstPromised <= snapshot.index) await this.#init.discardFrom?.(this.#firstPromised)
    await promised<void>((done) => machine.restore(snapshot, done))
    await this.#passed(snapshot.index)
  }

  async #apply(machine: StateMachine, entries: readonly Entry[]): Promise<readonly unknown[]> {
    const { suspect, failed } = this.#notes
    const { watch } = this.#init
    if ((suspect ?? failed ?? this.#promised[0]) === undefined && !watch?.isWatching)
      return await this.#applyBatch(machine, entries)
    const isSuspect = ({ index }: Entry): boolean =>
      [failed, ...this.#promised].some((one) => one?.index === index) ||
      watch?.isAlone(index) ||
      (suspect !== undefined && index >= suspect.from && index <= suspect.through)
    let results: readonly unknown[] = []
    while (results.length < entries.length) {
      const rest = entries.slice(results.length)
      const others = rest.slice(0, rest.some(isSuspect) ? rest.findIndex(isSuspect) : undefined)
      const batch = others.length > 0 ? others : [await this.#admit(rest[0] as Entry)] // `rest` is not empty
      results = results.concat(await this.#applyBatch(machine, batch, others.length === 0))
    }
    await this.#passed((entries.at(-1) as Entry).index)
    return results
  }

  async #applyBatch(
    machine: StateMachine,
    batch: readonly Entry[],
    isSuspect = false,
  ): Promise<readonly unknown[]> {
    const apply = (): Promise<readonly unknown[]> => promised((done) => machine.apply(batch, done))
    try {
      return await (this.#init.watch?.during(batch, apply) ?? apply())
    } catch (cause) {
      const [first, last] = [batch[0], batch.at(-1)] as [Entry, Entry] // a batch is not empty
      // Corruption has its own repair, and a full or failing disk is not the entry's fault.
      if (machine.isReplaceable?.(toError(cause)) || isSystemError(cause) || this.#stopped) throw cause
      const { from = Number.POSITIVE_INFINITY, through = 0 } = this.#notes.suspect ?? {}
      if (!isSuspect || first.index < from || first.index > through) {
        const suspect = { from: first.index, through: last.index, replaysThrough: this.#replaysThrough }
        await this.#saveFailure({ suspect }, cause)
        throw cause
      }
      const part = failedPartOf(cause)
      const what = describeEntry(first, part)
      if (what === undefined) throw cause
      const problem = `log entry ${first.index} (${what}) has failed twice: ${errorMessage(cause)}`
      const nextSkip = nextSkipOf(first, part)
      const failed = {
        index: first.index,
        version: this.#init.version,
        problem,
        skips: skipsOf(first),
        nextSkip,
      }
      await this.#saveFailure({ failed }, cause)
      throw new DebrosError('ENTRY_FAILED', `${problem}. ${this.#init.advice(first.index, nextSkip)}`, {
        cause,
      })
    }
  }

  /** Without the note, every start fails in the same way, so the operator must learn of both errors. */
  async #saveFailure(note: Partial<Notes>, cause: unknown): Promise<void> {
    await this.#save(note).catch((error: unknown) => {
      const message = `${errorMessage(cause)}. Could not record that in ${FAILED_ENTRY_FILE_NAME}: ${errorMessage(error)}`
      throw new DebrosError('RAFT_STORAGE_FAILED', message, { cause, outcome: 'unknown' })
    })
  }

  /** Returns the entry to apply. Waits for a way out if this one has failed twice, has ended processes, or must not be tried. */
  async #admit(entry: Entry): Promise<Entry> {
    const { index, term } = entry
    const { failed } = this.#notes
    const problem =
      failed?.index === index && failed.version === this.#init.version ? failed.problem : undefined
    const isPromised = this.#promised.some((one) => isAt(entry, one))
    const blame = this.#init.watch?.takeBlame(entry)
    if ((problem ?? blame) === undefined && !isPromised) return entry
    if (problem !== undefined && !isPromised) await this.#save({ failed: undefined })
    if (this.#init.watch?.isWatching) await this.#init.watch.save()
    if (this.#stopped !== undefined) throw this.#stopped
    // The first death has left no record of what had been acknowledged.
    const deaths = blame && `${blame}. It may have been acknowledged before that, so skip-entry needs --force`
    const message = problem ?? deaths ?? `an operator has begun to skip log entry ${index}`
    const error = new DebrosError('ENTRY_FAILED', message, { retryable: true })
    const position = { index, term, skips: skipsOf(entry) }
    this.stuck = {
      ...position,
      hasParts: hasParts(entry),
      nextSkip: problem ? failed?.nextSkip : blame ? nextSkipOf(entry, undefined) : undefined,
      error,
      wasReplay: this.wasReplay(position),
    }
    this.#waiting = { entry, ...Promise.withResolvers<Entry>() }
    const timer = blame === undefined ? undefined : setTimeout(() => this.#retry(), RETRY_MS)
    const wayOut = this.#waiting.promise.finally(() => clearTimeout(timer))
    this.#init.onStuck?.(this.stuck)
    return await this.#admit(await wayOut) // this node may have promised a further skip
  }

  /** Ends the wait in one step, so that no member gets a promise from a node that is trying the entry. */
  #retry(): void {
    const waiting = this.#waiting
    if (waiting === undefined || this.#promised.some((one) => isAt(waiting.entry, one))) return
    this.#waiting = undefined
    this.stuck = undefined
    waiting.resolve(waiting.entry)
    this.#init.onRetry?.(waiting.entry.index)
  }

  /** Forgets failures up to this index. That must be durable before the entries are acknowledged. */
  async #passed(index: number): Promise<void> {
    const { suspect, failed } = this.#notes
    if (index >= (this.stuck?.index ?? 0)) this.stuck = undefined
    await this.#init.watch?.passed(index)
    if (failed !== undefined && index >= failed.index) await this.#save({ failed: undefined })
    if (this.#promised.some((one) => one.index <= index)) {
      this.#promised = this.#promised.filter((one) => one.index > index)
      await this.#save({ promised: this.#promised })
    }
    if (suspect === undefined || index < suspect.from) return
    await this.#save({ suspect: index < suspect.through ? { ...suspect, from: index + 1 } : undefined })
  }

  /** Whether the node still waits before its stuck entry, rather than for a snapshot. */
  get isWaiting(): boolean {
    return this.#waiting !== undefined
  }

  /** Whether the node waits for a snapshot, see {@link abandonState}. */
  get hasAbandoned(): boolean {
    return this.stuck !== undefined && !this.isWaiting && this.#skipping === undefined
  }

  /**
   * Promises never to try an entry, even after a restart. This node must be stuck at it, not have received it, or have
   * lost its state. Concurrent commands may intend different skips. The lowest wins, unless this node has begun another.
   */
  async promise({ index, term, skips }: Required<SkippedPosition>, nextSkip: number): Promise<void> {
    const promised = this.promisedAfter({ index, term, skips }) ?? Number.POSITIVE_INFINITY
    const isLate = this.promisedAfter({ index, term, skips: [...skips, promised] }) !== undefined
    if (nextSkip < promised && !isLate && this.#skipping === undefined)
      this.#setPromise({ index, term, skips: [...skips, nextSkip] })
    await this.#save({ promised: this.#promised })
  }

  #setPromise(position: SkippedPosition): void {
    this.#promised = [...this.#promised.filter(({ index }) => index !== position.index), position]
  }

  /**
   * Continues with a replacement of the stuck entry. `replace` puts that wherever else this node keeps the entry.
   * Returns false if the node no longer waits, once any other skip has ended.
   */
  async skip(skips: Skips, replace: (entry: Entry) => Promise<void>): Promise<boolean> {
    const waiting = this.#waiting
    if (waiting === undefined) {
      await this.#skipping
      return false
    }
    this.#waiting = undefined
    const skipping = Promise.withResolvers<void>()
    this.#skipping = skipping.promise
    skipping.promise.catch(() => {})
    try {
      const { index, term } = waiting.entry
      const position = { index, term, skips }
      const skipped = [...this.#notes.skipped, position]
      const [replacement] = withoutSkipped([waiting.entry], skipped) as [Entry]
      // After a crash in between, the promise keeps this node from applying what it has already replaced elsewhere.
      if (this.promisedAfter(position) === undefined) this.#setPromise(position)
      await this.#save({ promised: this.#promised })
      await replace(replacement)
      await this.#save({ skipped, failed: undefined })
      this.stuck = undefined
      this.#skipping = undefined
      waiting.resolve(replacement)
      skipping.resolve()
      return true
    } catch (error) {
      waiting.reject(error)
      skipping.reject(error)
      throw error
    }
  }

  /** Gives up this node's state, so that Raft fetches the leader's. */
  abandonState(): void {
    this.#waiting?.reject(this.stuck?.error)
    this.#waiting = undefined
  }

  stop(): void {
    this.#stopped = new DebrosError('NODE_STOPPED', 'the node is stopping', { retryable: true })
    this.#waiting?.reject(this.#stopped)
    this.#waiting = undefined
  }

  /** Writes are serialized, and take effect in memory once they are durable. */
  #save(change: Partial<Notes>): Promise<void> {
    const saved = this.#saving.then(async () => {
      const notes = { ...this.#notes, ...change }
      await this.#init.store.write(JSON.stringify(notes))
      this.#notes = notes
    })
    this.#saving = saved.catch(() => {})
    return saved
  }
}
