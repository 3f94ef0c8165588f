/** Counts this node's work for each namespace. */
import type { NamespaceUsage } from '../../api/index.ts'
import { isNamespace } from '../../base/index.ts'

type Counts = { -readonly [Name in keyof NamespaceUsage]: number }

const UNUSED: NamespaceUsage = { requests: 0, writeTimeMs: 0, readTimeMs: 0, writtenBytes: 0, rejections: 0 }
/** Callers can invent namespaces. Beyond this many, the half with the fewest requests is evicted. */
const NAMESPACES_MAX = 10_000

export class Usage {
  readonly #counts = new Map<string, Counts>()

  add(namespace: string, name: keyof NamespaceUsage, amount = 1): void {
    let counts = this.#counts.get(namespace)
    if (counts === undefined) {
      if (!isNamespace(namespace)) return
      if (this.#counts.size >= NAMESPACES_MAX) this.#evict()
      counts = { ...UNUSED }
      this.#counts.set(namespace, counts)
    }
    counts[name] += amount
  }

  #evict(): void {
    const sorted = [...this.#counts].sort(([, a], [, b]) => a.requests - b.requests)
    for (const [namespace] of sorted.slice(0, NAMESPACES_MAX / 2)) this.#counts.delete(namespace)
  }

  of(namespace: string): NamespaceUsage {
    return { ...(this.#counts.get(namespace) ?? UNUSED) }
  }
}
