import type { NamespaceAction } from '../../wire/index.ts'
import type {
  ChangeLogLimits,
  ChangePage,
  ChangeSettings,
  RowHistoryPage,
  RowHistoryReadLimits,
} from '../changes/types.ts'

/** Engine methods that `SqlMachine` exposes as async methods, by forwarding them to the engine's thread. */
export interface SqlOperations {
  /**
   * Sets which changes to capture, from the log entry at `index` on. Passing undefined disables capture and drops
   * undelivered changes.
   */
  configureChanges(settings: ChangeSettings | undefined, index: number): void
  /** Drops captured changes up to and including the log entry at this index, because they were delivered. */
  trimChanges(through: number): void
  /**
   * Returns the next page of captured changes after log index `after`. The first change is included even if it exceeds
   * the limits.
   */
  changes(after: number, limits: ChangeLogLimits): ChangePage
  /** Evicts the outcomes of requests up to and including the log entry at this index. */
  forgetRequests(through: number): void
  /**
   * Retains a namespace's row changes from log index `index` on. Retention expires unless it is renewed by another
   * call. The namespace need not exist.
   */
  followRows(namespace: string, index: number, timeMs: number): void
  /** Returns the next page of retained row changes after log index `after`. The limits are approximate. */
  rowHistory(namespace: string, after: number, limits: RowHistoryReadLimits): RowHistoryPage
  /** The present version of the pages, for `wipePages`. */
  pagesVersion(): number
  /**
   * Zeroes the unused slots of the page file. Does nothing and resolves with false if a version older than `version` is
   * still in use.
   */
  wipePages(version: number): Promise<boolean>
  /** Applies a `NamespaceChange` to the databases, without running its statements. */
  changeNamespace(
    namespace: string,
    action: `${NamespaceAction}`,
    index: number,
    keepsFailures?: boolean,
  ): void
}
