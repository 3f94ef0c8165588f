/** Two network namespaces that are linked only to each other. The test reaches into them through loopback ports. */
import { type ChildProcess, execFileSync, type SpawnOptions } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { onTestFinished } from 'vitest'
import { need } from '../needs.ts'
import { endProcess, spawnTracked } from './children.ts'
import { inOwnNetwork } from './own-network.ts'

export const SERVER_ADDRESS = '10.78.0.1'

/** Like `inOwnNetwork()`, for a test that cannot run without it. */
export function needOwnNetwork(command: readonly string[] = []): readonly string[] {
  const wrapped = inOwnNetwork(command)
  need(wrapped !== undefined, 'root, unshare and ip')
  return wrapped
}

function splice(a: Socket, b: Socket) {
  a.on('error', () => b.destroy()).pipe(b)
  b.on('error', () => a.destroy()).pipe(a)
}

/** Sockets keep their namespace when they are passed to another process. */
const RELAY = `
  const net = require('node:net')
  process.on('disconnect', () => process.exit()).on('message', (to, socket) => {
    if (socket) (${splice})(socket.setNoDelay(), net.connect({ ...to, noDelay: true }))
    else if (to.listen) net.createServer({ pauseOnConnect: true }, (one) => process.send(to.listen, one)).listen(to.listen, '127.0.0.1')
  })
  process.send('ready')`

/** `prefix` runs the host's first process, for example in further namespaces. */
export async function startHost(prefix: readonly string[] = []) {
  const [unshare = '', ...args] = needOwnNetwork([...prefix, process.execPath, '-e', RELAY])
  const relay = spawnTracked(unshare, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
  onTestFinished(async () => void (await endProcess(relay, 'SIGKILL')))
  await once(relay, 'message')
  relay.on('message', (port: number, socket: Socket) => splice(socket, connect(port, '127.0.0.1')))
  const enter = ['--target', String(relay.pid), '--net']
  return {
    pid: relay.pid,
    end: () => endProcess(relay, 'SIGKILL'),
    ip: (command: string) => execFileSync('nsenter', [...enter, 'ip', ...command.split(' ')]),
    spawn(
      command: readonly string[],
      options: SpawnOptions,
      namespaces: readonly string[] = [],
    ): ChildProcess {
      const child = spawnTracked('nsenter', [...enter, ...namespaces, ...command], options)
      onTestFinished(async () => void (await endProcess(child, 'SIGTERM')), 60_000)
      return child
    },
    /** Returns a port of the test whose connections this host makes to `host:port`. */
    async dial(host: string, port: number): Promise<number> {
      const server = createServer({ pauseOnConnect: true }, (socket) =>
        relay.send({ host, port }, socket, () => {}),
      )
      await once(server.listen(0, '127.0.0.1'), 'listening')
      onTestFinished(() => void server.close())
      return (server.address() as AddressInfo).port
    },
    /** Makes a loopback port of the test available on this host. */
    borrow: (port: number) => relay.send({ listen: port }),
    /** The TCP ports that this host listens on, and whether other hosts can reach them. */
    listeners(): Map<number, boolean> {
      const tables = ['tcp', 'tcp6'].map((name) => readFileSync(`/proc/${relay.pid}/net/${name}`, 'utf8'))
      const found = [...tables.join().matchAll(/: (\w+):(\w+) \w+:0000 0A /g)]
      const ports = new Map<number, boolean>()
      for (const [, address = '', hex = ''] of found) {
        const port = Number.parseInt(hex, 16)
        ports.set(port, ports.get(port) || !/7F$|^0{24}01000000$/.test(address))
      }
      return ports
    },
  }
}

export async function twoHosts() {
  const [server, outside] = [await startHost(), await startHost()]
  server.ip(`link add eth0 type veth peer name eth0 netns ${outside.pid}`)
  server.ip(`addr add ${SERVER_ADDRESS}/24 dev eth0`)
  outside.ip('addr add 10.78.0.2/24 dev eth0')
  for (const host of [server, outside]) host.ip('link set eth0 up')
  return { server, outside }
}
