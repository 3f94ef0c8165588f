/**
 * The worker thread for uncommitted interactive transactions (drafts), and the pool's handle to it. The thread holds
 * one SQLite connection per transaction, and runs one call at a time.
 */
import type { Worker } from 'node:worker_threads'
import { DebrosError, type Remote, timerMs } from '../../base/index.ts'
import { callerMemory, forgetMemoryOf } from '../../base/system/index.ts'
import { DraftSession, type DraftSessionInit } from '../drafts/draft-session.ts'
import { dryRun } from '../drafts/dry-run.ts'
import type { DryRunCommand } from '../drafts/types.ts'
import { WarmSessions } from '../drafts/warm-sessions.ts'
import type { Publication } from '../engine/publication.ts'
import { notRunning, readAbandoned, readFailed, readTooLong } from '../errors.ts'
import type { FileChange } from '../pages/block-file.ts'
import { FileView } from '../pages/file-view.ts'
import { PageFile } from '../pages/page-disk.ts'
import { Pages, type PagesChange } from '../pages/pages.ts'
import { SessionFactory } from '../session/session.ts'
import type { SqliteBinary } from '../sqlite/sqlite-binary.ts'
import { AnalysisCache } from '../text/analysis-cache.ts'
import { callWorker, type WorkerInit } from './protocol.ts'
import { GRACE_MS, type ReaderPool, THREAD_IDLE_MS } from './reader-pool.ts'
import { fitsInProcess, RESULT_MEMORY } from './result-memory.ts'
import { Backlog } from './version-feed.ts'

type DraftCalls = ReturnType<typeof draftCalls>
export type DraftConnection = Remote<ReturnType<DraftCalls['open']>>

export function tooManyDrafts(): DebrosError {
  const message = 'too many or too large transactions are open on this node; retry, or use another node'
  return new DebrosError('SQL_BUSY', message, { retryable: true })
}

export function noRoomForDraft(): DebrosError {
  const message = 'this node has too little free memory for the transaction; split it, or retry later'
  return new DebrosError('SQL_BUSY', message, { retryable: true })
}

/**
 * The methods that a draft thread serves. Each draft has its own page-to-slot table, for its pinned version. All drafts
 * share one view of the page memory (slabs), which tracks the newest version.
 */
export function draftCalls(binary: SqliteBinary, init: Extract<WorkerInit, { role: 'draft' }>) {
  const pages = new Pages(init.pageFile && new PageFile(init.pageFile))
  const analyses = Object.assign(new AnalysisCache(), { featureLevel: init.featureLevel })
  const sessions = new SessionFactory(binary, init.foreignKeys, { featureLevel: init.featureLevel })
  const rows = callerMemory.open({ use: 'results' })
  let [built, spareBytes] = [0, 0]
  const components = {
    sessions,
    analyses,
    warm: new WarmSessions(sessions),
    now: Date.now,
    readMemory: RESULT_MEMORY.read,
    // A draft may have the write lease, so it never waits.
    onRows(bytes: number, peak: number): void {
      if (built === 0) spareBytes = callerMemory.spareBytes
      built += peak
      setImmediate(() => {
        built = 0
        rows.resize(0) // the pool takes over
      })
      if (!fitsInProcess(built, spareBytes)) throw noRoomForDraft()
      if (!rows.tryResize(Math.min(rows.bytes + bytes, callerMemory.limitBytes))) throw tooManyDrafts()
    },
  }
  return {
    follow(changes: readonly PagesChange[]): void {
      for (const change of changes) pages.apply(change)
    },
    /** Opens a draft's connection. `file` is undefined if the namespace has no database. */
    open({ file, ...opening }: DraftSessionInit & { readonly file: FileChange | undefined }) {
      const view = new FileView(pages)
      if (file !== undefined) view.apply(file)
      const draft = new DraftSession(components, view, opening)
      return {
        close: () => draft.close(),
        describe: (sql: string) => ({ found: draft.describe(sql), heldBytes: draft.heldBytes }),
        dryRun: (commands: readonly DryRunCommand[]) => ({
          results: dryRun(components, view, commands, opening.startsWithKeys),
          heldBytes: { memory: 0, all: 0 },
        }),
        run(args: Parameters<DraftSession['run']>) {
          const known = draft.recorded.length
          const rowsBefore = rows.bytes
          const outcome = draft.run(...args)
          return {
            outcome,
            rowsBytes: rows.bytes - rowsBefore,
            recorded: draft.recorded.slice(known),
            heldBytes: draft.heldBytes,
          }
        },
      }
    },
  }
}

