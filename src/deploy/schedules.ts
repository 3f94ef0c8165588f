/**
 * Runs an app's scheduled jobs. Each tick runs at least once. A lock confines it to one node at a time, and the job's
 * process is killed if the lock is lost.
 */
import { errorMessage } from '../base/index.ts'
import { pause } from '../base/system/index.ts'
import type { AppProcess } from './app-process.ts'
import { type AppSchedule, cronOf, type ScheduleRun } from './format/index.ts'
import type { HostedApp } from './hosted-app.ts'
import { type Lockable, withLock } from './locks.ts'

/** How often one scheduled run (tick) may crash its process before it is skipped, so that it cannot block later runs. */
const CRASHES_MAX = 3
const START_RETRY_MS = 10_000

interface Progress extends Lockable {
  /** All ticks up to this time are done. */
  readonly throughMs: number
  /** The scheduled time of the tick in progress. */
  readonly runningMs?: number
  readonly crashes?: number
  readonly last?: ScheduleRun | undefined
}

export function scheduleName({ cron, timezone }: AppSchedule): string {
  return `schedule ${timezone} ${cron}`
}

export function lastRunOf({ records }: HostedApp, schedule: AppSchedule): ScheduleRun | undefined {
  return records.get<Progress>(scheduleName(schedule)).value?.last
}

/** The time of the scheduled run that is due, if any. After an outage, only the latest missed run is due. */
export function dueTick(schedule: AppSchedule, throughMs: number, nowMs: number): number | undefined {
  const cron = cronOf(schedule)
  const after = (ms: number): number => cron.nextRun(new Date(ms))?.getTime() ?? Infinity
  if (after(throughMs) > nowMs) return undefined
  let [low, high] = [throughMs, nowMs]
  while (high - low > 1_000) {
    const middle = Math.floor((low + high) / 2)
    if (after(middle) <= nowMs) low = middle
    else high = middle
  }
  return after(low)
}

export async function runSchedule(
  app: HostedApp,
  schedule: AppSchedule,
  stopping: AbortSignal,
): Promise<void> {
  const { records, log, node } = app
  const name = scheduleName(schedule)
  const { version, value: progress } = records.get<Progress>(name)
  if (progress === undefined)
    return void (await records.swap<Progress>(name, version, { throughMs: Date.now() }))
  const scheduledTime = progress.runningMs ?? dueTick(schedule, progress.throughMs, Date.now())
  if (scheduledTime === undefined) return
  const begun = { ...progress, runningMs: scheduledTime }
  await withLock<Progress>(records, name, begun, async (lock) => {
    const signal = AbortSignal.any([lock.signal, stopping])
    const finished = (error: string | undefined): Progress => {
      if (error !== undefined) log.add(`debros: the schedule "${schedule.cron}" failed: ${error}`)
      return { throughMs: scheduledTime, last: { scheduledTime, node: node.selfId, error } }
    }
    await app.sync() // a deployment may have been committed just before the lock was taken
    const { live } = app
    if (!live?.spawn || !live.manifest.schedules.some((one) => scheduleName(one) === name)) return progress
    let process: AppProcess | undefined
    try {
      process = await live.spawn(signal)
      return finished(await process.tick({ cron: schedule.cron, scheduledTime }, lock))
    } catch (error) {
      signal.throwIfAborted()
      if (process === undefined) {
        // The tick has not run, so it stays due.
        await pause(START_RETRY_MS, signal)
        return { ...begun, last: finished(errorMessage(error)).last }
      }
      const crashes = (progress.crashes ?? 0) + 1
      return crashes < CRASHES_MAX ? { ...begun, crashes } : finished(errorMessage(error))
    } finally {
      await process?.kill()
    }
  })
}
