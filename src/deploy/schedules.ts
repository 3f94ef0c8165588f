/**
 * Runs an app's scheduled jobs. Each tick runs at least once. A lock confines it to one node at a time, and the job's
 * process is killed if the lock is lost. Ticks are due by the cluster's clock, not by this node's.
 */
import { errorMessage } from '../base/index.ts'
import { pause } from '../base/system/index.ts'
import type { AppProcess } from './app-process.ts'
import { type ClusterTime, clockOf } from './cluster-clock.ts'
import { type AppSchedule, cronOf, type ScheduleRun } from './format/index.ts'
import { type Lockable, withLock } from './locks.ts'
import type { RunningApp } from './running-app.ts'

/** How often one scheduled run (tick) may crash its process before it is skipped, so that it cannot block later runs. */
const CRASHES_MAX = 3
const START_RETRY_MS = 10_000
/** A stored time that is further ahead came from a wrong clock. */
const AHEAD_MS_MAX = 60_000
/** How long a node with a wrong clock leaves a tick to the others, because the app's code would see that clock. */
const DEFER_MS = 30_000
const OVERDUE_MS = 60_000

interface Progress extends Lockable {
  /** All ticks up to this time are done. */
  readonly throughMs: number
  /** The entry of `AppState.schedulesAddedMs` that `throughMs` accounts for. */
  readonly addedMs?: number | undefined
  /** The scheduled time of the tick in progress. */
  readonly runningMs?: number
  readonly crashes?: number
  readonly last?: ScheduleRun | undefined
}

export function scheduleName({ cron, timezone }: AppSchedule): string {
  return `schedule ${timezone} ${cron}`
}

export function lastRunOf({ records }: RunningApp, schedule: AppSchedule): ScheduleRun | undefined {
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

interface Status extends ClusterTime {
  readonly stored: Progress | undefined
  /** Where to continue. The same object as `stored`, unless the schedule is new, has come back, or is ahead. */
  readonly progress: Progress
  readonly addedMs: number | undefined
  /** Whether the stored progress is in the future. */
  readonly isAhead: boolean
}

function statusOf(app: RunningApp, name: string): Status {
  const stored = app.records.get<Progress>(name).value
  const { nowMs, wrongIds } = clockOf(app).read((stored?.throughMs ?? 0) - AHEAD_MS_MAX)
  const isFuture = (ms: number): boolean => ms > nowMs + AHEAD_MS_MAX
  const addedMs = app.state.schedulesAddedMs?.[name]
  const startMs = addedMs === undefined || isFuture(addedMs) ? nowMs : addedMs
  let progress = stored ?? { throughMs: startMs, addedMs }
  const isAhead = isFuture(progress.runningMs ?? progress.throughMs)
  if (isAhead) progress = { throughMs: Math.min(progress.throughMs, nowMs), addedMs: progress.addedMs }
  const isBack = addedMs !== undefined && addedMs !== progress.addedMs
  if (isBack && (progress.runningMs ?? progress.throughMs) <= startMs)
    progress = { throughMs: startMs, addedMs, last: progress.last }
  return { stored, progress, addedMs, isAhead, nowMs, wrongIds }
}

/** One message for each schedule that is in trouble, phrased to follow the app's name. */
export function scheduleProblems(app: RunningApp): string[] {
  return (app.live?.manifest.schedules ?? []).flatMap((schedule) => {
    const name = scheduleName(schedule)
    const { progress, isAhead, nowMs, wrongIds } = statusOf(app, name)
    const isIdle = app.records.quietMs(name) > OVERDUE_MS // a running tick keeps renewing its lock
    const problems = [
      // The error is left out, because more callers may see the app's health than its log.
      progress.last?.error !== undefined && 'its last tick failed (see "debros logs")',
      isIdle && dueTick(schedule, progress.throughMs, nowMs - OVERDUE_MS) && 'a tick is overdue',
      isAhead && 'a wrong clock has left its progress in the future',
      ...wrongIds.map((id) => `the clock of ${id} differs from the cluster's`),
    ].filter(Boolean)
    if (problems.length === 0) return []
    return `has a problem with the schedule "${schedule.cron}" (${schedule.timezone}): ${problems.join('; ')}`
  })
}

export async function runSchedule(
  app: RunningApp,
  schedule: AppSchedule,
  stopping: AbortSignal,
): Promise<void> {
  const { records, log, node } = app
  const name = scheduleName(schedule)
  const clock = clockOf(app)
  await clock.keepMeasured()
  // Going back by mistake would repeat ticks, and the readings are behind if this machine was suspended.
  if (statusOf(app, name).isAhead) await clock.measure()
  // Nothing may be awaited from here to `withLock`, which must see the same version of the record.
  const { stored, progress, addedMs, isAhead, nowMs, wrongIds } = statusOf(app, name)
  if (progress !== stored) {
    return await withLock(records, name, progress, async () => {
      if (isAhead) log.add(`debros: a wrong clock ran the schedule "${schedule.cron}" ahead; it resumes now`)
      return progress
    })
  }
  const scheduledTime = progress.runningMs ?? dueTick(schedule, progress.throughMs, nowMs)
  if (scheduledTime === undefined) return
  if (wrongIds.includes(node.selfId) && !dueTick(schedule, progress.throughMs, nowMs - DEFER_MS)) return
  const begun = { ...progress, runningMs: scheduledTime }
  await withLock<Progress>(records, name, begun, async (lock) => {
    const signal = AbortSignal.any([lock.signal, stopping])
    const finished = (error: string | undefined): Progress => {
      if (error !== undefined) log.add(`debros: the schedule "${schedule.cron}" failed: ${error}`)
      return { throughMs: scheduledTime, addedMs, last: { scheduledTime, node: node.selfId, error } }
    }
    await app.catchUp() // a deployment may have been committed just before the lock was taken
    const { live } = app
    if (!live?.spawnScheduler || !live.manifest.schedules.some((one) => scheduleName(one) === name))
      return progress
    if (app.state.schedulesAddedMs?.[name] !== addedMs) return progress
    let process: AppProcess | undefined
    try {
      const { revocations } = app
      process = await live.spawnScheduler(signal)
      const error = await process.tick({ cron: schedule.cron, scheduledTime }, lock)
      if (error !== undefined) await app.sync()
      // It is not the code's fault if its API key was revoked, so that is retried like a crash.
      if (error !== undefined && app.revocations !== revocations) throw new Error(error)
      return finished(error)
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
