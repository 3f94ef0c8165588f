/** Short reads among endless ones. */
import { EventEmitter } from 'node:events'
import { expect, onTestFinished, test, vi } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import { ReaderHost } from '../../../src/sql/threads/reader-host.ts'
import { ReaderPool } from '../../../src/sql/threads/reader-pool.ts'
import { CONTROL, ReadFlags } from '../../../src/sql/threads/reader-protocol.ts'
import { stmt } from './support.ts'

const query = (sql: string) =>
  ({ kind: 'query', namespace: 'n', statements: [stmt(sql)], options: {} }) as const

function useFakeTimers() {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
}

/** Threads are stand-ins that take a second to start. `finish` ends the endless read of one. */
function open(readersMax: number) {
  useFakeTimers()
  const threads = []
  const spawn = ({ control }) => {
    const words = new Int32Array(control)
    const waiting = []
    const work = (finishes = false) => {
      if (waiting.length === 0) return
      const { id, request, place } = waiting[0]
      const isSkipped = words[CONTROL.position] !== place && place <= words[CONTROL.skipThrough]
      words[CONTROL.position] = place
      const ends = finishes || request.statements[0].sql === 'short'
      if (!isSkipped && !ends && !request.isTrial) return
      waiting.shift()
      thread.emit('message', {
        responses: ends && !isSkipped ? [{ id, result: [], ms: 0 }] : [],
        through: place,
      })
      work()
    }
    const postMessage = ({ first, reads }) => {
      waiting.push(...reads.map((read, at) => ({ ...read, place: first + at })))
      setTimeout(work, 1)
    }
    const thread = Object.assign(new EventEmitter(), {
      postMessage,
      terminate: async () => 0,
      finish: () => work(true),
    })
    threads.push(thread)
    setTimeout(() => thread.emit('message', { responses: [], through: 0 }), 1_000)
    return thread as never
  }
  const pool = new ReaderPool({ logger: silentLogger, spawn }, { readersMax, timeBudgetMs: 0, streamsMax: 1 })
  onTestFinished(() => pool.stop())
  const isAnswered = async (sql: string, withinMs: number) => {
    const answered = vi.fn()
    pool.ask(query(sql)).then(answered, () => {})
    await vi.advanceTimersByTimeAsync(withinMs)
    return answered.mock.calls.length > 0
  }
  return { pool, threads, isAnswered }
}

test('short reads - wait for the start of one thread, however many endless reads are ahead', async () => {
  const { pool, isAnswered } = open(4)
  await isAnswered('short', 1_500)
  for (let i = 0; i < 6; i++) await isAnswered('endless', 0)
  for (let i = 0; i < 5; i++) expect(await isAnswered('short', 1_200)).toBe(true)
  expect(pool.running).toHaveLength(4)
})

test('short reads - keep their thread while an endless read is too young to count as slow', async () => {
  const { pool, threads, isAnswered } = open(2)
  for (const sql of ['endless', 'endless', 'short']) await isAnswered(sql, 1_500)
  threads[1].finish()
  await isAnswered('endless', 5)
  threads[0].finish()
  await isAnswered('endless', 5)
  // Fills the first two threads, so that the next read overflows to the third.
  for (let i = 0; i < 510; i++) pool.ask(query('short')).catch(() => {})
  await isAnswered('endless', 1_500)
  expect(await isAnswered('short', 1_500)).toBe(true)
})

test('short reads - a response does not wait for the next read of its batch to end', () => {
  useFakeTimers()
  const events = []
  const engine = {
    follow: () => {},
    query: (_namespace, [{ sql }], { isAbandoned }) => {
      if (sql === 'slow') vi.advanceTimersByTime(10)
      isAbandoned()
      events.push(`${sql} ends`)
      return []
    },
  }
  const post = ({ responses, through }) =>
    events.push(...responses.map(({ id }) => `${id} through ${through}`))
  const control = new SharedArrayBuffer(CONTROL.words * Int32Array.BYTES_PER_ELEMENT)
  const host = new ReaderHost(engine, post, { readFlags: new ReadFlags().memory, control })
  const reads = ['short', 'slow'].map((sql, at) => ({ id: at + 1, request: query(sql) }))
  host.handle({ first: 1, publications: [], reads })
  expect(events).toEqual(['short ends', '1 through 1', 'slow ends', '2 through 2'])
})

test('slow reads - get a thread in the order of their arrival', async () => {
  const { pool, threads, isAnswered } = open(1)
  for (const sql of ['first', 'second', 'third']) await isAnswered(sql, 1_500)
  threads[0].finish()
  await vi.advanceTimersByTimeAsync(500)
  expect(pool.running).toMatchObject([{ sql: 'second' }])
})
