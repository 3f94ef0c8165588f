/**
 * Restores a validated backup. Each namespace is replaced in stages: first its database, atomically, and then its keys
 * and topics.
 */
import { MAINTAINER } from '../../api/access/index.ts'
import type { CallOptions, DatabaseService, StorageService } from '../../api/index.ts'
import type { AccessCopy, AccessRow, NamespaceChanges } from '../../auth/index.ts'
import { DebrosError } from '../../base/index.ts'
import type { CallLimits } from '../../cluster/index.ts'
import { logName } from '../../feeds/index.ts'
import type { KvOperation } from '../../kv/operations/index.ts'
import type { DurableTopics, OldMessage, TopicOrigin } from '../../pubsub/index.ts'
import type { DeploymentStore } from '../../services/index.ts'
import { emptyDatabase, type SqlMachine } from '../../sql/index.ts'
import { asAsync, type BackupFile, linesIn, type OpenedBackup, partOf } from '../format/index.ts'
import { listEntries } from './entries.ts'
import { lockOf, revokeLocks } from './locks.ts'
import {
  type BackupTopicLine,
  deploymentItemOf,
  type Put,
  putOf,
  type RestorePlan,
  topicLineOf,
} from './plan.ts'

/** The timeout for each write of a restore, long enough to outlast a leader election. */
const WRITE_TIMEOUT_MS = 60_000
/** Limits of one batch of messages. */
const BATCH_MESSAGES = 500
const BATCH_MESSAGE_BYTES = 640 * 1024

export interface RestorationComponents {
  readonly database: Pick<DatabaseService, 'load'>
  readonly storage: Pick<StorageService, 'get' | 'list' | 'batch'>
  readonly kept: Pick<
    DurableTopics,
    'pages' | 'catchUp' | 'announce' | 'replace' | 'addOld' | 'noteOrigins' | 'spread'
  >
  readonly sql: Pick<SqlMachine, 'stats'>
  readonly access: AccessCopy
  readonly deployments: Pick<DeploymentStore, 'restore'>
  readonly namespaceChanges: Pick<NamespaceChanges, 'deletedMs' | 'reopen'>
}

interface RestorationInit {
  readonly plan: RestorePlan
  readonly signal: AbortSignal | undefined
  /** The rows of the plan's access data that are new to this cluster. */
  readonly foreign: readonly AccessRow[]
  /** Whether to leave those rows out. */
  readonly keepsAccess: boolean
}

export class Restoration {
  readonly #components: RestorationComponents
  readonly #plan: RestorePlan
  readonly #limits: CallLimits
  readonly #foreign: readonly AccessRow[]
  readonly #keepsAccess: boolean
  /**
   * The data for translating each topic's old cursors, by namespace and topic. It is held until the topic's messages
   * are restored, because a backup lists all topics before any messages.
   */
  readonly #origins = new Map<string, Map<string, TopicOrigin>>()
  /** The parts restored so far, for error messages. */
  readonly done: string[] = []
  isBegun = false
  keys = 0
  messages = 0
  access: 'taken' | 'kept' = 'kept'

  constructor(components: RestorationComponents, { plan, signal, foreign, keepsAccess }: RestorationInit) {
    this.#components = components
    this.#plan = plan
    this.#foreign = foreign
    this.#keepsAccess = keepsAccess
    this.#limits = { timeoutMs: WRITE_TIMEOUT_MS, signal }
  }

