/**
 * Backs up and restores access data: API keys, owners, wallet rights, limits and secrets.
 *
 * A restore must not bring back revoked access. If an API key is in a cluster's own backup but no longer in the
 * cluster, it has expired or been revoked. So a cluster never imports access data from its own backups, and imports
 * another cluster's access data only once.
 *
 * Nor must a restore open what a cluster already has to another cluster's users, unless the operator asks for that.
 */

import { detailsOf } from '../base/index.ts'
import type { CallLimits } from '../cluster/index.ts'
import type { SqlParameter } from '../sql/index.ts'
import { CONFIGURED_KEY_NAME } from './keys/key-ring.ts'
import {
  AUDIT_SCHEMA,
  FROM_GENERATION,
  GENERATION,
  GRANT_COLUMNS,
  KEY_COLUMNS,
  LIMIT_COLUMNS,
  NOW,
  namedRows,
  OWNER_COLUMNS,
  SCHEMA,
  type SystemRow,
  VALID,
  WALLET_KEY_COLUMNS,
} from './statements.ts'
import type { SystemDatabase, SystemStatement } from './system-database.ts'
import { LIMITS_SCHEMA } from './tenants/stored-limits.ts'
import { APPS_SCHEMA, LOGIN_SCHEMA } from './users/login-statements.ts'

/** A sentinel namespace name that means the whole cluster. */
const EVERYTHING = ''
const ROWS_AT_ONCE = 200

/** Records the clusters and namespaces whose access data was imported. */
const ORIGINS_SCHEMA = `CREATE TABLE IF NOT EXISTS origins (
  cluster TEXT, for_namespace TEXT, taken INTEGER NOT NULL, PRIMARY KEY (cluster, for_namespace)
) STRICT, WITHOUT ROWID`

/** Records the namespaces that got another cluster's data without its access data. */
const USED_SCHEMA: SystemStatement = {
  sql: 'CREATE TABLE IF NOT EXISTS used_namespaces (namespace TEXT PRIMARY KEY) STRICT, WITHOUT ROWID',
  named: {},
}

/**
 * The rows that show that a cluster is in use. Those without a namespace show it only for the cluster as a whole.
 * Configured keys and empty grants do not count, because a gateway stores them when it starts.
 */
const SIGNS_OF_USE = [
  { table: 'keys', columns: 'namespace, id', where: `${VALID} AND name <> '${CONFIGURED_KEY_NAME}'` },
  { table: 'owners', columns: 'namespace, owner, claimed' },
  { table: 'grants', columns: 'namespace, grantee, granted', where: "granted <> ''" },
  { table: 'refresh_tokens', columns: 'namespace' },
  { table: 'used_namespaces', columns: 'namespace' },
  { table: 'wallet_keys', columns: 'wallet, key_number' },
  { table: 'secrets', columns: 'secret_name', where: `secret_name = '${GENERATION}'` },
]

interface Table {
  readonly columns: readonly string[]
  /** The RETURNING columns, from which nodes update their in-memory `KeyRing`. */
  readonly returning?: string
  /** The ON CONFLICT clause. @default an existing row stays */
  readonly conflict?: string
  /** A SQL condition for importing a row. @default always */
  readonly onlyIf?: string
}

/**
 * The tables to back up, in restore order. Logins are omitted, because a restore could revive revoked ones. Wallets
 * have to log in again.
 */
