/** Runs a command line as a process, and reports its outcome. Every program of this package starts here. */
import { getDefaultAutoSelectFamilyAttemptTimeout, setDefaultAutoSelectFamilyAttemptTimeout } from 'node:net'
import { type Command, CommanderError, Help } from 'commander'
import { CONNECTING, DebrosError, errorMessage, hasErrorCode } from '../base/index.ts'
import { suggestedCommand } from './connect/suggested-command.ts'
import { EXIT_FAILURE, EXIT_OK, EXIT_USAGE, exitCodeOf } from './exit-codes.ts'
import { type Io, processIo } from './io.ts'
import { avoidBaselineCrash } from './v8-tuning.ts'

export async function runProcess(run: (io: Io) => Promise<number>): Promise<void> {
  avoidBaselineCrash()
  const { autoSelectFamilyAttemptTimeout: timeoutMs } = CONNECTING
  setDefaultAutoSelectFamilyAttemptTimeout(Math.max(getDefaultAutoSelectFamilyAttemptTimeout(), timeoutMs))
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error) => {
      // The reader closed the pipe (`| head`), which is not an error.
      if (hasErrorCode(error, 'EPIPE')) process.exit()
      // Any other write error usually means a full disk.
      if (stream === process.stdout)
        process.stderr.write(`debros: cannot write the output: ${error.message}\n`)
      process.exit(EXIT_FAILURE)
    })
  }
  process.exitCode = await run(processIo())
  // Force an exit if a library's open handles keep the process alive after the command has finished.
  setTimeout(() => process.exit(), 1_000).unref()
}

/**
 * Returns helpers to run a command: `withOutput` prepares it, and `parse` runs it and returns the exit code. Actions
 * set the exit code with `finish`.
 */
export function commandRunner(io: Io) {
  let exitCode = EXIT_OK
  const finish = (code: number) => {
    exitCode = code
  }
  const withOutput = (command: Command): Command =>
    command
      .showHelpAfterError('(use --help for usage)')
      .exitOverride()
      .configureHelp({ formatItem, subcommandTerm })
      .configureOutput({
        writeOut: (text) => io.out(text.replace(/\n$/, '')),
        writeErr: (text) => io.error(text.replace(/\n$/, '')),
        // A usage error repeats the arguments, which may hold a URL with a password.
        outputError: (text, write) =>
          write(text.replace(/(?<=\w:)(?!\/\/)\S+(?=@)|(?<=password=)\S+/gi, '***')),
      })
  const parse = async (command: Command, given: readonly string[]): Promise<number> => {
    try {
      await command.parseAsync(given, { from: 'user' })
      return exitCode
    } catch (error) {
      return report(error, io)
    }
  }
  return { finish, withOutput, parse }
}

/** A subcommand's label in help. The top-level list shows only names, without arguments. */
function subcommandTerm(command: Command): string {
  if (command.parent?.parent === null) return command.name()
  const args = command.registeredArguments.map((argument) => {
    const shown = argument.name() + (argument.variadic ? '...' : '')
    return argument.required ? ` <${shown}>` : ` [${shown}]`
  })
  return command.name() + args.join('')
}

/** Formats a help item. If the option names leave too little room beside them, the description goes on the next line. */
function formatItem(term: string, termWidth: number, description: string, helper: Help): string {
  const width = helper.helpWidth ?? 80
  if (width - termWidth >= 45)
    return Help.prototype.formatItem.call(helper, term, termWidth, description, helper)
  return `  ${term}\n${helper.boxWrap(description, width - 6).replace(/^/gm, '      ')}`
}

/** Prints an error's message, and returns the exit code. The stack trace is printed only at the debug log level. */
export function report(error: unknown, io: Io): number {
  if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT_OK : EXIT_USAGE
  const debug = io.env.LOG_LEVEL?.toLowerCase() === 'debug'
  const unexpected = !(error instanceof DebrosError)
  io.error(`debros: ${errorMessage(error)}${unexpected && !debug ? ' (LOG_LEVEL=debug for details)' : ''}`)
  if (!unexpected && error.code === 'CLUSTER_REQUEST_FAILED' && error.outcome === 'unknown')
    io.error(`The outcome is unknown. Check "${suggestedCommand('status')}" before you retry.`)
  if (debug && error instanceof Error && error.stack) io.error(error.stack)
  return exitCodeOf(error)
}
