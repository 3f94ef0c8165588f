/** A node of debros as a process: `debros node` as a user starts it, or a program that embeds one. */
import type { ChildProcess } from 'node:child_process'
import { rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createDatabaseClient, type DatabaseClient } from '../../src/client/index.ts'
import type { RaftSettings } from '../../src/raft/index.ts'
import type { EmbeddedInit, KvAnswer, KvCall } from './embedded-node.ts'
import { ServerProcess } from './server.ts'
import type { StatusDocument } from './status.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const EMBEDDING_PROGRAM = fileURLToPath(new URL('./embedded-node.ts', import.meta.url))

type DistributiveOmit<T, K extends PropertyKey> = T extends unknown ? Omit<T, K> : never
type KvRequest = DistributiveOmit<KvCall, 'id'>

/** The common options of a cluster's nodes. */
export interface ProcessNodeOptions {
  /** Entries between snapshots, and entries kept before one. @default the product's */
  readonly snapshots?: { readonly threshold: number; readonly trailing: number }
  /** Further settings, for programs that embed a node. @default the product's */
  readonly raft?: Partial<RaftSettings>
  readonly integrityIntervalMs?: number
  /** Run programs that embed a node and expose the key-value store, instead of `debros node`. @default false */
  readonly embedded?: boolean
  /** Trusted origins of web pages. @default none, and no listener for pages */
  readonly trustedOrigins?: readonly string[]
  /** Further flags of `debros node`, for every node. @default none */
  readonly flags?: readonly string[]
  /** Further environment variables of a built `debros node`. @default none */
  readonly env?: Readonly<Record<string, string>>
  /** The source tree whose build runs. @default this one */
  readonly root?: string
  /** The single executable to run, with an empty environment. @default the build of `root` */
  readonly executable?: string
}

interface ProcessNodeInit extends ProcessNodeOptions {
  readonly id: string
  readonly dataDir: string
  readonly ports: { readonly http: number; readonly raft: number; readonly p2p: number; readonly ws: number }
  readonly secretFile: string
  /** The content of that file. */
  readonly secret: string
}

export class ProcessNode extends ServerProcess {
  readonly url: string
  readonly client: DatabaseClient
  /** The source tree whose build runs from the next start on. */
  root: string
  /** The single executable to run instead of that build from the next start on. */
  executable: string | undefined
  readonly #init: ProcessNodeInit
  #child: ChildProcess | undefined
  #calls = 0
  readonly #answers = new Map<number, (answer: KvAnswer) => void>()

  constructor(init: ProcessNodeInit) {
    super(init.id, init.dataDir)
    this.#init = init
    this.root = init.root ?? ROOT
    this.executable = init.executable
    this.url = `http://127.0.0.1:${init.ports.http}`
    this.client = createDatabaseClient({ urls: [this.url] })
  }

  get raftAddress(): string {
    return `127.0.0.1:${this.#init.ports.raft}`
  }

  /** The address for clients. */
  get clientAddress(): string {
    return `127.0.0.1:${this.#init.ports.p2p}`
  }

  /** The address for web pages. */
  get pageAddress(): string {
    return `/ip4/127.0.0.1/tcp/${this.#init.ports.ws}/ws`
  }

  /** `address`: that of a member to join. */
  start(address?: string): void {
    if (this.#init.embedded === true) this.#startEmbedded(address)
    else if (this.executable === undefined) {
      const args = [join(this.root, 'dist/cli/main.js'), ...this.#commandArguments(address)]
      this.launch(process.execPath, args, { env: { ...process.env, ...this.#init.env } })
    } else {
      const options = { cwd: dirname(this.executable), env: {} }
      this.launch(this.executable, this.#commandArguments(address), options)
    }
  }

  #commandArguments(address: string | undefined): string[] {
    const { id, dataDir, ports, secretFile, snapshots, trustedOrigins, flags = [] } = this.#init
    const listen = [`/ip4/127.0.0.1/tcp/${ports.p2p}`, ...(trustedOrigins ? [this.pageAddress] : [])]
    return [
      ...['node', '--id', id, '--data', dataDir, '--log-format', 'json'],
      ...['--rqlite-http-port', String(ports.http), '--rqlite-raft-port', String(ports.raft)],
      ...['--listen-address', listen.join(','), '--raft-host', '127.0.0.1'],
      ...(trustedOrigins ? ['--trusted-origins', trustedOrigins.join(',')] : []),
      ...['--cluster-secret-file', secretFile],
      ...(snapshots === undefined
        ? []
        : [
            ...['--raft-snapshot-threshold', String(snapshots.threshold)],
            ...['--raft-snapshot-trailing', String(snapshots.trailing)],
          ]),
      ...(address === undefined ? [] : ['--rqlite-join-address', address]),
      ...flags,
    ]
  }

  #startEmbedded(address: string | undefined): void {
    const { id: nodeId, dataDir, ports, snapshots, raft, secret: clusterSecret } = this.#init
    const { integrityIntervalMs } = this.#init
    const options = {
      nodeId,
      dataDir,
      raftAddress: this.raftAddress,
      joinAddresses: address === undefined ? [] : [address],
      clusterSecret,
      http: { host: '127.0.0.1', port: ports.http },
      integrityIntervalMs,
      raft: {
        ...raft,
        ...(snapshots && { snapshotEntries: snapshots.threshold, trailingEntries: snapshots.trailing }),
      },
    }
    const init: EmbeddedInit = { library: join(this.root, 'dist/index.js'), options }
    const args = [EMBEDDING_PROGRAM, JSON.stringify(init)]
    const child = this.launch(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe', 'ipc'] })
    child.on('message', (answer: KvAnswer) => {
      this.#answers.get(answer.id)?.(answer)
      this.#answers.delete(answer.id)
    })
    child.on('exit', () => {
      const error = `${this.id} ended before it answered`
      for (const [id, done] of this.#answers) done({ id, ok: false, error, outcome: 'unknown' })
      this.#answers.clear()
    })
    this.#child = child
  }

  /** Uses the key-value store of a program that embeds a node. Rejects with the answer if it is an error. */
  async kv(call: KvRequest): Promise<Extract<KvAnswer, { ok: true }>> {
    if (this.#init.embedded !== true)
      throw new Error(`${this.id} is not embedded in a program that takes calls`)
    const id = ++this.#calls
    const answer = await new Promise<KvAnswer>((resolve) => {
      this.#answers.set(id, resolve)
      // If a call can no longer be sent, the exit of the process answers it.
      if (this.running) this.#child?.send({ ...call, id }, () => {})
      else resolve({ id, ok: false, error: `${this.id} is not running`, outcome: 'not-applied' })
    })
    if (!answer.ok) throw Object.assign(new Error(answer.error), { outcome: answer.outcome })
    return answer
  }

  async wipe(): Promise<void> {
    await rm(this.dataDir, { recursive: true, force: true })
  }

  async status(): Promise<StatusDocument> {
    return (await this.client.status({ signal: AbortSignal.timeout(2_000) })) as StatusDocument
  }

  async ready(): Promise<boolean> {
    try {
      const response = await fetch(`${this.url}/readyz`, { signal: AbortSignal.timeout(2_000) })
      await response.arrayBuffer()
      return response.ok
    } catch {
      return false
    }
  }
}
