/** Forwards a member's ports to this computer, over SSH. */
import { type ChildProcess, type ChildProcessByStdio, spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { OPERATOR_FILE } from '../../api/access/index.ts'
import { LISTENER_FILE } from '../connect/local-nodes.ts'
import { probe } from '../connect/probe.ts'
import type { Tunnel } from '../connect/tunnel.ts'
import { SIGNAL_EXIT_CODES } from '../stop-signals.ts'
import { openApiRelay } from './api-relay.ts'
import { stepFailed } from './errors.ts'
import { AS_NODE, DATA, PORTS } from './layout.ts'
import { type SshInit, sshArguments } from './ssh.ts'

/** Matches the HTTP API's port on 127.0.0.1 or a wildcard address, as `/proc/net/tcp` has them on little-endian machines. */
const API_ADDRESS = `^(0100007F|0+):${PORTS.api.toString(16).toUpperCase().padStart(4, '0')}$`
/** Like `nodeSockets`. An app's processes have the node's user, and may outlive its listener. */
const NODE_RUNS = `pid=$(cut -d ' ' -f 1 ${LISTENER_FILE}) &&
grep -Eq "WRITE +$pid [^ ]+:$(stat -c %i raft/LOCK) " /proc/locks`
/** Prints the inodes of this user's sockets that listen at the address. The kernel lists listeners first. */
const LISTENERS = `awk -v uid="$(id -u)" 'found && $4 != "0A" { exit }
$2 ~ /${API_ADDRESS}/ && $4 == "0A" && $8 == uid { printf " %s", $10; found = 1 }' /proc/net/tcp /proc/net/tcp6 2>/dev/null`
/**
 * Prints the node's address and credential, once `ssh` listens on the forwarded ports. Then it answers each line with the
 * node's listeners, until this process ends.
 */
const HOLD = `cd ${DATA} && peer=$(head -n 1 peer.info) || exit
[ ! -e ${OPERATOR_FILE} ] || user=$(cat ${OPERATOR_FILE}) || exit
printf '\\ndebros-tunnel %s %s\\n' "$peer" "$user"
while read -r _; do
  echo "debros-listeners$({ [ ! -e ${OPERATOR_FILE} ] || { ${NODE_RUNS}; } 2>/dev/null; } && ${LISTENERS})"
done`
/** A login script may print other lines first. */
const READY = /^debros-tunnel \S+\/p2p\/(\w+) (.*)$/
/** These override the user's configuration. A shared connection would keep the ports open after the command. */
const OPTIONS = ['ExitOnForwardFailure=yes', 'ClearAllForwardings=no', 'ControlPath=none']
/** Long enough for the rejection of a forwarded connection to arrive over a slow link. */
const PROBE_MS = 10_000

interface TunnelOptions extends Pick<Tunnel, 'prefixOf'> {
  /** A script that runs first, as root, and may exit. */
  readonly guard: string
  /** Called if `ssh` ends before the tunnel is disposed of. */
  readonly onLost: () => void
}

export async function openTunnel(
  init: SshInit,
  destination: string,
  { prefixOf, guard, onLost }: TunnelOptions,
): Promise<Tunnel & Disposable> {
  const [apiPort = 0, clientPort = 0] = await unusedPorts(2)
  const forwards = [`${apiPort}:127.0.0.1:${PORTS.api}`, `${clientPort}:127.0.0.1:${PORTS.clients}`]
  const args = [
    ...OPTIONS.flatMap((option) => ['-o', option]),
    ...forwards.flatMap((forward) => ['-L', `127.0.0.1:${forward}`]),
    ...['-T', ...sshArguments(init, destination, `${guard}exec ${AS_NODE} sh -c "$1"`, HOLD)],
  ]
  // Ctrl-C is for the command, which needs the tunnel to clean up.
  const ssh = spawn('sh', ['-c', 'trap "" INT; exec ssh "$@"', 'sh', ...args], {
    env: init.env,
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  await once(ssh, 'spawn')
  using _ = endingOnSignals(ssh)
  const isOpen = (): boolean => ssh.exitCode === null && ssh.signalCode === null
  const { ready, listeners } = readHold(ssh)
  const [, peerId, user = ''] = (await ready) ?? []
  const peer = `/ip4/127.0.0.1/tcp/${clientPort}/p2p/${peerId}`
  const isListening = peerId !== undefined && (await listeners()).length > 0
  // `ssh` accepts a connection even if it cannot forward it, which would leave the outcome of a write in doubt.
  const isForwarded = async (address: string): Promise<boolean> =>
    !['closed', 'unreachable'].includes(await probe(address, PROBE_MS))
  if (
    isListening &&
    (await isForwarded(`http://127.0.0.1:${apiPort}`)) &&
    (await isForwarded(peer)) &&
    isOpen()
  ) {
    const rejection = `the node on ${destination} is not running, so the request was not sent. Retry, or choose another member with --on`
    const relay = await openApiRelay({ port: apiPort, listeners, rejection })
    ssh.once('exit', onLost)
    const close = (): void => {
      relay[Symbol.dispose]()
      ssh.off('exit', onLost).kill()
    }
    return { api: relay.url, peer, user, prefixOf, isOpen, [Symbol.dispose]: close }
  }
  // If a signal has ended it, this process exits here too, without an error message.
  if (ssh.kill()) await once(ssh, 'exit')
  throw stepFailed(
    `could not open a tunnel to the node on ${destination}. See any message above. The node must be running, and sshd must allow TCP forwarding`,
  )
}

/** Talks to the script `HOLD`. Once its output has ended, there are no listeners. */
function readHold({ stdin, stdout }: ChildProcessByStdio<Writable, Readable, null>): {
  readonly ready: Promise<RegExpExecArray | undefined>
  readonly listeners: () => Promise<readonly string[]>
} {
  const ready = Promise.withResolvers<RegExpExecArray | undefined>()
  const waiting: ((inodes: readonly string[]) => void)[] = []
  let isEnded = false
  stdin.on('error', () => {}) // the output ends too
  createInterface({ input: stdout })
    .on('line', (line) => {
      const [word, ...inodes] = line.split(' ')
      const found = READY.exec(line)
      if (found !== null) ready.resolve(found)
      else if (word === 'debros-listeners') waiting.shift()?.(inodes)
    })
    .on('close', () => {
      isEnded = true
      ready.resolve(undefined)
      for (const resolve of waiting.splice(0)) resolve([])
    })
  const listeners = async (): Promise<readonly string[]> => {
    if (isEnded) return []
    stdin.write('\n')
    return await new Promise((resolve) => waiting.push(resolve))
  }
  return { ready: ready.promise, listeners }
}

/**
 * Until it is disposed of, a signal ends `ssh` and then this process. Otherwise `ssh` would stay at its password prompt,
 * because it ignores Ctrl-C. SIGTERM lets it turn the terminal's echo back on.
 */
function endingOnSignals(ssh: ChildProcess): Disposable {
  const signals = ['SIGINT', 'SIGTERM'] as const
  const end = (signal: (typeof signals)[number]): void => {
    const exit = (): never => process.exit(SIGNAL_EXIT_CODES[signal])
    if (!ssh.once('exit', exit).kill()) exit()
  }
  for (const signal of signals) process.on(signal, end)
  return {
    [Symbol.dispose]() {
      for (const signal of signals) process.off(signal, end)
    },
  }
}

async function unusedPorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const ports = servers.map((server) => (server.address() as AddressInfo).port)
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return ports
}
