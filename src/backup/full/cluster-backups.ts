/**
 * Backups of the whole cluster, or of everything in one namespace. A restore writes through the log, like any caller, so
 * it works on a running cluster. It needs the file twice: to check it, and then to restore it.
 */
import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import type {
  CallOptions,
  ClusterBackup,
  DatabaseService,
  Restored,
  RestoreOptions,
} from '../../api/index.ts'
import type { AccessCopy, AccessRow } from '../../auth/index.ts'
import {
  checkNamespace,
  DebrosError,
  errorMessage,
  formatDuration,
  hasErrorCode,
  isNamespace,
  type Logger,
  paced,
} from '../../base/index.ts'
import { type Consensus, type FeatureLevel, limitsOf, type Router } from '../../cluster/index.ts'
import type { KvMachine } from '../../kv/index.ts'
import { BACKUP_IDLE_MS, checkKnown, LentChunks, type Stores } from '../../services/index.ts'
import type { SqlMachine } from '../../sql/index.ts'
import { BACKUP_VERSION, type OpenedBackup, openBackup, openLayers, writeBackup } from '../format/index.ts'
import { withStagingFile, writeDurably } from '../stores/staging.ts'
import { type CaptureComponents, capture } from './capture.ts'
import { planRestore, type RestorePlan } from './plan.ts'
import { Restoration, type RestorationComponents } from './restoration.ts'

/** Throttles the backup, to leave time for writes and the network. */
const PACE = { parts: 4, usingIsWork: false }

/**
 * The limit on concurrent backups, each of which pins a snapshot. Two are allowed, so that a scheduled backup never
 * makes a manual one fail.
 */
const BACKUPS_MAX = 2

/** The most namespaces that an error message lists. */
const NAMES_MAX = 5

interface ClusterBackupsComponents extends CaptureComponents, RestorationComponents {
  readonly consensus: Pick<Consensus, 'readIndex'>
  readonly router: Pick<Router, 'attempt'>
  readonly featureLevel: Pick<FeatureLevel, 'untilServed' | 'require'>
  readonly sql: Pick<SqlMachine, 'stats' | 'query' | 'snapshotDatabase'>
  readonly kv: CaptureComponents['kv'] & Stores['kv'] & Pick<KvMachine, 'sizes'>
  readonly database: Pick<DatabaseService, 'load' | 'examine'>
  readonly access: AccessCopy
  readonly logger: Logger
}

export interface ClusterBackupsInit {
  readonly servedBy: () => string
  readonly version: string
  /** Where to keep a backup while it is restored. */
  readonly stagingDirectory: string
}

export class ClusterBackups {
  readonly #components: ClusterBackupsComponents
  readonly #init: ClusterBackupsInit
  #activeBackups = 0
  #isRestoring = false

  constructor(components: ClusterBackupsComponents, init: ClusterBackupsInit) {
    this.#components = components
    this.#init = init
  }

