/** Options of all commands that connect to a cluster as a client: nodes, credentials, and output. */
import { statSync } from 'node:fs'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { DEFAULT_NAMESPACE, DebrosError, errorMessage, tcpMultiaddr } from '../../base/index.ts'
import type { ClientConfig } from '../../client/index.ts'
import type { Io } from '../io.ts'
import { durationOption, namespaceNamed, readGivenText, toCredentials } from '../option-values.ts'
import { namespaceOfKey } from './implied-namespace.ts'
import { namedCluster, onlyForShell } from './named-cluster.ts'
import { allowHttpOption, checkEncrypted } from './plain-http.ts'

const TIMEOUT_MS = 30_000
const GROUP = 'Connection:'

export interface ClientOptions {
  readonly peers?: readonly string[]
  readonly url?: string
  readonly key?: string
  readonly keyFile?: string
  readonly user?: string | undefined
  readonly userFile?: string | undefined
  readonly allowHttp?: boolean
  readonly namespace?: string
  readonly timeout: number
  readonly json?: boolean
  readonly format?: 'table' | 'json'
}

/** Adds the options to `command`, for itself and all its subcommands. */
export function addClientOptions(command: Command): Command {
  const options = [
    new Option(
      '-b, --peers <addresses>',
      'libp2p addresses of nodes (host:port or multiaddr), comma-separated; fails over to the next node (default: 127.0.0.1, ports 4001 to 4003)',
    ).argParser(peerList),
    new Option(
      '--url <urls>',
      'URLs of gateways, comma-separated, instead of --peers (env: DEBROS_URL)',
    ).conflicts('peers'),
    allowHttpOption(),
    new Option(
      '--namespace <name>',
      'namespace to use (default: the API key\'s, otherwise that in debros.json, otherwise "default")',
    ).argParser(namespaceNamed),
    new Option('--key-file <file>', 'file containing an API key; use mode 0600'),
    new Option('--key <key>', 'API key; may be visible to other users of this machine').conflicts('keyFile'),
    new Option('--user-file <file>', 'file containing name:password').conflicts(['key', 'keyFile']),
    new Option('--user <name:password>', "user from the nodes' credentials file").conflicts([
      'key',
      'keyFile',
      'userFile',
    ]),
    durationOption('-t, --timeout <duration>', 'total time limit, including failover', TIMEOUT_MS),
  ]
  for (const option of options) command.addOption(option.helpGroup(GROUP))
  return command
    .addOption(new BootstrapOption('--bootstrap <addresses>').argParser(peerList).hideHelp())
    .addOption(new Option('--json', 'as JSON'))
    .addOption(
      new Option('-f, --format <format>', 'the same as an option').choices(['table', 'json']).hideHelp(),
    )
}

/** `--bootstrap`: the original DeBros CLI's name for `--peers`. */
class BootstrapOption extends Option {
  override attributeName(): string {
    return 'peers'
  }
}

/** Adds `--level`, the read consistency level, to a command that reads keys and values. */
export function withLevel(command: Command): Command {
  const levels = new Option(
    '--level <level>',
    "read consistency: linearizable sees every acknowledged write; none reads the node's local state",
  )
  return command.addOption(levels.choices(['linearizable', 'weak', 'none']).default('linearizable'))
}

/** Adds `--request-id` to a command that makes a single write. */
export function withRequestId(command: Command): Command {
  return command.option('--request-id <id>', 'idempotency key: a retried write is applied only once')
}

export function wantsJson({ json, format }: Pick<ClientOptions, 'json' | 'format'>): boolean {
  return json === true || format === 'json'
}

/** A client's configuration, whose nodes `openClient` has yet to choose if it names none. */
export interface CommandClientConfig extends ClientConfig {
  /** Whether they are those of `RQLITE_NODES`, which the library resolves. */
  readonly usesNamedApis?: boolean
}

/** Builds the client configuration from the options. Throws `CONFIG_INVALID` if a file cannot be read. */
export function clientConfig(options: ClientOptions, io: Pick<Io, 'env' | 'error'>): CommandClientConfig {
  const apiKey =
    given(options.key, options.keyFile, io) ?? (hasUser(options) ? undefined : io.env.DEBROS_API_KEY?.trim())
  const user = given(options.user, options.userFile, io) ?? io.env.DEBROS_USER
  const { kind, addresses = '' } = namedCluster(options, io.env) ?? {}
  if (kind === 'shell') throw onlyForShell('--peers')
  if (kind === 'url' && (apiKey || user) && !options.allowHttp)
    for (const url of addresses.split(','))
      checkEncrypted(URL.parse(url), apiKey ? 'the API key' : 'the password')
  return {
    appName: 'debros',
    namespace: options.namespace ?? namespaceOfKey(apiKey) ?? DEFAULT_NAMESPACE,
    timeoutMs: options.timeout,
    ...(kind === 'url' && { url: addresses.split(',') }),
    ...(kind === 'peers' && { bootstrapPeers: options.peers ?? peersOfEnvironment(addresses) }),
    ...(kind === 'api' && { usesNamedApis: true }),
    ...(apiKey ? { apiKey } : user ? { credentials: toCredentials(user) } : {}),
  }
}

function hasUser({ user, userFile }: ClientOptions): boolean {
  return user !== undefined || userFile !== undefined
}

function given(
  text: string | undefined,
  file: string | undefined,
  io: Pick<Io, 'error'>,
): string | undefined {
  if (text !== undefined || file === undefined) return text
  const content = readGivenText(file).trim()
  if (content === '') throw new DebrosError('CONFIG_INVALID', `${file} is empty`)
  const status = statSync(file)
  if (status.isFile() && (status.mode & 0o077) !== 0)
    io.error(`others on this machine may read ${file}; chmod 600 keeps it private`)
  return content
}

function peersOfEnvironment(text: string): readonly string[] {
  try {
    return peerList(text)
  } catch (cause) {
    throw new DebrosError('CONFIG_INVALID', `BOOTSTRAP_PEERS: ${errorMessage(cause)}`, { cause })
  }
}

/** Accepts multiaddrs and `host:port`, and returns multiaddrs. */
function peerList(text: string): readonly string[] {
  const peers = text.split(',').flatMap((one) => one.trim() || [])
  if (peers.length === 0) throw new InvalidArgumentError('Give at least one address.')
  return peers.map((address) => {
    const multiaddr = address.startsWith('/') ? address : tcpMultiaddr(address)
    if (multiaddr !== undefined) return multiaddr
    const hint = address.includes('://') ? ' For a gateway, use --url.' : ''
    throw new InvalidArgumentError(`Use 127.0.0.1:4001 or /ip4/127.0.0.1/tcp/4001, not "${address}".${hint}`)
  })
}
