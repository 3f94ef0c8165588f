/** Helpers for tests of snapshot stores. */
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'vitest'
import { createPrng, silentLogger } from '../../../../src/base/index.ts'
import {
  createMemorySnapshots,
  createSnapshotFiles,
  MemorySnapshotDisk,
  type SnapshotMeta,
  type SnapshotReader,
  type Snapshots,
  type SnapshotTransfer,
  type StateSnapshot,
} from '../../../../src/raft/index.ts'
import { SNAPSHOT_CHUNK_BYTES } from '../../../../src/raft/log/snapshots.ts'

export function randomBytes(size: number, seed = 1): Uint8Array {
  const prng = createPrng(seed)
  return new Uint8Array(size).map(() => prng.nextUint32() & 0xff)
}

export async function* cut(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let from = 0; from < bytes.length; from += size) yield bytes.subarray(from, from + size)
}

/** A source that returns these chunks, and then fails. */
export async function* broken(...chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks
  throw new Error('the source broke')
}

export const snapshotOf = (chunks: () => AsyncIterable<Uint8Array>): StateSnapshot => ({
  chunks,
  release: () => {},
})

export function save(snapshots: Snapshots, meta: SnapshotMeta, state: StateSnapshot): Promise<void> {
  return new Promise((resolve, reject) =>
    snapshots.save(meta, state, (error) => (error ? reject(error) : resolve())),
  )
}

export const saveBytes = (snapshots: Snapshots, meta: SnapshotMeta, payload: Uint8Array, chunk = 50_000) =>
  save(
    snapshots,
    meta,
    snapshotOf(() => cut(payload, chunk)),
  )

export async function readAll(reader: SnapshotReader): Promise<Uint8Array> {
  const chunks: Uint8Array[] = []
  for await (const chunk of reader.chunks()) {
    expect(chunk.length).toBeLessThanOrEqual(SNAPSHOT_CHUNK_BYTES)
    chunks.push(chunk)
  }
  const all = new Uint8Array(Buffer.concat(chunks))
  expect(all.length).toBe(reader.sizeBytes)
  return all
}

export const announced = (snapshot: SnapshotMeta, { sizeBytes, checksum }: SnapshotReader) => ({
  snapshot,
  sizeBytes,
  checksum,
})

export const restored = async (snapshots: Snapshots, meta: SnapshotMeta) =>
  readAll(await snapshots.openForRestore(meta))

/** A place for snapshots that outlives its stores. */
export interface SnapshotPlace {
  /** Returns the store of a new process. */
  start(): Promise<Snapshots>
  /** The kept parts of interrupted transfers. */
  partials(): Promise<Uint8Array[]>
  /** Changes the kept parts, as a system crash may change unsynced data. */
  changePartial(change: (bytes: Uint8Array) => Uint8Array): Promise<void>
}

export function memoryPlace(): SnapshotPlace {
  const disk = new MemorySnapshotDisk()
  return {
    start: async () => {
      const snapshots = createMemorySnapshots({ disk })
      await snapshots.start()
      return snapshots
    },
    partials: async () => (disk.partial === undefined ? [] : [Buffer.concat(disk.partial.chunks)]),
    changePartial: async (change) => {
      const { partial } = disk
      if (partial === undefined) return
      disk.partial = { ...partial, chunks: [change(Buffer.concat(partial.chunks))] }
    },
  }
}

/** In a directory that the caller removes. */
export function filesPlace(dir: string): SnapshotPlace {
  const names = async () => (await readdir(dir)).filter((name) => name.endsWith('.part'))
  const read = async (name: string) => {
    const file = await readFile(join(dir, name))
    const start = 12 + file.readUInt32BE(8)
    return { header: file.subarray(0, start), bytes: file.subarray(start) }
  }
  return {
    start: async () => {
      const snapshots = createSnapshotFiles({ logger: silentLogger }, { dir })
      await snapshots.start()
      return snapshots
    },
    partials: async () => {
      const partials = await Promise.all((await names()).map(read))
      return partials.map(({ bytes }) => bytes)
    },
    changePartial: async (change) => {
      for (const name of await names()) {
        const { header, bytes } = await read(name)
        await writeFile(join(dir, name), Buffer.concat([header, change(bytes)]))
      }
    },
  }
}

/** A stored snapshot as a sender uses it: the announcement, and the bytes. */
export async function sent(
  meta: SnapshotMeta,
  payload: Uint8Array,
): Promise<{ transfer: SnapshotTransfer; bytes: Uint8Array }> {
  const from = createMemorySnapshots({ disk: new MemorySnapshotDisk() })
  await saveBytes(from, meta, payload)
  const reader = await from.open(meta)
  return { transfer: announced(meta, reader), bytes: await readAll(reader) }
}
