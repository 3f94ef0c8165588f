/**
 * Stores etcd in the user's cache directory: nothing is installed, no service is started, and removing the directory
 * undoes it.
 */
import { mkdir, readdir } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { removeDirectory, temporaryDirectory } from '../../test/processes/children.ts'
import { newestOf } from './etcd-program.ts'
import { runProgram } from './programs.ts'

const PACKAGE = 'etcd-server'
const APT_TIMEOUT_MS = 120_000

function directory(): string {
  return join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'debros-bench')
}

export function fetchedEtcd(): string {
  return join(directory(), 'usr/bin/etcd')
}

/** Unpacks Debian's package, unless there is an etcd already. */
export async function fetchEtcd(note: (text: string) => void): Promise<void> {
  if ((await newestOf(['etcd', fetchedEtcd()])) !== undefined) return
  note(`fetching Debian's ${PACKAGE} to ${directory()}`)
  const downloads = await temporaryDirectory('bench-package')
  try {
    await download(downloads)
    const [file] = await readdir(downloads)
    if (file === undefined) throw new Error('apt-get download left no package')
    await mkdir(directory(), { recursive: true })
    await runProgram('dpkg-deb', ['-x', join(downloads, file), '.'], { cwd: directory() })
  } finally {
    await removeDirectory(downloads)
  }
}

async function download(cwd: string): Promise<void> {
  const get = () => runProgram('apt-get', ['download', PACKAGE], { cwd, timeoutMs: APT_TIMEOUT_MS })
  try {
    await get()
  } catch (error) {
    // A new machine has no package lists yet, and only root can download them.
    if (process.getuid?.() !== 0) throw error
    await runProgram('apt-get', ['update'], { timeoutMs: APT_TIMEOUT_MS })
    await get()
  }
}
