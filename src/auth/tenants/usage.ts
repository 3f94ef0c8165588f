/** Counts this node's work for each namespace. */
import type { NamespaceUsage } from '../../api/index.ts'

type Counts = { -readonly [Name in keyof NamespaceUsage]: number }

const UNUSED: NamespaceUsage = { requests: 0, writeTimeMs: 0, readTimeMs: 0, writtenBytes: 0, rejections: 0 }

export class Usage {
  readonly #counts = new Map<string, Counts>()

  add(namespace: string, name: keyof NamespaceUsage, amount = 1): void {
    let counts = this.#counts.get(namespace)
    if (counts === undefined) {
      counts = { ...UNUSED }
      this.#counts.set(namespace, counts)
    }
    counts[name] += amount
  }

  of(namespace: string): NamespaceUsage {
    return { ...(this.#counts.get(namespace) ?? UNUSED) }
  }
}
