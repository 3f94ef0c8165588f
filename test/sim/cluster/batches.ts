/**
 * Batches and interactive transactions in a simulated process: the real coordinator, drafts and replay. The lease and the
 * way to the leader are simulated. Timers are events, and each event that continues a promise stirs the queue.
 */
import { DebrosError, NEWEST_LEVEL, type Prng } from '../../../src/base/index.ts'
import { callTimeout } from '../../../src/cluster/index.ts'
import type { Applied } from '../../../src/raft/index.ts'
import type { BatchBackend } from '../../../src/services/batches/backend.ts'
import { Coordinator } from '../../../src/services/batches/coordinator.ts'
import { batchOutcomeOf, batchRequest, onlyReads } from '../../../src/sql/index.ts'
import type { ClientsComponents } from './clients.ts'
import type { RealMachines } from './machine.ts'
import type { SimProcess } from './process.ts'
import { drawRequest, encodeRequest, type Request, readResult, type WriteBody } from './requests.ts'
import { UnreliableLease } from './unreliable-lease.ts'

/** How long a node waits for the leader before it asks again. */
const ATTEMPT_MS = 600

type Site = Pick<ClientsComponents, 'events' | 'network' | 'acknowledged' | 'happened'>
type Settle<T> = (error: Error | undefined, value: T) => void

/** The coordinators of a world. */
export class Coordinators {
  readonly #site: Site
  readonly #prng: Prng
  readonly #lease: UnreliableLease
  readonly #instances = new WeakMap<SimProcess, Coordinator>()

  constructor(site: Site, prng: Prng) {
    this.#site = site
    this.#prng = prng
    this.#lease = new UnreliableLease(prng.fork())
  }

  of(process: SimProcess): Coordinator {
    const coordinator =
      this.#instances.get(process) ??
      new Coordinator(new SimBackend(process, this.#lease, this.#site, this.#prng.fork()), process.id)
    this.#instances.set(process, coordinator)
    return coordinator
  }
}

class SimBackend implements BatchBackend {
  readonly #process: SimProcess
  readonly #sql: RealMachines['sql']
  readonly #lease: UnreliableLease
  readonly #site: Site
  readonly #prng: Prng

  constructor(process: SimProcess, lease: UnreliableLease, site: Site, prng: Prng) {
    this.#process = process
    this.#sql = (process.real as RealMachines).sql // these worlds have SQL
    this.#lease = lease
    this.#site = site
    this.#prng = prng
  }

  readonly clock: BatchBackend['clock'] = {
    now: () => this.#process.clock.now(),
    after: (ms, run) =>
      this.#process.clock.after(ms, () => {
        this.#site.events.stir()
        run()
      }),
  }

  newId: BatchBackend['newId'] = () => drawRequest(this.#prng, 0).id

  reauthorized: BatchBackend['reauthorized'] = (_, read) => read

  admit: BatchBackend['admit'] = async ({ namespace }) => {
    this.#checkLevel()
    return { share: namespace }
  }

  acquire: BatchBackend['acquire'] = () => this.#lease.acquire(this.#process)

  readIndex: BatchBackend['readIndex'] = (_, { timeoutMs }) =>
    this.#within<void>(timeoutMs, 'not-applied', (settle) =>
      this.#process.driver.readIndex((error) => settle(error)),
    )

  draft: BatchBackend['draft'] = async ({ namespace }, state) => {
    const draft = await this.#sql.draft(namespace, { state, limits: {} })
    // Entries are applied while a draft's thread works.
    const later = <T>(work: () => Promise<T>): Promise<T> =>
      this.#process.sleep(this.#prng.between(0, 2_000)).then(work)
    const rebase = async (): Promise<boolean> => {
      const isSame = await draft.rebase()
      this.#site.happened(isSame ? 'draft rebased' : 'draft outdated')
      return isSame
    }
    return { ...draft, run: (...run) => later(() => draft.run(...run)), rebase: () => later(rebase) }
  }

  run: BatchBackend['run'] = async (batch, call, id) => {
    const request = batchRequest(batch)
    if (onlyReads(batch.steps)) {
      await this.readIndex(call.namespace, call.left())
      return batchOutcomeOf(await this.#sql.query(call.namespace, request.statements, request), batch)
    }
    this.#checkLevel()
    await this.#lease.wait(this.#process)
    return await this.commit(request, batch, call, id)
  }

  /** Retries until the time is up. The outcome is unknown if that of any attempt is. */
  commit: BatchBackend['commit'] = async (entry, batch, { namespace, left }, id) => {
    const request = { id, since: this.#process.driver.status().commit }
    const sql = {
      ...entry,
      namespace,
      mode: 'request',
      transaction: false,
      featureLevel: NEWEST_LEVEL,
    } as const
    const { timeoutMs } = left()
    const deadlineMs = this.clock.now() + timeoutMs
    let outcome: 'not-applied' | 'unknown' = 'not-applied'
    for (let leftMs = timeoutMs; leftMs > 0; leftMs = deadlineMs - this.clock.now()) {
      try {
        const applied = await this.#propose(request, { kind: 'sql', sql }, Math.min(leftMs, ATTEMPT_MS))
        const result = readResult(applied)
        if (result?.kind !== 'sql') throw callTimeout(timeoutMs, 'unknown')
        if (result.index < applied.index) this.#site.happened('batch answered with its first outcome')
        return batchOutcomeOf(result.results, batch)
      } catch (error) {
        if (!(error instanceof DebrosError)) throw error
        if (error.outcome !== 'not-applied') outcome = 'unknown'
      }
      await this.#process.sleep(this.#prng.between(5_000, 100_000))
    }
    throw callTimeout(timeoutMs, outcome)
  }

  #propose(request: Request, body: WriteBody, timeoutMs: number): Promise<Applied> {
    const { network, acknowledged } = this.#site
    const { driver, node } = this.#process
    const leader = network.node(driver.leader ?? '')
    if (leader === undefined) throw new DebrosError('RAFT_NO_LEADER', 'no leader is known')
    const seed = this.#prng.nextUint32()
    return this.#within(timeoutMs, 'unknown', (settle) =>
      network.carry(node, leader, (there) => {
        const data = encodeRequest(request, body, { timeMs: leader.wallClockMs(), seed })
        there.driver.propose(data, (error, applied) => {
          if (error === undefined) acknowledged(applied, there)
          network.carry(leader, node, (back) => back === this.#process && settle(error, applied))
        })
      }),
    )
  }

  #within<T>(
    timeoutMs: number,
    outcome: 'not-applied' | 'unknown',
    start: (settle: Settle<T>) => void,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      const timer = this.clock.after(timeoutMs, () => reject(callTimeout(timeoutMs, outcome)))
      start((error, value) => {
        timer.cancel()
        this.#site.events.stir()
        if (error === undefined) resolve(value)
        else reject(error)
      })
    })
  }

  #checkLevel(): void {
    if (this.#sql.featureLevel < NEWEST_LEVEL)
      throw new DebrosError('UPGRADE_NOT_FINISHED', 'batches need a newer level')
  }
}
