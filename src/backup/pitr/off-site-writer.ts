/**
 * Mirrors the leader's local archive to the destination of automatic backups, so that recent writes survive the loss of
 * all nodes.
 *
 * A node extends a timeline only if it can prove that it has the same history (`history-mark.ts`) and the same
 * encryption key. Otherwise it starts a new timeline. Files are immutable, and take effect only once the catalog lists
 * them, so neither a crash nor a second writer can corrupt the archive. Each entry is uploaded at most twice:
 * immediately in a small object, and again when many small objects are merged.
 *
 * Base snapshots do not depend on the local archive: if it has no suitable one, the node's state is streamed instead
 * (`live-base.ts`), and the local archive holds the entries that follow until they are uploaded.
 */

import { scryptSync } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import type { ArchiveCopyStatus, Checkup } from '../../api/index.ts'
import { assert, errorMessage, type Logger, toError } from '../../base/index.ts'
import { pause, repeat } from '../../base/system/index.ts'
import type { Entry } from '../../raft/index.ts'
import { asAsync, encrypted, type Lock, SCRYPT_WORK_FACTOR } from '../format/index.ts'
import { PROBE } from '../stores/bucket.ts'
import { type ObjectStore, WriteConflict } from '../stores/object-store.ts'
import type { Archive } from './archive.ts'
import {
  type ArchiveFile,
  type ArchiveLogFile,
  archiveFileName,
  type BaseFile,
  emptyLog,
  extend,
} from './archive-file.ts'
import { encodeEntries, regrouped } from './archive-log.ts'
import { baseSnapshotsOf, bytesSinceSnapshot, erasable, lastIndexIn, outdated } from './base-snapshots.ts'
import { Catalog, filesOf, type OffSiteLog, objectsOf, type Timeline, uniqueName } from './catalog.ts'
import {
  type ArchiveAbout,
  type ArchiveFrame,
  encodeFrame,
  entriesOf,
  type LogFrame,
  serializeFrame,
} from './frames.ts'
import { entriesBetween, markAfter, sharedMark, survey } from './history-mark.ts'
import { consentFor, givenUp, hasLostEntries } from './stranded.ts'

const POLL_MS = 3_000
/** How long shutdown waits for the final upload. */
const STOP_MS = 10_000
/** How long a new leader may take to bring the off-site archive up to date before it is reported as lagging. */
const LATE_MS = 60_000
const CONFLICT_ATTEMPTS = 5
const ERASE_ATTEMPTS = 3
/** After this many failed rounds, the local archive stops holding entries, so that an outage does not lift its quota. */
const HOLD_ATTEMPTS = 10
const UPLOAD_BYTES_MAX = 8 * 1024 * 1024
/** Once a log file has this many small objects, they are merged into one. */
const PARTS_MAX = 256
const SMALL_BYTES = 64 * 1024
const FRAMES_JOINED = 16
/**
 * Settings for batching small uploads, because each upload has about a kilobyte of overhead. An upload is small if it
 * has less than `bytes` of log. After about `burst` small uploads, entries are buffered until they add up to `bytes`,
 * or `waitMs` has passed.
 */
const TRICKLE = { bytes: 512, burst: 256, waitMs: 15_000 }
/** How long the status keeps reporting that two clusters write to the same destination. */
const RIVAL_MS = 10 * 60_000
/**
 * A leader with archiving turned off asks the other voters whether they keep an archive, once per this many polls. It
 * asks on every poll if there are off-site files to delete, or a problem is unresolved.
 */
const POLLS_PER_CHECKUP = 20
const ENCRYPTED = '.age'

type Source = Pick<Archive, 'framesAfter' | 'newestBase' | 'about' | 'contents' | 'openBase' | 'heldAfter'>

export interface OffSiteWriterComponents {
  /**
   * The local archive, or just the cluster's identity if this node keeps none. If no voter keeps an archive, the
   * cluster's off-site timelines are deleted.
   */
  readonly archive: Source | ArchiveAbout['cluster']
  readonly store: ObjectStore
  readonly isLeader: () => boolean
  /** Resolves with the commit index, once this node has applied it. */
  readonly confirmLead: (signal: AbortSignal) => Promise<number>
  /** False below the served feature levels, where a member may be too old to read this catalog. @default true */
  readonly isServed?: () => boolean
  /** The log entry that last raised the feature level, which a base snapshot must follow. @default none */
  readonly raisedAt?: () => number
  /** Whether anything was ever written to this cluster. @default true */
  readonly hasData?: () => boolean
  /** The members that the last consistency check found diverged. @default none */
  readonly diverged?: () => readonly string[]
  /**
   * Gets the health reports of all members.
   * @default there are no others
   */
  readonly checkups?: (signal: AbortSignal) => Promise<readonly Checkup[]>
  /** Returns the encryption key. Throws if there is none. */
  readonly lock: () => Lock
  /** The encryption function. @default encryption in the age format */
  readonly encrypt?: typeof encrypted
  readonly logger: Logger
  /** @default Date.now */
  readonly now?: () => number
}

