/** The nodes of a development cluster: names, ports, directories, command lines. */
import net from 'node:net'
import { join } from 'node:path'
import { DebrosError } from '../../base/index.ts'

export interface DevClusterInit {
  readonly nodes: number
  readonly dataDir: string
  /** The first node's ports. Each further node adds one to every port. */
  readonly httpPort: number
  readonly raftPort: number
  readonly p2pPort: number
  /** The first node's gateway port. If undefined, no gateways run. */
  readonly gatewayPort?: number | undefined
  /** The first node's WebSocket port. If undefined, browsers cannot connect. */
  readonly wsPort?: number | undefined
  readonly publicDir?: string | undefined
  readonly verbose?: boolean
  /** The value of `--app`. */
  readonly app?: string | undefined
  /** The user's value for `gateway.require_auth`. @default 'local' */
  readonly requireAuth?: string | undefined
}

export interface DevNode {
  readonly name: string
  readonly dataDir: string
  readonly httpPort: number
  readonly raftPort: number
  readonly p2pPort: number
  readonly gatewayPort: number | undefined
  readonly wsPort: number | undefined
  /** All arguments after `debros`. */
  readonly args: readonly string[]
}

const HOST = '127.0.0.1'
/** The origins of web pages served from this machine. They get the same trust as local processes. */
const LOCAL_PAGES = `http://localhost:*,http://${HOST}:*`

export function httpUrl(node: DevNode): string {
  return `http://${HOST}:${node.httpPort}`
}

/**
 * Plans the nodes of a development cluster. The first node bootstraps it, and the others join through that node. If the
 * first node has lost its data but others have not, it joins them instead. `hasData` tells whether a node has run
 * before.
 */
export function planDevCluster(
  init: DevClusterInit,
  secretFile: string,
  hasData: (dataDir: string) => boolean,
): DevNode[] {
  const numbers = Array.from({ length: init.nodes }, (_, i) => i)
  const dataDirOf = (i: number) => join(init.dataDir, `node${i + 1}`)
  const others = numbers.slice(1).filter((i) => hasData(dataDirOf(i)))
  const firstJoins = others.length > 0 && !hasData(dataDirOf(0))
  const raftAddress = (i: number) => `${HOST}:${init.raftPort + i}`
  return numbers.map((i) => {
    const node = {
      name: `node${i + 1}`,
      dataDir: dataDirOf(i),
      httpPort: init.httpPort + i,
      raftPort: init.raftPort + i,
      p2pPort: init.p2pPort + i,
      gatewayPort: init.gatewayPort === undefined ? undefined : init.gatewayPort + i,
      wsPort: init.wsPort === undefined ? undefined : init.wsPort + i,
    }
    const join = i > 0 ? [raftAddress(0)] : firstJoins ? others.map(raftAddress) : []
    const files = init.publicDir === undefined ? [] : ['--public', init.publicDir]
    return {
      ...node,
      args: [
        ...nodeArgs(node, secretFile, join),
        ...files,
        ...(init.app ? ['--app', init.app] : ['--require-wallet-grant', 'local']),
        ...['--gateway-require-auth', init.requireAuth || 'local'],
        '--open-to-wallets',
      ],
    }
  })
}

/** The WebSocket multiaddrs that browsers connect to. */
export function webAddresses({ wsPort }: Pick<DevNode, 'wsPort'>): string[] {
  return wsPort === undefined ? [] : [`/ip4/${HOST}/tcp/${wsPort}/ws`]
}

function nodeArgs(node: Omit<DevNode, 'args'>, secretFile: string, join: readonly string[]): string[] {
  return [
    'node',
    ...['--id', node.name],
    ...['--data', node.dataDir],
    ...['--listen-address', [`/ip4/${HOST}/tcp/${node.p2pPort}`, ...webAddresses(node)].join(',')],
    ...(node.wsPort === undefined ? [] : ['--trusted-origins', LOCAL_PAGES]),
    ...['--rqlite-http-port', String(node.httpPort)],
    ...['--rqlite-raft-port', String(node.raftPort)],
    ...(node.gatewayPort === undefined ? [] : ['--gateway-addr', `${HOST}:${node.gatewayPort}`]),
    ...['--cluster-secret-file', secretFile, '--bootstrap-wait', '0'],
    ...(join.length > 0 ? ['--rqlite-join-address', join.join(',')] : []),
  ]
}

/** The command as a user would type it, quoted where a shell requires it. */
export function commandLine(words: readonly string[]): string {
  return words
    .map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`))
    .join(' ')
}

/** Checks the ports before anything is started. Throws `PORT_IN_USE`, listing all ports that are taken. */
export async function checkPorts(nodes: readonly DevNode[], setting?: string): Promise<void> {
  const uses = nodes.flatMap(({ name, httpPort, raftPort, p2pPort, gatewayPort, wsPort }) => [
    { port: httpPort, what: `HTTP API of ${name}`, option: '--http-port' },
    { port: raftPort, what: `node-to-node listener of ${name}`, option: '--raft-port' },
    { port: p2pPort, what: `libp2p listener of ${name}`, option: '--p2p-port' },
    ...(gatewayPort === undefined
      ? []
      : [{ port: gatewayPort, what: `gateway of ${name}`, option: '--gateway-port' }]),
    ...(wsPort === undefined
      ? []
      : [{ port: wsPort, what: `WebSocket listener of ${name}`, option: '--ws-port' }]),
  ])
  const twice = uses.find(({ port }, i) => uses.findIndex((use) => use.port === port) < i)
  if (twice)
    throw new DebrosError(
      'PORT_IN_USE',
      `port ${twice.port} would be used twice; choose others with ${twice.option}`,
    )
  const free = await Promise.all(uses.map(({ port }) => isFree(port)))
  const taken = uses.filter((_, i) => !free[i])
  if (taken.length === 0) return
  const lines = taken.map(({ port, what, option }) => `  ${port}, for the ${what} (${setting ?? option})`)
  throw new DebrosError(
    'PORT_IN_USE',
    `these ports are in use by other programs:\n${lines.join('\n')}\nStop those programs, or choose other ports.`,
  )
}

/** The ports that clients try by default. */
export const GATEWAY_PORT = 6001
export const WS_PORT = 4101

/**
 * Picks the port for an optional listener. The nodes need consecutive ports starting at `usual`. Returns `usual` if all
 * are free, and otherwise undefined.
 */
export async function usualPort(
  usual: number,
  { nodes, httpPort, raftPort, p2pPort, gatewayPort = httpPort }: DevClusterInit,
): Promise<number | undefined> {
  const others = [httpPort, raftPort, p2pPort, gatewayPort]
  if (others.some((port) => Math.abs(port - usual) < nodes)) return undefined
  const ports = Array.from({ length: nodes }, (_, i) => usual + i)
  return (await Promise.all(ports.map(isFree))).every(Boolean) ? usual : undefined
}

/** Whether it is possible to listen on the port now. */
export function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = net.createServer()
    server.once('error', () => resolve(false))
    server.listen({ host: '127.0.0.1', port }, () => server.close(() => resolve(true)))
  })
}
