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
      if (thread.pending.length === 0) words[CONTROL.position] = first
      thread.pending.push(...reads.map((read, at) => ({ ...read, place: first + at })))
      thread.reads.push(...reads.map(({ request }) => request.statements[0].sql))
    }
    const thread = Object.assign(new EventEmitter(), {
      words,
      reads: [],
      pending: [],
      /** Without `ms`, its reads exceed the budget of a trial. */
      respond(ms?) {
        const reads = thread.pending.splice(0)
        const responses = ms === undefined ? [] : reads.map(({ id }) => ({ id, result: [], ms }))
        thread.emit('message', { responses, through: reads.at(-1).place })
        return vi.advanceTimersByTimeAsync(1)
      },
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
    { readersMax: 4, timeBudgetMs: 0, streamsMax: 8 },
  )
  onTestFinished(() => pool.stop())
  const ask = (namespace, id?, sql = id ?? namespace) => {
    const statements = [stmt(sql)]
    pool.ask({ kind: 'query', namespace, statements, options: { caller: id && { id } } }).catch(() => {})
  }
  const running = async () => {
    await vi.advanceTimersByTimeAsync(2_000)
    return threads.flatMap(({ reads }) => reads[0] ?? [])
  }
  return { ask, running, threads, others, pool }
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

async function afterReadOf(ms: number) {
  const opened = open()
  const askAs = (...ids) => {
    for (const id of ids) opened.ask('app', id, 'list')
    return vi.advanceTimersByTimeAsync(1)
  }
  await askAs('a')
  await opened.threads[0].respond(ms)
  const pending = () =>
    opened.threads
      .map((thread) =>
        thread.pending
          .map(({ request }) => request.options.caller.id + (request.isTrial ? '?' : ''))
          .join(' '),
      )
      .filter(Boolean)
  return { ...opened, askAs, pending }
}

test('light turns - end users share a thread for a quick statement, as trials, with one read each', async () => {
  const { ask, askAs, pending } = await afterReadOf(0.1)
  await askAs(...'bbcdef')
  ask('other', 'x', 'list')
  await askAs()
  expect(pending()).toEqual(['b? c? d? e? f?'])
})

test.for([
  ['after a slow read', 20, false],
  ['while another share is active', 0.1, true],
])('light turns - are not taken %s', async ([, ms, areActive]) => {
  const { askAs, pending, others } = await afterReadOf(ms)
  others.areActive = areActive
  await askAs(...'bcd')
  expect(pending()).toEqual(['b'])
})

test('light turns - a read that exceeds its trial waits for a full turn', async () => {
  const { askAs, pending, threads, running } = await afterReadOf(0.1)
  await askAs(...'bcdefg')
  await threads[0].respond()
  await running()
  expect(pending().join(' ').replaceAll('?', '')).toBe('b c d')
})

test('light turns - reads that ignore their budget occupy no more threads than full turns would', async () => {
  const { ask, askAs, pending, running } = await afterReadOf(0.1)
  for (const id of 'bcdefgh') {
    await askAs(id)
    await running()
  }
  ask('app', 'z', 'a new statement')
  await running()
  expect(pending()).toHaveLength(3)
})

test('light turns - do not wait for unread streams', async () => {
  const { askAs, pending, pool, running, threads } = await afterReadOf(0.1)
  for (const [at, id] of ['x', 'y', 'z'].entries()) {
    const request = { kind: 'stream', namespace: 'app', statements: [stmt(id)], options: { caller: { id } } }
    pool
      .stream(request)
      .next()
      .catch(() => {})
    await running()
    threads[at].emit('message', { piece: { id: threads[at].pending[0].id, values: [] } })
  }
  await askAs('b')
  await running()
  expect(pending()).toEqual(['x', 'y', 'z', 'b?'])
})

test('light turns - do not overtake a read that waits for the thread', async () => {
  const { ask, askAs, pending, threads } = await afterReadOf(0.1)
  await askAs('b')
  ask('app', 'c', 'a new statement')
  await askAs('d')
  expect(pending()).toEqual(['b?'])
  await threads[0].respond(0.1)
  expect(pending()).toEqual(['c'])
})

test('light turns - reads that were stuck behind another are not charged for the wait', async () => {
  const { askAs, pending } = await afterReadOf(0.1)
  await askAs(...Array.from({ length: 40 }, (_, i) => `user${i}`))
  await vi.advanceTimersByTimeAsync(200)
  expect(pending()).toHaveLength(3)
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
