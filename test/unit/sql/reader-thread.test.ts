import { expect, test } from 'vitest'
import { CONTROL } from '../../../src/sql/threads/reader-protocol.ts'
import { ReaderThread } from '../../../src/sql/threads/reader-thread.ts'

test('reader thread - keeps its reads until it has started one, so that large ones make progress', () => {
  const listeners = new Map()
  const worker = { on: (name, listener) => listeners.set(name, listener), postMessage() {} }
  const control = new Int32Array(new SharedArrayBuffer(4 * CONTROL.words))
  const thread = new ReaderThread(worker, control.buffer, { onReady() {}, onEnd() {} })
  listeners.get('message')({ responses: [], through: 0 })
  const reads = [1, 2, 3].map((id) => ({ id, request: {} }))
  thread.give(reads, { version: 1, index: 1 }, () => ({}))

  expect(thread.withdraw()).toEqual([])
  expect(control[CONTROL.skipThrough]).toBe(0)
  control[CONTROL.position] = 1
  expect(thread.withdraw()).toEqual(reads.slice(1))
})
