/** The queue of writes with a database whose answers the test defines. */

import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { NODE, principalOf } from '../../../../src/api/access/index.ts'
import type { DatabaseResponse, StatementInput, WriteOptions } from '../../../../src/api/index.ts'
import { Counters, DebrosError, type Outcome, silentLogger } from '../../../../src/base/index.ts'
import { WRITE_QUEUE_BYTES_MAX } from '../../../../src/cluster/defaults.ts'
import { diskFull } from '../../../../src/cluster/index.ts'
import { embeddedQueue } from '../../../../src/services/embedded.ts'
import { entryBytesOf } from '../../../../src/services/imports/large-requests.ts'
import { QueuedWrites } from '../../../../src/services/queue/queued-writes.ts'
import { PARTLY_SKIPPED } from '../../../../src/sql/engine/entry-parts.ts'
import { DEFAULT_SQL_LIMITS, type SqlResult } from '../../../../src/sql/index.ts'
import { errorFromWire, errorToWire } from '../../../../src/wire/errors.ts'
import { RpcError } from '../../../../src/wire/generated/rpc.ts'

vi.mock('../../../../src/base/system/index.ts', async (original) => ({
  ...(await original()),
  pause: (_ms, signal) => sleep(1, !signal.aborted),
}))

const NEVER_MS = 1_000_000
const OK: SqlResult = { kind: 'write', lastInsertId: 0, rowsAffected: 0, time: 0 }
const FAILED: SqlResult = { kind: 'error', message: 'no such table: t' }

function failure(code: string, outcome: Outcome, retryable = outcome === 'not-applied'): DebrosError {
  return new DebrosError(code, code, { outcome, retryable })
}

interface Attempt {
  readonly write: number
  readonly sql: readonly string[]
  readonly options: WriteOptions
  readonly committed?: number
}

type Answer = (attempt: Attempt) => readonly SqlResult[] | Promise<readonly SqlResult[]>

function queue(init: Partial<ConstructorParameters<typeof QueuedWrites>[1]> = {}, disk = { isTight: false }) {
  const counters = new Counters()
  const attempts: Attempt[] = []
  let writes = 0
  const state: { answer: Answer } = { answer: ({ sql }) => sql.map(() => OK) }
  const database = {
    authorizeWrite: () => {},
    repeatable(statements: readonly StatementInput[], options: WriteOptions = {}, _counts, committed) {
      const write = ++writes
      const sql = statements.map((statement) => (typeof statement === 'string' ? statement : statement.sql))
      if (sql.includes('bad')) throw failure('SQL_DISALLOWED_PRAGMA', 'not-applied', false)
      return {
        attempt: async ({ signal }: { signal?: AbortSignal | undefined }): Promise<DatabaseResponse> => {
          signal?.throwIfAborted()
          const attempt = { write, sql, options, committed }
          attempts.push(attempt)
          return { results: await state.answer(attempt), raftIndex: 1, servedBy: '' }
        },
      }
    },
  }
  const queued = new QueuedWrites(
    {
      database,
      disk: Object.assign(disk, { leaderRoom: async () => ({ hasRoom: !disk.isTight }) }),
      counters,
      logger: silentLogger,
    },
    {
      ...{ capacity: 100, batchSize: 10, timeoutMs: NEVER_MS, transaction: false },
      ...init,
    },
  )
  onTestFinished(() => queued.stop(0))
  const own = { ...embeddedQueue(queued), stop: (drainMs: number) => queued.stop(drainMs) }
  Object.defineProperty(own, 'status', { get: () => queued.status })
  const put = (sql: string, options = {}) => own.enqueue([sql], options)
  return { queued: own, counters, attempts, state, put, batches: () => attempts.map(({ sql }) => sql) }
}

describe('on a nearly full disk', () => {
  test('a write that does not run in time stays queued', async () => {
    const { put, queued, batches } = queue({}, { isTight: true })
    await expect(put('a', { timeoutMs: 1 })).rejects.toMatchObject({
      code: 'QUEUE_WAIT_TIMEOUT',
      outcome: 'unknown',
    })
    await (await queued.flush()).written
    expect(batches()).toEqual([['a']])
  })

  test('a write that is dropped after an attempt timed out is not reported as still queued', async () => {
    const { put, state } = queue({ batchSize: 1 }, { isTight: true })
    const errors = [failure('CALL_TIMEOUT', 'unknown'), failure('DISK_FULL', 'not-applied', false)]
    state.answer = () => Promise.reject(errors.shift())
    await expect(put('a')).rejects.toMatchObject({ code: 'CALL_TIMEOUT', outcome: 'unknown' })
  })
})

