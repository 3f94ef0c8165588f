/** `debros restore`: restores any kind of backup, or a restore point. */

import { createReadStream } from 'node:fs'
import { Readable } from 'node:stream'
import { InvalidArgumentError, Option } from 'commander'
import { isBackup, openBackup, openLayers, summarize } from '../../backup/format/index.ts'
import { checkNamespace, DebrosError, KEPT_ACCESS_LEVEL } from '../../base/index.ts'
import { quoteIdentifier } from '../../sql/portable/index.ts'
import type { CommandContext } from '../command-context.ts'
import { type ApiOptions, withApi } from '../connect/api-options.ts'
import { impliedNamespace } from '../connect/implied-namespace.ts'
import { suggestedCommand } from '../connect/suggested-command.ts'
import { EXIT_FAILURE } from '../exit-codes.ts'
import {
  asArray,
  askJson,
  asObject,
  numberText,
  readJson,
  requestFailed,
  responseText,
} from '../http/responses.ts'
import type { Io } from '../io.ts'
import { namespaceNamed } from '../option-values.ts'
import {
  adviseOnActivation,
  type BackupCall,
  checkEmpty,
  isUnknownNamespace,
  queryRows,
  SAVE_NEW_SECRET,
  skipEntryOption,
  withEndpoint,
} from './backup-call.ts'
import { keyFileOption, readKey } from './command-backup.ts'
import { loadFile } from './load-file.ts'
import type { PitrOptions } from './restore-archive.ts'
import { atOption, parseIndex, REVIVES } from './restore-point.ts'

const RESTORE_HELP = `
A cluster backup replaces the namespaces it contains and leaves the others unchanged. A SQLite file replaces one
database. A SQL dump runs against the existing tables; --replace drops them first. Any restore revives the ended
sessions, deleted accounts and old passwords that an app had stored.

Another cluster's backup also has its API keys, rights and signing keys. If this cluster is already in use, choose:
--access import recovers a lost cluster and lets its users in, and --access keep takes only the data.

Point-in-time recovery (--at, --before) needs no file: every node archives the last few days. --before takes a log
index from "debros history".

Examples:
  $ debros restore --at "2026-12-24 09:41" --namespace shop
  $ debros restore --before 48211 --namespace shop --as shop-old
  $ debros restore --from backup.json --key-file cluster.secret
  $ debros restore cluster.tar.gz
  $ debros restore --replace --namespace shop cluster.tar.gz
  $ debros restore --key-file backup-key.txt 20261224094100_backup.tar.gz.age
  $ debros restore --replace --namespace shop shop.db
`

/** The errors of an R*Tree that cannot be opened, from the line on which {@link dropAll} drops it. */
const UNDROPPABLE = /^line 1: (?:undersize RTree blobs|no such table: main\..+_(?:node|rowid|parent)$)/
const UNDROPPABLE_ADVICE =
  'An R*Tree in the existing database is damaged, and cannot be dropped. Restore a SQLite file (.db) instead. Or, for ' +
  'undersize blobs in "v_node", run UPDATE v_node SET data=zeroblob(1228), and retry.'

interface RestoreOptions extends ApiOptions, PitrOptions, Pick<BackupCall, 'skipEntry'> {
  readonly access?: 'import' | 'keep'
  readonly keyFile?: string
  readonly listTimelines?: boolean
  readonly giveUp?: number
}

