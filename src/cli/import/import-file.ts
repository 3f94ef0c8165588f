/** Imports a CSV or JSON file for `debros import`. */
import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import { DebrosError, decoderFor } from '../../base/index.ts'
import { POSTGRES_DUMP, USE_IMPORT } from '../../import/index.ts'
import type { BackupCall } from '../backup/backup-call.ts'
import type { Io } from '../io.ts'
import { identifyServer } from '../sql/identify-server.ts'
import { type ImportCommand, importTable } from './import-table.ts'

/** A dump would otherwise pass as CSV with one column and the separator `;`. */
const DATABASE =
  /^(?:SQLite format 3|(?:\s|--.*\n|\/\*.*?\*\/)*(?:PRAGMA \w+ ?=|BEGIN(?: TRANSACTION)?;|(?:CREATE|DROP) TABLE |INSERT INTO ))/
const START_BYTES = 4_096

async function checkIsRows(path: string): Promise<void> {
  const invalid = (why: string): DebrosError => new DebrosError('SHELL_FILE_INVALID', `${path} ${why}`)
  if (!(await stat(path)).isFile()) throw invalid('must be a regular file, because it is read more than once')
  const start = await buffer(createReadStream(path, { end: START_BYTES }))
  const beginning = decoderFor(start).decode(start)
  if (POSTGRES_DUMP.test(beginning)) throw invalid(`is a PostgreSQL dump. ${USE_IMPORT}`)
  if (DATABASE.test(beginning) || /\.sql(?:\.gz)?$/i.test(path))
    throw invalid('is a database or its dump, not CSV or JSON. Use "debros restore"')
}

/** Returns false after it has reported a failure that changed nothing. */
export async function importFile(
  { endpoint, signal }: BackupCall,
  command: ImportCommand & { readonly namespace: string },
  io: Io,
): Promise<boolean> {
  await checkIsRows(command.path)
  await identifyServer(endpoint, signal)
  endpoint.namespace = command.namespace
  return await importTable({ endpoint, signal }, command, {
    printLine: io.out,
    remark: io.out,
    explain: io.error,
    reportSqlError: (message, place) => io.error(`Error: ${message} (${place ?? command.path})`),
  })
}
