/** Commands that messages tell the user to run. Pasted as they are, they must not act on another cluster. */
import type { Command } from 'commander'
import type { Environment } from '../../base/system/index.ts'
import { formatFlags } from '../shell-quoting.ts'
import { type NamedCluster, namedCluster } from './named-cluster.ts'
import { currentTunnel, TUNNELED, type Tunnel } from './tunnel.ts'

/** The commands that take `--api`. The others take `--peers` or `--url`, and `doctor` takes either. */
const API_COMMANDS = ['backup', 'branch', 'cluster', 'history', 'import', 'restore', 'shell', 'status']

/** How another command reaches the cluster that the running command uses. */
interface Target {
  /** What to type before it, depending on whether it works through a tunnel. @default `debros` */
  readonly prefixOf?: Tunnel['prefixOf'] | undefined
  /** The options for the HTTP API. Undefined if its address is unknown. */
  readonly api?: readonly string[] | undefined
  /** The options for a client. Undefined if its address is unknown. */
  readonly client?: readonly string[] | undefined
  /** The options for `deploy`. Undefined if the app's URL is unknown. Without options, it means the project's app, never a local node. */
  readonly deploy?: readonly string[] | undefined
}

let target: Target = { api: [], client: [] }

export function suggestFor(given: Target): void {
  target = given
}

/** The target of a command's options. It has no password or key, only the names of their files. */
export function targetOf(command: Command, env: Environment): Target {
  // As text, because commands that connect to nothing may have options of the same names and other types.
  const option = (name: string): string | undefined => command.optsWithGlobals()[name]?.toString()
  const apiSource = command.getOptionValueSourceWithGlobals('api')
  const user = { '--user-file': option('userFile') }
  const api = formatFlags({
    '--api': apiSource !== 'default' && option('api'),
    ...user,
    '--ca-cert': option('caCert'),
    '--client-cert': option('clientCert'),
    '--client-key': option('clientKey'),
    '--insecure': option('insecure') === 'true',
  })
  const prefixOf = currentTunnel()?.prefixOf ?? prefixIn(env)
  if (apiSource === 'cli') return { prefixOf, api }
  const named = namedCluster({ url: option('url'), peers: option('peers') }, env)
  // These have no option for clients, and may be set for one command only.
  if (named?.kind === 'api' || named?.kind === 'shell')
    return { prefixOf, ...(apiSource === 'env' && { api }) }
  const address = named === undefined ? [] : clientAddress(named, option('allowHttp') === 'true')
  // `doctor` has examined the node of that file, whose ports may not be the default ones.
  if (option('config') !== undefined && address.length === 0 && !env.DEBROS_EXEC_PREFIX) return { prefixOf }
  // A command for the HTTP API takes no API key. Its `--key-file` decrypts a backup, and must not be sent anywhere.
  const key = { '--key-file': apiSource === undefined && option('keyFile') }
  const client = [...address, ...formatFlags({ ...user, ...key })]
  return address.length === 0 || apiSource === 'env' ? { prefixOf, api, client } : { prefixOf, client }
}

/** Variables become options, because they may have been set for one command only. */
function clientAddress({ kind, addresses }: NamedCluster, allowHttp: boolean): string[] {
  if (kind === 'peers') return formatFlags({ '--peers': addresses })
  return formatFlags({
    '--url': addresses.replaceAll(/(?<=^|,|\/\/)[^/,]*@/g, ''),
    '--allow-http': allowHttp,
  })
}

/** `cluster exec` sets the first variable. The second chooses the local node. */
function prefixIn({ DEBROS_EXEC_PREFIX, DATA_DIR }: Environment): Target['prefixOf'] {
  if (DEBROS_EXEC_PREFIX) return () => DEBROS_EXEC_PREFIX
  return DATA_DIR ? () => `${formatFlags({ DATA_DIR }).join('=')} debros` : undefined
}

/** If the command needs an address that is unknown, it ends in a placeholder, which a shell rejects. */
export function suggestedCommand(args: string): string {
  const [name = ''] = args.split(' ')
  const { prefixOf, api, client, deploy } = target
  if (name === 'deploy') return ['debros', args, ...(deploy ?? ['--url <url>'])].join(' ')
  const how = TUNNELED.includes(name) ? 'tunnel' : 'exec'
  const prefix = prefixOf?.(how) ?? 'debros'
  // The options name files on this computer, which a member lacks.
  if (how === 'exec' && currentTunnel() !== undefined) return `${prefix} ${args}`
  const takesApi =
    API_COMMANDS.includes(name) || (name === 'doctor' && api !== undefined && client === undefined)
  const flags = takesApi ? (api ?? ['--api <url>']) : (client ?? ['--peers <addresses>'])
  return [prefix, args, ...flags].join(' ')
}

/** Completes the quoted commands in a text from code that does not know the target. Never pass it a user's data. */
export function withSuggestions(text: string): string {
  return text.replaceAll(/(?<=")debros ([^"]+)(?=")/g, (_, args) => suggestedCommand(args))
}

/** For commands in a node's messages, which cannot know how the user has reached it. Undefined if they work as they are. */
export function adviseOnNodesCommands(): string | undefined {
  const example = suggestedCommand('cluster nodes')
  if (example === 'debros cluster nodes') return undefined
  return `Send any suggested command to this cluster, as in: ${example}`
}
