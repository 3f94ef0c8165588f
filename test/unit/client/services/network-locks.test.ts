import { expect, onTestFinished, test, vi } from 'vitest'
import { LockQueue } from '../../../../src/api/index.ts'
import type { LinkCall } from '../../../../src/client/link/cluster-link.ts'
import { StreamLocks, Ticket } from '../../../../src/client/services/network-locks.ts'
import type { RemoteStorage } from '../../../../src/client/services/network-storage.ts'
import type { ServiceContext } from '../../../../src/client/services/service-call.ts'

const DAY_MS = 86_400_000
const APPLIED = { kind: 'applied', revision: 1 }
const queue = new LockQueue('a', {})
const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

test('locks - a ticket that arrives expired is lost, without a warning from Node', async () => {
  const warnings: Error[] = []
  const note = (warning: Error) => warnings.push(warning)
  process.on('warning', note)
  onTestFinished(() => void process.off('warning', note))
  const slow = {
    put: async () => {
      await sleep(20)
      return APPLIED
    },
    delete: async () => true,
  } as unknown as RemoteStorage
  const ticket = new Ticket({ storage: slow, keeper: slow, queue, ttlMs: 10 }, new Set())
  await ticket.take(undefined)
  await expect.poll(() => ticket.signal.aborted).toBe(true)
  expect(ticket.signal.reason).toMatchObject({ code: 'LOCK_LOST' })
  expect(warnings).toEqual([])
})

test('locks - the time that is left counts from the question, because the answer may be late', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const late = async <T>(answer: T): Promise<T> => {
    await sleep(200)
    return answer
  }
  const storage = {
    put: () => late(APPLIED),
    batch: () => late(APPLIED),
    delete: async () => true,
  } as unknown as RemoteStorage
  const ticket = new Ticket({ storage, keeper: storage, queue, ttlMs: 3_000 }, new Set())
  const taken = ticket.take(undefined)
  await vi.advanceTimersByTimeAsync(200)
  await taken
  expect(ticket.leftMs).toBe(2_800)
  await vi.advanceTimersByTimeAsync(1_000 + 200) // a third of its lifetime later, it is renewed
  expect(ticket.leftMs).toBe(2_800)
  await ticket.release()
})

test('locks - a lock with a TTL of 90 days is held for a year, and renewed only every few weeks', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const batch = vi.fn(() => sleep(200).then(() => APPLIED))
  const storage = { put: async () => APPLIED, batch, delete: async () => true }
  const init = { storage, keeper: storage, queue, ttlMs: 90 * DAY_MS }
  const ticket = new Ticket(init, new Set())
  await ticket.take(undefined)
  await vi.advanceTimersByTimeAsync(365 * DAY_MS)
  expect(ticket.signal.reason).toBeUndefined()
  expect(batch).toHaveBeenCalledTimes(14)
  await ticket.release()
})

test.each([
  [0, 5_000],
  [20_000, 20_000],
  [undefined, 30_000],
])(
  'locks - a caller that waits for %j ms gives up after %i if no node answers',
  async (waitMs, expectedMs) => {
    const triedMs: number[] = []
    const link = {
      call: async ({ timeoutMs }: LinkCall) => {
        triedMs.push(timeoutMs)
        throw new Error('no leader')
      },
    }
    const context = { link: () => link, namespace: 'default', timeoutMs: 30_000 } as unknown as ServiceContext
    const waiting = new StreamLocks(context, new Set()).acquire('a', waitMs === undefined ? {} : { waitMs })
    await expect(waiting).rejects.toThrow('no leader')
    expect(triedMs[0]).toBe(expectedMs)
  },
)

test.each([
  ['is still held', () => {}, 'done'],
  ['was released by the task', (lock) => lock.release(), 'done'],
  ['was not renewed', () => vi.advanceTimersByTimeAsync(3_000), 'LOCK_LOST unknown'],
  [
    'has expired during a pause',
    () => vi.spyOn(performance, 'now').mockReturnValue(1e12),
    'LOCK_LOST unknown',
  ],
])('locks - hold tells whether the task was protected: the lock %s', async (_, meanwhile, expected) => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.restoreAllMocks().useRealTimers())
  const storage = { put: async () => APPLIED, batch: () => new Promise(() => {}), delete: async () => true }
  const ticket = new Ticket({ storage, keeper: storage, queue, ttlMs: 3_000 }, new Set())
  await ticket.take(undefined)
  const locks = Object.assign(new StreamLocks({} as ServiceContext, new Set()), {
    acquire: async () => ticket,
  })
  const held = locks.hold('a', async (lock) => {
    await meanwhile(lock)
    return 'done'
  })
  expect(await held.catch(({ code, outcome }) => `${code} ${outcome}`)).toBe(expected)
})
