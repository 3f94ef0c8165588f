/**
 * Keeps track of every process started here, and ends it by its process id when the process that started it ends, for
 * whatever reason. The same goes for directories with their data.
 */
import { type ChildProcess, type SpawnOptions, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const children = new Set<ChildProcess>()
const directories = new Set<string>()

process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL')
  // Killed processes may be finishing their last write.
  const options = { recursive: true, force: true, maxRetries: 10, retryDelay: 50 }
  for (const directory of directories) rmSync(directory, options)
})

export function spawnTracked(command: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  const child = spawn(command, args, options)
  children.add(child)
  child.on('exit', () => children.delete(child))
  child.on('error', () => {
    // It could not be started, so there is no exit event.
    if (child.pid === undefined) children.delete(child)
  })
  return child
}

export function isRunning(child: ChildProcess): boolean {
  return child.pid !== undefined && child.exitCode === null && child.signalCode === null
}

/** Returns the exit code, or null after a signal. */
export async function endProcess(child: ChildProcess, signal: NodeJS.Signals): Promise<number | null> {
  if (!isRunning(child)) return child.exitCode
  const exit = once(child, 'exit')
  child.kill(signal)
  // A suspended process handles a signal only when it continues. SIGKILL is the exception.
  if (signal !== 'SIGKILL') child.kill('SIGCONT')
  await exit
  return child.exitCode
}

/** Creates it in $TMPDIR or /tmp. Its name contains `debros` and this name. */
export async function temporaryDirectory(name: string): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), `debros-${name}-`))
  directories.add(directory)
  return directory
}

export async function removeDirectory(directory: string): Promise<void> {
  await rm(directory, { recursive: true, force: true }).catch(() => {
    spawnSync('chmod', ['-R', 'u+w', directory]) // a killed node leaves its apps' read-only folders
    return rm(directory, { recursive: true, force: true })
  })
  directories.delete(directory)
}
