/** Validates a whole backup before any of it is restored, so that a restore does not fail halfway. */

import type { DatabaseService, RestoreOptions } from '../../api/index.ts'
import { type AccessRow, isAccessTable } from '../../auth/index.ts'
import { DEPLOYMENTS_LEVEL, DebrosError, errorMessage, hasErrorCode } from '../../base/index.ts'
import { checkKvCommand, type StreamLimits } from '../../kv/index.ts'
import type { KvOperation } from '../../kv/operations/index.ts'
import { checkTopic, type OldMessage, type TopicOrigin } from '../../pubsub/index.ts'
import type { DeploymentItem } from '../../services/index.ts'
import { createSqlScratch, type SqlValue } from '../../sql/index.ts'
import { asAsync, bytesFromJson, invalidBackup, linesIn, type OpenedBackup, partOf } from '../format/index.ts'

export interface RestorePlan {
  /** The backup's namespaces, and whether each has a database, key-value data and durable topics. */
  readonly namespaces: ReadonlyMap<string, { hasSql: boolean; hasKeys: boolean; hasTopics: boolean }>
  /**
   * The access data to restore (API keys, grants and so on). If a single namespace is restored, only that namespace's
   * rows.
   */
  readonly access: readonly AccessRow[]
  /**
   * The feature level that the backup's deployments need, since an older node deletes the chunks that it does not know.
   * Undefined if there are none to restore.
   */
  readonly deploymentsLevel: number | undefined
}

export type Put = Extract<KvOperation, { kind: 'put' }>

/**
 * Validates a backup and plans its restore, limited to `namespace` if given. Throws `BACKUP_FILE_INVALID`, or as {@link
 * DatabaseService.examine} does.
 */
export async function planRestore(
  { files }: OpenedBackup,
  database: Pick<DatabaseService, 'examine'>,
  { namespace: wanted, signal }: Pick<RestoreOptions, 'namespace' | 'signal'>,
): Promise<RestorePlan> {
  const namespaces = new Map<string, { hasSql: boolean; hasKeys: boolean; hasTopics: boolean }>()
  const access: AccessRow[] = []
  let deploymentsLevel: number | undefined
  let keysOf: string | undefined
  let last: Uint8Array | undefined
  for await (const file of files) {
    signal?.throwIfAborted()
    const part = partOf(file.name)
    if (part.kind === 'access') {
      for await (const line of linesIn(file)) {
        const row = accessRowOf(line)
        if (wanted === undefined || row.row.namespace === wanted) access.push(row)
      }
      continue
    }
    if (part.kind === 'deployments') {
      for await (const line of linesIn(file)) {
        deploymentItemOf(line)
        if (wanted === undefined) deploymentsLevel = Number(line.featureLevel) || DEPLOYMENTS_LEVEL
      }
      continue
    }
    const { namespace, kind } = part
    if (wanted !== undefined && namespace !== wanted) continue
    const about = namespaces.get(namespace) ?? { hasSql: false, hasKeys: false, hasTopics: false }
    namespaces.set(namespace, about)
    if (kind === 'sql') {
      about.hasSql = true
      await database
        .examine(asAsync(file.chunks), { bytesMax: file.bytes, isBackup: true, ...(signal && { signal }) })
        .catch((cause: unknown) => {
          if (!hasErrorCode(cause, 'SQL_IMAGE_INVALID')) throw cause
          throw new DebrosError('SQL_IMAGE_INVALID', `namespace ${namespace}: ${errorMessage(cause)}`, {
            cause,
          })
        })
    } else if (kind === 'topics') {
      for await (const line of linesIn(file)) if ('keep' in topicLineOf(line)) about.hasTopics = true
    } else {
      if (namespace !== keysOf && about.hasKeys)
        throw invalidBackup(`the keys of ${namespace} are not in one place`)
      if (namespace !== keysOf) last = undefined
      keysOf = namespace
      about.hasKeys = true
      for await (const line of linesIn(file)) {
        const put = putOf(line)
        checkKvCommand({ namespace, operations: [put] })
        // The restore merges these keys with the existing ones, which requires sorted input.
        if (last !== undefined && Buffer.compare(last, put.key) >= 0)
          throw invalidBackup(`${file.name} is not in order`)
        last = put.key
      }
    }
  }
  return { namespaces, access, deploymentsLevel }
}

