/**
 * Maps each log entry to its effects on the databases and the key-value store. The state machine applies them, and a
 * corrupt store is rebuilt from the same mapping.
 */
import { assert, FIRST_LEVEL } from '../../base/index.ts'
import type { KvApplyItem } from '../../kv/index.ts'
import type { RequestTag } from '../../raft/dedup/index.ts'
import type { Entry } from '../../raft/index.ts'
import {
  readSqlEntryHead,
  SKIPPED,
  type SqlApplyItem,
  SqlEntryDecoder,
  type SqlEntryItem,
} from '../../sql/index.ts'
import { readCommand, WHOLE } from '../codec/command-codec.ts'

export type LogCommand = ReturnType<typeof readCommand>

/** An item for the SQL state machine. `wantResults` is omitted, because it differs between replicas. */
type SqlItem = Omit<SqlApplyItem, 'wantResults'> | Omit<SqlEntryItem, 'wantResults'>

export interface Effects {
  readonly sql?: {
    readonly item: SqlItem
    readonly timeMs: number
    /** Whether the entry is a read, which changes nothing: the log only fixes its position among the writes. */
    readonly isRead: boolean
    readonly mayChangeDatabase: boolean
    /** Whether the entry targets the `_system` database. */
    readonly isSystem: boolean
  }
  /** The effect on the key-value store. A SQL request's outbox messages are only applied if the SQL succeeds. */
  readonly kv?: KvApplyItem
  /** Whether the entry's outcome is stored for request deduplication. */
  readonly isRequest: boolean
}

const NONE: Effects = { isRequest: false }

/**
 * Computes an entry's effects. `featureLevel`, the level in force before the entry, decides how request outcomes
 * expire. The level recorded in the entry itself may be stale, because a new leader can propose entries before it has
 * applied the whole log.
 */
export function effectsOf(
  { index, data }: Pick<Entry, 'index' | 'data'>,
  command: LogCommand | undefined,
  featureLevel: number,
): Effects {
  const isAgeless = featureLevel > FIRST_LEVEL
  const tagOf = (request: RequestTag): RequestTag => (isAgeless ? { ...request, timeMs: 0 } : request)
  switch (command?.kind) {
    case 'sql-entry': {
      const { mode, timeMs, isSystem } = command.head
      const isRead = mode === 'query'
      const item = { index, entry: data, isAgeless }
      return { sql: { item, timeMs, isRead, mayChangeDatabase: !isRead, isSystem }, isRequest: !isRead }
    }
    case 'sql-with-messages': {
      const { messages: streams, stamp, entry } = command
      const head = readSqlEntryHead(entry)
      assert(head !== undefined, 'there is a SQL command')
      const { timeMs } = head
      const item = { index, entry, isAgeless }
      return {
        sql: { item, timeMs, isRead: false, mayChangeDatabase: true, isSystem: false },
        kv: { index, command: undefined, streams, stamp, timeMs },
        isRequest: true,
      }
    }
    case 'load': {
      const { load, request } = command
      const item = { index, command: load, request: request && tagOf(request) }
      const mayChangeDatabase = load.step === 'commit'
      return {
        sql: { item, timeMs: load.timeMs, isRead: false, mayChangeDatabase, isSystem: false },
        isRequest: request !== undefined,
      }
    }
    case 'kv':
    case 'streams': {
      const { stamp, request } = command
      const what =
        command.kind === 'kv' ? { command: command.kv } : { command: undefined, streams: command.streams }
      const kv = { index, ...what, stamp, request: tagOf(request), timeMs: request.timeMs }
      return { kv, isRequest: true }
    }
    case 'namespace': {
      const item = { index, command: new SqlEntryDecoder().decode(command.entry).command }
      const { timeMs } = item.command
      const kv = { index, command: undefined, stamp: command.stamp, timeMs, change: command.change }
      const sql = { item, timeMs, isRead: false, mayChangeDatabase: true, isSystem: true }
      return { sql, kv, isRequest: true }
    }
    case 'skipped': {
      if (command.request !== undefined)
        return {
          kv: { index, command: undefined, request: tagOf(command.request), rejection: SKIPPED },
          isRequest: true,
        }
      if (command.sql === undefined) return NONE
      const inner = readCommand(command.sql)
      if (inner.kind === 'load')
        return effectsOf(
          { index, data },
          { ...inner, load: { ...inner.load, rejection: SKIPPED } },
          featureLevel,
        )
      const { request, command: sql } = new SqlEntryDecoder().decode(command.sql)
      const skipped = command.skips.includes(WHOLE) ? { rejection: SKIPPED } : { skippedParts: command.skips }
      const item = { index, command: { ...sql, ...skipped }, request: tagOf(request) }
      return {
        sql: { item, timeMs: sql.timeMs, isRead: false, mayChangeDatabase: true, isSystem: false },
        isRequest: true,
      }
    }
    case 'kv-expiry':
      return { ...NONE, kv: { index, command: undefined, stamp: command.stamp, timeMs: command.timeMs ?? 0 } }
    case 'kv-followed':
      return { ...NONE, kv: { index, command: undefined, followed: command.followed, stamp: command.stamp } }
    case 'requests-forgotten':
      return { ...NONE, kv: { index, command: undefined, forgetThrough: command.through } }
    default:
      return NONE
  }
}
