/**
 * Manual recovery of a cluster that has permanently lost its majority. Replaces every configuration in a stored log,
 * leaving terms, indexes and commands unchanged. If all survivors are given the same membership, their logs still match
 * wherever they matched before. The survivors now form a majority, so an ordinary election settles uncommitted entries.
 * Appending the new configuration, or putting it in a new snapshot, would break log matching: survivors could end up
 * with different content at the same index and term.
 *
 * The cluster gets a new id, derived from the old id and the new members. Excluded nodes still have the old id, so they
 * cannot outvote the survivors. Survivors given different memberships get different ids, and form separate clusters.
 *
 * The log and the node's records change atomically. Snapshot files are rewritten beforehand, which is safe because
 * nothing depends on the membership in their headers.
 */

import { open, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { hasErrorCode, ifExists } from '../../base/index.ts'
import type { ClusterConfig, Entry, HardState, SnapshotMeta } from '../core/types.ts'
import type { StoredLog } from '../types.ts'
import { decodeSnapshotMeta, encodeRecovery, type RecoveryRecord } from './codec.ts'
import type { LogDirectory } from './log-directory.ts'
import { putIdentity, recoveryKey } from './node-records.ts'
import { putRecord } from './record-store.ts'
import { SnapshotFile, writeSnapshotFile } from './snapshot-file.ts'
import { readSnapshotPreamble, SNAPSHOT_PREAMBLE_BYTES, withHeader } from './snapshot-format.ts'

/** The parts of a stored log that matter for a recovery. */
export interface LogContents {
  readonly hardState: HardState | undefined
  readonly snapshot: SnapshotMeta | undefined
  readonly lastIndex: number
  readonly lastTerm: number
  /** All configurations, starting with the newest, which is in force. Empty if the log is empty. */
  readonly configs: readonly ClusterConfig[]
}

/**
 * Summarizes the stored log for manual recovery; undefined if there is none. Errors: `RAFT_LOG_DAMAGED`,
 * `RAFT_STORAGE_FAILED`.
 */
export async function inspectLog(directory: LogDirectory): Promise<LogContents | undefined> {
  const stored = await directory.readLog()
  if (stored === undefined) return undefined
  const { hardState, snapshot, entries } = stored
  const configs = entries.flatMap(({ config }) => (config === undefined ? [] : [config])).reverse()
  const last = entries.at(-1) ?? snapshot
  return {
    hardState,
    snapshot,
    lastIndex: last?.index ?? 0,
    lastTerm: last?.term ?? 0,
    configs: snapshot === undefined ? configs : [...configs, snapshot.config],
  }
}

interface MembershipRewrite {
  readonly nodeId: string
  /** The configuration that replaces every configuration in the log. */
  readonly config: ClusterConfig
  /** The recovery to record. The data directory adopts its `clusterId`. */
  readonly recovery: RecoveryRecord
}

/** Replaces the membership in the stored log. Atomic and idempotent. Errors as for {@link inspectLog}. */
export async function rewriteMembership(
  directory: LogDirectory,
  { nodeId, config, recovery }: MembershipRewrite,
): Promise<void> {
  const stored = await directory.readLog()
  if (stored === undefined) return
  const { clusterId } = recovery
  await directory.replaceLog(withMembership(stored, config), [
    putIdentity({ nodeId, clusterId }),
    putRecord(recoveryKey(), encodeRecovery(recovery)),
  ])
}

function withMembership({ hardState, snapshot, entries }: StoredLog, config: ClusterConfig): StoredLog {
  return {
    hardState,
    snapshot: snapshot && { ...snapshot, config },
    entries: entries.map((entry): Entry => {
      const { index, term, kind, data } = entry
      return kind === 'config' ? { index, term, kind, data, config } : entry
    }),
  }
}

/**
 * Replaces the membership in the header of every snapshot in `dir`. Each file is replaced atomically. Corrupt snapshots
 * and other files are left alone, because nothing can be restored from them.
 */
export async function rewriteSnapshotMembership(dir: string, config: ClusterConfig): Promise<void> {
  for (const name of await namesIn(dir)) {
    const path = join(dir, name)
    const meta = await readMeta(path)
    if (meta !== undefined) await rewriteSnapshot(path, meta, { ...meta, config })
  }
}

async function namesIn(dir: string): Promise<string[]> {
  const names = (await ifExists(readdir(dir))) ?? []
  return names.filter((name) => name.endsWith('.snap'))
}

/** Reads a snapshot file's metadata. Undefined if the file has no valid snapshot header. */
async function readMeta(path: string): Promise<SnapshotMeta | undefined> {
  const file = await open(path, 'r')
  try {
    const preamble = new Uint8Array(SNAPSHOT_PREAMBLE_BYTES)
    const { bytesRead } = await file.read(preamble, 0, preamble.byteLength, 0)
    const length = readSnapshotPreamble(preamble.subarray(0, bytesRead))
    if (length === undefined) return undefined
    const record = new Uint8Array(length)
    await file.read(record, 0, length, SNAPSHOT_PREAMBLE_BYTES)
    return decodeSnapshotMeta(record)
  } catch {
    return undefined
  } finally {
    await file.close()
  }
}

async function rewriteSnapshot(path: string, meta: SnapshotMeta, renamed: SnapshotMeta): Promise<void> {
  const file = await SnapshotFile.open(path, meta)
  try {
    if (!(await isIntact(file))) return
    // After a crash, the next startup removes this temporary file.
    const temporaryPath = `${path}.membership.tmp`
    await writeSnapshotFile({ path, temporaryPath }, withHeader(renamed, file.chunks('transfer')))
  } finally {
    await file.close()
  }
}

async function isIntact(file: SnapshotFile): Promise<boolean> {
  try {
    await file.verify()
    return true
  } catch (error) {
    if (hasErrorCode(error, 'RAFT_SNAPSHOT_DAMAGED')) return false
    throw error
  }
}
