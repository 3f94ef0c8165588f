/**
 * Clients that do one operation at a time, through random nodes, which forward writes to the leader they
 * know. They retry failed operations elsewhere, writes under the same id, until they give up.
 */
import { NODE } from '../../../src/api/access/index.ts'
import type { BatchService } from '../../../src/api/index.ts'
import {
  createPrng,
  DEFAULT_NAMESPACE,
  DebrosError,
  hasErrorCode,
  NEWEST_LEVEL,
  type Prng,
} from '../../../src/base/index.ts'
import type { Applied } from '../../../src/raft/index.ts'
import { type Coordinator, nodeOf } from '../../../src/services/batches/coordinator.ts'
import { Coordinators } from './batches.ts'
import type { EventQueue } from './event-queue.ts'
import type { Network } from './network.ts'
import type { SimNode } from './node.ts'
import type { SimProcess } from './process.ts'
import { drawRequest, encodeRequest, type Request, readResult, type WriteResult } from './requests.ts'
import { Violation } from './violation.ts'
import type {
  BatchesOperation,
  ClientOperation,
  ReadOperation,
  Workload,
  WriteOperation,
} from './workload.ts'

export interface ClientsComponents {
  readonly events: EventQueue
  readonly network: Network
  readonly nodes: readonly SimNode[]
  readonly leader: () => SimNode | undefined
  /** Checks an acknowledged write against the logs. */
  readonly acknowledged: (applied: Applied, process: SimProcess) => void
  /** Highest index acknowledged so far. Later reads must include it. */
  readonly mustSee: () => number
  readonly happened: (what: string) => void
  readonly note: (line: () => string, ...numbers: number[]) => void
}

export interface ClientsInit {
  readonly seed: number
  readonly workloads: readonly Workload[]
  /** The most operations that all clients start together. */
  readonly operations: number
}

/** When a client stops waiting for the answer to an attempt. */
const ATTEMPT_US = 2_000_000
/** When a client gives up on an operation. */
export const PATIENCE_US = 6_000_000

const CALLER = { namespace: DEFAULT_NAMESPACE, principal: NODE, right: 'read', mayWrite: true } as const
/** The node gives up before the client does. */
const BATCH_LIMITS = { timeoutMs: (0.9 * ATTEMPT_US) / 1000 }

type Outcome<T> =
  | { readonly kind: 'ok'; readonly value: T }
  | { readonly kind: 'not-applied' }
  | { readonly kind: 'unknown' }

type Answer<T> = (outcome: Outcome<T>) => void

export class Clients {
  readonly #components: ClientsComponents
  readonly #init: ClientsInit
  readonly #coordinators: Coordinators
  #active = true
  #begun = 0
  #openTransactions = 0

  constructor(components: ClientsComponents, init: ClientsInit) {
    this.#components = components
    this.#init = init
    this.#coordinators = new Coordinators(components, createPrng(~init.seed >>> 0))
  }

