/** One app's replicated records, decrypted. */
import { seal, unseal } from './format/index.ts'
import type { HostingNode } from './types.ts'

export interface Versioned<T> {
  readonly version: number
  /** The decrypted value. Undefined if the record does not exist, or was encrypted under another cluster secret. */
  readonly value: T | undefined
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

  /** How long this node has seen the record unchanged. */
  quietMs(name: string): number {
    return performance.now() - (this.#known.get(name)?.seenMs ?? 0)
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
}