interface OffSiteWriterInit {
  readonly selfId?: string
  readonly keepMs: number
  /** The id of another cluster whose backup destination this cluster may take over. */
  readonly takeOver: string | undefined
}

/** The timeline that this node extends. */
interface Work {
  readonly archive: Source
  /**
   * The local archive's reset count when the timeline was verified against that archive. If the count has changed, the
   * verification no longer holds.
   */
  readonly resets: number
  timeline: Timeline
  /** The name of the log file that this node is appending objects to. No other node appends to it. */
  growing?: string
  /** The timeline needs a base snapshot at this index or later. */
  wantedBase: number | undefined
}

interface BaseUpload {
  /** Its size is final once the upload has ended. */
  base: BaseFile
  /**
   * The local archive's reset count when the upload began. The upload is discarded if that count or the encryption key
   * (`keyId`) changes.
   */
  readonly resets: number
  readonly keyId: string
  readonly cancel: AbortController
  /** Resolves when the upload ends. Never rejects. */
  readonly ended: Promise<void>
  outcome?: { readonly problem?: string }
}

export class OffSiteWriter {
  readonly #components: OffSiteWriterComponents
  readonly #init: OffSiteWriterInit
  readonly #now: () => number
  readonly #catalog: Catalog
  readonly #cluster: ArchiveAbout['cluster']
  readonly #stopping = new AbortController()
  readonly #lifetime = new AbortController()
  #running: Promise<void> | undefined
  #stopped: Promise<void> | undefined
  #work: Work | undefined
  #baseUpload: BaseUpload | undefined
  #baseProblem: string | undefined
  /** Set while a file that a restore needs is missing, until the next base snapshot is uploaded. */
  #isIncomplete = false
  #audits = 0
  #allowance = TRICKLE.burst * TRICKLE.bytes
  #uploadedMs = 0
  #upToDateMs: number | undefined
  #tryingSinceMs: number | undefined
  #rivalUntilMs = 0
  #mayDelete: boolean | undefined
  /** The log index of the data erasure in progress, if any. */
  #erasing: number | undefined
  #problem: string | undefined
  /** Consecutive rounds that have ended with a problem. */
  #failures = 0
  #pinnedLock: Lock | undefined
  #key: { readonly text: string; readonly id: string } | undefined

  constructor(components: OffSiteWriterComponents, init: OffSiteWriterInit) {
    this.#components = components
    this.#init = init
    this.#now = components.now ?? Date.now
    this.#catalog = new Catalog(components.store)
    const { archive } = components
    this.#cluster = 'about' in archive ? archive.about.cluster : archive
  }

  start(): void {
    this.#running ??= repeat(POLL_MS, this.#stopping.signal, () => this.look())
  }

  /**
   * Uploads the remaining entries and stops. It uploads even if this node is now a follower, because a leader transfers
   * leadership before it stops, and the new leader may be stopping too.
   */
  async stop(): Promise<void> {
    this.#stopped ??= (async () => {
      this.#stopping.abort()
      const late = new Error(`the node stopped after waiting ${STOP_MS / 1_000} s for the last upload`)
      const timer = setTimeout(() => this.#lifetime.abort(late), STOP_MS)
      await this.#running
      if ('about' in this.#components.archive && this.#components.isServed?.() !== false)
        await this.#attempt()
      await this.#dropBaseUpload()
      clearTimeout(timer)
      this.#components.store.close()
    })()
    await this.#stopped
  }

