import { newClient } from '../../client/index.ts'
import type { Switched } from '../../deploy/format/index.ts'
import { type Io, processStreams } from '../io.ts'
import { readMigrations } from '../migrate/folder.ts'
import { type MigrateOptions, migrateDatabase } from '../migrate/migrator.ts'
import { MigrationReport } from '../migrate/report.ts'
import { describeProgress, formatBytes } from '../shell/progress.ts'
import { warnOfUnenforcedKeys } from '../unenforced-keys.ts'
import type { DeployClient, DeployTarget } from './deploy-client.ts'
import { type AppPackage, packageOf } from './package.ts'

const UPLOAD_CONCURRENCY = 8
const HASHES_PER_CALL = 10_000

/**
 * Deploys the project, and prints progress to `io`. Returns undefined if the dry run of the migrations stopped the
 * deployment.
 */
export async function deployProject(
  client: DeployClient,
  options: DeployTarget & MigrateOptions,
  io: Io,
): Promise<Switched | undefined> {
  const { project } = client
  // Leave out the static files in development, where the bundler serves them.
  const { manifest, chunks } = await packageOf(options.dev ? { ...project, files: undefined } : project)
  await client.call('list', {})
  await upload(client, chunks, io)
  if (project.migrations !== undefined && !(await migrate(client, project.migrations, options, io)))
    return undefined
  return await client.call('deploy', { manifest })
}

async function upload(client: DeployClient, chunks: AppPackage['chunks'], io: Io): Promise<void> {
  const hashes = [...chunks.keys()]
  const due: Buffer[] = []
  while (hashes.length > 0) {
    const missing = await client.call('missing', { hashes: hashes.splice(0, HASHES_PER_CALL) })
    due.push(...missing.hashes.flatMap((hash) => chunks.get(hash) ?? []))
  }
  const { error: terminal } = io.streams ?? processStreams()
  const show = (text: string): unknown => terminal.isTTY && terminal.write(`\r\x1b[K${text}`)
  const [total, sinceMs] = [due.reduce((sum, { length }) => sum + length, 0), performance.now()]
  let sent = 0
  const work = async (): Promise<void> => {
    for (let chunk = due.pop(); chunk !== undefined; chunk = due.pop()) {
      await client.call('chunk', chunk)
      sent += chunk.length
      show(describeProgress(sent, total, performance.now() - sinceMs))
    }
  }
  await Promise.all(Array.from({ length: UPLOAD_CONCURRENCY }, work)).finally(() => show(''))
  io.out(`Uploaded ${formatBytes(total)} that the cluster did not have.`)
}

async function migrate(
  deployer: DeployClient,
  folder: string,
  options: MigrateOptions,
  io: Io,
): Promise<boolean> {
  const { namespace } = deployer.project
  const report = new MigrationReport(io, false, namespace)
  const files = readMigrations(folder, report.warn)
  const key = await deployer.call('session', {})
  await using client = newClient({
    appName: namespace,
    url: deployer.url,
    apiKey: key.text,
    timeoutMs: options.timeout,
  })
  try {
    const isDone = await migrateDatabase(client.services(), files, options, report)
    report.end(isDone ? 'done' : 'stopped')
    if (isDone) await warnOfUnenforcedKeys(client, io)
    return isDone
  } finally {
    await client
      .keys()
      .revoke(key.id, { timeoutMs: 5_000 })
      .catch(() => {}) // the key expires soon anyway
  }
}
