/**
 * `bin/network-cli`: the client commands with the flags, output and exit codes of the original DeBros CLI, for existing
 * scripts. Options may appear in any position. `query` can also write.
 */
import { type Command, Option } from 'commander'
import { formatDuration, suggest } from '../base/index.ts'
import type { NetworkResult, NetworkStatus } from '../client/index.ts'
import {
  addConnectCommand,
  addHealthCommand,
  addPeerIdCommand,
  addPeersCommand,
  NS_PER_MS,
} from './cluster/command-network.ts'
import type { CommandContext } from './command-context.ts'
import { type CommandCall, onCluster } from './connect/client-command.ts'
import { addClientOptions } from './connect/client-options.ts'
import { EXIT_FAILURE } from './exit-codes.ts'
import { prettyJson } from './io.ts'
import { addPubSubCommand } from './services/command-pubsub.ts'
import { addStorageCommand } from './services/command-storage.ts'
import { parameterOf, sqlValueToJson } from './services/sql-values.ts'
import { formatBytes } from './terminal/progress.ts'

const CELL_WIDTH = 15
/** How long `pubsub subscribe` listens by default. */
const LISTEN_MS = 30_000

/** Adds all commands to the program. The program's global options apply to every command. */
export function addNetworkCli(init: Omit<CommandContext, 'clientOptions'>): void {
  const { program, io, build, finish } = init
  program.description('Command-line client for a cluster.').showHelpAfterError(true)
  addClientOptions(program)
    .addOption(new Option('--production', 'no effect: --peers says where the nodes are').hideHelp())
    .addOption(new Option('--disable-anonrc', 'ignore the proxy in ANYONE_SOCKS5').hideHelp())
    .on('option:disable-anonrc', () => {
      process.env.ANYONE_DISABLE = '1'
    })
    .on('command:*', ([name = '']: readonly string[]) => {
      const meant = suggest(
        name,
        program.commands.map((command) => command.name()),
      )
      io.error(`Unknown command: ${name}${meant === undefined ? '' : `\n(Did you mean ${meant}?)`}`)
      program.outputHelp({ error: true })
      finish(EXIT_FAILURE)
    })
  const context = { ...init, clientOptions: (command: Command) => command }
  program
    .command('version')
    .summary('show the version')
    .description('Shows the version.')
    .action(() => {
      const { version, commit, buildTime } = build
      io.out(`network-cli ${version} (commit ${commit}) built ${buildTime || 'unknown'}`)
    })
  addHealthCommand(context)
  addPeersCommand(context)
  addStatusCommand(context)
  addQueryCommand(context)
  addStorageCommand(context)
  addPubSubCommand(context, { listenMs: LISTEN_MS, labelled: true })
  addConnectCommand(context)
  addPeerIdCommand(context)
}

function addStatusCommand(context: CommandContext): void {
  const command = context.program
    .command('status')
    .summary('show the state of a node')
    .description('Shows the state of the responding node.')
  onCluster(command, context, async ({ client, json, io }: CommandCall<object>) => {
    const status = await client.network().getStatus()
    const facts = {
      'Node ID': status.nodeId,
      Connected: status.connected,
      'Peer Count': status.peerCount,
      'Database Size': formatBytes(status.databaseSize),
      Uptime: formatDuration(Math.round(status.uptimeMs / 1_000) * 1_000),
    }
    const lines = Object.entries(facts).map(([name, value]) => `${name}: ${value}`)
    io.out(json ? prettyJson(statusToJson(status)) : lines.join('\n'))
  })
}

function addQueryCommand(context: CommandContext): void {
  const command = context.program
    .command('query <sql> [parameters...]')
    .summary('run SQL')
    .description('Runs one SQL statement, which may read or write.')
  onCluster(
    command,
    context,
    async (call: CommandCall<object>, sql: string, parameters: readonly string[]) => {
      const { client, json, io } = call
      const result = tableOf(await client.database().query(sql, parameters.map(parameterOf)))
      io.out(json ? prettyJson(result) : formatResult(result))
    },
  )
}

interface QueryResult {
  readonly columns: readonly string[]
  readonly rows: readonly (readonly unknown[])[]
  readonly count: number
}

function tableOf({ columns, values, rowsAffected, lastInsertId }: NetworkResult): QueryResult {
  if (lastInsertId !== undefined) {
    const write = { rows_affected: rowsAffected, last_insert_id: sqlValueToJson(lastInsertId) }
    return { columns: ['affected'], rows: [['success']], count: 1, ...write }
  }
  return { columns, rows: values.map((row) => row.map(sqlValueToJson)), count: values.length }
}

function formatResult({ columns, rows, count }: QueryResult): string {
  if (count === 0) return 'No data returned'
  const line = (cells: readonly unknown[]) => cells.map((cell) => textOf(cell).padEnd(CELL_WIDTH)).join(' | ')
  return [`Rows: ${count}`, line(columns), ...rows.map(line)].join('\n')
}

function textOf(cell: unknown): string {
  return typeof cell === 'string' ? cell : JSON.stringify(cell)
}

/** Converts the status for JSON output. `uptime` is in nanoseconds. */
function statusToJson(status: NetworkStatus): object {
  const { nodeId, peerCount, databaseSize, uptimeMs } = status
  const { connected, peerId, clusterId, leader = null, version, ready } = status
  return {
    node_id: nodeId,
    connected,
    peer_count: peerCount,
    database_size: databaseSize,
    uptime: Math.round(uptimeMs * NS_PER_MS),
    peer_id: peerId,
    cluster_id: clusterId,
    leader,
    version,
    ready,
  }
}