describe('on a disk that fills up after the acknowledgment', () => {
  async function filling(errors: DebrosError[], isTight = false) {
    const disk = { isTight: false }
    const parts = queue({}, disk)
    const writes = [await parts.put('a'), await parts.put('b')]
    disk.isTight = isTight
    parts.state.answer = ({ sql }) => (errors.length > 0 ? Promise.reject(errors.shift()) : sql.map(() => OK))
    const flush = await parts.queued.flush()
    return { ...parts, disk, flush, written: Promise.all([...writes, flush].map(({ written }) => written)) }
  }
  const lost = failure('RAFT_LEADERSHIP_LOST', 'unknown')

  /** Stops the queue, and lets half of the time for its drain pass. */
  function stopHalfway(queued) {
    vi.useFakeTimers({ toFake: ['setTimeout'] })
    const stopped = queued.stop(2)
    vi.advanceTimersByTime(1)
    vi.useRealTimers()
    return stopped
  }

  test('a stopping node first waits for space', async () => {
    const { queued, written, batches } = await filling(Array(4).fill(diskFull()), true)
    await Promise.all([queued.stop(NEVER_MS), written])
    expect(batches().map(String)).toEqual(['a,b', ...'aaaab'])
  })

  test('a leader that does not respond to polls does not use up the drain', async () => {
    const disk = { isTight: false }
    const { put, queued, state, batches } = queue({ batchSize: 1 }, disk)
    state.answer = ({ sql }) => (sql.includes('a') ? Promise.reject(diskFull()) : [OK])
    const polls = vi.spyOn(disk, 'leaderRoom').mockImplementation(async (signal) => {
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
      return { hasRoom: false }
    })
    const [, { written }] = await Promise.all([put('a'), put('b')])
    await expect.poll(() => polls).toHaveBeenCalled()
    await Promise.all([stopHalfway(queued), written])
    expect(batches().map(String)).toEqual([...'aab'])
  })

  test('the last retry of a keyed write begins after its rejection, even if no poll gets a response', async () => {
    const disk = { isTight: false }
    const { put, queued, state } = queue({ batchSize: 1 }, disk)
    const rejection = errorFromWire(
      RpcError.decode(RpcError.encode(errorToWire(diskFull({ rolledBackAt: 7 })))),
    )
    state.answer = ({ committed }) => (committed === 7 ? [OK] : Promise.reject(rejection))
    const polls = vi.spyOn(disk, 'leaderRoom').mockImplementation(async (signal) => {
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
      return { hasRoom: false }
    })
    const { written } = await put('a', { requestId: 'key' })
    await expect.poll(() => polls).toHaveBeenCalled()
    await Promise.all([stopHalfway(queued), written])
  })

  test('new writes are also rejected during a retry', async () => {
    const { put, state, attempts, written } = await filling([diskFull()], true)
    const retry = Promise.withResolvers()
    state.answer = () => (attempts.length < 3 ? Promise.reject(diskFull()) : retry.promise)
    await expect.poll(() => attempts.length).toBe(3)
    const rejected = expect(put('c')).rejects.toMatchObject({ code: 'DISK_FULL' })
    retry.resolve([OK])
    await Promise.all([rejected, written])
  })

  test('an empty write fails like a flush if the drain drops writes', async () => {
    const { put, queued, state } = queue({ batchSize: 1 })
    state.answer = () => Promise.reject(diskFull())
    await put('a')
    const { written } = await queued.enqueue([])
    await queued.stop(0)
    await expect(written).rejects.toMatchObject({ code: 'QUEUE_STOPPED' })
  })

  test('writes wait for space in order, and new ones are rejected meanwhile', async () => {
    const { put, queued, disk, batches, written } = await filling([diskFull(), diskFull()], true)
    const room = Promise.withResolvers()
    const polls = vi
      .spyOn(disk, 'leaderRoom')
      .mockResolvedValueOnce({ hasRoom: false })
      .mockReturnValue(room.promise)
    await expect.poll(() => polls.mock.calls.length).toBe(2)
    await expect(put('c')).rejects.toMatchObject({ code: 'DISK_FULL', outcome: 'not-applied' })
    expect(queued.status).toMatchObject({ length: 3, sequenceNumber: 0n })
    disk.isTight = false
    room.resolve({ hasRoom: true })
    await written
    await put('d')
    await (await queued.flush()).written
    expect(batches().map(String)).toEqual(['a,b', 'a', 'a', 'b', 'd'])
  })

  test('a batch that may have been applied keeps its id', async () => {
    const { attempts, written } = await filling([lost, diskFull(), diskFull()])
    await written
    expect(attempts).toEqual(Array(4).fill(attempts[0]))
  })

  test('a write whose rejection is recorded gets a new id, even after an unknown outcome', async () => {
    const recorded = diskFull({ rolledBackAt: 7 })
    const { attempts, batches, written } = await filling([lost, recorded, lost, recorded])
    await written
    expect(batches().map(String)).toEqual(['a,b', 'a,b', 'a', 'a', 'a', 'b'])
    expect(attempts[4].write).not.toBe(attempts[3].write)
  })

  test('a write that does not fit once the disk has room is dropped alone', async () => {
    const { batches, written, counters } = await filling(Array(4).fill(diskFull()))
    await expect(written).rejects.toMatchObject({ code: 'DISK_FULL' })
    await expect.poll(() => batches().at(-1)).toEqual(['b'])
    expect(counters.get('queue', 'requests_dropped')).toBe(1)
  })

  test('a small write is retried for as long as the disk stays nearly full', async () => {
    const { batches, written } = await filling(Array(6).fill(diskFull()), true)
    await written
    expect(batches().map(String)).toEqual(['a,b', ...'aaaaaab'])
  })

  test('a large write is not retried until there is room, or the node stops', async () => {
    const disk = { isTight: false }
    const { put, queued, state, attempts } = queue({}, disk)
    state.answer = () => (attempts.length > 1 ? [OK] : Promise.reject(diskFull()))
    const polls = vi.spyOn(disk, 'leaderRoom').mockResolvedValue({ hasRoom: false })
    const { written } = await put('x'.repeat(2 ** 21))
    await expect.poll(() => polls.mock.calls.length).toBeGreaterThan(100)
    expect(attempts).toHaveLength(1)
    await Promise.all([stopHalfway(queued), written])
  })

  test('a stopping node drops only what does not fit, and the flush fails', async () => {
    const { queued, flush, written, state, batches } = await filling([diskFull(), diskFull()], true)
    state.answer = ({ sql }) => (sql.includes('a') ? Promise.reject(diskFull()) : [OK])
    await Promise.all([stopHalfway(queued), expect(written).rejects.toMatchObject({ code: 'DISK_FULL' })])
    expect(batches().at(-1)).toEqual(['b'])
    await expect(flush.written).rejects.toMatchObject({ code: 'QUEUE_STOPPED' })
  })
})

