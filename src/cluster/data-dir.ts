/**
 * Everything a node stores, on disk or in memory:
 *
 *    identity.key   its private key
 *    raft/          log, term and vote, identity of the directory; opened by one process at a time.
 *                   An operator may add a peers.json, see recovery.ts
 *    kv/            LevelDB: the key-value state machine
 *    kv.checkpoint/ the durable copy of it, see kv/leveldb/level-checkpoints.ts
 *    snapshots/     snapshots of both state machines
 *    catch-up/      compacted entries that lagging followers need, see raft/catch-up-log.ts
 *    archive/       base snapshots and the log between them, see archive/
 *    applied        how far the log was applied
 *    replay.json    whether the node has stopped cleanly, see failed-entry/replay-watch.ts
 *    nodes.json     where other nodes were last seen
 *    requests.json  ages of deduplicated requests
 *    incidents.json the alerts that were sent
 *    topics         pub/sub topics on which this node has published
 *    settings.json  settings for entries below feature level 5
 *    raft/skipped-entries.json  entries that made the node fail, or were skipped, see failed-entry/guard.ts
 *    raft/rejected-copy  marks a stale copy of a member's directory, see membership/duplicates.ts
 *    cluster.secret the secret for joining
 *    transfers/     a backup on its way to or from an object store
 */