export function addRestoreCommand({ program, io, finish }: CommandContext): void {
  const command = program
    .command('restore')
    .argument('[file]', 'a cluster backup, SQLite file or SQL dump, optionally gzipped')
    .summary('restore a backup, or recover to a point in time')
    .description(
      'Restores a backup, or recovers one namespace to a point in time. Without --replace, a backup that would overwrite data is rejected.',
    )
    .addOption(atOption('restore the namespace to this restore point (a time or a log index)'))
    .addOption(
      new Option('--before <index>', 'restore the namespace to its state before this log entry')
        .argParser(parseIndex)
        .conflicts('at'),
    )
    .option(
      '--from <file|directory>',
      "restore everything from an archive: the automatic backup configuration file, its NAME.archive, or a stopped node's data directory",
    )
    .option('--timeline <id>', 'with --from: the timeline of the off-site archive to use', parseTimeline)
    .option('--list-timelines', 'with --from: list timelines and their restore points without restoring')
    .addOption(
      new Option('--give-up <id>', 'with --from: let this stranded timeline expire, and restore nothing')
        .argParser(parseTimeline)
        .conflicts(['timeline', 'listTimelines', 'at', 'before', 'as', 'replace']),
    )
    .option('--as <name>', 'with --at or --before: restore into this namespace and keep the original')
    .option('--yes', 'with --at or --before: replace data without confirmation')
    .option('--replace', 'overwrite existing data')
    .addOption(
      new Option(
        '--access <choice>',
        "import another cluster's API keys and rights, or keep only this cluster's",
      ).choices(['import', 'keep']),
    )
    .option(
      '--namespace <name>',
      'the namespace to restore from a cluster backup, or the target namespace of a database',
      namespaceNamed,
    )
    .addOption(keyFileOption())
    .addOption(skipEntryOption())
    .addHelpText('after', RESTORE_HELP)
  withApi(command).action(async (file: string | undefined, options: RestoreOptions) => {
    const { at, before, from, as } = options
    const isRestorePoint = [at, before, from].some((one) => one !== undefined)
    if (isRestorePoint === (file !== undefined))
      command.error('error: specify a file, or use --at, --before or --from')
    if (!isRestorePoint && as !== undefined) command.error('error: --as needs --at, --before or --from')
    if (!isRestorePoint && options.skipEntry !== undefined)
      command.error('error: --skip-entry needs --at, --before or --from')
    if (from === undefined && (options.timeline ?? options.listTimelines ?? options.giveUp) !== undefined)
      command.error('error: --timeline, --list-timelines and --give-up need --from')
    if (from !== undefined && options.listTimelines)
      return await (await import('./archive-source.ts')).listTimelines(from, io)
    if (from !== undefined && options.giveUp !== undefined)
      return await (await import('./archive-source.ts')).giveUpTimeline(from, options.giveUp, io)
    for (const name of [options.namespace, as]) if (name !== undefined) checkNamespace(name)
    /** The options for restoring one namespace, rather than all that a backup has. */
    const forOne = (replaces: boolean | undefined): RestoreOptions => ({
      ...options,
      namespace: options.namespace ?? impliedNamespace(io, options, { replaces }),
    })
    await withEndpoint(options, io, async (call) => {
      if (file === undefined) {
        // Imported lazily, because it pulls in all of a node's modules.
        const { restoreFromArchive } = await import('./restore-archive.ts')
        const restoreFile = async (path: string, { replace }: { readonly replace: boolean }) => {
          const restored = await sendBackup(
            call,
            path,
            { replace, ...(options.access && { access: options.access }) },
            io,
          )
          // Only an off-site archive can be another cluster's, and --as copies no access data.
          if (from !== undefined && as === undefined) io.out(describeAccess(restored, 'the restore point'))
          return Number(restored.beforeIndex)
        }
        const isWhole = from !== undefined && as === undefined
        // Without --yes, the question names the namespace.
        const chosen = isWhole ? options : forOne(as === undefined && options.yes)
        return await restoreFromArchive({ call, options: chosen, io, restoreFile }, readKey(options.keyFile))
      }
      if (await isFullBackup(file, options)) await restoreAll(call, file, options, io)
      else if (await restoreDatabase(call, file, forOne(options.replace), io)) io.out(`Restored ${file}`)
      else return finish(EXIT_FAILURE)
      if (options.replace) io.out(REVIVES)
    })
  })
}

function parseTimeline(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('Use the number of a timeline, which --list-timelines shows.')
}

async function isFullBackup(file: string, { keyFile }: RestoreOptions): Promise<boolean> {
  const { start, chunks, isEncrypted } = await openLayers(createReadStream(file), readKey(keyFile))
  await chunks[Symbol.asyncIterator]().return?.()
  if (isEncrypted && !isBackup(start)) {
    const message = `${file} is encrypted, but is not a cluster backup. Decrypt it with "age --decrypt", then restore the result`
    throw new DebrosError('BACKUP_FILE_INVALID', message)
  }
  return isBackup(start)
}

async function restoreAll(call: BackupCall, file: string, options: RestoreOptions, io: Io): Promise<void> {
  const { about } = await summarize(await openBackup(await opened(file, options.keyFile)))
  const restored = await sendBackup(call, file, options, io)
  const names = asArray(restored.namespaces).map(String)
  const made = new Date(about.timeMs).toISOString().replace('T', ' ').slice(0, 16)
  const what = names.length === 1 ? `the namespace ${names[0]}` : `${names.length} namespaces`
  io.out(`Restored ${file}: ${what}\n${describeAccess(restored, `${made} UTC`)}`)
  if (restored.access === 'taken') io.out(SAVE_NEW_SECRET)
  // Only a backup of the whole cluster has deployments.
  if ((about.namespace ?? options.namespace) === undefined) io.out(adviseOnActivation())
}

