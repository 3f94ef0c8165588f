/** Counts the requests that a release or a process is serving, over all threads of the node. */
import { type CountsTable, SharedCounts } from '../base/system/index.ts'
import { machineMs } from './process/index.ts'

const COUNTED = ['inFlight', 'unanswered', 'respondedSeconds'] as const
export type LoadTable = CountsTable<(typeof COUNTED)[number]>

export class Load {
  readonly #counts: SharedCounts<(typeof COUNTED)[number]>
  #inFlight = 0
  #unanswered = 0
  #respondedSeconds = 0

  /** The main thread's instance. An I/O worker constructs its own from the `table`. */
  static create(ioWorkers: number): Load {
    return new Load(SharedCounts.create(COUNTED, ioWorkers).table, 0)
  }

  constructor(table: LoadTable, thread: number) {
    this.#counts = new SharedCounts(table, thread)
  }

  get table(): LoadTable {
    return this.#counts.table
  }

  get inFlight(): number {
    return this.#inFlight + this.#counts.others('inFlight')
  }

  /** The requests whose response has not begun. Unlike these, an open stream or WebSocket is usually idle. */
  get unanswered(): number {
    return this.#unanswered + this.#counts.others('unanswered')
  }

  /** The time since the last response, up to a second too low. */
  get idleMs(): number {
    const seconds = Math.max(this.#respondedSeconds, this.#counts.highest('respondedSeconds'))
    return seconds === 0 ? Infinity : machineMs() - 1_000 * seconds
  }

  /** Counts a request as in flight. Call the returned function when the request has ended. */
  begin(): () => void {
    this.#counts.set('inFlight', ++this.#inFlight)
    return this.#end
  }

  /** Counts a request as unanswered, until the first call of the returned function. */
  awaitAnswer(): () => void {
    let isAnswered = false
    this.#counts.set('unanswered', ++this.#unanswered)
    return () => {
      if (!isAnswered) this.#counts.set('unanswered', --this.#unanswered)
      isAnswered = true
    }
  }

  readonly #end = (): void => {
    this.#respondedSeconds = Math.ceil(machineMs() / 1_000)
    this.#counts.set('respondedSeconds', this.#respondedSeconds)
    this.#counts.set('inFlight', --this.#inFlight)
  }

  /** Drops the requests of a worker that has exited. */
  forget(thread: number): void {
    const counts = new SharedCounts(this.table, thread)
    counts.set('inFlight', 0)
    counts.set('unanswered', 0)
  }
}

/** Open streams only break ties. After that it prefers the earliest, so that a quiet app keeps one process warm. */
export function leastBusy<One extends { readonly load: Load }>(all: readonly One[]): One | undefined {
  let [least] = all
  const isLess = ({ load }: One, { load: other }: One): boolean =>
    (load.unanswered - other.unanswered || load.inFlight - other.inFlight) < 0
  for (const one of all) if (least && one !== least && isLess(one, least)) least = one
  return least
}
