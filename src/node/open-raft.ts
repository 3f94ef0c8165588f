import { join } from 'node:path'
import type { Identity, Quotas } from '../auth/index.ts'
import { Archive, type ArchiveInit, archivedMachine, archiveStored } from '../backup/index.ts'
import { type Counters, createPrng, errorMessage, NEWEST_LEVEL, REVISION } from '../base/index.ts'
import {
  blocksOf,
  Consensus,
  type DataDir,
  FailedEntryGuard,
  type FeatureLevel,
  findKvOrigin,
  GROUP,
  type Integrity,
  type LogTime,
  MemoryDataDir,
  NodeStateMachine,
  openKnownBlocks,
  type RaiseSnapshots,
  ReplayWatch,
  type Router,
  readNotes,
  type StuckMembers,
  scopesOf,
  stuckAdvice,
  systemClock,
  type WriteLeases,
} from '../cluster/index.ts'
import type { Feeds } from '../feeds/index.ts'
import { createKvMachine, type KvMachine } from '../kv/index.ts'
import { RaftTransport, type SnapshotTransferStore } from '../p2p/index.ts'
import {
  decodeEntry,
  encodeEntry,
  type LogStore,
  type Member,
  openCatchUpFiles,
  ownSnapshot,
  promised,
  RaftDriver,
  type RaftDriverInit,
  type SnapshotMeta,
  type Snapshots,
  type StoredLog,
} from '../raft/index.ts'
import type { FailureLog, Lookups, Namespaces } from '../services/index.ts'
import { createSqlMachine, type SqlMachine } from '../sql/index.ts'
import type { ResolvedNodeInit } from './init.ts'
import { olderForeignKeys, rememberForeignKeys } from './legacy/older-settings.ts'
import type { Cleanup } from './lifecycle.ts'
import type { Network } from './open-network.ts'
import type { Outbound } from './outbound.ts'

/** Listeners for Raft events. They depend on Raft, so they are filled in after it has been opened. */
export interface RaftListeners {
  router?: Router
  writeLeases?: WriteLeases
  integrity?: Integrity
  outbound?: Outbound
  featureLevel?: FeatureLevel
  raiseSnapshots?: RaiseSnapshots
  identity?: Identity
  quotas?: Quotas
  logTime?: LogTime
  feeds?: Feeds
  namespaces?: Namespaces
  lookups?: Lookups
  failureLog?: FailureLog
  stuckMembers?: StuckMembers
}

/** The node's Raft components: the log, the state machine, and the interfaces to them. */
export interface Raft {
  readonly driver: RaftDriver
  readonly transport: RaftTransport
  readonly consensus: Consensus
  readonly stateMachine: NodeStateMachine
  readonly guard: FailedEntryGuard
  readonly sql: SqlMachine
  readonly kv: KvMachine
  readonly listeners: RaftListeners
  /**
   * Stops writing to the current log files, including those of the catch-up log, so that an erasure can get rid of
   * them. The returned function says whether all of them have been deleted. See `SegmentFiles.retire`.
   */
  readonly retireLog: () => () => boolean
  /** The archive for point-in-time recovery. Undefined if archiving is disabled, or the node runs in memory. */
  readonly archive: Archive | undefined
  /** Whether entries before feature level 5 enforce foreign keys. */
  readonly olderForeignKeys: boolean
}

/** The identity of this node and of its cluster. */
export interface ClusterPlace {
  readonly self: Member
  readonly clusterId: string
  /** Ids that the cluster had before it was recovered. */
  readonly ancestors: readonly string[]
  /** Whether this node has just bootstrapped the cluster. Raft ignores it if there is a stored log. */
  readonly bootstraps: boolean
}

interface OpenRaftInit extends ClusterPlace {
  /** Called with the members in the stored log. Raft starts when it resolves. */
  readonly admit: (members: readonly Member[]) => Promise<void>
  /** Called when the driver stops because of an error. */
  readonly onFatal: (error: Error) => void
}

