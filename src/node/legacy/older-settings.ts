/**
 * Log entries before feature level 5 do not record whether foreign keys are enforced. The data directory stores that
 * setting, so that they replay identically after a config change. The value comes from the bootstrapping node's config,
 * from the leader's join response, or from the last run of an older version. The oldest versions recorded it nowhere,
 * so their operators must state it, unless it makes no difference to their log.
 */

import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { Replay, readArchiveFile } from '../../backup/index.ts'
import { DebrosError, FOREIGN_KEYS_LEVEL, ifExists, type Logger } from '../../base/index.ts'
import { type DataDir, SectionReader } from '../../cluster/index.ts'
import type { SnapshotMeta } from '../../raft/index.ts'

interface OlderSettings {
  readonly foreignKeys: boolean
  /**
   * The archive's newest log file when this record was written. Any later files may have been written by an older
   * version, after a downgrade.
   */
  readonly archived?: string | undefined
  /** Set if nobody stated the value. Entries that arrive later may depend on it, so a setting can still replace it. */
  readonly isAssumed?: boolean
}

const ASSUMED: OlderSettings = { foreignKeys: false, isAssumed: true }

/**
 * Stores the foreign-key setting for entries below feature level 5. Call this when the node bootstraps or joins a
 * cluster.
 */
export async function rememberForeignKeys(dataDir: DataDir, foreignKeys: boolean): Promise<void> {
  const settings: OlderSettings = { foreignKeys, archived: (await archivedLogs(dataDir))[0] }
  await dataDir.olderSettings.write(`${JSON.stringify(settings)}\n`)
}

/**
 * Returns whether entries before feature level 5 enforce foreign keys. Call this before the archive is opened.
 *
 * The stored value may be stale: after a downgrade, the older version uses its own config and does not update the
 * value. But each of its runs starts an archive file that records the setting it used. So an archive file that is newer
 * than the stored value takes precedence. If there is neither, the current config applies. Rejects with
 * `NODE_INIT_INVALID` if that has no setting either, and the data depends on it.
 */
export async function olderForeignKeys(
  dataDir: DataDir,
  init: {
    readonly foreignKeys: boolean | undefined
    readonly archiveKeepMs: number
    readonly logger: Logger
  },
): Promise<boolean> {
  const stored = await readSettings(dataDir)
  const known = stored?.isAssumed ? undefined : stored
  let archived: boolean | undefined
  // Ignore the archive if archiving is off, because its files may be outdated, or if they only repeat an assumption.
  for (const name of init.archiveKeepMs === 0 || stored?.isAssumed ? [] : await archivedLogs(dataDir)) {
    if (archived !== undefined || name <= (known?.archived ?? '')) break
    const found = await readArchiveFile(join(dataDir.location, 'archive'), name, false)
    archived = found?.about.foreignKeys
  }
  const foreignKeys = archived ?? known?.foreignKeys ?? init.foreignKeys
  if (foreignKeys === undefined) {
    await checkIndependent(dataDir, init.logger)
    if (stored === undefined) await dataDir.olderSettings.write(`${JSON.stringify(ASSUMED)}\n`)
    return false
  }
  if (foreignKeys !== known?.foreignKeys) await rememberForeignKeys(dataDir, foreignKeys)
  return foreignKeys
}

async function checkIndependent(dataDir: DataDir, logger: Logger): Promise<void> {
  if (await dependsOnForeignKeys(dataDir, logger)) {
    throw new DebrosError(
      'NODE_INIT_INVALID',
      `the data in ${dataDir.location} depends on whether foreign keys were enforced, which its version did not record. ` +
        'Start every node once with --foreign-keys if they were, or else with --foreign-keys=false (in a program: foreignKeys)',
    )
  }
}

/** Replays the log aside with either setting. Deletes may cascade with one, and rows be rejected. */
async function dependsOnForeignKeys({ log, snapshots, location }: DataDir, logger: Logger): Promise<boolean> {
  const { snapshot, entries = [] } = (await log.readLog()) ?? {}
  if (!entries.some(({ index, kind }) => kind === 'command' && index > (snapshot?.index ?? 0))) return false
  const chunksOf = async (meta: SnapshotMeta) => (await snapshots.openForRestore(meta)).chunks()
  if (snapshot !== undefined) {
    const reader = new SectionReader(await chunksOf(snapshot))
    const { featureLevel, isOwn } = await reader.about().finally(() => reader.close())
    if (featureLevel >= FOREIGN_KEYS_LEVEL) return false
    if (isOwn) return true // it refers to the node's own stores, so it cannot be replayed aside
  }
  const directory = join(location, 'transfers', 'foreign-keys')
  const digestWith = async (foreignKeys: boolean): Promise<string> => {
    await rm(directory, { recursive: true, force: true })
    const replay = new Replay({ logger, directory })
    try {
      const from = snapshot && { index: snapshot.index, chunks: await chunksOf(snapshot) }
      return await replay.digestOf({ snapshot: from, entries, foreignKeys })
    } finally {
      await replay.stop()
      await rm(directory, { recursive: true, force: true })
    }
  }
  return (await digestWith(false)) !== (await digestWith(true))
}

async function readSettings({ olderSettings, location }: DataDir): Promise<OlderSettings | undefined> {
  const text = await olderSettings.read()
  if (text === undefined) return undefined
  try {
    const settings = JSON.parse(text) as OlderSettings // checked in the next line
    if (typeof settings.foreignKeys === 'boolean') return settings
  } catch {
    // reported below
  }
  throw new DebrosError(
    'DATA_DIR_UNREADABLE',
    `${join(location, 'settings.json')} is corrupt: delete it, and start the node with the database.foreign_keys that its cluster had before feature level 5`,
  )
}

/** Lists the archive's log files, newest first. */
async function archivedLogs({ kind, location }: DataDir): Promise<string[]> {
  if (kind === 'memory') return []
  const names = (await ifExists(readdir(join(location, 'archive')))) ?? []
  return names
    .filter((name) => /^log-\d+$/.test(name))
    .sort()
    .reverse()
}
