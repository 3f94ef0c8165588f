/** The common part of commands that connect as clients. Each command adds its arguments and its action. */
import type { Command } from 'commander'
import { DebrosError, detailsOf, errorMessage, HAS_OTHER_OPTIONS } from '../../base/index.ts'
import type { NetworkClient } from '../../client/index.ts'
import type { CommandContext } from '../command-context.ts'
import { EXIT_OK, EXIT_UNKNOWN, exitCodeOf } from '../exit-codes.ts'
import { type Io, processStreams, type Streams } from '../io.ts'
import { type ClientOptions, clientConfig, wantsJson } from './client-options.ts'
import { adviseOnNoListener } from './connection-errors.ts'
import { impliedNamespace, namespaceOfKey } from './implied-namespace.ts'
import { openClient } from './open-client.ts'
import { OPERATOR_HINT, ownCluster } from './operator.ts'
import { NO_RESPONSE, NO_RESPONSE_ADVICE, probePeers } from './probe.ts'
import { suggestedCommand } from './suggested-command.ts'

export interface CommandCall<Options> {
  /** A client that is already connected. */
  readonly client: NetworkClient
  readonly options: Options
  /** Whether to print JSON. */
  readonly json: boolean
  readonly io: Io
  readonly streams: Streams
}

interface ClientActionInit<Options> {
  /**
   * A fallback action for when no node can be reached. Returns the exit code, or undefined to report the connection
   * failure.
   */
  readonly offline?: (call: CommandCall<Options>, why: string) => number | undefined
  /** Whether to keep retrying while there is no leader, even without an explicit timeout. @default false */
  readonly waitsForLeader?: boolean
  /** Whether the command concerns the cluster, rather than the namespace that it connects to. @default false */
  readonly isClusterWide?: boolean
}

/**
 * The timeout of the first connection attempt, kept short to fail fast if no node is listening. A node that is merely
 * slow gets a second, longer attempt.
 */
const LISTENER_TIMEOUT_MS = 1_000
const CONNECT_TIMEOUT_MS = 10_000

/**
 * Adds the connection options to `command`, and makes it run `act` with a connected client and the command's arguments.
 * `act` resolves with the exit code, or with nothing on success. Check mutually exclusive options in a `preAction`
 * hook, which runs before any node is called.
 */
export function onCluster<Options, Arguments extends readonly unknown[]>(
  command: Command,
  { program, io, finish, clientOptions }: CommandContext,
  act: (call: CommandCall<Options>, ...args: Arguments) => Promise<number | undefined> | Promise<void>,
  {
    offline = () => undefined,
    waitsForLeader = false,
    isClusterWide = false,
  }: ClientActionInit<Options> = {},
): Command {
  return clientOptions(command).action(async () => {
    const options = { ...command.optsWithGlobals<Options & ClientOptions>(), [HAS_OTHER_OPTIONS]: true }
    const config = clientConfig(options, io)
    // Scripts for `network-cli` know no projects.
    const mayUseProject = !isClusterWide && program.name() !== 'network-cli'
    const isChosen = (options.namespace ?? namespaceOfKey(config.apiKey)) !== undefined
    // Without the environment, because `config` already has the key that is in use.
    const implied = mayUseProject && !isChosen ? impliedNamespace({ ...io, env: {} }, options) : undefined
    // A user who passes --timeout may be waiting for a node to start, so do not fail fast.
    const hasExplicitTimeout = command.getOptionValueSourceWithGlobals('timeout') === 'cli'
    await using client = await openClient({
      ...config,
      namespace: implied ?? config.namespace,
      waitsForLeader: waitsForLeader || hasExplicitTimeout,
      onStatus: (status) => io.error(`debros: ${STATUS_TEXTS[status]}`),
    })
    const call = { client, options, json: wantsJson(options), io, streams: io.streams ?? processStreams() }
    try {
      await (hasExplicitTimeout ? client.connect() : connectOrFailFast(client))
      // Commander has checked the number of arguments.
      finish((await act(call, ...(command.processedArgs as unknown as Arguments))) ?? EXIT_OK)
    } catch (error) {
      if (!(error instanceof DebrosError)) throw error
      const why = await explain(error, client.config())
      const offlineCode = error.code === 'PEER_UNREACHABLE' ? offline(call, why) : undefined
      if (offlineCode === undefined) io.error(`debros: ${why}`)
      finish(offlineCode ?? (error.outcome === 'unknown' ? EXIT_UNKNOWN : exitCodeOf(error)))
    }
  })
}