  /** Restores the backup, or only `namespace` if given. */
  async run({ about, files }: OpenedBackup, namespace: string | undefined): Promise<void> {
    await this.#announceTopics()
    // Restore owners and rights first, so that nobody can claim a namespace after its data is restored.
    await this.#restoreAccess(about.cluster, namespace ?? about.namespace)
    await this.#announceTopics() // of the namespaces that were deleted until now
    await this.#clear()
    const groups = new Groups(files, this.#plan)
    for await (const { kind, namespace: name, file, rest } of groups) {
      this.#limits.signal?.throwIfAborted()
      if (kind === 'sql') await this.#load(name, file.chunks, file.bytes)
      else if (kind === 'keys') {
        const puts = linesOf(rest, putOf)
        this.keys += await replaceKeys(this.#components.storage, { namespace: name, puts }, this.#limits)
      } else await this.#restoreTopics(name, linesOf(rest, topicLineOf), about)
      this.done.push(`${PART_NAMES[kind]} of ${name}`)
    }
    const { kept } = this.#components
    for (const [name, origins] of this.#origins) await kept.noteOrigins(name, origins, this.#limits)
    if (this.#origins.size > 0) await kept.spread()
    // Last, so that every holder that may have read replaced data loses its lock.
    for (const name of this.#plan.namespaces.keys())
      await revokeLocks(this.#components.storage, asMaintainer(name, this.#limits))
  }

  async restoreDeployments({ files }: OpenedBackup): Promise<void> {
    for await (const file of files) {
      if (partOf(file.name).kind !== 'deployments') continue
      this.#limits.signal?.throwIfAborted()
      for await (const line of linesIn(file))
        await this.#components.deployments.restore(deploymentItemOf(line))
    }
  }

  /** Call this before any data is replaced, because it fails if a member is down. */
  async #announceTopics(): Promise<void> {
    const { kept, namespaceChanges } = this.#components
    await kept.catchUp(this.#limits)
    for (const [name, { hasTopics }] of this.#plan.namespaces)
      if (hasTopics && namespaceChanges.deletedMs(name) === undefined) await kept.announce(name, this.#limits)
  }

  async #restoreAccess(cluster: Parameters<AccessCopy['foreignTo']>[0], namespace: string | undefined) {
    const { access, namespaceChanges } = this.#components
    const names = [...this.#plan.namespaces.keys()]
    const leftOut = new Set(this.#keepsAccess ? this.#foreign : [])
    if (leftOut.size > 0) await access.noteInUse(names, this.#limits)
    const rows = this.#plan.access.filter((one) => !leftOut.has(one))
    for (const name of names.filter((one) => namespaceChanges.deletedMs(one) !== undefined)) {
      this.isBegun = true
      await namespaceChanges.reopen(name, rows, this.#limits)
    }
    if (this.#keepsAccess || this.#foreign.length === 0) return
    this.isBegun = true
    await access.add(this.#foreign, this.#limits)
    await access.taken(cluster, namespace, this.#limits)
    this.access = 'taken'
    this.done.push('API keys and rights')
  }

  /** In the restored namespaces, deletes the data that the backup will not overwrite. */
  async #clear(): Promise<void> {
    const { sql, storage, kept } = this.#components
    this.isBegun = true
    const filled = new Set(
      (await sql.stats()).namespaces.flatMap(({ name, sizeBytes }) => (sizeBytes > 0 ? [name] : [])),
    )
    for (const [namespace, { hasSql, hasKeys }] of this.#plan.namespaces) {
      if (!hasSql && filled.has(namespace)) {
        const page = emptyDatabase()
        await this.#load(namespace, [page], page.length)
      }
      if (!hasKeys) await replaceKeys(storage, { namespace, puts: asAsync([]) }, this.#limits)
      for (const topic of kept.pages.topics(namespace))
        await kept.replace({ namespace, topic }, undefined, this.#limits)
    }
  }

  async #load(namespace: string, chunks: BackupFile['chunks'], bytes: number): Promise<void> {
    const options = { ...asMaintainer(namespace, this.#limits), bytesMax: bytes }
    const { results } = await this.#components.database.load(asAsync(chunks), { ...options, isBackup: true })
    const failure = results.find((result) => result.kind === 'error')
    if (failure !== undefined) throw new DebrosError('LOAD_FAILED', failure.message)
  }

  async #restoreTopics(
    namespace: string,
    lines: AsyncIterable<BackupTopicLine>,
    { cluster, index }: OpenedBackup['about'],
  ): Promise<void> {
    const { kept } = this.#components
    const source = { log: logName(cluster.id), through: index, messages: 0 }
    const origins = this.#origins.get(namespace) ?? new Map<string, TopicOrigin>()
    this.#origins.set(namespace, origins)
    let groups: OldMessage[][] = []
    let bytes = 0
    let count = 0
    const write = async (): Promise<void> => {
      if (count > 0) await kept.addOld(namespace, groups, this.#limits)
      this.messages += count
      groups = []
      bytes = 0
      count = 0
    }
    for await (const line of lines) {
      if ('keep' in line) {
        await kept.replace({ namespace, topic: line.topic }, line.keep, this.#limits)
        if (line.start !== undefined) origins.set(line.topic, { ...source, ...line.start })
        continue
      }
      const origin = origins.get(line.topic)
      if (origin !== undefined) origins.set(line.topic, { ...origin, messages: origin.messages + 1 })
      if (count === BATCH_MESSAGES || bytes + line.data.length > BATCH_MESSAGE_BYTES) await write()
      const last = groups.at(-1)
      if (last?.[0]?.publishedMs === line.publishedMs) last.push(line)
      else groups.push([line])
      bytes += line.data.length
      count++
    }
    await write()
  }
}

function asMaintainer(namespace: string, { timeoutMs, signal }: CallLimits): CallOptions {
  return { namespace, timeoutMs, principal: MAINTAINER, ...(signal && { signal }) }
}

const PART_NAMES = { sql: 'SQL', keys: 'keys', topics: 'topics' } as const

async function* linesOf<T>(
  files: AsyncIterable<BackupFile>,
  parse: (line: Record<string, unknown>) => T,
): AsyncGenerator<T> {
  for await (const file of files) for await (const line of linesIn(file)) yield parse(line)
}

interface Group {
  readonly kind: 'sql' | 'keys' | 'topics'
  readonly namespace: string
  readonly file: BackupFile
  /** The consecutive files of the same backup section, starting with `file`. */
  readonly rest: AsyncIterable<BackupFile>
}

/** Groups consecutive files of the same backup section. Each group is drained before the next one starts. */
class Groups implements AsyncIterable<Group> {
  readonly #files: AsyncIterator<BackupFile>
  readonly #plan: RestorePlan
  #next: Omit<Group, 'rest'> | undefined

  constructor(files: AsyncIterable<BackupFile>, plan: RestorePlan) {
    this.#files = files[Symbol.asyncIterator]()
    this.#plan = plan
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Group> {
    try {
      await this.#advance()
      while (this.#next !== undefined) {
        const group = this.#next
        if (group.kind === 'sql') {
          yield { ...group, rest: asAsync([]) }
          await this.#advance()
        } else yield { ...group, rest: this.#sameAs(group) }
      }
    } finally {
      await this.#files.return?.()
    }
  }

  async *#sameAs({ kind, namespace }: Omit<Group, 'rest'>): AsyncGenerator<BackupFile> {
    while (this.#next?.kind === kind && this.#next.namespace === namespace) {
      yield this.#next.file
      await this.#advance()
    }
  }

  /** Skips to the next wanted file. */
  async #advance(): Promise<void> {
    for (;;) {
      const next = await this.#files.next()
      this.#next = undefined
      if (next.done === true) return
      const part = partOf(next.value.name)
      if (!('namespace' in part) || !this.#plan.namespaces.has(part.namespace)) continue
      this.#next = { ...part, file: next.value }
      return
    }
  }
}

const BATCH_OPERATIONS = 1_000
const BATCH_BYTES = 640 * 1024

/**
 * Replaces a namespace's keys with those of a backup. It merges the two sorted lists, so at most a page of keys is in
 * memory. A key in both lists is overwritten, and never temporarily missing.
 */
async function replaceKeys(
  storage: RestorationComponents['storage'],
  { namespace, puts }: { readonly namespace: string; readonly puts: AsyncIterable<Put> },
  limits: CallLimits,
): Promise<number> {
  const options = asMaintainer(namespace, limits)
  const existing = keysOf(storage, options)
  let batch: KvOperation[] = []
  let batchBytes = 0
  const flush = async (): Promise<void> => {
    if (batch.length > 0) await storage.batch(batch, options)
    batch = []
    batchBytes = 0
  }
  const add = async (operation: KvOperation): Promise<void> => {
    const bytes = operation.key.length + (operation.kind === 'put' ? operation.value.length : 0)
    if (batch.length === BATCH_OPERATIONS || batchBytes + bytes > BATCH_BYTES) await flush()
    batch.push(operation)
    batchBytes += bytes
  }
  let old = await existing.next()
  let count = 0
  for await (const put of puts) {
    if (lockOf(put) !== undefined) continue
    for (; old.done !== true && Buffer.compare(old.value, put.key) < 0; old = await existing.next())
      await add({ kind: 'delete', key: old.value })
    if (old.done !== true && Buffer.compare(old.value, put.key) === 0) old = await existing.next()
    await add(put)
    count++
  }
  for (; old.done !== true; old = await existing.next()) await add({ kind: 'delete', key: old.value })
  await flush()
  return count
}

/** Lists the keys to replace: all but the tickets of locks. */
async function* keysOf(
  storage: RestorationComponents['storage'],
  options: CallOptions,
): AsyncGenerator<Uint8Array, void> {
  for await (const entry of listEntries(storage, { ...options, keysOnly: true })) {
    // The listing omits values, and only an empty one makes a ticket.
    if (lockOf(entry) === undefined || (await storage.get(entry.key, options))?.value.length) yield entry.key
  }
}
