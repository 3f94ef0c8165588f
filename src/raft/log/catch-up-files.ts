/** Stores the catch-up log, one chunk per file. Every entry is checksummed. */
import { mkdir, readFile, rm, statfs, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Callback, CatchUpStore } from '../types.ts'
import { decodeWriteRecord, encodeWriteRecord } from './segments/write-record.ts'

/** Disk space reserved for the log and the databases, because a full disk stops the node. */
const FREE_BYTES_MIN = 1024 ** 3

interface CatchUpFiles extends CatchUpStore {
  /** Waits for calls in progress, and removes all files. */
  close(): Promise<void>
}

/** Opens the catch-up log's chunk store, and removes files left by an earlier process. The directory is created lazily. */
export async function openCatchUpFiles(
  directory: string,
  freeBytesMin = FREE_BYTES_MIN,
): Promise<CatchUpFiles> {
  const running = new Set<Promise<void>>()
  const pathOf = (first: number): string => join(directory, String(first))
  const clear = (): Promise<void> => rm(directory, { recursive: true, force: true })
  const run = <T>(done: Callback<T>, work: () => Promise<T>): void => {
    const call: Promise<void> = work()
      .then(
        (value) => done(undefined, value),
        (error: Error) => done(error, undefined as never),
      )
      .finally(() => running.delete(call))
    running.add(call)
  }
  await clear()
  return {
    write: (first, entries, done) =>
      run(done, async () => {
        await mkdir(directory, { recursive: true, mode: 0o700 })
        const { bavail, bsize } = await statfs(directory)
        if (bavail * bsize < freeBytesMin) throw new Error('the disk is nearly full')
        const last = first + entries.length - 1
        const record = { first, last, entries, hardState: undefined, snapshot: undefined, writesBefore: 0 }
        await writeFile(pathOf(first), Buffer.concat(encodeWriteRecord(record)), { mode: 0o600 })
      }),
    read: (first, done) => run(done, async () => decodeWriteRecord(await readFile(pathOf(first))).entries),
    remove: (first, done) => run(done, () => rm(pathOf(first), { force: true })),
    close: async () => {
      await Promise.all(running)
      await clear()
    },
  }
}
