/** Deletes and reopens namespaces. One log entry carries the change and its statements for `_system`. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Principal } from '../api/access/index.ts'
import { hasErrorCode } from '../base/index.ts'
import { type CallLimits, callTimeout, type NodeStateMachine } from '../cluster/index.ts'
import { type KvMachine, PURGING } from '../kv/index.ts'
import { NamespaceAction, type NamespaceChange } from '../wire/index.ts'
import { type AccessRow, ALL_SCHEMAS, insertionOf } from './access-copy.ts'
import { addAuditEntry, KEY_COLUMNS, LOGIN_CLAIM, NOW } from './statements.ts'
import type { SystemDatabase, SystemLimits, SystemStatement } from './system-database.ts'
import { LIMITS_SCHEMA } from './tenants/stored-limits.ts'

const PURGE_POLL_MS = 20
const EMPTIED = ['owners', 'grants', 'refresh_tokens', 'apps', 'limits']

/**
 * The tombstone table for deleted namespaces, and its triggers. A write may be authorized before a deletion, but reach
 * the log after it. The triggers reject such writes.
 */
const SCHEMA = [
  'CREATE TABLE IF NOT EXISTS tombstones (namespace TEXT PRIMARY KEY) STRICT, WITHOUT ROWID',
  ...[...EMPTIED, 'keys'].map(
    (table) => `CREATE TRIGGER IF NOT EXISTS ${table}_tombstone BEFORE INSERT ON ${table}
      WHEN NEW.namespace IN tombstones BEGIN SELECT RAISE(ABORT, 'NAMESPACE_DELETED'); END`,
  ),
].map((sql) => ({ sql, named: {} }))

/**
 * Inserts an empty grant so that no wallet can claim the deleted namespace's name: a login can claim only a namespace
 * without grants. Unlike the tombstone, this grant is included in backups.
 */
const RESERVE = `INSERT INTO grants (namespace, grantee, granted) VALUES (:namespace, '${LOGIN_CLAIM}', '')
  ON CONFLICT DO NOTHING RETURNING *`

const DELETE = [
  `UPDATE keys SET revoked = ifnull(revoked, ${NOW}), name = '', version = version + 1
    WHERE namespace = :namespace RETURNING ${KEY_COLUMNS}`,
  // Revoke wallets' API keys by advancing their serial numbers. The keys are derived, not stored, so an old key would
  // otherwise work again when its wallet regains rights.
  `INSERT INTO wallet_keys SELECT :namespace, wallet, 2 FROM (
      SELECT substr(owner, 8) AS wallet FROM owners WHERE namespace = :namespace AND owner GLOB 'wallet:*'
      UNION SELECT wallet FROM refresh_tokens WHERE namespace = :namespace
      UNION SELECT wallet FROM wallet_keys WHERE namespace = :namespace
    ) WHERE true ON CONFLICT DO UPDATE SET key_number = key_number + 1 RETURNING *`,
  ...[...EMPTIED, 'deeds', 'used_namespaces'].map(
    (table) => `DELETE FROM ${table} WHERE namespace = :namespace`,
  ),
  RESERVE,
  'INSERT INTO tombstones VALUES (:namespace)',
]
const REOPEN = ['tombstones', 'grants'].map((table) => `DELETE FROM ${table} WHERE namespace = :namespace`)

interface NamespaceChangesComponents {
  readonly system: Pick<SystemDatabase, 'write'>
  readonly stateMachine: Pick<NodeStateMachine, 'tombstones'>
  readonly kv: Pick<KvMachine, 'exists' | 'appliedIndex'>
}

export class NamespaceChanges {
  readonly #components: NamespaceChangesComponents

  constructor(components: NamespaceChangesComponents) {
    this.#components = components
  }

  /** When the namespace was deleted. Undefined unless it has a tombstone on this node. */
  deletedMs(namespace: string): number | undefined {
    return this.#components.stateMachine.tombstones.records.get(namespace)?.deletedMs
  }

  /** Deletes the namespace unless it already has a tombstone. This node must have caught up with the log first. */
  async delete(namespace: string, principal: Principal, limits: SystemLimits): Promise<void> {
    if (this.deletedMs(namespace) !== undefined) return
    const entry = addAuditEntry({ principal, namespace, what: 'namespace deleted', about: namespace })
    const statements = [...ALL_SCHEMAS, LIMITS_SCHEMA, ...SCHEMA, ...bound(DELETE, namespace), ...entry]
    await this.#write({ namespace, action: NamespaceAction.DELETE }, statements, limits)
  }

  /**
   * Reopens a deleted namespace by removing its tombstone, if it has one. Also restores its owner, login claim, apps
   * and limits from a backup's `rows`, but not API keys or other grants, which may have been revoked since.
   */
  async reopen(namespace: string, rows: readonly AccessRow[], limits: CallLimits): Promise<void> {
    if (this.deletedMs(namespace) === undefined) return
    const restored = rows
      .filter(({ table, row }) => row.namespace === namespace && EMPTIED.includes(table))
      .filter(({ row }) => (row.grantee ?? LOGIN_CLAIM) === LOGIN_CLAIM)
      .map(insertionOf)
    const statements = [...bound(REOPEN, namespace), ...restored, ...bound([RESERVE], namespace)]
    await this.#write({ namespace, action: NamespaceAction.REOPEN }, statements, limits)
  }

  /** Removes deleted data from the replicated state, except from the pages of the namespace's own database. */
  async erase(namespace: string, limits: CallLimits): Promise<void> {
    await this.#write(
      { namespace, action: NamespaceAction.ERASE, keepsFailures: true },
      [{ sql: 'VACUUM', named: {} }],
      limits,
    )
  }

  async #write(
    change: Omit<NamespaceChange, 'seen'>,
    statements: readonly SystemStatement[],
    limits: SystemLimits,
  ) {
    const { system, stateMachine, kv } = this.#components
    const seen = stateMachine.tombstones.records.get(change.namespace)?.index ?? 0
    const deadlineMs = performance.now() + limits.timeoutMs
    // If the namespace was deleted, wait until the key-value store has purged its keys and removed the purge marker. A
    // missing marker proves this only once the store has applied the deletion, so check its applied index too.
    while (kv.appliedIndex < seen || (await kv.exists(PURGING, Buffer.from(change.namespace)))) {
      if (performance.now() > deadlineMs) throw callTimeout(limits.timeoutMs, 'not-applied')
      await sleep(PURGE_POLL_MS)
    }
    await system.write(statements, limits, { ...change, seen }).catch((error: unknown) => {
      // `NAMESPACE_DELETED` is harmless here. It means that the tombstone has changed since it was read, because an
      // earlier attempt or another caller has already made the same change.
      if (!hasErrorCode(error, 'NAMESPACE_DELETED')) throw error
    })
  }
}

function bound(texts: readonly string[], namespace: string): SystemStatement[] {
  return texts.map((sql) => ({ sql, named: { namespace } }))
}
