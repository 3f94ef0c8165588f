/**
 * The types of the console API (`POST /console/api/<call>` with JSON), shared with the page. Released pages call newer
 * nodes and vice versa, so field names must not change.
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

/** The current login and its abilities. A denied ability maps to the reason. */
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
  /** URL of its HTTP API. */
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
  /** One sentence. */
  readonly summary: string
  /** `down`: writes are not possible. */
  readonly state: 'good' | 'warning' | 'down'
  readonly findings: readonly { readonly problem: string; readonly next: string }[]
  /** Sentences about backups. */
  readonly backups: readonly string[]
  /** A sentence about the feature level. Nodes of released versions do not send it. */
  readonly features?: string
  readonly members: readonly MemberHealth[]
}

/** The findings are absent if the member does not respond. */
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

/** A request without statements keeps the transaction alive or, with `ends`, rolls it back. */
export interface TransactionRequest {
  /** Statements run until one fails. A transaction that began in the same request is then rolled back. */
  readonly statements?: readonly string[]
  readonly transaction?: string | undefined
  readonly ends?: boolean
}

/** `transaction`: the handle for the next request, if a transaction is open. */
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
  /** `patterns`: the resources to which the API key is limited. Empty: no limit. */
  readonly keys: readonly (Omit<ApiKey, 'patterns'> & { readonly patterns: readonly string[] })[]
  /** `*`: all wallets. */
  readonly wallets: readonly { readonly wallet: string; readonly rights: readonly Right[] }[]
  /** Absent in responses from nodes of released versions. */
  readonly providers?: readonly ProviderSummary[]
  /** The audit log. Pages of released versions know it by this name. */
  readonly deeds: readonly AuditEntry[]
}

/** The restricted caller whom the console impersonates. */
export interface ActingUser {
  /** The result of `caller()`, or `anonymous` for a visitor. */
  readonly caller: string
  /** Each is `name=value`. */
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
  /** The average. Null if there were no requests. */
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
  /** Pages of released versions know the events by this name. */
  readonly happenings: readonly NodeEvent[]
}

export type ChangeEvent =
  | LiveEvent
  | ResetEvent
  | {
      readonly type: 'changes'
      readonly cursor: string
      readonly timeMs: number
      /** The number of rows that the transaction changed. Only the first ones are sent. */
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
