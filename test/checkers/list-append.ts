/**
 * Checks transactions that append unique numbers to lists and read lists, like Elle (Kingsbury & Alvaro, VLDB 2020): a
 * read shows the order of all appends before it, which reveals what each transaction read and overwrote. A cycle of
 * such dependencies means that no serial order exists. The kinds of its edges determine the anomaly (Adya 1999):
 *
 *   G0           only appends                                dirty write
 *   G1c          appends and reads                           circular information flow
 *   G-single     exactly one read that missed an append      lost update, read skew
 *   G2           several such reads                          write skew, long fork
 *
 * With the suffix `-realtime`, the cycle also needs real time: the history is serializable, but not strictly.
 */
import { cyclicComponents, type Edge, shortestCycle } from './cycles.ts'
import {
  type Anomaly,
  assertWellFormed,
  type CheckResult,
  effectEndsAt,
  type History,
  resultOf,
} from './history.ts'
import { type Observations, observe, type Transaction } from './list-append-observations.ts'

export type ListAppendStep =
  | { readonly type: 'append'; readonly key: string; readonly value: number }
  | { readonly type: 'read'; readonly key: string }

/** A transaction's steps. In a whole history, each value is appended to a key at most once. */
export type ListAppendInput = readonly ListAppendStep[]

/** For each step: the list that a read returned, or `null` for an append. */
export type ListAppendOutput = readonly (readonly number[] | null)[]

export type ListAppendHistory = History<ListAppendInput, ListAppendOutput>

type CycleKind = 'G0' | 'G1c' | 'G-single' | 'G2'

/**
 * The anomaly kinds: the dependency cycles, plus the following.
 * `G1a`: a read returned a failed transaction's append.
 * `G1b`: a read returned an intermediate state, between two appends of one transaction.
 * `internal`: a transaction contradicts itself.
 * `phantom`: a read returned a value that nobody had appended.
 * `duplicate`: a list contains a value twice.
 * `incompatible-order`: two reads returned lists of which neither is a prefix of the other.
 * `lost-append`: an acknowledged append is missing from a later read.
 */
export type ListAppendKind =
  | CycleKind
  | `${CycleKind}-realtime`
  | 'G1a'
  | 'G1b'
  | 'internal'
  | 'phantom'
  | 'duplicate'
  | 'incompatible-order'
  | 'lost-append'

export interface ListAppendAnomaly extends Anomaly {
  /** The kind of anomaly. For a cycle, `operations` lists the transactions in cycle order. */
  readonly kind: ListAppendKind
}

export interface ListAppendOptions {
  /**
   * Whether a transaction that has ended must come before those that begin later (strict serializability). If not, any
   * serial order is valid.
   * @default true
   */
  readonly realtime?: boolean
}

/** Checks a history. For each strongly connected component, reports the shortest cycle of the most serious kind. */
export function checkListAppend(
  history: ListAppendHistory,
  options: ListAppendOptions = {},
): CheckResult<ListAppendAnomaly> {
  assertWellFormed(history)
  const realtime = options.realtime ?? true
  const observations = observe(history, realtime)
  const graph = dependenciesOf(observations, realtime)
  const cycles = cyclesOf(graph, realtime).map((cycle) => explain(cycle, observations.committed))
  return resultOf([...observations.anomalies, ...cycles], [])
}

/**
 * The cycle searches, most serious anomaly first. `path` lists the allowed edge kinds, and at least one edge must be of
 * kind `closing`.
 */
const SEARCHES: readonly { readonly path: readonly DependencyKind[]; readonly closing: DependencyKind }[] = [
  { path: ['ww'], closing: 'ww' },
  { path: ['ww', 'wr'], closing: 'wr' },
  { path: ['ww', 'wr'], closing: 'rw' },
  { path: ['ww', 'wr', 'rw'], closing: 'rw' },
]

function cyclesOf(graph: readonly (readonly Dependency[])[], realtime: boolean): Dependency[][] {
  const found: Dependency[][] = []
  for (const also of realtime ? [[], ['realtime'] as const] : [[]]) {
    for (const { path, closing } of SEARCHES) {
      const kinds = new Set<DependencyKind>([...path, ...also])
      for (const component of cyclicComponents(graph, new Set([...kinds, closing]))) {
        const members = new Set(component)
        // Skip this component if a more serious cycle in it has already been reported.
        if (found.some((cycle) => cycle.every(({ from }) => members.has(from)))) continue
        const cycle = shortestCycle(graph, component, kinds, closing)
        if (cycle !== undefined) found.push(cycle)
      }
    }
  }
  return found
}