/** Fails fast if nothing is listening, which usually means a wrong address or that no node was started. */
export async function connectOrFailFast(client: NetworkClient): Promise<void> {
  try {
    await client.connect({ timeoutMs: LISTENER_TIMEOUT_MS })
  } catch (error) {
    if (!(error instanceof DebrosError)) throw error
    // An error without a cause is a timeout, not a refused connection: the machine may just be busy.
    const isSlow = error.code === 'PEER_UNREACHABLE' && error.cause === undefined
    if (!isSlow && error.code !== 'PEER_CALL_TIMEOUT') throw error
    const { timeoutMs } = client.config()
    await client.connect({ timeoutMs: isSlow ? Math.min(timeoutMs, CONNECT_TIMEOUT_MS) : timeoutMs })
  }
}

const HOW = 'API key with --key-file or DEBROS_API_KEY, or a user with --user-file or DEBROS_USER.'

const NEXT_STEPS: Readonly<Record<string, () => string>> = {
  AUTH_REQUIRED: () =>
    `Give an ${HOW}\nThe cluster's operator issues keys with "debros key issue".\n${OPERATOR_HINT}`,
  AUTH_INVALID: () => `Give another ${HOW}`,
  NOT_AUTHORIZED: () => `"${suggestedCommand('key list')}" shows the rights of each key.`,
  PEER_CALL_TIMEOUT: () =>
    `A longer --timeout may help; "${suggestedCommand('status')}" shows whether the cluster has a leader.`,
  RAFT_NO_LEADER: () =>
    `A majority of the nodes must be running and connected. "${suggestedCommand('doctor')}" says which are missing, and what to do.`,
}

/** Matches error messages from a node that say no more than their error code does. */
const SHORT = /^(?:leader not found|no leader)$/

/** Explains a failed call, and suggests what to do next. */
async function explain(
  error: DebrosError,
  { bootstrapPeers: peers, namespace }: ReturnType<NetworkClient['config']>,
): Promise<string> {
  const { reason } = detailsOf(error)
  if (reason === 'no-such-table' || reason === 'no-such-column') {
    return `${error.message}\nThis is the database of the namespace ${namespace}; use --namespace to select another.`
  }
  if (error.outcome === 'unknown') {
    return `${error.message}\nIt may have been applied. Check before you retry, or retry with the same --request-id.`
  }
  const own = error.code === 'PEER_ID_WRONG' ? ownCluster() : undefined
  // Another node has taken a port of the stopped ones.
  if (own?.apis.length === 0 && peers.every((peer) => own.peers.includes(peer)))
    return 'the cluster whose data is here is not running\nStart it, in a project with "debros dev", or name another with --peers.'
  if (error.code === 'PEER_UNREACHABLE') {
    const places = peers.map(shortAddress).join(', ')
    const why = withoutAddress(errorMessage(error.cause ?? error))
    if (places.includes('://')) return `cannot connect to ${places}: ${why}`
    const { slow, other, notLibp2p } = await probePeers(peers, error)
    if (notLibp2p.length > 0) {
      return `something other than a node listens at ${notLibp2p.map(shortAddress).join(', ')}: it does not speak libp2p\n--peers takes the port for clients (4001 by default), not that of the HTTP API (5001).`
    }
    if (slow.length > 0)
      return `${slow.map(shortAddress).join(', ')} ${NO_RESPONSE} (${why})\nProbably ${NO_RESPONSE_ADVICE}.`
    if (other.length > 0) return `${other.map(shortAddress).join(', ')} responds with an error: ${why}`
    return `no node answers at ${places} (${why})\n${adviseOnNoListener('--peers')}`
  }
  const next = NEXT_STEPS[error.code]?.()
  const isShort = error.code === 'RAFT_NO_LEADER' && SHORT.test(error.message)
  const message = isShort
    ? 'the cluster has no leader, so nothing was read or written'
    : withoutAddress(error.message)
  return next === undefined ? message : `${message}\n${next}`
}

/** Strips the redundant address from libp2p's error messages. */
function withoutAddress(message: string): string {
  return message.replace(/connection error \S+: /, '')
}

/** `/ip4/127.0.0.1/tcp/4001` becomes `127.0.0.1:4001`; others stay as they are. */
function shortAddress(address: string): string {
  const [, host, port] = /^\/(?:ip4|dns[46]?)\/([^/]+)\/tcp\/(\d+)(?:\/p2p\/\w+)?$/.exec(address) ?? []
  return host === undefined ? address : `${host}:${port}`
}

const STATUS_TEXTS = {
  connected: 'reconnected',
  'no-leader': 'no reachable node has a leader; waiting',
  unreachable: 'no node is reachable; retrying',
} as const
