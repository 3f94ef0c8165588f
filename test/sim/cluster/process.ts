/** One process of a simulated node, from start to death: the real driver over simulated ports. */
import { assert, createPrng, type Logger, type Prng, silentLogger, toError } from '../../../src/base/index.ts'
import { encodeCommand, scopesOf } from '../../../src/cluster/index.ts'
import { Stamps } from '../../../src/cluster/state-machine/log-time.ts'
import { buffered, createKvMachine, type KvStamp } from '../../../src/kv/index.ts'
import {
  type Callback,
  type Clock,
  type LogStore,
  type Member,
  type Message,
  type NodeId,
  RaftDriver,
  type RaftSettings,
  type SnapshotMeta,
  type StateMachine,
  type Transport,
} from '../../../src/raft/index.ts'
import { SegmentLog } from '../../../src/raft/log/segments/segment-log.ts'
import type { SnapshotStore } from '../../../src/raft/types.ts'
import { createSimCatchUpStore } from './catch-up-store.ts'
import type { Checks } from './checks.ts'
import type { EventQueue } from './event-queue.ts'
import { SimFeeds } from './feeds.ts'
import { createSimKvDatabase } from './kv-database.ts'
import { type RealMachines, SimMachine } from './machine.ts'
import type { SimNode } from './node.ts'
import { SimSnapshots } from './snapshot-store.ts'
import { createNoSqlMachine, createSimSqlMachine, type SimSqlMachine } from './sql-machine.ts'

/** The real machines besides the fingerprint: none, the key-value machine, or that and SQL, which is slow with `tenants`. */
export type MachineKind = 'fingerprint' | 'kv' | 'sql' | 'tenants' | 'transactions'

export interface ProcessInit {
  readonly settings: RaftSettings
  readonly machines: MachineKind
  /** The most bytes of a snapshot that are written or sent at once. */
  readonly snapshotChunkBytes: number
  /** For tests of the checks: see `broken` in world.ts. */
  readonly forgets: boolean
  /** Founds a cluster of these members if nothing is stored. */
  readonly bootstrap: readonly Member[] | undefined
}

export interface ProcessComponents {
  readonly events: EventQueue
  readonly checks: Checks
  readonly prng: Prng
  readonly send: (message: Message, from: SimProcess) => void
  readonly sendSnapshot: (
    message: Extract<Message, { type: 'snapshot' }>,
    from: SimProcess,
    done: (error: Error | undefined) => void,
  ) => void
  readonly onLeader: (process: SimProcess, term: number) => void
  /** The process is about to handle an event. */
  readonly onEvent: (process: SimProcess) => void
  /** The process stopped itself, or could not start. */
  readonly onFailed: (process: SimProcess, error: Error) => void
  /** The process has reached a point at which a fault may strike. */
  readonly onPoint: (process: SimProcess, point: CrashPoint) => void
  readonly happened: (what: string) => void
}

/** The points at which a process can be killed. */
export type CrashPoint = 'write' | 'compact' | 'snapshot-save' | 'restore' | 'start' | 'elected'

/** Small, so that a log goes through many files. */
const SEGMENTS = { segmentBytes: 16 * 1024, segmentBytesMax: 128 * 1024 }

/** Pages take longer to write than log entries, so that entries are applied during every step of a checkpoint. */
const PAGES_DELAY_MAX_US = 60_000

/** With tenants, this share of the SQL machine's batches is slow, on each node independently. */
const SLOW_APPLIES = 0.3
const SLOW_APPLY_MAX_US = 300_000

export class SimProcess {
  readonly node: SimNode
  readonly driver: RaftDriver
  readonly machine: SimMachine
  readonly real: RealMachines | undefined
  readonly snapshots: SimSnapshots
  readonly #components: ProcessComponents
  readonly #init: ProcessInit
  readonly #stamps: Stamps | undefined
  #expiry: { cancel(): void } | undefined
  #dead = false
  #sql: SimSqlMachine | undefined
  /** Peer ids by node id. Undefined while it knows no members yet and accepts messages from all. */
  #members: ReadonlyMap<NodeId, string> | undefined
  readonly clock: Clock
  pausedUntil = 0
  /** The last term it led. */
  ledTerm = 0
  /**
   * When the system of its leader closed the connection. Undefined if anything else has been received from it since.
   */
  hintedAt: number | undefined

