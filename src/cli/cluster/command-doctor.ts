/** `debros doctor`: finds problems, and says how to solve them. */

import { once } from 'node:events'
import { createServer } from 'node:net'
import type { Checkup } from '../../api/index.ts'
import {
  DebrosError,
  errorMessage,
  formatHostPort,
  type HostPort,
  hasErrorCode,
  tcpMultiaddr,
  timerMs,
} from '../../base/index.ts'
import { parseSecrets } from '../../base/system/index.ts'
import type { NetworkClient } from '../../client/index.ts'
import {
  backupNotes,
  diagnose,
  type Finding,
  leftOutOfBackups,
  unknowns,
} from '../../cluster/doctor/index.ts'
import {
  ConfigError,
  type ConfiguredSecret,
  isUnspecified,
  type NodeConfig,
  readClusterSecret,
  readConfig,
} from '../../node/config/index.ts'
import type { CommandContext } from '../command-context.ts'
import { askAnyNode } from '../connect/any-node.ts'
import { type ApiOptions, apiOption, withCertificates } from '../connect/api-options.ts'
import { type ClientOptions, clientConfig, wantsJson } from '../connect/client-options.ts'
import { reachable } from '../connect/local-nodes.ts'
import { openClient } from '../connect/open-client.ts'
import { NO_RESPONSE, NO_RESPONSE_ADVICE, probePeers } from '../connect/probe.ts'
import { adviseOnNodesCommands } from '../connect/suggested-command.ts'
import { EXIT_FAILURE, EXIT_OK } from '../exit-codes.ts'
import { HttpClient } from '../http/client.ts'
import { connectionInit } from '../http/connection.ts'
import { type Io, paint, prettyJson } from '../io.ts'
import { visible } from '../terminal/display.ts'

interface DoctorOptions extends ClientOptions, Partial<ApiOptions> {
  readonly unknown?: boolean
  readonly config?: string
}

/** If no node responds within this time, the settings are examined instead. */
const LISTENER_TIMEOUT_MS = 2_000

/** Matches a command that acts on a running cluster. */
const CLUSTER_COMMAND = /debros (?!dev|node|config|doctor|recover)[a-z]/

export function addDoctorCommand({ program, io, finish, clientOptions }: CommandContext): void {
  const command = program
    .command('doctor')
    .summary('diagnose a cluster and suggest fixes')
    .description(
      'Checks all members of a cluster: quorum, leader, connections, clocks, disks and versions. If no node responds, diagnoses why a node with these settings fails to start or join. Exits with 1 if there is a problem.',
    )
    .option('-c, --config <file>', 'configuration file of the node that fails to start or join')
    .addOption(apiOption(', instead of --peers').conflicts(['peers', 'url', 'key', 'keyFile', 'config']))
    .option('--unknown', 'with --json: also list the checks that could not be made, with the kind "unknown"')
  clientOptions(withCertificates(command)).action(async () => {
    const options = command.optsWithGlobals<DoctorOptions>()
    const examined = options.api ? examineApi(options.api, options, io) : examine(options, io)
    const { findings, unknown = [], leftOut = [], notes = [] } = await examined
    if (wantsJson(options)) io.out(prettyJson(options.unknown ? [...findings, ...unknown] : findings))
    else if (findings.length > 0) io.out(formatFindings(findings, io))
    else io.out(unknown.length > 0 ? 'No problem was found.' : paint(io, 'green', 'Nothing is wrong.'))
    // With JSON output, notes go to standard error, so that a script does not mistake them for findings.
    const note = wantsJson(options) ? io.error : io.out
    for (const { problem, next } of unknown) note(visible(`Unknown: ${problem} (${next}).`))
    for (const one of notes) note(`${visible(one)}.`)
    if (leftOut.length > 0) note(`Without "--all", backups do not contain: ${visible(leftOut.join(', '))}`)
    const advice =
      findings.some(({ problem, next }) => CLUSTER_COMMAND.test(`${problem} ${next}`)) &&
      adviseOnNodesCommands()
    if (advice) note(advice)
    finish(findings.length === 0 ? EXIT_OK : EXIT_FAILURE)
  })
}

interface Examined {
  readonly findings: readonly Finding[]
  /** The checks that could not be made. They are not problems, so they do not affect the exit code. */
  readonly unknown?: readonly Finding[]
  /** The kinds of data that backups omit. */
  readonly leftOut?: readonly string[]
  /** Remarks about backups that are not problems. */
  readonly notes?: readonly string[]
}

function examineCheckups(checkups: readonly Checkup[]): Examined {
  return {
    findings: diagnose(checkups),
    unknown: unknowns(checkups),
    leftOut: leftOutOfBackups(checkups),
    notes: backupNotes(checkups, Date.now()),
  }
}

