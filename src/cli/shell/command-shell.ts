import { Command } from 'commander'
import { type BuildInfo, readBuildInfo } from '../build-info.ts'
import { impliedNamespace } from '../connect/implied-namespace.ts'
import { type Io, processStreams } from '../io.ts'
import { commandRunner } from '../process-main.ts'
import { watchStopSignals } from '../stop-signals.ts'
import { addShellOptions, resolveShellOptions, type ShellName } from './options.ts'

const HELP = `Reads SQL and dot commands (see ".help") from a terminal, with history and
completion, or from a pipe. Statements end with a semicolon. With piped input,
the exit code is 1 if any statement or command failed.

Examples:
  $ debros shell
  $ debros shell --namespace shop
  $ debros shell --api 10.0.0.2:5001 -a 10.0.0.3:5001,10.0.0.4:5001
  $ echo 'SELECT count(*) FROM foo;' | debros shell
  $ sqlite3 old.db .dump | debros shell
`

export function addShellCommand(program: Command, io: Io, finish: (code: number) => void): void {
  const command = program
    .command('shell')
    .summary('run SQL interactively or from a script')
    .description("A SQL shell for debros and other servers with rqlite's HTTP API.")
  configure(command, 'debros shell', io, finish).addHelpText('after', HELP)
}

/** Creates the shell command with the name, default port and version flag that rqlite users expect. */
export function createRqliteCommand(io: Io, build: BuildInfo, finish: (code: number) => void): Command {
  const command = new Command('rqlite')
    .description(
      'A SQL shell for rqlite and compatible servers: "debros shell" with the flags, output and exit codes of rqlite\'s shell, for existing scripts.',
    )
    .version(
      `Version ${build.version}, commit ${build.commit}, built on ${build.buildTime || 'unknown'}`,
      '-v, --version',
    )
  return configure(command, 'rqlite', io, finish)
}

/** Returns the exit code. */
export async function runRqlite(args: readonly string[], io: Io): Promise<number> {
  const { finish, withOutput, parse } = commandRunner(io)
  return await parse(withOutput(createRqliteCommand(io, readBuildInfo(), finish)), args)
}

function configure(command: Command, name: ShellName, io: Io, finish: (code: number) => void): Command {
  return addShellOptions(command, name).action(async () => {
    const given = resolveShellOptions(command, io.env)
    const namespace =
      given.namespace ?? (name === 'rqlite' ? undefined : impliedNamespace(io, command.opts()))
    const options = { ...given, namespace }
    // Imported lazily, so that other commands do not wait for the shell to load.
    const { runShell } = await import('./shell.ts')
    using stop = watchStopSignals(process)
    finish(await runShell(name, options, io, io.streams ?? processStreams(), stop.signal))
  })
}