import { mkdir, open, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { CLUSTER_SECRET_FILE_NAME } from '../api/access/index.ts'
import { DebrosError, errorMessage, ifExists, type Logger, syncDirectory } from '../base/index.ts'
import { buffered, type KvDatabase, levelDatabase, MemoryKvDatabase } from '../kv/index.ts'
import { createIdentity, openIdentity, type PeerBookStore, type PeerIdentity } from '../p2p/index.ts'
import {
  type AppliedFile,
  createMemoryFiles,
  createMemorySnapshots,
  createSnapshotFiles,
  type FoundingRecord,
  type LogDirectory,
  type LogPosition,
  MemoryDisk,
  MemorySnapshotDisk,
  type NodeIdentity,
  openAppliedFile,
  openLogDirectory,
  readFounding,
  readIdentity,
  SegmentDirectory,
  type Snapshots,
  writeFounding,
  writeIdentity,
} from '../raft/index.ts'
import { adjustBallast } from './disk/ballast.ts'

/** It amends the log, which still has the original entries, so it must be kept and deleted with the log. */
export const FAILED_ENTRY_FILE_NAME = 'raft/skipped-entries.json'

export const REJECTED_COPY_FILE_NAME = 'raft/rejected-copy'

export interface DataDir {
  readonly kind: 'directory' | 'memory'
  /** The directory's location, for display: a path, or "memory". */
  readonly location: string
  readonly identity: PeerIdentity
  readonly log: SegmentDirectory
  readonly kvDatabase: () => KvDatabase
  readonly snapshots: Snapshots
  /** Opens the file that records the applied index. The caller must close it. Throws `RAFT_STORAGE_FAILED`. */
  readonly openAppliedNote: (clusterId: string) => AppliedFile
  /** Where other nodes were last seen. */
  readonly seenNodes: PeerBookStore
  /** The ages of deduplicated requests, see `outcome-expiry.ts`. */
  readonly requestAges: PeerBookStore
  /** See `node/alerts/incidents.ts`. */
  readonly incidents: PeerBookStore
  /** See `pubsub/gossip/published-topics.ts`. */
  readonly publishedTopics: PeerBookStore
  /** The settings for replaying entries below feature level 5, see `node/legacy/older-settings.ts`. */
  readonly olderSettings: PeerBookStore
  readonly failedEntry: PeerBookStore
  /** See `failed-entry/replay-watch.ts`. */
  readonly replayProgress: PeerBookStore
  /** Why this directory was found to be a stale copy, if it was. */
  readonly rejectedCopy: PeerBookStore
  /** The role that this node has last asked its cluster for, see `contact.ts`. */
  readonly askedRole: PeerBookStore
  /** This node's copy of the secret for joining. */
  readonly clusterSecret: PeerBookStore
  /** Earlier secrets that a setting has replaced, without a rotation. */
  readonly replacedSecrets: PeerBookStore
  /** The digest of the secret that the cluster was bootstrapped with. */
  readonly firstSecret: PeerBookStore
  /** Where snapshots are stored, for display. */
  readonly snapshotsLocation: string
  readIdentity(): Promise<NodeIdentity | undefined>
  /** Binds the directory to a node and, once known, its cluster. Errors: `DATA_DIR_MISMATCH`. */
  writeIdentity(identity: { nodeId: string; clusterId: string | undefined }): Promise<void>
  /** Reads the stored record of the cluster bootstrap that this node has agreed to, if any. See bootstrap.ts. */
  readBootstrap(): Promise<FoundingRecord | undefined>
  writeBootstrap(record: FoundingRecord | undefined): Promise<void>
  /** Measures the latency of a small write with fsync, in milliseconds. 0 for an in-memory directory. */
  measureDisk(): Promise<number>
  /** Bytes on disk. */
  size(): Promise<number>
  /** Bytes of snapshots on disk. */
  snapshotsSize(): Promise<number>
  close(): Promise<void>
}

/** A data directory in memory. Pass the same object to the next node to restart with its data. */
export class MemoryDataDir {
  /** @internal */
  readonly disk = new MemoryDisk()
  /** @internal */
  readonly snapshots = new MemorySnapshotDisk()
  /** @internal */
  readonly kv = new MemoryKvDatabase()
  /** @internal */
  identity: PeerIdentity | undefined
  /** @internal */
  applied: LogPosition | undefined
  /** @internal */
  seenNodes: string | undefined
  /** @internal */
  requestAges: string | undefined
  /** @internal */
  olderSettings: string | undefined
  /** @internal */
  clusterSecret: string | undefined
  /** @internal The disk latency to report, in milliseconds. Used by tests. */
  diskMs = 0
}

/** Kept outside `MemoryDataDir`, whose fields are public. */
const memoryStores = new WeakMap<
  MemoryDataDir,
  Pick<
    DataDir,
    'askedRole' | 'failedEntry' | 'firstSecret' | 'publishedTopics' | 'rejectedCopy' | 'replayProgress'
  >
>()

export async function openDataDir(
  components: { readonly logger: Logger },
  init: { readonly dataDir: string | MemoryDataDir; readonly keyFile: string | undefined },
): Promise<DataDir> {
  return init.dataDir instanceof MemoryDataDir
    ? await openMemory(init.dataDir)
    : await openDirectory(components, init.dataDir, init.keyFile)
}

async function openDirectory(
  { logger }: { readonly logger: Logger },
  path: string,
  keyFile: string | undefined,
): Promise<DataDir> {
  try {
    await mkdir(path, { recursive: true, mode: 0o700 })
  } catch (error) {
    throw new DebrosError(
      'DATA_DIR_UNREADABLE',
      `cannot make the data directory ${path}: ${errorMessage(error)}`,
      { cause: error },
    )
  }
  await adjustBallast(path).catch(() => {}) // if the directory is unusable, opening the log reports why
  // Open the log first, because its lock guards the whole data directory against other processes.
  const raft = await openLogDirectory(join(path, 'raft'), { groupId: GROUP })
  if (raft.isConverted) {
    logger.info(
      { path },
      'upgraded the data directory to the current format; the previous version can no longer open it',
    )
  }
  try {
    const identity = await openIdentity({ logger }, { path: keyFile ?? join(path, 'identity.key') })
    const snapshotsLocation = join(path, 'snapshots')
    const snapshots = createSnapshotFiles({ logger }, { dir: snapshotsLocation })
    await snapshots.start()
    const logRecords = records(raft.directory)
    const appliedFile = join(path, 'applied')
    const kvPath = join(path, 'kv')
    const firstSecretFile = join(path, `${CLUSTER_SECRET_FILE_NAME}.first`)
    const failedEntryFile = join(path, FAILED_ENTRY_FILE_NAME)
    const replayFile = join(path, 'replay.json')
    if ((await logRecords.readIdentity()) === undefined) {
      // The log is new, so these files are left over from a deleted log. Remove them, because the node may now join a
      // different cluster.
      for (const one of [
        appliedFile,
        failedEntryFile,
        replayFile,
        firstSecretFile,
        `${kvPath}.checkpoint`,
        kvPath,
      ])
        await rm(one, { recursive: true, force: true })
    }
    return {
      kind: 'directory',
      location: path,
      identity,
      log: raft.directory,
      kvDatabase: buffered(levelDatabase(kvPath)),
      snapshots,
      openAppliedNote: (clusterId) => openAppliedFile({ path: appliedFile, clusterId }),
      seenNodes: textFile(join(path, 'nodes.json')),
      requestAges: textFile(join(path, 'requests.json')),
      incidents: textFile(join(path, 'incidents.json')),
      publishedTopics: textFile(join(path, 'topics')),
      olderSettings: textFile(join(path, 'settings.json')),
      failedEntry: textFile(failedEntryFile),
      replayProgress: textFile(replayFile),
      askedRole: textFile(join(path, 'role')),
      rejectedCopy: textFile(join(path, REJECTED_COPY_FILE_NAME)),
      clusterSecret: textFile(join(path, CLUSTER_SECRET_FILE_NAME)),
      replacedSecrets: textFile(join(path, `${CLUSTER_SECRET_FILE_NAME}.replaced`)),
      firstSecret: textFile(firstSecretFile),
      snapshotsLocation,
      ...logRecords,
      measureDisk: () => measureDisk(join(path, 'disk-test')),
      size: () => directorySize(path),
      snapshotsSize: () => directorySize(snapshotsLocation),
      close: async () => {
        await snapshots.stop()
        await raft.close()
      },
    }
  } catch (error) {
    await raft.close()
    throw error
  }
}

export function memoryStore(): PeerBookStore {
  let stored: string | undefined
  const write = async (text: string): Promise<void> => {
    stored = text
  }
  return { read: async () => stored, write }
}

async function openMemory(memory: MemoryDataDir): Promise<DataDir> {
  memory.identity ??= await createIdentity()
  const log = new SegmentDirectory({ files: createMemoryFiles({ disk: memory.disk }) }, { groupId: GROUP })
  if (!(await log.open())) await log.commitLog([])
  const stores = memoryStores.get(memory) ?? {
    askedRole: memoryStore(),
    failedEntry: memoryStore(),
    firstSecret: memoryStore(),
    publishedTopics: memoryStore(),
    rejectedCopy: memoryStore(),
    replayProgress: memoryStore(),
  }
  memoryStores.set(memory, stores)
  const text = (name: 'seenNodes' | 'requestAges' | 'olderSettings' | 'clusterSecret'): PeerBookStore => ({
    read: async () => memory[name],
    write: async (content) => {
      memory[name] = content
    },
  })
  return {
    kind: 'memory',
    location: 'memory',
    identity: memory.identity,
    log,
    kvDatabase: () => memory.kv,
    snapshots: createMemorySnapshots({ disk: memory.snapshots }),
    openAppliedNote: () => ({
      left: memory.applied,
      write: (position) => {
        memory.applied = position
      },
      close: () => {},
    }),
    seenNodes: text('seenNodes'),
    requestAges: text('requestAges'),
    olderSettings: text('olderSettings'),
    clusterSecret: text('clusterSecret'),
    replacedSecrets: memoryStore(),
    incidents: memoryStore(),
    ...stores,
    snapshotsLocation: 'memory',
    ...records(log),
    measureDisk: async () => memory.diskMs,
    size: async () => 0,
    snapshotsSize: async () => 0,
    close: async () => {},
  }
}

const DISK_WRITES = 5

/** Measures fsync latency. Returns the median of several writes, because other processes may be using the disk. */
async function measureDisk(path: string): Promise<number> {
  const file = await open(path, 'w', 0o600)
  try {
    const times: number[] = []
    for (let i = 0; i < DISK_WRITES; i++) {
      const since = performance.now()
      await file.write(Buffer.alloc(4_096, i), 0, 4_096, i * 4_096)
      await file.datasync()
      times.push(performance.now() - since)
    }
    return times.sort((a, b) => a - b)[Math.floor(DISK_WRITES / 2)] ?? 0
  } finally {
    await file.close()
    await rm(path, { force: true })
  }
}

/** A text file that each write replaces atomically and durably. */
function textFile(path: string): PeerBookStore {
  return {
    read: () => ifExists(readFile(path, 'utf8')),
    write: async (text) => {
      const written = `${path}.new`
      await writeFile(written, text, { mode: 0o600, flush: true })
      await rename(written, path)
      await syncDirectory(dirname(path))
    },
  }
}

function records({
  records: store,
}: LogDirectory): Pick<DataDir, 'readIdentity' | 'writeIdentity' | 'readBootstrap' | 'writeBootstrap'> {
  return {
    readIdentity: () => readIdentity(store),
    writeIdentity: (identity) => writeIdentity(store, identity),
    readBootstrap: () => readFounding(store),
    writeBootstrap: (record) => writeFounding(store, record),
  }
}

/**
 * The total size of a directory's files. Hard-linked files, such as those of the key-value store's checkpoint, count
 * once.
 */
async function directorySize(path: string): Promise<number> {
  const shared = new Set<number>()
  let bytes = 0
  for await (const file of filesIn(path)) {
    const found = await ifExists(stat(file))
    if (found === undefined || shared.has(found.ino)) continue
    if (found.nlink > 1) shared.add(found.ino)
    bytes += found.size
  }
  return bytes
}

/** Lists files recursively. Avoids `readdir`'s recursive mode, which fails if a subdirectory disappears meanwhile. */
async function* filesIn(path: string): AsyncGenerator<string> {
  for (const entry of (await ifExists(readdir(path, { withFileTypes: true }))) ?? []) {
    const inner = join(path, entry.name)
    // At the root of a volume, only root may read this one.
    if (entry.isDirectory() && entry.name !== 'lost+found') yield* filesIn(inner)
    else if (entry.isFile()) yield inner
  }
}

/** There is one Raft group today. Its number is part of every message and log key. */
export const GROUP = 0
