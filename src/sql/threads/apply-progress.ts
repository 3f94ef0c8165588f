/**
 * Tells the main thread which log entry the SQL thread is applying. A busy thread cannot respond to messages, so it
 * writes the index to shared memory.
 */
import { SqlEntryDecoder } from '../engine/entry-codec.ts'
import { VISITOR } from '../portable/index.ts'
import { textOf } from '../slow-statements.ts'
import { monotonicMs } from '../sqlite/execution-guard.ts'
import type { SqlApplyItem, SqlEntryItem } from '../types.ts'
import type { ApplyingEntry } from './types.ts'

export class ApplyProgress {
  /**
   * The log index of the entry being applied, and its start time. Updates are not atomic, but a race at worst
   * understates the elapsed time.
   */
  readonly shared: Float64Array

  constructor(
    shared: Float64Array = new Float64Array(new SharedArrayBuffer(2 * Float64Array.BYTES_PER_ELEMENT)),
  ) {
    this.shared = shared
  }

  /** Called by the SQL thread when it starts to apply an entry. */
  readonly begin = (index: number): void => {
    this.shared[1] = monotonicMs()
    this.shared[0] = index
  }

  /** Called by the main thread to find which entry of the in-flight `items` is being applied. */
  find(items: readonly (SqlApplyItem | SqlEntryItem)[]): ApplyingEntry | undefined {
    const [index = 0, beganMs = 0] = this.shared
    const item = items.find((one) => one.index === index)
    if (item === undefined) return undefined
    const { command } = 'entry' in item ? new SqlEntryDecoder({ isLazy: true }).decode(item.entry) : item
    const about = { index, namespace: command.namespace, ranForMs: monotonicMs() - beganMs }
    if (command.mode === 'load') return { ...about, sql: '-- an import, a branch or a large request' }
    const { caller, statements } = command
    return { ...about, sql: textOf(statements), ...(caller && { caller: caller.id ?? VISITOR }) }
  }
}
