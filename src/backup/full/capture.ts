/** Takes copy-on-write snapshots of everything that callers have stored, as of one log entry. */
import type { AccessCopy, AccessRow } from '../../auth/index.ts'
import { isNamespace } from '../../base/index.ts'
import type { NodeStateMachine } from '../../cluster/index.ts'
import type { KvContent, KvMachine, KvSnapshot } from '../../kv/index.ts'
import { topicOf } from '../../pubsub/index.ts'
import { type DeploymentItem, DeploymentReader } from '../../services/index.ts'
import { type SqlMachine, type SqlSnapshot, withJournalMode } from '../../sql/index.ts'
import { type BackupFile, type BackupLine, bytesToJson, listFiles } from '../format/index.ts'

export interface CaptureComponents {
  readonly stateMachine: Pick<NodeStateMachine, 'withApplyPaused' | 'tombstones' | 'featureLevel'>
  readonly sql: Pick<SqlMachine, 'stats' | 'query' | 'snapshotDatabase'>
  readonly kv: Pick<KvMachine, 'snapshot'>
  readonly access: Pick<AccessCopy, 'read'>
}

interface CapturedDatabase {
  readonly namespace: string
  readonly bytes: number
  readonly snapshot: SqlSnapshot
}

interface Captured {
  readonly index: number
  readonly files: AsyncIterable<BackupFile>
  /** Releases the snapshots. Idempotent. */
  readonly release: () => void
}

export async function capture(
  { stateMachine, sql, kv, access }: CaptureComponents,
  namespace: string | undefined,
): Promise<Captured> {
  // Warm up before pausing log application, because the first read of a database has to start a thread.
  await access.read(namespace)
  return await stateMachine.withApplyPaused(async (index) => {
    const databases: CapturedDatabase[] = []
    let keys: KvSnapshot | undefined
    const release = (): void => {
      for (const { snapshot } of databases.splice(0)) snapshot.release()
      keys?.release()
      keys = undefined
    }
    try {
      const { namespaces } = await sql.stats()
      for (const { name, sizeBytes: bytes } of namespaces) {
        const isWanted = isNamespace(name) && (namespace === undefined || name === namespace)
        if (!isWanted || bytes === 0) continue
        databases.push({ namespace: name, bytes, snapshot: await sql.snapshotDatabase(name) })
      }
      keys = await kv.snapshot()
      const rows = await access.read(namespace)
      // Filter out deleted namespaces, whose keys may not be purged yet.
      const records = new Map(stateMachine.tombstones.records)
      const isWanted = (name: string) =>
        name === (namespace ?? name) && records.get(name)?.deletedMs === undefined
      const deployments = namespace === undefined ? await new DeploymentReader(sql).capture() : undefined
      const lines = deployments && deploymentLines(deployments, stateMachine.featureLevel)
      return { index, files: filesOf([...databases], keys, { rows, isWanted }, lines), release }
    } catch (error) {
      release()
      throw error
    }
  })
}

async function* filesOf(
  databases: readonly CapturedDatabase[],
  keys: KvSnapshot,
  { rows, isWanted }: { readonly rows: readonly AccessRow[]; readonly isWanted: (name: string) => boolean },
  deployments: AsyncIterable<BackupLine> | undefined,
): AsyncGenerator<BackupFile> {
  yield* listFiles(rows.map(accessLine))
  for (const { namespace, bytes, snapshot } of databases) {
    // Turn off WAL mode, so that the file can be opened in a read-only directory.
    yield { name: `sql/${namespace}.sqlite`, bytes, chunks: withJournalMode(snapshot.chunks(), 'delete') }
  }
  yield* listFiles(linesOf(keys, isWanted))
  if (deployments !== undefined) yield* listFiles(deployments)
}

async function* deploymentLines(
  items: AsyncIterable<DeploymentItem>,
  featureLevel: number,
): AsyncGenerator<BackupLine> {
  for await (const { data, ...item } of items)
    yield {
      part: { kind: 'deployments' },
      content: { ...item, featureLevel, data: { base64: Buffer.from(data).toString('base64') } },
    }
}

function accessLine({ table, row }: AccessRow): BackupLine {
  const values = Object.entries(row).map(([name, value]) => [
    name,
    value instanceof Uint8Array ? { base64: Buffer.from(value).toString('base64') } : value,
  ])
  return { part: { kind: 'access' }, content: { table, row: Object.fromEntries(values) } }
}

async function* linesOf(keys: KvSnapshot, isWanted: (name: string) => boolean): AsyncGenerator<BackupLine> {
  for await (const step of keys.contents()) {
    for (const content of step) {
      const { namespace } = content.kind === 'key' ? content : content.stream
      if (!isWanted(namespace)) continue
      const line = lineOf(content)
      if (line !== undefined) yield line
    }
  }
}

function lineOf(content: KvContent): BackupLine | undefined {
  if (content.kind === 'key') {
    const { namespace, key, value, ttlMs } = content
    const line = { key: bytesToJson(key), value: bytesToJson(value), ...(ttlMs !== undefined && { ttlMs }) }
    return { part: { kind: 'keys', namespace }, content: line }
  }
  const { namespace, name } = content.stream
  const topic = topicOf(name)
  // Back up only durable topics. Other streams are useful only to this cluster's subscribers.
  if (topic === undefined) return undefined
  const part = { kind: 'topics', namespace } as const
  if (content.kind === 'stream') {
    const { limits: keep, since, first } = content
    return { part, content: { topic, keep, since, first } }
  }
  return { part, content: { topic, publishedMs: content.timeMs, data: bytesToJson(content.data) } }
}
