/** Imports a PostgreSQL database: plans, builds and checks a local file, and only then restores that. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DebrosError, errorMessage } from '../../base/index.ts'
import {
  copyTables,
  importFailed,
  type PostgresPlan,
  PostgresSource,
  planPostgresImport,
  type Selection,
} from '../../import/postgres/index.ts'
import { type BackupCall, checkEmpty } from '../backup/backup-call.ts'
import { loadFile } from '../backup/load-file.ts'
import { succeeded } from '../http/responses.ts'
import { formatCount, type Io, prettyJson } from '../io.ts'
import { visible } from '../terminal/display.ts'
import { formatBytes, progressBar } from '../terminal/progress.ts'
import { describePlan, planAsJson, saveLeftBehind } from './postgres-report.ts'

const REDRAW_MS = 100

interface PostgresImport extends Selection {
  readonly url: string
  readonly namespace: string
  readonly replace: boolean
  readonly isDryRun: boolean
  readonly isJson: boolean
}

/** Any error but one with an unknown outcome means that the namespace is unchanged. */
export async function importPostgres(call: BackupCall, job: PostgresImport, io: Io): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'debros-import-'))
  const path = join(directory, 'import.db')
  let isSent = false
  try {
    const bytesMax = job.isDryRun ? Infinity : await checkTarget(call, job)
    const plan = await build(call, job, { path, bytesMax }, io)
    if (job.isDryRun) return job.isJson ? io.out(prettyJson(planAsJson(plan))) : undefined
    const file = saveLeftBehind(plan, job.namespace)
    const prepare = async (): Promise<undefined> => {
      if (!job.replace) await checkEmpty(call, job.namespace)
      isSent = true
    }
    const loading = loadFile(call, path, { namespace: job.namespace, prepare, note: io.error })
    const { result } = await loading.catch((error: unknown) => {
      if (!(error instanceof DebrosError && error.outcome === 'applied')) throw error
      io.error(`warning: ${error.message}`)
      return { result: undefined }
    })
    if (result?.kind === 'error') throw importFailed(result.message)
    io.out(
      job.isJson
        ? prettyJson({ ...planAsJson(plan), leftBehindFile: file })
        : describeResult(plan, job, file),
    )
  } catch (error) {
    if (isSent && !(error instanceof DebrosError && error.outcome === 'not-applied')) throw error
    const why = call.signal.aborted ? 'interrupted' : errorMessage(error).replace(/\.$/, '')
    throw importFailed(`${visible(why)}\nNothing was imported.`, error)
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

/** Loads nothing, which needs the same permission. Returns the node's size limit. */
async function checkTarget(call: BackupCall, { namespace, replace }: PostgresImport): Promise<number> {
  const { endpoint, signal } = call
  const response = await succeeded(
    await endpoint.call({ method: 'POST', path: 'db/load', query: { namespace }, body: '', signal }),
  )
  response.discard()
  if (!replace) await checkEmpty(call, namespace)
  return Number(response.headers['x-debros-load-limit'] ?? Infinity)
}

async function build(
  { signal, showProgress }: BackupCall,
  job: PostgresImport,
  { path, bytesMax }: { readonly path: string; readonly bytesMax: number },
  io: Io,
): Promise<PostgresPlan> {
  const checkSize = (bytes: number): void => {
    if (bytes <= bytesMax) return
    const message = `the database takes over ${formatBytes(bytesMax)}. Raise http.load_limit on the node, or use --exclude`
    throw new DebrosError('LOAD_TOO_LARGE', message)
  }
  let drawnMs = 0
  const onProgress = (part: number, doing: string): void => {
    if (performance.now() - drawnMs < REDRAW_MS) return
    drawnMs = performance.now()
    showProgress?.(`${progressBar(part || 0)}  ${visible(doing)}`)
  }
  await using source = await PostgresSource.connect(job.url, io.env, signal)
  showProgress?.('reading the schema, and surveying the values')
  const plan = await planPostgresImport(source, job).finally(() => showProgress?.(''))
  if (!job.isJson) io.out(`From the database ${visible(source.description)}\n\n${describePlan(plan)}`)
  checkSize(plan.tables.reduce((sum, { bytesMin }) => sum + bytesMin, 0))
  if (!job.isDryRun)
    await copyTables(source, plan, { path, checkSize, onProgress }).finally(() => showProgress?.(''))
  return plan
}

function describeResult(
  { tables }: PostgresPlan,
  { namespace }: PostgresImport,
  file: string | undefined,
): string {
  const rows = tables.reduce((sum, table) => sum + table.rows, 0)
  return [
    `\nImported ${formatCount(rows, 'row')} in ${formatCount(tables.length, 'table')} into ${namespace}. Row counts and checksums match the source.`,
    'Foreign keys are enforced. End users can reach no table until it has rules.',
    ...(file === undefined ? [] : [`What was left behind is in ${file}.`]),
  ].join('\n')
}
