import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { DebrosError } from '../../../../src/base/index.ts'
import { Admission, WORK_MS } from '../../../../src/cluster/index.ts'
import { LoadShedder } from '../../../../src/cluster/log/load-shedder.ts'

const SQL = { workMs: WORK_MS.full, trialMs: WORK_MS.trial, bytes: 100 }
const PATIENT = { timeoutMs: 60_000 }
const anna = { share: 'app', caller: 'anna' }

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/** A log whose entries stay in flight until the test applies them. */
function leader() {
  const admission = new Admission()
  const log = []
  const write = (sharer, costMs, limits = PATIENT) =>
    admission.propose(sharer, SQL, limits, ({ isTrial, onApplied }) => {
      const { promise, resolve, reject } = Promise.withResolvers()
      const apply = () => {
        const isStopped = isTrial && costMs > WORK_MS.trial
        onApplied(isStopped ? WORK_MS.trial : costMs)
        if (isStopped) reject(new DebrosError('REQUEST_FORGOTTEN', 'stopped'))
        else resolve('done')
      }
      log.push({ isTrial, apply })
      return promise
    })
  /** Applies what is in flight, and returns whether each was a trial. */
  const applyBatch = async () => {
    await vi.advanceTimersByTimeAsync(0)
    const batch = log.splice(0)
    for (const { apply } of batch) apply()
    await vi.advanceTimersByTimeAsync(0)
    return batch.map(({ isTrial }) => isTrial)
  }
  return { admission, log, write, applyBatch }
}

test('admission - cheap writes share a batch, and that does not buy a burst of expensive ones', async () => {
  const { write, applyBatch } = leader()
  const first = Array.from({ length: 8 }, () => write(anna, 0.05))
  for (const _ of [1, 2]) expect(await applyBatch()).toHaveLength(4)
  await Promise.all(first)
  const cheap = Array.from({ length: 64 }, () => write(anna, 0.05))
  expect(await applyBatch()).toHaveLength(64)
  await Promise.all(cheap)
  const expensive = Array.from({ length: 64 }, () => write(anna, 100))
  expect(await applyBatch()).toEqual(Array(64).fill(true))
  for (const _ of expensive) expect(await applyBatch()).toEqual([false])
  await Promise.all(expensive)
})

test('admission - a caller who gives up does not free the turn of an entry that is still in the log', async () => {
  const { log, write, applyBatch } = leader()
  const controller = new AbortController()
  const abandoned = write(anna, 100, { ...PATIENT, signal: controller.signal })
  await applyBatch()
  controller.abort()
  await expect(abandoned).rejects.toMatchObject({ code: 'CALL_ABORTED', outcome: 'unknown' })
  const waiting = write(anna, 100, { timeoutMs: 50 }).catch((error) => error)
  await vi.advanceTimersByTimeAsync(50)
  expect(log).toHaveLength(1)
  expect(await waiting).toMatchObject({ code: 'CALL_TIMEOUT', outcome: 'not-applied' })
})

test('admission - an expensive write is followed by a pause while others write, but not for other shares', async () => {
  const { admission, write, applyBatch } = leader()
  admission.noteTrusted()
  const first = write(anna, 75)
  for (const isTrial of [true, false]) expect(await applyBatch()).toEqual([isTrial])
  await first
  const [paused, other] = [write(anna, 0.05), write({ share: 'shop', caller: 'anna' }, 0.05)]
  expect(await applyBatch()).toHaveLength(1)
  await other
  await vi.advanceTimersByTimeAsync(1_000)
  await applyBatch()
  await paused
})

test('admission - a share that queues or is rejected gets nobody else rejected', async () => {
  vi.useRealTimers()
  const admission = new Admission()
  let now = 0
  const shedder = new LoadShedder({ waitMs: 1, intervalMs: 1, inFlightMin: 1, stallMs: 1 }, () => now)
  const { promise: stuck, resolve } = Promise.withResolvers()
  const onRejected = vi.fn()
  const sharer = { ...anna, onRejected }
  const hostile = Array.from({ length: 20 }, () =>
    shedder.run(() => admission.hold(sharer, 1024 * 1024, () => stuck), sharer).catch(({ code }) => code),
  )
  now = 10_000
  expect(await hostile.at(-1)).toBe('RAFT_BUSY')
  expect(await shedder.run(async () => 'trusted')).toBe('trusted')
  expect(await admission.hold({ ...anna, caller: 'bert' }, 0, async () => 'bert')).toBe('bert')
  resolve('done')
  expect((await Promise.all(hostile)).filter((outcome) => outcome === 'done')).toHaveLength(16)
  expect(onRejected).toHaveBeenCalledTimes(4)
})