const TABLES: Readonly<Record<string, Table>> = {
  // The backup's root secret replaces this cluster's, because the API keys of its wallets are derived from it.
  secrets: {
    columns: ['secret_name', 'value', 'created'],
    returning: 'secret_name',
    // Once an operator has replaced the secrets, any backup may hold the leaked ones.
    onlyIf: `NOT EXISTS (SELECT 1 ${FROM_GENERATION})`,
    conflict: "ON CONFLICT (secret_name) DO UPDATE SET value = excluded.value WHERE secret_name = 'root'",
  },
  used_nonces: { columns: ['nonce', 'login', 'expires'] },
  keys: {
    columns: KEY_COLUMNS.split(', '),
    returning: KEY_COLUMNS,
  },
  owners: { columns: ['namespace', 'owner', 'claimed'], returning: OWNER_COLUMNS },
  grants: { columns: ['namespace', 'grantee', 'granted', 'version'], returning: GRANT_COLUMNS },
  wallet_keys: {
    columns: ['namespace', 'wallet', 'key_number'],
    returning: WALLET_KEY_COLUMNS,
    conflict:
      'ON CONFLICT (namespace, wallet) DO UPDATE SET key_number = max(key_number, excluded.key_number)',
  },
  limits: { columns: LIMIT_COLUMNS.split(', '), returning: LIMIT_COLUMNS },
  apps: { columns: ['namespace', 'app', 'app_name', 'public_key', 'created'] },
  deeds: { columns: ['time', 'namespace', 'who', 'what', 'about'] },
}

export interface AccessRow {
  readonly table: string
  readonly row: SystemRow
}

interface Origin {
  readonly id: string
  readonly ancestors: readonly string[]
}

export class AccessCopy {
  readonly #system: Pick<SystemDatabase, 'read' | 'write'>
  readonly #cluster: Origin

  /** `cluster` identifies the local cluster. */
  constructor(system: Pick<SystemDatabase, 'read' | 'write'>, cluster: Origin) {
    this.#system = system
    this.#cluster = cluster
  }

  /** This cluster's identity. Its ancestors include every cluster from which it has imported access data. */
  async origin(): Promise<Origin> {
    const taken = await this.#rows('SELECT DISTINCT cluster FROM origins')
    const { id, ancestors } = this.#cluster
    return { id, ancestors: [...new Set([...ancestors, ...taken.map(({ cluster }) => String(cluster))])] }
  }

  /** Reads the local state. Secrets belong to the whole cluster, so they are omitted for a single namespace. */
  async read(namespace: string | undefined): Promise<readonly AccessRow[]> {
    const tables = await Promise.all(
      Object.entries(TABLES).map(async ([table, { columns }]) => {
        if (namespace !== undefined && !columns.includes('namespace')) return []
        const where = namespace === undefined ? '' : ' WHERE namespace = :namespace'
        const order = table === 'deeds' ? ' ORDER BY id' : ''
        const named: Readonly<Record<string, SqlParameter>> = namespace === undefined ? {} : { namespace }
        const rows = await this.#rows(`SELECT ${columns.join(', ')} FROM ${table}${where}${order}`, named)
        // The generation is this cluster's own, and 0.3.0 would take its row for a signing key.
        return rows.filter((row) => row.secret_name !== GENERATION).map((row) => ({ table, row }))
      }),
    )
    return tables.flat()
  }

