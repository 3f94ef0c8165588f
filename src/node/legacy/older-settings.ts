/**
 * Log entries before feature level 5 do not record whether foreign keys are enforced. The data directory stores that
 * setting, so that they replay identically after a config change. The value comes from the bootstrapping node's config,
 * from the leader's join response, or from the last run of an older version.
 */

import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { readArchiveFile } from '../../backup/index.ts'
import { DebrosError, ifExists } from '../../base/index.ts'
import type { DataDir } from '../../cluster/index.ts'

interface OlderSettings {
  readonly foreignKeys: boolean
  /**
   * The archive's newest log file when this record was written. Any later files may have been written by an older
   * version, after a downgrade.
   */
  readonly archived?: string | undefined
}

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
 * than the stored value takes precedence. If there is neither, the current config applies.
 */
export async function olderForeignKeys(
  dataDir: DataDir,
  init: { readonly foreignKeys: boolean; readonly archiveKeepMs: number },
): Promise<boolean> {
  const known = await readSettings(dataDir)
  let archived: boolean | undefined
  // Ignore the archive if archiving is off, because its files may be outdated.
  for (const name of init.archiveKeepMs === 0 ? [] : await archivedLogs(dataDir)) {
    if (archived !== undefined || name <= (known?.archived ?? '')) break
    const found = await readArchiveFile(join(dataDir.location, 'archive'), name, false)
    archived = found?.about.foreignKeys
  }
  const foreignKeys = archived ?? known?.foreignKeys ?? init.foreignKeys
  if (foreignKeys !== known?.foreignKeys) await rememberForeignKeys(dataDir, foreignKeys)
  return foreignKeys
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
