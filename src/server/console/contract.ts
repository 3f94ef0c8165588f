/**
 * The types of the console API (`POST /console/api/<call>` with JSON), shared with the web page. The page and the node
 * may be of different versions, so field names must not change.
 */

import type { Right } from '../../api/access/index.ts'
import type {
  ApiKey,
  AuditEntry,
  Checkup,
  CheckupFindings,
  LiveEvent,
  ProviderSummary,
  ReadLevel,
  ResetEvent,
  RowChange,
  RunningStatement,
  SlowStatement,
  TopicEvent,
} from '../../api/index.ts'
import type { TableAccess } from '../../auth/index.ts'
import type { SqlFailure } from '../../base/index.ts'
import type { ApplyingEntry } from '../../sql/index.ts'
import type { Cell } from '../gateway/index.ts'
import type { OpenConnection } from '../http/index.ts'

export type { Cell, TableAccess }

export type Allowed = true | string

/** The current login and what it may do. In `may`, each denied ability maps to the reason for the denial. */
export interface Session {
  readonly kind: 'anonymous' | 'user' | 'key' | 'wallet' | 'person' | 'node'
  readonly name: string
  readonly namespace: string
  readonly namespaces: readonly string[]
  readonly node: string
  readonly version: string
  /** Base URLs of the members' HTTP APIs, for failover. */
  readonly nodes: readonly { readonly id: string; readonly url: string }[]
  readonly may: Readonly<Record<Ability, Allowed>>
  readonly places: Places
}

/** The addresses at which applications can reach the node. */
export interface Places {
  /** URL of the node's HTTP API. */
  readonly api?: string
  readonly gateway?: string
  /** `host:port` for the client library. */
  readonly peer?: string
}

export type Ability =
  | Right
  /** View the members, their statements and history. */
  | 'status'
  | 'backup'
  | 'load'
  /** Point-in-time recovery. */
  | 'pitr'
  | 'lead'
  | 'remove'
  /** View and terminate other callers' statements. */
  | 'end'

export interface Health {
  /** The state of the cluster in one sentence. */
  readonly summary: string
  /** The overall state. `down` means that the cluster cannot accept writes. */
  readonly state: 'good' | 'warning' | 'down'
  readonly findings: readonly { readonly problem: string; readonly next: string }[]
  /** The backup status, as sentences for display. */
  readonly backups: readonly string[]
  /** A sentence that describes the cluster's feature level. Missing until the node is ready. */
  readonly features?: string
  readonly members: readonly MemberHealth[]
}

/** The health of one member. The version, lag and timings are absent if the member does not respond. */
export interface MemberHealth
  extends Omit<Checkup, 'found'>,
    Partial<Pick<CheckupFindings, 'version' | 'behind' | 'diskMs' | 'answerMs'>> {}

export type Level = ReadLevel

export interface SqlAnswer {
  readonly results: readonly Result[]
  readonly servedBy: string
  /** Milliseconds until the node had the complete result. */
  readonly ms: number
}

/** A request in an interactive transaction. If it has no statements, it is a keep-alive, or a rollback if `ends` is set. */
export interface TransactionRequest {
  /**
   * The statements to run, stopping at the first failure. If this request began the transaction, a failure also rolls
   * the transaction back.
   */
  readonly statements?: readonly (string | { readonly sql: string; readonly args: readonly Cell[] })[]
  readonly transaction?: string | undefined
  readonly ends?: boolean
}

/**
 * The results of a request within a transaction. If the transaction is still open, `transaction` is the handle to send
 * with the next request.
 */
export type TransactionAnswer = SqlAnswer & Pick<TransactionRequest, 'transaction'>

export type Result =
  | {
      readonly kind: 'rows'
      readonly columns: readonly string[]
      readonly types: readonly string[]
      readonly rows: readonly (readonly Cell[])[]
      readonly ms: number
    }
  | {
      readonly kind: 'write'
      readonly rowsAffected: number
      readonly lastInsertId: string
      readonly ms: number
    }
  | { readonly kind: 'empty' }
  | ({ readonly kind: 'error' } & SqlFailure)

export interface Failure {
  readonly error: string
  readonly code: string
  /** Whether a write may have happened. */
  readonly outcome: 'not-applied' | 'unknown' | 'applied'
  readonly retryable: boolean
}

export interface NodeActivity {
  readonly running: readonly RunningStatement[]
  readonly applying?: ApplyingEntry | undefined
  readonly slow: readonly SlowStatement[]
  readonly connections: readonly (Omit<OpenConnection, 'sinceMs'> & { readonly openForMs: number })[]
}

export interface Access {
  /**
   * The namespace's API keys. `patterns` lists the resources that a key is limited to, and is empty if it is
   * unrestricted.
   */
  readonly keys: readonly (Omit<ApiKey, 'patterns'> & { readonly patterns: readonly string[] })[]
  /** The rights granted to wallets. The wallet `*` stands for all wallets. */
  readonly wallets: readonly { readonly wallet: string; readonly rights: readonly Right[] }[]
  /** The sign-in providers. */
  readonly providers: readonly ProviderSummary[]
  /** The audit log. */
  readonly deeds: readonly AuditEntry[]
}

/** The restricted caller whom the console impersonates. */
export interface ActingUser {
  /** The value that the SQL function `caller()` returns, or `anonymous` for a visitor who is not signed in. */
  readonly caller: string
  /** The user's claims, each as `name=value`. */
  readonly claims: readonly string[]
}

export interface RulesAnswer {
  readonly tables: readonly TableAccess[]
}

export interface Sample {
  readonly timeMs: number
  /** The last log index that the node had applied. */
  readonly applied: number
  readonly entriesPerSecond: number
  readonly requestsPerSecond: number
  /** The average request latency, or null if there were no requests. */
  readonly latencyMs: number | null
}

/** A timeline entry, such as a start, an election or a lost connection. */
export interface NodeEvent {
  readonly timeMs: number
  readonly kind: 'start' | 'election' | 'member' | 'link' | 'refused'
  readonly text: string
}

/** The history of one node. */
export interface NodeHistory {
  readonly node: string
  readonly samples: readonly Sample[]
  /** The node's events. */
  readonly happenings: readonly NodeEvent[]
}

export type ChangeEvent =
  | LiveEvent
  | ResetEvent
  | {
      readonly type: 'changes'
      readonly cursor: string
      readonly timeMs: number
      /** The total number of rows that the transaction changed. `changes` may be truncated to fewer rows. */
      readonly count: number
      readonly changes: readonly ChangedRow[]
    }

export interface ChangedRow {
  readonly kind: RowChange['kind']
  readonly table: string
  readonly before?: Readonly<Record<string, Cell>>
  readonly after?: Readonly<Record<string, Cell>>
  /** The statement that changed the schema. */
  readonly text?: string
}

export type TopicLine =
  | { readonly type: 'live' }
  | { readonly type: 'message'; readonly data: string; readonly publishedMs: number }
  | Exclude<TopicEvent, { type: 'message' }>

/** A line of an export. A stream that ends without `isComplete` was cut off. */
export type ExportLine =
  | { readonly rows: readonly (readonly Cell[])[] }
  | { readonly error: string }
  | { readonly isComplete: true }
