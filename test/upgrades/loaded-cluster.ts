/**
 * A cluster of a released version whose nodes change versions while clients write and follow. Every write must succeed, at
 * most after another attempt, and every follower must see each of them once, in order. The replicas are compared all the time.
 */
import { execFile } from 'node:child_process'
import { hash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { NEWEST_LEVEL } from '../../src/base/index.ts'
import { createDatabaseClient, DebrosError, newClient } from '../../src/client/index.ts'
import { rowsOf } from '../cluster/replicas.ts'
import { ProcessCluster, type ProcessClusterInit } from '../processes/cluster.ts'
import type { ProcessNode } from '../processes/node.ts'

/** This version. */
export const EXECUTABLE = fileURLToPath(new URL('../../dist/binary/debros', import.meta.url))

/** Long enough to leave CPU time to a node that starts, and short enough for writes to meet every change of leader. */
const WRITE_PAUSE_MS = 40

/** Their effects depend on the build of SQLite: on its order of pages, its mathematics and its random numbers. */
const SENSITIVE = [
  'INSERT INTO v (x, y) SELECT ln(i + 1.5) || pow(i, 0.3), hex(randomblob(900)) FROM t LIMIT 20',
  'REPLACE INTO v (id, x, y) SELECT id, CAST(0.1 + 0.2 AS TEXT), random() FROM v WHERE id % 5 = 1',
  'UPDATE v SET x = x || acosh(id + 0.7), y = asinh(id) WHERE id % 3 = 0',
  "INSERT INTO words SELECT x || ' ' || y FROM v ORDER BY random() LIMIT 3",
  'DELETE FROM v WHERE id % 4 = 2',
  'INSERT INTO v (x) SELECT group_concat(compile_options) FROM pragma_compile_options',
  "INSERT INTO words (words) VALUES ('optimize')",
  'DELETE FROM v WHERE id > 400',
]

/** Constantly writes rows and keys through all nodes. The first failed write ends it. */
class Writers implements AsyncDisposable {
  written = 0
  /** The number of keys that were put twice because the outcome was unknown. */
  repeated = 0
  /** The numbers of the last row of the first writer, and of the last key. */
  readonly last = { rows: -1, keys: -1 }
  readonly #client
  readonly #urls
  readonly #writing: Promise<void>[]
  #isRunning = true

  constructor({ nodes }: ProcessCluster) {
    const bootstrapPeers = nodes.map(({ clientAddress }) => clientAddress)
    this.#client = newClient({ appName: 'default', bootstrapPeers, timeoutMs: 120_000 })
    this.#urls = nodes.map(({ url }) => url)
    this.#writing = [this.#insert(1), this.#insert(2), this.#put(), this.#change()]
    for (const writing of this.#writing) writing.catch(() => {}) // until `stop`
  }

  async #insert(writer: number): Promise<void> {
    for (let i = 0; this.#isRunning; i++) {
      const urls = [...this.#urls.slice(i % 3), ...this.#urls.slice(0, i % 3)]
      const client = createDatabaseClient({ urls, timeoutMs: 120_000 })
      const [result] = await client.execute([['INSERT INTO t VALUES (?, ?)', i, writer]])
      expect(result).toMatchObject({ rows_affected: 1 })
      this.written++
      if (writer === 1) this.last.rows = i
      await sleep(WRITE_PAUSE_MS)
    }
  }

  async #change(): Promise<void> {
    const client = createDatabaseClient({ urls: this.#urls, timeoutMs: 120_000 })
    for (let i = 0; this.#isRunning; i++) {
      const [result] = await client.execute([SENSITIVE[i % SENSITIVE.length] as string])
      expect(result).not.toHaveProperty('error')
      await sleep(2 * WRITE_PAUSE_MS)
    }
  }

  async #put(): Promise<void> {
    const storage = this.#client.storage()
    for (let i = 0; this.#isRunning; i++) {
      const put = () => storage.put(`key-${i}`, String(i))
      await put().catch(async (error: unknown) => {
        if (!(error instanceof DebrosError) || error.outcome !== 'unknown') throw error
        this.repeated++
        await put()
      })
      this.written++
      this.last.keys = i
      await sleep(WRITE_PAUSE_MS)
    }
    for await (const { key, value } of storage.entries({ prefix: 'key-' })) {
      expect(key).toBe(`key-${new TextDecoder().decode(value)}`)
    }
  }

  /** Rejects with the first failed write. */
  async stop(): Promise<void> {
    this.#isRunning = false
    await Promise.all(this.#writing)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isRunning = false
    await Promise.allSettled(this.#writing)
    await this.#client.disconnect()
  }
}

/** Follows the rows, the keys and a kept topic. The first gap or repetition ends it. */
class Followers implements AsyncDisposable {
  /** The number of the last write that each of them has seen. */
  readonly seen = { rows: -1, keys: -1, messages: -1 }
  readonly #client
  readonly #following: Promise<void>[] = []
  #isRunning = true

  constructor({ nodes }: ProcessCluster) {
    const bootstrapPeers = nodes.map(({ clientAddress }) => clientAddress)
    this.#client = newClient({ appName: 'default', bootstrapPeers, timeoutMs: 120_000 })
  }

  async start(): Promise<void> {
    const [database, storage, pubsub] = [
      this.#client.database(),
      this.#client.storage(),
      this.#client.pubsub(),
    ]
    await pubsub.keep('messages', { count: 10_000 })
    const where = [{ column: 'writer', is: '=', value: 1 } as const]
    const rows = await database.changes({ tables: ['t'], where })
    const keys = await storage.watch('key-')
    const messages = await pubsub.subscribe('messages', undefined, { from: 'start' })
    this.#follow(async () => {
      for await (const event of rows) {
        if (event.type === 'live') continue
        expect(event).toMatchObject({ type: 'changes', changes: [{ kind: 'insert' }] })
        const [change] = event.type === 'changes' ? event.changes : []
        this.#see('rows', Number(change !== undefined && 'after' in change ? change.after?.i : undefined))
      }
    })
    this.#follow(async () => {
      for await (const event of keys) {
        if (event.type === 'live') continue
        expect(event).toMatchObject({ type: 'changes', changes: [{ kind: 'put' }] })
        const [{ key = '' } = {}] = event.type === 'changes' ? event.changes : []
        const number = Number(key.replace('key-', ''))
        // A put whose outcome was unknown is repeated.
        if (number !== this.seen.keys) this.#see('keys', number)
      }
    })
    this.#follow(async () => {
      for await (const event of messages) {
        if (event.type === 'live') continue
        expect(event.type).toBe('message')
        if (event.type === 'message') this.#see('messages', Number(new TextDecoder().decode(event.data)))
      }
    })
    this.#follow(async () => {
      for (let i = 0; this.#isRunning; i++) {
        await pubsub.publish('messages', String(i), { requestId: `message ${i}` })
        await sleep(2 * WRITE_PAUSE_MS)
      }
    })
  }

  #follow(follow: () => Promise<void>): void {
    const following = follow()
    following.catch(() => {}) // until `check`
    this.#following.push(following)
  }

  #see(what: keyof Followers['seen'], number: number): void {
    expect([what, number]).toEqual([what, this.seen[what] + 1])
    this.seen[what] = number
  }

  /** Rejects with the first failure. Resolves once it has seen everything that was written. */
  async stop(written: { readonly rows: number; readonly keys: number }): Promise<void> {
    this.#isRunning = false
    const all = async () => {
      await expect.poll(() => this.seen, { timeout: 60_000 }).toMatchObject(written)
      expect(this.seen.messages).toBeGreaterThan(0)
    }
    await Promise.race([all(), Promise.all(this.#following).then(() => all())])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isRunning = false
    await this.#client.disconnect()
  }
}

/** Runs a command of this version. Rejects if it fails. */
export async function debros(...args: string[]): Promise<{ stdout: string; stderr: string }> {
  return await promisify(execFile)(EXECUTABLE, args, { env: {} })
}

async function digestOf({ url }: ProcessNode): Promise<string> {
  const response = await fetch(`${url}/db/backup?fmt=delete&noleader`)
  expect(response.status).toBe(200)
  return hash('sha256', await response.bytes())
}

export class LoadedCluster implements AsyncDisposable {
  readonly cluster: ProcessCluster
  readonly nodes: readonly [ProcessNode, ProcessNode, ProcessNode]
  readonly writers: Writers
  readonly #followers: Followers

  private constructor(cluster: ProcessCluster, followers: Followers) {
    this.cluster = cluster
    this.nodes = cluster.nodes as [ProcessNode, ProcessNode, ProcessNode]
    this.#followers = followers
    this.writers = new Writers(cluster)
  }

  static async start({ flags = [], ...init }: ProcessClusterInit): Promise<LoadedCluster> {
    if (!existsSync(EXECUTABLE)) throw new Error('"make binary" first')
    const cluster = await ProcessCluster.start({
      ...init,
      flags: ['--raft-integrity-interval', '1s', ...flags],
    })
    const followers = new Followers(cluster)
    try {
      await cluster.nodes[0]?.client.execute([
        'CREATE TABLE t (i INTEGER, writer INTEGER, PRIMARY KEY (writer, i))',
        'CREATE TABLE v (id INTEGER PRIMARY KEY, x, y)',
        'CREATE INDEX x ON v (x)',
        'CREATE VIRTUAL TABLE words USING fts4 (x)',
      ])
      await followers.start()
    } catch (error) {
      await followers[Symbol.asyncDispose]()
      await cluster.close()
      throw error
    }
    return new LoadedCluster(cluster, followers)
  }

  async moreWrites(): Promise<void> {
    const wanted = this.writers.written + 50
    await this.cluster.until(120_000, 'more writes', async () => this.writers.written >= wanted)
  }

  /** Restarts a node with this version, or with the released one if `executable` is undefined. */
  async roll(node: ProcessNode, executable: string | undefined): Promise<void> {
    await this.moreWrites()
    await node.stop()
    node.executable = executable
    this.cluster.restart(node)
    await this.cluster.ready(120_000)
  }

  async finalize(): Promise<void> {
    await this.moreWrites()
    expect(await debros('cluster', 'finalize', '--api', this.nodes[1].url)).toMatchObject({ stderr: '' })
  }

  /** Stops the clients, and checks what they saw and what the nodes have. Returns the rows of the table `t`. */
  async finish(): Promise<readonly unknown[]> {
    await this.moreWrites()
    await this.writers.stop()
    await this.#followers.stop(this.writers.last)
    await this.cluster.converged()
    const rows = await rowsOf(this.nodes[0], 't')
    expect(rows.length).toBeGreaterThan(100)
    for (const writer of [1, 2]) {
      const numbers = rows.filter((row) => row[1] === writer).map(([i]) => i as number)
      expect(numbers.sort((a, b) => a - b)).toEqual(numbers.map((_, i) => i))
    }
    const file = await digestOf(this.nodes[0])
    for (const node of this.nodes) {
      expect(await rowsOf(node, 't')).toEqual(rows)
      expect(await digestOf(node), `the database file of ${node.id}`).toBe(file)
      expect(node.output).not.toMatch(/DATA DIVERGED|DATA CORRUPT|fatal/)
    }
    return rows
  }

  /** After `finalize`, the released version must not run with the data. */
  async expectNoWayBack(): Promise<void> {
    const [, , node] = this.nodes
    const released = await import(join(node.root, 'src/base/feature-levels.ts'))
    if (NEWEST_LEVEL === released.NEWEST_LEVEL) return // it knows everything, so it could go on
    await node.stop()
    node.executable = undefined
    this.cluster.restart(node)
    expect(await node.exit()).toBe(1)
    expect(node.output).toMatch(/later version of debros/)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.writers[Symbol.asyncDispose]()
    await this.#followers[Symbol.asyncDispose]()
    await this.cluster.close()
  }
}
