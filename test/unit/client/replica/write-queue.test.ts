import { expect, test, vi } from 'vitest'
import { MemoryFile } from '../../../../src/client/replica/device-storage.ts'
import { RecordFile } from '../../../../src/client/replica/host/record-file.ts'
import { QUEUE_LIMITS, ReplicaWriteQueue } from '../../../../src/client/replica/host/write-queue.ts'

const files = [new MemoryFile(), new MemoryFile()] as const

test('write queue - a decided write is kept until the copy that shows it is stored, however many there are', async () => {
  const queue = new ReplicaWriteQueue(new RecordFile(files))
  const count = QUEUE_LIMITS.doneMax + 500
  const sql = `UPDATE notes SET text = '${'x'.repeat(300)}'` // so that the file is written anew meanwhile
  for (let i = 0; i < count; i++) {
    const statements = [{ sql, positional: [i], named: {} }]
    queue.add({ id: `${i}`, timeMs: i, seed: new Uint8Array(16), statements }).stored.catch(() => {})
  }
  const last = count + 1
  await queue.sending(last)
  queue.decide({ last, mark: '', refused: [{ number: 2, code: 'A', message: 'b' }] })
  expect(queue.waiting).toEqual([])
  queue.notSent(last)
  await queue.save()
  expect(new ReplicaWriteQueue(new RecordFile(files)).waiting).toHaveLength(count)

  await queue.settle(last)
  const settled = new ReplicaWriteQueue(new RecordFile(files))
  expect(settled.waiting).toEqual([])
  expect(settled.rejected).toMatchObject([{ id: '0', outcome: { code: 'A' } }])
  expect(settled.find(`${count - 1}`)?.outcome).toEqual({ kind: 'done' })
  expect(settled.find('1')).toBeUndefined()
})

function newQueue() {
  const own = [new MemoryFile(), new MemoryFile()] as const
  const reopen = () => new ReplicaWriteQueue(new RecordFile(own))
  const queue = reopen()
  let made = 0
  /** Write n has the id and time n. Returns the last number. */
  const add = (count: number): number => {
    for (let i = 0; i < count; i++) {
      const number = 2 + made++
      queue.add({ ...named(number), seed: new Uint8Array(16), statements: [], effects: { counts: [1] } })
    }
    return made + 1
  }
  return { queue, reopen, add }
}

const named = (number: number) => ({ id: `${number}`, timeMs: number })
const refusal = (number: number) => ({ number, code: 'A', message: 'b' })

test('write queue - no refusal is dropped before it is dismissed, and they count against the limit', {
  tags: 'ci',
}, async () => {
  const { queue, reopen, add } = newQueue()
  const last = add(1_001)
  queue.decide({ last, mark: '', refused: queue.waiting.map(({ number }) => refusal(number)) })
  await queue.settle(last)
  expect(reopen().rejected).toHaveLength(1_001)
  expect(queue.outcomeOf(named(2))).toMatchObject({ kind: 'refused' })
  queue.add({ ...named(5_000), seed: new Uint8Array(16), statements: [blob(QUEUE_LIMITS.waitingBytesMax)] })
  queue.reject(last + 1, { kind: 'refused', code: 'A', message: 'b' })
  expect(() => queue.checkRoom()).toThrow('dismiss')
})

const blob = (bytes: number) => ({ sql: '', positional: [new Uint8Array(bytes)], named: {} })

test('write queue - a dismissed refusal never becomes done', async () => {
  const { queue, reopen, add } = newQueue()
  queue.decide({ last: add(2), mark: '', refused: [refusal(2)] })
  await queue.seen(['2']) // before the decision is recorded
  await queue.settle(3)
  for (const one of [queue, reopen()]) {
    expect(one.rejected).toEqual([])
    expect(one.outcomeOf(named(2))).toMatchObject({ kind: 'refused' })
  }
  const last = add(QUEUE_LIMITS.doneMax)
  queue.decide({ last, mark: '', refused: [] })
  await queue.settle(last)
  expect(queue.outcomeOf(named(2))).toMatchObject({ kind: 'unknown' })
  expect(queue.outcomeOf(named(3))).toEqual({ kind: 'done' })
  expect(newQueue().queue.outcomeOf(named(3))).toMatchObject({ kind: 'unknown' })
})

