/**
 * A node's archive for point-in-time recovery: base snapshots, and the log between them. Entries are buffered as they
 * are applied, and written in the background by other threads. A failed write only leaves a gap, which ends at the next
 * base snapshot.
 *
 * A killed process loses its buffered entries, but reapplies them after the restart. Entries that were compacted out of
 * the Raft log meanwhile, or arrived in a snapshot, are missing from this archive; other nodes have them.
 */
import type { ArchiveStatus, FoundMoment } from '../../api/index.ts'
import { assert, Backoff, DebrosError, errorMessage, type Logger, paced } from '../../base/index.ts'
import { diskSpaceOf } from '../../base/system/index.ts'
import type { Entry } from '../../raft/index.ts'
import { ArchiveStore, type FullState, type OpenFiles } from './archive-store.ts'
import { type ArchiveFiles, bytesSinceSnapshot, lastIndexIn, spansOf } from './base-snapshots.ts'
import { type ArchiveAbout, archiveAbout } from './frames.ts'
import { type OpenBase, openLiveBase } from './live-base.ts'

/** Buffered entries are flushed after this delay, or once they reach {@link WRITE_BYTES}. */
const WRITE_DELAY_MS = 2_000
const WRITE_BYTES = 2 * 1024 * 1024
/** If the buffer of unwritten entries exceeds this size, the entries are dropped. */
const WAITING_BYTES_MAX = 64 * 1024 * 1024
/**
 * The minimum log growth between base snapshots. The log must also have grown by more than the last snapshot's size
 * before a new one is due.
 */
const BASE_AFTER_BYTES_MIN = 64 * 1024 * 1024
/**
 * Backoff after a failed base snapshot. It is long, because an attempt may write gigabytes before it runs out of space.
 */
const BASE_BACKOFF = { delayMs: 10 * 60_000, delayMaxMs: 24 * 3_600_000, jitter: false }
/** That backoff ends early once the size limit has grown by this factor, as when a full disk was freed. */
const MORE_ROOM = 1.25
/** How often to recompute the size limit from the free disk space. */
const LIMIT_MS = 1_000
/** How long the status reports a corrupt file. The resulting gap stays visible in `spans`. */
const CORRUPTION_SHOWN_MS = 24 * 3_600_000
/** The longest interval between checks for expired files. */
const UPKEEP_MS = 60_000
const SCRUB_PACE = { parts: 20, usingIsWork: false }

interface ArchiveComponents {
  readonly logger: Logger
  /** @default Date.now */
  readonly now?: () => number
}

export interface ArchiveInit {
  readonly directory: string
  readonly cluster: ArchiveAbout['cluster']
  readonly foreignKeys: boolean
  /** How long restore points are kept. */
  readonly keepMs: number
  /** How much of the disk the archive may take, in percent. */
  readonly diskPercent: number
}

export class Archive {
  readonly about: ArchiveAbout
  /**
   * The entries after this index are about to be uploaded. They are kept beyond the archive's share of the disk, while
   * there is room, or the off-site archive would have a gap and need another base snapshot.
   */
  heldAfter: number | undefined
  readonly #components: ArchiveComponents
  readonly #init: ArchiveInit
  readonly #now: () => number
  #waiting: (readonly Entry[])[] = []
  #waitingBytes = 0
  #writingBytes = 0
  /** The arrival times of the oldest buffered entry, and of the oldest entry being written. */
  #waitingSinceMs = 0
  #writingSinceMs: number | undefined
  #timer: NodeJS.Timeout | undefined
  #upkeep: NodeJS.Timeout | undefined
  /** Serializes all uses of the files. */
  #turn: Promise<unknown> = Promise.resolve()
  #store: ArchiveStore | undefined
  readonly #lifetime = new AbortController()
  #baseInProgress: Promise<void> | undefined
  #noBaseBeforeMs = 0
  /** There must be a base snapshot at this index or later. See {@link renew}. */
  #wantedBase = 0
  /** The size limit under which the last base snapshot failed. */
  #failedLimitBytes = Number.POSITIVE_INFINITY
  /** The last applied index, if the write of that entry failed. Otherwise 0. */
  #unwrittenThrough = 0
  /**
   * Counts the calls of {@link distrustBases}, to detect a divergence that is reported while a base snapshot is being
   * written.
   */
  #distrustCount = 0
  #awaitsRepair = false
  #isDiverged = () => false
  readonly #baseBackoff = new Backoff(BASE_BACKOFF)
  #takeState: (() => Promise<FullState>) | undefined
  #limit: { readonly bytes: number; readonly mayHold: boolean; readonly untilMs: number } | undefined
  #problem: string | undefined
  /** Why the last attempt to take a base snapshot failed. */
  #baseProblem: string | undefined
  #corruption: { readonly problem: string; readonly untilMs: number } | undefined

