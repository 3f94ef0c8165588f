import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { READ_ONLY_CODE_LEVEL, SERVED_LEVEL_MIN } from '../../base/index.ts'
import { newClient } from '../../client/index.ts'
import {
  deployFailed,
  encodeChunks,
  groupChunks,
  isGatewayPath,
  isReserved,
  type Switched,
} from '../../deploy/format/index.ts'
import { suggestedCommand } from '../connect/suggested-command.ts'
import { type Io, processStreams } from '../io.ts'
import { drizzleTablesOf } from '../migrate/drizzle-config.ts'
import { readMigrations } from '../migrate/folder.ts'
import { type MigrateOptions, migrateDatabase } from '../migrate/migrator.ts'
import { rejectPrisma8Project, rejectUnnamedMigrations } from '../migrate/orms.ts'
import { MigrationReport } from '../migrate/report.ts'
import { visible } from '../terminal/display.ts'
import { describeProgress, formatBytes } from '../terminal/progress.ts'
import { nativeWarnings } from './code/native-modules.ts'
import type { DeployClient, DeployTarget } from './deploy-client.ts'
import { checkOwnMigrator } from './own-migrator.ts'
import { type AppPackage, codeOf, packageOf } from './package.ts'
import { describePage, pageWarnings } from './page-report.ts'

const UPLOAD_CONCURRENCY = 8
const HASHES_PER_CALL = 10_000
/** The old worker may take 30 seconds to end. The new one must then last for `stable` polls. */
const WORKER_POLLS = { ms: 1_000, stable: 6, max: 120 }

/**
 * Deploys the project, and prints progress to `io`. Returns undefined if the dry run of the migrations stopped the
 * deployment.
 */
export async function deployProject(
  client: DeployClient,
  options: DeployTarget & MigrateOptions,
  io: Io,
): Promise<Switched | undefined> {
  // Leave out the static files in development, where the bundler serves them.
  const project = options.dev ? { ...client.project, files: undefined } : client.project
  if (project.migrations === undefined) rejectUnnamedMigrations('.')
  const code = await codeOf(project)
  // Finds a wrong URL or key, or a frozen node, before the slow packaging and within a read's short time limit.
  const { featureLevel = 0 } = await client.call('list', {})
  // An older cluster could reject the package only after the migrations have changed the running app's schema.
  if (featureLevel < SERVED_LEVEL_MIN)
    throw deployFailed(
      `the cluster is below feature level ${SERVED_LEVEL_MIN}: upgrade all nodes, and run "debros cluster finalize". Nothing was changed`,
    )
  const isReadOnly = featureLevel >= READ_ONLY_CODE_LEVEL
  if (!isReadOnly && code.worker !== undefined)
    throw deployFailed(
      'a worker needs a finalized upgrade: run "debros cluster finalize". Nothing was changed',
    )
  if (project.migrations && !existsSync(project.migrations))
    throw deployFailed(
      `${project.migrations} does not exist. Create the first migration, or correct "migrations" in debros.json`,
    )
  const { manifest, chunks, notes, nativeModules } = await packageOf(project, code, isReadOnly)
  const platforms = nativeModules.length > 0 ? (await client.call('platforms', {})).platforms : []
  for (const note of [...notes, ...nativeWarnings(nativeModules, platforms)]) io.error(note)
  rejectPrisma8Project('.')
  if (project.migrations)
    await checkOwnMigrator(project.migrations, [code.server, code.scheduler, code.release, code.worker])
  if (code.server !== undefined) await warnOfHiddenRoutes(project.routes ?? [], io)
  await uploadMissing(client, chunks, io)
  if (project.migrations && !(await migrate(client, project.migrations, options, io))) return undefined
  const isStrict = options.strict === true || project.strict !== false
  const hasPage = !options.dev && project.health !== false && (project.server ?? project.files) !== undefined
  const page = !hasPage ? undefined : isStrict ? 'strict' : 'report'
  const needsHome = project.health === undefined
  if (code.release !== undefined)
    io.out(
      `Running ${project.release} on one node, if this is a new version. Ctrl-C does not cancel the deployment.`,
    )
  const switched = await client.call('deploy', { manifest, page, needsHome }, ({ output, page }) => {
    if (output !== undefined) io.out(`  ${visible(output)}`)
    if (page === undefined) return
    io.out(describePage(page))
    for (const warning of pageWarnings(page, project, code)) io.error(warning)
  })
  if (code.worker !== undefined && !options.dev) await watchWorker(client, switched, io)
  return switched
}

