/** Transfers to a member that has most of the snapshot in its own state. */
import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import type { SnapshotTransferStore } from '../../../src/p2p/index.ts'
import {
  createMemorySnapshots,
  type ListedBlock,
  MemorySnapshotDisk,
  type Snapshots,
} from '../../../src/raft/index.ts'
import { randomBytes, restored, saveBytes } from '../raft/log/snapshot-support.ts'
import { Cleanup, connect, linked, snapshotMeta, startNode, type TestNode, until } from './support.ts'

const META = snapshotMeta()
const BLOCK = 32 * 1024
/** Several lists, and a part of a block. */
const PAYLOAD = randomBytes(10 * 1024 * 1024 + 5_000)

/** A sender whose snapshot can be listed. */
async function sendingStore(): Promise<SnapshotTransferStore> {
  const store = createMemorySnapshots({ disk: new MemorySnapshotDisk() })
  await saveBytes(store, META, PAYLOAD)
  return {
    open: async (snapshot) => {
      const reader = await store.open(snapshot)
      return { ...reader, blocks: (offset) => blocksFrom(reader.chunks(), offset) }
    },
    receivedBytes: (transfer) => store.receivedBytes(transfer),
    receive: (...args) => store.receive(...args),
  }
}

async function* blocksFrom(chunks: AsyncIterable<Uint8Array>, offset: number): AsyncGenerator<Uint8Array> {
  let at = 0
  for await (const chunk of chunks) {
    for (let from = 0; from < chunk.length; from += BLOCK) {
      const block = chunk.subarray(from, from + BLOCK).subarray(Math.max(0, offset - at))
      at += Math.min(BLOCK, chunk.length - from)
      if (block.length > 0) yield block
    }
  }
}

const digestOf = (block: Uint8Array): string =>
  createHash('sha256')
    .update(Buffer.concat([block, new Uint8Array(BLOCK - block.length)]))
    .digest('hex')

/** A receiver that has this payload. `onList` is called before each answer. */
function knowing(
  store: Snapshots,
  payload: Uint8Array,
  onList: (lists: number) => void = () => {},
): SnapshotTransferStore & { asked: number; ended: number } {
  const blocks = new Map<string, Uint8Array>()
  for (let at = 0; at < payload.length; at += BLOCK) {
    const block = payload.subarray(at, at + BLOCK)
    blocks.set(digestOf(block), block)
  }
  const find = ({ digest }: ListedBlock): Uint8Array | undefined =>
    digest && blocks.get(Buffer.from(digest).toString('hex'))
  const receiver = {
    asked: 0,
    ended: 0,
    open: store.open.bind(store),
    receivedBytes: store.receivedBytes.bind(store),
    receive: store.receive.bind(store),
    known: async () => ({
      find: async (listed: readonly ListedBlock[]) => {
        onList(++receiver.asked)
        return listed.map(find)
      },
      end: () => {
        receiver.ended++
      },
    }),
  }
  return receiver
}

async function pairOf(cleanup: Cleanup, from: SnapshotTransferStore, to: SnapshotTransferStore) {
  const a = await startNode(cleanup, 'a', { snapshots: from })
  const b = await startNode(cleanup, 'b', { snapshots: to })
  connect(a, b)
  await linked(a, b)
  return { a, b }
}

function send(from: TestNode, to: TestNode): Promise<Error | undefined> {
  return new Promise((resolve) => {
    const message = { type: 'snapshot', from: from.id, to: to.id, term: 3, snapshot: META } as const
    from.transport.sendSnapshot(message, resolve)
  })
}

function changed(payload: Uint8Array, places: readonly number[]): Uint8Array {
  const copy = payload.slice()
  for (const at of places) copy[at] = (copy[at] as number) ^ 1
  return copy
}

