/**
 * Lets a read skip the wait for entries that cannot change its result, such as another tenant's slow write.
 *
 * The read still gets its read index. If no unapplied entry up to that index writes to the read's scope, the scope
 * already has the state that it will have at the index, so reading it now is linearizable. Only committed entries are
 * examined, and they are never truncated. If any of them is unavailable, the read waits like an unscoped one.
 *
 * Entries are examined only while a read waits, and each one once.
 */
import type { Entry } from './core/types.ts'

/** The part of the state that a read sees. */
export interface ReadScope {
  readonly machine: string
  readonly namespace: string
}

/** The part of the state that a log entry can change. Without `namespace`, it covers the whole named state machine. */
export type WriteScope = { readonly machine: string; readonly namespace?: string } | 'all' | 'none'

export interface Scopes {
  /** The scope that an entry writes to. Never throws. */
  of(entry: Entry): WriteScope
  /**
   * The applied index of one state machine, which may finish its entries in a batch before the other machines do. 0 for
   * a machine that cannot run ahead.
   */
  appliedIndex(machine: string): number
}

/** Whether a read with this read index may be served although the index has not been applied. */
export type Shortcut = (readIndex: number) => boolean

interface ScopedReadsComponents {
  readonly scopes: Scopes
  /** Returns the committed entry at `index` if it is queued or being applied. */
  readonly unapplied: (index: number) => Entry | undefined
  /** The applied index; undefined while the state is lost, being replayed or being replaced. */
  readonly appliedIndex: () => number | undefined
}

/** The most entries examined in one step. More would block the Raft thread. */
export const ENTRIES_EXAMINED_MAX = 10_000
const ALL = ''

export class ScopedReads {
  readonly #components: ScopedReadsComponents
  /**
   * For each scope, the index of the last examined entry that writes to it, in log order. Applied entries are dropped,
   * so the map is bounded by the apply backlog.
   */
  readonly #last = new Map<string, number>()
  #examinedIndex = 0

  constructor(components: ScopedReadsComponents) {
    this.#components = components
  }

  /** Creates the predicate that tells whether a read in this scope can be served before its read index is applied. */
  shortcut({ machine, namespace }: ReadScope): Shortcut {
    const { scopes, appliedIndex } = this.#components
    // The indexes of the last writes that can affect this read: `all` for writes to the whole state, `own` for writes
    // to its machine or namespace. Computed once, so that later writes cannot starve the read.
    let needs: { readonly all: number; readonly own: number } | undefined
    return (readIndex) => {
      const applied = appliedIndex()
      if (applied === undefined) return false
      if (needs === undefined) {
        if (!this.#examine(applied, readIndex)) return false
        // Cap at the read index, because an earlier call may have examined entries beyond it.
        const last = (key: string): number => Math.min(readIndex, this.#last.get(key) ?? 0)
        needs = { all: last(ALL), own: Math.max(last(keyOf(machine)), last(keyOf(machine, namespace))) }
      }
      return needs.all <= applied && needs.own <= Math.max(applied, scopes.appliedIndex(machine))
    }
  }

  /**
   * Records the write scopes of unapplied entries. Returns whether all entries up to `through` have now been examined
   * or applied.
   */
  #examine(applied: number, through: number): boolean {
    const { scopes, unapplied } = this.#components
    for (const [key, index] of this.#last) {
      if (index > applied) break
      this.#last.delete(key)
    }
    this.#examinedIndex = Math.max(this.#examinedIndex, applied)
    if (through - this.#examinedIndex > ENTRIES_EXAMINED_MAX) return false
    while (this.#examinedIndex < through) {
      const entry = unapplied(this.#examinedIndex + 1)
      if (entry?.index !== this.#examinedIndex + 1) return false
      this.#examinedIndex = entry.index
      const scope = scopes.of(entry)
      if (scope === 'none') continue
      const key = scope === 'all' ? ALL : keyOf(scope.machine, scope.namespace)
      this.#last.delete(key) // reinsert to keep the map in log order
      this.#last.set(key, entry.index)
    }
    return true
  }
}

function keyOf(machine: string, namespace = ''): string {
  return `${machine}/${namespace}`
}
