/**
 * Throttles long background work, such as reading a whole database, which competes with writes for the CPU and the
 * disk. Pauses scale with how long the work took, instead of enforcing a fixed rate, so the work slows down on a busy
 * machine and is not needlessly slow on an idle one.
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

/** Passes the chunks through, with pauses to keep to the duty cycle. */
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