describe('batches', () => {
  test('a batch that an operator has skipped is neither resent nor reported as written', async () => {
    const { put, state, batches } = queue({ batchSize: 2, transaction: true })
    state.answer = () => [PARTLY_SKIPPED]
    for (const { written } of await Promise.all([put('a'), put('b')]))
      await expect(written).rejects.toMatchObject({ code: 'ENTRY_SKIPPED', outcome: 'unknown' })
    expect(batches()).toEqual([['a', 'b']])
  })

  test('limit - a request that uses all of it does not block those behind it', async () => {
    const { put, state, batches } = queue({ batchSize: 4 })
    const ended: SqlResult = { kind: 'error', message: 'execute timeout: a write may take so much' }
    state.answer = ({ sql }) => {
      const long = sql.indexOf('long')
      return sql.map((_, i) => (long >= 0 && i >= long ? ended : OK))
    }
    const writes = await Promise.all(['a', 'long', 'b', 'c'].map((sql) => put(sql)))
    for (const { written } of writes) await written
    expect(batches()).toEqual([
      ['a', 'long', 'b', 'c'],
      ['b', 'c'],
    ])
  })

  test('size - a full batch is written at once, in order', async () => {
    const { put, batches } = queue({ batchSize: 3 })
    const writes = await Promise.all(['a', 'b', 'c', 'd'].map((sql) => put(sql)))
    await writes[2]!.written
    expect(batches()).toEqual([['a', 'b', 'c']])
  })

  test('time - a partial batch is written after a while', async () => {
    const { put, batches, counters } = queue({ timeoutMs: 1 })
    await (await put('a')).written
    expect(batches()).toEqual([['a']])
    expect(counters.get('queue', 'num_timeout')).toBe(1)
  })

  test('marker - has everything before it written at once', async () => {
    const { queued, put, batches } = queue()
    await put('a')
    await put('b')
    const { written } = await queued.flush()
    await written
    expect(batches()).toEqual([['a', 'b']])
    await (await queued.flush()).written
    expect(batches()).toHaveLength(1)
  })

  test('numbers - increase with every request, and the status shows which are done', async () => {
    const { queued, put } = queue()
    expect(queued.status.sequenceNumber).toBe(0n)
    const first = await put('a')
    const second = await put('b')
    expect(second.sequenceNumber).toBe(first.sequenceNumber + 1n)
    expect(String(first.sequenceNumber)).toHaveLength(19)
    expect(queued.status).toMatchObject({ length: 2, sequenceNumber: 0n })
    const marker = await queued.flush()
    await marker.written
    expect(queued.status).toMatchObject({ length: 0, sequenceNumber: marker.sequenceNumber })
  })

  test('callers - a batch has one caller and namespace; a named request goes alone', async () => {
    const { queued, put, attempts } = queue()
    const anna = { username: 'anna', password: '1' }
    await put('a')
    await put('b', { credentials: anna })
    await put('c', { credentials: { ...anna } })
    await put('d', { namespace: 'other' })
    await put('e', { namespace: 'other', requestId: 'x' })
    await put('f', { namespace: 'other' })
    await (await queued.flush()).written
    expect(attempts.map(({ sql, options }) => [sql.join(), options.principal, options.namespace])).toEqual([
      ['a', NODE, undefined],
      ['b,c', principalOf(anna), undefined],
      ['d', NODE, 'other'],
      ['e', NODE, 'other'],
      ['f', NODE, 'other'],
    ])
    expect(attempts[3]?.options.requestId).toBe('x')
  })

  test('size in bytes - large requests are not combined', async () => {
    const { queued, put, batches } = queue()
    const large = 'x'.repeat(600_000)
    await put(large)
    await put(large)
    await (await queued.flush()).written
    expect(batches()).toEqual([[large], [large]])
  })

  test('statements - no more are combined than a request may have', async () => {
    const { queued, batches } = queue()
    const many = Array.from({ length: DEFAULT_SQL_LIMITS.statementsMax - 1 }, () => 'x')
    await queued.enqueue(many)
    await queued.enqueue(['y', 'z'])
    await (await queued.flush()).written
    expect(batches().map(({ length }) => length)).toEqual([many.length, 2])
  })
})