/** Gets the checkups from the first HTTP API that has them. Throws `NODE_ACCESS_DENIED`. */
async function examineApi(urls: readonly string[], options: DoctorOptions, io: Io): Promise<Examined> {
  const { fetch } = connectionInit(options, io.env)
  const ask = async (url: string): Promise<readonly Checkup[]> => {
    const signal = AbortSignal.timeout(timerMs(options.timeout))
    try {
      const response = await fetch(`${url.replace(/\/+$/, '')}/checkups`, { signal })
      if (response.status === 401)
        throw new DebrosError('NODE_ACCESS_DENIED', `${url} needs a user with the permission status`)
      const { checkups } = response.ok ? JSON.parse(await response.text()) : { checkups: undefined }
      if (Array.isArray(checkups)) return checkups
      throw new Error(`responds with an error: HTTP ${response.status}`)
    } catch (cause) {
      if (hasErrorCode(cause, 'NODE_ACCESS_DENIED')) throw cause
      throw new DebrosError('NODE_UNREACHABLE', errorMessage(cause), { cause, retryable: true })
    }
  }
  try {
    return examineCheckups((await askAnyNode(urls, ask)).answer)
  } catch (error) {
    if (!hasErrorCode(error, 'NODE_UNREACHABLE')) throw error
    const [problem = '', next = ''] = errorMessage(error).split('\n')
    return { findings: [{ kind: 'silent', problem, next }] }
  }
}

async function examine(options: DoctorOptions, io: Io): Promise<Examined> {
  const settings = settingsOf(options, io)
  const isInvalid = 'kind' in settings
  // Stop at invalid node settings only if --config was given. Otherwise the error may be a false alarm: the settings
  // may come from a client's environment variables, whose addresses need not be valid for a node.
  if (isInvalid && options.config !== undefined) return { findings: [settings] }
  // Without --peers or --url, the configuration file determines which node to examine, whatever variables are set.
  const usesConfigFile =
    !isInvalid && options.config !== undefined && (options.peers ?? options.url) === undefined
  const given = clientConfig(usesConfigFile ? { ...options, peers: ownAddresses(settings) } : options, io)
  await using client = await openClient(
    given,
    isInvalid ? undefined : { addresses: ownAddresses(settings), dataDir: settings.node.dataDir },
  )
  try {
    await connect(client)
    return examineCheckups(await client.network().getCheckups())
  } catch (error) {
    if (!(error instanceof DebrosError)) throw error
    const isRunning = error.code === 'NODE_NOT_STARTED'
    if (!isRunning && !/^PEER_/.test(error.code)) throw error
    const { slow, other } = await probePeers(isRunning ? [] : client.config().bootstrapPeers, error)
    const silent = (problem: string, next: string): Examined => ({
      findings: [{ kind: 'silent', problem, next }],
    })
    if (slow.length > 0) return silent(`${slow.join(', ')} ${NO_RESPONSE}`, NO_RESPONSE_ADVICE)
    // Skip the local settings if the user gave a node's address but no --config. They would only be defaults, and not
    // the settings of that node.
    if (options.config !== undefined || (options.peers ?? given.url) === undefined) {
      const found = isInvalid ? [settings] : await examineSettings(settings, { isRunning, env: io.env })
      if (found.length > 0) return { findings: found }
    }
    if (isRunning) return silent('the node runs, but is not a member yet', 'wait, and see its log')
    if (other.length > 0) {
      const next = 'see the log of that server; --peers takes the port for clients (4001 by default)'
      return silent(`${other.join(', ')} responds with an error: ${error.message}`, next)
    }
    const next = usesConfigFile
      ? 'start it: its settings are fine'
      : 'check the address, or start the node; if it does not start: debros doctor --config FILE'
    return silent(`no node answers: ${error.message}`, next)
  }
}

/**
 * Connects with a short timeout first, to fail fast. If that fails although a node is accepting connections, the node
 * may just be slow, so this retries with the full timeout.
 */
async function connect(client: NetworkClient): Promise<void> {
  const { bootstrapPeers, timeoutMs } = client.config()
  try {
    await client.connect({ timeoutMs: Math.min(timeoutMs, LISTENER_TIMEOUT_MS) })
  } catch (error) {
    const mayBeSlow =
      timeoutMs > LISTENER_TIMEOUT_MS && error instanceof DebrosError && /^PEER_/.test(error.code)
    if (!mayBeSlow || (await probePeers(bootstrapPeers, error)).slow.length === 0) throw error
    await client.connect({ timeoutMs: timeoutMs - LISTENER_TIMEOUT_MS })
  }
}

function settingsOf({ config: file }: DoctorOptions, io: Io): NodeConfig | Finding {
  try {
    return readConfig({ file, env: io.env }).config
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error
    return { kind: 'settings', problem: errorMessage(error), next: 'correct them; a node would not start' }
  }
}

/** The node's listen addresses, including the Raft listener, which also accepts clients. */
function ownAddresses({ node, raft }: NodeConfig): string[] {
  return [...node.listenAddresses, tcpMultiaddr(formatHostPort(raft)) ?? []].flat().map(reachable)
}

function formatFindings(findings: readonly Finding[], io: Io): string {
  return findings
    .map(
      ({ kind, problem, next }) => `${paint(io, 'red', `${kind}:`)} ${visible(problem)}\n  ${visible(next)}`,
    )
    .join('\n')
}

/** Timeout for probing a local HTTP server. */
const RESPONSE_MS = 2_000

