/** Dot commands that save and load whole databases. */

import { DEFAULT_NAMESPACE } from '../../base/index.ts'
import { type CompletenessCheck, dumpCheck, saveWhole, sqliteCheck } from '../backup/download.ts'
import { bootFromFile, loadFile } from '../backup/load-file.ts'
import { describeLeftOut, succeeded } from '../http/responses.ts'
import { TransferProgress } from '../terminal/progress.ts'
import { type DotCommand, expandHome, usageError } from './dot-command.ts'
import type { ShellSession } from './session.ts'

export const DATA_COMMANDS: readonly DotCommand[] = [
  {
    name: '.backup',
    usage: 'FILE',
    summary: 'Write a backup of the database to FILE',
    completes: 'files',
    run: async (session, args) => {
      const path = args.file('an output file for the backup')
      const leftOut = await download(session, path, {}, sqliteCheck())
      await session.printLine('backup file written successfully')
      if (leftOut !== undefined) await session.explain(leftOut)
    },
  },
  {
    name: '.dump',
    usage: 'FILE [TABLE,TABLE...]',
    summary: 'Write the database as SQL text to FILE, optionally limited to some tables',
    completes: 'files',
    run: async (session, { words }) => {
      const [name, ...tables] = words
      if (name === undefined) throw usageError('please specify an output file for the SQL text')
      const limit = tables
        .join(' ')
        .split(',')
        .map((table) => table.trim())
        .filter((table) => table !== '')
      const query = { fmt: 'sql', ...(limit.length > 0 && { tables: limit.join(',') }) }
      const leftOut = await download(session, expandHome(name), query, dumpCheck())
      await session.printLine('SQL text file written successfully')
      if (leftOut !== undefined) await session.explain(leftOut)
    },
  },
  {
    name: '.restore',
    usage: 'FILE',
    summary: 'Replace the database with the SQLite file FILE, or run the SQL text in it; gzip is unpacked',
    completes: 'files',
    run: async (session, args) => restore(session, args.file('an input file to restore from')),
  },
  {
    name: '.boot',
    usage: 'FILE',
    summary: 'Boot a cluster of one node with the SQLite file FILE',
    completes: 'files',
    run: async (session, args) => boot(session, args.file('an input file to boot with')),
  },
]

async function download(
  session: ShellSession,
  path: string,
  query: Readonly<Record<string, string>>,
  check: CompletenessCheck,
): Promise<string | undefined> {
  const { endpoint, signal, showProgress } = session
  const response = await succeeded(
    await endpoint.call({ path: 'db/backup', query, timeout: 'silence', signal }),
  )
  using progress = new TransferProgress(showProgress, Number(response.headers['content-length']) || undefined)
  await saveWhole(path, progress.count(response.body), check, { isPrivate: !session.actsAsRqlite })
  return describeLeftOut(response)
}

async function restore(session: ShellSession, path: string): Promise<void> {
  const { kind, result } = await loadFile(session, path, { note: (text) => session.explain(text) })
  if (result?.kind === 'error') return await session.reportSqlError(result.message)
  if (kind === 'sql' && result?.kind === 'write') {
    await session.printLine(`last inserted ID: ${result.lastInsertId}`)
    await session.printLine(`rows affected: ${result.rowsAffected}`)
  }
  await session.printLine('Database restored successfully.')
}

async function boot(session: ShellSession, path: string): Promise<void> {
  if (session.endpoint.namespace !== DEFAULT_NAMESPACE)
    throw usageError('.boot only loads the namespace default; use .restore')
  await bootFromFile(session, path, (text) => session.explain(text))
  await session.printLine('Node booted successfully.')
}
