/**
 * Many libSQL clients send a PRAGMA on one stream, and rely on it on the next. For the PRAGMAs in `CARRIED`, that would damage
 * data, so the client is marked, and its other streams run with a setting that stands in for the PRAGMA. The mark cannot
 * wait for the stream to close: Go's client closes it in the background, while its next statement already runs.
 *
 * The marks are replicated state, and expire by the time in log entries. Replicas look them up as they apply a batch, so
 * neither a lagging node nor a new leader can miss one.
 */
import { errorResult } from '../errors.ts'
import type { SqlCommand, SqlErrorResult } from '../types.ts'
import { encodePlan, planOf } from './plan.ts'

const MARK_MS = 120_000
/** For each namespace. */
const MARKS_MAX = 1000

export interface PragmaMark {
  readonly namespace: string
  /** See `BatchPlan`. */
  readonly client: string
  readonly setting: string
  readonly untilMs: number
}

export class PragmaMarks {
  #all: readonly PragmaMark[] = []
  #byClient = new Map<string | undefined, readonly PragmaMark[]>()

  /** The list is replaced, never changed. */
  get all(): readonly PragmaMark[] {
    return this.#all
  }

  set all(marks: readonly PragmaMark[]) {
    this.#all = marks
    this.#byClient = Map.groupBy(marks, ({ client }) => client)
  }

  /** Includes expired marks, until the client's next entry: only the log's time can tell. */
  of(client: string | undefined): readonly PragmaMark[] {
    return this.#byClient.get(client) ?? []
  }

  /** Whether the command changes a mark, or its client has one. */
  concerns({ batch }: SqlCommand): boolean {
    if (batch === undefined) return false
    const { client, marks } = planOf(batch)
    return marks !== undefined || this.#byClient.has(client)
  }

  /** Applies the command's change of a mark, if any. Returns the command that the database is to run. */
  apply(command: SqlCommand): SqlCommand | SqlErrorResult {
    const { batch, namespace, timeMs } = command
    if (batch === undefined || !this.concerns(command)) return command
    const plan = planOf(batch)
    const { client = '', state, marks: setting } = plan
    const lasts = ({ untilMs }: PragmaMark): boolean => timeMs < untilMs
    if (setting === undefined) {
      if (!this.of(client).every(lasts)) this.all = this.#all.filter(lasts)
      const settings = { ...state.settings }
      for (const mark of this.of(client)) if (mark.setting in settings) settings[mark.setting] = 1
      return { ...command, batch: encodePlan({ ...plan, state: { ...state, settings } }) }
    }
    const marks = this.#all.filter(
      (mark) => lasts(mark) && (mark.client !== client || mark.setting !== setting),
    )
    if (state.settings[setting] === 1) marks.push({ namespace, client, setting, untilMs: timeMs + MARK_MS })
    if (marks.filter((mark) => mark.namespace === namespace).length > MARKS_MAX)
      return errorResult(
        `other clients of this namespace have ${MARKS_MAX} such PRAGMAs in effect`,
        'refused',
      )
    this.all = marks
    return command
  }
}
