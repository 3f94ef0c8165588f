/**
 * The libSQL clients whose `PRAGMA foreign_keys=OFF` has ended with its stream. Such a client believes that keys are still
 * off, so its batches run with the setting `keeps_children` (sqlite/foreign-keys/orphans.c).
 *
 * The marks are replicated state, and expire by the time in log entries. Replicas look them up as they apply a batch, so
 * neither a lagging node nor a new leader can miss one.
 */
import { errorResult } from '../errors.ts'
import type { SessionState } from '../portable/index.ts'
import type { SqlCommand, SqlErrorResult } from '../types.ts'
import { encodePlan, planOf } from './plan.ts'

const MARK_MS = 120_000
/** For each namespace. */
const MARKS_MAX = 1000

export interface KeyMark {
  readonly namespace: string
  /** See `BatchPlan`. */
  readonly client: string
  readonly untilMs: number
}

export class KeyMarks {
  #all: readonly KeyMark[] = []
  #untilMs = new Map<string, number>()

  /** The list is replaced, never changed. */
  get all(): readonly KeyMark[] {
    return this.#all
  }

  set all(marks: readonly KeyMark[]) {
    this.#all = marks
    this.#untilMs = new Map(marks.map(({ client, untilMs }) => [client, untilMs]))
  }

  has(client: string | undefined, timeMs: number): boolean {
    return client !== undefined && timeMs < (this.#untilMs.get(client) ?? 0)
  }

  /** The state in which a client's batch or transaction starts. */
  stateOf(client: string | undefined, state: SessionState, timeMs: number): SessionState {
    if (state.settings.keeps_children !== 0 || !this.has(client, timeMs)) return state
    return { ...state, settings: { ...state.settings, keeps_children: 1 } }
  }

  /** Whether the command changes a mark, or its client has one. */
  concerns({ batch, timeMs }: SqlCommand): boolean {
    if (batch === undefined) return false
    const { client, marks } = planOf(batch)
    return marks === true || this.has(client, timeMs)
  }

  /** Applies the command's change of a mark, if any. Returns the command that the database is to run. */
  apply(command: SqlCommand): SqlCommand | SqlErrorResult {
    const { batch, namespace, timeMs } = command
    if (batch === undefined || !this.concerns(command)) return command
    const plan = planOf(batch)
    const { client = '', state } = plan
    if (!plan.marks)
      return { ...command, batch: encodePlan({ ...plan, state: this.stateOf(client, state, timeMs) }) }
    const marks = this.#all.filter((mark) => mark.untilMs > timeMs && mark.client !== client)
    if (state.settings.foreign_keys === 0) marks.push({ namespace, client, untilMs: timeMs + MARK_MS })
    if (marks.filter((mark) => mark.namespace === namespace).length > MARKS_MAX)
      return errorResult(
        `${MARKS_MAX} other clients of this namespace have turned foreign keys off`,
        'refused',
      )
    this.all = marks
    return command
  }
}
