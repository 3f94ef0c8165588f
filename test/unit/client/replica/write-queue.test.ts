import { expect, test } from 'vitest'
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
  expect(settled.refused).toMatchObject([{ id: '0', outcome: { code: 'A' } }])
  expect(settled.find(`${count - 1}`)?.outcome).toEqual({ kind: 'done' })
  expect(settled.find('1')).toBeUndefined()
})