test('known blocks - only what differs is sent, and the snapshot is the same', async () => {
  await using cleanup = new Cleanup()
  const store = createMemorySnapshots({ disk: new MemorySnapshotDisk() })
  const old = changed(PAYLOAD, [0, 5 * BLOCK, 5 * BLOCK + 9, 9 * 1024 * 1024, PAYLOAD.length - 1])
  const to = knowing(store, old)
  const { a, b } = await pairOf(cleanup, await sendingStore(), to)
  const before = a.transport.stats()[0]?.bytesSent ?? 0
  expect(await send(a, b)).toBeUndefined()
  expect(Buffer.compare(await restored(store, META), PAYLOAD)).toBe(0)
  const [stats] = a.transport.stats()
  // With the end of the snapshot, which is not in the payload.
  expect(stats?.snapshotBytesKnown).toBe(PAYLOAD.length - 3 * BLOCK - 5_000)
  expect(stats?.bytesSent).toBeLessThan(before + 100_000)
  expect(to).toMatchObject({ asked: 3, ended: 1 })
})

test('known blocks - a receiver that has all or nothing of it gets the same snapshot', async () => {
  await using cleanup = new Cleanup()
  for (const old of [PAYLOAD, new Uint8Array(0)]) {
    const store = createMemorySnapshots({ disk: new MemorySnapshotDisk() })
    const { a, b } = await pairOf(cleanup, await sendingStore(), knowing(store, old))
    expect(await send(a, b)).toBeUndefined()
    expect(Buffer.compare(await restored(store, META), PAYLOAD)).toBe(0)
  }
})

test('known blocks - an interrupted transfer continues where it was', async () => {
  await using cleanup = new Cleanup()
  const store = createMemorySnapshots({ disk: new MemorySnapshotDisk() })
  const to = knowing(store, changed(PAYLOAD, [7, 6 * 1024 * 1024]), (lists) => {
    if (lists === 2) b.host.disconnect(a.host.peerId)
  })
  const { a, b } = await pairOf(cleanup, await sendingStore(), to)
  expect(await send(a, b)).toMatchObject({ code: 'SNAPSHOT_INTERRUPTED' })
  await until(() => to.ended === 1)
  await linked(a, b)
  expect(await send(a, b)).toBeUndefined()
  expect(Buffer.compare(await restored(store, META), PAYLOAD)).toBe(0)
  expect(a.transport.stats()).toMatchObject([{ snapshotsSent: 1, snapshotsResumed: 1 }])
  expect(a.transport.stats()[0]?.snapshotBytesResumed).toBeGreaterThanOrEqual(4 * 1024 * 1024)
})

test('known blocks - a member that cannot list them, or cannot look for them, gets or sends the whole', async () => {
  await using cleanup = new Cleanup()
  const whole = createMemorySnapshots({ disk: new MemorySnapshotDisk() })
  await saveBytes(whole, META, PAYLOAD)
  const receivers = [knowing, (each: Snapshots) => each]
  const senders = [whole, await sendingStore()]
  for (const [i, receiver] of receivers.entries()) {
    const store = createMemorySnapshots({ disk: new MemorySnapshotDisk() })
    const { a, b } = await pairOf(cleanup, senders[i] as SnapshotTransferStore, receiver(store, PAYLOAD))
    expect(await send(a, b)).toBeUndefined()
    expect(Buffer.compare(await restored(store, META), PAYLOAD)).toBe(0)
    expect(a.transport.stats()).toMatchObject([{ snapshotBytesKnown: 0 }])
  }
})

test('known blocks - wrong ones are noticed, and the next attempt starts over', async () => {
  await using cleanup = new Cleanup()
  const store = createMemorySnapshots({ disk: new MemorySnapshotDisk() })
  const to = knowing(store, PAYLOAD)
  const { known } = to
  let isWrong = true
  to.known = async () => {
    const blocks = await known()
    const find = async (listed: readonly ListedBlock[]) =>
      (await blocks.find(listed)).map((block) => (isWrong ? block?.map((byte) => byte ^ 1) : block))
    return { ...blocks, find }
  }
  const { a, b } = await pairOf(cleanup, await sendingStore(), to)
  expect(await send(a, b)).toMatchObject({ message: expect.stringContaining('the checksum does not match') })
  expect(b.received.filter(({ type }) => type === 'snapshot')).toEqual([])
  isWrong = false
  expect(await send(a, b)).toBeUndefined()
  expect(Buffer.compare(await restored(store, META), PAYLOAD)).toBe(0)
})
