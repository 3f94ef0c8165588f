/**
 * The flags of the shell. `debros shell` selects the node with `--api`, like all debros commands; `rqlite` uses the
 * flags of rqlite's shell. It also accepts those of `debros shell`, without listing them in its help.
 */
import { readFileSync } from 'node:fs'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { DebrosError, formatDuration, formatHostPort, hostKind, parseHostPort } from '../../base/index.ts'
import type { Environment } from '../../base/system/index.ts'
import { apiOption, defaultApis, LOCAL_APIS } from '../connect/api-options.ts'
import { asPrefix, nodesOf, REQUEST_TIMEOUT_MS } from '../http/connection.ts'
import { Endpoint } from '../http/endpoint.ts'
import { decodeGivenFile, namespaceNamed, timeoutMs } from '../option-values.ts'

export type ShellName = 'debros shell' | 'rqlite'

const LOCAL_NODE = { host: '127.0.0.1', port: 5001, scheme: 'http', prefix: '/' } as const
const RQLITE_PORT = 4001

export interface ShellOptions {
  /** Node URLs from `--api`. They override `host`, `port`, `scheme` and `prefix`. */
  readonly api?: readonly string[]
  readonly host: string
  readonly port: number
  readonly scheme: 'http' | 'https'
  readonly prefix: string
  readonly user?: string
  readonly userFile?: string
  readonly alternatives?: readonly string[]
  readonly insecure?: boolean
  readonly caCert?: string
  readonly clientCert?: string
  readonly clientKey?: string
  /** Milliseconds. */
  readonly httpTimeout: number
  readonly bail?: boolean
  readonly namespace?: string | undefined
}

const ENVIRONMENT_HELP = `
Environment:
  DEBROS_USER          name:password, not visible in the process list
  RQLITE_HOST          [http[s]:]//host[:port], if no flag names a node
  RQLITE_HISTFILESIZE  history size in lines (default: 100; 0 disables history)
`

/** Adds the flags, and the environment variables for them. */
export function addShellOptions(command: Command, name: ShellName): Command {
  const isRqlite = name === 'rqlite'
  const own = [
    apiOption(` (default: ${LOCAL_APIS})`),
    new Option(
      '--namespace <name>',
      'namespace to use; ".namespace" switches (default: that in debros.json, otherwise "default")',
    ).argParser(namespaceNamed),
    new TimeoutOption(isRqlite ? '--timeout <duration>' : '-t, --timeout <duration>'),
  ]
  if (isRqlite)
    command
      .option('-H, --host <host>', 'host of a node', hostName, LOCAL_NODE.host)
      .option('-p, --port <port>', "port of the node's HTTP API", portNumber, RQLITE_PORT)
      .addOption(
        new Option('-s, --scheme <scheme>', 'http or https')
          .choices(['http', 'https'])
          .default(LOCAL_NODE.scheme),
      )
      .option(
        '-P, --prefix <path>',
        'URL path prefix for every request',
        (path) => asPrefix(plain(path)),
        LOCAL_NODE.prefix,
      )
      .addOption(new TimeoutOption('-t, --http-timeout <duration>'))
  for (const option of own) command.addOption(option.hideHelp(isRqlite))
  return command
    .option('-a, --alternatives <host:port,...>', 'nodes to fail over to', hostList)
    .option(
      '-u, --user <name:password>',
      'credentials for HTTP Basic authentication (prefer DEBROS_USER)',
      credentials,
    )
    .addOption(new Option('--user-file <file>', 'file containing name:password').conflicts('user'))
    .option('-c, --ca-cert <file>', "PEM file of CA certificates to trust instead of the system's")
    .option('-d, --client-cert <file>', 'client certificate, for nodes that require one')
    .option('-k, --client-key <file>', 'private key for --client-cert')
    .option('-i, --insecure', 'accept any certificate from the node')
    .option('-b, --bail', 'stop at the first failure, with exit code 1')
    .addHelpText('after', ENVIRONMENT_HELP)
}

/** Stores `--timeout` and `--http-timeout` under the same attribute. */
class TimeoutOption extends Option {
  constructor(flags: string) {
    super(flags, 'request timeout')
    this.argParser(timeoutMs).default(REQUEST_TIMEOUT_MS, formatDuration(REQUEST_TIMEOUT_MS))
  }

  override attributeName(): string {
    return 'httpTimeout'
  }
}

