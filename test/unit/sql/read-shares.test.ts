/** Which reads share a thread, and which are throttled. Threads are stand-ins that never respond by themselves. */
import { EventEmitter } from 'node:events'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import { ReadEngine, ReaderHost } from '../../../src/sql/threads/reader-host.ts'
import { ReaderPool } from '../../../src/sql/threads/reader-pool.ts'
import { CONTROL, ReadFlags } from '../../../src/sql/threads/reader-protocol.ts'
import { steppingClock } from '../../clocks.ts'
import { binary, stmt } from './support.ts'

vi.mock('node:os', async (original) => ({ ...(await original()), availableParallelism: () => 2 }))
beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

function open() {
  const threads = []
  const others = { areActive: false }
  const spawn = ({ control }) => {
    const words = new Int32Array(control)
    const postMessage = ({ first, reads }) => {
      if (thread.reads.length === 0) words[CONTROL.position] = first
      thread.reads.push(...reads.map(({ request }) => request.statements[0].sql))
    }
    const thread = Object.assign(new EventEmitter(), {
      words,
      reads: [],
      postMessage,
      terminate: async () => 0,
    })
    threads.push(thread)
    queueMicrotask(() => thread.emit('message', { responses: [], through: 0 }))
    return thread as never
  }
  const holderOf = (share, caller) =>
    share === '_system' ? undefined : { share, caller: caller?.id, isContended: () => others.areActive }
  const pool = new ReaderPool(
    { logger: silentLogger, spawn, holderOf },
    { readersMax: 4, timeBudgetMs: 0, streamsMax: 1 },
  )
  onTestFinished(() => pool.stop())
  const ask = (namespace, id?) => {
    const statements = [stmt(id ?? namespace)]
    pool.ask({ kind: 'query', namespace, statements, options: { caller: id && { id } } }).catch(() => {})
  }
  const running = async () => {
    await vi.advanceTimersByTimeAsync(2_000)
    return threads.flatMap(({ reads }) => reads[0] ?? [])
  }
  return { ask, running, threads, others }
}

test('read shares - an untrusted caller has one thread to itself, and its share never has all', async () => {
  const { ask, running, threads } = open()
  for (const id of ['a', 'a', 'b', 'c', 'd']) ask('app', id)
  await running()
  ask('other', 'e')
  ask('other')
  expect((await running()).sort()).toEqual(['a', 'b', 'c', 'e', 'other'])
  expect(threads.flatMap(({ reads }) => reads)).toHaveLength(5)
})

test('read shares - no read is queued behind that of an untrusted caller', async () => {
  const { ask, running, threads } = open()
  ask('app', 'a')
  await vi.advanceTimersByTimeAsync(1)
  ask('other')
  await running()
  expect(threads.slice(0, 2).map(({ reads }) => reads)).toEqual([['a'], ['other']])
})

test('read shares - a trusted application has all threads, and others get more, up to a bound', async () => {
  const { ask, running } = open()
  for (let i = 0; i < 8; i++) ask('app')
  expect(await running()).toEqual(Array(5).fill('app')) // one is a trial
  for (let i = 0; i < 20; i++) ask(`other${i}`)
  expect(await running()).toHaveLength(13)
  ask('_system')
  expect(await running()).toContain('_system')
})

test('read shares - long reads of untrusted callers are throttled only while others are active', async () => {
  const { ask, running, threads, others } = open()
  const percents = () => threads.slice(0, 3).map(({ words }) => words[CONTROL.restPercent])
  ask('other')
  ask('app', 'a')
  ask('app', 'b')
  await running()
  expect(percents()).toEqual([0, 0, 0])
  others.areActive = true
  await running()
  expect(percents()).toEqual([0, 700, 700])
})

test('read shares - a throttled read pauses, and its pauses count neither as usage nor against its time limit', () => {
  vi.useRealTimers()
  const control = new SharedArrayBuffer(CONTROL.words * Int32Array.BYTES_PER_ELEMENT)
  new Int32Array(control)[CONTROL.restPercent] = 100
  const pass = steppingClock()
  const wait = vi.spyOn(Atomics, 'wait').mockImplementation((_words, _index, _value, ms) => {
    pass(ms)
    return 'timed-out'
  })
  onTestFinished(() => wait.mockRestore())
  const post = vi.fn()
  const engine = new ReadEngine(binary, { timeBudgetMs: 0 })
  const host = new ReaderHost(engine, post, { readFlags: new ReadFlags().memory, control })
  const statements = [
    stmt('WITH RECURSIVE r (x) AS (SELECT 1 UNION ALL SELECT x FROM r) SELECT max(x) FROM r'),
  ]
  const request = { kind: 'query', namespace: 'n', statements, options: { runMs: 200 } } as const
  const beganMs = performance.now()
  host.handle({ first: 1, publications: [], reads: [{ id: 1, request }] })
  const pausedMs = wait.mock.calls.reduce((sum, [, , , ms]) => sum + ms, 0)
  const [{ result, ms }] = post.mock.lastCall[0].responses
  expect(result).toMatchObject([{ message: 'query timeout' }])
  expect(pausedMs).toBeGreaterThan(0)
  expect(ms).toBeGreaterThanOrEqual(199)
  expect(ms + pausedMs).toBeLessThanOrEqual(performance.now() - beganMs + 5)
})
