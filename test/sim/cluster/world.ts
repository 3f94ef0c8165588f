/**
 * A whole cluster on virtual time, decided by one seed: the real core, driver, log store and state machines
 * over a simulated clock, network and disks, under faults, with clients whose every answer is checked.
 *
 * A run has two phases. In the first, there are faults, and the invariants are checked after every event. In
 * the second, there are no more faults, and the cluster must recover within a limited time: every node has
 * its intended role, and all have the same data.
 */
import { createPrng, NEWEST_LEVEL, type Prng } from '../../../src/base/index.ts'
import { encodeCommand } from '../../../src/cluster/index.ts'
import type { Applied, Member } from '../../../src/raft/index.ts'
import { Checks } from './checks.ts'
import { Clients, PATIENCE_US } from './clients.ts'
import { Coverage } from './coverage.ts'
import { EventQueue } from './event-queue.ts'
import { expectedFailure } from './expected-failure.ts'
import { type Ambush, FAULT_NAMES, FAULTS, type FaultName, type FaultSite } from './faults.ts'
import type { Followed } from './followed.ts'
import { followedKeys } from './followed-keys.ts'
import { followedRows } from './followed-rows.ts'
import { followedTopic } from './followed-topic.ts'
import { Network } from './network.ts'
import { DISK_LATENCY_MAX_US, SimNode } from './node.ts'
import { Operator } from './operator.ts'
import { drawPlan, type PlannedFault, type WorldPlan } from './plan.ts'
import type { CrashPoint, MachineKind, SimProcess } from './process.ts'
import { Recovery } from './recovery.ts'
import { TraceHash } from './trace-hash.ts'
import { Violation } from './violation.ts'
import type { Workload } from './workload.ts'
import { DeviceWorkload } from './workload-devices.ts'
import { FeedWorkload } from './workload-feeds.ts'
import { KvWorkload } from './workload-kv.ts'
import { LeaseWorkload } from './workload-lease.ts'
import { LogWorkload } from './workload-log.ts'
import { SqlWorkload } from './workload-sql.ts'
import { TenantWorkload } from './workload-tenants.ts'
import { TransactionWorkload } from './workload-transactions.ts'

export interface WorldInit {
  readonly seed: number
  /** Members at the beginning, 1 to 9. */
  readonly nodes: number
  /** Virtual milliseconds of faults. @default 15_000 */
  readonly faultPhaseMs?: number
  /** @default all of them */
  readonly faults?: readonly FaultName[]
  /** The planned faults that occur, by number. @default all of them */
  readonly onlyFaults?: readonly number[]
  /** @default 4 */
  readonly clients?: number
  /** The most operations that all clients start together. @default no limit */
  readonly operations?: number
  /** @default drawn by the seed */
  readonly machines?: MachineKind
  /**
   * For tests of the checks. `no-sync`: disks report "done" too early. `lost-write`: the state machine
   * sometimes forgets an acknowledged write.
   * @default nothing is broken
   */
  readonly broken?: 'no-sync' | 'lost-write'
  /** Called for every event of interest, in order. */
  readonly trace?: (line: string) => void
}

export interface WorldReport {
  readonly seed: number
  readonly machines: MachineKind
  readonly events: number
  /** Virtual milliseconds. */
  readonly simulatedMs: number
  /** Fingerprint of all events. Equal for equal runs. */
  readonly traceHash: string
  readonly acknowledged: number
  readonly committedIndex: number
  /** Number of histories that no checker could decide within its budget. */
  readonly undecided: number
  /** How often each fault and each path of the protocol happened. */
  readonly happened: Readonly<Record<string, number>>
}

const LIVENESS_LIMIT_US = 40_000_000
/** How often a condition is checked. */
const LOOK_US = 10_000
/** Followers on other nodes receive a write with this delay. */
const HEARING_US = 200_000
const CLIENTS = 4
/** One in this many worlds has leases. The random numbers of the others do not depend on it. */
const LEASE_SEEDS = 5
/**
 * One in this many worlds has followers. Rows need SQL, which few worlds have, so a larger share of these has
 * followers.
 */
const FEED_SEEDS = 5
const ROW_FEED_SEEDS = 2

