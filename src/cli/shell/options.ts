/**
 * The flags of the shell. `debros shell` selects the node with `--api`, like all debros commands; `rqlite` uses the
 * flags of rqlite's shell. Both commands accept both sets of flags, but each lists only its own in help.
 */
import { readFileSync } from 'node:fs'
import { type Command, InvalidArgumentError, Option } from 'commander'
import {
  DebrosError,
  decodeKeyFile,
  formatDuration,
  formatHostPort,
  hostKind,
  parseHostPort,
} from '../../base/index.ts'
import type { Environment } from '../../base/system/index.ts'
import { type ApiOptions, apiOption, defaultApis, LOCAL_APIS } from '../connect/api-options.ts'
import { Endpoint } from '../http/endpoint.ts'
import { namespaceNamed, timeoutMs } from '../option-values.ts'

export type ShellName = 'debros shell' | 'rqlite'

const DEFAULT_PORTS: Readonly<Record<ShellName, number>> = { 'debros shell': 5001, rqlite: 4001 }

const TIMEOUT_MS = 30_000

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
  readonly namespace?: string
}

const ENVIRONMENT_HELP = `
Environment:
  DEBROS_USER          name:password, not visible in the process list
  RQLITE_HOST          [http[s]:]//host[:port], if no flag names a node
  RQLITE_HISTFILESIZE  history size in lines (default: 100; 0 disables history)
`

/** Adds the flags, and the environment variables for them. */
export function addShellOptions(command: Command, name: ShellName): Command {
  const port = DEFAULT_PORTS[name]
  // The short flag `-t` goes to whichever timeout option this shell shows in its help.
  const options: Readonly<Record<ShellName, readonly Option[]>> = {
    'debros shell': [
      apiOption(` (default: ${LOCAL_APIS})`),
      new Option(
        '--namespace <name>',
        'namespace to use; ".namespace" switches (default: "default")',
      ).argParser(namespaceNamed),
      new TimeoutOption(name === 'rqlite' ? '--timeout <duration>' : '-t, --timeout <duration>'),
    ],
    rqlite: [
      new Option('-H, --host <host>', 'host of a node').argParser(hostName).default('127.0.0.1'),
      new Option('-p, --port <port>', "port of the node's HTTP API").argParser(portNumber).default(port),
      new Option('-s, --scheme <scheme>', 'http or https').choices(['http', 'https']).default('http'),
      new Option('-P, --prefix <path>', 'URL path prefix for every request')
        .argParser(pathPrefix)
        .default('/'),
      new TimeoutOption(name === 'rqlite' ? '-t, --http-timeout <duration>' : '--http-timeout <duration>'),
    ],
  }
  for (const option of options[name]) command.addOption(option)
  for (const option of Object.values(options).flat())
    if (!options[name].includes(option)) command.addOption(option.hideHelp())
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
    this.argParser(timeoutMs).default(TIMEOUT_MS, formatDuration(TIMEOUT_MS))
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
    ...options,
    ...(!isNodeNamed && env.RQLITE_HOST && hostFromEnvironment(env.RQLITE_HOST)),
    ...(api !== undefined && { api, ...nodesOf(api, options.alternatives) }),
    ...(user !== undefined && { user }),
  }
}

/** Throws a file system error if a certificate or key cannot be read. */
export function createEndpoint(options: ShellOptions): Endpoint {
  const { host, port, scheme, prefix, user, alternatives = [], insecure = false } = options
  const read = (path: string | undefined): string | undefined => path && decodeKeyFile(readFileSync(path))
  const [ca, cert, key] = [read(options.caCert), read(options.clientCert), read(options.clientKey)]
  return new Endpoint({
    scheme,
    hosts: [formatHostPort({ host, port }), ...alternatives],
    prefix,
    timeoutMs: options.httpTimeout,
    isChosenByApi: options.api !== undefined,
    ...(user !== undefined && { credentials: user }),
    tls: { insecure, ...(ca && { ca }), ...(cert && { cert }), ...(key && { key }) },
  })
}

/** Creates an endpoint from the options that `withApi` adds to a command. */
export function endpointAt({ api, ...options }: ApiOptions, env: Environment): Endpoint {
  return createEndpoint({
    ...options,
    api,
    ...nodesOf(api),
    httpTimeout: TIMEOUT_MS,
    user: userOf(options, env),
  })
}

function userOf(
  { user, userFile }: Pick<ShellOptions, 'user' | 'userFile'>,
  env: Environment,
): string | undefined {
  const given =
    user ?? (userFile === undefined ? env.DEBROS_USER : decodeKeyFile(readFileSync(userFile)).trim())
  if (given === undefined || given.includes(':')) return given
  throw new DebrosError('SHELL_INPUT_INVALID', 'a user is given as name:password')
}

/** Converts `--api` URLs, which share one scheme and path, to shell options. */
function nodesOf(
  api: readonly string[],
  alternatives: readonly string[] = [],
): Pick<ShellOptions, 'host' | 'port' | 'scheme' | 'prefix' | 'alternatives'> {
  const [first, ...others] = api.map((one) => new URL(one)) as [URL, ...URL[]] // `--api` needs at least one
  const scheme = first.protocol === 'https:' ? 'https' : 'http'
  const placeOf = ({ hostname, port }: URL) => ({
    host: hostname.replace(/^\[(.*)\]$/, '$1'),
    port: Number(port || (scheme === 'https' ? 443 : 80)),
  })
  return {
    scheme,
    prefix: pathPrefix(first.pathname),
    ...placeOf(first),
    alternatives: [...others.map((other) => formatHostPort(placeOf(other))), ...alternatives],
  }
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

function pathPrefix(value: string): string {
  const inside = plain(value).replace(/^\/+|\/+$/g, '')
  return inside === '' ? '/' : `/${inside}/`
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
