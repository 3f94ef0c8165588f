/** Forwards a member's ports to this computer, over SSH. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { createInterface } from 'node:readline'
import { OPERATOR_FILE } from '../connect/local-nodes.ts'
import { probe } from '../connect/probe.ts'
import type { Tunnel } from '../connect/tunnel.ts'
import { stepFailed } from './errors.ts'
import { AS_NODE, DATA, PORTS } from './layout.ts'
import { type SshInit, sshArguments } from './ssh.ts'

/** Prints the node's address and credential, once `ssh` listens on the forwarded ports. It ends when this process does. */
const HOLD = `peer=$(${AS_NODE} head -n 1 ${DATA}/peer.info) || exit
[ ! -e ${DATA}/${OPERATOR_FILE} ] || user=$(${AS_NODE} cat ${DATA}/${OPERATOR_FILE}) || exit
printf '\\ndebros-tunnel %s %s\\n' "$peer" "$user"; exec cat >/dev/null`
/** A login script may print other lines first. */
const READY = /^debros-tunnel \S+\/p2p\/(\w+) (.*)$/
/** These override the user's configuration. A shared connection would keep the ports open after the command. */
const OPTIONS = ['ExitOnForwardFailure=yes', 'ClearAllForwardings=no', 'ControlPath=none']

/** `onLost` is called if `ssh` ends before the tunnel is disposed of. */
export async function openTunnel(
  init: SshInit,
  destination: string,
  onLost: () => void,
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
  const isOpen = (): boolean => ssh.exitCode === null && ssh.signalCode === null
  for await (const line of createInterface({ input: ssh.stdout })) {
    const [, peerId, user = ''] = READY.exec(line) ?? []
    if (peerId === undefined) continue
    const api = `http://127.0.0.1:${apiPort}`
    // `ssh` accepts a connection even if it cannot forward it, which would leave the outcome of a write in doubt.
    if (['closed', 'unreachable'].includes(await probe(api)) || !isOpen()) break
    ssh.once('exit', onLost)
    const peer = `/ip4/127.0.0.1/tcp/${clientPort}/p2p/${peerId}`
    return { api, peer, user, isOpen, [Symbol.dispose]: () => void ssh.off('exit', onLost).kill() }
  }
  ssh.kill()
  throw stepFailed(
    `could not open a tunnel to the node on ${destination}. The node must be running, and sshd must allow TCP forwarding`,
  )
}

async function unusedPorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const ports = servers.map((server) => (server.address() as AddressInfo).port)
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return ports
}
