/** The destination of the off-site archive. Requests overtake each other, and a failed one may still take effect later. */

import { type ObjectStore, WriteConflict } from '../../../src/backup/stores/object-store.ts'
import type { Prng } from '../../../src/base/index.ts'

export type Objects = ReadonlyMap<string, { readonly bytes: Buffer; readonly version: string }>

export class SimBucket implements Omit<ObjectStore, 'stagingDirectory' | 'putBackup' | 'newestBackup'> {
  readonly url = 'the simulated bucket'
  readonly #prng: Prng
  readonly #objects: Map<string, { bytes: Buffer; version: string }>
  /** Requests whose callers have given up, or have crashed. */
  readonly #inFlight = new Set<() => unknown>()
  #versions = 0
  /** That of the current process. */
  wait: () => Promise<void> = async () => {}
  failureRate = 0
  /** Delays or fails the upload of a base snapshot. */
  beforeBase: () => Promise<void> = async () => {}
  /** The content just before each change of the catalog, when the most files of that catalog have been deleted. */
  readonly past: Objects[] = []

  constructor(prng: Prng, objects: Objects = new Map()) {
    this.#prng = prng
    this.#objects = new Map(objects)
  }

  get objects(): Objects {
    return new Map(this.#objects)
  }

  async #request<T>(effect: () => T): Promise<T> {
    const { wait } = this
    if (this.#prng.chance(this.failureRate)) {
      if (this.#prng.chance(0.7)) this.#inFlight.add(effect)
      await wait()
      throw new Error('the request timed out')
    }
    await wait()
    for (const late of this.#inFlight) if (this.#prng.chance(0.2)) this.#land(late)
    try {
      return effect()
    } finally {
      await wait()
    }
  }

  #land(effect: () => unknown): void {
    this.#inFlight.delete(effect)
    try {
      effect()
    } catch {
      // Nobody waits for the response.
    }
  }

  versionOf(name: string): Promise<string | null> {
    return this.#request(() => this.#objects.get(name)?.version ?? null)
  }

  async checkReadable(): Promise<void> {}

  read: ObjectStore['read'] = async (name, save) => {
    const found = await this.#request(() => this.#objects.get(name))
    if (found === undefined) throw Object.assign(new Error(`there is no ${name}`), { code: 'ENOENT' })
    await save(
      (async function* () {
        yield found.bytes
      })(),
    )
  }

  write: ObjectStore['write'] = async (name, chunks, _signal, expected) => {
    const bytes = Buffer.concat(await Array.fromAsync(chunks))
    if (name.includes('base')) await this.beforeBase()
    return await this.#request(() => {
      if (expected !== undefined) {
        if ((this.#objects.get(name)?.version ?? null) !== expected) throw new WriteConflict()
        if (expected !== null) this.past.push(this.objects)
      }
      const version = String(++this.#versions)
      this.#objects.set(name, { bytes, version })
      return version
    })
  }

  async remove(name: string): Promise<boolean> {
    await this.#request(() => this.#objects.delete(name))
    return true
  }

  close(): void {}
}
