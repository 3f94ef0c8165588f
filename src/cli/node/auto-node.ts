/**
 * `debros node --auto`: the first node on a machine bootstraps a cluster, and others started in the same way join it.
 * Each takes the first slot (a role and a data directory) that no running process uses: `bootstrap` (data/bootstrap),
 * then `node` (data/node, data/node3, ...). A restarted node therefore finds its data, and keeps its role.
 */
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { Level } from 'level'
import { CLUSTER_SECRET_FILE_NAME } from '../../api/access/index.ts'
import { type HostPort, hasErrorCode } from '../../base/index.ts'
import type { Environment } from '../../base/system/index.ts'
import {
  type FlagValues,
  isUnspecified,
  type NodeConfig,
  type ResolvedConfig,
  readConfig,
} from '../../node/config/index.ts'
import { isFree } from '../dev/dev-plan.ts'

const SLOTS = 9
const HOST = '127.0.0.1'
/** The file in the data directory that records the ports from the node's last start, so that other nodes can find it. */
const PORTS_FILE = 'ports.json'
const TURN_DIRECTORY = 'starting'

export interface AutoNodeInit {
  /** A directory that may contain bootstrap.yaml for the first node, and node.yaml for the others. */
  readonly configs: string | undefined
  readonly flags: FlagValues
  readonly env: Environment
  /** Called if this node has to wait a while for another node to finish starting. */
  readonly onWaiting: () => void
}

interface AutoNodePlan {
  readonly resolved: ResolvedConfig
  /** The startup lock. Released once the node is listening, or by the caller if startup fails. */
  readonly turn: StartTurn
  /** A description of the plan, to show to the user. */
  readonly message: string
}

interface Ports {
  readonly http: number
  readonly raft: number
  readonly p2p: number
}

interface Slot {
  readonly file: string | undefined
  readonly flags: FlagValues
  readonly config: NodeConfig
  /** Whether a node has run in this data directory before. */
  readonly hasData: boolean
  /** The configured ports. If one is taken, the next free one is used. */
  readonly ports: Ports
}

/**
 * Picks a slot and ports, and writes the ports to the data directory. Nodes that start concurrently take turns: each
 * waits until the previous one is listening.
 */
export async function planAutoNode(init: AutoNodeInit): Promise<AutoNodePlan> {
  const turn = await StartTurn.take(join(slotAt(0, init).config.node.dataDir, TURN_DIRECTORY), init.onWaiting)
  try {
    const plan = await planLocked(init)
    turn.endOnceListening(plan.resolved.config.raft)
    return { ...plan, turn }
  } catch (error) {
    await turn.end()
    throw error
  }
}

async function planLocked(init: AutoNodeInit): Promise<Omit<AutoNodePlan, 'turn'>> {
  const slots = Array.from({ length: SLOTS }, (_, i) => slotAt(i, init))
  const running = await Promise.all(slots.map(({ config }) => isInUse(config.node.dataDir)))
  const i = Math.max(0, running.indexOf(false))
  const slot = slots[i] as Slot // the list is never empty
  const others = slots.filter((other) => other !== slot && other.hasData)
  const { dataDir, joinAddresses } = slot.config.node
  const joins = others.length > 0 && (i > 0 || !slot.hasData)
  const secretFile = joins ? secretFileFor(slot, others) : undefined
  // Avoid the ports that other nodes last used, even if those nodes are stopped.
  const ports = await freePorts(
    slot.ports,
    new Set(others.flatMap((other) => Object.values(lastPortsOf(other)))),
  )
  const flags: FlagValues = {
    ...slot.flags,
    'rqlite-http-port': String(ports.http),
    'rqlite-raft-port': String(ports.raft),
    'p2p-port': String(ports.p2p),
    ...(joins && {
      'rqlite-join-address': others.map((other) => `${HOST}:${lastPortsOf(other).raft}`).join(','),
    }),
    ...(secretFile !== undefined && { 'cluster-secret-file': secretFile }),
    // Leave the cluster on shutdown by default. Otherwise, stopping this node would cost a two-node cluster its quorum.
    ...(joins && i > 0 && { 'remove-on-shutdown': init.flags['remove-on-shutdown'] ?? true }),
  }
  await mkdir(dataDir, { recursive: true, mode: 0o700 })
  const resolved = readConfig({ file: slot.file, flags, env: init.env })
  await writeFile(join(dataDir, PORTS_FILE), `${JSON.stringify(ports)}\n`)
  const what = slot.hasData
    ? `Starting the node in ${dataDir} again.`
    : joins
      ? `Joining the cluster on this machine; data in ${dataDir}.`
      : joinAddresses.length > 0
        ? `Joining ${joinAddresses.join(', ')}; data in ${dataDir}.`
        : `Bootstrapping a cluster; data in ${dataDir}.`
  const waiting = slot.hasData && others.some((other) => running[slots.indexOf(other)] === false)
  const next = waiting
    ? 'It may have to wait for the others: start them with the same command in other terminals.'
    : 'The same command in another terminal adds a node.'
  return { resolved, message: `${what} ${next}` }
}