export class DraftThread {
  readonly remote: Remote<DraftCalls>
  readonly ended: Promise<unknown>
  /**
   * The call in flight. Its database versions stay pinned until the thread responds or exits, even if its
   * uncommitted transaction (the draft) is closed first.
   */
  busy: { readonly sinceMs: number; readonly versions: number[]; readonly done: Promise<void> } | undefined
  readonly #worker: Worker
  readonly #state: ReaderPool['published']
  readonly #backlog = new Backlog()
  readonly #idleTimer: NodeJS.Timeout
  #startedMs = Number.POSITIVE_INFINITY
  #failure: Error | undefined

  constructor(worker: Worker, state: ReaderPool['published']) {
    this.#worker = worker
    this.#state = state
    this.remote = callWorker(worker, (cause) => (this.#failure ??= readFailed(cause)))
    const { threadId } = worker
    this.ended = new Promise((resolve) => worker.once('exit', resolve)).then(() => forgetMemoryOf(threadId))
    const started = (): number => (this.#startedMs = performance.now())
    this.remote.call('follow', []).then(started, started)
    this.#idleTimer = setTimeout(() => this.busy ?? this.end(notRunning()), THREAD_IDLE_MS).unref()
  }

  get isAlive(): boolean {
    return this.#failure === undefined
  }

  /** How long the current call has run. Thread startup is excluded, or every burst of drafts would start more threads. */
  get busyForMs(): number {
    return this.busy === undefined ? 0 : performance.now() - Math.max(this.#startedMs, this.busy.sinceMs)
  }

  /**
   * Runs work on the thread, and terminates the thread if the work times out or keeps running after an abort. An
   * instruction budget alone does not bound time.
   */
  async occupy<T>(
    version: number,
    budgetMs: number,
    signal: AbortSignal,
    work: () => Promise<T>,
  ): Promise<T> {
    const { promise: done, resolve } = Promise.withResolvers<void>()
    const timers = budgetMs > 0 ? [setTimeout(() => this.end(readTooLong(budgetMs)), timerMs(budgetMs))] : []
    const abandon = (): number => timers.push(setTimeout(() => this.end(readAbandoned()), GRACE_MS))
    signal.addEventListener('abort', abandon)
    this.#follow()
    this.busy = { sinceMs: performance.now(), versions: [version, this.#state.version], done }
    try {
      return await work()
    } finally {
      signal.removeEventListener('abort', abandon)
      for (const timer of timers) clearTimeout(timer)
      this.#idleTimer.refresh()
      this.busy = undefined
      resolve()
    }
  }

  publish(publication: Publication, freesMemory: boolean): void {
    if (publication.pages !== undefined) this.#backlog.add({ ...publication, databases: [] }, freesMemory)
    if (this.#backlog.keepsMemory && this.busy === undefined) this.#follow()
  }

  /** Terminates the thread. Pending calls reject with `reason` once it has exited. */
  end(reason: Error): void {
    this.#failure ??= reason
    void this.#worker.terminate()
  }

  #follow(): void {
    const changes = this.#backlog.take(() => this.#state.whole()).flatMap(({ pages }) => pages ?? [])
    if (changes.length > 0) this.remote.tell('follow', changes)
  }
}