function explain(cycle: readonly Dependency[], transactions: readonly Transaction[]): ListAppendAnomaly {
  const nameOf = (i: number): string => `T${(i % cycle.length) + 1}`
  const reasons = cycle.map(({ kind, describe }, i) => `${describe(nameOf(i), nameOf(i + 1))} (${kind})`)
  const names = [...cycle.keys(), 0].map(nameOf).join(' < ')
  return {
    kind: kindOf(cycle),
    message: `${names}: ${reasons.join('; ')}`,
    operations: cycle.flatMap(({ from }) => transactions[from] ?? []),
  }
}

function kindOf(cycle: readonly Dependency[]): ListAppendKind {
  const count = (kind: DependencyKind): number => cycle.filter((edge) => edge.kind === kind).length
  const missed = count('rw')
  const kind = missed > 1 ? 'G2' : missed === 1 ? 'G-single' : count('wr') > 0 ? 'G1c' : 'G0'
  return count('realtime') > 0 ? `${kind}-realtime` : kind
}

/**
 * `ww`: the second transaction appended right after the first.
 * `wr`: the second read a list that ends with the first's append.
 * `rw`: the first read a list that lacks what the second appended next.
 * `realtime`: the first had ended before the second began.
 */
type DependencyKind = 'ww' | 'wr' | 'rw' | 'realtime'

interface Dependency extends Edge<DependencyKind> {
  /** Explains the dependency in words, given the names of its two transactions. */
  readonly describe: (a: string, b: string) => string
}

/** Builds the dependency graph as an adjacency list. Transactions are numbered as in `observations.committed`. */
function dependenciesOf({ keys, committed }: Observations, realtime: boolean): Dependency[][] {
  const graph: Dependency[][] = committed.map(() => [])
  const numbers = new Map(committed.map((transaction, i) => [transaction, i]))
  const link = (
    a: Transaction | undefined,
    b: Transaction | undefined,
    kind: DependencyKind,
    describe: Dependency['describe'],
  ): void => {
    if (a === undefined || b === undefined || a === b) return
    const [from, to] = [numbers.get(a), numbers.get(b)]
    if (from !== undefined && to !== undefined) graph[from]?.push({ from, to, kind, describe })
  }
  for (const { key, order, unseen, reads } of keys) {
    // Values that were never read come after all others, in an unknown order.
    const after = (seen: number) => (seen < order.length ? order.slice(seen, seen + 1) : unseen)
    for (const [i, { transaction, value }] of order.entries()) {
      for (const next of after(i + 1)) {
        const describe = (a: string, b: string): string =>
          `${a} appended ${value} to ${key} and ${b} appended ${next.value} after it`
        link(transaction, next.transaction, 'ww', describe)
      }
    }
    for (const { transaction, seen } of reads) {
      const last = order[seen - 1]
      if (last !== undefined) {
        const describe = (a: string, b: string): string =>
          `${a} appended ${last.value} to ${key} and ${b} read it`
        link(last.transaction, transaction, 'wr', describe)
      }
      for (const next of after(seen)) {
        const describe = (a: string, b: string): string =>
          `${a} read ${key} before ${b} appended ${next.value}`
        link(transaction, next.transaction, 'rw', describe)
      }
    }
  }
  if (realtime) {
    for (const [a, b] of realtimeOrder(committed)) {
      link(a, b, 'realtime', (nameOfA, nameOfB) => `${nameOfA} was over before ${nameOfB} began`)
    }
  }
  return graph
}

/**
 * Returns the transitive reduction of the real-time order: pairs in which the first transaction ended before the second
 * began. A new transaction only needs edges from ended transactions that have no successor yet.
 */
function realtimeOrder(transactions: readonly Transaction[]): [Transaction, Transaction][] {
  const events = transactions
    .flatMap((transaction) => [
      { at: transaction.invokedAt, isCall: true, transaction },
      { at: effectEndsAt(transaction), isCall: false, transaction },
    ])
    .filter(({ at }) => at !== Number.POSITIVE_INFINITY)
    // On ties, sort calls before returns, so that the transactions count as concurrent.
    .sort((a, b) => a.at - b.at || Number(b.isCall) - Number(a.isCall))
  const pairs: [Transaction, Transaction][] = []
  const before = new Map<Transaction, readonly Transaction[]>()
  const frontier = new Set<Transaction>()
  for (const { isCall, transaction } of events) {
    if (isCall) {
      before.set(transaction, [...frontier])
      for (const earlier of frontier) pairs.push([earlier, transaction])
    } else {
      for (const earlier of before.get(transaction) ?? []) frontier.delete(earlier)
      frontier.add(transaction)
    }
  }
  return pairs
}
