/**
 * The statements for the database `_system`. Every replica runs them, using the log entry's timestamp as the current
 * time. Each returns the complete rows that it changed, so that nodes can update their caches without a query.
 */

import { ownerName, type Principal } from '../api/access/index.ts'
import type { AuditEntry } from '../api/index.ts'
import type { SqlResult, SqlValue } from '../sql/index.ts'
import { AUDIT_ENTRIES_MAX, ENDED_KEY_KEPT_MS, ENDED_KEYS_MAX } from './limits.ts'
import type { SystemStatement } from './system-database.ts'

export const NOW = `CAST(round(unixepoch('subsec') * 1000) AS INTEGER)`
export const VALID = `revoked IS NULL AND (expires IS NULL OR expires > ${NOW})`
/** A SQL condition that blocks the write if the caller's API key has been revoked since it was authorized. */
const CALLER_IS_VALID = `(:caller IS NULL OR EXISTS (SELECT 1 FROM keys WHERE id = :caller AND ${VALID}))`
const HAS_ROOM = `(SELECT count(*) FROM keys WHERE namespace = :namespace AND ${VALID}) < :max`

/**
 * A suffix that marks a stored list of rights as obtained merely by logging in. Two kinds of lists have it: the grant
 * that opens a namespace to all wallets, and rights that a wallet delegates in a namespace it has claimed.
 *
 * The suffix is a comma, which earlier versions parse as an empty list item. This keeps mixed-version clusters and
 * backups compatible.
 */
export const BY_LOGIN = ','
/** A pseudo-grantee, whose row records that the owner claimed the namespace by logging in. */
export const LOGIN_CLAIM = 'login'
/** A pseudo-grantee, whose row keeps logins from claiming a gateway's namespace. */
export const GATEWAY_RESERVATION = 'gateway'

export const KEY_COLUMNS =
  'id, hash, namespace, name, rights, patterns, created, lifetime, expires, revoked, used, version'
export const OWNER_COLUMNS = 'namespace, owner'
export const GRANT_COLUMNS = 'namespace, grantee, granted, version'
export const WALLET_KEY_COLUMNS = 'namespace, wallet, key_number'
export const LIMIT_COLUMNS = 'namespace, limit_name, amount, version'

/** When a key was revoked or expired, whichever came first. NULL if it may still be valid. */
const ENDED = 'min(ifnull(revoked, expires), ifnull(expires, revoked))'

/** Creates the tables. Prepended to every write of API keys, because any write may be the first. */
export const SCHEMA: readonly SystemStatement[] = [
  `CREATE TABLE IF NOT EXISTS keys (
    id TEXT PRIMARY KEY, hash BLOB NOT NULL, namespace TEXT NOT NULL, name TEXT NOT NULL, rights TEXT NOT NULL,
    patterns TEXT, created INTEGER NOT NULL, lifetime INTEGER, expires INTEGER, revoked INTEGER, used INTEGER,
    version INTEGER NOT NULL DEFAULT 1
  ) STRICT, WITHOUT ROWID`,
  'CREATE INDEX IF NOT EXISTS keys_by_namespace ON keys (namespace)',
  `CREATE TABLE IF NOT EXISTS owners (
    namespace TEXT PRIMARY KEY, owner TEXT NOT NULL, claimed INTEGER NOT NULL
  ) STRICT, WITHOUT ROWID`,
].map((sql) => ({ sql, named: {} }))

/** The row of `secrets` that counts how often an operator has replaced all the others. Absent means 0. */
export const GENERATION = 'generation'
export const FROM_GENERATION = `FROM secrets WHERE secret_name = '${GENERATION}'`
export const GENERATION_COLUMNS = 'secret_name, value AS generation'