describe('failures', () => {
  test('no leader - the same write is tried again, and later ones wait for it', async () => {
    const { queued, put, state, attempts, counters } = queue({ batchSize: 1 })
    let failures = 2
    state.answer = ({ sql }) => {
      if (failures-- > 0) throw failure('RAFT_NO_LEADER', 'not-applied')
      return sql.map(() => OK)
    }
    await put('a')
    await put('b')
    await (await queued.flush()).written
    expect(attempts.map(({ sql }) => sql[0])).toEqual(['a', 'a', 'a', 'b'])
    expect(new Set(attempts.slice(0, 3).map(({ write }) => write)).size).toBe(1)
    expect(counters.get('queue', 'num_retries')).toBe(2)
  })

  test('lost answer - is requested again', async () => {
    const { queued, put, state, attempts } = queue()
    let failures = 1
    state.answer = ({ sql }) => {
      if (failures-- > 0) throw failure('RAFT_LEADERSHIP_LOST', 'unknown')
      return sql.map(() => OK)
    }
    await put('a')
    await (await queued.flush()).written
    expect(attempts.map(({ sql }) => sql[0])).toEqual(['a', 'a'])
    expect(attempts[0]?.write).toBe(attempts[1]?.write)
  })

  test('refused batch - is split; only requests refused by themselves are given up', async () => {
    const { queued, put, state, batches, counters } = queue()
    state.answer = ({ sql }) => {
      if (sql.includes('huge')) throw failure('RAFT_ENTRY_TOO_LARGE', 'not-applied', false)
      return sql.map(() => OK)
    }
    const [a, huge, b] = await Promise.all(['a', 'huge', 'b'].map((sql) => put(sql)))
    await (await queued.flush()).written
    expect(batches()).toEqual([['a', 'huge', 'b'], ['a'], ['huge'], ['b']])
    await expect(huge!.written).rejects.toMatchObject({ code: 'RAFT_ENTRY_TOO_LARGE' })
    await Promise.all([a!.written, b!.written])
    expect(counters.get('queue', 'requests_dropped')).toBe(1)
  })

  test('a write whose outcome is no longer known - is given up, and does not block others', async () => {
    const { queued, put, state, batches } = queue({ batchSize: 1 })
    state.answer = ({ sql }) => {
      if (sql.includes('old')) throw failure('REQUEST_FORGOTTEN', 'unknown')
      return sql.map(() => OK)
    }
    const old = await put('old')
    await put('a')
    await (await queued.flush()).written
    await expect(old.written).rejects.toMatchObject({ code: 'REQUEST_FORGOTTEN' })
    expect(batches()).toEqual([['old'], ['a']])
  })

  test('a batch whose outcome is no longer known - is not split: some of it would be written twice', async () => {
    const { queued, put, state, batches, counters } = queue()
    state.answer = () => {
      throw failure('REQUEST_FORGOTTEN', 'unknown')
    }
    const writes = await Promise.all(['a', 'b'].map((sql) => put(sql)))
    await (await queued.flush()).written.catch(() => {})
    for (const { written } of writes) {
      await expect(written).rejects.toMatchObject({ code: 'REQUEST_FORGOTTEN', outcome: 'unknown' })
    }
    expect(batches()).toEqual([['a', 'b']])
    expect(counters.get('queue', 'requests_dropped')).toBe(2)
  })

  test('already applied - counts as done', async () => {
    const { queued, put, state } = queue()
    state.answer = () => {
      throw failure('REQUEST_ANSWER_LOST', 'applied')
    }
    const write = await put('a')
    await queued.flush()
    await write.written
  })

  test('a bug - gives up the batch, not the queue', async () => {
    const { queued, put, state } = queue()
    state.answer = () => {
      throw new TypeError('broken')
    }
    const write = await put('a')
    await (await queued.flush()).written.catch(() => {})
    await expect(write.written).rejects.toMatchObject({ code: 'QUEUE_STOPPED', outcome: 'unknown' })
    state.answer = () => [OK]
    await put('b')
    await (await queued.flush()).written
  })

  test('statements - their errors are counted', async () => {
    const { queued, put, state, counters } = queue()
    state.answer = () => [OK, FAILED]
    await put('a')
    await put('b')
    await (await queued.flush()).written
    expect(counters.get('queue', 'statements_rx')).toBe(2)
    expect(counters.get('queue', 'statements_tx')).toBe(2)
    expect(counters.get('queue', 'statements_failed')).toBe(1)
  })

  test('transaction - a batch that was rolled back is split', async () => {
    const { queued, put, state, attempts, counters } = queue({ transaction: true })
    state.answer = ({ sql }) => (sql.includes('wrong') ? [FAILED] : sql.map(() => OK))
    for (const sql of ['a', 'wrong', 'b']) await put(sql)
    await (await queued.flush()).written
    expect(attempts.map(({ sql }) => sql.join())).toEqual(['a,wrong,b', 'a', 'wrong', 'b'])
    expect(attempts.every(({ options }) => options.transaction)).toBe(true)
    expect(counters.get('queue', 'statements_failed')).toBe(1)
  })

  test('so is a batch without a transaction that was undone as a whole', async () => {
    const { queued, put, state, attempts } = queue()
    state.answer = ({ sql }) =>
      sql.includes('huge') ? [{ ...FAILED, details: { keptChanges: false } }] : sql.map(() => OK)
    for (const sql of ['a', 'huge', 'b']) await put(sql)
    await (await queued.flush()).written
    expect(attempts.map(({ sql }) => sql.join())).toEqual(['a,huge,b', 'a', 'huge', 'b'])
  })

  test('a batch whose stored outcome is a single error has been applied, and is not resent', async () => {
    const { queued, put, state, batches } = queue()
    state.answer = () => [{ ...FAILED, details: { keptChanges: true } }]
    for (const sql of ['a', 'b']) await put(sql)
    await (await queued.flush()).written
    expect(batches()).toEqual([['a', 'b']])
  })

  test('bad requests - are refused immediately', async () => {
    const { queued, put, batches } = queue()
    await expect(put('bad')).rejects.toMatchObject({ code: 'SQL_DISALLOWED_PRAGMA' })
    await (await queued.flush()).written
    expect(batches()).toEqual([])
  })
})

