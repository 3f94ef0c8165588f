/**
 * Checks the files that a configuration names, with the functions that a starting node uses. Writes nothing and opens no
 * connection, so it can run beside the node.
 */
import { access, constants, stat } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { errorMessage, ifExists, type Logger, silentLogger } from '../../base/index.ts'
import {
  CertificateFiles,
  type CertificatePaths,
  describeValidity,
  type Environment,
} from '../../base/system/index.ts'
import { tlsOptions } from '../../feeds/index.ts'
import {
  type NodeConfig,
  type OutboundSettings,
  readClusterSecret,
  type SettingPath,
} from '../../node/config/index.ts'
import { readPeerId } from '../../p2p/index.ts'
import { checkPublicDir, parseConfiguredKeys } from '../../server/gateway/index.ts'
import { describeUnsetVariables, readAuthorization, readOutboundInit } from './node-init.ts'

/** Returns all problems that would stop the node, each with its setting. */
export async function checkFiles(
  config: NodeConfig,
  env: Environment,
  warn: (message: string) => void,
): Promise<string[]> {
  const { node, http, gateway, logging, loginProvidersFile } = config
  const { autoBackupFile, autoRestoreFile, changeCapture } = config.outbound
  const logger: Logger = { ...silentLogger, warn: (_, message) => warn(message) }
  const none = { autoBackupFile: undefined, autoRestoreFile: undefined, changeCapture: undefined }
  const outbound = (only: Partial<OutboundSettings>) =>
    readOutboundInit({ ...config.outbound, ...none, ...only }, env)
  const certificate = async (paths: CertificatePaths | undefined): Promise<void> => {
    if (paths === undefined) return
    const { validity } = await CertificateFiles.open({ logger }, { ...paths, pollMs: 0 })
    const problem = describeValidity(validity)
    if (problem !== undefined) warn(`${paths.certFile}: ${problem}`)
  }
  const checks: Partial<Record<SettingPath, () => unknown>> = {
    'node.data_dir': () => checkWritable(node.dataDir, 'directory', warn),
    'node.key_file': () => node.keyFile && readPeerId(node.keyFile),
    'cluster.secret_file': () => readClusterSecret({ ...config, dataDir: node.dataDir }),
    'cluster.tls_cert_file': () => certificate(node.certificate),
    'http.auth_file': () => readAuthorization({ ...config, loginProvidersFile: undefined }, env, logger),
    'http.tls_cert_file': () => certificate(http.tls),
    'node.login_providers': () => readAuthorization({ ...config, authFile: undefined }, env, logger),
    'database.auto_backup_file': () => outbound({ autoBackupFile }),
    'database.auto_restore_file': () => outbound({ autoRestoreFile }),
    'database.change_capture': async () => {
      const { changeCapture: read } = await outbound({ changeCapture })
      if (typeof read === 'object' && read.tls !== undefined) await tlsOptions(read.tls)
    },
    'gateway.api_keys': () => gateway && parseConfiguredKeys(gateway.apiKeys, gateway.options.namespace),
    'gateway.public_dir': () => gateway?.options.publicDir && checkPublicDir(gateway.options.publicDir),
    'gateway.tls_cert_file': () => certificate(gateway?.tls),
    'logging.file': () => logging.file && checkWritable(logging.file, 'file', warn),
  }
  const problems: string[] = []
  for (const [setting, check] of Object.entries(checks)) {
    try {
      await check()
    } catch (error) {
      problems.push(`${setting}: ${errorMessage(error)}`)
    }
  }
  for (const file of [loginProvidersFile, autoBackupFile, autoRestoreFile, changeCapture]) {
    const unset = file && (await describeUnsetVariables(file, env))
    if (unset && !problems.some((problem) => problem.includes(unset))) warn(unset)
  }
  return problems
}

/**
 * Checks that the path is writable or, if it is missing, that the node could create it. Lack of permission is only a
 * warning, because the node may run as another user.
 */
async function checkWritable(
  path: string,
  kind: 'file' | 'directory',
  warn: (message: string) => void,
): Promise<void> {
  const found = await ifExists(stat(path))
  if (found === undefined) return await checkWritable(dirname(resolve(path)), 'directory', warn)
  if (found.isDirectory() !== (kind === 'directory')) throw new Error(`${path} is not a ${kind}`)
  await access(path, constants.W_OK).catch(() => warn(`this user cannot write to ${path}`))
}
