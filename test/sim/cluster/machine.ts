/**
 * The state machine as the driver sees it: a fingerprint of everything applied, checked at every step, and in
 * most worlds also the node's real state machine. Its work with promises happens at one moment of virtual
 * time, and has a random apparent duration.
 */
import { FIRST_LEVEL, hasErrorCode, toError } from '../../../src/base/index.ts'
import { type CommandResult, NodeStateMachine } from '../../../src/cluster/index.ts'
import type { KvMachine } from '../../../src/kv/index.ts'
import type {
  Callback,
  Entry,
  SnapshotMeta,
  Snapshots,
  StateMachine,
  StateSnapshot,
} from '../../../src/raft/index.ts'
import type { SqlMachine } from '../../../src/sql/index.ts'
import { type Checks, EMPTY_CHAIN } from './checks.ts'
import type { SimFeeds } from './feeds.ts'
import { Hasher } from './hash.ts'

export interface MachineState {
  readonly index: number
  readonly chain: number
}

/** The node's machines, as read by clients. */
export interface RealMachines {
  readonly kv: KvMachine
  readonly sql: SqlMachine
  readonly feeds: SimFeeds
  /** Milliseconds since the epoch. */
  readonly now: () => number
}

export interface SimMachineComponents {
  readonly checks: Checks
  /** Runs after a random time, unless the process has died by then. */
  readonly later: (run: () => void) => void
  /** Reports that promises are involved. */
  readonly stir: () => void
  readonly snapshots: Pick<Snapshots, 'openForRestore'>
  readonly awaited: (entry: Entry) => boolean
  /** Called when the next key may expire at another time than before. */
  readonly onLogTime: () => void
  readonly onKeysApplied: () => void
  /** Undefined in worlds that only have the fingerprint. */
  readonly real: RealMachines | undefined
  /** For tests of the checks: some acknowledged writes are never made. */
  readonly forgets: boolean
}

/** Index and fingerprint, before the real machine's snapshot. */
const HEADER_BYTES = 16
/** Added without a real machine, so that transfers take several steps. */
const FILLER = new Uint8Array(2_000)

export class SimMachine implements StateMachine {
  readonly #id: string
  readonly #components: SimMachineComponents
  readonly #inner: NodeStateMachine | undefined
  state: MachineState = { index: 0, chain: EMPTY_CHAIN }
  /** The real machine is changing, or a snapshot is being taken. */
  busy = false

  constructor(id: string, components: SimMachineComponents) {
    this.#id = id
    this.#components = components
    const { real, snapshots, awaited, onLogTime, onKeysApplied } = components
    this.#inner =
      real &&
      new NodeStateMachine(
        {
          ...real,
          openSnapshot: async (snapshot) => withoutHeader(await snapshots.openForRestore(snapshot)),
        },
        {
          awaited,
          onLogTime,
          onKeysApplied,
          onRestored: onLogTime,
          onApplied: (index) => real.feeds.applied(index),
        },
      )
  }

  /** The rules for new log entries, as far as this machine knows. */
  get featureLevel(): number {
    return this.#inner?.featureLevel ?? FIRST_LEVEL
  }

  isDeleted(namespace: string): boolean {
    return this.#inner?.tombstones.has(namespace) ?? false
  }

  get hasOwnSnapshots(): boolean {
    return this.#inner?.hasOwnSnapshots ?? false
  }

  isOwn(snapshot: SnapshotMeta): boolean {
    return this.#inner?.isOwn(snapshot) ?? false
  }

  apply(entries: readonly Entry[], done: Callback<readonly unknown[]>): void {
    const { later, stir, forgets } = this.#components
    const inner = this.#inner
    later(() => {
      if (inner === undefined) {
        this.#applied(entries)
        done(undefined, entries.map(plainResult))
        return
      }
      stir()
      this.busy = true
      inner.apply(forgets ? entries.map(forget) : entries, (error, results) =>
        later(() => {
          this.busy = false
          if (error === undefined) this.#applied(entries)
          done(error, forgets && error === undefined ? entries.map(plainResult) : results)
        }),
      )
    })
  }

  #applied(entries: readonly Entry[]): void {
    for (const entry of entries) {
      const { index, chain } = this.state
      if (entry.index !== index + 1) throw new Error(`applied index jumps from ${index} to ${entry.index}`)
      this.state = { index: entry.index, chain: this.#components.checks.applied(this.#id, entry, chain) }
    }
  }

