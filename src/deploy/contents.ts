/** Reads the files of an app's deployments, through a cache in memory, and one on disk for large files. */
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import type { DeploymentReader } from '../services/index.ts'
import { type Content, DEPLOY_LIMITS, deployFailed, type Manifest } from './format/index.ts'
import { UnpackedChunks } from './unpacked-chunks.ts'

const CACHE_BYTES = 32 * 1024 * 1024
const { chunkBytes: CHUNK_BYTES } = DEPLOY_LIMITS

export class AppContents {
  readonly #store: Pick<DeploymentReader, 'chunk'>
  readonly #app: string
  /** LRU caches, least recently used first. */
  readonly #chunks = new Map<string, Uint8Array>()
  readonly #manifests = new Map<string, Manifest>()
  readonly #reading = new Map<string, Promise<Uint8Array>>()
  readonly #unpacked: UnpackedChunks | undefined
  protected readonly cacheBytes: number = CACHE_BYTES
  #bytes = 0

  /** Without a `directory` of the node's own, nothing is unpacked. */
  constructor(store: Pick<DeploymentReader, 'chunk'>, app: string, directory?: string) {
    this.#store = store
    this.#app = app
    if (directory !== undefined)
      this.#unpacked = new UnpackedChunks(join(directory, 'unpacked.tmp'), (hash) => this.#stored(hash))
  }

  async *read({ chunks, size }: Content, start = 0, end = size): AsyncGenerator<Uint8Array> {
    for (let at = start - (start % CHUNK_BYTES); at < end; at += CHUNK_BYTES)
      yield (await this.chunk(chunks[at / CHUNK_BYTES] ?? '')).subarray(Math.max(0, start - at), end - at)
  }

  /** Reads a file of exactly one chunk. */
  readSmall({ chunks: [hash = ''] }: Content): Promise<Uint8Array> {
    return this.chunk(hash)
  }

  /** Reads from `start` until `target` is full or a chunk ends. Returns the filled part. */
  async readInto(target: Uint8Array, { chunks, size }: Content, start: number): Promise<Uint8Array> {
    const hash = chunks[Math.floor(start / CHUNK_BYTES)] ?? ''
    const offset = start % CHUNK_BYTES
    return await this.readPart(hash, offset, target.subarray(0, Math.min(CHUNK_BYTES - offset, size - start)))
  }

  /** Fills `part` from one chunk, and returns it. */
  async readPart(hash: string, offset: number, part: Uint8Array): Promise<Uint8Array> {
    if (!(await this.#unpacked?.read(hash, offset, part)))
      part.set((await this.chunk(hash)).subarray(offset, offset + part.length))
    return part
  }

  dropUnpacked(): void {
    this.#unpacked?.drop()
  }

  /** Reads a manifest without validating it, because it was validated when it was deployed. */
  async manifest(content: Content): Promise<Manifest> {
    const key = content.chunks.join()
    const manifest: Manifest =
      this.#manifests.get(key) ?? JSON.parse((await buffer(this.read(content))).toString())
    this.#manifests.delete(key)
    this.#manifests.set(key, manifest)
    const [oldest = ''] = this.#manifests.keys()
    if (this.#manifests.size > DEPLOY_LIMITS.versions + 2) this.#manifests.delete(oldest)
    return manifest
  }

  async chunk(hash: string): Promise<Uint8Array> {
    const cached = this.#chunks.get(hash)
    if (cached !== undefined) {
      this.#chunks.delete(hash)
      this.#chunks.set(hash, cached)
      return cached
    }
    const reading = this.#reading.get(hash) ?? this.#load(hash).finally(() => this.#reading.delete(hash))
    this.#reading.set(hash, reading)
    return await reading
  }

  async #stored(hash: string): Promise<Uint8Array> {
    const data = await this.#store.chunk(this.#app, hash)
    if (data === undefined) throw deployFailed('a file of the deployment is missing; deploy it again')
    return data
  }

  async #load(hash: string): Promise<Uint8Array> {
    const data = await this.#stored(hash)
    this.#chunks.set(hash, data)
    this.#bytes += data.length
    for (const [oldest, { length }] of this.#chunks) {
      if (this.#bytes <= this.cacheBytes) break
      this.#chunks.delete(oldest)
      this.#bytes -= length
    }
    return data
  }
}
