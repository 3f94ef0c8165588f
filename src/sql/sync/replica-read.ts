/** The request and streamed response with which a reader thread reads tables for a local replica, see `replica-reader.ts`. */
import type { RowCaller, RowCondition } from '../portable/index.ts'

export interface ReplicaRead {
  /** The sync client whose row of `debros_devices` to read. */
  readonly device: string
  /** The caller, if row-level security applies. */
  readonly caller?: RowCaller | undefined
  readonly tables: readonly ReplicaReadTable[]
  /** Also return the digests of the rows, for the next comparison. @default false */
  readonly tellsDigests?: boolean
  /** Only describe the tables, without reading rows. @default false */
  readonly onlyDescribes?: boolean
  /** Report tables that cannot be synced and continue with the others, instead of failing. @default false */
  readonly acceptsClosed?: boolean | undefined
}

export interface ReplicaReadTable {
  readonly name: string
  readonly where?: readonly RowCondition[]
  /** The columns to sync, see `CopiedTable.columns`. @default all */
  readonly columns?: readonly string[] | undefined
  readonly omit?: readonly string[] | undefined
  /** The schema digest ({@link ReplicaTable.digest}) of the client's version of the table. @default none */
  readonly schema?: Uint8Array | undefined
  /** The digests of the rows that the client has. @default none */
  readonly have?: TableDigests | undefined
}

export interface TableDigests {
  /** The number of hash buckets that the rows are divided into, see `partsFor`. */
  readonly parts: number
  /** The concatenated digests, 16 bytes per hash bucket, see `RowParts`. */
  readonly digests: Uint8Array
  /**
   * How many of the table's first rows the digests cover. Set when resuming an interrupted download.
   * @default 0: the whole table
   */
  readonly rows?: number
}

/** A table that can be synced to a local replica. */
export interface ReplicaTable {
  readonly name: string
  /** The CREATE TABLE statement, and then those of its indexes. */
  readonly sql: readonly string[]
  /** Column names, excluding generated columns. */
  readonly columns: readonly string[]
  /** Columns that are not synced, and generated columns that depend on them. */
  readonly omitted: readonly string[]
  readonly enforcesForeignKeys: boolean
  /** The columns of the primary key. */
  readonly key: readonly string[]
  /** A hash of the table definition, one of its indexes and foreign keys, and any column ids (`digestSuffix`). */
  readonly digest: Uint8Array
}

/**
 * One message of a streamed sync read. `schema` comes first and `end` last. In between, each table's messages come in
 * the order listed here.
 */
export type ReplicaPiece =
  | {
      readonly type: 'schema'
      /** The readable tables. `isNew` means that the client has no rows under the table's current definition. */
      readonly tables: readonly (ReplicaTable & { readonly isNew: boolean })[]
      /** The requested tables that cannot be read. Later messages tell the client to empty them. */
      readonly closed: readonly { readonly table: string; readonly reason: string }[]
      /** The table and the text of each read rule. Undefined for unrestricted callers. */
      readonly rules: readonly (readonly string[])[] | undefined
    }
  /** An estimate of the number of rows that follow, across all tables. */
  | { readonly type: 'size'; readonly rows: number }
  | {
      readonly type: 'parts'
      readonly table: string
      readonly parts: number
      readonly differing: readonly number[]
    }
  /** A chunk of rows, encoded by `RowEncoder`. An empty chunk is a heartbeat. */
  | {
      readonly type: 'rows'
      readonly table: string
      readonly columns: readonly string[]
      readonly bytes: Uint8Array<ArrayBuffer>
    }
  | ({ readonly type: 'digests'; readonly table: string } & TableDigests)
  | {
      readonly type: 'end'
      /** The index of the last log entry in the version that was read. */
      readonly index: number
      readonly device: ReplicaDevice | undefined
      /** The time spent reading, excluding waits for the consumer. */
      readonly costMs: number
    }

/** The fields that a sync client needs from its row in `debros_devices`. */
export type ReplicaDevice = Omit<DeviceRow, 'device'>

export interface RejectionRecord {
  readonly number: number
  readonly code: string
  readonly message: string
  /**
   * SQLite's extended result code, as in `SqlErrorDetails`. Always present, possibly as 0, if the record has error
   * details (feature level 6 and later).
   */
  readonly extendedCode?: number
  readonly reason?: string | undefined
}

/** A sync client's row in `debros_devices`. */
export interface DeviceRow {
  readonly device: string
  /** The caller that owns the sync client. */
  readonly owner: string
  /** The number of the last write that was applied or rejected. */
  readonly last: number
  /**
   * A prefix of the last write's random seed, in hex. It exposes a cloned client that sends a different write under the
   * same sequence number.
   */
  readonly mark: string
  /** Rejected writes that the client may not know about yet. */
  readonly refused: readonly RejectionRecord[]
  /** Recent writes whose affected-row counts in the cluster differ from those on the client. */
  readonly counts?: readonly { readonly number: number; readonly counts: readonly number[] }[]
}
