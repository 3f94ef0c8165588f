/** Completes the options of a node and its servers. Most come straight from the settings; others need files. */
import { createSocket } from 'node:dgram'
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { resolve } from 'node:path'
import { readCredentialsFile } from '../../api/access/index.ts'
import { DebrosError, formatHostPort, type Logger, parseHostPort } from '../../base/index.ts'
import { type Environment, readServiceFile } from '../../base/system/index.ts'
import {
  type Checked,
  type GatewaySection,
  isLoopbackHost,
  type NodeConfig,
  type OutboundSettings,
  type ResolvedConfig,
  raftListenHost,
} from '../../node/config/index.ts'
import type { NodeInit } from '../../node/index.ts'
import { type GatewayInit, parseConfiguredKeys } from '../../server/gateway/index.ts'
import type { RqliteLimits, RqliteServerInit } from '../../server/rqlite/index.ts'
import type { BuildInfo } from '../build-info.ts'

/**
 * The longest Raft tick interval, which is still precise enough for election timers. A shorter heartbeat interval
 * shortens the tick.
 */
export const TICK_MS_MAX = 20

interface NodeInitContext {
  readonly clusterSecret: string | undefined
  readonly authorization: Authorization
  readonly outbound: OutboundOptions
  readonly build: BuildInfo
}

export function toNodeInit(
  { node, raft }: NodeConfig,
  { clusterSecret, authorization, outbound, build }: NodeInitContext,
): Omit<NodeInit, 'servers' | 'logger'> {
  return {
    ...node,
    ...authorization,
    ...outbound,
    clusterSecret,
    raftAddress: formatHostPort(raft),
    raftAdvertise: formatHostPort(raft.advertise),
    raft: { ...node.raft, tickMs: Math.min(TICK_MS_MAX, node.raft.heartbeatMs) },
    version: build.version,
  }
}

export function toHttpInit({ http }: NodeConfig, build: BuildInfo): RqliteServerInit {
  const options: Checked<typeof http, RqliteServerInit> = http
  const limits: Checked<typeof http.limits, RqliteLimits> = http.limits
  return {
    ...options,
    advertise: formatHostPort(http.advertise),
    limits,
    build,
  }
}

/** Converts settings to gateway options. Throws `NAMESPACE_INVALID` if an API key names an invalid namespace. */
export function toGatewayInit(settings: GatewaySection, build: BuildInfo): GatewayInit {
  const { listen, apiKeys, socksProxy, tls } = settings
  const options: Checked<typeof settings.options, GatewayInit> = settings.options
  const keys = parseConfiguredKeys(apiKeys, options.namespace)
  return { ...options, ...listen, apiKeys: keys, socksProxy, tls, build }
}

/**
 * Chooses an advertised address for a node that joins a remote cluster and has none configured. Uses the local address
 * that routes to that cluster.
 */
export async function withOwnAddress({ config, entries }: ResolvedConfig): Promise<NodeConfig> {
  const isDefault = (path: string): boolean =>
    entries.some((entry) => entry.path === path && entry.source === 'default')
  if (!isDefault('discovery.raft_adv_address')) return config
  for (const address of config.node.joinAddresses) {
    const host = await addressTowards(parseHostPort(address)?.host ?? '')
    if (host === undefined || isLoopbackHost(host)) continue
    const listen = isDefault('raft.host') ? raftListenHost(host) : config.raft.host
    const raft = { ...config.raft, host: listen, advertise: { host, port: config.raft.port } }
    return { ...config, raft }
  }
  return config
}

/**
 * The local address that routes to `host`, or undefined if there is no route. No packet is sent: connecting a UDP
 * socket only selects a route.
 */
async function addressTowards(host: string): Promise<string | undefined> {
  try {
    const { address, family } = await lookup(host)
    const socket = createSocket(family === 6 ? 'udp6' : 'udp4')
    try {
      socket.connect(1, address)
      await once(socket, 'connect')
      return socket.address().address
    } finally {
      socket.close()
    }
  } catch {
    return undefined // not fatal: the host may resolve later, and the leader reports an unusable address
  }
}

export type OutboundOptions = Pick<NodeInit, 'autoBackup' | 'autoRestore' | 'changeCapture'>

