/** `debros rqlited`: runs a node as a drop-in replacement for rqlited. */
import { existsSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { DebrosError, hasErrorCode, type Logger } from '../../base/index.ts'
import type { Environment } from '../../base/system/index.ts'
import { type NodeConfig, readClusterSecret, readConfig, type SecretPlace } from '../../node/config/index.ts'
import { type BuildInfo, readBuildInfo } from '../build-info.ts'
import { EXIT_FAILURE, EXIT_OK, EXIT_USAGE } from '../exit-codes.ts'
import type { Io } from '../io.ts'
import { openLogging } from '../logging.ts'
import { readOutboundInit, readUsers } from '../node/node-init.ts'
import { warnIfExposed } from '../node/run-node.ts'
import { type ServeNodeComponents, serveNode, withNodeProcess } from '../node/serve-node.ts'
import { report } from '../process-main.ts'
import { parseCommandLine, parseListenAddress, type RqlitedCommandLine, rejectFlags } from './command-line.ts'
import { createDiscovery, type JoinDiscovery, readDiscoveryConfig } from './discovery.ts'
import { usageText } from './flags.ts'
import { LeaderDiscovery, whereIs } from './leader-discovery.ts'
import { consulStore, etcdStore } from './leader-stores.ts'
import { OPEN_CLUSTER_SECRET, rqlitedHttpInit, rqlitedNodeInit } from './node-init.ts'
import { readQueryLog } from './query-log.ts'

/** Environment variables for settings that rqlite has no flag for. They mean the same as for `debros node`. */
const ENVIRONMENT = [
  'LOG_LEVEL',
  'LOG_FORMAT',
  'LOG_OUTPUT_FILE',
  'DEBROS_CLUSTER_SECRET',
  'DEBROS_CLUSTER_SECRET_FILE',
]

/** Runs `debros rqlited`, and returns the exit code. As in rqlited, the code is 1 for every error. */
export async function runRqlited(args: readonly string[], io: Io): Promise<number> {
  return await run(args, io, readBuildInfo()).catch((error) => Math.min(EXIT_FAILURE, report(error, io)))
}

async function run(args: readonly string[], io: Io, build: BuildInfo): Promise<number> {
  const line = readCommandLine(args, io)
  if (line === undefined) return EXIT_USAGE
  if (line.kind === 'help') {
    io.error(usageText())
    return EXIT_OK
  }
  if (line.kind === 'version') {
    io.out(
      `debros ${build.version} ${process.platform} ${process.arch} node ${process.version} (commit ${build.commit})`,
    )
    return EXIT_OK
  }
  await refuseForeignDataDir(line.dataDir)
  const config = readEnvironment(line, io.env)
  const logging = openLogging(config.logging, false, 'stderr')
  return await withNodeProcess(logging, config.logging, (components) =>
    startRqlited(line, config, { build, env: io.env }, components),
  )
}

/** Returns the exit code; rejects if the node could not be started. */
async function startRqlited(
  line: RqlitedCommandLine,
  config: Pick<NodeConfig, 'clusterSecret'>,
  { build, env }: { readonly build: BuildInfo; readonly env: Environment },
  components: ServeNodeComponents,
): Promise<number> {
  const logger: Logger = components.logger.child({ component: 'NODE' })
  logger.info({ version: build.version, data: line.dataDir }, 'starting in rqlited compatibility mode')
  for (const note of line.notes) logger.info({}, note)
  const [authFile, joinAs] = [line.values.auth || undefined, line.values['join-as'] || undefined]
  const unknown = `-join-as: there is no user ${JSON.stringify(joinAs)} in ${authFile}`
  const authorization = await readUsers({ authFile, joinAs }, logger, () => rejectFlags(unknown), {
    allowEmptyPasswords: true,
  })
  const leaders = await leadersOf(line, env, logger)
  const discovery = leaders?.discovery ?? (await discoveryOf(line, env))
  const outbound = await readOutboundInit(
    {
      autoBackupFile: line.values['auto-backup'] || undefined,
      autoRestoreFile: line.values['auto-restore'] || undefined,
      changeCapture: line.values['cdc-config'] || undefined,
      backupIntervalMs: 0,
      backupKeep: 0,
      backupTakeOver: undefined,
    },
    env,
  )
  const certified =
    line.values['node-ca-cert'] !== '' &&
    (!line.values['node-no-verify'] || line.values['node-verify-client'])
  const clusterSecret = await joinSecret({ ...config, dataDir: line.dataDir }, logger, { certified })
  const context = { clusterSecret, authorization, outbound, build }
  return await serveNode(components, {
    // The first node gets no discovery, because it bootstraps the cluster instead of joining.
    node: {
      ...rqlitedNodeInit(line, { ...context, discovery: leaders?.isFirst ? undefined : discovery }),
      slowStatementMs: await readQueryLog(line.values['query-log']),
      rereadClusterSecret: async () => (await readClusterSecret({ ...config, dataDir: line.dataDir }))?.value,
    },
    http: rqlitedHttpInit(line, { build, discovery }),
    ...(leaders && { started: async (node) => leaders.discovery.report(node) }),
  })
}

async function leadersOf(
  { dataDir, values }: RqlitedCommandLine,
  env: Environment,
  logger: Logger,
): Promise<{ readonly discovery: LeaderDiscovery; readonly isFirst: boolean } | undefined> {
  const mode = values['disco-mode']
  if (mode !== 'consul-kv' && mode !== 'etcd-kv') return undefined
  const key = values['disco-key']
  const settings = await readDiscoveryConfig(values['disco-config'], env)
  const store = await (mode === 'consul-kv' ? consulStore : etcdStore)(key, settings)
  const addr = values['raft-adv-addr'] || values['raft-addr']
  const api = values['http-adv-addr'] || values['http-addr']
  const scheme = values['http-cert'] === '' ? 'http' : 'https'
  const self = { id: values['node-id'] || addr, api_addr: `${scheme}://${api}`, ...whereIs(addr) }
  const discovery = new LeaderDiscovery({ store, logger }, { mode, key, self })
  // A read replica cannot bootstrap a cluster.
  if (values['raft-non-voter']) return { discovery, isFirst: false }
  const retries = { attempts: values['join-attempts'], intervalMs: values['join-interval'] }
  const hasData = existsSync(join(dataDir, 'raft'))
  return { discovery, isFirst: await discovery.isFirst({ ...retries, hasData }) }
}

async function discoveryOf(
  { values }: RqlitedCommandLine,
  env: Environment,
): Promise<JoinDiscovery | undefined> {
  const mode = values['disco-mode']
  if (mode !== 'dns' && mode !== 'dns-srv') return undefined
  const raftPort = parseListenAddress(values['raft-addr'])?.port ?? 0
  return await createDiscovery({ mode, config: values['disco-config'], raftPort, env })
}

/** Parses the command line. On failure, prints the error and how to get help, as Go programs do. */
function readCommandLine(args: readonly string[], io: Io): ReturnType<typeof parseCommandLine> | undefined {
  try {
    return parseCommandLine(args)
  } catch (error) {
    if (!(error instanceof DebrosError) || error.code !== 'COMMAND_LINE_INVALID') throw error
    io.error(`${error.message}\nUsage: debros rqlited [flags] DATA_DIR\n(-help shows all flags)`)
    return undefined
  }
}

/** Reads the logging settings and the cluster secret from the environment. Throws `CONFIG_INVALID`. */
function readEnvironment(
  { dataDir, values }: RqlitedCommandLine,
  env: Environment,
): Pick<NodeConfig, 'logging' | 'clusterSecret'> {
  const secretFile = values['cluster-secret-file']
  return readConfig({
    flags: { data: dataDir, ...(secretFile !== '' && { 'cluster-secret-file': secretFile }) },
    env: Object.fromEntries(ENVIRONMENT.map((name) => [name, env[name]])),
  }).config
}

/**
 * Returns the cluster secret, and warns if anyone may join. `certified` means that joining requires a certificate from
 * the cluster's CA. Throws `CLUSTER_SECRET_INVALID`.
 */
export async function joinSecret(
  place: SecretPlace,
  logger: Logger,
  { certified = false }: { readonly certified?: boolean } = {},
): Promise<string> {
  const secret = await readClusterSecret(place)
  if (secret !== undefined) {
    warnIfExposed(secret, logger)
    return secret.value
  }
  if (!certified) {
    logger.warn(
      {},
      'any node that reaches the Raft address may join this cluster, as with rqlite; set -cluster-secret-file to restrict joining',
    )
  }
  return OPEN_CLUSTER_SECRET
}

/**
 * rqlite's Raft log file, which identifies its data directories: every rqlite version creates it, and debros never
 * does.
 */
const RQLITE_LOG_FILE = 'raft.db'

/** Throws `RQLITED_REFUSED` if rqlite created the directory. Call this before anything is written to it. */
async function refuseForeignDataDir(dataDir: string): Promise<void> {
  const found = await stat(join(dataDir, RQLITE_LOG_FILE)).catch((error: unknown) => {
    if (hasErrorCode(error, 'ENOENT') || hasErrorCode(error, 'ENOTDIR')) return undefined
    throw error
  })
  if (found === undefined) return
  throw rejectFlags(
    `${dataDir} is a data directory of rqlite, whose files debros does not read. Move the data with a backup: ` +
      'take one from the running rqlite (curl -o backup.db http://HOST:4001/db/backup), start this node with ' +
      'another data directory, then load it (curl -X POST --data-binary @backup.db http://HOST:4001/db/load)',
  )
}
