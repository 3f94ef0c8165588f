/** `debros backup`: backs up a database or the whole cluster to a file, and verifies backups. */

import { createReadStream } from 'node:fs'
import { type Command, Option } from 'commander'
import {
  type BackupSummary,
  CheckedCopy,
  gzipped,
  isBackup,
  openBackup,
  openLayers,
  summarize,
} from '../../backup/format/index.ts'
import { DebrosError, errorMessage, hasErrorCode } from '../../base/index.ts'
import { readBuildInfo } from '../build-info.ts'
import type { CommandContext } from '../command-context.ts'
import { type ApiOptions, withApi } from '../connect/api-options.ts'
import { impliedNamespace } from '../connect/implied-namespace.ts'
import { suggestedCommand } from '../connect/suggested-command.ts'
import { describeLeftOut, succeeded } from '../http/responses.ts'
import { type Io, prettyJson } from '../io.ts'
import { namespaceNamed, readGivenText } from '../option-values.ts'
import { formatBytes, TransferProgress } from '../terminal/progress.ts'
import { formatTable } from '../terminal/table.ts'
import { type BackupCall, skipEntryOption, withEndpoint } from './backup-call.ts'
import { dumpCheck, saveWhole, sqliteCheck } from './download.ts'
import { atOption, formatLocalTime, type GivenRestorePoint } from './restore-point.ts'
import { isSqliteFile } from './sqlite-file.ts'
import { withTemporaryDirectory } from './temporary-directory.ts'

const BACKUP_HELP = `
Without --all, the backup contains only the SQL database of one namespace, and the command reports what was omitted.
An existing file is replaced only when the backup is complete.

Examples:
  $ debros backup --all cluster.tar.gz       # everything; contains secrets
  $ debros backup --all --at "2026-12-24 09:41" cluster.tar.gz
  $ debros backup verify cluster.tar.gz
  $ debros backup backup.db.gz               # a SQLite file of one namespace
  $ debros backup --namespace shop shop.db
  $ debros backup --sql backup.sql
`

interface BackupOptions extends ApiOptions, Pick<BackupCall, 'skipEntry'> {
  readonly all?: boolean
  readonly sql?: boolean
  readonly namespace?: string | undefined
  readonly at?: GivenRestorePoint
}

export function addBackupCommand({ program, io }: CommandContext): void {
  const command = program
    .command('backup')
    .argument('<file>', 'output file; compressed if the name ends in .gz')
    .summary('write a backup to a file')
    .description(
      'Backs up the whole cluster, or the SQL database of one namespace, to a file. Writes are not blocked.',
    )
    .option(
      '--all',
      'include databases, key-value data, durable topics, API keys and secrets, of all namespaces or of --namespace',
    )
    .option(
      '--namespace <name>',
      'namespace to back up (default: all with --all, otherwise that in debros.json, otherwise "default")',
      namespaceNamed,
    )
    .addOption(new Option('--sql', 'write a SQL dump instead of a SQLite file').conflicts('all'))
    .addOption(atOption('with --all: back up this restore point (a time or a log index)'))
    .addOption(skipEntryOption())
    .addHelpText('after', BACKUP_HELP)
  withApi(command).action(async (file: string, options: BackupOptions) => {
    if (options.at !== undefined && options.all !== true) command.error('error: --at needs --all')
    if (options.skipEntry !== undefined && options.at === undefined)
      command.error('error: --skip-entry needs --at')
    await withEndpoint(options, io, async (call) => {
      if (options.all === true) await saveAll(call, file, options, io)
      else {
        const namespace = options.namespace ?? impliedNamespace(io, options)
        const { bytes, leftOut } = await saveDatabase(call, file, { ...options, namespace })
        io.out(`Backed up ${formatBytes(bytes)} to ${file}`)
        if (leftOut !== undefined)
          io.error(`${leftOut}\n"${suggestedCommand('backup --all FILE')}" has everything`)
      }
    })
  })
  addVerifyCommand(command, io)
}

function addVerifyCommand(backup: Command, io: Io): void {
  backup
    .command('verify')
    .argument('<file>', 'a file written by "debros backup" or by an automatic backup')
    .summary('verify a backup and list its contents')
    .description('Reads a whole backup, checks for truncation and corruption, and lists its contents.')
    .addOption(keyFileOption())
    .option('--json', 'as JSON')
    .action(async (file: string, { keyFile, json = false }: { keyFile?: string; json?: boolean }) => {
      const { start, chunks } = await openLayers(createReadStream(file), readKey(keyFile))
      if (isBackup(start)) {
        const summary = await summarize(await openBackup(chunks), (part) =>
          checkDatabase(`${part.name} in ${file}`, part.chunks, io, true),
        )
        io.out(json ? prettyJson(summary) : describeSummary(summary))
        return
      }
      if (!isSqliteFile(start))
        throw new DebrosError('BACKUP_FILE_INVALID', `${file} is not a verifiable backup`)
      const bytes = await checkDatabase(file, chunks, io)
      io.out(
        json
          ? JSON.stringify({ sqlBytes: bytes })
          : `A complete SQLite file of ${formatBytes(bytes)}: the database of one namespace, and nothing else`,
      )
    })
}

export function keyFileOption(): Option {
  return new Option(
    '--key-file <file>',
    'for an encrypted backup: the private key file, or the cluster.secret of the source cluster',
  )
}

