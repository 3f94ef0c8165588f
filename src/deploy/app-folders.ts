/**
 * The temporary folders of app processes. A killed node cannot remove its own, so the next node that starts a process
 * does. Nodes may share the temporary directory, even from containers that cannot see each other's process ids, so a
 * folder counts as abandoned only if its socket is dead, too.
 */
import { once } from 'node:events'
import { chmod, lstat, mkdir, mkdtemp, readdir, realpath, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { hasErrorCode } from '../base/index.ts'
import { APP_FILES } from './process/index.ts'

/** Captures the node's process id. */
const FOLDER_NAME = /^debros-app-(\d+)-[A-Za-z0-9]{6}$/
const SWEEP_INTERVAL_MS = 60_000
/** A starting process has no socket at first, and then, for an instant, one that refuses connections. */
const STARTING_MS = { withoutSocket: 60 * 60_000, refusing: 1_000 }

let sweptMs = -Infinity

export async function createAppFolder(): Promise<string> {
  await mkdir(tmpdir(), { recursive: true }) // a cleaner may have removed TMPDIR itself
  if (performance.now() - sweptMs > SWEEP_INTERVAL_MS) {
    sweptMs = performance.now()
    void removeAbandonedFolders(tmpdir())
  }
  return await realpath(await mkdtemp(join(tmpdir(), `debros-app-${process.pid}-`)))
}

export async function removeAppFolder(folder: string): Promise<void> {
  await makeWritable(folder).catch(() => {}) // a part may be gone already
  await rm(folder, { recursive: true, force: true }).catch(() => {}) // a later sweep tries again
}

async function makeWritable(folder: string): Promise<void> {
  await chmod(folder, 0o700)
  for (const entry of await readdir(folder, { withFileTypes: true }))
    if (entry.isDirectory()) await makeWritable(join(folder, entry.name))
}

/** Whether the folder's socket was deleted, or another user has put one in its place. */
export function hasLostSocket(folder: string): Promise<boolean> {
  return lstat(join(folder, APP_FILES.socket)).then(
    ({ uid }) => uid !== process.geteuid?.(),
    (error) => ['ENOENT', 'ENOTDIR', 'EACCES'].some((code) => hasErrorCode(error, code)),
  )
}

/** Never rejects. A folder that cannot be examined stays. */
export async function removeAbandonedFolders(parent: string): Promise<void> {
  for (const name of await readdir(parent).catch(() => [])) {
    const match = FOLDER_NAME.exec(name)
    const folder = join(parent, name)
    if (match && (await isAbandoned(folder, Number(match[1])).catch(() => false)))
      await removeAppFolder(folder)
  }
}

async function isAbandoned(folder: string, pid: number): Promise<boolean> {
  if (isOtherProcess(pid)) return false
  const stats = await lstat(folder)
  if (!stats.isDirectory() || stats.uid !== process.geteuid?.()) return false
  const ageMs = Date.now() - stats.mtimeMs
  if (await hasLostSocket(folder)) return ageMs > STARTING_MS.withoutSocket
  return ageMs > STARTING_MS.refusing && (await isDeadSocket(join(folder, APP_FILES.socket)))
}

function isOtherProcess(pid: number): boolean {
  try {
    return pid !== process.pid && process.kill(pid, 0) // in a container, a node restarts with the same id
  } catch (error) {
    return !hasErrorCode(error, 'ESRCH')
  }
}

async function isDeadSocket(path: string): Promise<boolean> {
  if (!(await lstat(path)).isSocket()) return false
  const socket = connect(path)
  const outcome = await once(socket, 'connect').catch((error: unknown) => error)
  socket.destroy()
  return hasErrorCode(outcome, 'ECONNREFUSED')
}
