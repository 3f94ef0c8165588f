/** One app's replicated records, decrypted, and the locks on them. */
import { pause } from '../base/system/index.ts'
import { seal, unseal } from './format/index.ts'
import type { HostingNode } from './types.ts'

/**
 * Lock timing. A holder that cannot renew the lock stops its work after `hold`, well before other nodes may take the
 * lock after `takeOver`. Each node measures these times on its own monotonic clock.
 */
const LOCK_MS = { renew: 2_000, hold: 12_000, takeOver: 16_000 }

export interface Versioned<T> {
  readonly version: number
  /** The decrypted value. Undefined if the record does not exist, or was encrypted under another cluster secret. */
  readonly value: T | undefined
}

export interface Lockable {
  readonly isLocked?: boolean
}

export interface RecordLock {
  /** Aborted when the lock is lost. */
  readonly signal: AbortSignal
  readonly leftMs: () => number
}

type RecordsNode = Pick<HostingNode, 'secret'> & {
  readonly deployments: Pick<HostingNode['deployments'], 'records' | 'swap'>
}

export class AppRecords {
  readonly #node: RecordsNode
  readonly #app: string
  readonly #known = new Map<string, Versioned<unknown> & { readonly seenMs: number }>()

  constructor(node: RecordsNode, app: string) {
    this.#node = node
    this.#app = app
  }

  async refresh(): Promise<void> {
    for (const { name, version, value } of await this.#node.deployments.records(this.#app))
      this.#learn(name, version, () =>
        unseal(this.#node.secret(), this.#app, name === 'restored' ? 'state' : name, value),
      )
  }

  #learn(name: string, version: number, read: () => unknown): void {
    if (version > this.get(name).version)
      this.#known.set(name, { version, value: read(), seenMs: performance.now() })
  }

  get<T>(name: string): Versioned<T> {
    return (this.#known.get(name) as Versioned<T>) ?? { version: 0, value: undefined } // safe cast: only members write records
  }

  /** Compare-and-swap: stores `value` if the record is still at `version`, and returns whether it did. */
  async swap<T>(name: string, version: number, value: T): Promise<boolean> {
    const app = this.#app
    const isDone = await this.#node.deployments.swap({
      app,
      name,
      version,
      value: seal(this.#node.secret(), app, name, value),
    })
    if (isDone) this.#learn(name, version + 1, () => value)
    return isDone
  }

  /**
   * Locks the record, runs `work`, and stores its result in the record. `meanwhile` is stored as an interim value while
   * `work` runs. If this node fails or `work` rejects, the interim value stays and the lock expires. Does nothing if
   * another node holds the lock or has changed the record.
   */
  async withLock<T extends Lockable>(
    name: string,
    meanwhile: T,
    work: (lock: RecordLock) => Promise<T>,
  ): Promise<void> {
    let { version, value } = this.get<T>(name)
    const quietMs = performance.now() - (this.#known.get(name)?.seenMs ?? 0)
    if (value?.isLocked && quietMs < LOCK_MS.takeOver) return
    const [lost, finished] = [new AbortController(), new AbortController()]
    const lose = (): void => lost.abort(new Error('the lock was lost'))
    let untilMs = 0
    let timer: NodeJS.Timeout | undefined
    const leftMs = (): number => untilMs - performance.now()
    const renew = async (): Promise<boolean> => {
      const sinceMs = performance.now()
      if (!(await this.swap(name, version, { ...meanwhile, isLocked: true }))) return false
      version++
      untilMs = sinceMs + LOCK_MS.hold
      clearTimeout(timer)
      timer = setTimeout(lose, Math.max(0, leftMs())).unref()
      return leftMs() > 0
    }
    if (!(await renew())) return
    const renewing = (async () => {
      const signal = AbortSignal.any([lost.signal, finished.signal])
      // Retry a failed renewal until the lock expires. The lock lasts longer than an election, so it survives a leader
      // change.
      while (await pause(LOCK_MS.renew, signal)) if ((await renew().catch(() => undefined)) === false) lose()
    })()
    const result = await work({ signal: lost.signal, leftMs }).finally(() => finished.abort())
    await renewing
    await this.swap(name, version, { ...result, isLocked: false })
  }
}