  /**
   * Returns a predicate that tells whether a namespace's access data from `origin` is new to this cluster: the two
   * clusters have no common ancestry, and that data has not been imported before. Call the predicate with undefined for
   * cluster-wide data.
   */
  async foreignTo(origin: Origin): Promise<(namespace: string | undefined) => boolean> {
    const theirs = [origin.id, ...origin.ancestors]
    if ([this.#cluster.id, ...this.#cluster.ancestors].some((id) => theirs.includes(id))) return () => false
    const taken = await this.#rows('SELECT cluster, for_namespace FROM origins')
    const theirRows = taken.filter(({ cluster }) => theirs.includes(String(cluster)))
    const scopes = new Set(theirRows.map((row) => String(row.for_namespace)))
    return (namespace = EVERYTHING) => !scopes.has(EVERYTHING) && !scopes.has(namespace)
  }

  /**
   * The namespaces that have credentials or sign-ins of their own, and '' if only the cluster as a whole has. Rows that
   * are also in `backup` do not count, because an interrupted restore may have imported them. This node must have caught
   * up with the log first.
   */
  async inUse(backup: readonly AccessRow[]): Promise<readonly string[]> {
    const used = new Set<string>()
    for (const { table, columns, where = 'true' } of SIGNS_OF_USE) {
      const textOf = (row: SystemRow): string => JSON.stringify(columns.split(', ').map((name) => row[name]))
      const theirs = new Set(backup.flatMap((one) => (one.table === table ? [textOf(one.row)] : [])))
      for (const row of await this.#rows(`SELECT DISTINCT ${columns} FROM ${table} WHERE ${where}`))
        if (!theirs.has(textOf(row))) used.add(String(row.namespace ?? EVERYTHING))
    }
    return [...used]
  }

  /** Records that namespaces are in use. Otherwise, one that an interrupted restore has emptied would seem new. */
  async noteInUse(namespaces: readonly string[], limits: CallLimits): Promise<void> {
    const sql = 'INSERT OR IGNORE INTO used_namespaces SELECT value FROM json_each(:names)'
    await this.#system.write([USED_SCHEMA, { sql, named: { names: JSON.stringify(namespaces) } }], limits)
  }

  /** Inserts the missing rows. Can be retried until {@link taken} is called. */
  async add(rows: readonly AccessRow[], limits: CallLimits): Promise<void> {
    const schemas = rows.some(({ table }) => table === 'limits')
      ? [...ALL_SCHEMAS, LIMITS_SCHEMA]
      : ALL_SCHEMAS
    for (let at = 0; at < rows.length; at += ROWS_AT_ONCE) {
      const statements = rows.slice(at, at + ROWS_AT_ONCE).map(insertionOf)
      await this.#system.write([...schemas, ...statements], limits)
    }
  }

  /**
   * Records that the import from this cluster is complete. Later restores do not repeat it, because an API key that is
   * missing by then has expired or been revoked.
   */
  async taken({ id }: Origin, namespace: string | undefined, limits: CallLimits): Promise<void> {
    const sql = `INSERT INTO origins (cluster, for_namespace, taken) VALUES (:id, :scope, ${NOW}) ON CONFLICT DO NOTHING`
    const named = { id, scope: namespace ?? EVERYTHING }
    const schema = { sql: ORIGINS_SCHEMA, named: {} }
    await this.#system.write([schema, { sql, named }], limits)
  }

  async #rows(sql: string, named: Readonly<Record<string, SqlParameter>> = {}) {
    const [result] = (await this.#system.read([{ sql, named }])) ?? []
    // A table that does not exist has no rows.
    if (result === undefined || (result.kind === 'error' && detailsOf(result).reason === 'no-such-table'))
      return []
    if (result.kind !== 'rows') throw new Error('the database of API keys cannot be read')
    return namedRows(result)
  }
}

export const ALL_SCHEMAS: readonly SystemStatement[] = [
  ...SCHEMA,
  ...LOGIN_SCHEMA,
  APPS_SCHEMA,
  USED_SCHEMA,
  { sql: AUDIT_SCHEMA, named: {} },
]

/** Whether a table can be in a backup. */
export function isAccessTable(name: unknown): name is string {
  return typeof name === 'string' && Object.hasOwn(TABLES, name)
}

export function insertionOf({ table, row }: AccessRow): SystemStatement {
  const { columns, returning, onlyIf = 'true', conflict = 'ON CONFLICT DO NOTHING' } = TABLES[table] as Table // it was checked
  const named = Object.fromEntries(columns.map((column) => [column, row[column] ?? null]))
  const values = columns.map((column) => `:${column}`)
  // Audit log entries have no unique key in a backup, so duplicates are detected by comparing all columns.
  const source =
    table === 'deeds'
      ? `SELECT ${values.join(', ')} WHERE NOT EXISTS (SELECT 1 FROM deeds WHERE ${columns.map((name) => `${name} = :${name}`).join(' AND ')})`
      : `SELECT ${values.join(', ')} WHERE ${onlyIf} ${conflict}`
  const end = returning === undefined ? '' : ` RETURNING ${returning}`
  return { sql: `INSERT INTO ${table} (${columns.join(', ')}) ${source}${end}`, named }
}
