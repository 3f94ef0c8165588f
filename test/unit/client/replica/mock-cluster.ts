/** A cluster as devices see it: applies their writes once and in order, and tells what has changed. Connections fail. */
import { sha256 } from '@noble/hashes/sha2.js'
import {
  type ClusterSide,
  type DeviceState,
  type DeviceWrite,
  type DeviceWrites,
  type ReplicaChange,
  type ReplicaEvent,
  type ReplicaRequest,
  type ReplicaSchema,
  rowKeyOf,
} from '../../../../src/api/index.ts'
import { DebrosError, type Prng } from '../../../../src/base/index.ts'
import { MemoryFile } from '../../../../src/client/replica/device-storage.ts'
import { DeviceDisk } from '../../../../src/client/replica/host/replica-store.ts'
import { type LocalDatabase, LocalDatabases, type SqliteBinary } from '../../../../src/sql/embedded.ts'
import type { SqlValue } from '../../../../src/sql/index.ts'
import { differingParts, partsFor, RowParts, type RowValue } from '../../../../src/sql/portable/index.ts'
import type { VirtualTime } from '../../../sim/devices/virtual-time.ts'

type Definition = Pick<ReplicaSchema, 'name' | 'sql' | 'key'>

type Device = DeviceState

interface Entry {
  readonly changes: readonly ReplicaChange[]
  /** The device whose state has changed. */
  readonly device: string | undefined
  readonly devices: ReadonlyMap<string, Device>
}

type Rows = ReadonlyMap<string, readonly RowValue[]>

export interface ClusterInit {
  readonly sqlite: SqliteBinary
  readonly time: Pick<VirtualTime, 'nowMs' | 'sleep'>
  readonly prng: Prng
  readonly schema: readonly Definition[]
}

/** How many transactions back devices can continue. */
const HISTORY = 30

export class SimulatedCluster {
  readonly #init: ClusterInit
  readonly #databases: LocalDatabases
  #database: LocalDatabase
  #devices: ReadonlyMap<string, Device> = new Map()
  #entries: Entry[] = []
  /** Index of the first entry in the list. */
  #first = 1
  #rows: ReadonlyMap<string, Rows>
  #schema: readonly Definition[]
  #version = 1
  /** Faults per call or event, from 0 to 1. */
  faults = 0.05
  isReachable = true
  /** Calls with a statement that has this parameter are too large. */
  hugeParameter: string | undefined
  /** Writes arrive, and devices hear nothing of it. */
  losesAnswers = false
  readonly #waiting = new Set<() => void>()
  /** What each device has had applied, in order: for the checks at the end. */
  readonly applied: { readonly device: string; readonly write: DeviceWrite }[] = []

  constructor(init: ClusterInit) {
    this.#init = init
    const disk = new DeviceDisk(new MemoryFile())
    this.#databases = new LocalDatabases({ binary: init.sqlite, disk, cacheBytes: 1024 * 1024 * 1024 })
    this.#database = this.#databases.create()
    this.#schema = init.schema
    for (const { sql } of init.schema) this.execute(...sql)
    this.#rows = this.#read()
  }

  get index(): number {
    return this.#first + this.#entries.length - 1
  }

  /** Runs statements of somebody else. */
  execute(...statements: readonly string[]): void {
    const written = statements.map((sql) => ({ sql, positional: [], named: {} }))
    const results = this.#database.apply({ statements: written, timeMs: this.#init.time.nowMs, seed: 1 })
    const failed = results.find((result) => result.kind === 'error')
    if (failed !== undefined) throw new Error(failed.message)
    if (this.#rows !== undefined) this.#commit(undefined)
  }

  /** All rows, by table and key. */
  get rows(): ReadonlyMap<string, Rows> {
    return this.#rows
  }

  /** Adds a column to a table, so that all devices need the new one. */
  alter(table: string, sql: string): void {
    this.execute(sql)
    const [row] = this.select(`SELECT sql FROM sqlite_schema WHERE name = '${table}'`)
    this.#schema = this.#schema.map((one) =>
      one.name === table ? { ...one, sql: [String(row?.[0]), ...one.sql.slice(1)] } : one,
    )
    this.#version++
    this.#forget()
  }