  constructor(node: SimNode, components: ProcessComponents, init: ProcessInit) {
    this.node = node
    this.#components = components
    this.#init = init
    const { checks, prng, happened, events } = components
    const diskTime = (): Promise<void> => this.sleep(node.diskLatencyUs())
    const writeError = (): string | undefined => node.writeError()
    this.snapshots = new SimSnapshots(
      { files: node.files, diskTime, writeError, happened },
      { chunkBytes: init.snapshotChunkBytes },
    )
    this.real = init.machines === 'fingerprint' ? undefined : this.#realMachines(diskTime, writeError)
    const { real } = this
    const source = 1_000 * node.number + node.starts
    // Each clock has a different origin.
    const now = (): number => events.now / 1000 + source * 1_000_000
    this.#stamps = real && new Stamps({ kv: real.kv, now, source })
    this.machine = new SimMachine(node.id, {
      checks,
      later: (run) => {
        this.schedule(prng.between(10, 1_000), run)
      },
      stir: () => events.stir(),
      snapshots: this.snapshots,
      awaited: (entry) => this.driver.awaits(entry),
      onLogTime: () => this.planExpiry(),
      onKeysApplied: () => {
        if (init.machines === 'tenants') this.schedule(0, () => this.driver.machineAdvanced())
      },
      real: this.real,
      forgets: init.forgets,
    })
    this.clock = this.#clock()
    this.driver = new RaftDriver(
      {
        clock: this.clock,
        logStore: this.#observed(this.#log(diskTime)),
        catchUpStore: createSimCatchUpStore({ prng, happened, schedule: this.schedule.bind(this) }),
        snapshots: this.#snapshotStore(),
        transport: this.#transport(),
        stateMachine: this.#stateMachine(),
        appliedNote: {
          left: node.applied,
          write: (position) => {
            node.applied = position
          },
        },
        scopes: real && scopesOf(real.kv),
        prng: createPrng(prng.nextUint32()),
        logger: silentLogger,
      },
      {
        id: node.id,
        peerId: node.member.peerId,
        settings: init.settings,
        bootstrap: init.bootstrap,
        onRoleChange: ({ role, term }) => {
          if (role !== 'leader') return
          components.onLeader(this, term)
          components.onPoint(this, 'elected')
        },
        onFatal: (error) => components.onFailed(this, error),
      },
    )
  }

  get id(): NodeId {
    return this.node.id
  }

  get dead(): boolean {
    return this.#dead
  }

  start(): void {
    this.#components.events.watch(this.#start())
  }

  async #start(): Promise<void> {
    try {
      this.#components.onPoint(this, 'start')
      await this.snapshots.start()
      await this.real?.sql.start()
      await this.real?.kv.start()
    } catch (error) {
      this.schedule(0, () => this.#components.onFailed(this, toError(error)))
      return
    }
    this.schedule(0, () =>
      this.driver.start((error) => {
        if (error !== undefined) this.#components.onFailed(this, error)
      }),
    )
  }