  constructor(components: ArchiveComponents, init: ArchiveInit) {
    this.#components = components
    this.#init = init
    this.about = archiveAbout(init.cluster, init.foreignKeys)
    this.#now = components.now ?? Date.now
  }

  /** Call this with committed entries, in order. After a restart, some may be duplicates. */
  applied(entries: readonly Entry[]): void {
    if (this.#lifetime.signal.aborted || entries.length === 0) return
    if (this.#waitingBytes > WAITING_BYTES_MAX) {
      this.#failed(new Error('the disk is too slow'))
      this.#waiting = []
      this.#waitingBytes = 0
    }
    if (this.#waiting.length === 0) this.#waitingSinceMs = this.#now()
    this.#waiting.push(entries)
    for (const { data } of entries) this.#waitingBytes += data.byteLength
    if (this.#waitingBytes >= WRITE_BYTES) this.#write()
    else this.#timer ??= setTimeout(() => this.#write(), WRITE_DELAY_MS).unref()
  }

  /**
   * Starts taking base snapshots, using `take` to capture the node's state. Call this once the node has caught up. No
   * snapshot is taken while `isDiverged` returns true.
   */
  takeStates(take: () => Promise<FullState>, isDiverged = () => false): void {
    this.#isDiverged = isDiverged
    this.#takeState = take
    this.#upkeep ??= setInterval(() => void this.upkeep(), Math.min(UPKEEP_MS, this.#init.keepMs / 8)).unref()
    void this.upkeep()
  }

  /** Expires files and takes due base snapshots, even while there are no writes. Never rejects. */
  async upkeep(): Promise<void> {
    if (this.#lifetime.signal.aborted) return
    await this.#afterFlush(async (store) => {
      await this.#reclaimSpace(store)
      this.#considerBase(store)
    }).catch((error: unknown) => this.#failed(error))
  }

  /**
   * Takes a base snapshot unless there is one at this index or later. If that is not possible now, `status` says why,
   * and the archive takes it later.
   */
  async renew(index: number): Promise<void> {
    this.#wantedBase = Math.max(this.#wantedBase, index)
    await this.#afterFlush(async (store) => this.#considerBase(store))
    await this.#baseInProgress
  }

  /** Gives an entry that may be archived already the data of its replacement. */
  async replace(entry: Entry): Promise<void> {
    await this.#withdraw(entry.index, (store) => store.replace(entry))
  }

  /** Drops all restore points from this log index on. */
  async truncate(index: number): Promise<void> {
    await this.#withdraw(index, (store) => store.truncate(index))
  }

  /** Unlike other updates, this rejects if it fails: a restore would otherwise bring back a skipped write. */
  async #withdraw(index: number, change: (store: ArchiveStore) => Promise<Error | undefined>): Promise<void> {
    const gap = await this.#afterFlush(change).catch((cause: unknown) => {
      const problem = `cannot remove log entry ${index} from the PITR archive: ${errorMessage(cause)}`
      const advice = `Repair or delete ${this.#init.directory}, and restart the node`
      throw new DebrosError('RAFT_STORAGE_FAILED', `${problem}. ${advice}`, { cause, outcome: 'unknown' })
    })
    if (gap !== undefined) this.#failed(gap)
  }