  /** Remembers this moment for {@link restore}. */
  backup(): () => void {
    const database = this.#database.branch()
    const [devices, schema] = [this.#devices, this.#schema]
    return () => {
      this.#database = database.branch()
      this.#devices = devices
      this.#schema = schema
      this.#rows = this.#read()
      this.#version++
      this.#forget()
    }
  }

  /** Devices have to compare their copies. */
  #forget(): void {
    this.#first += this.#entries.length + 1
    this.#entries = []
    this.#wake()
  }

  forgetDevices(): void {
    this.#devices = new Map()
    this.#forget()
  }

  select(sql: string): readonly (readonly SqlValue[])[] {
    const [result] = this.#database.read([{ sql, positional: [], named: {} }])
    if (result?.kind !== 'rows') throw new Error(result?.kind === 'error' ? result.message : 'no rows')
    return result.values
  }

  #read(): ReadonlyMap<string, Rows> {
    return new Map(
      this.#schema.map(({ name, key }) => {
        const columns = this.#columns(name)
        const places = key.map((column) => columns.indexOf(column))
        const types = columns.map((column) => `typeof(${column})`)
        const rows = this.select(`SELECT *, ${types.join()} FROM ${name} ORDER BY ${key.join()}`).map((row) =>
          row.slice(0, columns.length).map((value, i) => {
            const isReal = row[columns.length + i] === 'real' && Number.isSafeInteger(value)
            return isReal ? { real: value as number } : value
          }),
        )
        return [name, new Map(rows.map((row) => [keyOf(places.map((i) => row[i] as RowValue)), row]))]
      }),
    )
  }

  #columns(table: string): string[] {
    return this.select(`SELECT name FROM pragma_table_info('${table}')`).map(([name]) => String(name))
  }

  #commit(device: string | undefined): void {
    const before = this.#rows
    this.#rows = this.#read()
    const changes = this.#schema.flatMap(({ name, key }): ReplicaChange[] => {
      const [old, now] = [before.get(name) ?? new Map(), this.#rows.get(name) ?? new Map()]
      const places = key.map((column) => this.#columns(name).indexOf(column))
      const gone = [...old].filter(([id]) => !now.has(id)).map(([, row]) => places.map((i) => row[i]))
      const rows = [...now].filter(([id, row]) => keyOf(old.get(id) ?? []) !== keyOf(row))
      return gone.length + rows.length === 0
        ? []
        : [{ table: name, removed: gone, rows: rows.map(([, row]) => row) }]
    })
    this.#entries.push({ changes, device, devices: this.#devices })
    while (this.#entries.length > HISTORY) {
      this.#entries.shift()
      this.#first++
    }
    this.#wake()
  }

  #wake(): void {
    for (const wake of this.#waiting) wake()
  }

  /** The cluster through one device's connection. */
  side(): ClusterSide {
    return {
      follow: (request, { signal }) => this.#follow(request, signal),
      write: (writes, { signal }) => this.#write(writes, signal),
    }
  }

  async #travel(signal: AbortSignal): Promise<void> {
    const { time, prng } = this.#init
    await time.sleep(prng.between(1, 50), signal)
    if (!this.isReachable || prng.chance(this.faults)) throw lost()
  }

  async #write({ device, known, writes }: DeviceWrites, signal: AbortSignal): Promise<void> {
    await this.#travel(signal)
    const parameters = writes.flatMap(({ statements }) => statements.flatMap(({ positional }) => positional))
    if (this.hugeParameter !== undefined && parameters.includes(this.hugeParameter)) {
      throw new DebrosError('RPC_REQUEST_TOO_LARGE', 'too large')
    }
    for (const write of writes) {
      const { last = 0, refused = [] } = this.#devices.get(device) ?? {}
      if (last === 0 && write.number !== 1) throw new DebrosError('DEVICE_UNKNOWN', 'who is this?')
      if (write.number <= last) continue
      if ((write.after ?? write.number - 1) !== last)
        throw new DebrosError('DEVICE_GAP', `the last one was ${last}`)
      const results = this.#database.apply({
        statements: write.statements,
        timeMs: write.timeMs,
        seed: 0,
        deviceSeed: { bytes: write.seed },
      })
      const failed = results.find((result) => result.kind === 'error')
      if (failed === undefined) this.applied.push({ device, write })
      const reasons = refused.filter(({ number }) => number > known)
      if (failed !== undefined)
        reasons.push({ number: write.number, code: 'SQL_FAILED', message: failed.message })
      this.#devices = new Map(this.#devices).set(device, {
        last: write.number,
        mark: markOf(write),
        refused: reasons,
      })
      this.#commit(device)
    }
    if (this.losesAnswers) throw lost()
    await this.#travel(signal)
  }

  async *#follow(request: ReplicaRequest, signal: AbortSignal): AsyncGenerator<ReplicaEvent> {
    await this.#travel(signal)
    const { device, from, have } = request
    const state = (devices: ReadonlyMap<string, Device>): DeviceState =>
      devices.get(device) ?? { last: 0, mark: '', refused: [] }
    let at = this.index
    const [version, index] = (from ?? '0:0').split(':').map(Number)
    const isKnown =
      version === this.#version &&
      (index === at || this.#entries[(index as number) - this.#first] !== undefined)
    if (isKnown) at = index as number
    else if (from !== undefined && have === undefined) {
      yield { type: 'reset', reason: 'the history is gone' }
      return
    } else {
      const events = [...this.#state(request)]
      for (const event of events) {
        yield event
        if (this.#init.prng.chance(this.faults)) await this.#travel(signal)
      }
    }
    const since = this.#version
    const cursor = (): string => `${since}:${at}`
    for (let isLive = false; ; isLive = true) {
      while (at < this.index) {
        if (this.#version !== since || at < this.#first - 1) {
          yield { type: 'reset', reason: 'something else is there now' }
          return
        }
        const entry = this.#entries[at + 1 - this.#first] as Entry
        await this.#travel(signal)
        if (this.losesAnswers) throw lost()
        at++
        const { changes } = entry
        const own = entry.device === device && { device: state(entry.devices) }
        yield { type: 'changes', cursor: cursor(), timeMs: this.#init.time.nowMs, changes, ...own }
      }
      if (!isLive) yield { type: 'live', cursor: cursor(), device: state(this.#devices) }
      if (at < this.index) continue
      signal.throwIfAborted()
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#waiting.add(resolve)
      signal.addEventListener('abort', () => resolve(), { once: true })
      await promise
      this.#waiting.delete(resolve)
      signal.throwIfAborted()
    }
  }

  /** Everything, or what differs from what the device has. */
  *#state({ tables, have }: ReplicaRequest): Generator<ReplicaEvent> {
    const defined = this.#schema.map((table) => ({ ...table, digest: digestOf(table), keepsRows: false }))
    const isNew = ({ name, digest }: ReplicaSchema): boolean => {
      const known = tables.find((table) => table.name === name)?.schema
      return (
        known === undefined || known.length !== digest.length || digest.some((byte, i) => known[i] !== byte)
      )
    }
    const others = defined.filter(isNew)
    if (others.length > 0) yield { type: 'schema', tables: others }
    for (const table of defined) {
      const { name, key } = table
      const columns = this.#columns(name)
      const rows = [...(this.#rows.get(name)?.values() ?? [])]
      const known = isNew(table) ? undefined : have?.tables.find((one) => one.name === name)
      const parts = known?.parts ?? partsFor(rows.length)
      const places = key.map((column) => columns.indexOf(column))
      const hashed = new RowParts({ parts, key: places })
      for (const row of rows) hashed.add(row)
      const finder = new RowParts({ parts, key: places })
      const digests = hashed.digests()
      const differing = new Set(
        differingParts(known?.digests ?? new Uint8Array(digests.length).fill(1), digests),
      )
      if (known !== undefined && differing.size === 0) continue
      if (known !== undefined) yield { type: 'parts', table: name, parts, differing: [...differing] }
      const sent = rows.filter((row) => known === undefined || differing.has(finder.partOf(row)))
      for (let i = 0; i < sent.length; i += 7)
        yield { type: 'rows', table: name, columns, rows: sent.slice(i, i + 7) }
    }
  }
}

function digestOf({ sql }: Pick<ReplicaSchema, 'sql'>): Uint8Array {
  return sha256(new TextEncoder().encode(sql.join()))
}

function markOf({ seed }: DeviceWrite): string {
  return Buffer.from(seed.subarray(0, 8)).toString('hex')
}

/** Equal for equal rows. */
function keyOf(row: readonly RowValue[]): string {
  return rowKeyOf(row as readonly SqlValue[]) // reals become objects in JSON
}

function lost(): DebrosError {
  return new DebrosError('PEER_CALL_LOST', 'the connection is gone', { retryable: true, outcome: 'unknown' })
}
