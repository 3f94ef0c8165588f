/** A node's background traffic to external systems: automatic backups, automatic restore and CDC. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { BackupState, Checkup, ClusterService, DatabaseService, OutboundStatus } from '../api/index.ts'
import {
  AutoBackup,
  type AutoBackupConfig,
  type AutoRestoreConfig,
  declareDownloaderCounters,
  declareUploaderCounters,
  FULL_BACKUP_SUFFIX,
  FULL_METADATA_NAME,
  fullBackup,
  LeftoverWatch,
  lockFor,
  type ObjectStore,
  type Owners,
  openFolder,
  openStore,
  restoreOnce,
  withSuffix,
} from '../backup/index.ts'
import { Counters, DebrosError, formatDuration, isNamespace, type Logger } from '../base/index.ts'
import type { SocksProxy } from '../base/proxy/index.ts'
import { type Command, type Consensus, DEFAULT_TIMEOUT_MS, encodeCommand } from '../cluster/index.ts'
import {
  type ChangeCaptureConfig,
  ChangeSender,
  ChangeSwitch,
  declareChangeCounters,
  openChangeEndpoint,
} from '../feeds/index.ts'
import type { KvMachine } from '../kv/index.ts'
import { type ChangePage, createSqlScratch, type SqlMachine } from '../sql/index.ts'
import { BackupStandIn } from './backup-stand-in.ts'

interface OutboundComponents {
  readonly consensus: Consensus
  readonly sql: SqlMachine
  readonly kv: Pick<KvMachine, 'sizes'>
  readonly database: Pick<DatabaseService, 'backup' | 'load'>
  readonly dbAppliedIndex: () => number
  /** Backs up and restores the whole cluster. */
  readonly backups: Pick<ClusterService, 'backup' | 'restore'>
  readonly checkups: (signal: AbortSignal) => Promise<readonly Checkup[]>
  /** Index of the last log entry that has changed anything. */
  readonly changedIndex: () => number
  /** Returns the cluster secret, or undefined if this node has none or the secret is public. */
  readonly clusterSecret: () => string | undefined
  readonly counters: Counters
  readonly logger: Logger
  readonly proxy: SocksProxy | undefined
}

interface OutboundInit extends Omit<Owners, 'takeOver'> {
  readonly nodeId: string
  readonly version: string
  /** Whether the cluster secret is private, and so can encrypt backups. */
  readonly hasSecret: boolean
  /** Holds files being uploaded to or downloaded from an object store. */
  readonly stagingDirectory: string
  readonly autoBackup: AutoBackupConfig | undefined
  readonly autoRestore: AutoRestoreConfig | undefined
  readonly changeCapture: ChangeCaptureConfig | 'off' | undefined
}

/**
 * The minimum interval between full-cluster backups. They cost more than single-database backups, which may run every
 * few minutes.
 */
const FULL_BACKUP_MS_MIN = 3_600_000

const READ_NOTHING = { bytesMax: 0, messagesMax: 0 }
/**
 * How long a status request waits for a busy SQL thread. After that it reports the previous CDC figures, so that status
 * stays available.
 */
const STATUS_WAIT_MS = 500

