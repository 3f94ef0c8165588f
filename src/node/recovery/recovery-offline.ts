/** Inspects the data directory of a stopped node, and recovers it from the command line. */

import { randomUUID } from 'node:crypto'
import { access, readFile, rename, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { DebrosError, ifExists, type Logger, silentLogger, syncDirectory } from '../../base/index.ts'
import { GROUP, openDataDir } from '../../cluster/index.ts'
import { readPeerId } from '../../p2p/index.ts'
import {
  createSnapshotFiles,
  inspectLogDirectory,
  type LogDirectory,
  type Member,
  type OpenDirectory,
  openLogDirectory,
  peekLogDirectory,
  readFounding,
  readIdentity,
  readRecovery,
} from '../../raft/index.ts'
import { carryOut, peersFileOf, type RecoveryTarget, readStored } from './recovery.ts'
import { parsePeersFile, planRecovery, type RecoveryPlan, refused, type StoredNode } from './recovery-plan.ts'

/**
 * A summary of a data directory, for choosing which surviving node to recover from: the highest last term wins, then
 * the highest last index.
 */
export interface DataDirReport {
  readonly dataDir: string
  readonly nodeId: string
  /** The node's peer id. Undefined if its key is stored outside the data directory. */
  readonly peerId: string | undefined
  /** The id of the node's cluster. Undefined if the node was never a member. */
  readonly clusterId: string | undefined
  /** Ids the cluster had before recoveries, oldest first. */
  readonly ancestors: readonly string[]
  readonly term: number
  readonly lastIndex: number
  readonly lastTerm: number
  readonly snapshot: { readonly index: number; readonly term: number } | undefined
  /** The members of the last configuration in the log. */
  readonly members: readonly (Member & { readonly votes: boolean })[]
  /** Whether there is a `raft/peers.json`, which takes effect at the next start. */
  readonly pending: boolean
}

export interface PlanReport {
  readonly from: string
  /** The cluster's new id. The same on all nodes that are recovered together. */
  readonly clusterId: string
  readonly before: readonly Member[]
  readonly after: readonly Member[]
}

interface PeersText {
  readonly text: string
  /** The file's name, for messages. */
  readonly where: string
}

/**
 * Reports on a data directory without modifying it. Errors: `DATA_DIR_UNREADABLE`, `DATA_DIR_IN_USE`,
 * `RAFT_LOG_DAMAGED`.
 */
export async function inspectDataDir(dataDir: string, logger: Logger): Promise<DataDirReport> {
  return await withTarget(dataDir, logger, inspectLogDirectory, async (target) => ({
    ...report(await readStored(target)),
    pending: await exists(peersFileOf(dataDir)),
  }))
}

/**
 * Like {@link inspectDataDir}, but the node may be running. Undefined if there is no log. A directory that is about to
 * bootstrap a cluster counts as its only member.
 */
export async function peekDataDir(
  location: string,
  { withLog }: { readonly withLog: boolean },
  logger: Logger,
): Promise<DataDirReport | undefined> {
  const log = await peekLogDirectory(join(location, 'raft'), { groupId: GROUP })
  if (log === undefined) return undefined
  const peerId = await readPeerId(join(location, 'identity.key'))
  const snapshots = createSnapshotFiles({ logger }, { dir: join(location, 'snapshots') })
  const stored = withLog
    ? await readStored({ location, log, snapshots, peerId })
    : {
        location,
        peerId,
        log: undefined,
        identity: await readIdentity(log.records),
        recovery: await readRecovery(log.records),
      }
  const found = { ...report(stored), pending: await exists(peersFileOf(location)) }
  const claim = await readFounding(log.records)
  if (claim === undefined || claim.founder !== peerId || found.members.length > 0) return found
  const self = { id: found.nodeId, peerId, address: '', voter: true, votes: true }
  return { ...found, clusterId: found.clusterId ?? claim.clusterId, members: [self] }
}

/**
 * Makes an empty data directory bootstrap a cluster at its next start, whatever its join addresses are. Returns the
 * cluster's id. Errors: `DATA_DIR_MISMATCH`, and those of opening the directory.
 */
export async function prepareBootstrap(location: string, nodeId: string): Promise<string> {
  const dataDir = await openDataDir({ logger: silentLogger }, { dataDir: location, keyFile: undefined })
  try {
    await dataDir.writeIdentity({ nodeId, clusterId: undefined }) // rejects a directory that has a cluster
    const clusterId = randomUUID()
    await dataDir.writeBootstrap({ clusterId, founder: dataDir.identity.peerId, address: '' })
    return clusterId
  } finally {
    await dataDir.close()
  }
}

/**
 * Returns what a recovery with these peers would do, without changing anything. Errors: `PEERS_FILE_INVALID`,
 * `RECOVERY_REFUSED`, and those of {@link inspectDataDir}.
 */
export async function previewRecovery(
  dataDir: string,
  peers: PeersText,
  logger: Logger,
): Promise<PlanReport> {
  return await withTarget(dataDir, logger, inspectLogDirectory, async (target) => {
    return reportPlan(planRecovery(await readStored(target), parsePeersFile(peers.text, peers.where)))
  })
}

/**
 * Recovers the data directory with these peers. `peers.confirm` must be the cluster's current id. Errors as for {@link
 * previewRecovery}.
 */
export async function recoverDataDir(
  dataDir: string,
  peers: ConfirmedPeers,
  logger: Logger,
): Promise<PlanReport> {
  // Validate the plan with the log opened read-only, so that a rejected recovery changes nothing. Opening it for
  // writing would convert an older version's log format.
  await withTarget(dataDir, logger, inspectLogDirectory, (target) => confirmedPlan(target, peers))
  return await withTarget(dataDir, logger, openLogDirectory, async (target) => {
    const plan = await confirmedPlan(target, peers)
    await placeFile(target, peers.text)
    await carryOut(target, plan, logger)
    return reportPlan(plan)
  })
}

interface ConfirmedPeers extends PeersText {
  readonly confirm: string
}

async function confirmedPlan(
  target: RecoveryTarget,
  { text, where, confirm }: ConfirmedPeers,
): Promise<RecoveryPlan> {
  const stored = await readStored(target)
  const plan = planRecovery(stored, parsePeersFile(text, where))
  if (confirm !== plan.from && confirm !== stored.identity?.clusterId) {
    throw refused(stored, `it belongs to cluster ${plan.from}, not ${confirm}`)
  }
  return plan
}

/** Writes `raft/peers.json`. Once the file exists, the next start continues the recovery if this process is interrupted. */
async function placeFile(stored: Pick<StoredNode, 'location'>, text: string): Promise<void> {
  const path = peersFileOf(stored.location)
  const there = await ifExists(readFile(path, 'utf8'))
  if (there === text) return
  if (there !== undefined) {
    throw refused(
      stored,
      `${path} is there already and says something else. Remove it, or start the node with it`,
    )
  }
  await writeFile(`${path}.tmp`, text, { mode: 0o600, flush: true })
  await rename(`${path}.tmp`, path)
  await syncDirectory(dirname(path))
}

async function withTarget<T>(
  location: string,
  logger: Logger,
  open: (path: string, init: { groupId: number }) => Promise<OpenDirectory<LogDirectory>>,
  use: (target: RecoveryTarget) => Promise<T>,
): Promise<T> {
  // Check first, because opening the log would create a new data directory.
  if (!(await exists(join(location, 'raft', 'CURRENT')))) {
    throw new DebrosError('DATA_DIR_UNREADABLE', `${location} is not the data directory of a node`)
  }
  const { directory: log, close } = await open(join(location, 'raft'), { groupId: GROUP })
  try {
    const peerId = await readPeerId(join(location, 'identity.key'))
    const snapshots = createSnapshotFiles({ logger }, { dir: join(location, 'snapshots') })
    return await use({ location, log, snapshots, peerId })
  } finally {
    await close()
  }
}

function report({ location, identity, log, recovery, peerId }: StoredNode): Omit<DataDirReport, 'pending'> {
  const config = log?.configs[0]
  return {
    dataDir: location,
    nodeId: identity?.nodeId ?? '',
    peerId,
    clusterId: identity?.clusterId,
    ancestors: recovery?.ancestors ?? [],
    term: log?.hardState?.term ?? 0,
    lastIndex: log?.lastIndex ?? 0,
    lastTerm: log?.lastTerm ?? 0,
    snapshot: log?.snapshot && { index: log.snapshot.index, term: log.snapshot.term },
    members: config?.members.map((member) => ({ ...member, votes: config.voters.includes(member.id) })) ?? [],
  }
}

function reportPlan({ from, recovery, before, after }: RecoveryPlan): PlanReport {
  return { from, clusterId: recovery.clusterId, before: before.members, after: after.members }
}

async function exists(path: string): Promise<boolean> {
  return await access(path).then(
    () => true,
    () => false,
  )
}
