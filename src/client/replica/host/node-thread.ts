/**
 * Hosts a local replica and its files in Node. It runs in the caller's thread, because a query takes less time than a
 * message to another thread.
 */
import { createHash } from 'node:crypto'
import {
  closeSync,
  constants,
  fdatasync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readSync,
  realpathSync,
  statfsSync,
  writeSync,
} from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { DebrosError, errorMessage, hasErrorCode } from '../../../base/index.ts'
import { compileSqlite, NEWEST_BUILD, type SqliteBinary } from '../../../sql/embedded.ts'
import { localChannel } from '../channel.ts'
import { type DeviceFile, type DeviceStorage, deviceFiles, memoryStorage } from '../device-storage.ts'
import type { ReplicaThread, ReplicaThreadInit } from '../open-replica.ts'
import compressed from '../worker/sqlite-text.ts'
import { tryLock, type Unlock } from './node-lock.ts'
import { ReplicaHost } from './replica-host.ts'

const DIRECTORY = 'debros-copies'

export async function openNodeThread(init: ReplicaThreadInit): Promise<ReplicaThread> {
  const { replicaId, directory = DIRECTORY, inMemory = false, onChannel } = init
  const storage = inMemory ? memoryStorage() : await openNodeStorage(join(directory, replicaId))
  const host = new ReplicaHost({ storage, sqlite: loadSqlite(), createHash: () => createHash('sha256') })
  const [page, thread] = localChannel()
  host.attach(thread)
  onChannel(page)
  return { close: async () => await host.close() }
}

let sqlite: SqliteBinary | undefined

/** The built library has SQLite in a module, because a bundler would leave a file behind. */
function loadSqlite(): SqliteBinary {
  if (compressed === '') return compileSqlite()
  sqlite ??= compileSqlite({ build: NEWEST_BUILD, wasm: gunzipSync(Buffer.from(compressed, 'base64')) })
  return sqlite
}

/** Opens a replica's directory exclusively. Rejects with `REPLICA_IN_USE` or `REPLICA_STORAGE_FAILED`. */
export async function openNodeStorage(directory: string): Promise<DeviceStorage> {
  const unlock = await lockDirectory(directory)
  const files = deviceFiles((name) => new NodeFile(join(directory, name)))
  let closing: Promise<void> | undefined
  const close = (): Promise<void> => {
    closing ??= (async () => {
      for (const file of Object.values(files)) file.close()
      await unlock()
    })()
    return closing
  }
  return {
    files,
    close,
    async remove() {
      await close()
      await rm(directory, { recursive: true, force: true })
    },
  }
}

async function lockDirectory(directory: string): Promise<Unlock> {
  attempt(() => mkdirSync(directory, { recursive: true, mode: 0o700 }))
  const path = attempt(() => realpathSync.native(directory))
  const unlock = await tryLock(path).catch((error: unknown) => Promise.reject(failed(error)))
  if (unlock !== undefined) return unlock
  const message = `the replica in ${path} is already open; close it, or use another directory`
  throw new DebrosError('REPLICA_IN_USE', message, { retryable: true })
}

class NodeFile implements DeviceFile {
  readonly #fd: number
  readonly #path: string

  constructor(path: string) {
    this.#path = path
    this.#fd = attempt(() => openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600))
  }

  get size(): number {
    return attempt(() => fstatSync(this.#fd).size)
  }

  hasRoom(bytes: number): boolean {
    try {
      const { bavail, bsize } = statfsSync(this.#path)
      return bavail * bsize >= bytes
    } catch {
      return false
    }
  }

  read(target: Uint8Array, position: number): number {
    let done = 0
    while (done < target.length) {
      const count = attempt(() => readSync(this.#fd, target, done, target.length - done, position + done))
      if (count === 0) break
      done += count
    }
    return done
  }

  write(bytes: Uint8Array, position: number): void {
    for (let done = 0; done < bytes.length; ) {
      done += attempt(() => writeSync(this.#fd, bytes, done, bytes.length - done, position + done))
    }
  }

  truncate(size: number): void {
    attempt(() => ftruncateSync(this.#fd, size))
  }

  flush(): Promise<void> {
    return new Promise((resolve, reject) => {
      fdatasync(this.#fd, (error) => (error === null ? resolve() : reject(failed(error))))
    })
  }

  close(): void {
    closeSync(this.#fd)
  }
}

function attempt<T>(run: () => T): T {
  try {
    return run()
  } catch (error) {
    throw failed(error)
  }
}

function failed(error: unknown): DebrosError {
  if (hasErrorCode(error, 'ENOSPC') || hasErrorCode(error, 'EDQUOT')) {
    const message = 'the disk has no room for the local replica; free some space'
    return new DebrosError('REPLICA_STORAGE_FULL', message, { retryable: true, cause: error })
  }
  const message = `the files of the local replica cannot be used: ${errorMessage(error)}`
  return new DebrosError('REPLICA_STORAGE_FAILED', message, { cause: error })
}
