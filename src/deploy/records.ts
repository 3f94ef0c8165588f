/** One app's replicated records, decrypted. A record that cannot be read is never overwritten. */
import { fingerprintOf, seal } from '../base/system/index.ts'
import { unsealRecord } from '../services/index.ts'
import { deployFailed } from './format/index.ts'
import type { HostingNode } from './types.ts'

interface Versioned<T> {
  /** 0 if the record was never written. */
  readonly version: number
  /** Undefined if the record is absent or unreadable. */
  readonly value: T | undefined
}

interface KnownRecord extends Versioned<unknown> {
  readonly isUnreadable: boolean
  /** When this node first saw this version, on its monotonic clock. */
  readonly seenMs: number
}

const ABSENT: KnownRecord = { version: 0, value: undefined, isUnreadable: false, seenMs: 0 }

type RecordsNode = Pick<HostingNode, 'secret' | 'knownSecrets'> & {
  readonly deployments: Pick<HostingNode['deployments'], 'records' | 'swap'>
}

export class AppRecords {
  readonly #node: RecordsNode
  readonly #app: string
  readonly #known = new Map<string, KnownRecord>()

  constructor(node: RecordsNode, app: string) {
    this.#node = node
    this.#app = app
  }

  /** Reads the records as this node has applied them. */
  async refresh(): Promise<void> {
    for (const record of await this.#node.deployments.records(this.#app)) {
      const { name, version } = record
      if (!this.#isNew(name, version)) continue
      const value = unsealRecord(this.#node.knownSecrets(), record)
      const isUnreadable = value === undefined && record.value.length > 0
      this.#known.set(name, { version, value, isUnreadable, seenMs: performance.now() })
    }
  }

  /** An unreadable version is tried again, because the operator may have provided its secret since. */
  #isNew(name: string, version: number): boolean {
    const known = this.#record(name)
    return version > known.version || (version === known.version && known.isUnreadable)
  }

  #record(name: string): KnownRecord {
    return this.#known.get(name) ?? ABSENT
  }

  get<T>(name: string): Versioned<T> {
    return this.#record(name) as Versioned<T> // safe cast: only members write records
  }

  /** The names of the records that no secret of this node decrypts. */
  get unreadable(): readonly string[] {
    return [...this.#known.keys()].filter((name) => this.#record(name).isUnreadable)
  }

  checkReadable(name: string): void {
    if (this.#record(name).isUnreadable) throw deployFailed(`the app ${describeUnreadable([name])}`)
  }

  /** How long this node has seen the record unchanged. */
  quietMs(name: string): number {
    return performance.now() - this.#record(name).seenMs
  }

  /** Compare-and-swap: stores `value` if the record is still at `version`, and returns whether it did. */
  async swap<T>(name: string, version: number, value: T): Promise<boolean> {
    const [app, secret] = [this.#app, this.#node.secret()]
    this.checkReadable(name)
    const record = { app, name, version, value: seal(secret, app, name, value) }
    const isDone = await this.#node.deployments.swap(record, fingerprintOf(secret))
    if (isDone && this.#isNew(name, version + 1))
      this.#known.set(name, { version: version + 1, value, isUnreadable: false, seenMs: performance.now() })
    return isDone
  }
}

/** Worded to follow the app's name. */
export function describeUnreadable(names: readonly string[]): string {
  return (
    `has records under another cluster secret (${names.join(', ')}). Finalize any upgrade, and add that secret to each node's as a line ` +
    '"previous:OLD"; if it is lost, see "debros cluster reset-secret"'
  )
}
