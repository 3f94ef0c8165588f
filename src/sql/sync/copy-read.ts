/**
 * The request and the response pieces with which a reader thread reads tables for a local replica, see
 * `copy-reader.ts`.
 */
import type { RowCaller, RowCondition } from '../portable/index.ts'

export interface CopyRead {
  /** The sync client whose row of `debros_devices` to read. */
  readonly device: string
  /** Set for a restricted caller. */
  readonly caller?: RowCaller | undefined
  readonly tables: readonly CopyReadTable[]
  /** Also return the digests of the rows, for the next comparison. @default false */
  readonly tellsDigests?: boolean
  /** Read no rows. @default false */
  readonly onlyDescribes?: boolean
  /** See `CopyRequest.acceptsClosed`. @default false */
  readonly acceptsClosed?: boolean | undefined
  /** See `CopyRequest.acceptsVectors`. @default false */
  readonly acceptsVectors?: boolean | undefined
}

export interface CopyReadTable {
  readonly name: string
  readonly where?: readonly RowCondition[]
  /** See `CopiedTable.columns`. @default all */
  readonly columns?: readonly string[] | undefined
  /** The `digest` of the {@link CopyTable} that the client has. @default none */
  readonly schema?: Uint8Array | undefined
  /** The digests of the rows that the client has. @default none */
  readonly have?: TableDigests | undefined
}

export interface TableDigests {
  /** See `partsFor`. */
  readonly parts: number
  /** 16 bytes for each part, see `RowParts`. */
  readonly digests: Uint8Array
  /** After an interrupted download: the digests cover this many of the first rows. @default 0: the whole table */
  readonly rows?: number
}

/** A table that can be copied. */
export interface CopyTable {
  readonly name: string
  /** The CREATE TABLE statement, and then those of its indexes. */
  readonly sql: readonly string[]
  /** Column names, excluding generated columns. */
  readonly columns: readonly string[]
  /** See `CopiedSchema.omitted`. */
  readonly omitted: readonly string[]
  readonly enforcesForeignKeys: boolean
  /** The columns of the primary key. */
  readonly key: readonly string[]
  /** The first half covers the table, the second its indexes and foreign keys. */
  readonly digest: Uint8Array
}

/** `schema` comes first and `end` last. In between, each table's pieces come in the order listed here. */
export type CopyPiece =
  | {
      readonly type: 'schema'
      /** The readable tables. `isNew`: the client has no rows with this table definition. */
      readonly tables: readonly (CopyTable & { readonly isNew: boolean })[]
      /** The requested tables that cannot be read. Later pieces empty them on the client. */
      readonly closed: readonly { readonly table: string; readonly reason: string }[]
      /** The table and the text of each read rule. Undefined for unrestricted callers. */
      readonly rules: readonly (readonly string[])[] | undefined
    }
  /** About this many rows follow, in all tables together. */
  | { readonly type: 'size'; readonly rows: number }
  | {
      readonly type: 'parts'
      readonly table: string
      readonly parts: number
      readonly differing: readonly number[]
    }
  /** `bytes`: see `RowEncoder`. A piece without rows is a heartbeat. */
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
      readonly device: CopyDevice | undefined
      /** The time spent reading, excluding waits for the consumer. */
      readonly costMs: number
    }

/** The part of its row in `debros_devices` that a sync client needs. */
export type CopyDevice = Omit<DeviceRow, 'device'>

export interface RefusalRecord {
  readonly number: number
  readonly code: string
  readonly message: string
  /** As in `SqlErrorDetails`, from feature level 6 on. A record with details has this code, which may be 0. */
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
  /** A prefix of that write's seed, in hex. Detects a cloned client that sends a different write with the same number. */
  readonly mark: string
  /** Rejected writes that the client may not know about yet. */
  readonly refused: readonly RefusalRecord[]
  /** See `DeviceState.counts`. */
  readonly counts?: readonly { readonly number: number; readonly counts: readonly number[] }[]
}
