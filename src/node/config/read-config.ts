/** The part of the configuration that accesses the disk. */
import { accessSync, constants, existsSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, resolve, sep } from 'node:path'
import { DebrosError, decodeText, errorMessage, hasErrorCode } from '../../base/index.ts'
import type { Environment } from '../../base/system/index.ts'
import { NO_DOCUMENT, readDocument } from './document.ts'
import { type LayeredValues, resolveLayers } from './layers.ts'
import { ConfigError, type Problem } from './problems.ts'
import { checkGatewayTls } from './relations.ts'
import { gatewaySettings, resolveConfig } from './resolve.ts'
import { SETTING_PATHS, type SettingPath, settingAt } from './settings.ts'
import type { FlagValues, GatewaySection, LoggingSettings, ResolvedConfig } from './types.ts'

interface ReadConfigOptions {
  /** The YAML file, if there is one. */
  readonly file?: string | undefined
  readonly flags?: FlagValues
  readonly env?: Environment
}

/**
 * Reads the file and resolves everything. Throws {@link ConfigError}; a file that cannot be read is
 * `CONFIG_UNREADABLE`.
 */
export function readConfig(options: ReadConfigOptions): ResolvedConfig {
  const file =
    options.file === undefined ? undefined : { name: options.file, text: readConfigFile(options.file) }
  const { flags = {}, env = {} } = options
  const resolved = resolveConfig({ flags, env, ...(file && { file }) })
  const document = file ? readDocument(file.text, file.name) : NO_DOCUMENT
  const values = resolveLayers(document, file?.name, env, flags, [])
  const problems = [
    ...checkFiles(resolved),
    ...checkPublished(values, [file?.name, resolved.config.node.dataDir]),
  ]
  if (problems.length > 0) throw new ConfigError(problems)
  return resolved
}

function readConfigFile(name: string): string {
  try {
    return decodeText(readFileSync(name))
  } catch (cause) {
    throw new DebrosError('CONFIG_UNREADABLE', `cannot read the configuration file: ${errorMessage(cause)}`, {
      cause,
    })
  }
}

function checkFiles({ config, entries }: ResolvedConfig): Problem[] {
  const problems: Problem[] = []
  const dataDirProblem = directoryProblem(config.node.dataDir)
  if (dataDirProblem) {
    problems.push({ path: 'node.data_dir', message: dataDirProblem, hint: 'choose another with --data' })
  }
  if (config.clusterSecret.file !== undefined && !isReadable(config.clusterSecret.file)) {
    problems.push({ path: 'cluster.secret_file', message: `cannot read ${config.clusterSecret.file}` })
  }
  const entry = (path: string) => entries.find((candidate) => candidate.path === path)?.value
  if (entry('security.enable_tls') === true) {
    for (const path of ['security.private_key_file', 'security.certificate_file']) {
      const name = String(entry(path))
      if (!isReadable(name)) problems.push({ path, message: `cannot read ${JSON.stringify(name)}` })
    }
  }
  return problems
}

/**
 * Rejects a public directory that contains any other configured path, because the gateway would serve it. Certificates
 * are exempt.
 */
function checkPublished(values: LayeredValues, others: readonly (string | undefined)[]): Problem[] {
  const path = 'gateway.public_dir'
  const directory = values.get(path)
  if (directory === undefined) return []
  const found = [...values]
    .filter((one) => settingAt(one.path).kind === 'path' && one.source !== 'default')
    .filter((one) => one.path !== path && !/(?:cert|certificate|ca)_file$/.test(one.path))
    .map(({ value }) => value)
    .concat(others)
    .find((name) => name && realPrefix(String(name)).startsWith(realPrefix(directory)))
  const hint = 'give a directory with only the built app'
  return found ? [{ path, message: `would publish ${found}`, hint }] : []
}

/** Resolves symlinks, and appends a separator. The path need not exist yet. */
function realPrefix(path: string): string {
  if (existsSync(path) || path === dirname(path)) return join(realpathSync(path), sep)
  return join(realPrefix(dirname(path)), basename(path), sep)
}

/** Returns an error message, unless the directory is writable or can be created. */
function directoryProblem(directory: string): string | undefined {
  for (let path = resolve(directory); ; path = dirname(path)) {
    try {
      if (!statSync(path).isDirectory()) return `${path} is not a directory`
      accessSync(path, constants.W_OK | constants.X_OK)
      return undefined
    } catch (error) {
      const missing = hasErrorCode(error, 'ENOENT')
      if (!missing || path === dirname(path)) return `cannot write to ${path}`
    }
  }
}

function isReadable(name: string): boolean {
  try {
    accessSync(name, constants.R_OK)
    return statSync(name).isFile()
  } catch {
    return false
  }
}

interface GatewayConfig {
  readonly gateway: GatewaySection
  readonly logging: LoggingSettings
}

/** A standalone gateway listens on all interfaces by default, because other programs expect that. */
const DEFAULT_LISTEN = { host: '', port: 8080 }

/**
 * Reads the configuration of a standalone gateway. Flags have the same names as a node's. The file has the `gateway`
 * settings at its top level. Throws as `readConfig` does.
 */
export function readGatewayConfig({ file, flags = {}, env = {} }: ReadConfigOptions): GatewayConfig {
  const document = file === undefined ? NO_DOCUMENT : readDocument(readConfigFile(file), file, 'gateway')
  const problems: Problem[] = [...document.problems]
  const values = resolveLayers(document, file, withoutOthers(env), flags, problems)
  problems.push(...checkGatewayTls(values), ...checkPublished(values, [file]))
  if (problems.length > 0) throw new ConfigError(problems.map(asNamedHere))
  return {
    gateway: gatewaySettings(values, DEFAULT_LISTEN),
    logging: values.options('logging'),
  }
}

function asNamedHere(problem: Problem): Problem {
  return { ...problem, path: problem.path.replace(/^(--)?gateway[-.]/, '$1') }
}

/** Drops the variables that only apply to a node, so that they are not validated. */
function withoutOthers(env: Environment): Environment {
  const isOurs = (path: SettingPath): boolean =>
    /^(?:gateway\.|logging\.|node\.(?:socks_proxy|disable_anon_rc)$)/.test(path)
  const namesOf = (paths: readonly SettingPath[]) => paths.flatMap((path) => settingAt(path).env ?? [])
  const ours = new Set(namesOf(SETTING_PATHS.filter(isOurs)))
  const others = new Set(namesOf(SETTING_PATHS.filter((path) => !isOurs(path))))
  return Object.fromEntries(Object.entries(env).filter(([name]) => ours.has(name) || !others.has(name)))
}