function describeAccess({ access }: Readonly<Record<string, unknown>>, when: string): string {
  return access === 'taken'
    ? `API keys and rights were restored as of ${when}. Repeat any later revocations ("${suggestedCommand('key list')}"). If you replaced the signing keys since, a new cluster has the old ones: run "${suggestedCommand('key rotate-signing')}".`
    : 'API keys and rights in this cluster are unchanged: revocations still apply.'
}

async function opened(file: string, keyFile: string | undefined) {
  return (await openLayers(createReadStream(file), readKey(keyFile))).chunks
}

/** Uploads a backup file to be restored. The result's `beforeIndex` is a log index from before the restore. */
async function sendBackup(
  { endpoint, signal }: BackupCall,
  file: string,
  {
    replace = false,
    access,
    namespace,
    keyFile,
  }: Pick<RestoreOptions, 'replace' | 'access' | 'namespace' | 'keyFile'>,
  io: Io,
): Promise<Readonly<Record<string, unknown>>> {
  if (access === 'keep') await checkKeepsAccess({ endpoint, signal })
  const chunks = async function* () {
    yield* await opened(file, keyFile)
  }
  // Request a redirect to the leader, where a restore is fastest.
  const query = {
    ...(endpoint.canBeRedirected && { redirect: '' }),
    ...(replace && { replace: '' }),
    ...(access !== undefined && { access }),
    ...(namespace !== undefined && { namespace }),
  }
  const headers = { 'Content-Type': 'application/x-tar' }
  const body = (): Readable => Readable.from(chunks(), { objectMode: false })
  const response = await endpoint
    .call({ method: 'POST', path: 'restore', query, headers, body, timeout: 'none', signal })
    .catch((error: unknown) => {
      if (signal.aborted)
        io.error('The restore was interrupted, so the data may be incomplete. Retry with --replace.')
      throw error
    })
  if (response.status === 409) {
    const reason = (await responseText(response)).trim()
    const hint = `. Save the data with "${suggestedCommand('backup --all FILE')}", then use --replace to overwrite it`
    throw requestFailed(reason.includes('would be replaced') ? reason + hint : reason)
  }
  return asObject(await readJson(response))
}

/** An older member would ignore the choice, and import the access data. */
async function checkKeepsAccess({
  endpoint,
  signal,
}: Pick<BackupCall, 'endpoint' | 'signal'>): Promise<void> {
  const { store } = asObject(await askJson(endpoint, { path: 'status', signal }))
  if (Number(numberText(asObject(asObject(store).feature_level).in_force)) >= KEPT_ACCESS_LEVEL) return
  const remedy = `Upgrade every node, run "${suggestedCommand('cluster finalize')}", and retry`
  throw new DebrosError(
    'CLUSTER_VERSION_MIXED',
    `--access keep needs a finalized upgrade. Nothing was changed. ${remedy}`,
    { retryable: true },
  )
}

/** Returns whether the file was imported. */
async function restoreDatabase(
  call: BackupCall,
  file: string,
  { replace = false, namespace }: RestoreOptions,
  io: Io,
): Promise<boolean> {
  if (replace && namespace !== undefined && (await isUnknownNamespace(call, namespace)))
    io.error(`Warning: there is no namespace ${namespace} to replace, so this creates it.`)
  const { result } = await loadFile(call, file, {
    namespace,
    note: (text) => io.error(text),
    prepare: async (kind) => {
      if (kind === 'sqlite' && !replace) await checkEmpty(call, namespace)
      return kind === 'sql' && replace ? await dropAll(call, namespace) : undefined
    },
  })
  if (result?.kind !== 'error') return true
  io.error(`debros: ${file} was not restored: ${result.message}`)
  if (replace && UNDROPPABLE.test(result.message)) io.error(UNDROPPABLE_ADVICE)
  return false
}

/** SQL that empties the database, to prepend to a dump. It has no line breaks, so line numbers in errors stay correct. */
async function dropAll(call: BackupCall, namespace: string | undefined): Promise<string> {
  // Drop virtual tables first, because dropping a virtual table also drops its shadow tables.
  const rows = await queryRows(
    call,
    `SELECT type, name FROM sqlite_schema WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite~_%' ESCAPE '~'
      ORDER BY type DESC, sql NOT LIKE 'CREATE VIRTUAL%', name`,
    namespace,
  )
  const drops = rows.map((row) => {
    const [type, name] = asArray(row).map(String)
    return `DROP ${type === 'view' ? 'VIEW' : 'TABLE'} IF EXISTS ${quoteIdentifier(String(name))};`
  })
  return drops.length === 0 ? '' : `PRAGMA foreign_keys=OFF;${drops.join('')}`
}