describe('room', () => {
  /** A queue whose writes wait until they are released. */
  function blocked(init: Partial<ConstructorParameters<typeof QueuedWrites>[1]>) {
    const parts = queue(init)
    const gate = Promise.withResolvers<void>()
    onTestFinished(() => gate.resolve()) // or a test that fails earlier would hang
    parts.state.answer = async ({ sql }) => {
      await gate.promise
      return sql.map(() => OK)
    }
    return { ...parts, open: () => gate.resolve() }
  }

  test('full - callers wait in their order', async () => {
    const { queued, put, batches, open } = blocked({ capacity: 2, batchSize: 10 })
    await put('a')
    await put('b')
    const later = ['c', 'd', 'e'].map((sql) => put(sql))
    await setImmediate()
    expect(queued.status.length).toBe(2)
    open()
    const numbers = (await Promise.all(later)).map(({ sequenceNumber }) => sequenceNumber)
    expect(numbers).toEqual(numbers.toSorted())
    await (await queued.flush()).written
    expect(batches().flat()).toEqual(['a', 'b', 'c', 'd', 'e'])
  })

  test('full in bytes - a small request does not overtake a large one that waits', async () => {
    const { queued, put, batches, open } = blocked({})
    const half = (name: string): string => name.repeat(WRITE_QUEUE_BYTES_MAX / 2)
    const large = [half('a'), half('b'), half('c')]
    await put(large[0] as string)
    const second = put(large[1] as string)
    const third = put(large[2] as string)
    const small = put('small')
    await setImmediate()
    expect(queued.status.length).toBe(1)
    open()
    await Promise.all([second, third, small])
    await (await queued.flush()).written
    expect(batches().map(([sql = '']) => sql[0])).toEqual(['a', 'b', 'c', 's'])
  })

  test('full in bytes - many small statements take more memory than their text', { tags: 'ci' }, async () => {
    const { queued, open } = blocked({ capacity: 1_000 })
    const many = Array(10_000).fill(';')
    const writes = Array.from({ length: 50 }, () => queued.enqueue(many))
    await setImmediate()
    expect(queued.status.length * 10_000 * 256).toBeLessThan(WRITE_QUEUE_BYTES_MAX + 10_000 * 512)
    open()
    await Promise.all(writes)
  })

  test('full - a caller may wait for longer than a timer can run', async () => {
    const { put, open } = blocked({ capacity: 1 })
    await put('a')
    const second = put('b', { timeoutMs: 2 ** 40 })
    await sleep(10) // a timer set for that long would end after one millisecond
    open()
    await expect(second).resolves.toMatchObject({ sequenceNumber: expect.any(BigInt) })
  })

  test('full - but no longer than the caller wants', async () => {
    const { put, batches, queued, open } = blocked({ capacity: 1 })
    await put('a')
    await expect(put('b', { timeoutMs: 1 })).rejects.toMatchObject({ code: 'QUEUE_FULL', retryable: true })
    const abort = new AbortController()
    const aborted = put('c', { signal: abort.signal })
    abort.abort()
    await expect(aborted).rejects.toMatchObject({ code: 'CALL_ABORTED', outcome: 'not-applied' })
    open()
    await (await queued.flush()).written
    expect(batches()).toEqual([['a']])
  })
})