test("write queue - done has the cluster's counts, also after a restart", async () => {
  const { queue, reopen, add } = newQueue()
  queue.decide({ last: add(2), mark: '', refused: [], counts: [{ number: 3, counts: [7] }] })
  await queue.settle(3)
  expect([2, 3].map((number) => reopen().outcomeOf(named(number)))).toEqual([
    { kind: 'done', counts: [1] },
    { kind: 'done', counts: [7] },
  ])
})

test('write queue - a restore lists the writes that are too old to be resent, and resends no refused one', async () => {
  const { queue, reopen, add } = newQueue()
  const last = add(QUEUE_LIMITS.doneMax + 11)
  queue.decide({ last, mark: '', refused: [refusal(500)] })
  await queue.settle(last)
  queue.rewind(4, 0)
  await queue.save()
  expect(reopen().waiting).toHaveLength(QUEUE_LIMITS.doneMax)
  expect(reopen().rejected).toMatchObject([
    { id: '500' },
    { statements: [], outcome: { code: 'WRITE_UNDONE', message: expect.stringContaining('up to 7 older') } },
  ])
})

test('write queue - a refusal replaces done, which a crash after a restore can leave behind', async () => {
  const { queue, reopen, add } = newQueue()
  queue.decide({ last: add(1), mark: '', refused: [] })
  await queue.settle(2)
  queue.decide({ last: 2, mark: '', refused: [refusal(2)] })
  await queue.save()
  expect(reopen().rejected).toMatchObject([{ id: '2' }])
})

test("write queue - a rewound write keeps the cluster's counts, if it turns out to be done after all", () => {
  const { queue } = newQueue()
  queue.add({ id: 'a', timeMs: 0, seed: new Uint8Array(16), statements: [], effects: { counts: [7] } })
  queue.decide({ last: 2, mark: '', refused: [], counts: [{ number: 2, counts: [6] }] })
  queue.rewind(1, 0)
  queue.decide({ last: 2, mark: '', refused: [] })
  expect(queue.find('a')?.outcome).toEqual({ kind: 'done', counts: [6] })
})

test('write queue - a write that could not be stored is not sent', async () => {
  const own = [new MemoryFile(), new MemoryFile()] as const
  const queue = new ReplicaWriteQueue(new RecordFile(own))
  const flushing = Promise.withResolvers<void>()
  const flushed = Promise.withResolvers<void>()
  vi.spyOn(own[1], 'flush').mockImplementationOnce(() => {
    flushing.resolve()
    return flushed.promise
  })
  const { stored } = queue.add({ ...named(2), seed: new Uint8Array(16), statements: [] })
  await flushing.promise
  const results = Promise.allSettled([stored, queue.sending(2)])
  flushed.reject(new Error('full'))
  expect((await results).map(({ status }) => status)).toEqual(['rejected', 'rejected'])
})

test('write queue - looking up outcomes does not scan the queue each time', () => {
  const { queue, add } = newQueue()
  add(200)
  let reads = 0
  for (const write of queue.waiting) {
    const { id } = write
    Object.defineProperty(write, 'id', { get: () => ++reads && id })
  }
  for (let number = 2; number < 202; number++) expect(queue.outcomeOf(named(number))).toBeUndefined()
  expect(reads).toBeLessThanOrEqual(200)
})

test('write queue - remembers only as many uploads as fit its limit', async () => {
  const { queue } = newQueue()
  const statements = [{ sql: '', positional: [new Uint8Array(QUEUE_LIMITS.doneBytesMax / 2)], named: {} }]
  for (const number of [2, 3]) queue.add({ ...named(number), seed: new Uint8Array(16), statements })
  queue.decide({ last: 3, mark: '', refused: [] })
  await queue.settle(3)
  expect([queue.find('2')?.id, queue.find('3')?.id]).toEqual([undefined, '3'])
  expect(queue.outcomeOf(named(2))).toEqual({ kind: 'done' })
})