/** Starts the SQL engine in its own thread, in parallel with the rest of the node's startup. */
export function beginSql(
  { cleanup }: { readonly cleanup: Cleanup },
  { logger, reads, dataDir, cacheBytes, slowStatementMs }: ResolvedNodeInit,
): SqlMachine {
  const cache = dataDir instanceof MemoryDataDir ? undefined : { directory: dataDir, bytes: cacheBytes }
  const sql = createSqlMachine(
    { logger: logger.child({ component: 'SQL' }) },
    { reads, cache, slowStatementMs, readsInline: true },
  )
  cleanup.add('sql', () => sql.stop())
  sql.start().catch(() => {}) // `openRaft` tries again, and reports the failure
  return sql
}

/** Opens the state machines, restores them from disk, and starts to take part in consensus. */
export async function openRaft(
  components: {
    readonly dataDir: DataDir
    readonly network: Network
    readonly sql: SqlMachine
    readonly cleanup: Cleanup
  },
  init: ResolvedNodeInit,
  { self, clusterId, ancestors, bootstraps, admit, onFatal }: OpenRaftInit,
): Promise<Raft> {
  const { dataDir, network, sql, cleanup } = components
  const { host, members } = network
  const { counters, raft: settings } = init
  const { snapshots } = dataDir
  const openSnapshot = (snapshot: SnapshotMeta) => snapshots.openForRestore(snapshot)
  const logger = init.logger.child({ component: 'RAFT' })
  const listeners: RaftListeners = {}

  const appliedNote = dataDir.openAppliedNote(clusterId)
  cleanup.add('applied index file', async () => appliedNote.close())
  if (bootstraps) await rememberForeignKeys(dataDir, init.foreignKeys ?? false)
  const foreignKeys = await olderForeignKeys(dataDir, init)
  const archive = openArchive(dataDir, init, { cluster: { id: clusterId, ancestors }, foreignKeys })
  if (archive !== undefined) cleanup.add('archive', () => archive.stop())
  let loadedThrough = 0
  // After a power failure, the applied index on disk is too low. So any stored entry may have been applied.
  const replaysThrough = (): number => Math.max(loadedThrough, appliedNote.left?.index ?? 0)
  // Builds between two releases share a version number, and may still apply an entry differently.
  const build = `${init.version} level ${NEWEST_LEVEL} revision ${REVISION}`
  const watch = await ReplayWatch.open({
    store: dataDir.replayProgress,
    scope: `${build} ${clusterId}`,
    replaysThrough,
    onWriteFailed: (error) =>
      logger.warn(
        { error: errorMessage(error) },
        'could not record the progress of the replay, so a log entry that ends the process may go unnoticed; check the disk',
      ),
  })
  cleanup.add('replay watch', () => watch.close())
  const guard = new FailedEntryGuard(await readNotes(dataDir.failedEntry), {
    store: dataDir.failedEntry,
    version: build,
    replaysThrough,
    watch,
    advice: stuckAdvice,
    discardFrom: (index) => archive?.truncate(index),
    onStuck: ({ index, error }) => {
      logger.error(
        { error: error.message },
        `waiting before a failed log entry; a restart tries it again. If no member can apply it: debros cluster skip-entry ${index}`,
      )
      listeners.stuckMembers?.watch()
    },
    onRetry: (index) => {
      logger.warn({ index }, 'trying the failed log entry again')
      listeners.featureLevel?.roleChanged() // its checks have failed while the node was stuck
    },
  })
  const log = dataDir.log.openLog(appliedNote.left?.index)
  const logStore = readAhead(log, async (loaded) => {
    const config = loaded?.entries.findLast((entry) => entry.config)?.config ?? loaded?.snapshot?.config
    await admit(config?.members ?? [])
    if (loaded !== undefined) await snapshots.dropUnrecorded?.(loaded.snapshot)
    loadedThrough = loaded?.entries.at(-1)?.index ?? 0
    const stored = guard.withoutSkipped(loaded)
    if (archive !== undefined) archiveStored(archive, stored, appliedNote.left, guard.suspectFrom)
    return stored
  })
  await sql.start()
  cleanup.add('sql', () => sql.stop()) // registered again, in case `start` raced with the first cleanup
  const kv = createKvMachine(
    {
      database: dataDir.kvDatabase,
      logger: init.logger.child({ component: 'KV' }),
      origin: () => findKvOrigin({ driver, openSnapshot, messages: stateMachine.messages }),
      isDeleted: (namespace): boolean => stateMachine.tombstones.has(namespace),
      onLost: (error) => {
        stateMachine.kvLost()
        driver.stateDamaged(error)
      },
    },
    { location: `${dataDir.location}/kv` },
  )
  await kv.start()
  cleanup.add('kv', () => kv.stop())
  const stateMachine = new NodeStateMachine(
    { sql, kv, openSnapshot },
    {
      awaited: (entry) => driver.awaits(entry),
      onIntegrityReport: (report) => listeners.integrity?.reported(report),
      onSqlApplied: () => listeners.outbound?.applied(),
      onSystemApplied: (results) => listeners.identity?.applied(results),
      onTombstoneChanged: (namespace) => {
        listeners.identity?.tombstoneChanged(namespace)
        listeners.failureLog?.forget(namespace)
      },
      beforeApplied: () => listeners.identity?.ruled.settle(),
      onLogTime: () => listeners.logTime?.changed(),
      onKeysApplied: () => driver.machineAdvanced(),
      onApplied: (index) => listeners.feeds?.applied(index),
      onRestoring: (restored) => listeners.identity?.reload(restored),
      onFeatureLevel: () => {
        listeners.featureLevel?.applied()
        listeners.raiseSnapshots?.applied()
      },
      onRestored: () => listeners.logTime?.changed(),
    },
  )
  await stateMachine.useOlderForeignKeys(foreignKeys)

  const transport = new RaftTransport(
    {
      host,
      members,
      codec: { encodeEntry, decodeEntry },
      snapshots: forMembers(snapshots, stateMachine, async () => {
        const { snapshot } = driver.status()
        if (snapshot === undefined || dataDir.kind === 'memory') return undefined
        return await openKnownBlocks({ snapshots, logger }, snapshot, dataDir.location)
      }),
      clock: systemClock,
      logger,
    },
    {
      nodeId: self.id,
      clusterId,
      group: GROUP,
      snapshotBytesPerSecond: settings.snapshotBytesPerSecond,
    },
  )
  const catchUpStore =
    dataDir.kind === 'memory' ? undefined : await openCatchUpFiles(join(dataDir.location, 'catch-up'))
  if (catchUpStore !== undefined) cleanup.add('catch-up log', () => catchUpStore.close())
  const driver = new RaftDriver(
    {
      clock: systemClock,
      logStore,
      catchUpStore,
      snapshots,
      transport,
      stateMachine: guard.wrap(archive === undefined ? stateMachine : archivedMachine(stateMachine, archive)),
      appliedNote,
      scopes: scopesOf(kv),
      prng: createPrng(crypto.getRandomValues(new Uint32Array(1))[0] as number),
      logger,
    },
    {
      id: self.id,
      peerId: self.peerId,
      settings,
      ...(bootstraps ? { bootstrap: [self] } : {}),
      onRoleChange: () => {
        listeners.lookups?.expire()
        listeners.writeLeases?.roleChanged()
        listeners.router?.leaderChanged()
        listeners.outbound?.roleChanged()
        listeners.featureLevel?.roleChanged()
        listeners.logTime?.changed()
      },
      onSnapshot: countSnapshots(counters),
      onFatal,
    },
  )
  sql.onPublished = (publication) => {
    listeners.identity?.ruled.published(publication)
    listeners.quotas?.published(publication)
  }
  sql.onFailed = (error) => driver.stateDamaged(error)
  transport.onMessage = (message) => driver.receive(message)
  transport.onDataArriving = (id) => driver.dataArriving(id)
  transport.onConnectionLost = (id) => driver.connectionLost(id)
  await promised<void>((done) => driver.start(done))
  cleanup.add(
    'raft',
    () =>
      new Promise((resolve) => {
        driver.stop(resolve)
        guard.stop()
      }),
  )
  // Stop the archive before the state machines, because it may be reading a base snapshot from them.
  if (archive !== undefined) cleanup.add('archive', () => archive.stop())
  await transport.start()
  cleanup.add('raft transport', () => transport.stop())

  const consensus = new Consensus(driver, {
    prepare: async () => {
      await listeners.outbound?.prepareHandover()
      listeners.lookups?.expire()
    },
    failed: () => listeners.outbound?.handoverFailed(),
  })
  return {
    driver,
    transport,
    consensus,
    stateMachine,
    guard,
    sql,
    kv,
    listeners,
    retireLog: () => {
      const isGone = log.retire()
      const { lastIndex } = driver.status()
      return () => isGone() && !driver.hasSpilled(lastIndex)
    },
    archive,
    olderForeignKeys: foreignKeys,
  }
}

