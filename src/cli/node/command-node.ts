import { setTimeout } from 'node:timers/promises'
import { Option } from 'commander'
import type { DebrosNode } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { type ResolvedConfig, readConfig } from '../../node/config/index.ts'
import type { CommandContext } from '../command-context.ts'
import type { Io } from '../io.ts'
import { openLogging } from '../logging.ts'
import { addSettingOptions, configFlags } from '../setting-options.ts'
import type { AutoNodeInit } from './auto-node.ts'
import { createReload } from './reload.ts'
import type { ServeNodeComponents } from './serve-node.ts'

const HELP = `
Order of precedence: flags, environment variables, the --config file, defaults.
"debros config print" shows the effective settings.

Examples:
  Start a cluster on this machine:
    $ debros node --id node1 --data ./data/node1
  Add a second node (authenticated by data/node1/cluster.secret):
    $ debros node --id node2 --data ./data/node2 \\
        --cluster-secret-file ./data/node1/cluster.secret \\
        --p2p-port 4002 --rqlite-http-port 5002 --rqlite-raft-port 7002 \\
        --rqlite-join-address 127.0.0.1:7001
  Accept connections from other machines:
    $ debros node --data /var/lib/debros --adv-addr 10.0.0.1 \\
        --http-host 0.0.0.0 --auth-file /etc/debros/auth.json
  Use a configuration file:
    $ debros node --config configs/node.yaml
  Run one node per terminal, configured automatically:
    $ debros node --auto
`

export function addNodeCommand({ program, io, build, finish }: CommandContext): void {
  const command = program
    .command('node')
    .summary('run a node')
    .description('Runs a node. The node joins a cluster, or bootstraps a new one if it has no join address.')
    .addHelpText('after', HELP)
  const run = async (resolved: ResolvedConfig, reread?: () => ResolvedConfig): Promise<void> => {
    // Imported lazily, so that help and usage errors do not wait for the server modules to load.
    const { runNode } = await import('./run-node.ts')
    const { withNodeProcess } = await import('./serve-node.ts')
    const logging = openLogging(resolved.config.logging, io.colors)
    // SIGHUP reloads the configuration, except on a terminal, where it means that the terminal was closed.
    const reloads = reread !== undefined && !process.stdout.isTTY
    let reload = (): void => {}
    const onHangUp = (): void => reload()
    if (reloads) process.on('SIGHUP', onHangUp)
    const started = (node: DebrosNode): void => {
      if (reread !== undefined) reload = createReload(node, logging, resolved, reread)
    }
    const serve = (components: ServeNodeComponents) => runNode(resolved, { ...components, build, started })
    finish(await withNodeProcess(logging, resolved.config.logging, serve, reloads ? ['SIGHUP'] : []))
    process.off('SIGHUP', onHangUp)
  }
  addSettingOptions(command)
    .addOption(
      new Option(
        '--auto [directory]',
        'Bootstrap a cluster, or join the one started with --auto on this machine. Picks free ports and a data directory under ./data. The given directory may contain bootstrap.yaml for the first node and node.yaml for the others',
      )
        .conflicts('config')
        .helpGroup('General:'),
    )
    .action(async ({ auto }: { readonly auto?: string | true }) => {
      const { file, flags } = configFlags(command)
      const read = (): ResolvedConfig => readConfig({ file, flags, env: io.env })
      if (auto === undefined) await run(read(), file === undefined ? undefined : read)
      else {
        const onWaiting = (): void =>
          io.error('Waiting for another node on this machine to finish its start.')
        await runAuto({ configs: auto === true ? undefined : auto, flags, env: io.env, onWaiting }, io, run)
      }
    })
}

/** Startup errors that `--auto` retries, because another process may have raced it for the port or data directory. */
const TAKEN = ['DATA_DIR_IN_USE', 'HTTP_ADDRESS_IN_USE', 'P2P_ADDRESS_IN_USE']
const ATTEMPTS = 5
const PAUSE_MS = 1_000

async function runAuto(
  init: AutoNodeInit,
  io: Io,
  run: (resolved: ResolvedConfig) => Promise<void>,
): Promise<void> {
  const { planAutoNode } = await import('./auto-node.ts')
  for (let attempt = 1; ; attempt += 1) {
    const { resolved, message, turn } = await planAutoNode(init)
    io.error(message)
    try {
      await run(resolved)
      return
    } catch (error) {
      await turn.end()
      const isTaken = error instanceof DebrosError && TAKEN.includes(error.code)
      if (!isTaken || attempt === ATTEMPTS) throw error
      await setTimeout(PAUSE_MS * Math.random())
    }
  }
}