  snapshot(isForAll: boolean, done: Callback<StateSnapshot>): void {
    const { later, stir, real } = this.#components
    const inner = this.#inner
    later(() => {
      const { state } = this
      if (inner === undefined) {
        done(undefined, { chunks: () => fingerprintChunks(state), release: () => {} })
        return
      }
      stir()
      this.busy = true
      inner.snapshot(isForAll, (error, snapshot) => {
        const at = `${state.index}/${real?.kv.appliedIndex}`
        later(() => {
          this.busy = false
          if (error !== undefined) done(error, snapshot)
          else {
            const chunks = () => this.#checked(at, state, snapshot)
            done(undefined, { ...snapshot, chunks })
          }
        })
      })
    })
  }

  async *#checked(at: string, state: MachineState, snapshot: StateSnapshot): AsyncGenerator<Uint8Array> {
    const hasher = new Hasher()
    yield header(state)
    for await (const chunk of snapshot.chunks()) {
      hasher.bytes(chunk)
      yield chunk
    }
    if (snapshot.isOwn !== true) this.#components.checks.hashed(this.#id, at, hasher.value)
  }

  isReplaceable(error: Error): boolean {
    return this.#inner?.isReplaceable(error) ?? hasErrorCode(error, 'RAFT_SNAPSHOT_DAMAGED')
  }

  restore(snapshot: SnapshotMeta, done: Callback): void {
    const { later, stir } = this.#components
    later(() => {
      stir()
      this.#restore(snapshot).then(
        (state) =>
          later(() => {
            this.state = state
            done(undefined)
          }),
        (error: unknown) => later(() => done(toError(error))),
      )
    })
  }

  async #restore(snapshot: SnapshotMeta): Promise<MachineState> {
    const state = await readHeader(await this.#components.snapshots.openForRestore(snapshot))
    const inner = this.#inner
    if (inner === undefined) return state
    await new Promise<void>((resolve, reject) => {
      inner.restore(snapshot, (error) => (error === undefined ? resolve() : reject(error)))
    })
    return state
  }

  /** Fingerprints of the real machines' complete contents. */
  async digest(): Promise<string> {
    const { real } = this.#components
    if (real === undefined) return ''
    const hashes: number[] = []
    // Both at once, because time passes while they are read.
    for (const snapshot of await Promise.all([real.kv.snapshot(), real.sql.snapshot()])) {
      const hasher = new Hasher()
      for await (const chunk of snapshot.chunks()) hasher.bytes(chunk)
      snapshot.release()
      hashes.push(hasher.value)
    }
    return hashes.join()
  }
}

/** For tests of the checks: drops some writes. */
function forget(entry: Entry): Entry {
  return entry.kind === 'command' && entry.index % 50 === 0 ? { ...entry, kind: 'noop' } : entry
}

/** The result that the real machine would return, for worlds without one. */
function plainResult({ index }: Entry): CommandResult {
  const result = { kind: 'applied', revision: index, existed: [] } as const
  return { kind: 'kv', outcome: { kind: 'done', index, result } }
}

type Chunks = { chunks(): AsyncIterable<Uint8Array> }

function header({ index, chain }: MachineState): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES)
  const view = new DataView(bytes.buffer)
  view.setFloat64(0, index)
  view.setFloat64(8, chain)
  return bytes
}

async function* fingerprintChunks(state: MachineState): AsyncGenerator<Uint8Array> {
  yield header(state)
  yield FILLER.subarray(0, state.chain % FILLER.length)
}

async function readHeader(source: Chunks): Promise<MachineState> {
  const bytes = new Uint8Array(HEADER_BYTES)
  let filled = 0
  for await (const chunk of source.chunks()) {
    const part = chunk.subarray(0, HEADER_BYTES - filled)
    bytes.set(part, filled)
    filled += part.length
    if (filled === HEADER_BYTES) break
  }
  const view = new DataView(bytes.buffer)
  return { index: view.getFloat64(0), chain: view.getFloat64(8) }
}

function withoutHeader(source: Chunks): Chunks {
  return {
    async *chunks() {
      let missing = HEADER_BYTES
      for await (const chunk of source.chunks()) {
        const rest = chunk.subarray(missing)
        missing = Math.max(0, missing - chunk.length)
        if (rest.length > 0) yield rest
      }
    },
  }
}
