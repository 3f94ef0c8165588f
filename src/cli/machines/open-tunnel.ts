/** Forwards a member's ports to this computer, over SSH. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { createInterface } from 'node:readline'
import { LISTENER_FILE, OPERATOR_FILE } from '../connect/local-nodes.ts'
import { probe } from '../connect/probe.ts'
import type { Tunnel } from '../connect/tunnel.ts'
import { SIGNAL_EXIT_CODES } from '../stop-signals.ts'
import { stepFailed } from './errors.ts'
import { AS_NODE, DATA, PORTS } from './layout.ts'
import { type SshInit, sshArguments } from './ssh.ts'

/** Like `runsIn`. If the node has stopped, another user of the machine may listen on its port, and must not get the password. */
const NODE_RUNS = `pid=$(${AS_NODE} cut -d ' ' -f 1 ${DATA}/${LISTENER_FILE}) &&
inode=$(${AS_NODE} stat -c %i ${DATA}/raft/LOCK) && grep -Eq "WRITE +$pid [^ ]+:$inode " /proc/locks`
/** Prints the node's address and credential, once `ssh` listens on the forwarded ports. It ends when this process does. */
const HOLD = `peer=$(${AS_NODE} head -n 1 ${DATA}/peer.info) || exit
[ ! -e ${DATA}/${OPERATOR_FILE} ] || { ${NODE_RUNS} && user=$(${AS_NODE} cat ${DATA}/${OPERATOR_FILE}); } || exit
printf '\\ndebros-tunnel %s %s\\n' "$peer" "$user"; exec cat >/dev/null`
/** A login script may print other lines first. */
const READY = /^debros-tunnel \S+\/p2p\/(\w+) (.*)$/
/** These override the user's configuration. A shared connection would keep the ports open after the command. */
const OPTIONS = ['ExitOnForwardFailure=yes', 'ClearAllForwardings=no', 'ControlPath=none']
/** Long enough for the rejection of a forwarded connection to arrive over a slow link. */
const PROBE_MS = 10_000

interface TunnelOptions extends Pick<Tunnel, 'prefix'> {
  /** Called if `ssh` ends before the tunnel is disposed of. */
  readonly onLost: () => void
}

export async function openTunnel(
  init: SshInit,
  destination: string,
  { prefix, onLost }: TunnelOptions,
): Promise<Tunnel & Disposable> {
  const [apiPort, clientPort] = await unusedPorts(2)
  const forwards = [`${apiPort}:127.0.0.1:${PORTS.api}`, `${clientPort}:127.0.0.1:${PORTS.clients}`]
  const args = [
    ...OPTIONS.flatMap((option) => ['-o', option]),
    ...forwards.flatMap((forward) => ['-L', `127.0.0.1:${forward}`]),
    ...['-T', ...sshArguments(init, destination, HOLD)],
  ]
  // Ctrl-C is for the command, which needs the tunnel to clean up.
  const ssh = spawn('sh', ['-c', 'trap "" INT; exec ssh "$@"', 'sh', ...args], {
    env: init.env,
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  await once(ssh, 'spawn')
  using _ = endingOnSignals(ssh)
  const isOpen = (): boolean => ssh.exitCode === null && ssh.signalCode === null
  for await (const line of createInterface({ input: ssh.stdout })) {
    const [, peerId, user = ''] = READY.exec(line) ?? []
    if (peerId === undefined) continue
    const api = `http://127.0.0.1:${apiPort}`
    const peer = `/ip4/127.0.0.1/tcp/${clientPort}/p2p/${peerId}`
    // `ssh` accepts a connection even if it cannot forward it, which would leave the outcome of a write in doubt.
    const states = await Promise.all([api, peer].map((address) => probe(address, PROBE_MS)))
    if (states.some((state) => state === 'closed' || state === 'unreachable') || !isOpen()) break
    ssh.once('exit', onLost)
    return { api, peer, user, prefix, isOpen, [Symbol.dispose]: () => void ssh.off('exit', onLost).kill() }
  }
  // If a signal has ended it, this process exits here too, without an error message.
  if (ssh.kill()) await once(ssh, 'exit')
  throw stepFailed(
    `could not open a tunnel to the node on ${destination}. See any message of ssh above. The node must be running, and sshd must allow TCP forwarding`,
  )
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
