/**
 * Every run has its own namespaces for network, mounts and processes, if the machine allows them. When it ends, for
 * whatever reason, the kernel ends its processes and removes its hosts, links and filters. Nothing outside can be
 * reached from within, and no outside port is used.
 *
 * Elsewhere, the nodes share this host, and listen on free ports for this machine only. They end with the run, too.
 */
import { type ChildProcess, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { spawnTracked } from '../../processes/children.ts'
import { describeTools, IP, missing, NFT, NSENTER, pathOf, type Tool, UNSHARE } from './tools.ts'

const NAMESPACES = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc']
const END_MS = 5_000

/** Additional flags for a user without root rights, if the system allows it. */
const AS_ROOT_WITHIN = ['--user', '--map-root-user']

const HUB = 'ip link add hub type bridge'
const FILTER = 'nft add table bridge t && nft add chain bridge t c "{ type filter hook forward priority 0; }"'

const NETWORK_TOOLS = [UNSHARE, NSENTER, IP]

/** What each nemesis of networks and disks needs: a host for each node. */
export const HOSTS: readonly Tool[] = [
  ...NETWORK_TOOLS,
  {
    name: 'network namespaces',
    from: 'root, on Linux, if containers may have them',
    files: ['/proc/self/ns/net'],
    works: () => missing(NETWORK_TOOLS).length > 0 || flagsFor(HUB) !== undefined,
  },
]

export const FILTERS: readonly Tool[] = [
  NFT,
  {
    name: 'packet filters',
    from: 'the kernel module nf_tables',
    files: ['/proc/self/ns/net'],
    works: () => missing([...HOSTS, NFT]).length > 0 || flagsFor(`${HUB} && ${FILTER}`) !== undefined,
  },
]

/** The reason why nodes cannot have hosts of their own on this machine, or undefined. */
export function whyNoHosts(): string | undefined {
  const absent = missing(HOSTS)
  return absent.length === 0 ? undefined : `missing: ${describeTools(absent)}`
}

const tried = new Map<string, readonly string[] | undefined>()

/** The flags for new namespaces in which this command succeeds. */
function flagsFor(script: string): readonly string[] | undefined {
  if (!tried.has(script)) {
    const env = { ...process.env, PATH: `/usr/sbin:/sbin:${process.env.PATH ?? ''}` }
    const flags = [NAMESPACES, [...AS_ROOT_WITHIN, ...NAMESPACES]].find((some) => {
      const args = [...some, 'sh', '-c', script]
      return spawnSync(pathOf(UNSHARE), args, { env, timeout: 20_000 }).status === 0
    })
    tried.set(script, flags)
  }
  return tried.get(script)
}

/**
 * Runs a program with `init` as its argument, and returns its exit code. Throws if it takes longer than `limitMs`. Its
 * input ends when this process does.
 */
export async function runInside(init: object, limitMs: number, program: string): Promise<number> {
  const command = [process.execPath, ...process.execArgv, program, JSON.stringify(init)]
  const flags = whyNoHosts() === undefined ? flagsFor(HUB) : undefined
  const [first = '', ...rest] = flags === undefined ? command : [pathOf(UNSHARE), ...flags, ...command]
  // While this process lives, its end of the pipe is open. The other process notices when it closes.
  const child = spawnTracked(first, rest, { stdio: ['pipe', 'inherit', 'inherit'] })
  // Ends the run gracefully. A terminal sends SIGINT to both processes, which is harmless.
  const stop = (): void => void child.stdin?.write('stop\n')
  process.on('SIGINT', stop)
  process.on('SIGTERM', stop)
  let isLate = false
  const limit = setTimeout(() => {
    isLate = true
    endWithNodes(child)
  }, limitMs)
  try {
    const [code] = (await once(child, 'exit')) as [number | null]
    if (isLate) throw new Error(`the run did not end within ${Math.round(limitMs / 60_000)} minutes`)
    return code ?? 1
  } finally {
    clearTimeout(limit)
    process.off('SIGINT', stop)
    process.off('SIGTERM', stop)
  }
}

/** Without namespaces, only the run itself can end its nodes, which it does when its input ends. */
function endWithNodes(child: ChildProcess): void {
  child.stdin?.end()
  setTimeout(() => child.kill('SIGKILL'), END_MS).unref()
}
