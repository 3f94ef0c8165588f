/** `debros restore --at`, `--before` and `--from`: point-in-time recovery. */
import { createReadStream, createWriteStream } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { type BackupSummary, NEWEST_MS, openBackup, summarize } from '../../backup/format/index.ts'
import type { Replay } from '../../backup/index.ts'
import { DEFAULT_NAMESPACE, DebrosError, suggest } from '../../base/index.ts'
import { readBuildInfo } from '../build-info.ts'
import { confirm } from '../confirm.ts'
import { suggestedCommand } from '../connect/suggested-command.ts'
import type { Io } from '../io.ts'
import { formatBytes } from '../terminal/progress.ts'
import {
  type ArchiveSource,
  nodeArchives,
  type RestorePoint,
  resolveRestorePoint,
  withOfflineArchive,
  withReplay,
} from './archive-source.ts'
import { adviseOnActivation, type BackupCall, isUnknownNamespace, SAVE_NEW_SECRET } from './backup-call.ts'
import { formatLocalTime, type GivenRestorePoint, REVIVES } from './restore-point.ts'

export interface PitrOptions {
  readonly at?: GivenRestorePoint
  readonly before?: number
  readonly from?: string
  readonly timeline?: number
  readonly as?: string
  readonly namespace?: string | undefined
  readonly replace?: boolean
  readonly yes?: boolean
}

interface Restoring {
  readonly call: BackupCall
  readonly options: PitrOptions
  readonly io: Io
  /** Restores a backup file, and returns a log index from before the restore. */
  readonly restoreFile: (file: string, options: { readonly replace: boolean }) => Promise<number>
}

/** Runs a point-in-time recovery. `key` decrypts an off-site archive; see `openLayers`. */
export async function restoreFromArchive(restoring: Restoring, key: string | undefined): Promise<void> {
  const { call, io } = restoring
  const { at, before, from, timeline } = restoring.options
  const given = at ?? (before === undefined ? undefined : { index: before - 1 })
  const { signal } = call
  if (from !== undefined)
    return await withOfflineArchive({ from, timeline, key, signal }, io, (source, newest) =>
      restoreFrom(restoring, source, given ?? newest()),
    )
  const source = nodeArchives(call)
  if (before !== undefined) {
    const { index } = await source.find({ atMs: NEWEST_MS })
    if (before > index)
      throw new DebrosError('ARCHIVE_MOMENT_MISSING', `the last write is log entry ${index}, not ${before}`)
  }
  await restoreFrom(restoring, source, given ?? { index: 0 })
}

async function restoreFrom(
  restoring: Restoring,
  source: ArchiveSource,
  given: GivenRestorePoint,
): Promise<void> {
  const { call, options } = restoring
  const point = await resolveRestorePoint(source, given)
  // --from without a namespace restores the whole cluster.
  const isWhole = options.from !== undefined && options.namespace === undefined && options.as === undefined
  await withReplay(call, { source, index: point.index }, async (replay, directory) => {
    const restore = isWhole ? restoreAll : restoreNamespace
    await restore(restoring, { replay, point, file: join(directory, 'past.tar') })
  })
}

interface Replayed {
  readonly replay: Replay
  readonly point: RestorePoint
  /** Where to put the backup. */
  readonly file: string
}

async function restoreAll({ call, options, io, restoreFile }: Restoring, replayed: Replayed): Promise<void> {
  const { namespaces } = await writeReplayed(call, replayed, {})
  await restoreFile(replayed.file, { replace: options.replace ?? false })
  const names = namespaces.map(({ name }) => name).join(', ')
  io.out(`Restored all namespaces as of ${describe(replayed)}: ${names || 'none existed'}`)
  io.out(SAVE_NEW_SECRET)
  io.out(adviseOnActivation())
}

async function restoreNamespace(
  { call, options, io, restoreFile }: Restoring,
  replayed: Replayed,
): Promise<void> {
  const { as, namespace = DEFAULT_NAMESPACE, replace = false, yes = false } = options
  const when = describe(replayed)
  if (!(await replayed.replay.hasData(namespace))) {
    const similar = suggest(namespace, await replayed.replay.databases())
    const nothing = `the namespace ${namespace} had no data after ${when}`
    // The namespace was empty at the restore point, which suggests a mistyped name. Restoring would wipe the target, so
    // continue only if the namespace exists now and is being restored onto itself (no --as).
    if (as !== undefined || (await isUnknownNamespace(call, namespace))) {
      const hint = similar === undefined ? 'Check --namespace and the time' : `Did you mean ${similar}?`
      throw new DebrosError('NAMESPACE_NOT_FOUND', `${nothing}, so nothing was changed. ${hint}`)
    }
    io.error(`Warning: ${nothing}, so this restore empties it.`)
  }
  const content = describeContent(await writeReplayed(call, replayed, { namespace, as }))
  if (as === undefined && !yes)
    await confirm(
      io,
      `After ${when}, the namespace ${namespace} had ${content}. Restoring replaces all of its current data. ${REVIVES} Holders of locks lose them. Continue?`,
      { signal: call.signal },
    )
  const beforeIndex = await restoreFile(replayed.file, { replace: replace || as === undefined })
  const target = as ?? namespace
  io.out(`Restored ${target} from ${namespace} as of ${when}: ${content}`)
  if (as === undefined && yes) io.out(REVIVES)
  if (as === undefined || replace)
    io.out(`To undo this: ${suggestedCommand(`restore --at ${beforeIndex} --namespace ${target}`)}`)
}

async function writeReplayed(
  { signal }: BackupCall,
  { replay, file }: Replayed,
  scope: { readonly namespace?: string; readonly as?: string | undefined },
): Promise<BackupSummary> {
  const backup = replay.backup({ ...scope, madeBy: readBuildInfo().version })
  await pipeline(backup, createWriteStream(file, { mode: 0o600 }), { signal })
  return await summarize(await openBackup(createReadStream(file)))
}

function describe({ replay, point }: Replayed): string {
  return `log entry ${point.index} (${formatLocalTime(replay.timeMs)})`
}

function describeContent({ namespaces }: BackupSummary): string {
  const [{ sqlBytes, keys, topics } = { sqlBytes: 0, keys: 0, topics: 0 }] = namespaces
  return `${formatBytes(sqlBytes)} of SQL, ${keys} keys, ${topics} durable topics`
}
