/** A node on its own host: `debros node`, as a user starts it. */
import { type ChildProcess, spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { createWriteStream, readdirSync, type WriteStream, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { createDatabaseClient, type DatabaseClient } from '../../../src/client/index.ts'
import { residentMb, waitedForProcessorMs } from '../../processes/linux.ts'
import { ServerProcess } from '../../processes/server.ts'
import type { StatusDocument } from '../../processes/status.ts'
import type { Place } from './places.ts'

const ASK_MS = 4_000

/** The directory for everything that a host has on disk. */
export function homeOf(host: number, directory: string): string {
  return join(directory, `node${host}`)
}

export interface HostNodeInit {
  /** Its host's number, from 1. */
  readonly host: number
  readonly place: Place
  /** The run's directory. */
  readonly directory: string
  readonly secretFile: string
  readonly logFile: string
  /** The source tree whose build runs. */
  readonly root: string
  readonly flags: readonly string[]
  /** Libraries to load into the process, and their settings. */
  readonly env: Readonly<Record<string, string>>
}

export interface ProcessUsage {
  readonly megabytes: number
  readonly files: number
  /** How long the process has waited for a free processor since it started. Old runs did not record it. */
  readonly waitedMs?: number
}

export class HostNode extends ServerProcess {
  readonly host: number
  readonly url: string
  readonly gatewayUrl: string
  readonly client: DatabaseClient
  /** How the process ended each time it was not ended by the test. */
  readonly deaths: string[] = []
  /** Whether a current fault allows the node to stop. */
  mayStop = false
  readonly #init: HostNodeInit
  readonly #log: WriteStream
  #isEnding = false
  /** From this a node learns whether its machine has restarted since it last ran. */
  #boot = randomUUID()
  readonly #bootFile: string
  /** Opens the HTTP API to the workloads, which call it from another host. */
  readonly #usersFile: string

  constructor(init: HostNodeInit) {
    super(`node${init.host}`, join(homeOf(init.host, init.directory), 'data'))
    this.#init = init
    this.host = init.host
    this.#bootFile = join(init.directory, `boot${init.host}`)
    this.#usersFile = join(init.directory, `users${init.host}.json`)
    writeFileSync(this.#usersFile, JSON.stringify([{ username: '*', perms: ['all'] }]), { mode: 0o600 })
    const { address, ports } = init.place
    this.url = `http://${address}:${ports.http}`
    this.gatewayUrl = `http://${address}:${ports.gateway}`
    this.client = createDatabaseClient({ urls: [this.url], timeoutMs: ASK_MS })
    // Workloads judge the results. A rejection would pass a failed statement off as an outage.
    for (const name of ['execute', 'request'] as const) {
      const call = this.client[name]
      this.client[name] = (...args) => call(...args).catch((error) => error.results ?? Promise.reject(error))
    }
    this.#log = createWriteStream(init.logFile, { flags: 'a' })
  }

  get raftAddress(): string {
    return `${this.#init.place.address}:${this.#init.place.ports.raft}`
  }

  get clientAddress(): string {
    return `${this.#init.place.address}:${this.#init.place.ports.client}`
  }

  /** `addresses`: those of any members to join. They have no effect once the node is a member. */
  start(addresses: readonly string[]): void {
    const { dataDir } = this
    const { secretFile, flags, root, env, place } = this.#init
    const { address, listenAt, ports } = place
    const args = [
      ...['node', '--id', this.id, '--data', dataDir, '--log-format', 'json', '--adv-addr', address],
      ...['--http-host', listenAt, '--rqlite-http-port', String(ports.http)],
      ...['--rqlite-raft-port', String(ports.raft)],
      ...['--listen-address', `/ip4/${listenAt}/tcp/${ports.client}`],
      ...['--gateway-addr', `${listenAt}:${ports.gateway}`, '--gateway-require-auth', 'false'],
      ...['--cluster-secret-file', secretFile],
      ...(addresses.length === 0 ? [] : ['--rqlite-join-address', addresses.join(',')]),
      ...(listenAt === '127.0.0.1' ? [] : ['--auth-file', this.#usersFile]),
      ...flags,
    ]
    this.#isEnding = false
    this.mayStop = false
    writeFileSync(this.#bootFile, `${this.#boot}\n`)
    // Only the node itself gets these variables, not the programs that start it.
    const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`)
    const program = ['env', ...variables, process.execPath, join(root, 'dist/cli/main.js'), ...args]
    const [command = '', ...rest] = place.enterAfterBoot(this.#bootFile, program)
    this.#watch(this.launch(command, rest))
  }

  #watch(child: ChildProcess): void {
    const keep = (text: string): void => void this.#log.write(text)
    keep(`--- started, process ${child.pid}\n`)
    child.stdout?.on('data', keep)
    child.stderr?.on('data', keep)
    child.once('exit', (code, signal) => {
      const how = signal ?? `exit code ${code}`
      keep(`--- ended: ${how}\n`)
      if (!this.#isEnding && !this.mayStop) this.deaths.push(how)
    })
  }

  override async kill(): Promise<void> {
    this.#isEnding = true
    await super.kill()
  }

  override async stop(): Promise<number | null> {
    this.#isEnding = true
    return await super.stop()
  }

  /** Restarts its machine. */
  reboot(): void {
    this.#boot = randomUUID()
  }

  /** Runs a command of the debros client on this node's host. */
  command(...args: string[]): string {
    const [command = '', ...rest] = this.commandLine(...args)
    const { status, stdout, stderr } = spawnSync(command, rest, { encoding: 'utf8', timeout: 60_000 })
    if (status !== 0) throw new Error(`debros ${args.join(' ')}: ${stderr}`)
    return stdout
  }

  commandLine(...args: string[]): readonly string[] {
    const { place, root } = this.#init
    const peers = `127.0.0.1:${place.ports.client}`
    return place.enter([process.execPath, join(root, 'dist/cli/main.js'), ...args, '--peers', peers])
  }

  async wipe(): Promise<void> {
    await rm(this.dataDir, { recursive: true, force: true })
  }

  async status(): Promise<StatusDocument> {
    return (await this.client.status({ signal: AbortSignal.timeout(ASK_MS) })) as StatusDocument
  }

  async ready(): Promise<boolean> {
    try {
      const response = await fetch(`${this.url}/readyz`, { signal: AbortSignal.timeout(ASK_MS) })
      await response.arrayBuffer()
      return response.ok
    } catch {
      return false
    }
  }

  /** The usage of its process, or undefined if there is none. */
  usage(): ProcessUsage | undefined {
    if (!this.running) return undefined
    try {
      return {
        megabytes: residentMb(this.pid),
        files: readdirSync(`/proc/${this.pid}/fd`).length,
        waitedMs: waitedForProcessorMs(this.pid),
      }
    } catch {
      // The process has just ended.
      return undefined
    }
  }
}
