/**
 * Commands for the HTTP API ignore `DEBROS_URL`, which sends client commands to another cluster. Scripts rely on that, but a
 * user who has set it may think that `restore` or `backup` goes where `migrate` went.
 */
import type { Command } from 'commander'
import { confirm } from '../confirm.ts'
import { type Io, processStreams } from '../io.ts'

/** Warns if the command ignores the variable. At a terminal, it also asks before data is overwritten. */
export async function warnOfIgnoredAddress(command: Command, io: Io): Promise<void> {
  if (!io.env.DEBROS_URL || !usesLocalApi(command, io)) return
  io.error(
    `debros: warning: "${command.name()}" ignores DEBROS_URL, and uses a node on this machine. For another cluster, use --api, or see "debros cluster --help".`,
  )
  const { replace, yes, dryRun } = command.opts()
  if (!replace || yes || dryRun) return
  const { input, error } = io.streams ?? processStreams()
  if (input.isTTY === true && error.isTTY === true)
    await confirm(io, 'Overwrite the data of the cluster on this machine (--api skips this question)?', {})
}

function usesLocalApi(command: Command, { env }: Io): boolean {
  const source = (name: string) => command.getOptionValueSource(name)
  if (command.name() !== 'shell') return source('api') === 'default'
  return !env.RQLITE_HOST && source('api') !== 'cli'
}
