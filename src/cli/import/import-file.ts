/** Imports a CSV or JSON file with the shell's `.import`. */
import type { BackupCall } from '../backup/backup-call.ts'
import { type Io, processStreams } from '../io.ts'
import { type ImportCommand, importTable } from '../shell/commands-import.ts'
import { ShellOutput, ShellSession } from '../shell/session.ts'
import { connect } from '../shell/shell.ts'

/** Returns false after it has reported a failure that changed nothing. */
export async function importFile(
  { endpoint, signal, showProgress }: BackupCall,
  command: ImportCommand & { readonly namespace: string },
  io: Io,
): Promise<boolean> {
  const { output: stdout, error: errors } = io.streams ?? processStreams()
  const output = new ShellOutput(stdout)
  const settings = {
    actsAsRqlite: false,
    interactive: false,
    bail: true,
    paint: (_: unknown, text: string) => text,
  }
  const session = new ShellSession({
    ...settings,
    endpoint,
    output,
    errors,
    ...(showProgress && { showProgress }),
  })
  signal.addEventListener('abort', () => session.interrupt())
  try {
    await connect(session, 'debros shell', undefined)
    endpoint.namespace = command.namespace
    await importTable(session, command)
    return !session.failed
  } finally {
    await output.close()
  }
}