/** Reads the configuration files of automatic backup, automatic restore and CDC. Throws `SERVICE_CONFIG_INVALID`. */
export async function readOutboundInit(
  settings: OutboundSettings,
  env: Environment,
  dataDir = '.',
): Promise<OutboundOptions> {
  const { autoBackupFile, autoRestoreFile, changeCapture, backupIntervalMs, backupKeep } = settings
  const takeOver = settings.backupTakeOver
  const plain = {
    directory: resolve(dataDir, 'backups'),
    name: 'backup.sqlite.gz',
    intervalMs: backupIntervalMs,
    timestamp: true,
    keep: backupKeep,
    compress: true,
    vacuum: false,
    full: true,
    ...(takeOver !== undefined && { takeOver }),
  }
  const autoBackup = backupIntervalMs > 0 ? plain : undefined
  if ([autoBackupFile, autoRestoreFile, changeCapture].every((one) => one === undefined))
    return { autoBackup }
  // Imported lazily, so that commands that run no node do not wait for libp2p and the engine to load.
  const backup = await import('../../backup/index.ts')
  const { readChangeCaptureConfig } = await import('../../feeds/index.ts')
  const read = async <T>(
    source: string | undefined,
    reader: (source: string, env: Environment) => Promise<T>,
  ) => (source === undefined ? undefined : await readExpanded(source, env, reader))
  const inFile = await read(autoBackupFile, backup.readAutoBackupConfig)
  return {
    autoBackup: inFile ? { ...inFile, ...(takeOver !== undefined && { takeOver }) } : autoBackup,
    autoRestore: await read(autoRestoreFile, backup.readAutoRestoreConfig),
    changeCapture: changeCapture === 'off' ? 'off' : await read(changeCapture, readChangeCaptureConfig),
  }
}

/**
 * Reads a configuration file with environment variables expanded. As in rqlite, unset variables become empty. If the
 * result is invalid, the error lists the unset variables.
 */
async function readExpanded<T>(
  file: string,
  env: Environment,
  read: (file: string, env: Environment) => Promise<T>,
): Promise<T> {
  try {
    return await read(file, env)
  } catch (error) {
    const unset = await describeUnsetVariables(file, env)
    if (unset === undefined || !(error instanceof DebrosError)) throw error
    throw new DebrosError('SERVICE_CONFIG_INVALID', `${error.message} (${unset})`)
  }
}

/** Lists the unset variables that a file uses. Undefined if there are none, or the file cannot be read. */
export async function describeUnsetVariables(file: string, env: Environment): Promise<string | undefined> {
  const text = await readServiceFile(file, file).catch(() => '')
  // Ignore a dollar sign in the middle of a word: it may be part of a password, which must not be logged.
  const names = text.match(/(?<=\$\{)\w+(?=\})|(?<=\W\$)[A-Z][A-Z\d_]*\b/g) ?? []
  const unset = [...new Set(names)].filter((name) => !env[name]).map((name) => `$${name}`)
  if (unset.length === 0) return undefined
  return `${file} uses ${unset.join(', ')}, which ${unset.length === 1 ? 'is' : 'are'} not set`
}

type Authorization = Pick<NodeInit, 'authorizer' | 'joinCredentials' | 'loginProviders'>

/**
 * Reads the credentials file and the login providers. Throws `CREDENTIALS_FILE_*` for a bad credentials file,
 * `CONFIG_INVALID` if it lacks the user to join as, and `SERVICE_CONFIG_INVALID` for invalid login providers.
 */
export async function readAuthorization(
  config: NodeConfig,
  env: Environment,
  logger: Logger,
): Promise<Authorization> {
  const { authFile, joinAs } = config
  const unknown = () =>
    new DebrosError('CONFIG_INVALID', `cluster.join_as: ${joinAs} is not a user in ${authFile}`)
  const users = await readUsers(config, logger, unknown)
  if (config.loginProvidersFile === undefined) return users
  // Imported lazily, so that commands that run no node do not wait for libp2p and the engine to load.
  const { readLoginProviders } = await import('../../auth/index.ts')
  return { ...users, loginProviders: await readExpanded(config.loginProvidersFile, env, readLoginProviders) }
}

export async function readUsers(
  { authFile, joinAs }: Pick<NodeConfig, 'authFile' | 'joinAs'>,
  logger: Logger,
  unknownUser: () => Error,
  options?: Parameters<typeof readCredentialsFile>[1],
): Promise<Authorization> {
  if (authFile === undefined) return {}
  const { authorizer, warnings } = await readCredentialsFile(authFile, options)
  for (const warning of warnings) logger.warn({}, warning)
  if (joinAs === undefined) return { authorizer }
  const joinCredentials = authorizer.credentialsOf(joinAs)
  if (joinCredentials !== undefined) return { authorizer, joinCredentials }
  throw unknownUser()
}
