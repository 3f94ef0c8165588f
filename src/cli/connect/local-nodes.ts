/** Finds the nodes of this machine, through the files that they leave in their data directories. */
import { existsSync, lstatSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { projectFolder } from '../project-folder.ts'
import { hasLinuxTables, type ListeningSocket, listeningSockets } from './listening-sockets.ts'

/** The file in a data directory that holds the node's process id and HTTP API address. It is removed before the API closes. */
export const LISTENER_FILE = 'api.info'

/** The file beside it with a loopback URL for the deploy API and the apps' readiness. Only nodes that host apps have it. */
export const CONTROL_FILE = 'control.info'

/** Linux lists locks a page at a time, so a read can skip one while other locks come and go. */
const LOCK_READS = 3

const USUAL_DIRECTORIES = ['node', 'bootstrap', 'dev/node1', '']

/** The data directories of the container image (or the user's choice), of the service, the default, and the project's. */
function roots(): readonly string[] {
  const ofProject = join(projectFolder() ?? '.', 'data')
  return [...new Set([process.env.DATA_DIR || [], '/opt/debros/data', 'data', ofProject].flat())]
}

/** All directories in which a node may run. */
export function dataDirectories(): readonly string[] {
  return roots().flatMap((root) => [root, ...foldersOf(root), ...foldersOf(join(root, 'dev'))])
}

interface LocalPeer {
  readonly peerId: string
  /** Multiaddrs for reaching the node from this machine. */
  readonly addresses: readonly string[]
  /** Path of the `peer.info` file, which the node rewrites at each start. */
  readonly source: string
}

/** Finds the node that commands use by default: in the first root that has any, a running one, or else a stopped one. */
export function findLocalPeer(): LocalPeer | undefined {
  const found = roots()
    .map((root) => USUAL_DIRECTORIES.flatMap((name) => peerIn(join(root, name)) ?? []))
    .find((peers) => peers.length > 0)
  return found?.find(({ source }) => listenerOf(dirname(source)) !== undefined) ?? found?.[0]
}

/**
 * The local node's addresses. The default Raft port on loopback (which also accepts clients) comes first, because
 * connecting through a non-loopback address requires an API key.
 */
export function localAddresses(): readonly string[] {
  const found = findLocalPeer()
  return found === undefined ? [] : [`/ip4/127.0.0.1/tcp/7001/p2p/${found.peerId}`, ...found.addresses]
}

export function peerIn(directory: string): LocalPeer | undefined {
  const source = join(directory, 'peer.info')
  const content = readNodeFile(source)
  const [, peerId] = /\/p2p\/(\w+)$/m.exec(content) ?? []
  const addresses = content.split('\n').filter((line) => /\/tcp\/\d+\/p2p\//.test(line))
  return peerId === undefined ? undefined : { peerId, addresses: addresses.map(reachable), source }
}

/** Replaces a wildcard listen address with the loopback address. */
export function reachable(address: string): string {
  return address.replace('/0.0.0.0/', '/127.0.0.1/').replace('/ip6/::/', '/ip6/::1/')
}

export function hostsApps(directory: string): boolean {
  return existsSync(join(directory, CONTROL_FILE))
}

interface Listener {
  readonly pid: string
  readonly host: string
  readonly port: number
}

/** The address of the HTTP API, if the directory's node is running. */
export function listenerOf(directory: string): Listener | undefined {
  const [, pid, host = '', port] =
    /^(\d+) (.*):(\d+)$/.exec(readNodeFile(join(directory, LISTENER_FILE))) ?? []
  return pid !== undefined && runsIn(directory, pid) ? { pid, host, port: Number(port) } : undefined
}

/** The sockets of the running node's user at a port. A node whose disk has failed closes its ports, but keeps its file. */
export function nodeSockets(directory: string, port: number): readonly ListeningSocket[] {
  const pid = listenerOf(directory)?.pid
  if (pid === undefined) return []
  try {
    return listeningSockets(statSync(`/proc/${pid}`).uid, port)
  } catch {
    // `hidepid` hides a service that has capabilities even from its own user.
    return listeningSockets(process.geteuid?.() ?? 0, port)
  }
}

/** Whether this process runs the directory's node. Its id alone may have been reused, or be that of a container. */
function runsIn(directory: string, pid: string): boolean {
  try {
    if (!hasLinuxTables()) return process.kill(Number(pid), 0)
    const { ino } = statSync(join(directory, 'raft/LOCK'), { bigint: true })
    const lock = new RegExp(`WRITE +${pid} \\w+:\\w+:${ino} `)
    for (let read = 0; read < LOCK_READS; read++)
      if (lock.test(readFileSync('/proc/locks', 'utf8'))) return true
    return false
  } catch {
    return false
  }
}

/** Ignores symlinks, which could pair one node's password with another's address. */
export function readNodeFile(file: string): string {
  try {
    return lstatSync(file, { throwIfNoEntry: false })?.isFile() ? readFileSync(file, 'utf8').trim() : ''
  } catch {
    return '' // the file belongs to another user
  }
}

function foldersOf(directory: string): readonly string[] {
  try {
    const entries = readdirSync(directory, { withFileTypes: true })
    return entries.flatMap((entry) => (entry.isFile() ? [] : join(directory, entry.name)))
  } catch {
    return [] // no node has run here, or the directory belongs to another user
  }
}
