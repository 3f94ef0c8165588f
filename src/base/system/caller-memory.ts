/** The process's account of callers' memory. Each thread has an instance, and they add up through shared memory. */
import type { Socket } from 'node:net'
import { getEnvironmentData, setEnvironmentData, threadId } from 'node:worker_threads'
import { planMemory } from './memory.ts'
import { MemoryAccount, type OtherThreads } from './memory-account.ts'

const KEY = 'debros.callerMemory'
/** A row for each thread that holds memory. */
const [ROWS, OWNER, KIB, LACKS_ROOM, WORDS] = [32, 0, 1, 2, 3]

// Threads inherit this from the thread that starts them.
const words =
  (getEnvironmentData(KEY) as Int32Array | undefined) ??
  new Int32Array(new SharedArrayBuffer(ROWS * WORDS * 4))
setEnvironmentData(KEY, words)
const rows = Array.from({ length: ROWS }, (_, row) => row * WORDS)
let own: number | undefined

function sumOfOthers(word: number): number {
  let sum = 0
  for (const row of rows) if (row !== own) sum += Atomics.load(words, row + word)
  return sum
}

const others: OtherThreads = {
  get bytes() {
    return 1024 * sumOfOthers(KIB)
  },
  get lackRoom() {
    return sumOfOthers(LACKS_ROOM) > 0
  },
  publish(bytes, lacksRoom) {
    own ??= rows.find((row) => Atomics.compareExchange(words, row + OWNER, 0, threadId + 1) === 0)
    if (own === undefined) return
    Atomics.store(words, own + KIB, Math.ceil(bytes / 1024))
    Atomics.store(words, own + LACKS_ROOM, Number(lacksRoom))
  },
}

export const callerMemory: MemoryAccount = new MemoryAccount(planMemory().callerBytes, others)

/** Call this when a thread has exited. */
export function forgetMemoryOf(exitedThreadId: number): void {
  const row = rows.find((one) => Atomics.load(words, one + OWNER) === exitedThreadId + 1)
  if (row !== undefined) for (const word of [KIB, LACKS_ROOM, OWNER]) Atomics.store(words, row + word, 0)
}

/** The bytes that the kernel has accepted. Node has no public figure that moves during one large write. */
export function bytesTakenBy(socket: Socket): number {
  const { bytesWritten = 0, writeQueueSize = 0 } =
    (socket as { _handle?: Record<string, number> | null })._handle ?? {}
  return bytesWritten - writeQueueSize
}