  /** See {@link ClusterService.backup}. */
  async backup(options: CallOptions = {}): Promise<ClusterBackup> {
    const namespace = options.namespace === undefined ? undefined : checkNamespace(options.namespace)
    if (this.#activeBackups >= BACKUPS_MAX) throw busy('too many backups of the cluster are being taken')
    this.#activeBackups++
    try {
      await this.#catchUp(options)
      if (namespace !== undefined) await checkKnown(this.#components, namespace)
      const { index, files, release } = await capture(this.#components, namespace)
      const cluster = await this.#components.access.origin().catch((error: unknown) => {
        release()
        throw error
      })
      const about = {
        format: 'debros backup' as const,
        version: BACKUP_VERSION,
        cluster,
        ...(namespace !== undefined && { namespace }),
        index,
        timeMs: Date.now(),
        madeBy: this.#init.version,
      }
      const chunks = new LentChunks(paced(writeBackup(about, files), PACE), {
        release: () => {
          this.#activeBackups--
          release()
        },
        idleMs: BACKUP_IDLE_MS,
        expired: () => new DebrosError('BACKUP_EXPIRED', 'the backup was not read for too long'),
      })
      return { servedBy: this.#init.servedBy(), index, chunks }
    } catch (error) {
      this.#activeBackups--
      throw error
    }
  }

  async #catchUp(options: CallOptions): Promise<number> {
    const { consensus, router } = this.#components
    return await router.attempt((remaining) => consensus.readIndex(remaining), limitsOf(options), 'read')
  }

  /** See {@link ClusterService.restore}. */
  async restore(source: AsyncIterable<Uint8Array>, options: RestoreOptions = {}): Promise<Restored> {
    if (options.namespace !== undefined) checkNamespace(options.namespace)
    if (![undefined, 'import', 'keep'].includes(options.access))
      throw new DebrosError('REQUEST_INVALID', 'access must be "import" or "keep"')
    if (this.#isRestoring) throw busy('another backup is being restored through this node')
    this.#isRestoring = true
    const { stagingDirectory } = this.#init
    try {
      return await withStagingFile(join(stagingDirectory, '.cluster-restore.part'), async (path) => {
        const { chunks } = await openLayers(source)
        await writeDurably(path, chunks).catch((cause: unknown) => {
          if (!hasErrorCode(cause, 'ENOSPC') && !hasErrorCode(cause, 'EDQUOT')) throw cause
          const message = `${stagingDirectory} on the node has no room for the unpacked backup. Free some space there; nothing was changed`
          throw new DebrosError('TEMPORARY_DIRECTORY_UNUSABLE', message, { cause })
        })
        return await this.#restoreFile(path, options)
      })
    } finally {
      this.#isRestoring = false
    }
  }

  async #restoreFile(
    path: string,
    { namespace, replace = false, access: choice, signal, ...options }: RestoreOptions,
  ): Promise<Restored> {
    const { logger, database, featureLevel } = this.#components
    const open = () => openBackup(createReadStream(path))
    const opened = await open()
    const { about } = opened
    const plan = await planRestore(opened, database, { namespace, signal })
    if (namespace !== undefined && plan.namespaces.size === 0 && plan.access.length === 0)
      throw new DebrosError('RESTORE_REFUSED', `the backup has nothing of the namespace ${namespace}`)
    await featureLevel.untilServed(limitsOf({ ...options, signal }))
    if (plan.deploymentsLevel !== undefined)
      await featureLevel.require(
        plan.deploymentsLevel,
        limitsOf({ ...options, signal }),
        "restoring this backup's deployments",
      )
    const beforeIndex = await this.#catchUp({ ...options, signal })
    // The checks below read this node's state.
    await this.#components.kept.catchUp(limitsOf({ ...options, signal }))
    if (!replace) await this.#checkEmpty(plan)
    const foreign = await this.#foreignRows(plan, about)
    if (choice === undefined && foreign.length > 0) await this.#checkUnused(plan, foreign)
    signal?.throwIfAborted()
    const startedMs = performance.now()
    const restoration = new Restoration(this.#components, {
      plan,
      signal,
      foreign,
      keepsAccess: choice === 'keep',
    })
    const from = { cluster: about.cluster.id, made: new Date(about.timeMs).toISOString() }
    try {
      await restoration.run(await open(), namespace)
      if (plan.deploymentsLevel !== undefined) await restoration.restoreDeployments(await open())
    } catch (error) {
      if (!restoration.isBegun) throw error
      const done = [...new Set(restoration.done)]
      logger.error(
        { ...from, done, error: errorMessage(error) },
        'restore interrupted, so the data may be incomplete; restore the same backup again with --replace',
      )
      throw interrupted(done, error)
    }
    const { keys, messages, access } = restoration
    const namespaces = [...plan.namespaces.keys()].sort()
    const took = formatDuration(Math.round(performance.now() - startedMs))
    logger.info({ ...from, namespaces: namespaces.length, keys, messages, access, took }, 'restored a backup')
    if (access === 'taken' && foreign.some(({ table }) => table === 'secrets'))
      logger.warn(
        from,
        'if the signing keys were replaced after this backup, run "debros key rotate-signing" again',
      )
    return { namespaces, keys, messages, access, timeMs: about.timeMs, beforeIndex }
  }

  async #checkEmpty({ namespaces }: RestorePlan): Promise<void> {
    const deleted = [...namespaces.keys()].filter((name) => this.#isDeleted(name))
    const filled = await this.#filledAmong(namespaces.keys())
    if (filled.length > 0) {
      const message = `${describe(filled, 'has', 'have')} data here, which would be replaced. Nothing was changed`
      throw new DebrosError('RESTORE_REFUSED', message)
    }
    if (deleted.length > 0) {
      const message = `${describe(deleted, 'was', 'were')} deleted here. Nothing was changed. To undo the deletion, restore with --replace (the option "replace" in the API)`
      throw new DebrosError('RESTORE_REFUSED', message)
    }
  }