function openArchive(
  { kind, location }: DataDir,
  { archiveKeepMs: keepMs, archiveDiskPercent: diskPercent, logger }: ResolvedNodeInit,
  { cluster, foreignKeys }: Pick<ArchiveInit, 'cluster' | 'foreignKeys'>,
): Archive | undefined {
  if (kind === 'memory' || keepMs === 0) return undefined
  const directory = join(location, 'archive')
  return new Archive(
    { logger: logger.child({ component: 'ARCHIVE' }) },
    { directory, cluster, foreignKeys, keepMs, diskPercent },
  )
}

/** The snapshot store for transfers to other members. Rejects local-only snapshots, which they cannot use. */
function forMembers(
  store: Snapshots,
  { isOwn }: Pick<NodeStateMachine, 'isOwn'>,
  known: SnapshotTransferStore['known'],
): SnapshotTransferStore {
  return {
    known,
    open: async (snapshot) => {
      if (isOwn(snapshot)) throw ownSnapshot(snapshot)
      const reader = await store.open(snapshot)
      return { ...reader, blocks: (offset) => blocksOf(reader.chunks(), { offset }) }
    },
    receivedBytes: (transfer) => store.receivedBytes(transfer),
    receive: (transfer, offset, chunks) => store.receive(transfer, offset, chunks),
  }
}

/** Starts to read the log before the driver asks for it, while the state machines are starting. */
function readAhead(
  log: LogStore,
  onLoad: (stored: StoredLog | undefined) => Promise<StoredLog | undefined>,
): LogStore {
  const loading = promised<StoredLog | undefined>((done) => log.load(done))
  loading.catch(() => {}) // the driver reports the error
  return {
    load: (done) => {
      loading.then(onLoad).then(
        (stored) => done(undefined, stored),
        (error: Error) => done(error, undefined),
      )
    },
    write: (batch, done) => log.write(batch, done),
    compact: (snapshot, through, done) => log.compact(snapshot, through, done),
  }
}

const NAMES = {
  taken: 'num_snapshots',
  installed: 'num_restores',
  restored: 'num_restores_start',
} as const

/** A counter that always stays 0, because a snapshot that exists at startup is always restored. */
const SKIPPED = 'num_restores_start_skipped'

/** Counts snapshot events, under the counter names that rqlite's clients expect. */
function countSnapshots(counters: Counters): NonNullable<RaftDriverInit['onSnapshot']> {
  counters.declare('store', [...Object.values(NAMES), SKIPPED])
  return (what) => counters.add('store', NAMES[what])
}
