/**
 * The engine thread's server, which handles the state machine's calls in FIFO order. Digests and calls that wait for
 * the disk respond asynchronously, but still reflect the state at the time of the call.
 */
import { assert, type CallMessage, CallServer, toCallError } from '../../base/index.ts'
import type { RequestOutcome } from '../../raft/dedup/index.ts'
import type { SqlEngine } from '../engine/engine.ts'
import { SqlEntryDecoder } from '../engine/entry-codec.ts'
import { HeldResults } from '../engine/held-results.ts'
import type { SqlOperations } from '../engine/operations.ts'
import { type PackedOutcomes, packOutcomes, unpackItems } from '../engine/packed-entries.ts'
import type {
  EngineCheckpoint,
  EngineDigest,
  EngineRestore,
  EngineSnapshot,
} from '../engine/replicated-state.ts'
import { engineFailed, snapshotInvalid, tooManyDigests } from '../errors.ts'
import { SQL_DIGESTS_MAX } from '../limits.ts'
import type { ReaderVersions } from '../pages/versions.ts'
import type { SqlResult } from '../types.ts'
import type { ApplyArgs, EngineResponse } from './protocol.ts'
import { OPERATIONS, transferable } from './protocol.ts'
import { RESULT_MEMORY } from './result-memory.ts'

/**
 * Limits for one snapshot read, which stops at whichever it reaches first. The chunk limit amounts to 1 MiB, which
 * usually takes about a millisecond.
 */
const SNAPSHOT_CHUNKS_PER_READ = 16
const SNAPSHOT_READ_MS = 2
/** Held responses are flushed once the oldest has waited this long. */
const RESPONSE_DELAY_MS = 2

/** The methods that the machine calls. Snapshots and checkpoints are identified by numbers. */
export type EngineCalls = ReturnType<typeof engineCalls>

function engineCalls(engine: SqlEngine, digests: DigestQueue) {
  const entries = new SqlEntryDecoder({ isLazy: true })
  const snapshots = new Map<number, EngineSnapshot & Partial<EngineCheckpoint>>()
  let lastSnapshot = 0
  let restore: EngineRestore | undefined
  const keep = (snapshot: EngineSnapshot): number => {
    snapshots.set(++lastSnapshot, snapshot)
    return lastSnapshot
  }
  const restoring = (): EngineRestore => {
    if (restore === undefined) throw snapshotInvalid('no restore is under way')
    return restore
  }
  return {
    /** Responds when the engine is ready. */
    start: () => ({ build: engine.build }),
    apply({ items, readers }: ApplyArgs): PackedOutcomes {
      digests.stateChanges()
      const outcomes: RequestOutcome<readonly SqlResult[]>[] = []
      const timesMs: number[] = []
      const memory = new HeldResults(RESULT_MEMORY.apply)
      for (const group of unpackItems(items, entries)) {
        for (const outcome of engine.apply(group, readers, timesMs, memory)) outcomes.push(outcome)
      }
      return packOutcomes(outcomes, timesMs)
    },
    operate({
      name,
      args,
    }: {
      readonly name: keyof SqlOperations
      readonly args: readonly unknown[]
    }): unknown {
      if (OPERATIONS[name] === 'writes') digests.stateChanges()
      return Reflect.apply(engine[name], engine, args)
    },
    useFeatureLevel: (setting: { readonly featureLevel: number; readonly foreignKeys: boolean }) => {
      engine.useFeatureLevel(setting.featureLevel, setting.foreignKeys)
      return engine.build
    },
    scrub: () => engine.scrub(),
    digest: () => digests.request(() => engine.digest()),
    snapshot: () => keep(engine.snapshot()),
    snapshotDatabase: (namespace: string) => keep(engine.snapshotDatabase(namespace)),
    checkpoint: (readers: ReaderVersions | undefined) => keep(engine.checkpoint(readers)),
    /** Returns the snapshot's next chunks, or an empty array at the end. */
    readSnapshot(id: number): Uint8Array[] {
      const snapshot = snapshots.get(id)
      if (snapshot === undefined) throw engineFailed('a snapshot was read after its release')
      const since = performance.now()
      const chunks: Uint8Array[] = []
      do {
        const chunk = snapshot.next()
        if (chunk === undefined) break
        chunks.push(chunk)
      } while (chunks.length < SNAPSHOT_CHUNKS_PER_READ && performance.now() - since < SNAPSHOT_READ_MS)
      return chunks
    },
    releaseSnapshot(id: number): void {
      snapshots.get(id)?.release()
      snapshots.delete(id)
    },
    persistCheckpoint(id: number): Promise<number | undefined> {
      const checkpoint = snapshots.get(id)
      if (checkpoint?.persist === undefined) throw engineFailed('a checkpoint was stored after its release')
      return checkpoint.persist()
    },
    checkpointSaved: (id: number) => snapshots.get(id)?.saved?.(),
    beginRestore(): void {
      restore = engine.restore()
    },
    pushRestore: (chunk: Uint8Array) => restoring().push(chunk),
    finishRestore(): void {
      digests.stateChanges()
      restoring().finish()
      restore = undefined
    },
    abortRestore(): void {
      restore?.abort()
      restore = undefined
    },
  }
}