/** Only one worker may run, so the new one cannot be tried before the switch. */
async function watchWorker(client: DeployClient, { current }: Switched, io: Io): Promise<void> {
  io.out(`Version ${current} is deployed. Waiting for its worker to start.`)
  let stablePolls = 0
  for (let poll = 0; poll < WORKER_POLLS.max; poll++) {
    const { worker, current: live } = await client.call('list', {})
    if (live !== current) return
    const isNew = worker?.version === current
    if (isNew && worker?.failures)
      throw deployFailed(
        `version ${current} is live, but its worker has ended. See "debros logs". To go back: ${suggestedCommand('deploy rollback')}`,
      )
    if (isNew && worker?.isRunning && ++stablePolls === WORKER_POLLS.stable) return
    await sleep(WORKER_POLLS.ms)
  }
  throw deployFailed(`version ${current} is live, but no node has started its worker. See "debros logs"`)
}

export async function uploadMissing(
  client: DeployClient,
  chunks: AppPackage['chunks'],
  io: Io,
): Promise<void> {
  await upload(client, groupChunks(await missingOf(client, chunks)), io)
}

async function warnOfHiddenRoutes(routes: readonly string[], io: Io): Promise<void> {
  if (!routes.some(isReserved)) return
  const { GATEWAY_PATHS } = await import('../../server/gateway/index.ts')
  const hidden = GATEWAY_PATHS.filter((path) => isReserved(path) && !isGatewayPath(path, routes)).sort()
  if (hidden.length > 0)
    io.error(`Note: on the app's host names, "routes" hides the gateway's ${hidden.join(', ')}`)
}

async function missingOf(client: DeployClient, chunks: AppPackage['chunks']): Promise<Buffer[]> {
  const hashes = [...chunks.keys()]
  const due: Buffer[] = []
  while (hashes.length > 0) {
    const missing = await client.call('missing', { hashes: hashes.splice(0, HASHES_PER_CALL) })
    due.push(...missing.hashes.flatMap((hash) => chunks.get(hash) ?? []))
  }
  return due
}

async function upload(client: DeployClient, groups: Buffer[][], io: Io): Promise<void> {
  const sizeOf = (chunks: Buffer[]): number => chunks.reduce((sum, { length }) => sum + length, 0)
  const { error: terminal } = io.streams ?? processStreams()
  const show = (text: string): unknown => terminal.isTTY && terminal.write(`\r\x1b[K${text}`)
  const [total, sinceMs] = [sizeOf(groups.flat()), performance.now()]
  let sent = 0
  const work = async (): Promise<void> => {
    for (let group = groups.pop(); group !== undefined; group = groups.pop()) {
      if (group.length > 1) await client.call('chunks', encodeChunks(group))
      else await client.call('chunk', Buffer.concat(group))
      sent += sizeOf(group)
      show(describeProgress(sent, total, performance.now() - sinceMs))
    }
  }
  await Promise.all(Array.from({ length: UPLOAD_CONCURRENCY }, work)).finally(() => show(''))
  io.out(`Uploaded ${formatBytes(total)} that the cluster did not have.`)
}

export async function migrate(
  deployer: DeployClient,
  folder: string,
  options: MigrateOptions,
  io: Io,
): Promise<boolean> {
  const { namespace } = deployer.project
  const strict = options.strict === true || deployer.project.strict !== false
  const report = new MigrationReport(io, false, namespace)
  rejectPrisma8Project('.')
  const files = readMigrations(folder, report.warn)
  const settings = { ...options, strict, drizzleTables: await drizzleTablesOf(folder, files) }
  const key = await deployer.call('session', {})
  await using client = newClient({
    appName: namespace,
    url: deployer.url,
    apiKey: key.text,
    timeoutMs: options.timeout,
  })
  try {
    const isDone = await migrateDatabase(client.services(), files, settings, report)
    report.end(isDone ? 'done' : 'stopped')
    return isDone
  } finally {
    await client
      .keys()
      .revoke(key.id, { timeoutMs: 5_000 })
      .catch(() => {}) // the key expires soon anyway
  }
}