function slotAt(i: number, { configs, flags: given, env }: AutoNodeInit): Slot {
  const name = i === 0 ? 'bootstrap' : 'node'
  const path = configs === undefined ? '' : join(configs, `${name}.yaml`)
  const file = existsSync(path) ? path : undefined
  const first = readConfig({ file, flags: given, env })
  const isDefault = (setting: string): boolean =>
    first.entries.some((entry) => entry.path === setting && entry.source === 'default')
  const base = isDefault('node.data_dir') ? `./data/${name}` : first.config.node.dataDir
  const data = i > 1 ? `${base}${i + 1}` : base
  const hasData = existsSync(join(data, 'raft'))
  // Generate an id for the third and later nodes, which share the second node's config file and cannot reuse its id.
  // Otherwise generate one only for a new node with no configured id, because an id is fixed at first start.
  const needsName = i > 1 || (!hasData && first.config.node.nodeId === undefined)
  const { apps, node } = first.config
  const isForDevelopment = isDefault('node.require_wallet_grant') && apps.sites.length === 0
  const flags = {
    ...given,
    data,
    ...(needsName && { id: `node${i + 1}` }),
    ...(isForDevelopment && !node.openToWallets && { 'require-wallet-grant': 'local' }),
  }
  const { config } = readConfig({ file, flags, env })
  return { file, flags, config, hasData, ports: portsOf(config, file === undefined ? i : Math.max(0, i - 1)) }
}

/** The configured ports, plus an offset for nodes that share a configuration. */
function portsOf({ http, raft, node }: NodeConfig, offset: number): Ports {
  const p2p = Number(/\/tcp\/(\d+)/.exec(node.listenAddresses[0] ?? '')?.[1] ?? 4001)
  return { http: http.port + offset, raft: raft.port + offset, p2p: p2p + offset }
}

/** The ports from the node's last start, or its configured ports if it was started without --auto. */
function lastPortsOf({ config, ports }: Slot): Ports {
  try {
    return JSON.parse(readFileSync(join(config.node.dataDir, PORTS_FILE), 'utf8')) as Ports // this module writes the file
  } catch {
    return ports
  }
}

/** Finds the next free ports, beginning with the wanted ones. */
async function freePorts(wanted: Ports, reserved: ReadonlySet<number>): Promise<Ports> {
  const next = async (port: number): Promise<number> =>
    !reserved.has(port) && (await isFree(port)) ? port : await next(port + 1)
  const [http, raft, p2p] = await Promise.all([next(wanted.http), next(wanted.raft), next(wanted.p2p)])
  return { http, raft, p2p }
}

/** Whether a node is running in this data directory, judging by LevelDB's lock. */
async function isInUse(dataDir: string): Promise<boolean> {
  const path = join(dataDir, 'raft')
  if (!existsSync(path)) return false
  const lock = new Level(path, { createIfMissing: false })
  try {
    await lock.open()
    await lock.close()
    return false
  } catch (error) {
    return error instanceof Error && hasErrorCode(error.cause, 'LEVEL_LOCKED')
  }
}

/**
 * If this node has no cluster secret on disk or in its settings, returns the path of another local node's secret file
 * to use instead.
 */
function secretFileFor({ config }: Slot, others: readonly Slot[]): string | undefined {
  const { value, file } = config.clusterSecret
  const secretOf = ({ node }: NodeConfig): string => join(node.dataDir, CLUSTER_SECRET_FILE_NAME)
  if (value !== undefined || file !== undefined || existsSync(secretOf(config))) return undefined
  return others.map((other) => secretOf(other.config)).find((path) => existsSync(path))
}

const POLL_MS = 50
/** The startup lock is released after this long, even if the node is not listening yet. */
const LISTENING_MS_MAX = 60_000
/** How long to wait for the lock before telling the user. */
const WAIT_NOTICE_MS = 1_000

/** Serializes node startups on this machine. Uses a LevelDB lock, which is released if the process exits. */
export class StartTurn {
  readonly #lock: Level
  readonly #ended = new AbortController()

  private constructor(lock: Level) {
    this.#lock = lock
  }

  /**
   * Acquires the startup lock, waiting for other nodes to release it. `directory` holds only the lock. `onWaiting` is
   * called once if the wait is longer than usual.
   */
  static async take(directory: string, onWaiting: () => void): Promise<StartTurn> {
    await mkdir(directory, { recursive: true, mode: 0o700 })
    const reportMs = performance.now() + WAIT_NOTICE_MS
    let isReported = false
    for (;;) {
      const lock = new Level(directory)
      try {
        await lock.open()
        return new StartTurn(lock)
      } catch (error) {
        if (!(error instanceof Error && hasErrorCode(error.cause, 'LEVEL_LOCKED'))) throw error
        if (!isReported && performance.now() > reportMs) {
          isReported = true
          onWaiting()
        }
        await setTimeout(POLL_MS)
      }
    }
  }

  /**
   * Releases the startup lock once the node is listening. By then the node has locked its data directory, so the next
   * node will pick a different one.
   */
  endOnceListening(address: HostPort): void {
    this.#waitFor(address)
      .then(() => this.end())
      // If releasing fails, the lock is released on exit. This node is unaffected.
      .catch(() => {})
  }

  async end(): Promise<void> {
    if (this.#ended.signal.aborted) return
    this.#ended.abort()
    await this.#lock.close()
  }

  async #waitFor({ host, port }: HostPort): Promise<void> {
    const reachable = isUnspecified(host) ? '127.0.0.1' : host
    const endMs = performance.now() + LISTENING_MS_MAX
    while (!this.#ended.signal.aborted && performance.now() < endMs) {
      if (await listens({ host: reachable, port })) return
      await setTimeout(POLL_MS, undefined, { ref: false })
    }
  }
}

async function listens({ host, port }: HostPort): Promise<boolean> {
  const socket = connect({ host, port })
  try {
    await once(socket, 'connect')
    return true
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}