  /** The stamp for an entry that it proposes now. Only with real machines. */
  stamp(): KvStamp {
    assert(this.#stamps !== undefined, 'keys expire in the real machine')
    return this.#stamps.next()
  }

  /** Works like a node (`node/replica/log-time.ts`). Call this also when it starts to lead. */
  planExpiry(): void {
    this.#stamps?.applied()
    const dueMs = this.#stamps?.dueMs
    this.#expiry?.cancel()
    if (dueMs === undefined) return
    this.#expiry = this.schedule((dueMs + 1) * 1000, () => {
      if (this.driver.role !== 'leader') return
      const entry = encodeCommand({ kind: 'kv-expiry', stamp: this.stamp() })
      this.driver.propose(entry, (error) => {
        if (error === undefined) this.#components.happened('keys expire')
        else this.planExpiry()
      })
    })
  }

  /** Cancels everything that it scheduled or waits for. */
  kill(): void {
    this.#dead = true
    this.#sql?.died()
  }

  /** Schedules an event for this process. Cancelled when it dies, and delayed while it is paused. */
  schedule(delayUs: number, run: () => void): { cancel(): void } {
    const { events } = this.#components
    const attempt = (): void => {
      if (this.#dead) return
      if (events.now < this.pausedUntil) {
        pending = events.schedule(this.pausedUntil - events.now, attempt)
        return
      }
      this.#components.onEvent(this)
      run()
    }
    let pending = events.schedule(delayUs, attempt)
    return {
      cancel: () => {
        pending.run = undefined
      },
    }
  }

  /** Never resolves if the process dies before. */
  sleep(delayUs: number): Promise<void> {
    return new Promise((resolve) => {
      this.schedule(delayUs, () => {
        this.#components.events.stir()
        resolve()
      })
    })
  }

  /** Whether this node knows `peerId` as the member `id`. Other streams are refused. */
  knows(id: NodeId, peerId: string): boolean {
    return this.#members === undefined || this.#members.get(id) === peerId
  }

  deliver(message: Message): void {
    this.schedule(0, () => this.driver.receive(message))
  }

  /** Call this when the system of another node has closed its connection to this one. */
  connectionLost(id: NodeId): void {
    this.schedule(0, () => {
      if (this.driver.leader === id) this.hintedAt = this.#components.events.now
      this.driver.connectionLost(id)
    })
  }

  #stateMachine(): StateMachine {
    const { machine } = this
    let isLost = false
    return {
      isReplaceable: (error) => {
        isLost = machine.isReplaceable(error)
        return isLost
      },
      apply: (entries, done) => machine.apply(entries, done),
      get hasOwnSnapshots() {
        return machine.hasOwnSnapshots
      },
      isOwn: (snapshot) => machine.isOwn(snapshot),
      snapshot: (isForAll, done) => machine.snapshot(isForAll, done),
      restore: (snapshot, done) => {
        const { onPoint, happened } = this.#components
        onPoint(this, 'restore')
        happened(this.driver.started ? 'snapshot installed' : 'restart from a snapshot')
        machine.restore(snapshot, (error) => {
          if (error === undefined && machine.isOwn(snapshot)) happened('restart from an own snapshot')
          if (error === undefined && isLost) happened('lost state replaced')
          if (error === undefined) isLost = false
          done(error)
        })
      },
    }
  }

  #log(diskTime: () => Promise<void>): LogStore {
    const { node } = this
    const { events } = this.#components
    const files = node.disk.open({
      diskTime,
      schedule: (run) => {
        this.schedule(node.diskLatencyUs(), () => {
          events.stir()
          run()
        })
      },
    })
    const reached = node.applied?.index ?? 0
    return new SegmentLog({ files }, { groupId: 0, version: 1, reached, ...SEGMENTS })
  }

  #realMachines(diskTime: () => Promise<void>, writeError: () => string | undefined): RealMachines {
    const { node } = this
    const now = (): number => node.wallClockMs()
    const kv = createKvMachine(
      {
        database: buffered(() => createSimKvDatabase({ files: node.kvFiles, diskTime, writeError })),
        logger: this.#kvLogger(),
        bootId: async () => node.bootId,
        isDeleted: (namespace) => this.machine.isDeleted(namespace),
      },
      { location: 'the simulated database' },
    )
    this.#sql = this.#init.machines === 'kv' ? createNoSqlMachine() : this.#sqlMachine(now, writeError)
    this.#sql.onFailed = (error) => this.schedule(0, () => this.driver.stateDamaged(error))
    return { kv, sql: this.#sql, feeds: new SimFeeds({ kv, sql: this.#sql }), now }
  }

  #sqlMachine(now: () => number, writeError: () => string | undefined): SimSqlMachine {
    const { node } = this
    const prng = this.#components.prng.fork()
    const diskTime = (): Promise<void> =>
      this.sleep(node.diskLatencyUs() + prng.between(0, PAGES_DELAY_MAX_US))
    const sql = createSimSqlMachine(now, { files: node.pageFiles, prng, diskTime, writeError })
    const tend = (): void => {
      this.schedule(prng.between(0, sql.tend() ? 10_000 : 100_000), tend)
    }
    tend()
    if (this.#init.machines !== 'tenants') return sql
    const { apply } = sql
    sql.apply = async (items) => {
      if (prng.chance(SLOW_APPLIES)) await this.sleep(prng.between(0, SLOW_APPLY_MAX_US))
      return await apply(items)
    }
    return sql
  }

  /** It logs why it starts empty. */
  #kvLogger(): Logger {
    return {
      ...silentLogger,
      info: (fields) => {
        if ('reason' in fields) this.#components.happened(`KV rebuilt: ${fields.reason}`)
      },
    }
  }

  #clock(): Clock {
    const { events, prng } = this.#components
    return {
      now: () => events.now / 1000,
      after: (delayMs, run) => this.schedule(delayMs * 1000, run),
      defer: (run) => {
        this.schedule(prng.between(0, 100), run)
      },
      every: (intervalMs, run) => {
        let timer = { cancel: () => {} }
        let cancelled = false
        const again = (): void => {
          timer = this.schedule(intervalMs * 1000, () => {
            run()
            if (!cancelled) again()
          })
        }
        again()
        return {
          cancel: () => {
            cancelled = true
            timer.cancel()
          },
        }
      },
    }
  }

  #transport(): Transport {
    const { checks, send, sendSnapshot } = this.#components
    return {
      send: (message) => {
        checks.sent(message, this.node.mirror)
        send(message, this)
      },
      sendSnapshot: (message, done) => sendSnapshot(message, this, (error) => done(error)),
      setMembers: (members) => {
        this.#members = new Map(members.map((member) => [member.id, member.peerId]))
      },
    }
  }

  #snapshotStore(): SnapshotStore {
    return {
      save: (snapshot, state, done) => {
        this.#components.onPoint(this, 'snapshot-save')
        this.#components.events.stir()
        // Both may call back from a promise, but the driver must only be called from events.
        this.snapshots.save(snapshot, state, (error, bytes) => this.schedule(0, () => done(error, bytes)))
      },
      retain: (snapshot, inUse) => this.snapshots.retain(snapshot, inUse),
    }
  }

  /** The real log store. The checks learn from its callbacks what should be on disk. */
  #observed(store: LogStore): LogStore {
    const { checks, events, happened, onPoint } = this.#components
    const { mirror } = this.node
    // It may call back from a promise; the driver is called by events alone.
    const later =
      <T>(done: Callback<T>): Callback<T> =>
      (error, value) => {
        this.schedule(0, () => done(error, value))
      }
    return {
      load: (done) => {
        events.stir()
        store.load(
          later((error, stored) => {
            if (error === undefined) {
              this.node.loaded(stored)
              checks.sawTerm(this.id, mirror.term)
            }
            done(error, stored)
          }),
        )
      },
      write: (write, done) => {
        onPoint(this, 'write')
        mirror.begin({ type: 'write', write })
        events.stir()
        const written: Callback = (error) => {
          if (error === undefined) {
            const first = write.entries[0]
            const before = first === undefined ? undefined : this.#termBefore(first.index, write.snapshot)
            if (mirror.finish()) happened('log truncated by a conflict')
            checks.sawTerm(this.id, mirror.term)
            checks.wrote(write.entries, before)
          }
          done(error)
        }
        store.write(write, later(written))
      },
      compact: (snapshot, through, done) => {
        onPoint(this, 'compact')
        mirror.begin({ type: 'compact', snapshot, through })
        events.stir()
        const compacted: Callback = (error) => {
          if (error === undefined) {
            mirror.finish()
            happened('log compacted')
          }
          done(error)
        }
        store.compact(snapshot, through, later(compacted))
      },
    }
  }

  #termBefore(index: number, snapshot: SnapshotMeta | undefined): number | undefined {
    if (index === 1) return 0
    if (snapshot !== undefined) return snapshot.index === index - 1 ? snapshot.term : undefined
    return this.node.mirror.termOf(index - 1)
  }
}