/** The queries that load all the state that nodes cache in memory. */
export const READ_ALL = [
  `SELECT ${KEY_COLUMNS} FROM keys`,
  `SELECT ${OWNER_COLUMNS} FROM owners`,
  `SELECT ${GRANT_COLUMNS} FROM grants`,
  `SELECT ${WALLET_KEY_COLUMNS} FROM wallet_keys`,
  `SELECT ${LIMIT_COLUMNS} FROM limits`,
  `SELECT ${GENERATION_COLUMNS} ${FROM_GENERATION}`,
]

/** The id of the key that makes the request. Null if the caller has none. */
type Caller = { readonly caller: string | null }

export function issueKey(
  values: Caller & {
    readonly id: string
    readonly hash: Uint8Array
    readonly namespace: string
    readonly name: string
    readonly rights: string
    readonly patterns: string | null
    readonly lifetime: number | null
    readonly max: number
  },
): readonly SystemStatement[] {
  return [
    ...SCHEMA,
    ...forgetEnded(values.namespace),
    {
      sql: `INSERT INTO keys (id, hash, namespace, name, rights, patterns, created, lifetime, expires)
        SELECT :id, :hash, :namespace, :name, :rights, :patterns, ${NOW}, :lifetime, ${NOW} + :lifetime
        WHERE ${CALLER_IS_VALID} AND ${HAS_ROOM} ON CONFLICT (id) DO NOTHING RETURNING ${KEY_COLUMNS}`,
      named: values,
    },
  ]
}

export function revokeKey(values: Caller & { readonly id: string }): readonly SystemStatement[] {
  return [
    ...SCHEMA,
    {
      sql: `UPDATE keys SET revoked = ${NOW}, version = version + 1
        WHERE id = :id AND revoked IS NULL AND ${CALLER_IS_VALID} RETURNING ${KEY_COLUMNS}`,
      named: values,
    },
  ]
}

/** Deletes old revoked and expired keys. Runs before each new key is added, to bound the table's size. */
function forgetEnded(namespace: string): readonly SystemStatement[] {
  return [
    {
      sql: `DELETE FROM keys WHERE ${ENDED} < ${NOW} - :kept RETURNING id`,
      named: { kept: ENDED_KEY_KEPT_MS },
    },
    {
      sql: `DELETE FROM keys WHERE id IN (
          SELECT id FROM keys WHERE namespace = :namespace AND NOT (${VALID}) ORDER BY ${ENDED} DESC, id LIMIT -1 OFFSET :max
        ) RETURNING id`,
      named: { namespace, max: ENDED_KEYS_MAX },
    },
  ]
}

/** The statements that rotate an API key. The new key gets the old key's original TTL. */
export function rotateKey(
  values: Caller & {
    /**
     * The suffix for the new key's rights: {@link BY_LOGIN} if the caller got its rights by logging in, and otherwise
     * ''.
     */
    readonly mark: string
    readonly namespace: string
    readonly max: number
    readonly old: string
    readonly id: string
    readonly hash: Uint8Array
    readonly overlap: number
  },
): readonly SystemStatement[] {
  const { caller, old, id, hash, overlap, namespace, max, mark } = values
  return [
    ...SCHEMA,
    ...forgetEnded(namespace),
    {
      sql: `INSERT INTO keys (id, hash, namespace, name, rights, patterns, created, lifetime, expires)
        SELECT :id, :hash, namespace, name, rtrim(rights, :mark) || :mark, patterns, ${NOW}, lifetime, ${NOW} + lifetime FROM keys
        WHERE id = :old AND ${VALID} AND ${CALLER_IS_VALID} AND ${HAS_ROOM}
        ON CONFLICT (id) DO NOTHING RETURNING ${KEY_COLUMNS}`,
      named: { caller, old, id, hash, namespace, max, mark },
    },
    {
      sql: `UPDATE keys SET expires = min(ifnull(expires, ${NOW} + :overlap), ${NOW} + :overlap), version = version + 1
        WHERE id = :old AND EXISTS (SELECT 1 FROM keys WHERE id = :id AND hash = :hash) RETURNING ${KEY_COLUMNS}`,
      named: { old, id, hash, overlap },
    },
  ]
}

