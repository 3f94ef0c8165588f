/**
 * The bytes that each restricted caller has written today (UTC). The leader counts in memory, and periodically flushes
 * to replicated counters in the key-value store, so a leader change loses only the unflushed counts.
 */
import { hash } from 'node:crypto'
import { type CallLimits, type Consensus, commit, freshRequestId, type LogTime } from '../../cluster/index.ts'
import type { KvMachine } from '../../kv/index.ts'

/** The key-value namespace of the counters. It is reserved, so callers cannot access it. */
const NAMESPACE = '_written'
const DAY_MS = 24 * 3_600_000

export interface DailyBytesComponents {
  readonly consensus: Consensus
  readonly kv: KvMachine
  readonly logTime: Pick<LogTime, 'stamp'>
}

export class DailyBytes {
  readonly #components: DailyBytesComponents
  /**
   * The byte counts of callers that have written during the last two save intervals. A caller's total is `stored` plus
   * `added`.
   */
  readonly #counts = new Map<string, { readonly stored: Promise<number>; added: number; saved: number }>()

  constructor(components: DailyBytesComponents) {
    this.#components = components
  }

  of(namespace: string, caller: string): { readonly stored: Promise<number>; added: number } {
    // Hash the counter's key, because namespace and caller names can be long, and must not remain in the store after
    // the namespace's data has been erased.
    const key = hash('sha256', `${Math.floor(Date.now() / DAY_MS)} ${namespace} ${caller}`, 'base64')
    const count = this.#counts.get(key) ?? { stored: this.#read(key), added: 0, saved: 0 }
    this.#counts.set(key, count)
    return count
  }

  /** Reads a stored count. Errors count as 0, so that a key-value store under repair does not block SQL writes. */
  async #read(key: string): Promise<number> {
    const entry = await this.#components.kv.get(NAMESPACE, Buffer.from(key)).catch(() => undefined)
    return Number(Buffer.from(entry?.value ?? []).toString())
  }

  async save(limits: CallLimits): Promise<void> {
    const { consensus, logTime } = this.#components
    const operations = [...this.#counts].flatMap(([key, count]) => {
      const by = count.added - count.saved
      count.saved = count.added
      if (by === 0) this.#counts.delete(key)
      return by === 0 ? [] : ({ kind: 'increment', key: Buffer.from(key), by, ttlMs: DAY_MS } as const)
    })
    if (operations.length === 0) return
    const request = { id: freshRequestId(), since: consensus.commitIndex, timeMs: Date.now() }
    const kv = { namespace: NAMESPACE, operations }
    await commit(consensus, { kind: 'kv', request, kv, stamp: logTime.stamp() }, limits)
  }
}
