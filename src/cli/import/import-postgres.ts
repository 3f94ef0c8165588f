/** Imports a PostgreSQL database: plans, builds and checks a local file, and only then restores that. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { DebrosError, errorMessage } from '../../base/index.ts'
import {
  copyTables,
  importFailed,
  isForm,
  LOSSES,
  ormOf,
  type PlanOptions,
  type PostgresPlan,
  PostgresSource,
  planPostgresImport,
} from '../../import/postgres/index.ts'
import { DatabaseBuilder } from '../../sql/index.ts'
import { type BackupCall, checkEmpty } from '../backup/backup-call.ts'
import { loadFile } from '../backup/load-file.ts'
import { succeeded } from '../http/responses.ts'
import { formatCount, type Io, prettyJson } from '../io.ts'
import { visible } from '../terminal/display.ts'
import { formatBytes, progressBar } from '../terminal/progress.ts'
import { type AppProject, buildAppSchema, findApp, needsSchema } from './app-project.ts'
import { clockUses } from './clock-uses.ts'
import type { PostgresOptions } from './postgres-options.ts'
import { describeObstacles, describePlan, planAsJson, saveLeftBehind } from './postgres-report.ts'

const REDRAW_MS = 100

interface PostgresImport extends PostgresOptions {
  readonly url: string
  readonly namespace: string
  readonly isDryRun: boolean
}

/** Any error but one with an unknown outcome means that the namespace is unchanged. */
export async function importPostgres(call: BackupCall, job: PostgresImport, io: Io): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'debros-import-'))
  const path = join(directory, 'import.db')
  let isSent = false
  try {
    const choices = { ...choicesOf(job), project: job.plain ? undefined : findApp(job.migrations) }
    const bytesMax = job.isDryRun ? Infinity : await checkTarget(call, job)
    const plan = await build(call, { ...job, ...choices }, { path, bytesMax }, io)
    if (job.isDryRun) return job.json ? io.out(prettyJson(planAsJson(plan, choices.allowed))) : undefined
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
      job.json
        ? prettyJson({ ...planAsJson(plan, choices.allowed), leftBehindFile: file })
        : describeResult(plan, { ...job, ...choices }, file),
    )
  } catch (error) {
    if (isSent && !(error instanceof DebrosError && error.outcome === 'not-applied')) throw error
    const why = call.signal.aborted ? 'interrupted' : errorMessage(error).replace(/\.$/, '')
    throw importFailed(`${why.split('\n').map(visible).join('\n')}\nNothing was imported.`, error)
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

interface Choices extends Omit<PlanOptions, 'app'> {
  readonly allowed: readonly string[]
}

type Job = PostgresImport & Choices & { readonly project: AppProject | undefined }

function choicesOf({ schema = ['public'], exclude = [], as = [], allow = [] }: PostgresOptions): Choices {
  const allowed = allow.flatMap((list) => list.split(',')).map((name) => name.trim())
  if (!new Set(allowed).isSubsetOf(new Set(LOSSES))) throw importFailed(`--allow takes: ${LOSSES.join(', ')}`)
  const forms = as.map((text) => {
    const [, column, form = ''] = /^(?:(.*)=)?(.*)$/s.exec(text) ?? []
    if (!isForm(form))
      throw importFailed(`--as: there is no form ${form}. The plan shows those that fit a column`)
    return { column, form }
  })
  return { schemas: [...new Set(schema)], excluded: exclude, forms, allowed }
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
  job: Job,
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
  const { project, allowed } = job
  const orm = project || job.plain ? undefined : await ormOf(source)
  if (orm !== undefined)
    throw needsSchema(orm, 'the source belongs to an ORM, and this folder has no SQLite migrations')
  using builder = new DatabaseBuilder(path)
  const app =
    project && (await buildAppSchema(project, { builder, signal, scratch: dirname(path), warn: io.error }))
  showProgress?.('reading the schema, and surveying the values')
  const planned = await planPostgresImport(source, { ...job, app }).finally(() => showProgress?.(''))
  const uses = clockUses(planned, project, builder)
  const plan = { ...planned, obstacles: [...planned.obstacles, ...uses] }
  const into = project ? `, into the schema of ${project.folder}` : ''
  if (!job.json)
    io.out(
      `${visible(`From the database ${source.description}${into}`)}\n\n${describePlan(plan, allowed, project?.tool)}`,
    )
  const open = plan.obstacles.filter(({ check }) => !allowed.includes(check))
  if (open.length > 0) {
    if (job.json) io.out(prettyJson(planAsJson(plan, allowed)))
    throw importFailed(describeObstacles(open, project !== undefined))
  }
  checkSize(plan.tables.reduce((sum, { bytesMin }) => sum + bytesMin, 0))
  if (!job.isDryRun)
    await copyTables(source, plan, { builder, checkSize, onProgress }).finally(() => showProgress?.(''))
  return plan
}

function describeResult(
  { tables }: PostgresPlan,
  { namespace, project }: Job,
  file: string | undefined,
): string {
  const rows = tables.reduce((sum, table) => sum + table.rows, 0)
  return [
    `\nImported ${formatCount(rows, 'row')} in ${formatCount(tables.length, 'table')} into ${namespace}. Row counts and checksums match the source.`,
    ...(project ? [`The migrations in ${project.folder} are recorded as applied.`] : []),
    'Foreign keys are enforced. End users can reach no table until it has rules.',
    ...(file === undefined ? [] : [`What was left behind is in ${file}.`]),
  ].join('\n')
}