  start(count: number): void {
    const prng = createPrng(this.#init.seed)
    // The seeds are drawn for all clients, so that leaving some out does not change the others.
    for (let number = 1; number <= count; number++) this.#run(`c${number}`, prng.fork())
  }

  /** No client starts anything after this call. */
  stop(): void {
    this.#active = false
  }

  #run(name: string, prng: Prng): void {
    const { workloads } = this.#init
    const next = (): void => {
      this.#components.events.schedule(prng.between(1_000, 60_000), () => {
        if (!this.#active || this.#begun >= this.#init.operations) return
        this.#begun++
        this.#perform(prng.pick(workloads).draw(name, prng), prng, next)
      })
    }
    this.#setUp(prng, next)
  }

  /** Every client makes sure that the data it works on exists. */
  #setUp(prng: Prng, then: () => void): void {
    const bodies = this.#init.workloads.flatMap(({ setup }) => setup ?? [])
    const [body] = bodies
    if (body === undefined) {
      then()
      return
    }
    let done = false
    const again = (): void => this.#setUp(prng, then)
    const operation: WriteOperation = {
      type: 'write',
      body,
      ok: () => {
        done = true
      },
      fail: () => {},
      unknown: () => {},
    }
    this.#perform(operation, prng, () => (done || !this.#active ? then() : again()))
  }

  /** Reads all data, and repeats that until everything has been answered. */
  readAll(prng: Prng, done: () => void): void {
    // The bank's checker needs a read after the last transfer.
    if (this.#openTransactions > 0) {
      this.#components.events.schedule(ATTEMPT_US / 20, () => this.readAll(prng, done))
      return
    }
    const reads = this.#init.workloads.flatMap((workload) => workload.drawLast('last'))
    const next = (): void => {
      const operation = reads.shift()
      if (operation === undefined) done()
      else this.#perform({ ...operation, fail: () => reads.unshift(operation) }, prng, next)
    }
    next()
  }

  #perform(operation: ClientOperation, prng: Prng, done: () => void): void {
    if (operation.type === 'write') this.#write(operation, prng, done)
    else if (operation.type === 'read') this.#read(operation, prng, done)
    else this.#batches(operation, prng, done)
  }

  #batches(operation: BatchesOperation, prng: Prng, done: () => void): void {
    const { events, network } = this.#components
    const sleep = (ms: number): Promise<void> =>
      new Promise((resolve) => events.schedule(ms * 1000, () => resolve(events.stir())))
    const nodeFor = (handle: string | undefined): SimNode =>
      (handle === undefined ? undefined : network.node(nodeOf(handle))) ?? this.#pickNode(prng)
    const run: BatchService['run'] = async (batch) => {
      const ask = () =>
        this.#askCoordinator(nodeFor(batch.transaction), (at) => at.run(batch, CALLER, BATCH_LIMITS))
      // Within a transaction, a retry gets the response that was lost.
      return await ask().catch((error: unknown) => {
        if (batch.transaction === undefined || !hasErrorCode(error, 'PEER_CALL_LOST')) throw error
        return ask().catch(() => Promise.reject(error))
      })
    }
    const abandon: BatchService['abandon'] = (handle) =>
      this.#askCoordinator(nodeFor(handle), async (at) => at.abandon(handle, CALLER))
    this.#openTransactions++
    const ended = operation.run({ run, abandon }, sleep).finally(() => this.#openTransactions--)
    events.watch(ended.then(done))
  }

  #askCoordinator<T>(node: SimNode, call: (coordinator: Coordinator) => Promise<T>): Promise<T> {
    const { events } = this.#components
    const serve = (process: SimProcess, reply: Answer<() => Promise<T>>): void => {
      // A node serves no requests while it starts.
      if (!process.driver.started) {
        reply({ kind: 'not-applied' })
        return
      }
      const result = call(this.#coordinators.of(process))
      const respond = (): void => reply({ kind: 'ok', value: () => result })
      events.watch(result.then(respond, respond))
    }
    return new Promise((resolve, reject) =>
      this.#attempt<() => Promise<T>>(
        (answer) => this.#call(node, serve, answer),
        (outcome) => {
          events.stir()
          if (outcome.kind === 'ok') return resolve(outcome.value())
          const code = outcome.kind === 'unknown' ? 'PEER_CALL_LOST' : 'PEER_UNREACHABLE'
          reject(new DebrosError(code, 'no response', { outcome: outcome.kind }))
        },
      ),
    )
  }

  #write(operation: WriteOperation, prng: Prng, done: () => void): void {
    const { events, happened } = this.#components
    const deadline = events.now + PATIENCE_US
    let request: Request | undefined
    let doubtful = false
    /** The client chose the name, so each node takes it for a new request unless it remembers the outcome. */
    let isNamed: boolean | undefined
    const attempt = (): void => {
      const node = this.#pickNode(prng)
      const commit = node.running?.driver.status().commit ?? 0
      request ??= drawRequest(prng, commit)
      const { id } = request
      isNamed ??= id.charCodeAt(0) % 2 === 0 && node.running?.machine.featureLevel === NEWEST_LEVEL
      const since = isNamed ? commit : request.since
      this.#attempt<Applied>(
        (answer) => this.#askToWrite(node, operation, { id, since }, prng, answer),
        (outcome) => {
          if (outcome.kind === 'ok') {
            if (doubtful) happened('write answered after a retry')
            operation.ok(this.#resultOf(outcome.value))
            done()
            return
          }
          doubtful ||= outcome.kind === 'unknown'
          if (events.now < deadline) {
            events.schedule(prng.between(5_000, 100_000), attempt)
            return
          }
          if (doubtful) operation.unknown()
          else operation.fail()
          happened(doubtful ? 'write given up: unknown' : `write given up: not applied`)
          done()
        },
      )
    }
    attempt()
  }

  #read(operation: ReadOperation, prng: Prng, done: () => void): void {
    const { events } = this.#components
    const deadline = events.now + PATIENCE_US
    const attempt = (): void => {
      const node = this.#pickNode(prng)
      this.#attempt<unknown>(
        (answer) => this.#askToRead(node, operation, answer),
        (outcome) => {
          if (outcome.kind === 'ok') operation.ok(outcome.value)
          else if (events.now < deadline) {
            events.schedule(prng.between(5_000, 100_000), attempt)
            return
          } else operation.fail()
          done()
        },
      )
    }
    attempt()
  }

  /** Clients often know who leads. */
  #pickNode(prng: Prng): SimNode {
    const leader = this.#components.leader()
    return leader !== undefined && prng.chance(0.5) ? leader : prng.pick(this.#components.nodes)
  }

  /** Answers once: like `ask`, or after some time. */
  #attempt<T>(ask: (answer: Answer<T>) => void, done: Answer<T>): void {
    let settled = false
    const settle: Answer<T> = (outcome) => {
      if (settled) return
      settled = true
      timer.run = undefined
      done(outcome)
    }
    const timer = this.#components.events.schedule(ATTEMPT_US, () => settle({ kind: 'unknown' }))
    ask(settle)
  }

  /** The connection between a client and its node. A dead node does not answer, and answers may be lost. */
  #call<T>(node: SimNode, serve: (process: SimProcess, reply: Answer<T>) => void, answer: Answer<T>): void {
    const { events, network } = this.#components
    events.schedule(network.delayUs(), () => {
      const process = node.running
      if (process === undefined) {
        events.schedule(network.delayUs(), () => answer({ kind: 'not-applied' }))
        return
      }
      process.schedule(0, () => {
        this.#lookAt(process)
        serve(process, (outcome) => {
          events.schedule(network.delayUs(), () => {
            // The system sends what it has accepted, even if the process dies.
            if (!network.drawLoss()) answer(outcome)
          })
        })
      })
    })
  }

  #askToWrite(
    node: SimNode,
    operation: WriteOperation,
    request: Request,
    prng: Prng,
    answer: Answer<Applied>,
  ): void {
    const { network, happened } = this.#components
    const seed = prng.nextUint32()
    const propose = (process: SimProcess, reply: Answer<Applied>): void => {
      const timeMs = process.node.wallClockMs()
      const data = encodeRequest(request, operation.body, { timeMs, seed, stamp: () => process.stamp() })
      process.driver.propose(data, (error, applied) => {
        if (error === undefined) {
          this.#components.acknowledged(applied, process)
          reply({ kind: 'ok', value: applied })
        } else {
          const { code, outcome } = error as DebrosError // drivers only reject with this type
          happened(`write failed: ${code}`)
          reply({ kind: outcome === 'not-applied' ? outcome : 'unknown' })
        }
      })
    }
    this.#call<Applied>(
      node,
      (process, reply) => {
        const leader = network.node(process.driver.leader ?? '')
        if (process.driver.role === 'leader' || leader === node) propose(process, reply)
        else if (leader === undefined) reply({ kind: 'not-applied' })
        else {
          happened('write forwarded')
          network.carry(node, leader, (there) =>
            propose(there, (outcome) => network.carry(leader, node, () => reply(outcome))),
          )
        }
      },
      answer,
    )
  }

  /** A linearizable read: it must see everything that was acknowledged before it started. */
  #askToRead(node: SimNode, operation: ReadOperation, answer: Answer<unknown>): void {
    const { events, happened, note, leader } = this.#components
    const mustSee = this.#components.mustSee()
    this.#call<unknown>(
      node,
      (process, reply) =>
        process.driver.readIndex((error, index) => {
          if (error !== undefined) {
            reply({ kind: 'not-applied' })
            return
          }
          const seen = process.machine.state.index
          note(() => `read at ${process.id} sees ${seen}`, 8, seen)
          happened(node === leader() ? 'read at the leader' : 'read at a follower')
          if (seen < index) happened(`${operation.scope?.machine} read before its index is applied`)
          // The workload checks whether a read with a scope has waited long enough.
          if ((operation.scope === undefined ? seen : index) < mustSee) {
            throw new Violation(
              'linearizable read',
              `${process.id} reads at ${seen}; ${mustSee} was acknowledged before`,
            )
          }
          if (process.real === undefined) {
            reply({ kind: 'ok', value: undefined })
            return
          }
          const answered = operation.read(process.real, seen).then(
            (value): Outcome<unknown> => ({ kind: 'ok', value }),
            (error: unknown): Outcome<unknown> => {
              // Its machine has failed, and the node is about to stop.
              if (!(error instanceof DebrosError)) throw error
              happened(`read failed: ${error.code}`)
              return { kind: 'not-applied' }
            },
          )
          events.watch(answered.then((outcome) => process.schedule(0, () => reply(outcome))))
        }, operation.scope),
      answer,
    )
  }

  /**
   * Reads a node's own state, which must never be older than what that node has shown before, not even after a crash.
   */
  #lookAt(process: SimProcess): void {
    const { node, driver, machine } = process
    if (!driver.resumed) this.#components.happened('read before a node is where it was')
    driver.resume((error) => {
      if (error !== undefined) return
      const { index } = machine.state
      if (index < node.shownIndex) {
        const message = `${node.id} shows ${index}, and has shown ${node.shownIndex} before`
        throw new Violation('a node never goes back', message)
      }
      node.shownIndex = index
    })
  }

  #resultOf(applied: Applied): WriteResult {
    const { index } = applied
    const answer = readResult(applied)
    if (answer === undefined)
      throw new Violation('answers make sense', `entry ${index} was applied without an answer`)
    if (answer.kind === 'forgotten') this.#components.happened('write refused: forgotten')
    else if (answer.index < index) this.#components.happened('write answered with its first outcome')
    return answer
  }
}
