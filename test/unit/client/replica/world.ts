/** One device with a mock cluster, in virtual time. */
import { onTestFinished } from 'vitest'
import type { CopiedTable } from '../../../../src/api/index.ts'
import { createPrng } from '../../../../src/base/index.ts'
import { localChannel } from '../../../../src/client/replica/channel.ts'
import { DEVICE_FILES } from '../../../../src/client/replica/device-storage.ts'
import { ReplicaHost } from '../../../../src/client/replica/host/replica-host.ts'
import { ChannelReplica } from '../../../../src/client/replica/local-replica.ts'
import type { ReplicaStatus } from '../../../../src/client/replica/replica-status.ts'
import { compileSqlite } from '../../../../src/sql/index.ts'
import { CrashingStorage } from '../../../sim/devices/crashing-storage.ts'
import { VirtualTime } from '../../../sim/devices/virtual-time.ts'
import { SimulatedCluster } from './mock-cluster.ts'

const sqlite = compileSqlite()
const NOTES = {
  name: 'notes',
  sql: ['CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT UNIQUE)'],
  key: ['id'],
}
const TAGS = { name: 'tags', sql: ['CREATE TABLE tags (tag TEXT PRIMARY KEY)'], key: ['tag'] }

class World {
  readonly time = new VirtualTime()
  readonly prng = createPrng(7)
  readonly cluster = new SimulatedCluster({ ...this, sqlite, schema: [NOTES, TAGS] })
  storage = new CrashingStorage()
  host = this.newHost()

  constructor() {
    this.cluster.faults = 0
  }

  newHost(): ReplicaHost {
    return new ReplicaHost({
      storage: this.storage.open(),
      sqlite,
      now: this.time.now,
      sleep: this.time.sleep,
    })
  }

  /** Another page of the app, or the only one. */
  open({
    owner = 'ann',
    tables = [{ name: 'notes' }] as readonly CopiedTable[],
    cluster = this.cluster.side(),
  } = {}): ChannelReplica {
    const replica = new ChannelReplica({ cluster, what: { owner, tables } })
    this.connect(replica)
    return replica
  }

  connect(replica: ChannelReplica): void {
    const [page, thread] = localChannel()
    this.host.attach(thread)
    replica.reconnect(page)
  }

  /** Stores everything, and starts another process. */
  async restart(): Promise<void> {
    await this.host.close()
    this.host = this.newHost()
  }

  /** Loses what was not flushed, and starts another process. */
  async crash(): Promise<void> {
    this.storage.crash()
    await this.host.close().catch(() => {}) // it has no files any more
    this.host = this.newHost()
  }

  /** A copy of the files, as a backup of the device has them. */
  async backup(): Promise<CrashingStorage> {
    const backup = new CrashingStorage()
    for (const name of DEVICE_FILES) {
      const bytes = new Uint8Array(this.storage.files[name].size)
      this.storage.files[name].read(bytes, 0)
      backup.files[name].write(bytes, 0)
      await backup.files[name].flush()
    }
    return backup
  }

  async until(replica: ChannelReplica, isReached: (status: ReplicaStatus) => boolean): Promise<void> {
    for await (const status of replica.statusChanges()) if (isReached(status)) return
  }
}

export const inStep = ({ isConnected, waiting }: ReplicaStatus): boolean => isConnected && waiting === 0
export const add = (text: string) => ({ sql: 'INSERT INTO notes (text) VALUES (?)', positional: [text] })

export let world: World
export async function run(what: (world: World) => Promise<void>): Promise<void> {
  world = new World()
  onTestFinished(() => world.time.run(world.host.close().catch(() => {})))
  await world.time.run(what(world))
}

export async function texts(replica: ChannelReplica): Promise<unknown[]> {
  const { rows } = await replica.query('SELECT text FROM notes ORDER BY text')
  return rows.map(({ text }) => text)
}