type Post = (responses: readonly EngineResponse[], transfer: ArrayBuffer[]) => void

export class WorkerHost {
  readonly #engine: SqlEngine
  readonly #post: Post
  readonly #server: CallServer
  /** Unsent responses to the message that is being handled. Undefined between messages. */
  #held: EngineResponse[] | undefined

  constructor(engine: SqlEngine, post: Post, digests = new DigestQueue()) {
    this.#engine = engine
    this.#post = post
    const respond = (response: EngineResponse): void => {
      if (this.#held === undefined) post([response], [])
      else this.#held.push(response)
    }
    this.#server = new CallServer(engineCalls(engine, digests), respond, engineFailed)
  }

  handle(calls: readonly CallMessage[]): void {
    assert(this.#held === undefined, 'messages are handled one at a time')
    this.#held = []
    let since = performance.now()
    for (const call of calls) {
      this.#server.receive(call)
      if (performance.now() - since < RESPONSE_DELAY_MS) continue
      this.#send(this.#held)
      this.#held = []
      since = performance.now()
    }
    this.#send(this.#held)
    this.#held = undefined
  }

  /** Runs background work of the engine, and then reports the new version or the failure that it has caused. */
  maintain<T>(work: () => T): T {
    const hadFailed = this.#engine.failure !== undefined
    const result = work()
    this.#send([], hadFailed)
    return result
  }

  /**
   * Sends the new database version and then the responses, so that a caller who gets a response can already read the
   * resulting state. `hadFailed` means that the engine failed before or during these calls, so their responses already
   * report the failure.
   */
  #send(held: EngineResponse[], hadFailed = this.#engine.failure !== undefined): void {
    const published = this.#engine.publish()
    const { failure } = this.#engine
    const responses = hadFailed || failure === undefined ? held : [{ failed: toCallError(failure) }]
    if (published !== undefined) responses.unshift({ published })
    if (responses.length > 0) this.#post(responses, transferable(responses))
  }
}

/**
 * Throttles digests while writes are ongoing: for each millisecond of work, the computation pauses for this many. This
 * matters for the first digest after an import, which reads everything and takes minutes.
 */
const WRITERS_PARTS = 3
/** Digest computation is throttled until this long after the last write. */
const WRITING_MS = 100
/** The shortest pause of a digest computation. Timers are too imprecise for shorter pauses, so those are added up first. */
const PAUSE_MS_MIN = 5

/** Runs a function after `pauseMs`. With 0, it only yields to the event loop, so that pending calls run first. */
function afterPause(run: () => void, pauseMs: number): void {
  if (pauseMs === 0) setImmediate(run)
  else setTimeout(run, pauseMs)
}

type Task = PromiseWithResolvers<string> & { readonly digest: EngineDigest }

/** Computes digests one at a time, in steps, with other calls in between. */
export class DigestQueue {
  readonly #later: typeof afterPause
  readonly #now: () => number
  /** The pending digests, oldest first. */
  readonly #tasks: Task[] = []
  /** The digest of the current state, which new requests can share. */
  #current: Task | undefined
  #changedMs = Number.NEGATIVE_INFINITY
  /** Pause time that digest computation has accrued in favor of writes, but not taken yet. See {@link PAUSE_MS_MIN}. */
  #owedMs = 0

  /** `now` returns milliseconds on a monotonic clock. */
  constructor(later = afterPause, now = () => performance.now()) {
    this.#later = later
    this.#now = now
  }

  /**
   * Returns the digest of the current state, sharing a computation in progress if possible. Throws `SQL_BUSY` if too
   * many digests are being computed.
   */
  request(begin: () => EngineDigest): Promise<string> {
    if (this.#current === undefined) {
      if (this.#tasks.length >= SQL_DIGESTS_MAX) throw tooManyDigests()
      this.#current = { digest: begin(), ...Promise.withResolvers<string>() }
      this.#tasks.push(this.#current)
      if (this.#tasks.length === 1) this.#later(() => this.#run(), 0)
    }
    return this.#current.promise
  }

  /** Call this whenever the state may have changed. */
  stateChanges(): void {
    this.#current = undefined
    if (this.#tasks.length > 0) this.#changedMs = this.#now()
  }

  #run(): void {
    const beganMs = this.#now()
    const [task] = this.#tasks
    assert(task !== undefined, 'a step is only scheduled while there is a digest')
    if (step(task)) {
      task.digest.release()
      this.#tasks.shift()
      if (this.#current === task) this.#current = undefined
    }
    if (this.#tasks.length > 0) this.#later(() => this.#run(), this.#pauseAfter(beganMs))
  }

  #pauseAfter(beganMs: number): number {
    if (beganMs - this.#changedMs > WRITING_MS) return 0
    const owedMs = this.#owedMs + WRITERS_PARTS * (this.#now() - beganMs)
    this.#owedMs = owedMs < PAUSE_MS_MIN ? owedMs : 0
    return owedMs - this.#owedMs
  }
}

/** Runs one step of a digest. Returns true once the task has completed or failed. */
function step({ digest, resolve, reject }: Task): boolean {
  try {
    const hex = digest.step()
    if (hex === undefined) return false
    resolve(hex)
  } catch (error) {
    reject(error)
  }
  return true
}