/** The statements that claim an unowned namespace. They return the owner, who may be somebody else. */
export function claimNamespace(values: {
  readonly namespace: string
  readonly owner: string
}): readonly SystemStatement[] {
  return [
    ...SCHEMA,
    {
      sql: `INSERT INTO owners (namespace, owner, claimed) VALUES (:namespace, :owner, ${NOW})
        ON CONFLICT (namespace) DO UPDATE SET owner = owner RETURNING ${OWNER_COLUMNS}`,
      named: values,
    },
  ]
}

/** The statements that record when API keys were last used. `uses` maps key ids to times. */
export function noteUses(uses: Readonly<Record<string, number>>): readonly SystemStatement[] {
  return [
    ...SCHEMA,
    {
      sql: `UPDATE keys SET used = json_each.value, version = version + 1 FROM json_each(:uses)
        WHERE keys.id = json_each.key AND ifnull(used, 0) < json_each.value RETURNING ${KEY_COLUMNS}`,
      named: { uses: JSON.stringify(uses) },
    },
  ]
}

export type SystemRow = Readonly<Record<string, SqlValue>>

/** The rows of a result, by column name. */
export function namedRows(result: SqlResult): readonly SystemRow[] {
  if (result.kind !== 'rows') return []
  const { columns, values } = result
  return values.map((row) => Object.fromEntries(columns.map((name, i) => [name, row[i] ?? null])))
}

/** The audit log's table. It is named `deeds` for compatibility with released versions. */
export const AUDIT_SCHEMA = `CREATE TABLE IF NOT EXISTS deeds (
  id INTEGER PRIMARY KEY, time INTEGER NOT NULL, namespace TEXT NOT NULL, who TEXT NOT NULL, what TEXT NOT NULL,
  about TEXT NOT NULL
) STRICT`

/**
 * A SQL condition that holds if this transaction created or revoked the API key `:key`. Do not use it for other kinds
 * of audit entries, because the `keys` table may not exist yet.
 */
const IF_CHANGED = `WHERE EXISTS (SELECT 1 FROM keys WHERE id = :key AND max(created, ifnull(revoked, 0)) = ${NOW})`

interface AuditEntryInit {
  readonly principal: Principal
  readonly namespace: string
  readonly what: string
  readonly about: string
  /** Add the entry only if the same transaction actually created or revoked this key. @default always */
  readonly key?: string
}

/**
 * Records who changed rights or replaced data. Run it in the same transaction as the change, so that both commit
 * atomically.
 */
export function addAuditEntry(init: AuditEntryInit): readonly SystemStatement[] {
  const { principal, namespace, what, about, key } = init
  const who =
    ownerName(principal) ?? (principal.kind === 'node' ? 'a program on the node' : 'somebody without login')
  return [
    { sql: AUDIT_SCHEMA, named: {} },
    {
      sql: `INSERT INTO deeds (time, namespace, who, what, about)
        SELECT ${NOW}, :namespace, :who, :what, :about ${key === undefined ? '' : IF_CHANGED}`,
      named: { namespace, who, what, about, ...(key !== undefined && { key }) },
    },
    {
      sql: 'DELETE FROM deeds WHERE id <= (SELECT max(id) FROM deeds) - :kept',
      named: { kept: AUDIT_ENTRIES_MAX },
    },
  ]
}

/** Reads the audit log, newest first. The table does not exist until the first entry is recorded. */
export function readAuditEntries(namespace: string, limit: number): readonly SystemStatement[] {
  const sql =
    'SELECT time, who, what, about FROM deeds WHERE namespace = :namespace ORDER BY id DESC LIMIT :limit'
  return [{ sql, named: { namespace, limit } }]
}

export function auditEntriesIn(results: readonly SqlResult[] | undefined): readonly AuditEntry[] {
  const [result] = results ?? []
  if (result?.kind !== 'rows') return []
  return result.values.map(([time, who, what, about]) => ({
    timeMs: Number(time),
    who: String(who),
    what: String(what),
    about: String(about),
  }))
}