  /** The access data that is new to this cluster, except that of namespaces which stay deleted. */
  async #foreignRows(plan: RestorePlan, { cluster }: OpenedBackup['about']): Promise<readonly AccessRow[]> {
    const isForeign = await this.#components.access.foreignTo(cluster)
    return plan.access.filter((one) => {
      const name = namespaceOf(one)
      return isForeign(name) && (name === undefined || plan.namespaces.has(name) || !this.#isDeleted(name))
    })
  }

  /**
   * Rejects if another cluster's access data concerns anything in use. A recovery needs that data, and a copy from
   * development to production must not bring it. Only the operator knows which of the two this is.
   */
  async #checkUnused(plan: RestorePlan, foreign: readonly AccessRow[]): Promise<void> {
    const { sql, kv, access } = this.#components
    const databases = (await sql.stats()).namespaces.map(({ name }) => name)
    const stored = new Set([...databases, ...(await kv.sizes(false)).keys()].filter(isNamespace))
    const used = new Set([...(await this.#filledAmong(stored)), ...(await access.inUse(plan.access))])
    const concerned = new Set(foreign.map(namespaceOf))
    const met = [...used].filter((name) => concerned.has(undefined) || concerned.has(name))
    if (met.length === 0) return
    const names = met.filter(isNamespace)
    const what =
      names.length > 0
        ? `${describe(names, 'is', 'are')} in use here`
        : "this cluster is in use: it has replaced its signing keys, or revoked a wallet's API key"
    const message =
      `the backup has another cluster's API keys, rights, limits or signing keys, and ${what}. Nothing was changed. ` +
      'To recover a lost cluster and let its users in, restore with --access import. ' +
      'To take only the data, restore with --access keep (the option "access" in the API)'
    throw new DebrosError('RESTORE_REFUSED', message)
  }

  #isDeleted(namespace: string): boolean {
    return this.#components.namespaceChanges.deletedMs(namespace) !== undefined
  }

  async #filledAmong(namespaces: Iterable<string>): Promise<readonly string[]> {
    const { sql, storage, kept } = this.#components
    const filled: string[] = []
    for (const namespace of namespaces) {
      if (this.#isDeleted(namespace)) continue
      const isFilled =
        kept.pages.topics(namespace).length > 0 ||
        (await storage.list({ namespace, keysOnly: true, limit: 1 })).entries.length > 0 ||
        (await hasTables(sql, namespace))
      if (isFilled) filled.push(namespace)
    }
    return filled
  }
}

async function hasTables(sql: Pick<SqlMachine, 'stats' | 'query'>, namespace: string): Promise<boolean> {
  const { namespaces } = await sql.stats()
  if (!namespaces.some(({ name, sizeBytes }) => name === namespace && sizeBytes > 0)) return false
  const statement = { sql: 'SELECT 1 FROM sqlite_schema LIMIT 1', positional: [], named: {} }
  const [result] = await sql.query(namespace, [statement], { isOwn: true })
  return result?.kind !== 'rows' || result.values.length > 0
}

/** Undefined for a row that concerns the whole cluster, such as a signing key or a default limit. */
function namespaceOf({ row: { namespace } }: AccessRow): string | undefined {
  return typeof namespace === 'string' && isNamespace(namespace) ? namespace : undefined
}

/** Names the namespaces, followed by the singular or plural verb. */
function describe(namespaces: readonly string[], singular: string, plural: string): string {
  const names = namespaces.toSorted().slice(0, NAMES_MAX).join(', ')
  const more = namespaces.length > NAMES_MAX ? ` and ${namespaces.length - NAMES_MAX} more` : ''
  return namespaces.length === 1
    ? `the namespace ${names} ${singular}`
    : `the namespaces ${names}${more} ${plural}`
}

function busy(why: string): DebrosError {
  return new DebrosError('BACKUP_BUSY', `${why}; try again later`, { retryable: true })
}

function interrupted(done: readonly string[], cause: unknown): DebrosError {
  const restored =
    done.length === 0 ? 'part of the old data may be gone' : `restored so far: ${done.join(', ')}`
  const message = `the restore was interrupted: ${errorMessage(cause)} (${restored}). Restore the same file again, and let it replace what is there`
  return new DebrosError('RESTORE_INTERRUPTED', message, { outcome: 'unknown', cause })
}
