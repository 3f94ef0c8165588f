/** The interface of captured changes, which `change-log.ts` stores. */
import type { CapturedChanges } from './captured-changes.ts'

/** Determines which changes to capture. The same on every replica. */
export interface ChangeSettings {
  /** An identifier that is sent to the CDC endpoint, or "" for none. */
  readonly serviceId: string
  /** Leave out the content of the rows. */
  readonly rowIdsOnly: boolean
  /** A regular expression that selects the tables to capture by name. "" selects all tables. */
  readonly tableFilter: string
}

export interface ChangeMessage {
  /** Index of the log entry, which is different for every message. */
  readonly index: number
  /** The entry's time, milliseconds since the epoch. */
  readonly timeMs: number
  readonly namespace: string
  /** The number of changes. In a loss notice, the number of dropped messages. */
  readonly count: number
  /** Whether the message only reports that others are missing. @default false */
  readonly isLoss?: boolean
  /** The changes as a JSON array, in UTF-8. */
  readonly events: Uint8Array
}

export interface ChangePage {
  /** The CDC settings. Undefined while CDC is off. */
  readonly settings: ChangeSettings | undefined
  /** Everything up to this index was delivered. */
  readonly deliveredThrough: number
  /** Oldest first. */
  readonly messages: readonly ChangeMessage[]
  /** The number of undelivered messages, including those in `messages`. */
  readonly waiting: number
  readonly waitingBytes: number
}

export interface ChangeLogLimits {
  readonly bytesMax: number
  readonly messagesMax: number
}

/** The tables that an engine watches. The object is replaced whenever the settings change. */
export interface ChangeWatch {
  readonly rowIdsOnly: boolean
  readonly matches: (table: string) => boolean
  /** Also record schema changes. @default false */
  readonly withSchema?: boolean
}

/** The row changes of one log entry, for subscribers. */
export interface RowHistoryEntry {
  readonly index: number
  readonly timeMs: number
  readonly changes: CapturedChanges
}

export interface RowHistoryPage {
  /** The log index after which the history has no gaps. Undefined if the namespace has no subscribers. */
  readonly completeSince: number | undefined
  readonly entries: readonly RowHistoryEntry[]
  /** Whether there are more entries. */
  readonly hasMore: boolean
}

export interface RowHistoryReadLimits {
  readonly entriesMax: number
  readonly bytesMax: number
}