  /** Drops all restore points before this log index. The node must already have applied the entry at that index. */
  async erase(index: number): Promise<void> {
    const base = await this.#afterFlush((store) => store.erase(index))
    if (base === undefined) return
    await this.#baseInProgress
    await this.renew(base)
    if ((await this.#inTurn((store) => store.erase(index))) === undefined) return
    throw new Error(`there is no new base snapshot: ${this.#noBaseReason ?? 'erase again later'}`)
  }

  #write(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    void this.#inTurn((store) => this.#writeWaiting(store)).catch((error: unknown) => this.#failed(error))
  }

  async #writeWaiting(store: ArchiveStore): Promise<void> {
    const entries = this.#waiting.flat()
    if (entries.length === 0) return
    assert(this.#writingSinceMs === undefined, 'the archive appends one batch at a time')
    this.#writingBytes = this.#waitingBytes
    this.#waiting = []
    this.#waitingBytes = 0
    this.#writingSinceMs = this.#waitingSinceMs
    try {
      this.#unwrittenThrough = entries.at(-1)?.index ?? 0
      await store.append(entries)
      this.#unwrittenThrough = 0
    } finally {
      this.#writingSinceMs = undefined
      this.#writingBytes = 0
    }
    this.#problem = undefined
    await this.#reclaimSpace(store)
    this.#considerBase(store)
  }

  /** Makes all entries applied so far durable. A disk error is logged, not thrown. */
  async sync(): Promise<void> {
    this.#write()
    await this.#inTurn((store) => store.sync()).catch((error: unknown) => this.#failed(error))
  }

  #inTurn<T>(run: (store: ArchiveStore) => Promise<T>): Promise<T> {
    const turn = this.#turn.then(async () => {
      this.#store ??= await ArchiveStore.open({
        directory: this.#init.directory,
        about: this.about,
        onCorrupt: (name, error) => this.#corrupted(name, error),
        inTurn: (call) => this.#inTurn(call),
      })
      return await run(this.#store)
    })
    this.#turn = turn.catch(() => {})
    return turn
  }

  #failed(error: unknown): void {
    const problem = errorMessage(error)
    if (this.#problem === undefined)
      this.#components.logger.warn(
        { error: problem },
        'updating the PITR archive failed, so this node may have a gap in its restore points; check the disk',
      )
    this.#problem = problem
  }

  #corrupted(name: string, error: unknown): void {
    const problem = `the file ${name} was corrupt, so some restore points may only be on other nodes`
    this.#components.logger.error({ error: errorMessage(error) }, `PITR archive: ${problem}`)
    this.#corruption = { problem, untilMs: this.#now() + CORRUPTION_SHOWN_MS }
    if (this.#store !== undefined) this.#considerBase(this.#store)
  }

  /** Scrubs all files at a throttled pace and drops corrupt data, so that the status lists only usable restore points. */
  async scrub(signal: AbortSignal): Promise<void> {
    const all = ({ files: { bases, logs } }: ArchiveStore) => [...bases, ...logs]
    for (const { name } of await this.#inTurn(async (store) => all(store))) {
      const opened = await this.#inTurn((store) =>
        store.openFiles(all(store).filter((file) => file.name === name)),
      )
      for await (const _ of paced(opened.chunks, SCRUB_PACE)) if (signal.aborted) return
    }
  }

  /**
   * Call this when the node's state is found to have diverged. No base snapshot is taken until {@link restored} reports
   * that the state has been replaced.
   */
  distrustBases(): void {
    this.#awaitsRepair = true
    this.#distrustCount++
    this.#inTurn((store) => store.dropBases()).catch((error: unknown) => this.#failed(error))
  }

  restored(): void {
    this.#awaitsRepair = false
  }

  /** Why there is no new base snapshot. */
  get #noBaseReason(): string | undefined {
    return this.#isStateWrong
      ? "it takes no base snapshots until this node's data is repaired"
      : this.#baseProblem
  }

  get #isStateWrong(): boolean {
    return this.#awaitsRepair || this.#isDiverged()
  }

  async #reclaimSpace(store: ArchiveStore): Promise<void> {
    const { keepMs } = this.#init
    if (this.#limit === undefined || this.#limit.untilMs < this.#now()) {
      this.#limit = { ...(await this.#measure(store)), untilMs: this.#now() + LIMIT_MS }
    }
    const { bytes: bytesMax, mayHold } = this.#limit
    if (bytesMax > this.#failedLimitBytes * MORE_ROOM) this.#noBaseBeforeMs = 0
    const limits = {
      sinceMs: this.#now() - keepMs,
      bytesMax,
      heldAfter: mayHold ? this.heldAfter : undefined,
    }
    await store.prune(limits)
    // Old files are normally deleted only once a new base snapshot replaces them. If no snapshot can be taken, delete
    // files anyway to stay within the limits, even though that loses restore points.
    if (this.#noBaseReason !== undefined && this.#baseInProgress === undefined) await store.enforce(limits)
  }

  /**
   * The archive's size limit. It leaves at least as much disk space free as the archive uses, so that the Raft log
   * always has room. Held entries may exceed the limit only while that much is free beyond the disk's reserve.
   */
  async #measure(store: ArchiveStore): Promise<{ readonly bytes: number; readonly mayHold: boolean }> {
    const { totalBytes, availableBytes, reserveBytes } = await diskSpaceOf(this.#init.directory)
    const share = (totalBytes * this.#init.diskPercent) / 100
    const bytes = Math.floor(Math.min(share, (store.bytes + availableBytes) / 2))
    return { bytes, mayHold: store.bytes < availableBytes - reserveBytes }
  }

  /**
   * Starts a base snapshot if one is due. A new snapshot lets older ones be deleted, and makes entries after a gap
   * restorable.
   */
  #considerBase(store: ArchiveStore): void {
    const wanted = this.#wantedBase
    const take = this.#takeState
    if (
      take === undefined ||
      this.#isStateWrong ||
      this.#baseInProgress !== undefined ||
      this.#lifetime.signal.aborted ||
      this.#now() < this.#noBaseBeforeMs
    )
      return
    const { bytes, snapshot } = bytesSinceSnapshot(store.files)
    // Skip the snapshot if nothing has changed since the last one. Retaking it would advance its timestamp, and older
    // files expire only once that timestamp is past the retention period.
    if (
      snapshot !== undefined &&
      snapshot.index >= Math.max(lastIndexIn(store.files), wanted, store.lostThrough)
    )
      return
    const isWanted = wanted > (store.files.bases.at(-1)?.index ?? 0)
    const isOld = (snapshot?.timeMs ?? this.#now()) < this.#now() - this.#init.keepMs / 2
    const isTooLarge = store.bytes > (this.#limit?.bytes ?? Number.POSITIVE_INFINITY)
    const isCut = (snapshot?.through ?? 0) < store.lostThrough
    const isLong = bytes > Math.max(BASE_AFTER_BYTES_MIN, snapshot?.base?.bytes ?? 0)
    if (!isWanted && !isOld && !isTooLarge && !isLong && !isCut) return
    this.#baseInProgress = this.#makeBase(store, take)
      .then(() => {
        this.#baseBackoff.reset()
        this.#baseProblem = undefined
      })
      .catch((error: unknown) => {
        if (this.#lifetime.signal.aborted) return
        this.#noBaseBeforeMs = this.#now() + this.#baseBackoff.next()
        this.#failedLimitBytes = this.#limit?.bytes ?? Number.POSITIVE_INFINITY
        this.#baseProblem = errorMessage(error)
        this.#components.logger.warn(
          { error: this.#baseProblem },
          'the base snapshot for the PITR archive failed; retrying with backoff',
        )
      })
      .finally(() => {
        this.#baseInProgress = undefined
      })
  }

  async #makeBase(store: ArchiveStore, take: () => Promise<FullState>): Promise<void> {
    assert(this.#baseInProgress === undefined, 'the archive takes one base snapshot at a time')
    const distrusted = this.#distrustCount
    const state = await take()
    try {
      const { availableBytes } = await diskSpaceOf(this.#init.directory)
      // Allow only half the space, because the old and the new snapshot must fit at the same time.
      const bytesMax = Math.min(this.#limit?.bytes ?? Infinity, availableBytes) / 2
      const { signal } = this.#lifetime
      const base = await store.writeBase(state, { timeMs: this.#now(), bytesMax, signal })
      await this.#inTurn(async () => {
        await store.addBase(base)
        if (distrusted !== this.#distrustCount) await store.dropBases()
        await this.#reclaimSpace(store)
      })
    } finally {
      state.release()
    }
  }

  /** Flushes all applied entries, then calls `run` with exclusive access to the store. */
  async #afterFlush<T>(run: (store: ArchiveStore) => Promise<T>): Promise<T> {
    this.#write()
    return await this.#inTurn(run)
  }

  /** The last restore point at or before this time. Undefined if the archive begins later. */
  async restorePointAt(atMs: number): Promise<FoundMoment | undefined> {
    return await this.#afterFlush((store) => store.findRestorePoint(atMs))
  }

  /** The files that rebuild the state after this log entry. Undefined if they are not here. */
  async openThrough(index: number): Promise<OpenFiles | undefined> {
    return await this.#afterFlush((store) => store.openThrough(index))
  }

  /** Reads frames for upload to the off-site archive. See {@link ArchiveStore.framesAfter}. */
  async framesAfter(index: number, bytesMax: number): ReturnType<ArchiveStore['framesAfter']> {
    return await this.#afterFlush((store) => store.framesAfter(index, bytesMax))
  }

  /**
   * Lists the archive's files after flushing all applied entries. `resets` increases whenever earlier contents turn out
   * to be wrong. `lastIndex` includes entries that a failed write has lost.
   */
  async contents(): Promise<ArchiveFiles & { readonly resets: number; readonly lastIndex: number }> {
    return await this.#afterFlush(async ({ files, resets }) => ({
      ...files,
      resets: resets + this.#distrustCount,
      lastIndex: Math.max(lastIndexIn(files), this.#unwrittenThrough),
    }))
  }

  /**
   * Opens a base snapshot at this index or later for upload: the newest file, or else the node's current state.
   * Undefined if the node has not got that far. Rejects if its state cannot be used.
   */
  async openBase(indexMin: number, signal: AbortSignal): Promise<OpenBase | undefined> {
    const newest = this.newestBase
    if (newest !== undefined && newest.base.index >= indexMin)
      return { base: newest.base, chunks: newest.open(), bytesMax: newest.base.bytes, close: async () => {} }
    if (this.#isStateWrong)
      throw new Error(`it needs a base snapshot, which this node cannot take: ${this.#noBaseReason}`)
    if (this.#takeState === undefined) return undefined
    const init = { directory: this.#init.directory, about: this.about }
    const live = await openLiveBase(this.#takeState, init, { now: this.#now, signal })
    if (live.base.index >= indexMin) return live
    await live.close()
    return undefined
  }

  /** The uncompressed size of the entries that have yet to reach the disk. None will while the archive cannot be opened. */
  get backlogBytes(): number {
    return this.#store === undefined ? 0 : this.#waitingBytes + this.#writingBytes
  }

  get newestBase(): ReturnType<ArchiveStore['newestBase']> {
    return this.#store?.newestBase()
  }

  get status(): ArchiveStatus {
    const sinceMs = this.#writingSinceMs ?? (this.#waiting.length > 0 ? this.#waitingSinceMs : undefined)
    const { problem: corruption, untilMs = 0 } = this.#corruption ?? {}
    return {
      spans: this.#store === undefined ? [] : spansOf(this.#store.files),
      bytes: this.#store?.bytes ?? 0,
      bytesMax: this.#limit?.bytes,
      behindMs: sinceMs === undefined ? 0 : Math.max(0, this.#now() - sinceMs),
      problem: this.#problem ?? this.#noBaseReason ?? (this.#now() < untilMs ? corruption : undefined),
    }
  }

  /** Flushes and stops the archive. Idempotent. */
  async stop(): Promise<void> {
    if (this.#lifetime.signal.aborted) return
    await this.sync()
    this.#lifetime.abort()
    clearTimeout(this.#timer)
    clearInterval(this.#upkeep)
    await this.#baseInProgress
    await this.#turn
    await this.#store?.close()
  }
}