/** Adds settings from the environment. Throws `SHELL_INPUT_INVALID` if they are invalid. */
export function resolveShellOptions(command: Command, env: Environment): ShellOptions {
  const options = command.opts<ShellOptions>()
  const given = ['host', 'port', 'scheme', 'prefix'].filter(
    (name) => command.getOptionValueSource(name) === 'cli',
  )
  if (options.api !== undefined && given.length > 0)
    command.error(`error: --api and --${given[0]} cannot be used together`)
  const isNodeNamed = options.api !== undefined || given.some((name) => name !== 'prefix')
  // Only `debros shell` tries all local nodes by default, because users of `rqlite` expect a single node.
  const triesLocalNodes =
    !isNodeNamed && !env.RQLITE_HOST && command.name() === 'shell' && options.alternatives === undefined
  const api = options.api ?? (triesLocalNodes ? defaultApis() : undefined)
  const user = userOf(options, env)
  return {
    ...LOCAL_NODE,
    ...options,
    ...(!isNodeNamed && env.RQLITE_HOST && hostFromEnvironment(env.RQLITE_HOST)),
    ...(api !== undefined && { api }),
    ...(user !== undefined && { user }),
  }
}

/** Throws a file system error if a certificate or key cannot be read. */
export function createEndpoint(options: ShellOptions): Endpoint {
  const { api, host, port, scheme, prefix, user, alternatives = [], insecure = false } = options
  const nodes = api === undefined ? { scheme, hosts: [formatHostPort({ host, port })], prefix } : nodesOf(api)
  const read = (path: string | undefined): string | undefined =>
    path && decodeGivenFile(path, readFileSync(path))
  const [ca, cert, key] = [read(options.caCert), read(options.clientCert), read(options.clientKey)]
  return new Endpoint({
    ...nodes,
    hosts: [...nodes.hosts, ...alternatives],
    timeoutMs: options.httpTimeout,
    isChosenByApi: api !== undefined,
    credentials: user,
    tls: { insecure, ...(ca && { ca }), ...(cert && { cert }), ...(key && { key }) },
  })
}

function userOf(
  { user, userFile }: Pick<ShellOptions, 'user' | 'userFile'>,
  env: Environment,
): string | undefined {
  const given =
    user ??
    (userFile === undefined ? env.DEBROS_USER : decodeGivenFile(userFile, readFileSync(userFile)).trim())
  if (given === undefined || given.includes(':')) return given
  throw new DebrosError('SHELL_INPUT_INVALID', 'a user is given as name:password')
}

function hostFromEnvironment(text: string): Partial<ShellOptions> {
  const match = /^(?:(?:(https?):)?\/\/)?([^/]+)\/?$/.exec(text)
  const [, scheme, address = ''] = match ?? []
  const withPort = parseHostPort(address)
  const host = withPort?.host ?? address.replace(/^\[(.*)\]$/, '$1')
  if (hostKind(host) === undefined)
    throw new DebrosError('SHELL_INPUT_INVALID', 'RQLITE_HOST must be [http[s]:]//host[:port]')
  return {
    host,
    ...(withPort && { port: withPort.port }),
    ...(scheme && { scheme: scheme as ShellOptions['scheme'] }), // the pattern matches only valid schemes
  }
}

/** Strips a leading `=` from an option's value, because rqlite's shell also accepts `-p=4001`. */
function plain(value: string): string {
  return value.replace(/^=/, '')
}

function hostName(value: string): string {
  const host = plain(value).replace(/^\[(.*)\]$/, '$1')
  if (hostKind(host) === undefined) throw new InvalidArgumentError('Use a name or an address.')
  return host
}

function portNumber(value: string): number {
  const port = plain(value)
  if (!/^\d{1,5}$/.test(port) || Number(port) < 1 || Number(port) > 65_535)
    throw new InvalidArgumentError('Use a whole number from 1 to 65535.')
  return Number(port)
}

function credentials(value: string): string {
  if (!value.includes(':')) throw new InvalidArgumentError('Use name:password.')
  return value
}

function hostList(value: string): string[] {
  return plain(value)
    .split(',')
    .map((host) => host.trim())
    .filter((host) => host !== '')
    .map((host) => {
      if (parseHostPort(host) === undefined) throw new InvalidArgumentError(`"${host}" is not host:port.`)
      return host
    })
}