export function deploymentItemOf({ app, kind, data }: Record<string, unknown>): DeploymentItem {
  const bytes = bytesFromJson(data)
  if (typeof app === 'string' && (kind === 'chunk' || kind === 'state') && bytes)
    return { app, kind, data: bytes }
  throw invalidBackup('it has a deployment that this version does not know')
}

export function putOf({ key, value, ttlMs }: Record<string, unknown>): Put {
  const [keyBytes, valueBytes] = [bytesFromJson(key), bytesFromJson(value)]
  if (keyBytes === undefined || valueBytes === undefined) throw invalidBackup('it has a key without a value')
  const put = { kind: 'put', key: keyBytes, value: valueBytes } as const
  return ttlMs === undefined ? put : { ...put, ttlMs: Number(ttlMs) }
}

interface DurableTopicLine {
  readonly topic: string
  readonly keep: StreamLimits
  /**
   * Where the topic's retained history starts. Undefined if the backup does not record it; subscribers with old cursors
   * then get a `reset`.
   */
  readonly start: Pick<TopicOrigin, 'since' | 'first'> | undefined
}

export type BackupTopicLine = DurableTopicLine | OldMessage

export function topicLineOf(line: Record<string, unknown>): BackupTopicLine {
  const { topic, keep, since, first, publishedMs, data } = line
  if (typeof topic !== 'string') throw invalidBackup('it has a topic without a name')
  checkTopic(topic)
  if (typeof keep === 'object' && keep !== null) {
    const { count, ageMs, bytes } = keep as Partial<StreamLimits>
    const limits = [count, bytes, ...(ageMs === undefined ? [] : [ageMs])]
    const start = [since, first].every(Number.isSafeInteger)
      ? { since: Number(since), first: Number(first) }
      : undefined
    if (limits.every((limit) => Number.isSafeInteger(limit) && Number(limit) > 0))
      return { topic, keep: { count: Number(count), ageMs, bytes: Number(bytes) }, start }
  }
  const bytes = bytesFromJson(data)
  if (bytes !== undefined && Number.isSafeInteger(publishedMs))
    return { topic, data: bytes, publishedMs: Number(publishedMs) }
  throw invalidBackup(`it has a message of the topic ${JSON.stringify(topic)} that cannot be read`)
}

function accessRowOf({ table, row }: Record<string, unknown>): AccessRow {
  if (!isAccessTable(table) || typeof row !== 'object' || row === null)
    throw invalidBackup('it has access rights that this version does not know')
  const values = Object.entries(row).map(([name, value]) => [name, sqlValueOf(value)])
  return { table, row: Object.fromEntries(values) }
}

function sqlValueOf(value: unknown): SqlValue {
  if (typeof value === 'object' && value !== null) {
    const bytes = bytesFromJson(value)
    if (bytes !== undefined) return bytes
  } else if (value === null || typeof value === 'string' || typeof value === 'number') return value
  throw invalidBackup('it has access rights that this version does not know')
}

/**
 * Validates a database file as an import does, without a node. A large file is copied to `directory`. Rejects with
 * `SQL_IMAGE_INVALID`. Returns the damaged virtual tables, which do not prevent an import.
 */
export async function checkDatabaseFile(
  chunks: AsyncIterable<Uint8Array>,
  directory: string,
  isBackup: boolean,
): Promise<readonly string[]> {
  await using copy = createSqlScratch({ directory })
  await copy.write(chunks)
  await copy.check(isBackup)
  return await copy.damagedTables()
}
