/** Nodes that host an app, and Caddy beside them. All serve plain HTTP on loopback. */
import { type ChildProcess, execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { deployKeyOf, operatorOf } from '../../src/deploy/format/keys.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { endProcess, spawnTracked } from '../../test/processes/children.ts'
import type { StatusDocument } from '../../test/processes/status.ts'
import { LIBRARY } from '../scenarios/clients.ts'

const SECRET = 'the secret of this benchmark'

export interface WebServer {
  readonly pid: number
  readonly port: number
}

type Library = typeof import('../../src/client/index.ts')
type Command = readonly [program: string, ...args: string[]]

/** For the build of this working copy, with the memory settings that users get. */
export function commandOf(root: string): Command {
  return [join(root, 'bin/debros')]
}

export class WebServers {
  readonly #directory: string
  readonly #command: Command
  readonly #variables: NodeJS.ProcessEnv
  readonly #nodes: Record<'http' | 'raft' | 'p2p', number>[] = []
  readonly #children: ChildProcess[] = []

  /** `command` runs debros, and each node gets the `variables`. */
  constructor(directory: string, command = commandOf(join(import.meta.dirname, '../..')), variables = {}) {
    this.#variables = variables
    this.#command = command
    this.#directory = directory
  }

  /** A single node is also its own `follower`. */
  async startCluster(
    size: 1 | 3 = 3,
  ): Promise<Record<'leader' | 'follower', WebServer> & { all: readonly WebServer[] }> {
    writeFileSync(join(this.#directory, 'secret'), SECRET, { mode: 0o600 })
    const leader = await this.#startNode()
    if (size === 1) return { leader, follower: leader, all: [leader] }
    const [second, follower] = [await this.#startNode(), await this.#startNode()]
    return { leader, follower, all: [leader, second, follower] }
  }

  async #startNode(): Promise<WebServer> {
    const [http = 0, raft = 0, p2p = 0, port = 0] = await freePorts(4)
    const id = `node${this.#nodes.length + 1}`
    const [first] = this.#nodes
    this.#nodes.push({ http, raft, p2p })
    const args = [
      ...[...this.#command.slice(1), 'node', '--id', id, '--data', id, '--cluster-secret-file', 'secret'],
      ...['--app', 'bench=http://localhost', '--gateway-addr', `127.0.0.1:${port}`],
      ...['--rqlite-http-port', `${http}`, '--rqlite-raft-port', `${raft}`],
      ...['--listen-address', `/ip4/127.0.0.1/tcp/${p2p}`, '--raft-host', '127.0.0.1'],
      ...(first ? ['--rqlite-join-address', `127.0.0.1:${first.raft}`] : []),
    ]
    return await this.start({ port, path: '/v1/ready' }, this.#command[0], args)
  }

  async restart({ pid, port }: WebServer, signal: NodeJS.Signals = 'SIGTERM'): Promise<WebServer> {
    const child = this.#children.find((one) => one.pid === pid) as ChildProcess
    await endProcess(child, signal)
    return await this.start({ port, path: '/v1/ready' }, child.spawnfile, child.spawnargs.slice(1))
  }

  async deploy(node: WebServer, cwd: string, project: object): Promise<void> {
    writeFileSync(join(cwd, 'debros.json'), JSON.stringify({ namespace: 'bench', ...project }))
    await this.debros(node, cwd, 'deploy')
  }

  /** Runs a command with the deploy key, and returns its output. */
  async debros({ port }: WebServer, cwd: string, ...args: string[]): Promise<string> {
    const [program, ...first] = this.#command
    const env = {
      PATH: process.env.PATH,
      DEBROS_URL: `http://localhost:${port}`,
      DEBROS_DEPLOY_KEY: deployKeyOf(SECRET, 'bench', 1),
    }
    return (await promisify(execFile)(program, [...first, ...args], { cwd, env })).stdout
  }

  async admin(): Promise<ReturnType<Library['newClient']>> {
    const { newClient }: Library = await import(LIBRARY)
    const bootstrapPeers = this.#nodes.map(({ p2p }) => `127.0.0.1:${p2p}`)
    return newClient({ appName: 'bench', bootstrapPeers, credentials: operatorOf(SECRET) })
  }

  async raftStatus(): Promise<StatusDocument['store']['raft']> {
    return (await this.storeStatus()).raft
  }

  /** Of the first node. */
  async storeStatus(): Promise<StatusDocument['store']> {
    return ((await (await this.#getAsOperator('/status')).json()) as StatusDocument).store
  }

  /** Of the first node. */
  async metrics(): Promise<string> {
    return await (await this.#getAsOperator('/metrics')).text()
  }

  #getAsOperator(path: string): Promise<Response> {
    const { username, password } = operatorOf(SECRET)
    const headers = { authorization: `Basic ${btoa(`${username}:${password}`)}` }
    return fetch(`http://127.0.0.1:${this.#nodes[0]?.http}${path}`, { headers })
  }

  async startCaddy(directive: string): Promise<WebServer> {
    const [port = 0] = await freePorts(1)
    const config = join(this.#directory, `Caddyfile.${port}`)
    writeFileSync(config, `{\nadmin off\nauto_https off\n}\n:${port} {\nbind 127.0.0.1\n${directive}\n}\n`)
    return await this.start({ port }, 'caddy', ['run', '--adapter', 'caddyfile', '--config', config])
  }

  /** Runs a Node server outside the cluster, with its database at the node's gateway. */
  async startOwnServer(node: WebServer, entry: string): Promise<WebServer> {
    const [port = 0] = await freePorts(1)
    const admin = await this.admin()
    const key = await admin.keys().issue()
    await admin[Symbol.asyncDispose]()
    return await this.start({ port }, process.execPath, [entry], {
      NODE_ENV: 'production',
      HOST: '127.0.0.1',
      PORT: `${port}`,
      DATABASE_URL: `http://127.0.0.1:${node.port}?authToken=${encodeURIComponent(key.text)}`,
    })
  }

  /** Waits until the path responds without a 5xx. */
  async start(
    { port, path = '/' }: { port: number; path?: string },
    program: string,
    args: string[],
    variables: NodeJS.ProcessEnv = {},
  ): Promise<WebServer> {
    const env = {
      PATH: process.env.PATH,
      HOME: this.#directory,
      TMPDIR: this.#directory,
      ...this.#variables,
      ...variables,
    }
    const child = spawnTracked(program, args, { cwd: this.#directory, env, stdio: 'ignore' })
    this.#children.push(child)
    for (let attempt = 0; attempt < 300 && child.exitCode === null; attempt++) {
      const response = await fetch(`http://127.0.0.1:${port}${path}`, { method: 'HEAD' }).catch(
        () => undefined,
      )
      if (response && response.status < 500) return { pid: child.pid as number, port }
      await sleep(300)
    }
    throw new Error(`"${program} ${args.join(' ')}" did not become ready`)
  }

  async stop(): Promise<void> {
    await Promise.all(this.#children.map((child) => endProcess(child, 'SIGKILL')))
  }
}
