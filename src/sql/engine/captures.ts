/**
 * Captures the row changes made by log entries, for CDC and for change feeds. Both are replicated state.
 */
import { DEPLOYMENTS_NAMESPACE, SYSTEM_NAMESPACE } from '../../base/index.ts'
import { ChangeLog } from '../changes/change-log.ts'
import { ChangeRecorder } from '../changes/change-recorder.ts'
import { RowHistories } from '../changes/row-history.ts'
import type { ChangeSettings, ChangeWatch, RowHistoryEntry } from '../changes/types.ts'
import type { RestoredState } from './snapshot-format.ts'

/** The time and namespace of the log entry that made the changes. */
interface Source {
  readonly timeMs: number
  readonly namespace: string
}

const WATCH_ALL: ChangeWatch = { rowIdsOnly: false, matches: () => true, withSchema: true }

export class Captures {
  /** CDC messages that are waiting to be delivered. */
  readonly changes = new ChangeLog()
  /** Recent changes, which change feeds read. */
  readonly rowHistories = new RowHistories()
  /** The watched tables of each namespace, cached until they may have changed. */
  readonly #watches = new Map<string, ChangeWatch | undefined>()
  readonly #recorder = new ChangeRecorder()
  /** Changes captured for CDC that may still be rolled back. {@link settle} moves them to the change log. */
  #tentative: { readonly namespace: string; readonly entry: RowHistoryEntry }[] = []

  configure(settings: ChangeSettings | undefined, index: number): void {
    this.changes.configure(settings, index)
    this.#watches.clear()
  }

  followRows(namespace: string, index: number, timeMs: number): void {
    this.endHistories(index, timeMs)
    if (this.rowHistories.keep(namespace, index, timeMs)) this.#watches.delete(namespace)
  }

  endHistories(index: number, timeMs: number): void {
    if (this.rowHistories.endOld(index, timeMs)) this.#watches.clear()
  }

  /** The tables to capture in a namespace, or undefined for none. Changes of `_system` are never captured. */
  watchOf(namespace: string): ChangeWatch | undefined {
    if (namespace === SYSTEM_NAMESPACE || namespace === DEPLOYMENTS_NAMESPACE) return undefined
    if (this.#watches.has(namespace)) return this.#watches.get(namespace)
    const watch = this.rowHistories.has(namespace) ? { ...WATCH_ALL } : this.changes.watch
    this.#watches.set(namespace, watch)
    return watch
  }

  /** Captures the changes of the entry at `index`, if anybody needs them. */
  during<T>(source: Source, index: number, run: (recorder: ChangeRecorder | undefined) => T): T {
    const result = this.try(source, index, run)
    this.settle()
    return result
  }

  /** Like `during`, but tentative: call {@link settle} or {@link takeBack} after one or more entries of one namespace. */
  try<T>(source: Source, index: number, run: (recorder: ChangeRecorder | undefined) => T): T {
    const { namespace, timeMs } = source
    if (this.watchOf(namespace) === undefined) return run(undefined)
    const recorder = this.#recorder
    recorder.clear()
    const result = run(recorder)
    if (recorder.isEmpty) return result
    this.rowHistories.try(namespace, { index, timeMs }, recorder)
    if (this.changes.watch === undefined) return result
    const changes = recorder.take()
    if (changes !== undefined) this.#tentative.push({ namespace, entry: { index, timeMs, changes } })
    return result
  }

  settle(): void {
    this.rowHistories.settle()
    if (this.#tentative.length === 0) return
    for (const { namespace, entry } of this.#tentative) {
      this.changes.capture(entry.index, entry.timeMs, namespace, entry.changes)
    }
    this.#tentative = []
  }

  takeBack(): void {
    this.rowHistories.takeBack()
    this.#tentative = []
  }

  restore({ changes, rowHistories }: Pick<RestoredState, 'changes' | 'rowHistories'>): void {
    this.changes.restore(changes)
    this.rowHistories.restore(rowHistories)
    this.#watches.clear()
  }
}
