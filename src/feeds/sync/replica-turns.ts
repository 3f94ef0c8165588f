/** Shares the reader threads among the local replicas whose tables are being read. */
import { DebrosError, FairScheduler, type Holder, type Sharer, Waker } from '../../base/index.ts'
import { callerMemory, memoryBusy } from '../../base/system/index.ts'
import type { ReplicaPiece } from '../../sql/index.ts'
import { REPLICA_LIMITS } from '../limits.ts'

const WAITING_MAX = 10_000
const WAIT_MS = 600_000

/** Schedules the table comparisons of all sync feeds in this process. */
const turns = turnsFor(REPLICA_LIMITS.comparingMax)

export function turnsFor(count: number): FairScheduler {
  const message = `${WAITING_MAX} sync clients are already waiting for this node; use another node`
  const busy = (): Error => new DebrosError('RPC_BUSY', message, { retryable: true })
  return new FairScheduler({
    capacity: 2 * count,
    shareCapacity: count,
    callerCapacity: 1,
    waitingMax: 2 * WAITING_MAX,
    busy,
  })
}

/**
 * Limits how many local replicas have their digests compared at a time, per fair share. Each comparison occupies a
 * reader thread, so without a limit, clients that reconnect together after an outage would starve all other reads.
 * `begin` is called when a slot is free. The slot is released when the first rows are yielded, so that a slow client
 * cannot hold it.
 */
export async function* inTurn(
  begin: () => Promise<AsyncIterable<ReplicaPiece>>,
  sharer: Sharer,
  signal: AbortSignal,
  scheduler = turns,
): AsyncGenerator<ReplicaPiece, void> {
  let endTurn: ((usedMs: number) => void) | undefined = await scheduler.take(sharer, {
    timeoutMs: WAIT_MS,
    signal,
  })
  const beganMs = performance.now()
  const end = (): void => {
    endTurn?.(performance.now() - beganMs)
    endTurn = undefined
  }
  try {
    for await (const piece of await begin()) {
      if (piece.type === 'rows' && piece.bytes.length > 0) end()
      yield piece
    }
  } finally {
    end()
  }
}

/**
 * Buffers chunks ahead of a slow client, to free the reader thread sooner: the thread stays occupied until all chunks
 * are read.
 */
export async function* readAhead(
  pieces: AsyncIterable<ReplicaPiece>,
  holder: Holder | undefined,
  bytesMax = callerMemory.limitBytes / 8,
): AsyncGenerator<ReplicaPiece, void> {
  const waiting: ReplicaPiece[] = []
  let end: { readonly error?: unknown } | undefined
  const hasRoom = new Waker()
  const hasData = new Waker()
  let [bytes, taken] = [0, 0]
  const giveWay = (): void => {
    waiting.length = 0
    end = { error: memoryBusy() }
    hasRoom.wake()
  }
  const caller = { progress: () => (waiting.length > 0 ? taken : undefined), giveWay }
  const memory = callerMemory.open({ use: 'responses', holder, caller })
  const read = async (): Promise<void> => {
    for await (const piece of pieces) {
      if (end !== undefined) return
      waiting.push(piece)
      bytes += sizeOf(piece)
      hasData.wake()
      // Apply backpressure when there is no more memory. Each feed may always buffer one chunk, so that none starves.
      while (end === undefined && waiting.length > 0 && (bytes > bytesMax || !memory.tryResize(bytes))) {
        await hasRoom.next()
      }
    }
  }
  const reading = read().then(
    () => (end ??= {}),
    (error: unknown) => (end ??= { error }),
  )
  reading.finally(() => hasData.wake())
  try {
    for (;;) {
      const piece = waiting.shift()
      if (piece !== undefined) {
        bytes -= sizeOf(piece)
        taken++
        memory.resize(bytes)
        hasRoom.wake()
        yield piece
      } else if (end === undefined) await hasData.next()
      else if ('error' in end) throw end.error
      else return
    }
  } finally {
    end ??= {}
    memory.release()
    hasRoom.wake()
  }
}

function sizeOf(piece: ReplicaPiece): number {
  return piece.type === 'rows' ? piece.bytes.length : 0
}
