/**
 * Runs an app's worker on one node at a time, under the same kind of lock as a schedule. The lock covers one life of the
 * process, so each restart may be on any node, and a new version starts only when the old one has ended.
 */
import type { WorkerState } from '../api/index.ts'
import { errorMessage } from '../base/index.ts'
import { pause } from '../base/system/index.ts'
import type { AppProcess } from './app-process.ts'
import { type Lockable, type RecordLock, withLock } from './locks.ts'
import type { AppRelease } from './release.ts'
import type { RunningApp } from './running-app.ts'
import { BACKGROUND_MS } from './supervisor.ts'

const NAME = 'worker'
const POLL_MS = 200
const RESTART = { delayMs: 500, delayMaxMs: 10_000 }
/** After this uptime, earlier failures are forgotten. */
const STABLE_MS = 60_000
/** Longer than a lock takes to move. */
const ABSENT_MS = 30_000

interface Progress extends Lockable, Omit<WorkerState, 'isRunning'> {}

export function workerOf({ live, records }: RunningApp): WorkerState | undefined {
  if (live?.manifest.worker === undefined) return undefined
  const { isLocked, ...state } = records.get<Progress>(NAME).value ?? { failures: 0 }
  return { ...state, isRunning: Boolean(isLocked) && records.quietMs(NAME) < ABSENT_MS }
}

/** Phrased to follow the app's name. */
export function workerProblems(app: RunningApp): string[] {
  const { failures = 0, isRunning = true, node } = workerOf(app) ?? {}
  if (failures > 0) return ['has a worker that has ended in the last minute (see "debros logs")']
  return isRunning || node === undefined || app.records.quietMs(NAME) < ABSENT_MS
    ? []
    : ['has no running worker']
}

export async function runWorker(app: RunningApp, stopped: AbortSignal): Promise<void> {
  const { records, live, node, state, log } = app
  const before = records.get<Progress>(NAME).value
  const failures = before !== undefined && before.version === state.current ? before.failures : 0
  const begun: Progress = { node: node.selfId, version: state.current, failures }
  await withLock<Progress>(records, NAME, begun, async (lock) => {
    await app.catchUp() // a deployment may have been committed just before the lock was taken
    if (live?.spawnWorker === undefined || app.live !== live) return begun
    const signal = AbortSignal.any([lock.signal, stopped])
    // The lock's renewals store `begun`, so this reaches the other nodes.
    using _forgetting = setTimeout(() => Object.assign(begun, { failures: 0 }), STABLE_MS)
    const failure = await live
      .spawnWorker(signal)
      .then((process) => supervise(app, { live, process, lock }), errorMessage)
    if (failure === undefined || signal.aborted) return begun
    log.add(`debros: the worker has ended, and will be restarted: ${failure}`)
    Object.assign(begun, { failures: begun.failures + 1 })
    // Under the lock, or another node would restart it at once.
    await pause(Math.min(RESTART.delayMs * 2 ** (begun.failures - 1), RESTART.delayMaxMs), node.stopping)
    return begun
  })
}

/** Resolves with why the process has ended, unless the node has ended it. */
async function supervise(
  app: RunningApp,
  { live, process, lock }: { live: AppRelease; process: AppProcess; lock: RecordLock },
): Promise<string | undefined> {
  const ended = new AbortController()
  try {
    if (lock.leftMs() <= 0) return undefined
    using _lease = process.keepLeased(lock)
    const running = process.runScript()
    const cleaned = process.watchSocket().then((isLost) => (isLost ? undefined : running))
    const outcome = await Promise.race([running, cleaned, untilReplaced(app, live, ended.signal)])
    if (outcome === undefined) await process.finishWork(BACKGROUND_MS)
    return outcome?.how
  } finally {
    ended.abort()
    await process.kill()
  }
}

async function untilReplaced(app: RunningApp, live: AppRelease, signal: AbortSignal): Promise<undefined> {
  while (app.live === live && !app.node.stopping.aborted && (await pause(POLL_MS, signal)));
  return undefined
}
