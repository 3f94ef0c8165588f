/** Counts this node's work for each namespace. */
import type { NamespaceUsage } from '../../api/index.ts'
import { isNamespace } from '../../base/index.ts'

type Counts = { -readonly [Name in keyof NamespaceUsage]: number }

const UNUSED: NamespaceUsage = { requests: 0, writeTimeMs: 0, readTimeMs: 0, writtenBytes: 0, rejections: 0 }
/**
 * The maximum number of namespaces whose usage is tracked. A cap is needed because callers can make up names. When it
 * is exceeded, the half with the fewest requests is evicted.
 */
const NAMESPACES_MAX = 10_000

/**
 * The maximum number of namespaces reported individually. Each is a Prometheus time series, and anybody with a wallet
 * can create a namespace.
 */
const LISTED_MAX = 20
/**
 * Hysteresis: a reported namespace is displaced only by one that is this many times busier, so that time series do not
 * flap.
 */
const LISTED_BONUS = 2
/** The estimated cost of a request, excluding its SQL time. Used to rank namespaces by load. */
const REQUEST_MS = 0.1

export class UsageCounts {
  readonly #counts = new Map<string, Counts>()
  #listed = new Set<string>()
  /**
   * The combined usage of the namespaces that are not reported individually. If one of them is later reported
   * individually, its past usage stays in this total, so that the counters never decrease.
   */
  readonly #other: Counts = { ...UNUSED }

  add(namespace: string, name: keyof NamespaceUsage, amount = 1): void {
    let counts = this.#counts.get(namespace)
    if (counts === undefined) {
      if (!isNamespace(namespace)) return
      if (this.#counts.size >= NAMESPACES_MAX) this.#evict()
      counts = { ...UNUSED }
      this.#counts.set(namespace, counts)
    }
    counts[name] += amount
    if (this.#listed.size < LISTED_MAX) this.#listed.add(namespace)
    else if (!this.#listed.has(namespace)) this.#other[name] += amount
  }

  /** The usage of the busiest namespaces, for `NodeStatus.usage`. */
  busiest(): (NamespaceUsage & { readonly namespace: string })[] {
    const weight = ({ requests, rejections, writeTimeMs, readTimeMs }: NamespaceUsage): number =>
      writeTimeMs + readTimeMs + (requests + rejections) * REQUEST_MS
    const listed = [...this.#counts]
      .map(([name, counts]) => ({ name, rank: weight(counts) * (this.#listed.has(name) ? LISTED_BONUS : 1) }))
      .sort((a, b) => b.rank - a.rank)
      .slice(0, LISTED_MAX)
      .map(({ name }) => ({ namespace: name, ...this.of(name) }))
    this.#listed = new Set(listed.map(({ namespace }) => namespace))
    return [...listed.sort((a, b) => weight(b) - weight(a)), { namespace: '_other', ...this.#other }]
  }

  /** Drops a deleted namespace's usage, so that the next tenant with that name cannot see it. */
  forget(namespace: string): void {
    this.#counts.delete(namespace)
  }

  #evict(): void {
    const sorted = [...this.#counts].sort(([, a], [, b]) => a.requests - b.requests)
    for (const [namespace] of sorted.slice(0, NAMESPACES_MAX / 2)) this.#counts.delete(namespace)
  }

  of(namespace: string): NamespaceUsage {
    return { ...(this.#counts.get(namespace) ?? UNUSED) }
  }
}
