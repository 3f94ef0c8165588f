import { Command } from 'commander'
import { readBuildInfo } from './build-info.ts'
import { addCommands } from './commands.ts'
import { addClientOptions } from './connect/client-options.ts'
import { checkVariables } from './connect/misspelt-variables.ts'
import { suggestFor, targetOf } from './connect/suggested-command.ts'
import { EXIT_FAILURE, EXIT_OK } from './exit-codes.ts'
import type { Io } from './io.ts'
import { commandRunner, runProcess } from './process-main.ts'

/** The hidden command that `debros lock` starts as its guard process. */
const GUARD_COMMAND = 'lock-guard'

const HELP = `
Quick start:
  $ debros dev      run three nodes in this terminal
  $ debros status   show the cluster, from another terminal
  $ debros shell    open a SQL shell

Exit codes: 0 success, 1 failure, 2 usage error.
Client commands also exit with 3 for a negative result (such as a missing key),
and with 4 if the outcome of a write is unknown.
`

export async function main(args: readonly string[]): Promise<void> {
  await runProcess((io) => run(args, io))
}

/** Whether the command needs an HTTP API, and was given none. */
function lacksApi(command: Command): boolean {
  const { api, listTimelines } = command.opts()
  if (command.name() === 'shell') return api === undefined
  return command.getOptionValueSource('api') === 'default' && listTimelines === undefined
}

/** Runs one command line (without the program's own name) and returns the exit code. */
export async function run(args: readonly string[], io: Io): Promise<number> {
  const [first, ...rest] = args
  // rqlited bypasses commander, which would parse its Go-style flags differently.
  if (first === 'rqlited') return await (await import('./rqlited/run.ts')).runRqlited(rest, io)
  if (first === 'rqlite') return await (await import('./shell/command-shell.ts')).runRqlite(rest, io)
  // An internal command with which a node starts an app's process.
  if (first === 'app-process') return await (await import('../deploy/process/index.ts')).runAppProcess()
  const build = readBuildInfo()
  const { finish, withOutput, parse } = commandRunner(io)
  if (first === GUARD_COMMAND) return await (await import('./services/lock-guard.ts')).runGuard()
  if (first === 'network-cli') {
    const { addNetworkCli } = await import('./network-cli.ts')
    const program = withOutput(new Command('network-cli'))
    program.hook('preAction', (_program, command) => checkVariables(command, io.env))
    addNetworkCli({ program, io, build, finish, run })
    // Scripts written for the original DeBros CLI expect exit code 1 for every error.
    return Math.min(EXIT_FAILURE, await parse(program, rest.length === 0 ? ['--help'] : rest))
  }
  const program = new Command('debros')
    .description('A decentralized cluster: replicated SQL and key-value storage over libp2p.')
    .version(build.version, '-v, --version')
    .addHelpText('after', HELP)
    .hook('preAction', async (_program, command) => {
      checkVariables(command, io.env)
      if (lacksApi(command)) await (await import('./http/find-api.ts')).findApi(command, io)
      suggestFor(targetOf(command, io.env))
    })
  withOutput(program)
  const asksVersion = first === '-v' || first === '--version'
  const context = { program, io, build, finish, clientOptions: addClientOptions, run }
  await addCommands(asksVersion ? 'version' : first, context)
  if (args.length === 0) {
    program.outputHelp()
    return EXIT_OK
  }
  return await parse(program, args)
}
