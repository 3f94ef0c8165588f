/**
 * Keeps the chunks of large files on disk, where a download can read a little at a time. A chunk is appended on first
 * use to one file, which is open but has no name: a crash leaves nothing behind, no cleaner can remove it, and downloads
 * need no descriptors of their own. It is only a cache, so it is dropped whole if it is full, fails, or lacks space.
 */
import { type FileHandle, open, unlink } from 'node:fs/promises'
import { dirname } from 'node:path'
import { diskSpaceOf } from '../base/system/index.ts'
import { DEPLOY_LIMITS } from './format/index.ts'

/** Fits the largest deployment with its compressed forms. */
const BYTES_MAX = 2 * DEPLOY_LIMITS.bytes
/** How often to check the free space, and how long to leave the disk alone after a failure. */
const CHECK_MS = 10_000
const WAITING_MAX = 20_000

/** All apps together occupy at most two of libuv's four threads, because Raft's log needs them too. */
const queueRead = serialQueue()
const queueWrite = serialQueue()

interface CacheFile {
  readonly handle: FileHandle
  /** By hash, once the chunk is completely written. */
  readonly offsets: Map<string, number>
  readonly spaceCheck: NodeJS.Timeout
  size: number
}

export class UnpackedChunks {
  readonly #path: string
  readonly #load: (hash: string) => Promise<Uint8Array>
  #file: CacheFile | undefined
  #failedMs = -Infinity

  constructor(path: string, load: (hash: string) => Promise<Uint8Array>) {
    this.#path = path
    this.#load = load
  }

  /** Fills `target` from the chunk's byte `start` on. Returns false if the disk cannot provide it. */
  async read(hash: string, start: number, target: Uint8Array): Promise<boolean> {
    if (!this.#file?.offsets.has(hash)) await queueWrite(() => this.#unpack(hash))
    return await queueRead(async () => {
      const file = this.#file
      const offset = file?.offsets.get(hash)
      if (file === undefined || offset === undefined) return false
      const read = await file.handle.read(target, 0, target.length, offset + start).catch(() => this.#fail())
      return read?.bytesRead === target.length
    })
  }

  /** Frees the disk space. Downloads in progress unpack their chunks again. */
  drop(): void {
    clearInterval(this.#file?.spaceCheck)
    this.#file?.handle.close().catch(() => {}) // its data is no longer needed
    this.#file = undefined
  }

  async #unpack(hash: string): Promise<void> {
    if (this.#file?.offsets.has(hash) || performance.now() - this.#failedMs < CHECK_MS) return
    const data = await this.#load(hash)
    await this.#append(hash, data).catch(() => this.#fail())
  }

  async #append(hash: string, data: Uint8Array): Promise<void> {
    await this.#checkSpace()
    if ((this.#file?.size ?? 0) + data.length > BYTES_MAX) this.drop()
    const file = this.#file ?? (await this.#create())
    const { bytesWritten } = await file.handle.write(data, 0, data.length, file.size)
    if (bytesWritten < data.length) throw new Error('the disk is full')
    file.offsets.set(hash, file.size)
    file.size += data.length
  }

  async #create(): Promise<CacheFile> {
    const handle = await open(this.#path, 'w+', 0o600)
    const spaceCheck = setInterval(() => this.#checkSpace().catch(() => this.#fail()), CHECK_MS).unref()
    const file: CacheFile = { handle, offsets: new Map(), spaceCheck, size: 0 }
    this.#file = file
    await unlink(this.#path)
    return file
  }

  /** Throws well before the node would reject writes for lack of space. */
  async #checkSpace(): Promise<void> {
    const { availableBytes, reserveBytes } = await diskSpaceOf(dirname(this.#path))
    if (availableBytes < 2 * reserveBytes) throw new Error('the disk is nearly full')
  }

  #fail(): undefined {
    this.#failedMs = performance.now()
    this.drop()
  }
}

/** Not a chain of promises, with which paused downloads took more memory. */
function serialQueue(): <Result>(task: () => Promise<Result>) => Promise<Result> {
  const waiting: (() => void)[] = []
  const next = (): void => {
    waiting.shift()
    waiting[0]?.()
  }
  return (task) =>
    new Promise((resolve, reject) => {
      if (waiting.length >= WAITING_MAX) throw new Error('too many downloads are waiting for the disk')
      const run = (): void => void task().then(resolve, reject).then(next)
      if (waiting.push(run) === 1) run()
    })
}