describe('stop', () => {
  test('graceful - writes what is queued, and refuses more', async () => {
    const { queued, put, batches } = queue()
    await put('a')
    await put('b')
    await queued.stop(NEVER_MS)
    expect(batches()).toEqual([['a', 'b']])
    await expect(put('c')).rejects.toMatchObject({ code: 'QUEUE_STOPPED' })
    await queued.stop(NEVER_MS)
  })

  test('graceful - batch after batch, until all is written', async () => {
    const { queued, put, batches } = queue({ batchSize: 2 })
    const writes = await Promise.all(['a', 'b', 'c', 'd', 'e'].map((sql) => put(sql)))
    await queued.stop(NEVER_MS)
    expect(batches()).toEqual([['a', 'b'], ['c', 'd'], ['e']])
    expect(queued.status.length).toBe(0)
    await Promise.all(writes.map(({ written }) => written))
  })

  test('without time - gives up the rest, and says so', async () => {
    const { queued, put, state, counters } = queue()
    state.answer = () => {
      throw failure('RAFT_NO_LEADER', 'not-applied')
    }
    const write = await put('a')
    const waiting = queue({ capacity: 1 })
    await queued.stop(0)
    await expect(write.written).rejects.toMatchObject({ code: 'QUEUE_STOPPED' })
    expect(counters.get('queue', 'requests_dropped')).toBe(1)
    await waiting.queued.stop(0)
  })
})

test('bytes - are at least those of their log entry', () => {
  expect(
    entryBytesOf(['SELECT 1', { sql: 'x', positional: [1, 'é', new Uint8Array(9)], named: { n: null } }]),
  ).toBe(16 + 9 + 24 + 18 + 25 + 1 + 24)
})
