import { relative } from 'node:path'
import { type Command, Option } from 'commander'
import { DebrosError, isSingleExecutable } from '../../base/index.ts'
import type { CommandContext } from '../command-context.ts'
import { withMigrationOptions } from '../migrate/command-migrate.ts'
import type { MigrateOptions } from '../migrate/migrator.ts'
import { wholeNumber } from '../option-values.ts'
import { watchStopSignals } from '../stop-signals.ts'
import { DevCluster } from './dev-cluster.ts'
import { GATEWAY_PORT, usualPort, WS_PORT } from './dev-plan.ts'

const NODES_MAX = 9
const SET_BY_PROJECT = ['data', 'httpPort', 'raftPort', 'p2pPort', 'gatewayPort', 'wsPort']
const port = wholeNumber(1, 65_535)

interface DevOptions extends Pick<MigrateOptions, 'allow' | 'baseline'> {
  readonly nodes: number
  readonly data: string
  readonly httpPort: number
  readonly raftPort: number
  readonly p2pPort: number
  readonly gatewayPort?: number
  readonly wsPort?: number
  readonly public?: string
  readonly app?: boolean
  readonly verbose?: boolean
}

const HELP = `
Examples:
  $ debros dev
  $ debros dev -- npm run dev
  $ debros dev --public ./dist
  $ debros dev --nodes 5 --data ./data/five \\
      --http-port 5101 --raft-port 8001 --p2p-port 9001
`

export function addDevCommand({ program, io, finish }: CommandContext): void {
  withMigrationOptions(program.command('dev'))
    .summary('run a local development cluster')
    .description('Runs a multi-node cluster in this terminal, and prints example commands to try.')
    .argument('[command...]', 'after "--": a dev server to run with the migrated database of ./debros.json')
    .option('--nodes <count>', 'number of nodes', wholeNumber(1, NODES_MAX), 3)
    .addOption(
      new Option('--data <dir>', 'directory for the data of all nodes').default('./data/dev', './data/dev'),
    )
    .option('--http-port <port>', 'HTTP API port of the first node; further nodes count up', port, 5001)
    .option('--raft-port <port>', 'Raft port of the first node', port, 7001)
    .option('--p2p-port <port>', 'libp2p port of the first node', port, 4001)
    .option(
      '--gateway-port <port>',
      'gateway port of the first node (default: 6001, or no gateway if that port is in use)',
      port,
    )
    .option(
      '--ws-port <port>',
      'WebSocket port of the first node, for browsers (default: 4101, or none if that port is in use)',
      port,
    )
    .option('--public <dir>', 'directory of static files for the gateways to serve, such as a built web app')
    .addOption(
      new Option('--app', 'host the app of ./debros.json, on the ports after its "devPort"').conflicts(
        SET_BY_PROJECT,
      ),
    )
    .option('--verbose', 'also print routine log lines, not only warnings and errors')
    .addHelpText('after', HELP)
    .action(async (server: string[], all: DevOptions, command: Command) => {
      const { data, public: publicDir, app = server.length > 0, ...flags } = all
      if (app && SET_BY_PROJECT.some((name) => command.getOptionValueSource(name) === 'cli'))
        throw new DebrosError(
          'INPUT_INVALID',
          'a command cannot be used with --data or ports; set "devPort" in debros.json',
        )
      const given = { ...flags, ...(app && (await projectOptions(io.env.APP_URL))) }
      const options = { ...given, dataDir: data, publicDir }
      const gatewayPort =
        given.gatewayPort ?? (publicDir === undefined ? await usualPort(GATEWAY_PORT, options) : GATEWAY_PORT)
      const wsPort = app
        ? undefined
        : (given.wsPort ?? (await usualPort(WS_PORT, { ...options, gatewayPort })))
      let cluster: DevCluster | undefined
      using stop = watchStopSignals(process, () => cluster?.kill())
      const script = isSingleExecutable() ? [] : [process.argv[1] ?? 'debros']
      cluster = new DevCluster(
        {
          io,
          program: [process.execPath, ...process.execArgv, ...script],
          // bin/debros sets DEBROS_COMMAND to the command that the user typed.
          shownProgram: io.env.DEBROS_COMMAND
            ? [io.env.DEBROS_COMMAND]
            : [shortPath(process.execPath), ...process.execArgv, ...script.map(shortPath)],
          signal: stop.signal,
        },
        { ...options, gatewayPort, wsPort },
      )
      if (server.length === 0) return finish(await cluster.run())
      const { runDevServer } = await import('./dev-server.ts')
      finish(await cluster.run((signal) => runDevServer(server, flags, io, signal)))
    })
}

async function projectOptions(url: string | undefined) {
  const { devPortsOf, readProject } = await import('../deploy/project.ts')
  const project = readProject()
  return {
    ...devPortsOf(project),
    app: `${project.namespace}=${url || `http://localhost:${project.devPort}`}`,
  }
}

function shortPath(path: string): string {
  const short = relative(process.cwd(), path)
  return short !== '' && short.length < path.length ? short : path
}