/**
 * Finds out why a node does not start or join. `isRunning` means that the node is already listening, but is not a
 * member yet.
 */
async function examineSettings(
  config: NodeConfig,
  { isRunning, env }: { readonly isRunning: boolean; readonly env: Io['env'] },
): Promise<Finding[]> {
  const local = isRunning ? [] : [...(await unusableFiles(config, env)), ...(await takenPorts(config))]
  // A bootstrap node need not have a cluster secret yet, because it generates one when it starts.
  if (config.role === 'bootstrap') return local
  const next = 'copy cluster.secret from the data directory of a member'
  let secret: ConfiguredSecret | undefined
  try {
    secret = await readClusterSecret({ ...config, dataDir: config.node.dataDir })
  } catch (error) {
    return [...local, { kind: 'secret', problem: errorMessage(error), next }]
  }
  if (secret === undefined) return [...local, { kind: 'secret', problem: 'there is no cluster secret', next }]
  const value = parseSecrets(secret.value).current
  const { tryMember } = await import('../../cluster/index.ts')
  const tried = config.node.joinAddresses.map(async (address) => {
    try {
      await tryMember({ address, secret: value })
      return undefined
    } catch (error) {
      return explained(address, error)
    }
  })
  const failures = await Promise.all(tried)
  // Report join failures only if every address failed, because one working address is enough to join.
  const findings = failures.filter((finding) => finding !== undefined)
  return [...local, ...(findings.length < failures.length ? [] : findings)]
}

async function unusableFiles(config: NodeConfig, env: Io['env']): Promise<Finding[]> {
  const { checkFiles } = await import('../node/check-files.ts')
  const problems = await checkFiles(config, env, () => {})
  return problems.map((problem) => ({
    kind: 'settings',
    problem,
    next: 'correct it; a node would not start',
  }))
}

function explained(address: string, error: unknown): Finding {
  const code = error instanceof DebrosError ? error.code : ''
  if (code === 'JOIN_SECRET_WRONG') {
    const problem = `the node at ${address} has a different cluster secret`
    return { kind: 'secret', problem, next: 'copy cluster.secret from the data directory of a member' }
  }
  const next = 'give the Raft address of a running member (database.rqlite_join_address)'
  if (code === 'JOIN_ADDRESS_IS_HTTP') return { kind: 'address', problem: errorMessage(error), next }
  const problem = `${address} is not the address of a node that accepts this one: ${errorMessage(error)}`
  return { kind: 'address', problem, next }
}

/** Reports port conflicts. If a running node holds the ports, suggests how to reach that node instead. */
async function takenPorts(config: NodeConfig): Promise<Finding[]> {
  const findings = await portConflicts(config)
  if (findings.length === 0 || !(await isNode(config.http))) return findings
  const at = formatHostPort(config.http)
  const problem = `a node runs here, with its HTTP API at ${at}, but this command does not reach its libp2p listener`
  const next =
    'give the address of that listener with --peers; the log of the node, and peer.info in its data directory, have it'
  return [{ kind: 'address', problem, next }]
}

/** Recognizes a node by its X-RQLITE-VERSION response header. */
async function isNode({ host, port }: HostPort): Promise<boolean> {
  const place = formatHostPort({ host: isUnspecified(host) ? 'localhost' : host, port })
  const asked = ['http', 'https'].map(async (scheme) => {
    const { fetch } = new HttpClient({ tls: { insecure: true } })
    const { headers } = await fetch(`${scheme}://${place}/readyz`, {
      signal: AbortSignal.timeout(RESPONSE_MS),
    })
    if (!headers.has('x-rqlite-version')) throw new Error('another server')
  })
  return await Promise.any(asked).then(
    () => true,
    () => false,
  )
}

async function portConflicts({ http, raft, node }: NodeConfig): Promise<Finding[]> {
  const multiaddrs = node.listenAddresses.flatMap((address) => {
    const [, host, port] = /^\/ip[46]\/([^/]+)\/tcp\/(\d+)/.exec(address) ?? []
    return host === undefined ? [] : [{ setting: 'node.listen_addresses', host, port: Number(port) }]
  })
  const listeners = [
    { setting: 'database.rqlite_port', ...http },
    { setting: 'database.rqlite_raft_port', ...raft },
    ...multiaddrs,
  ]
  const findings = listeners.map(async ({ setting, host, port }): Promise<Finding[]> => {
    const problem = await listenProblem({ host, port })
    const next = `stop the process that uses the port, or choose another port (${setting})`
    return problem === undefined ? [] : [{ kind: 'ports', problem, next }]
  })
  return (await Promise.all(findings)).flat()
}

async function listenProblem(at: HostPort): Promise<string | undefined> {
  const server = createServer()
  try {
    await once(server.listen(at), 'listening')
    return undefined
  } catch (error) {
    const isTaken = hasErrorCode(error, 'EADDRINUSE')
    return isTaken
      ? `another program uses ${formatHostPort(at)}`
      : `cannot listen on ${formatHostPort(at)}: ${errorMessage(error)}`
  } finally {
    server.close()
  }
}
