/** Inspects namespaces for backups: whether they have any data, and what a SQL backup omits. */

import { DEFAULT_NAMESPACE, DebrosError, isNamespace, SYSTEM_NAMESPACE } from '../../base/index.ts'
import type { KvMachine } from '../../kv/index.ts'
import { streamName, topicOf } from '../../pubsub/index.ts'
import type { SqlMachine } from '../../sql/index.ts'

export interface Stores {
  readonly sql: Pick<SqlMachine, 'stats' | 'query'>
  readonly kv: Pick<KvMachine, 'list' | 'streams'>
}

/** Whether the namespace has a database, keys or durable topics. */
export async function hasData({ sql, kv }: Stores, namespace: string): Promise<boolean> {
  return (
    (await sql.stats()).namespaces.some(({ name, sizeBytes }) => name === namespace && sizeBytes > 0) ||
    kv.streams.names(namespace).some((name) => topicOf(name) !== undefined) ||
    (await kv.list(namespace, { limit: 1, keysOnly: true })).entries.length > 0
  )
}

/**
 * Throws `NAMESPACE_NOT_FOUND` unless the namespace has data, an API key or an owner. Namespaces are created
 * implicitly, so without this check a misspelt name would be treated as an empty namespace. The error does not reveal
 * the names of other namespaces.
 */
export async function checkKnown(stores: Stores, namespace: string): Promise<void> {
  if (namespace === DEFAULT_NAMESPACE || (await hasData(stores, namespace))) return
  const statements = ['keys', 'owners'].map((table) => ({
    sql: `SELECT 1 FROM ${table} WHERE namespace = ? LIMIT 1`,
    positional: [namespace],
    named: {},
  }))
  const results = await stores.sql.query(SYSTEM_NAMESPACE, statements)
  if (results.some((result) => result.kind === 'rows' && result.values.length > 0)) return
  throw new DebrosError('NAMESPACE_NOT_FOUND', `no such namespace: ${namespace}`)
}

/** The most names to list. The rest are only counted, because each wallet may have a namespace. */
const NAMES_MAX = 3

export interface LeftOutComponents {
  readonly sql: Stores['sql']
  readonly kv: Pick<KvMachine, 'hasKeys' | 'list' | 'streams'>
}

interface LeftOutOptions {
  readonly namespace: string
  /** Whether the caller may know the names of other namespaces. */
  readonly showsNames: boolean
}

/** Lists what the backup omits, as phrases such as `the key-value store`. Empty if it omits nothing. */
export async function leftOutOf(
  { sql, kv }: LeftOutComponents,
  { namespace, showsNames }: LeftOutOptions,
): Promise<readonly string[]> {
  const { namespaces } = await sql.stats()
  const filled = namespaces.flatMap(({ name, sizeBytes }) => (sizeBytes > 0 ? [name] : []))
  const others = filled.filter((name) => name !== namespace && isNamespace(name))
  // `hasKeys` fails while the KV store is being repaired. Assume that there are keys in that case, because an unused
  // store would not need repair.
  const hasKeys = await kv.hasKeys().catch(() => true)
  const hasAccess = filled.includes(SYSTEM_NAMESPACE) && (await hasAccessTables(sql))
  return [
    ...(others.length > 0 ? [`the SQL data of ${describe(others.sort(), showsNames)}`] : []),
    ...(hasKeys ? ['the key-value store (debros storage export)'] : []),
    ...(kv.streams.size(streamName('')) > 0 ? ['kept topics'] : []),
    ...(hasAccess ? ['API keys and the rights of wallets'] : []),
  ]
}

/**
 * Whether the system database has access-control tables. `limits` does not count, because an upgrade creates it even in
 * a cluster without API keys. The same goes for `used_namespaces`, which a restore creates.
 */
async function hasAccessTables(sql: Stores['sql']): Promise<boolean> {
  const statement = {
    sql: `SELECT 1 FROM sqlite_schema WHERE name NOT IN ('limits', 'used_namespaces')`,
    positional: [],
    named: {},
  }
  const [result] = await sql.query(SYSTEM_NAMESPACE, [statement]).catch(() => [])
  return result?.kind !== 'rows' || result.values.length > 0
}

function describe(names: readonly string[], showsNames: boolean): string {
  const shown = showsNames ? names.slice(0, NAMES_MAX) : []
  const rest = names.length - shown.length
  if (shown.length === 0) return rest === 1 ? 'another namespace' : `${rest} other namespaces`
  const more = rest > 0 ? [`${rest} more`] : []
  return `${names.length === 1 ? 'the namespace' : 'the namespaces'} ${[...shown, ...more].join(', ')}`
}
