/**
 * Runs long background work for a fraction of the time. Reading a whole database competes with every write for the CPU
 * and the disk. The pauses depend on how long the work took, not on a fixed rate: that way it slows down when others
 * are busy, and is not needlessly slow on an idle machine.
 */

/** How long to work without a pause. */
const TURN_MS = 3
/** The longest pause, however long the work took. */
const PAUSE_MS_MAX = 250

const sleep = (ms: number): Promise<unknown> => new Promise((resolve) => setTimeout(resolve, ms))

interface PacedInit {
  /** The inverse of the duty cycle: the work runs for 1/`parts` of the time. */
  readonly parts: number
  /** Whether the time that the consumer spends on the chunks counts as work. Otherwise it counts as a pause. */
  readonly usingIsWork: boolean
  /** Called before each pause. Return true to skip it. @default never */
  readonly isUrgent?: () => boolean
}

/** Returns the same chunks, more slowly. */
export async function* paced<T>(
  chunks: AsyncIterable<T>,
  { parts, usingIsWork, isUrgent = () => false }: PacedInit,
  { now = () => performance.now(), sleep: pause = sleep } = {},
): AsyncGenerator<T, void> {
  let workedMs = 0
  let restedMs = 0
  let since = now()
  for await (const chunk of chunks) {
    const made = now()
    workedMs += made - since
    yield chunk
    const used = now()
    if (usingIsWork) workedMs += used - made
    else restedMs += used - made
    if (workedMs >= TURN_MS) {
      const restMs = Math.min(workedMs * (parts - 1), PAUSE_MS_MAX) - restedMs
      if (restMs > 0 && !isUrgent()) await pause(restMs)
      workedMs = 0
      restedMs = 0
    }
    since = now()
  }
}