export class Outbound {
  readonly #components: OutboundComponents
  readonly #init: OutboundInit
  readonly #backup: AutoBackup | undefined
  /** Backs up the whole cluster. */
  readonly #fullBackup: AutoBackup | undefined
  readonly #standIn: BackupStandIn | undefined
  readonly #leftover: LeftoverWatch | undefined
  #changes: ChangeSender | ChangeSwitch | undefined
  #endpoint: string | undefined
  #hasRestored = false
  #captured: Omit<ChangePage, 'messages'> = {
    settings: undefined,
    deliveredThrough: 0,
    waiting: 0,
    waitingBytes: 0,
  }
  #refreshing: Promise<void> | undefined

  constructor(components: OutboundComponents, init: OutboundInit) {
    this.#components = components
    this.#init = init
    const { counters } = components
    declareUploaderCounters(counters)
    declareDownloaderCounters(counters)
    declareChangeCounters(counters)
    const { autoBackup, hasSecret } = init
    if (autoBackup === undefined) return
    const { full = false, recipients = [] } = autoBackup
    const isFull = full && (hasSecret || recipients.length > 0)
    if (autoBackup.sqlite === false && !isFull) {
      const why =
        'the automatic backup has "sqlite": false, but this node has no key to encrypt a full backup'
      throw new DebrosError('SERVICE_CONFIG_INVALID', `${why}; set a cluster secret, or "recipients"`)
    }
    this.#standIn = new BackupStandIn(components, { nodeId: init.nodeId, intervalMs: autoBackup.intervalMs })
    // Without recipients, the readable file stays: the cluster's secret may have no copy outside the nodes.
    const hasOwnKey = full && recipients.length > 0
    if (autoBackup.sqlite ?? !hasOwnKey) this.#backup = this.#createBackup(autoBackup, { isFull })
    else if (hasOwnKey) this.#leftover = new LeftoverWatch(this.#createStore(autoBackup), autoBackup)
    if (isFull) this.#fullBackup = this.#createFullBackup(autoBackup)
  }

  /** Starts the background services. Rejects if a certificate or key file of the CDC endpoint cannot be read. */
  async start(): Promise<void> {
    const { changeCapture: config, nodeId } = this.#init
    if (config === 'off') this.#changes = new ChangeSwitch(this.#changeComponents())
    else if (config !== undefined) {
      const endpoint = await openChangeEndpoint(config, this.#components.proxy)
      this.#endpoint = endpoint.name
      this.#changes = new ChangeSender({ ...this.#changeComponents(), endpoint }, { nodeId, config })
    }
    this.#standIn?.start()
    this.#backup?.start()
    this.#fullBackup?.start()
    this.#leftover?.start()
    this.#changes?.start()
  }

  /**
   * Restores a backup if this node is configured to and the cluster is empty. Call this once a leader is
   * known and everything committed is applied here. Rejects with `AUTO_RESTORE_FAILED`.
   */
  async restore(signal: AbortSignal): Promise<void> {
    const { autoRestore, stagingDirectory, self, version } = this.#init
    if (autoRestore === undefined) return
    const { consensus, sql, kv, database, clusterSecret, counters, logger, proxy } = this.#components
    await restoreOnce(
      {
        openStore: (location, { isFolder }) =>
          (isFolder ? openFolder : openStore)(location, { stagingDirectory, proxy }),
        stagingDirectory,
        self,
        version,
        clusterSecret,
        isLeader: () => consensus.isLeader,
        hasData: async () =>
          (await sql.stats()).namespaces.some(({ name, sizeBytes }) => isNamespace(name) && sizeBytes > 0) ||
          [...(await kv.sizes(false))].some(
            ([name, { keys, topics }]) => isNamespace(name) && keys + topics > 0,
          ),
        load: async (source, options) => {
          const { results } = await database.load(source, options)
          const failure = results.find((result) => result.kind === 'error')
          if (failure !== undefined) throw new Error(failure.message)
        },
        // This recovers a lost cluster, so its users must get back in.
        restoreAll: (source, options) =>
          this.#components.backups.restore(source, { ...options, access: 'import' }),
        counters,
        logger,
      },
      autoRestore,
      signal,
    )
    this.#hasRestored = true
  }

  /** Whether {@link restore} may still bring data. */
  get isRestorePending(): boolean {
    return this.#init.autoRestore !== undefined && !this.#hasRestored
  }

  async stop(): Promise<void> {
    await Promise.all(
      [this.#standIn, this.#backup, this.#fullBackup, this.#leftover, this.#changes].map((job) =>
        job?.stop(),
      ),
    )
  }

  /** Call this whenever this node starts or stops leading. */
  roleChanged(): void {
    this.#changes?.roleChanged()
  }

  /** Call this whenever the databases may have changed. */
  applied(): void {
    this.#changes?.applied()
  }

  /** Call this before a leadership transfer. It records the CDC delivery position for the next leader. */
  async prepareHandover(): Promise<void> {
    if (this.#components.consensus.isLeader) await this.#changes?.pause()
  }

  /** Call this after a failed leadership transfer, to resume CDC. */
  handoverFailed(): void {
    this.#changes?.resume()
  }

  /** Why the last automatic backup failed. Cleared when a backup succeeds or another node becomes leader. */
  get backupFailure(): string | undefined {
    return this.#backup?.status.failure ?? this.#fullBackup?.status.failure
  }

  /** Time of the last successful backup. If full backups are enabled, only those count. */
  get newestBackupMs(): number | undefined {
    return (this.#fullBackup ?? this.#backup)?.status.newestMs
  }

  /** The state of each kind of automatic backup, as far as this node knows. */
  get backups(): readonly BackupState[] {
    const leftover = this.#leftover?.found
    return [
      ...(this.#fullBackup === undefined ? [] : [{ isFull: true, ...this.#fullBackup.state, leftover }]),
      ...(this.#backup === undefined ? [] : [{ isFull: false, ...this.#backup.state }]),
    ]
  }

  /** Whether automatic backups cover the whole cluster. */
  get backsUpAll(): boolean {
    return this.#fullBackup !== undefined
  }

  async #readCaptured(): Promise<void> {
    try {
      this.#captured = await this.#components.sql.changes(Number.MAX_SAFE_INTEGER, READ_NOTHING)
    } finally {
      this.#refreshing = undefined
    }
  }

  async status(): Promise<OutboundStatus> {
    const { changeCapture: config } = this.#init
    this.#refreshing ??= Promise.race([
      this.#readCaptured(),
      sleep(STATUS_WAIT_MS, undefined, { ref: false }),
    ])
    await this.#refreshing
    const { settings, deliveredThrough, waiting, waitingBytes } = this.#captured
    const main = this.#backup ?? this.#fullBackup
    return {
      autoBackup: main && {
        ...main.status,
        failure: this.backupFailure,
        newestMs: this.newestBackupMs,
        full: this.#fullBackup?.status.name,
        backups: this.backups,
      },
      changeCapture: {
        capturing: settings !== undefined,
        endpoint: this.#endpoint,
        serviceId: config === 'off' ? undefined : config?.serviceId,
        deliveredThrough,
        waiting,
        waitingBytes,
        failure: this.#changes?.failure,
      },
    }
  }

  get #makesBackups(): boolean {
    return this.#components.consensus.isLeader || this.#standIn?.isActive === true
  }

  #createFullBackup(config: AutoBackupConfig): AutoBackup {
    const { consensus, changedIndex, logger, backups: cluster, clusterSecret } = this.#components
    const counters = new Counters() // rqlite's counters only cover the single-database backup
    declareUploaderCounters(counters)
    const intervalMs = Math.max(config.intervalMs, FULL_BACKUP_MS_MIN)
    const location = withSuffix(config, FULL_BACKUP_SUFFIX)
    const own = { ...config, ...location, intervalMs, compress: false, vacuum: false }
    return new AutoBackup(
      {
        store: this.#createStore(own, FULL_METADATA_NAME),
        check: async () => {}, // the backup was verified before encryption
        isLeader: () => this.#makesBackups,
        logIndex: () => consensus.commitIndex,
        dbAppliedIndex: changedIndex,
        backup: async ({ signal }) => ({
          chunks: await fullBackup(cluster, lockFor(config.recipients ?? [], clusterSecret()), signal),
          leftOut: [],
        }),
        counters,
        logger,
      },
      { ...own, nodeId: `${this.#init.nodeId}/cluster`, owners: this.#owners(config) },
    )
  }

  #owners({ takeOver }: AutoBackupConfig): Owners {
    const { self, ancestors } = this.#init
    return { self, ancestors, takeOver }
  }

  #createBackup(config: AutoBackupConfig, { isFull }: { readonly isFull: boolean }): AutoBackup {
    const { consensus, database, sql, dbAppliedIndex, counters, logger } = this.#components
    const store = this.#createStore(config)
    logger.info({ to: store.url, every: formatDuration(config.intervalMs) }, 'automatic backups are enabled')
    return new AutoBackup(
      {
        store,
        check: (path, signal) => checkDatabase(path, signal, sql.featureLevel),
        isLeader: () => this.#makesBackups,
        logIndex: () => consensus.commitIndex,
        dbAppliedIndex,
        // Avoid WAL mode, so that the backup can be opened in a read-only directory.
        backup: async ({ vacuum, signal }) => {
          const backup = await database.backup({ ...(vacuum ? { vacuum } : { format: 'delete' }), signal })
          return isFull ? { ...backup, leftOut: [] } : backup
        },
        counters,
        logger,
      },
      { ...config, nodeId: this.#init.nodeId, owners: this.#owners(config) },
    )
  }

  #createStore(config: AutoBackupConfig, metadataName?: string): ObjectStore {
    const { stagingDirectory } = this.#init
    return openStore(config, { stagingDirectory, proxy: this.#components.proxy }, metadataName)
  }

  #changeComponents() {
    const { consensus, sql, counters, logger } = this.#components
    return {
      isLeader: () => consensus.isLeader,
      caughtUp: (signal: AbortSignal) => consensus.readIndex({ timeoutMs: DEFAULT_TIMEOUT_MS, signal }),
      propose: (command: Command, signal: AbortSignal) =>
        consensus.propose(encodeCommand(command), { timeoutMs: DEFAULT_TIMEOUT_MS, signal }),
      sql,
      counters,
      logger,
    }
  }
}

/** Verifies a database file in a separate thread, because the check reads the whole file. */
async function checkDatabase(path: string, signal: AbortSignal, featureLevel: number): Promise<void> {
  await using scratch = createSqlScratch({ featureLevel })
  const end = (): void => void scratch.end()
  signal.addEventListener('abort', end)
  try {
    await scratch.checkAt(path)
  } finally {
    signal.removeEventListener('abort', end)
  }
}

/** What the node is configured to do as the leader. A replica that would do less is not promoted. */
export function dutiesOf({
  autoBackup,
  changeCapture = 'off',
}: Partial<Pick<OutboundInit, 'autoBackup' | 'changeCapture'>>): string[] {
  const storage = autoBackup?.storage
  const duties = {
    backups: autoBackup,
    'the encryption of backups': storage?.type === 's3' ? storage.serverSideEncryption : storage?.kmsKeyName,
    CDC: changeCapture !== 'off',
  }
  return Object.entries(duties).flatMap(([name, isSet]) => (isSet ? name : []))
}
