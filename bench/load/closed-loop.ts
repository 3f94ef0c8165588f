/** Calls a library with a fixed number of callers. Each waits for its answer before it calls again. */
import { Latencies } from './latencies.ts'
import type { LoadResult } from './types.ts'

export interface ClosedLoopPlan {
  /** The number of callers. */
  readonly inFlight: number
  readonly seconds: number
  readonly warmUpSeconds: number
  /** The first number for keys or names. */
  readonly firstNumber: number
  /** Numbers repeat after this many. @default they do not repeat */
  readonly numbers?: number
  /** Whether the result has `latencies`. @default false */
  readonly listsLatencies?: boolean
}

/** `caller` is in [0, inFlight). Resolves with the error, if there was one, and never rejects. */
export type NumberedCall = (number: number, caller: number) => Promise<string | undefined>

/**
 * The measured time begins and ends with an answer. Answers come in batches, so fixed times would count a batch more or
 * less, which matters in a short run.
 */
export async function runClosedLoop(plan: ClosedLoopPlan, call: NumberedCall): Promise<LoadResult> {
  const latencies = new Latencies()
  const errors = new Map<string, number>()
  const warmUntil = performance.now() + plan.warmUpSeconds * 1000
  let [from, to]: (number | undefined)[] = []
  let startedCpu = process.cpuUsage()
  let number = plan.firstNumber
  let doneInAll = 0
  const repeat = async (_: unknown, caller: number): Promise<void> => {
    while (to === undefined) {
      const sentAt = performance.now()
      const failed = await call(plan.numbers === undefined ? number++ : number++ % plan.numbers, caller)
      const answeredAt = performance.now()
      if (failed === undefined) doneInAll++
      if (answeredAt < warmUntil || to !== undefined) continue
      if (from === undefined) [from, startedCpu] = [answeredAt, process.cpuUsage()]
      if (answeredAt >= from + plan.seconds * 1000) to = answeredAt
      else if (failed === undefined) latencies.add(answeredAt - sentAt)
      else errors.set(failed, (errors.get(failed) ?? 0) + 1)
    }
  }
  await Promise.all(Array.from({ length: plan.inFlight }, repeat))
  const { user, system } = process.cpuUsage(startedCpu)
  const seconds = ((to ?? 0) - (from ?? 0)) / 1000
  return {
    seconds,
    done: latencies.count,
    perSecond: latencies.count / seconds,
    doneInAll,
    latency: latencies.summary(),
    ...(plan.listsLatencies === true && { latencies: latencies.list() }),
    errors: Object.fromEntries(errors),
    generatorCpuSeconds: (user + system) / 1e6,
  }
}
