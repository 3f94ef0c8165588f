/** Locks on an app's records. */
import { pause } from '../base/system/index.ts'
import type { AppRecords } from './records.ts'

/**
 * Lock timing. A holder that cannot renew the lock stops its work after `hold`, well before other nodes may take the
 * lock after `takeOver`. Each node measures these times on its own monotonic clock.
 */
const LOCK_MS = { renew: 2_000, hold: 12_000, takeOver: 16_000 }

export interface Lockable {
  readonly isLocked?: boolean
}

export interface RecordLock {
  /** Aborted when the lock is lost. */
  readonly signal: AbortSignal
  readonly leftMs: () => number
}

/**
 * Locks the record, runs `work`, and stores its result in the record. `meanwhile` is stored as an interim value while
 * `work` runs. If this node fails or `work` rejects, the interim value stays and the lock expires. Does nothing if
 * another node holds the lock or has changed the record.
 */
export async function withLock<T extends Lockable>(
  records: Pick<AppRecords, 'get' | 'swap' | 'refresh' | 'quietMs'>,
  name: string,
  meanwhile: T,
  work: (lock: RecordLock) => Promise<T>,
): Promise<void> {
  let { version, value } = records.get<T>(name)
  const quietMs = records.quietMs(name)
  if (value?.isLocked && quietMs < LOCK_MS.takeOver) return
  const [lost, finished] = [new AbortController(), new AbortController()]
  const lose = (): void => lost.abort(new Error('the lock was lost'))
  let untilMs = 0
  let timer: NodeJS.Timeout | undefined
  const leftMs = (): number => untilMs - performance.now()
  const renew = async (): Promise<boolean> => {
    const sinceMs = performance.now()
    if (!(await records.swap(name, version, { ...meanwhile, isLocked: true }))) return false
    version++
    untilMs = sinceMs + LOCK_MS.hold
    clearTimeout(timer)
    timer = setTimeout(lose, Math.max(0, leftMs())).unref()
    return leftMs() > 0
  }
  if (!(await renew())) return
  const renewing = (async () => {
    const signal = AbortSignal.any([lost.signal, finished.signal])
    // Retry a failed renewal until the lock expires. The lock lasts longer than an election, so it survives a leader
    // change.
    while (await pause(LOCK_MS.renew, signal)) if ((await renew().catch(() => undefined)) === false) lose()
  })()
  const result = await work({ signal: lost.signal, leftMs }).finally(() => finished.abort())
  await renewing
  await records.swap(name, version, { ...result, isLocked: false })
}
