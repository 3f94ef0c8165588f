import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { Worker } from 'node:worker_threads'
import { expect, onTestFinished, test } from 'vitest'
import { bytesTakenBy, callerMemory, forgetMemoryOf } from '../../../../src/base/system/index.ts'

const MODULE = new URL('../../../../src/base/system/caller-memory.ts', import.meta.url)
/** Far more than earlier tests can have left in the account. */
const TIB = 2 ** 40

test("callers' memory - adds up across threads, until a thread ends", async () => {
  const worker = new Worker(
    `import('${MODULE}').then(({ callerMemory }) => {
      const { parentPort } = process.getBuiltinModule('node:worker_threads')
      callerMemory.open({ use: 'requests' }).resize(${TIB})
      parentPort.postMessage(callerMemory.usedBytes)
    })`,
    { eval: true },
  )
  const { threadId } = worker
  const own = callerMemory.open({ use: 'results' })
  onTestFinished(() => {
    own.release()
    forgetMemoryOf(threadId)
  })
  own.resize(TIB / 2)
  const [[seenThere]] = await Promise.all([once(worker, 'message'), once(worker, 'exit')])
  for (const bytes of [seenThere, callerMemory.usedBytes]) expect(bytes / TIB).toBeCloseTo(1.5)
  forgetMemoryOf(threadId)
  expect(callerMemory.usedBytes / TIB).toBeCloseTo(0.5)
})

// It reads a private field of Node.
test("a socket's progress - shows during one large write", async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const reader = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [socket] = await once(server, 'connection')
  onTestFinished(() => {
    for (const one of [socket, reader]) one.destroy()
    server.close()
  })
  const sizeBytes = 64 * 2 ** 20
  socket.write(Buffer.alloc(sizeBytes))
  const seen = new Set([bytesTakenBy(socket)])
  let received = 0
  for await (const { length } of reader) {
    seen.add(bytesTakenBy(socket))
    received += length
    if (received === sizeBytes) break
  }
  expect(seen.size).toBeGreaterThan(2)
  expect(Math.max(...seen)).toBe(sizeBytes)
})