  /** The state of the off-site archive. Undefined unless this node is the leader. */
  get status(): ArchiveCopyStatus | undefined {
    if (!this.#components.isLeader()) return undefined
    const rival =
      'two clusters with the same id write there, each to its own timeline: stop the one that is a copy'
    const tryingMs = this.#now() - (this.#tryingSinceMs ?? this.#now())
    const lateMs = tryingMs >= LATE_MS ? tryingMs : undefined
    const stranded = this.#catalog.timelines
      .filter((one) => this.#isOurs(one) && one.isStranded && one.id !== this.#work?.timeline.id)
      .map(({ id }) => id)
    return {
      destination: this.#components.store.url,
      behindMs: this.#upToDateMs === undefined ? lateMs : Math.max(0, this.#now() - this.#upToDateMs),
      problem: this.#problem ?? (this.#now() < this.#rivalUntilMs ? rival : undefined),
      ...(this.#mayDelete === false && { cannotDelete: true }),
      ...(stranded.length > 0 && { stranded }),
    }
  }

  get url(): string {
    return this.#components.store.url
  }

  /** Drops all restore points before this index, and the cluster's earlier timelines. Calls must not overlap. */
  async erase(index: number, signal: AbortSignal): Promise<void> {
    this.#erasing = index
    this.#failures = 0
    while (this.#erasing !== undefined) {
      if (
        this.#components.isLeader() &&
        this.#failures < ERASE_ATTEMPTS &&
        (await pause(POLL_MS / 30, signal))
      )
        continue
      this.#erasing = undefined
      throw new Error(this.#problem ?? 'the leader has not erased it; erase again')
    }
    if (this.#catalog.hasUndeletable) throw new Error('the credentials may not delete the old files')
    if (!this.#catalog.timelines.every((one) => this.#isOurs(one)))
      throw new Error('it has timelines of other clusters')
  }

  /** Uploads new entries if this node is the leader. Calls must not overlap. Never rejects. */
  async look(): Promise<void> {
    const { isLeader, isServed } = this.#components
    if (isLeader() && isServed?.() !== false) return await this.#attempt()
    await this.#dropBaseUpload()
    this.#hold(undefined)
    this.#baseProblem = undefined
    this.#upToDateMs = undefined
    this.#tryingSinceMs = undefined
    this.#problem = undefined
  }

  async #attempt(): Promise<void> {
    const sinceMs = this.#now()
    this.#tryingSinceMs ??= sinceMs
    for (let count = 1; ; count++) {
      try {
        if (await this.#copy()) this.#upToDateMs = sinceMs
        return this.#report(this.#baseProblem)
      } catch (error) {
        // The write may have succeeded despite the error, so read the catalog again.
        this.#catalog.forget()
        if (error instanceof WriteConflict && count < CONFLICT_ATTEMPTS) {
          await sleep(Math.random() * 50 * count)
          continue
        }
        return this.#report(errorMessage(error))
      }
    }
  }

  #report(problem: string | undefined): void {
    const { logger, store } = this.#components
    if (problem !== undefined && problem !== this.#problem)
      logger.error(
        { to: store.url, error: problem },
        'updating the off-site archive failed; the leader will retry',
      )
    this.#problem = problem
    this.#failures = problem === undefined ? 0 : this.#failures + 1
    if (this.#failures >= HOLD_ATTEMPTS) this.#hold(undefined)
  }

  #hold(after: number | undefined): void {
    const { archive } = this.#components
    if ('about' in archive) archive.heldAfter = after
  }

  /** Runs one round of uploads. Returns whether the off-site archive has caught up. */
  async #copy(): Promise<boolean> {
    const { archive } = this.#components
    const { signal } = this.#lifetime
    signal.throwIfAborted()
    // Passing `owners` makes the read check whether an object is really missing or just unreadable. A node without an
    // archive uploads nothing, so it skips that check.
    const owners = [this.#cluster.id, ...this.#cluster.ancestors, this.#init.takeOver ?? '']
    const isChanged = await this.#catalog.read(signal, 'about' in archive ? owners : undefined)
    await this.#catalog.deleteOvertaken(signal)
    if (!('about' in archive)) {
      await this.#confirmArchiveOff()
      await this.#expire()
      return true
    }
    const { resets } = await archive.contents()
    const before = this.#work
    const lock = this.#components.lock()
    if (isChanged || before?.resets !== resets || !isDeepStrictEqual(lock, this.#lock)) {
      this.#pinnedLock = lock
      this.#work = undefined
      this.#work = await this.#chooseTimeline(archive, resets, before?.timeline.id)
    }
    // The local archive was reset because it conflicted with the node's log. A base snapshot uploaded before the reset
    // may be wrong too, so request a new one.
    if (this.#work && before && before.resets !== resets)
      this.#work.wantedBase ??= lastIndexIn(this.#work.timeline)
    const work = this.#work
    if (work === undefined) {
      // Nothing will be expired while another cluster's timeline is the only kind there. `erase` reports that.
      if (this.#catalog.timelines.length > 0 && !this.#catalog.timelines.some((one) => this.#isOurs(one)))
        this.#erasing = undefined
      return true
    }
    const isRoutine = !this.#stopping.signal.aborted
    if (isRoutine) await this.#releaseGivenUp()
    if (isRoutine) await this.#expire()
    if (isRoutine || lastIndexIn(work.timeline) === 0) await this.#addBase(work)
    let state = await this.#addLog(work)
    const end = lastIndexIn(work.timeline)
    if (state === 'gap') work.wantedBase = Math.max(work.wantedBase ?? 0, end + 1)
    else if (isRoutine && end > 0 && (await this.#needsBase(work))) work.wantedBase ??= end
    if (work.wantedBase !== undefined && (isRoutine ? this.#baseProblem === undefined : state === 'gap')) {
      await this.#addBase(work)
      state = await this.#addLog(work)
    }
    if (isRoutine) await (this.#erasing === undefined ? this.#merge(work) : this.#expire())
    this.#isIncomplete &&= work.wantedBase !== undefined
    return state === 'complete' && !this.#isIncomplete
  }

  /**
   * Rejects unless archiving is off in the whole cluster, so that one node's setting cannot delete what the others
   * uploaded.
   */
  async #confirmArchiveOff(): Promise<void> {
    const { checkups, logger, store } = this.#components
    const hasFiles = this.#catalog.timelines.some((timeline) => this.#isOurs(timeline))
    if (this.#audits++ % POLLS_PER_CHECKUP > 0 && !hasFiles && this.#problem === undefined) return
    const members = (await checkups?.(this.#lifetime.signal)) ?? []
    const others = members.filter(({ voter, found }) => voter && (found ? found.archive : hasFiles))
    const off = 'the leader has archive_keep 0 and uploads nothing'
    if (others.length > 0)
      throw new Error(
        `${off}, but other voters keep an archive or do not respond: ${others.map(({ id }) => id).join(', ')}. Give all voters the same database.archive_keep`,
      )
    if (!hasFiles) return
    logger.warn({ at: store.url }, 'deleting the off-site archive, because all voters have archive_keep 0')
  }

  /** The key changes only when a timeline is chosen, so that a rotation of the secret never mixes two keys in one. */
  get #lock(): Lock {
    return this.#pinnedLock ?? this.#components.lock()
  }

  /**
   * A fingerprint of the encryption key. It uses scrypt, so brute-forcing the secret from it is no cheaper than from an
   * encrypted file.
   */
  get #keyId(): string {
    const lock = this.#lock
    const text = 'passphrase' in lock ? lock.passphrase : lock.recipients.toSorted().join()
    if (this.#key?.text !== text) {
      const hash = scryptSync(text, `archive key ${this.#cluster.id}`, 6, { N: 2 ** SCRYPT_WORK_FACTOR })
      this.#key = { text, id: hash.toString('base64url') }
    }
    return this.#key.id
  }

  #isOurs({ cluster }: Timeline): boolean {
    return cluster === this.#cluster.id || this.#cluster.ancestors.includes(cluster)
  }

  /**
   * Chooses a timeline to extend, or starts a new one. Undefined if this node has nothing to add. `extended` is the one
   * that this process has extended so far.
   */
  async #chooseTimeline(archive: Source, resets: number, extended?: number): Promise<Work | undefined> {
    const { confirmLead, isLeader, hasData, logger } = this.#components
    const { timelines } = this.#catalog
    const { id: cluster, ancestors } = this.#cluster
    const newest = timelines.at(-1)
    if (newest !== undefined && !this.#isOurs(newest)) {
      if (newest.cluster !== this.#init.takeOver)
        throw new Error(
          `the archive that is there belongs to another cluster, ${newest.cluster}. If that one is lost, first restore it with "debros restore --from". Then use another destination, or start the nodes with --take-over ${newest.cluster}`,
        )
      // This cluster is taking over a lost cluster's destination. Start no timeline until it has data, because restores
      // default to the newest timeline, and would pick the empty one.
      if (hasData?.() === false) return undefined
    }
    const keyId = this.#keyId
    const fits = (timeline: Timeline): boolean =>
      timeline.cluster === cluster && (timeline.keyId ?? keyId) === keyId
    const continued = async (timeline: Timeline): Promise<Work | undefined> => {
      const mark = fits(timeline) ? await sharedMark(archive, timeline) : undefined
      // Request a new base snapshot if an older version wrote this timeline, so that restores no longer depend on its
      // files. Older versions recorded neither a history hash nor a key id, so they may have mixed two histories or
      // encryption keys.
      const wantedBase =
        mark === timeline.mark && timeline.keyId === keyId ? undefined : lastIndexIn(timeline)
      const resumed = { ...timeline, mark, untilMs: undefined, isStranded: undefined }
      return mark && { archive, resets, timeline: resumed, wantedBase }
    }
    const usual = newest && (await continued(newest))
    if (usual !== undefined) return usual
    if (timelines.some((timeline) => timeline.cluster === cluster)) {
      // Only a caught-up leader may continue, or a lagging node could publish its stale state as the newest timeline.
      if (!isLeader()) return undefined
      const commitIndex = await confirmLead(this.#lifetime.signal)
      let work: Work | undefined
      for (const timeline of timelines.toReversed()) work ??= await continued(timeline)
      if (work && newest && work.timeline.id !== newest.id && fits(newest))
        this.#rivalUntilMs = this.#now() + RIVAL_MS
      // If this process has never left its timeline, the newest one is a copy's.
      const isSuspect = newest?.cluster === cluster && (work === undefined || work.timeline.id !== extended)
      if (isSuspect && (await hasLostEntries(archive, newest, commitIndex))) await this.#strand(newest)
      if (work !== undefined) return work
    }
    const id = Math.max(0, ...timelines.map(({ id }) => id)) + 1
    const timeline = { id, cluster, ancestors, keyId, sinceMs: this.#now(), bases: [], logs: [] }
    if (newest === undefined) return { archive, resets, timeline, wantedBase: undefined }
    logger.warn(
      { timeline: id, previous: newest.id },
      'starting a new timeline in the off-site archive, because this node cannot extend the previous one; earlier timelines stay restorable until they expire',
    )
    // Require a base snapshot at the end of the log. With an older snapshot, a restore would lose writes that the
    // previous timeline already contains.
    return { archive, resets, timeline, wantedBase: (await archive.contents()).lastIndex }
  }

  /** Records it at once, because the evidence may be gone after a restart. */
  async #strand(timeline: Timeline): Promise<void> {
    if (timeline.isStranded) return
    const stranded = { ...timeline, isStranded: true }
    await this.#write(this.#catalog.timelines.map((one) => (one === timeline ? stranded : one)))
    this.#components.logger.error(
      { timeline: timeline.id },
      'the off-site archive has writes that this cluster has lost; see "debros doctor"',
    )
  }

  /**
   * Whether a new base snapshot must be uploaded. That is the case if restoring the newest state needs a file that is
   * missing, suspect, or old enough for a bucket lifecycle rule to delete it soon.
   */
  async #needsBase({ timeline }: Work): Promise<boolean> {
    const { store } = this.#components
    const { signal } = this.#lifetime
    const snapshot = baseSnapshotsOf(timeline).at(-1)
    const base = timeline.bases.at(-1)
    if (snapshot === undefined) return true
    const raisedAt = this.#components.raisedAt?.() ?? 0
    if (snapshot.index < raisedAt && raisedAt <= lastIndexIn(timeline)) return true
    // Replace the base snapshot if the node that uploaded it has diverged. That node cannot replace it itself, because
    // it gives up leadership before it is repaired.
    const diverged = this.#components.diverged?.() ?? []
    if (diverged.includes(base?.node ?? '') && !diverged.includes(this.#init.selfId ?? '')) return true
    const timeMs =
      snapshot.index < lastIndexIn(timeline) ? snapshot.timeMs : (base?.storedMs ?? snapshot.timeMs)
    if ((timeMs ?? timeline.sinceMs) < this.#now() - this.#init.keepMs / 2) return true
    const files = [...timeline.bases.slice(-1), ...timeline.logs.filter(({ to }) => to > snapshot.index)]
    const names = [...this.#catalog.objects, ...files.flatMap(objectsOf)]
    const name = names[this.#audits++ % names.length]
    assert(name !== undefined, 'a timeline with a base snapshot has files')
    // Check twice before treating the object as missing, because a 403 may be transient.
    if (((await store.versionOf(name, signal)) ?? (await store.versionOf(name, signal))) !== null)
      return false
    this.#components.logger.warn(
      { to: store.url, name },
      'a file is missing from the off-site archive; uploading a new base snapshot',
    )
    this.#isIncomplete = true
    return true
  }

  /** Starts to upload a base snapshot if one is needed, or if a local one shortens a restore enough to be worth its size. */
  async #startBase(work: Work): Promise<BaseUpload | undefined> {
    const { store, encrypt = encrypted } = this.#components
    const local = work.archive.newestBase?.base
    const isWorthIt =
      local !== undefined &&
      local.index > (work.timeline.bases.at(-1)?.index ?? 0) &&
      bytesSinceSnapshot(work.timeline).bytes >= 2 * local.bytes
    const indexMin = work.wantedBase ?? (isWorthIt ? local.index : undefined)
    const cancel = new AbortController()
    const signal = AbortSignal.any([this.#lifetime.signal, cancel.signal])
    // A failure is only reported, because log uploads may still be possible.
    const source =
      indexMin === undefined ? undefined : await work.archive.openBase(indexMin, signal).catch(toError)
    if (source === undefined || source instanceof Error) {
      this.#baseProblem = source?.message
      return undefined
    }
    const { base, bytesMax } = source
    try {
      // Split the log at the snapshot's index, so that all earlier files can expire together.
      if (lastIndexIn(work.timeline) > 0) await this.#addLog(work, base.index)
    } catch (error) {
      await source.close()
      throw error
    }
    // After a gap, the log resumes at the snapshot, whose own entry is needed for the history hash.
    if (base.index > lastIndexIn(work.timeline)) this.#hold(base.index - 1)
    if (this.#baseProblem === undefined) delete work.growing
    const name = uniqueName(base.name, ENCRYPTED)
    const chunks = encrypt(source.chunks, this.#lock)
    const upload: BaseUpload = {
      base: { ...base, name },
      resets: work.resets,
      keyId: this.#keyId,
      cancel,
      ended: (store.stream?.(name, { chunks, bytesMax }, signal) ?? store.write(name, chunks, signal))
        .finally(source.close)
        .then(
          () => ({}),
          (error: unknown) => ({ problem: errorMessage(error) }),
        )
        .then((outcome) => {
          upload.base = { ...base, name }
          upload.outcome = outcome
        }),
    }
    await Promise.race([upload.ended, sleep(POLL_MS, undefined, { ref: false })])
    return upload
  }

  /**
   * Advances the upload of a base snapshot, which can span many polls or fail repeatedly. Meanwhile, log uploads
   * continue on top of the previous base snapshot.
   */
  async #addBase(work: Work): Promise<void> {
    if (this.#baseUpload?.resets !== work.resets || this.#baseUpload.keyId !== this.#keyId)
      await this.#dropBaseUpload()
    this.#baseUpload ??= await this.#startBase(work)
    const upload = this.#baseUpload
    if (upload === undefined) return
    const end = lastIndexIn(work.timeline)
    if (upload.base.index > end) await upload.ended // log uploads cannot continue without this snapshot
    if (upload.outcome === undefined) return
    const { base } = upload
    this.#baseUpload = undefined
    this.#catalog.adopt(base.name)
    this.#baseProblem = upload.outcome.problem
    const indexMin = work.timeline.bases.at(-1)?.index ?? 0
    const isWanted = base.index >= (work.wantedBase ?? indexMin)
    if (this.#baseProblem !== undefined || !(isWanted || (end > 0 && base.index >= indexMin))) return
    await this.#commitBase(work, base)
    if (isWanted) work.wantedBase = undefined
  }

  /**
   * Cancels the base snapshot upload and deletes its object. No catalog lists the object, so no other node could expire
   * or erase it.
   */
  async #dropBaseUpload(): Promise<void> {
    const upload = this.#baseUpload
    if (upload === undefined) return
    const { name } = upload.base
    this.#baseUpload = undefined
    upload.cancel.abort()
    await upload.ended
    await this.#components.store.remove(name, this.#lifetime.signal).catch(() => this.#catalog.adopt(name))
  }

  async #commitBase(work: Work, base: BaseFile): Promise<void> {
    let { mark, bases } = work.timeline
    if (base.index > lastIndexIn(work.timeline)) {
      const { logs } = await work.archive.contents()
      const from = logs.findLast((log) => log.from <= base.index && (log.times || log.from === 1))?.from
      mark = from === undefined ? undefined : (await survey(work.archive, from, base.index))?.mark
    }
    // Keep the original timestamp when a snapshot is uploaded again. A newer timestamp would postpone the expiry of the
    // files before it.
    const timeMs = bases.find(({ index }) => index === base.index)?.timeMs ?? base.timeMs
    bases = [
      ...bases.filter(({ index }) => index < base.index),
      { ...base, timeMs, storedMs: this.#now(), node: this.#init.selfId },
    ]
    await this.#commit(work, { bases, mark, keyId: this.#keyId })
  }

  /** Uploads the entries after the timeline's end, up to `through`. Returns 'gap' if this node lacks the next entry. */
  async #addLog(work: Work, through?: number): Promise<'complete' | 'waiting' | 'gap'> {
    const { archive } = work
    if (lastIndexIn(work.timeline) === 0 && work.wantedBase !== undefined) return 'gap'
    const last = through ?? (await archive.contents()).lastIndex
    for (let end = lastIndexIn(work.timeline); end < last; end = lastIndexIn(work.timeline)) {
      const frames = await archive.framesAfter(end, UPLOAD_BYTES_MAX)
      if (frames === undefined || frames.length === 0) return 'gap'
      const { encoded, marked } = await repacked(frames, end, last)
      const bytes = encoded.reduce((sum, { bytes }) => sum + bytes.length, 0)
      const logBytes = bytes >= SMALL_BYTES ? bytes : marked.reduce((sum, { data }) => sum + data.length, 0)
      const mayWait = through === undefined && !this.#stopping.signal.aborted
      const allowance = Math.min(this.#allowance + logBytes - TRICKLE.bytes, TRICKLE.burst * TRICKLE.bytes)
      if (mayWait && allowance < 0 && Math.abs(this.#now() - this.#uploadedMs) < TRICKLE.waitMs)
        return 'waiting'

      const { logs, mark } = work.timeline
      const tail = logs.at(-1)
      const grows = tail !== undefined && tail.name === work.growing && (tail.parts ?? 0) < PARTS_MAX
      const file = grows ? { ...tail, parts: (tail.parts ?? 0) + 1 } : { ...newLog(end + 1), parts: 1 }
      for (const { header, bytes } of encoded) extend(file, header, bytes.length)
      assert(file.to > end, 'each upload extends the timeline')
      const start = grows ? [] : [await encodeFrame(archive.about, Buffer.alloc(0))]
      await this.#upload(objectsOf(file).at(-1) as string, [...start, ...encoded.map(({ bytes }) => bytes)])
      await this.#commit(work, {
        logs: [...(grows ? logs.slice(0, -1) : logs), file],
        mark: markAfter(mark, marked),
      })
      work.growing = file.name
      this.#allowance = Math.max(allowance, 0)
      this.#uploadedMs = this.#now()
    }
    return 'complete'
  }

  /** Merges the most recent small log objects into one, so that a restore needs few requests. */
  async #merge(work: Work): Promise<void> {
    const { archive, timeline } = work
    const { logs } = await archive.contents()
    // The local archive has every entry after index `gap`.
    const gap = (logs.findLast((log, at) => log.from - 1 !== logs[at - 1]?.to)?.from ?? Infinity) - 1
    const after = Math.max(gap, timeline.bases.at(-1)?.index ?? 0, this.#baseUpload?.base.index ?? 0)
    const staysAsIs = ({ from, parts = 0, bytes }: OffSiteLog): boolean =>
      from <= after || bytes >= parts * SMALL_BYTES
    const kept = timeline.logs.slice(0, timeline.logs.findLastIndex(staysAsIs) + 1)
    const small = timeline.logs.slice(kept.length)
    if (small.reduce((sum, { parts = 0 }) => sum + parts, 0) < PARTS_MAX) return
    const file = newLog((small[0] as OffSiteLog).from)
    const end = lastIndexIn(timeline)
    const chunks = async function* () {
      yield await encodeFrame(archive.about, Buffer.alloc(0))
      for await (const entries of regrouped(entriesBetween(archive, file.from, end))) {
        const { header, bytes } = await encodeEntries(entries)
        extend(file, header, bytes.length)
        yield bytes
      }
    }
    await this.#upload(file.name, chunks())
    if (file.to === end) await this.#commit(work, { logs: [...kept, file] })
  }

  async #upload(name: string, chunks: AsyncIterable<Uint8Array> | readonly Uint8Array[]): Promise<void> {
    const { encrypt = encrypted } = this.#components
    await this.#catalog.upload(name, encrypt(asAsync(chunks), this.#lock), this.#lifetime.signal)
  }

  /** Writes the changed timeline to the catalog, as the newest one. */
  async #commit(work: Work, change: Partial<Timeline>): Promise<void> {
    if ((await work.archive.contents()).resets !== work.resets) throw new WriteConflict()
    const timeline = { ...work.timeline, ...change }
    const others = this.#catalog.timelines.filter(({ id }) => id !== timeline.id)
    await this.#write([
      // Without `untilMs`, versions that know no stranded timelines do not start to expire one either.
      ...others.map((other) =>
        other.isStranded ? other : { ...other, untilMs: other.untilMs ?? this.#now() },
      ),
      timeline,
    ])
    work.timeline = timeline
    this.#hold(lastIndexIn(timeline))
  }

  async #write(timelines: readonly Timeline[]): Promise<void> {
    await this.#catalog.write(timelines, this.#lifetime.signal)
  }

  /** A timeline that the operator has given up expires as if it had been abandoned just now. */
  async #releaseGivenUp(): Promise<void> {
    const { store } = this.#components
    const { signal } = this.#lifetime
    const { timelines } = this.#catalog
    const released = await givenUp(store, timelines, signal)
    if (released.length === 0) return
    const change = { isStranded: undefined, untilMs: this.#now() }
    await this.#write(timelines.map((one) => (released.includes(one) ? { ...one, ...change } : one)))
    for (const one of released) await store.remove(consentFor(one), signal)
  }

  /**
   * Deletes files older than `keepMs`. Timelines of other clusters stay: they may be all that is left of those
   * clusters.
   */
  async #expire(): Promise<void> {
    const { keepMs } = this.#init
    const { signal } = this.#lifetime
    const work = this.#work
    const sinceMs = this.#now() - keepMs
    const erasing = this.#erasing
    const erased = work && erasing !== undefined ? erasable(work.timeline, erasing) : undefined
    if (work && erased?.isReady === false) {
      work.wantedBase = Math.max(work.wantedBase ?? 0, erased.base)
      delete work.growing
    }
    const pruned = (timeline: Timeline): Timeline => {
      const old = new Set(outdated(timeline, { sinceMs, bytesMax: Infinity }))
      if (erased?.isReady && erasing) for (const file of erasable(timeline, erasing).files) old.add(file)
      const isKept = (file: ArchiveFile): boolean => !old.has(file)
      return { ...timeline, bases: timeline.bases.filter(isKept), logs: timeline.logs.filter(isKept) }
    }
    const { timelines } = this.#catalog
    const kept = timelines.flatMap((timeline) => {
      if (!this.#isOurs(timeline)) return timeline
      const isOther = timeline.id !== work?.timeline.id
      if (isOther && timeline.isStranded && keepMs > 0 && !erased?.isReady) return timeline
      const hasExpired = isOther && (erased?.isReady || (timeline.untilMs ?? Infinity) < sinceMs)
      return keepMs === 0 || hasExpired ? [] : pruned(timeline)
    })
    if (filesOf(kept).length < filesOf(timelines).length) {
      await this.#write(kept)
      if (work !== undefined) work.timeline = pruned(work.timeline)
    }
    const retryNow = this.#audits % 1_000 === 999
    const known =
      (await this.#catalog.emptyTrash(signal, { retryNow })) ?? (retryNow ? undefined : this.#mayDelete)
    if (erasing !== undefined && (erased?.isReady || keepMs === 0)) {
      if (kept.every((one) => this.#isOurs(one))) await this.#catalog.deleteUnlisted(erasing, signal)
      if (this.#erasing === erasing) this.#erasing = undefined
    }
    // Probe the delete permission now, instead of finding out when the first file expires.
    this.#mayDelete = known ?? (await this.#components.store.remove(PROBE, signal))
  }
}

/**
 * Prepares the entries after index `end`, up to `last`, for upload. Returns their frames (`encoded`), and the entries
 * needed for the history hash (`marked`). If there are only a few small frames, they are merged into one. Otherwise
 * whole frames are reused, because re-encoding them would block Raft's event loop.
 */
async function repacked(frames: readonly ArchiveFrame[], end: number, last: number) {
  const wanted = frames.filter(({ header }) => header.kind === 'log' && header.from <= last)
  const headers = wanted.map(({ header }) => header as LogFrame) // only log frames pass the filter
  const within = async (frame: ArchiveFrame): Promise<readonly Entry[]> =>
    (await entriesOf(frame)).filter(({ index }) => index > end && index <= last)
  const isSmall =
    wanted.length <= FRAMES_JOINED && wanted.every(({ content }) => content.length < SMALL_BYTES)
  const lastTimed = headers.findLastIndex(({ times, to }) => times !== undefined && to <= last)
  const marked = (await Promise.all(wanted.slice(isSmall ? 0 : Math.max(lastTimed, 0)).map(within))).flat()
  if (isSmall) return { marked, encoded: [await encodeEntries(marked)] }
  const encoded = []
  for (const [at, frame] of wanted.entries()) {
    const header = headers[at] as LogFrame
    const isWhole = header.from > end && header.to <= last
    encoded.push(
      isWhole ? { header, bytes: serializeFrame(frame) } : await encodeEntries(await within(frame)),
    )
  }
  return { marked, encoded }
}

function newLog(from: number): ArchiveLogFile {
  return emptyLog(uniqueName(archiveFileName('log', from), ENCRYPTED), from)
}