export function readKey(file: string | undefined): string | undefined {
  return file === undefined ? undefined : readGivenText(file)
}

/** Validates a SQLite file as an import would, and returns its size. */
async function checkDatabase(
  name: string,
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  io: Io,
  isPart = false,
): Promise<number> {
  const { checkDatabaseFile } = await import('../../backup/index.ts')
  let bytes = 0
  const counted = async function* () {
    for await (const chunk of chunks) {
      bytes += chunk.length
      yield chunk
    }
  }
  const damaged = await withTemporaryDirectory((directory) =>
    checkDatabaseFile(counted(), directory, isPart),
  ).catch((cause: unknown) => {
    if (!hasErrorCode(cause, 'SQL_IMAGE_INVALID')) throw cause
    throw new DebrosError('BACKUP_FILE_INVALID', `${name} cannot be restored: ${errorMessage(cause)}`, {
      cause,
    })
  })
  for (const table of damaged)
    io.error(
      `Warning: the virtual table ${JSON.stringify(table)} of ${name} is damaged or out of date. A restore keeps it as it is.`,
    )
  return bytes
}

async function saveAll(call: BackupCall, file: string, options: BackupOptions, io: Io): Promise<void> {
  const { namespace, at } = options
  if (at !== undefined) {
    // Imported lazily, because it pulls in all of a node's modules.
    const { resolveRestorePoint, nodeArchives, withReplay } = await import('./archive-source.ts')
    const source = nodeArchives(call)
    const point = await resolveRestorePoint(source, at)
    await withReplay(call, { source, index: point.index }, async (replay) => {
      if (namespace !== undefined) await replay.checkKnown(namespace)
      await saveBackup(replay.backup({ namespace, madeBy: readBuildInfo().version }), file, io)
      io.out(`It is as of log entry ${point.index}, ${formatLocalTime(replay.timeMs)}`)
    })
    return
  }
  const { endpoint, signal, showProgress } = call
  const query: Record<string, string> = namespace === undefined ? {} : { namespace }
  const response = await succeeded(await endpoint.call({ path: 'backup', query, timeout: 'silence', signal }))
  using progress = new TransferProgress(showProgress)
  await saveBackup(progress.count(response.body), file, io)
}

async function saveBackup(backup: AsyncIterable<Buffer>, file: string, io: Io): Promise<void> {
  const checked = new CheckedCopy()
  const chunks = checked.of(backup)
  // Give `saveWhole` a no-op check, because `CheckedCopy` already verifies the stream before the file is renamed into
  // place.
  const check = { add: () => {}, problem: () => undefined }
  await saveWhole(file, file.endsWith('.gz') ? gzipped(chunks) : chunks, check)
  const { namespaces } = checked.summary as BackupSummary // set once the stream has ended
  const what = namespaces.length === 1 ? '1 namespace' : `${namespaces.length} namespaces`
  io.out(`Backed up ${what} to ${file}`)
  io.error('Keep the file secret: it contains API keys and token signing keys.')
}

function describeSummary({ about, namespaces, apiKeys, owners, signingKeys }: BackupSummary): string {
  const made = new Date(about.timeMs).toISOString().replace('T', ' ').slice(0, 19)
  const scope = about.namespace === undefined ? 'Backup' : `Backup of the namespace ${about.namespace}`
  const rows = namespaces.map(({ name, sqlBytes, keys, topics, messages }) => [
    name,
    sqlBytes === 0 ? '-' : formatBytes(sqlBytes),
    ...[keys, topics, messages].map((count) => count.toLocaleString('en')),
  ])
  return [
    `${scope}, made at ${made} UTC by debros ${about.madeBy}`,
    `Cluster ${about.cluster.id}, as of log entry ${about.index}`,
    ...(rows.length === 0 ? [] : ['', formatTable(['NAMESPACE', 'SQL', 'KEYS', 'TOPICS', 'MESSAGES'], rows)]),
    '',
    `API keys: ${apiKeys}; owners: ${owners}; signing keys: ${signingKeys}`,
    'It is complete and intact.',
  ].join('\n')
}

/** Downloads a database to `file`. The returned `bytes` is the size of the database or SQL dump before compression. */
async function saveDatabase(
  { endpoint, signal, showProgress }: BackupCall,
  file: string,
  { sql = false, namespace }: BackupOptions,
): Promise<{ readonly bytes: number; readonly leftOut: string | undefined }> {
  const query: Record<string, string> = {
    ...(sql && { fmt: 'sql' }),
    ...(namespace !== undefined && { namespace }),
  }
  const response = await succeeded(
    await endpoint.call({ path: 'db/backup', query, timeout: 'silence', signal }),
  )
  using progress = new TransferProgress(showProgress, Number(response.headers['content-length']) || undefined)
  const check = sql ? dumpCheck() : sqliteCheck()
  let bytes = 0
  const counted = async function* () {
    for await (const chunk of progress.count(response.body)) {
      bytes += chunk.length
      check.add(chunk)
      yield chunk
    }
  }
  // `counted` already feeds `check` the uncompressed bytes. Pass a no-op `add`, so that `saveWhole` does not feed it a
  // second time.
  await saveWhole(file, file.endsWith('.gz') ? gzipped(counted()) : counted(), { ...check, add: () => {} })
  return { bytes, leftOut: describeLeftOut(response) }
}
