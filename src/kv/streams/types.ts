/**
 * A stream is a named sequence of records in a namespace. It grows at its end and is trimmed at its beginning, in the
 * same way on all replicas.
 */

export interface StreamName {
  readonly namespace: string
  /** Any text of up to 64 KiB, chosen by the user of the stream: the kind of its content, then what it belongs to. */
  readonly name: string
}

export interface StreamLimits {
  /** At least this many records are kept, as far as the other limits allow. */
  readonly count: number
  /** The maximum age of records, in log time. @default as old as the other limits allow */
  readonly ageMs?: number | undefined
  /** The maximum size of all records together. The last group always stays. */
  readonly bytes: number
}

export interface StreamRecord {
  /** The log entry that added it. Several records may share one. */
  readonly index: number
  /** Its number in the stream. */
  readonly offset: number
  /** When the entry was proposed, in milliseconds since the epoch. */
  readonly timeMs: number
  readonly data: Uint8Array
}

export interface StreamCommand {
  readonly namespace: string
  readonly operations: readonly StreamOperation[]
}

export type StreamOperation =
  /** Creates a stream, or changes its limits. Without limits, deletes it with all its records. */
  | { readonly kind: 'keep'; readonly stream: string; readonly limits: StreamLimits | undefined }
  | {
      readonly kind: 'append'
      readonly stream: string
      readonly data: Uint8Array
      /** Create the stream if it does not exist. @default the whole command is refused */
      readonly orKeep?: StreamLimits
    }

export interface StreamPosition {
  /** After all records of log entries up to this one. */
  readonly index: number
  /** If set, only after this record of the entry. */
  readonly offset?: number | undefined
}

export interface StreamQuery {
  /** Read the records after this position. */
  readonly after?: StreamPosition | undefined
  /** Read the last records before this offset instead. @default with neither, from the oldest */
  readonly before?: number | undefined
  /** At least 1. More are returned if they came with the same log entry. */
  readonly limit: number
  /** A page ends early once its data has this many bytes. */
  readonly bytesMax: number
}

export interface StreamPage {
  /** Oldest first. */
  readonly records: readonly StreamRecord[]
  /** The offset of the oldest existing record, and that of the next one to be added. */
  readonly first: number
  readonly next: number
  /** The stream has everything after this log index. */
  readonly since: number
  /** With `after`: whether nothing is missing between that position and the first record. */
  readonly isComplete: boolean
  /** With `after`: everything up to this log index was read. */
  readonly through: number
  readonly limits: StreamLimits
}

export interface KvStreams {
  /** Whether the stream exists. */
  has(stream: StreamName): boolean
  /** The names of a namespace's streams, in no order. */
  names(namespace: string): readonly string[]
  /** The number of streams in all namespaces. With a prefix of their names, it has to look at each. */
  size(prefix?: string): number
  /** Undefined if the stream does not exist. */
  read(stream: StreamName, query: StreamQuery): Promise<StreamPage | undefined>
  /**
   * Calls `wake` once, after the next change to the stream, or after one that may have changed it. Returns a function
   * that stops watching.
   */
  watch(stream: StreamName, wake: () => void): () => void
}
