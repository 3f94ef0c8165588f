/** Computes digests one at a time, in steps, with other requests in between. */
import type { EngineDigest } from '../engine/engine.ts'
import { tooManyDigests } from '../errors.ts'
import { SQL_DIGESTS_MAX } from '../limits.ts'
import { failureOf, type ResponseEnvelope } from './protocol.ts'

/** Runs a function after a pause, or without one after the requests that have arrived meanwhile. */
export type Later = (run: () => void, pauseMs: number) => void

export const afterPause: Later = (run, pauseMs) => {
  if (pauseMs === 0) setImmediate(run)
  else setTimeout(run, pauseMs)
}

/**
 * The first digest after an import reads everything, which takes minutes. While there are writes, it leaves them this
 * many times as much of the thread as it takes itself.
 */
const WRITERS_PARTS = 3
/** Writes count as going on for this long after the last one. */
const WRITING_MS = 100
/** Shorter pauses are added up, because timers are not that exact. */
const PAUSE_MS_MIN = 5

export interface DigestQueueComponents {
  readonly later: Later
  readonly post: (responses: readonly ResponseEnvelope[]) => void
  /** Milliseconds on a steady clock. */
  readonly now: () => number
}

interface Task {
  readonly digest: EngineDigest
  /** The requests that receive this digest. */
  readonly ids: number[]
}

export class DigestQueue {
  readonly #components: DigestQueueComponents
  /** Oldest first. */
  readonly #tasks: Task[] = []
  /** The digest of the current state, which new requests can share. */
  #current: Task | undefined
  #changedMs = Number.NEGATIVE_INFINITY
  /** The pause that writers are due. */
  #owedMs = 0

  constructor(components: DigestQueueComponents) {
    this.#components = components
  }

  /** Answers the request later. Throws `SQL_BUSY` if too many digests are being computed. */
  ask(id: number, begin: () => EngineDigest): void {
    if (this.#current === undefined) {
      if (this.#tasks.length >= SQL_DIGESTS_MAX) throw tooManyDigests()
      this.#current = { digest: begin(), ids: [] }
      this.#tasks.push(this.#current)
      if (this.#tasks.length === 1) this.#components.later(() => this.#run(), 0)
    }
    this.#current.ids.push(id)
  }

  /** Call this whenever the state may have changed. */
  stateChanges(): void {
    this.#current = undefined
    if (this.#tasks.length > 0) this.#changedMs = this.#components.now()
  }

  #run(): void {
    const beganMs = this.#components.now()
    const task = this.#tasks[0] as Task // only removed below, and then nothing is scheduled without another
    const result = stepped(task.digest)
    if (result !== undefined) {
      task.digest.release()
      this.#tasks.shift()
      if (this.#current === task) this.#current = undefined
      this.#components.post(task.ids.map((id) => ({ id, ...result })))
    }
    if (this.#tasks.length > 0) this.#components.later(() => this.#run(), this.#pauseAfter(beganMs))
  }

  #pauseAfter(beganMs: number): number {
    if (beganMs - this.#changedMs > WRITING_MS) return 0
    const owedMs = this.#owedMs + WRITERS_PARTS * (this.#components.now() - beganMs)
    this.#owedMs = owedMs < PAUSE_MS_MIN ? owedMs : 0
    return owedMs - this.#owedMs
  }
}

function stepped(
  digest: EngineDigest,
): { answer: string } | { failure: ReturnType<typeof failureOf> } | undefined {
  try {
    const answer = digest.step()
    return answer === undefined ? undefined : { answer }
  } catch (error) {
    return { failure: failureOf(error) }
  }
}
