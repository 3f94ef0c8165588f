/**
 * A cursor consists of a log index, which means the same on every node, and the name of the log. The name is needed
 * because a recovery may lose the end of a log and then reuse its indexes for other entries. A cursor that ends with
 * `+` was issued before the subscriber had the whole initial state, so the subscriber cannot resume from it.
 */
import { hash } from 'node:crypto'
import type { Cursor } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'

const CURSOR = /^(\d{1,16})(?:\.([0-9a-f]{8}))?(\+?)$/

export interface Position {
  readonly index: number
  /** The log that the index belongs to (see {@link logName}). Undefined matches any log. */
  readonly log: string | undefined
  /** Whether the subscriber had received only part of the state at this index. */
  readonly isPartial: boolean
}

/** The name that identifies a log in cursors. It is derived from the cluster id, so a recovery changes it. */
export function logName(clusterId: string): string {
  return hash('sha256', clusterId).slice(0, 8)
}

export function cursorOf(
  index: number,
  { log, isPartial = false }: { readonly log?: string | undefined; readonly isPartial?: boolean } = {},
): Cursor {
  return `${index}${log === undefined ? '' : `.${log}`}${isPartial ? '+' : ''}`
}

/** Parses a cursor. Throws `FEED_CURSOR_INVALID`. */
export function parseCursor(cursor: Cursor): Position {
  const [, digits, log, mark] = CURSOR.exec(cursor) ?? []
  const index = Number(digits)
  if (!Number.isSafeInteger(index)) {
    const message = 'this is not a cursor; use one exactly as received with an event, or none to start now'
    throw new DebrosError('FEED_CURSOR_INVALID', message)
  }
  return { index, log, isPartial: mark === '+' }
}
