import fc from 'fast-check'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { FairScheduler, FairSlots } from '../../../src/base/fair-shares.ts'

const PATIENT = { timeoutMs: 600_000 }
const anna = { share: 'app', caller: 'anna' }
const bert = { share: 'app', caller: 'bert' }
const other = { share: 'shop', caller: 'anna' }
const sharers = fc.record({ share: fc.constantFrom('a', 'b', 'c'), caller: fc.constantFrom('x', 'y', 'z') })

function takeAll(slots, who) {
  const releases = []
  for (let release = slots.take(who); release; release = slots.take(who)) releases.push(release)
  return releases
}

describe('FairSlots', () => {
  it('gives a caller a quarter, a share half, and the rest to anybody else', () => {
    const slots = new FairSlots(64)
    expect(takeAll(slots, anna)).toHaveLength(16)
    const rest = Array.from({ length: 200 }, (_, i) => takeAll(slots, { share: 'app', caller: `${i}` }))
    expect(rest.flat()).toHaveLength(16)
    expect(takeAll(slots, other)).toHaveLength(8)
    expect(takeAll(slots, undefined)).toHaveLength(24)
  })

  it('never exceeds a share, and gets every slot back once', () => {
    const steps = fc.array(fc.oneof(sharers, sharers, fc.nat()), { maxLength: 200, size: 'max' })
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 40 }), steps, (count, all) => {
        const slots = new FairSlots(count)
        const held = []
        for (const step of all) {
          if (typeof step === 'number') {
            const [slot] = held.splice(step % (held.length + 1), 1)
            slot?.release()
            slot?.release()
            continue
          }
          const ofShare = held.filter(({ share }) => share === step.share).length
          const release = slots.take(step)
          if (ofShare === 0) expect(release !== undefined).toBe(held.length < count)
          if (release === undefined) continue
          expect(ofShare).toBeLessThan(count / 2)
          held.push({ ...step, release })
        }
        for (const { release } of held) release()
        expect(takeAll(slots, undefined)).toHaveLength(count)
      }),
    )
  })
})

describe('FairScheduler', () => {
  beforeEach(() => void vi.useFakeTimers())
  afterEach(() => void vi.useRealTimers())

  const open = (init = {}) =>
    new FairScheduler({
      capacity: 1,
      shareCapacity: 1,
      waitingMax: 400,
      busy: () => new Error('busy'),
      ...init,
    })
  const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms))

  /** Runs closed loops for 20 s, and returns the fraction of the time that each used. */
  async function fractions(scheduler, loops) {
    const until = performance.now() + 20_000
    const used = loops.map(async ([who, ms, parallel = 4]) => {
      let usedMs = 0
      const loop = async () => {
        while (performance.now() < until) {
          const end = await scheduler.take(who, PATIENT)
          await sleep(ms)
          if (performance.now() <= until) usedMs += ms
          end(ms)
        }
      }
      await Promise.all(Array.from({ length: parallel }, loop))
      return usedMs / 20_000
    })
    await vi.runAllTimersAsync()
    return await Promise.all(used)
  }

  it('divides time, not turns: by share, then by caller', async () => {
    const [a, b, c] = await fractions(open(), [
      [anna, 100, 20],
      [bert, 10],
      [other, 20],
    ])
    expect(c).toBeCloseTo(0.5, 1)
    expect(a).toBeCloseTo(0.25, 1)
    expect(b).toBeCloseTo(0.25, 1)
  })

  it('pauses a share only while others are active, however many callers it has', async () => {
    expect(await fractions(open({ dutyCycle: 0.2 }), [[anna, 100]])).toEqual([1])
    const scheduler = open({ dutyCycle: 0.2 })
    for (let ms = 0; ms < 20_000; ms += 500) setTimeout(() => scheduler.noteOther(), ms)
    const many = Array.from({ length: 50 }, (_, i) => [{ share: 'app', caller: `${i}` }, 100, 1])
    const total = (await fractions(scheduler, many)).reduce((sum, part) => sum + part)
    expect(total).toBeGreaterThan(0.18)
    expect(total).toBeLessThan(0.27)
  })

  it('does not pause a caller for the usage of another', async () => {
    const scheduler = open({ dutyCycle: 0.2 })
    scheduler.noteOther()
    ;(await scheduler.take(anna, PATIENT))(150)
    const started = []
    for (const who of [anna, bert]) scheduler.take(who, PATIENT).then(() => started.push(who))
    await vi.advanceTimersByTimeAsync(0)
    expect(started).toEqual([bert])
  })

  it('rejects only the caller whose places in the queue are taken', async () => {
    const scheduler = open({ waitingMax: 8 })
    const end = await scheduler.take(anna, PATIENT)
    const waiting = [anna, anna].map((who) => scheduler.take(who, { timeoutMs: 5 }).catch(({ code }) => code))
    await expect(scheduler.take(anna, PATIENT)).rejects.toThrow('busy')
    const next = scheduler.take(bert, PATIENT)
    await vi.advanceTimersByTimeAsync(5)
    expect(await Promise.all(waiting)).toEqual(['CALL_TIMEOUT', 'CALL_TIMEOUT'])
    end(1)
    await next
  })

  it('takes back a turn that starts just after its caller gave up', async () => {
    const scheduler = open()
    const end = await scheduler.take(anna, PATIENT)
    const controller = new AbortController()
    const aborted = scheduler.take(bert, { ...PATIENT, signal: controller.signal })
    controller.abort()
    end(1)
    await expect(aborted).rejects.toMatchObject({ code: 'CALL_ABORTED', outcome: 'not-applied' })
    await scheduler.take(other, PATIENT)
  })

  it('keeps within its capacities, and starts every turn that waits long enough', async () => {
    const turn = fc.record({
      who: sharers,
      atMs: fc.nat(3_000),
      ms: fc.nat(300),
      weight: fc.integer({ min: 1, max: 4 }),
      timeoutMs: fc.constantFrom(20, PATIENT.timeoutMs),
    })
    await fc.assert(
      fc.asyncProperty(fc.array(turn, { maxLength: 40, size: 'max' }), async (turns) => {
        const scheduler = open({ capacity: 6, shareCapacity: 4, dutyCycle: 0.3 })
        const running = { a: 0, b: 0, c: 0 }
        const all = turns.map(async ({ who, atMs, ms, weight, timeoutMs }) => {
          await sleep(atMs)
          const end = await scheduler.take(who, { timeoutMs }, weight).catch(() => undefined)
          if (end === undefined) return timeoutMs === 20
          running[who.share] += weight
          const isWithin = running[who.share] <= 4 && running.a + running.b + running.c <= 6
          await sleep(ms)
          running[who.share] -= weight
          end(ms)
          return isWithin
        })
        await vi.runAllTimersAsync()
        expect(await Promise.all(all)).not.toContain(false)
      }),
      { numRuns: 30 },
    )
  })
})

it('FairScheduler - fractional weights leave no remainder that blocks a turn of the full capacity', async () => {
  const scheduler = new FairScheduler({ capacity: 180, shareCapacity: 100, waitingMax: 100, busy: Error })
  const take = (weight: number) => scheduler.take(anna, { timeoutMs: 1 }, weight)
  for (const end of await Promise.all([30, 30.2, 20.1].map(take))) end(0)
  await expect(take(100)).resolves.toBeTypeOf('function')
})