export class World implements FaultSite {
  readonly events = new EventQueue()
  readonly network: Network
  readonly operator: Operator
  readonly nodes: SimNode[] = []
  readonly #init: WorldInit
  readonly #plan: WorldPlan
  readonly #prng: Prng
  readonly #coverage = new Coverage()
  /** What was committed when a leader was elected. Oldest first. */
  readonly #committed: { readonly atUs: number; readonly index: number }[] = []
  readonly #checks: Checks
  readonly #hash = new TraceHash()
  readonly #workloads: Workload[]
  readonly #clients: Clients
  readonly #acknowledged: Applied[] = []
  #maxAcknowledged = 0
  /** Acknowledged writes that `weak` reads may still miss, oldest first, and the highest index of all others. */
  readonly #recent: { readonly index: number; readonly dueUs: number }[] = []
  #weakMustSee = 0
  #healing = false
  /** A fault that waits for a process to reach its point, and until when it waits. */
  #ambush: (Ambush & { readonly until: number }) | undefined

  constructor(init: WorldInit) {
    this.#init = init
    this.#plan = drawPlan({
      seed: init.seed,
      machines: init.machines ?? 'drawn',
      faultPhaseMs: this.#faultPhaseMs,
      faults: init.faults ?? FAULT_NAMES,
      only: init.onlyFaults && new Set(init.onlyFaults),
    })
    this.#prng = createPrng(init.seed ^ 0x5eed)
    this.#checks = new Checks({ onConfig: (config, before) => this.#coverage.config(config, before) })
    const { events, happened, note } = this.#parts()
    this.network = new Network({ events, happened, note, prng: this.#prng.fork() })
    const nodesPrng = this.#prng.fork()
    this.operator = new Operator({
      events,
      happened,
      note,
      prng: this.#prng.fork(),
      checks: this.#checks,
      network: this.network,
      nodes: this.nodes,
      leader: () => this.leader(),
      crash: (node) => this.crash(node),
      restart: (node) => this.restart(node),
    })
    this.#workloads = workloadsFor(this.#plan.machines, () => events.now, happened)
    if (this.#plan.machines === 'sql') this.#workloads.push(new DeviceWorkload(happened))
    if (this.#plan.machines === 'kv' && init.seed % LEASE_SEEDS === LEASE_SEEDS - 2) {
      this.#workloads.push(new LeaseWorkload(() => events.now, happened))
    }
    this.#workloads.push(...this.#feedWorkloads())
    this.#clients = new Clients(
      {
        events,
        happened,
        note,
        network: this.network,
        nodes: this.nodes,
        leader: () => this.leader(),
        acknowledged: (applied, process) => this.#wasAcknowledged(applied, process),
        mustSee: () => this.#maxAcknowledged,
      },
      {
        seed: this.#prng.nextUint32(),
        workloads: this.#workloads,
        operations: init.operations ?? Number.POSITIVE_INFINITY,
      },
    )
    for (let number = 1; number <= init.nodes + this.#plan.spares; number++) {
      this.#addNode(number, nodesPrng.fork())
    }
  }

  /** Faults that occurred, or would have if the run had not ended before. */
  get plannedFaults(): readonly PlannedFault[] {
    return this.#plan.faults
  }

  get #faultPhaseMs(): number {
    return this.#init.faultPhaseMs ?? 15_000
  }

  #parts() {
    return {
      events: this.events,
      happened: (what: string) => this.happened(what),
      note: (line: () => string, ...numbers: number[]) => this.#note(line, ...numbers),
    }
  }

  #feedWorkloads(): Workload[] {
    const { seed } = this.#init
    const { machines } = this.#plan
    const { events, happened } = this.#parts()
    const hasSql = machines === 'sql'
    const workloads: Workload[] = []
    const add = (followed: Followed, mayReset: boolean): void => {
      workloads.push(new FeedWorkload({ followed, happened, mayReset, stir: () => events.stir() }))
    }
    if ((machines === 'kv' || hasSql) && seed % FEED_SEEDS === 0) {
      const isForgetful = seed % (2 * FEED_SEEDS) === 0
      add(followedKeys({ isForgetful }), isForgetful)
      add(followedTopic({ isForgetful }, { hasSql }), isForgetful)
    }
    if (hasSql && seed % ROW_FEED_SEEDS === 0) {
      const isForgetful = seed % (2 * ROW_FEED_SEEDS) === 0
      add(followedRows({ isForgetful }), isForgetful)
    }
    return workloads
  }

  #addNode(number: number, prng: Prng): void {
    const member: Member = { id: `n${number}`, peerId: `p${number}`, address: `host${number}:1`, voter: true }
    const { settings, machines, snapshotChunkBytes } = this.#plan
    const node = new SimNode(
      {
        ...this.#parts(),
        prng,
        checks: this.#checks,
        send: (message, from) => {
          this.#coverage.sent(message, from, this.events.now)
          this.network.send(message, from)
        },
        sendSnapshot: (message, from, done) => this.network.sendSnapshot(message, from, done),
        onEvent: (process) => this.#checkWeakRead(process),
        onLeader: (process, term) => this.#onLeader(process, term),
        onFailed: (process, error) => this.#onFailed(process, error),
        onPoint: (process, point) => this.#onPoint(process, point),
      },
      {
        member,
        number: number - 1,
        settings,
        machines,
        snapshotChunkBytes,
        syncs: this.#init.broken !== 'no-sync',
        forgets: this.#init.broken === 'lost-write',
      },
    )
    this.nodes.push(node)
    this.network.add(node)
  }

  /** Runs both phases, once. Rejects with the first {@link Violation} or other error. */
  async run(): Promise<WorldReport> {
    this.#begin()
    await this.#runUntil(this.#faultPhaseMs * 1000)
    this.#heal()
    const limit = this.events.now + LIVENESS_LIMIT_US
    const recovery = new Recovery({
      events: this.events,
      nodes: this.nodes,
      operator: this.operator,
      leader: () => this.leader(),
    })
    while (!recovery.isOver) {
      if (this.events.now > limit)
        throw new Violation('liveness', recovery.describe(LIVENESS_LIMIT_US / 1000))
      await this.#runUntil(this.events.now + LOOK_US)
    }
    await this.#checkEqual()
    await this.#readAll(limit)
    await this.#runUntil(this.events.now + HEARING_US)
    const undecided = this.#judge()
    return {
      seed: this.#init.seed,
      machines: this.#plan.machines,
      events: this.events.count,
      simulatedMs: Math.round(this.events.now / 1000),
      traceHash: this.#hash.text,
      acknowledged: this.#acknowledged.length,
      committedIndex: this.#checks.committedIndex,
      undecided,
      happened: this.#coverage.counts,
    }
  }

  async #runUntil(time: number): Promise<void> {
    const { events } = this
    while (events.now < time) {
      if (!events.step()) throw new Violation('liveness', 'nothing more happens')
      // Most events involve no promise, and need no turn of the event loop.
      if (events.stirred) await events.settle()
    }
  }

  #begin(): void {
    this.happened(`world with ${this.#plan.machines}`)
    const members = this.nodes.slice(0, this.#init.nodes)
    const [first, ...others] = members as [SimNode, ...SimNode[]]
    if (this.#plan.foundTogether) {
      for (const node of members) {
        this.operator.found(node)
        node.start(members.map(({ member }) => member))
      }
    } else {
      this.operator.found(first)
      first.start([first.member])
      for (const node of others) this.operator.set(node, 'voter')
    }
    for (const node of this.nodes) {
      node.joined = node.process === undefined
      node.start()
      this.operator.keepInTouch(node)
    }
    this.#clients.start(this.#init.clients ?? CLIENTS)
    for (const fault of this.#plan.faults) this.events.schedule(fault.atUs, () => this.#strike(fault))
  }

  #strike({ name, number, seed }: PlannedFault): void {
    const fault = FAULTS.find((fault) => fault.name === name)
    this.happened(`fault: ${name}`)
    this.#note(() => `fault ${number}: ${name}`, 9, number)
    fault?.happen(this, createPrng(seed))
  }

  #heal(): void {
    this.#healing = true
    this.#note(() => 'everything heals', 6)
    this.network.heal()
    this.#clients.stop()
    for (const node of this.nodes) {
      node.diskLatencyMaxUs = DISK_LATENCY_MAX_US
      node.diskStalledUntil = 0
      node.diskFull = false
      node.writeFailsOnce = false
      if (node.process !== undefined) node.process.pausedUntil = 0
      this.restart(node)
    }
    const members = this.nodes.slice(0, this.#init.nodes)
    for (const node of members) this.operator.set(node, 'voter')
    for (const node of this.nodes.slice(members.length)) this.operator.set(node, this.operator.intent(node))
  }

  /** The world as seen by faults and the operator. */
  happened(what: string): void {
    this.#coverage.count(what)
  }

  #note(line: () => string, ...numbers: number[]): void {
    this.#hash.add(this.events.now, numbers)
    this.#init.trace?.(`${(this.events.now / 1000).toFixed(3).padStart(10)} ${line()}`)
  }

  /** The node with the highest term of all that believe they lead. */
  leader(): SimNode | undefined {
    let leader: SimProcess | undefined
    for (const { running } of this.nodes) {
      if (running === undefined || running.driver.role !== 'leader') continue
      if (leader === undefined || running.ledTerm > leader.ledTerm) leader = running
    }
    return leader?.node
  }

  #onLeader(process: SimProcess, term: number): void {
    const { driver, id } = process
    process.ledTerm = term
    process.planExpiry()
    this.happened('election won')
    this.#note(() => `${id} leads term ${term}`, 1, process.node.number, term)
    this.#checks.becameLeader(id, term, driver.status().firstIndex, (index) => driver.termAt(index))
    if (process.real === undefined) return
    if (process.machine.featureLevel === NEWEST_LEVEL) {
      this.#forgetRequests(process)
      return
    }
    const raise = encodeCommand({ kind: 'rules-raised', featureLevel: NEWEST_LEVEL })
    process.schedule(0, () => driver.propose(raise, () => {}))
  }

  /** Works like a real leader (node/replica/forgetting.ts), but as soon as the requests are no longer repeated. */
  #forgetRequests(process: SimProcess): void {
    const { now } = this.events
    const old = this.#committed.findLast(({ atUs }) => atUs < now - PATIENCE_US)
    this.#committed.push({ atUs: now, index: process.driver.status().commit })
    if (old === undefined || old.index === 0) return
    const forget = encodeCommand({ kind: 'requests-forgotten', through: old.index })
    process.schedule(0, () => process.driver.propose(forget, () => {}))
  }

  crash(node: SimNode): void {
    const { process } = node
    if (process === undefined) return
    this.#note(() => `${node.id} crashes`, 4, node.number)
    this.#die(node, () => node.kill())
    // The system closes a dead process's connections. Some of the other nodes notice at once.
    for (const other of this.nodes) {
      if (other === node || this.network.isBlocked(node, other) || this.#prng.chance(0.3)) continue
      this.events.schedule(this.#prng.between(100, 20_000), () => other.running?.connectionLost(node.id))
    }
  }

  losePower(node: SimNode): void {
    this.#note(() => `${node.id} loses power`, 11, node.number)
    this.happened('power lost')
    this.#die(node, () => node.losePower())
  }

  #die(node: SimNode, end: () => void): void {
    const { process } = node
    end()
    if (process !== undefined) this.network.died(process)
  }

  restart(node: SimNode): void {
    if (node.process !== undefined || node.outOfService) return
    this.#note(() => `${node.id} starts`, 5, node.number)
    node.start()
  }

  lieInWait(ambush: Ambush): void {
    this.#ambush = { ...ambush, until: this.events.now + ambush.forUs }
  }

  #onPoint({ node }: SimProcess, point: CrashPoint): void {
    const ambush = this.#ambush
    if (ambush?.point !== point || this.#healing) return
    this.#ambush = ambush.times > 1 ? { ...ambush, times: ambush.times - 1 } : undefined
    if (this.events.now > ambush.until) {
      this.#ambush = undefined
      return
    }
    this.happened(`struck down at: ${point}`)
    this.events.schedule(ambush.delayUs, () => {
      if (ambush.power) this.losePower(node)
      else this.crash(node)
    })
    this.events.schedule(ambush.delayUs + this.#prng.between(50_000, 3_000_000), () => this.restart(node))
  }

  /** Called when a process stopped itself, which is only right if its disk has failed. */
  #onFailed(process: SimProcess, error: Error): void {
    if (error instanceof Violation) throw error
    const { node } = process
    const cause = expectedFailure(error, node)
    if (cause === undefined) throw new Violation('no fatal error', `${node.id}: ${error.stack}`)
    this.#note(() => `${node.id} stops: ${error.message}`, 12, node.number)
    this.happened(cause === 'damage' ? 'damaged record found' : 'stopped by its disk')
    this.crash(node)
    if (cause === 'damage') this.operator.foundDamaged(node)
    else this.events.schedule(this.#prng.between(100_000, 2_000_000), () => this.restart(node))
  }

  #wasAcknowledged({ index, term, result }: Applied, process: SimProcess): void {
    this.#note(() => `write at ${index} acknowledged by ${process.id}`, 7, index)
    const { config } = process.driver
    this.#checks.acknowledged(index, term, config, (id) => (this.network.node(id) as SimNode).mirror)
    this.#acknowledged.push({ index, term, result })
    this.#maxAcknowledged = Math.max(this.#maxAcknowledged, index)
    this.#recent.push({ index, dueUs: this.events.now + 2_000 * this.#plan.settings.electionTimeoutMs })
  }

  /**
   * A `weak` read may miss only the writes of the last two election timeouts. It can come before any event: a process that
   * was paused reads its sockets in any order.
   */
  #checkWeakRead({ id, driver, machine }: SimProcess): void {
    if (driver.role !== 'leader' || !driver.resumed) return
    while (this.#recent[0] !== undefined && this.#recent[0].dueUs < this.events.now) {
      this.#weakMustSee = Math.max(this.#weakMustSee, this.#recent.shift()?.index ?? 0)
    }
    const { index } = machine.state
    if (index >= this.#weakMustSee) return
    if (driver.leaseMs > 0) {
      throw new Violation(
        'weak read',
        `${id} reads at ${index}; ${this.#weakMustSee} was acknowledged long before`,
      )
    }
    if (driver.inherited) this.happened('weak read held back at a replaced leader')
  }

  /** Replicas at the same index have the same data, byte for byte. */
  async #checkEqual(): Promise<void> {
    const members = this.nodes.filter((node) => this.operator.intent(node) !== 'out')
    let left = members.length
    for (const node of members) {
      const { machine } = node.running as SimProcess // the cluster has recovered
      const checked = machine.digest().then((digest) => {
        this.#checks.hashed(node.id, 'the end', new TraceHash().addText(digest).value)
        left--
      })
      this.events.watch(checked)
    }
    // What was gathered for the disk is written first.
    while (left > 0) await this.#runUntil(this.events.now + LOOK_US)
  }

  async #readAll(limit: number): Promise<void> {
    let done = false
    this.#clients.readAll(this.#prng.fork(), () => {
      done = true
    })
    while (!done) {
      if (this.events.now > limit + LIVENESS_LIMIT_US)
        throw new Violation('liveness', 'reads are not answered')
      await this.#runUntil(this.events.now + LOOK_US)
    }
  }

  #judge(): number {
    for (const { index, term } of this.#acknowledged) {
      if (this.#checks.termOfCommitted(index) !== term) {
        throw new Violation('no acknowledged write is lost', `entry ${index} of term ${term}`)
      }
    }
    return this.#workloads.reduce((sum, workload) => sum + workload.judge(), 0)
  }
}

function workloadsFor(
  machines: MachineKind,
  now: () => number,
  happened: (what: string) => void,
): Workload[] {
  switch (machines) {
    case 'fingerprint':
      return [new LogWorkload()]
    case 'kv':
      return [new KvWorkload(now)]
    case 'sql':
      return [new KvWorkload(now), new SqlWorkload(now)]
    case 'tenants':
      return [new TenantWorkload(now, happened)]
    case 'transactions':
      return [new TransactionWorkload(now, happened)]
  }
}
