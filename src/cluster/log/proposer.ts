/**
 * Sends the services' requests to the leader: all writes, and SQL reads that the leader serves. A write has an id, so it
 * can be retried after a lost response and is still applied once.
 *
 * The node that authorized a request may lag, so the leader checks the caller's rights again for every entry that it
 * appends. A handler reaches the log only through its {@link LeaderCall}, and so cannot skip that check.
 */
import { type Authorization, isBound, type Reauthorizer, reauthorize } from '../../api/access/index.ts'
import { countdown, DebrosError, type Sharer, waitWithin } from '../../base/index.ts'
import type { PeerAddress, Rpc } from '../../p2p/index.ts'
import { OrderedRequests } from '../../wire/index.ts'
import { requestIdFromWire, requestIdToWire } from '../codec/command-codec.ts'
import {
  authorizationFromWire,
  authorizationToWire,
  type PrincipalFields,
  type ProviderRights,
} from '../codec/principal-codec.ts'
import type { CallLimits, Consensus } from '../consensus.ts'
import type { Admission, Cost, LogSharer, Turn } from './admission.ts'
import { decodeOutcomes, encodeOutcomes, type Log, runInOrder } from './in-order.ts'
import type { LoadShedder } from './load-shedder.ts'
import { freshRequestId, sinceFirst } from './requests.ts'
import { type Attempt, Attempts, asRemoteFailure, notLeader, type Router } from './router.ts'
import type { WriteLeases } from './write-leases.ts'

export interface ProposerComponents {
  readonly consensus: Consensus
  readonly router: Router
  readonly rpc: Rpc
  readonly admission: Admission
  readonly writeLeases?: Pick<WriteLeases, 'queues'>
  readonly featureLevel: {
    readonly isServed: boolean
    untilServed(limits: CallLimits): Promise<void> | undefined
  }
  readonly identity: Reauthorizer & ProviderRights
}

/** The fields of every forwarded request. */
export interface WriteHead extends PrincipalFields {
  readonly requestId: Uint8Array
  readonly sinceIndex: number
  readonly timeoutMs: number
  readonly sharer?: Sharer | undefined
}

/** A request's identity for deduplication. See `RequestTag`. */
export type RequestName = { readonly id: string; readonly since: number }

/** A request on the leader: its caller, and the log as that caller may use it. */
export interface LeaderCall {
  readonly authorization: Authorization
  readonly log: Log
}

/** The leader's side of one kind of request. Released versions use these wire formats, so they must not change. */
export interface LeaderHandler<Write, Result> {
  /** The RPC method that forwards a request to the leader. */
  readonly method: string
  /** Runs on the leader: proposes a write or serves a read, and waits for the result. */
  readonly runOnLeader: (write: Write, request: RequestName, turn: Turn, call: LeaderCall) => Promise<Result>
  /** Whether a write may withdraw its own caller's rights, who must still get the result. @default false */
  readonly changesRights?: boolean
  /** The cost charged to a caller's fair share. Undefined if the request bypasses scheduling. */
  readonly cost?: (write: Write) => Cost | undefined
  /** The namespace whose write lease the request waits for. Undefined if it changes no database. */
  readonly leased?: (write: Write) => string | undefined
  /** Whether members may use {@link Proposer.submitInOrder}. @default false */
  readonly mayBeOrdered?: boolean
  readonly encode: (write: Write, head: WriteHead) => Uint8Array
  /** Validates a forwarded request, and checks its caller again. */
  readonly receive: (bytes: Uint8Array) => Promise<{ readonly write: Write; readonly head: WriteHead }>
  /** Picks the load shedder for a forwarded request. */
  readonly shedder?: (write: Write) => LoadShedder
  readonly encodeResult: (result: Result, write: Write) => Uint8Array
  readonly decodeResult: (bytes: Uint8Array, leader: PeerAddress) => Result
}

interface SubmitOptions {
  /** The id for deduplication, which is the same for every attempt. @default a new id */
  readonly requestId?: string | undefined
  /**
   * Returns an index that was committed before any attempt at this request could have been applied. @default assumes
   * that there was no earlier attempt
   */
  readonly since?: ReturnType<typeof sinceFirst> | undefined
  readonly authorization: Authorization
  /** The fair share that the request is charged to. @default none: the caller is trusted */
  readonly sharer?: LogSharer | undefined
  /** Whether the write prepares the raise to a served feature level, and so must not wait for it. @default false */
  readonly preparesRaise?: boolean | undefined
  /** @default `write` */
  readonly kind?: 'read' | 'write'
}

/** A write of a trusted caller, see {@link Proposer.submitInOrder}. */
export interface OrderedRequest<Write> {
  readonly write: Write
  readonly requestId: string
  readonly authorization: Authorization
  readonly limits: CallLimits
}

interface Pending<Write> extends OrderedRequest<Write> {
  readonly at: number
  readonly attempts: Attempts
  readonly since: ReturnType<typeof sinceFirst>
}

/** Who makes a request, and how it reaches the log. */
interface Sender extends Pick<SubmitOptions, 'authorization' | 'sharer'> {
  /** @default the node's log */
  readonly log?: Log | undefined
  /** The write lease that the request shares with others. */
  readonly leaseId?: string | undefined
}

const NO_HEAD: WriteHead = { requestId: new Uint8Array(), sinceIndex: 0, timeoutMs: 0 }

export class Proposer<Write, Result> {
  readonly #components: ProposerComponents
  readonly #kind: LeaderHandler<Write, Result>

  constructor(components: ProposerComponents, kind: LeaderHandler<Write, Result>) {
    this.#components = components
    this.#kind = kind
    components.rpc.handle(kind.method, 'member', (bytes, { signal }) => this.#serve(bytes, signal))
    if (!kind.mayBeOrdered) return
    components.rpc.handle(`${kind.method}/ordered`, 'member', async (bytes, { signal }) => {
      const { leaseId, requests } = OrderedRequests.decode(bytes)
      const serve = (request: Uint8Array, log: Log) =>
        this.#serve(request, signal, { log, leaseId: requestIdFromWire(leaseId) })
      return encodeOutcomes(await runInOrder(components.consensus, requests, serve))
    })
  }

  /** Runs the request on the leader, with retries. Rejects as {@link Router.backOff} does. */
  submit(write: Write, call: SubmitOptions, limits: CallLimits): Promise<Result> {
    const { sharer } = call
    if (sharer === undefined || call.kind === 'read') return this.#submit(write, call, limits, 0)
    const bytes = this.#kind.encode(write, NO_HEAD).length
    return this.#components.admission.hold(sharer, bytes, () => this.#submit(write, call, limits, bytes))
  }

  async #submit(write: Write, call: SubmitOptions, limits: CallLimits, bytes: number): Promise<Result> {
    const { consensus, router, featureLevel } = this.#components
    const { requestId: id = freshRequestId(), since = sinceFirst(() => consensus.commitIndex) } = call
    const kind = this.#kind
    const attempts = new Attempts(call.kind ?? 'write', limits)
    for (;;) {
      const attempt = attempts.next()
      try {
        if (!featureLevel.isServed && !call.preparesRaise) await featureLevel.untilServed(attempt)
        const leader = router.remoteLeader()
        if (leader === undefined)
          return await this.#runOnLeader(write, { id, since: since(attempt) }, attempt, call, bytes)
        const request = this.#encode(write, { id, since: since(attempt) }, attempt, call)
        return kind.decodeResult(await router.forward(leader, kind.method, request, attempt), leader)
      } catch (error) {
        await router.backOff(attempts, error)
      }
    }
  }

  #encode(write: Write, { id, since }: RequestName, { timeoutMs }: CallLimits, sender: Sender): Uint8Array {
    const caller = authorizationToWire(sender.authorization, this.#components.identity)
    const head = { requestId: requestIdToWire(id), sinceIndex: since, timeoutMs, sharer: sender.sharer }
    return this.#kind.encode(write, { ...head, ...caller })
  }

  /**
   * Like {@link submit}, for writes under one lease that must be applied in order. Each is an entry with its own rights
   * and outcome, and may fail already when it is built. Those that need a retry are sent together again.
   */
  async submitInOrder(
    requests: readonly (() => OrderedRequest<Write>)[],
    leaseId: string,
  ): Promise<PromiseSettledResult<Result>[]> {
    const { consensus, router } = this.#components
    const outcomes: PromiseSettledResult<Result>[] = []
    let pending: Pending<Write>[] = []
    for (const [at, build] of requests.entries()) {
      try {
        const request = build()
        const since = sinceFirst(() => consensus.commitIndex)
        pending.push({ ...request, at, since, attempts: new Attempts('write', request.limits) })
      } catch (reason) {
        outcomes[at] = { status: 'rejected', reason }
      }
    }
    while (pending.length > 0) {
      const attempted = await this.#attemptInOrder(pending, leaseId).catch((reason: unknown) =>
        pending.map(() => ({ status: 'rejected', reason }) as const),
      )
      const retries = pending.map(async (one, i) => {
        const outcome = attempted[i] as PromiseSettledResult<Result> // one for each
        outcomes[one.at] = outcome
        if (outcome.status === 'fulfilled') return []
        try {
          await router.backOff(one.attempts, outcome.reason)
          return [one]
        } catch (reason) {
          outcomes[one.at] = { status: 'rejected', reason }
          return []
        }
      })
      pending = (await Promise.all(retries)).flat()
    }
    return outcomes
  }

  async #attemptInOrder(pending: readonly Pending<Write>[], leaseId: string) {
    const { consensus, router } = this.#components
    const kind = this.#kind
    const all = pending.map(({ attempts, since, requestId: id, write, authorization }) => {
      const attempt: Attempt = attempts.next()
      return { write, authorization, attempt, left: countdown(attempt), name: { id, since: since(attempt) } }
    })
    const leader = router.remoteLeader()
    if (leader === undefined)
      return await runInOrder(consensus, all, async ({ write, name, left, authorization }, log) =>
        this.#runOnLeader(write, name, left(), { authorization, log, leaseId }, 0),
      )
    const requests = all.map((one) => this.#encode(one.write, one.name, one.attempt, one))
    const message = OrderedRequests.encode({ leaseId: requestIdToWire(leaseId), requests })
    const timeoutMs = Math.max(...all.map(({ attempt }) => attempt.timeoutMs))
    const response = await router.forward(leader, `${kind.method}/ordered`, message, { timeoutMs })
    return await Promise.allSettled(
      decodeOutcomes(response).map(async (result) => {
        try {
          return kind.decodeResult(result(), leader)
        } catch (error) {
          throw asRemoteFailure(error)
        }
      }),
    )
  }

  /** Handles a request forwarded by a member that believes this node to be the leader. */
  async #serve(
    bytes: Uint8Array,
    signal: AbortSignal,
    via?: Pick<Sender, 'log' | 'leaseId'>,
  ): Promise<Uint8Array> {
    // The member retries, by when this node has raised the level, or has given way to an older member.
    if (!this.#components.featureLevel.isServed) throw notLeader()
    const kind = this.#kind
    const { write, head } = await kind.receive(bytes)
    const request = { id: requestIdFromWire(head.requestId), since: head.sinceIndex }
    const { timeoutMs, sharer } = head
    const caller = { authorization: authorizationFromWire(head), sharer, ...via }
    const run = () => this.#runOnLeader(write, request, { timeoutMs, signal }, caller, bytes.length)
    // The lease holder's commit is never shed, because all waiters for the lease depend on it.
    const leaseId = via?.leaseId ?? request.id
    const isHolder = this.#components.writeLeases?.queues.isHolder(kind.leased?.(write) ?? '', leaseId)
    const shedder = isHolder ? undefined : kind.shedder?.(write)
    return kind.encodeResult(await (shedder?.run(run, sharer) ?? run()), write)
  }

  #runOnLeader(
    write: Write,
    request: RequestName,
    limits: CallLimits,
    { authorization, sharer, leaseId, log: ownLog = this.#components.consensus }: Sender,
    bytes: number,
  ): Promise<Result> {
    const schedule = (left: CallLimits, log: LeaderCall['log']): Promise<Result> =>
      this.#schedule(write, request, left, { authorization, log, sharer, leaseId }, bytes)
    if (!isBound(authorization.principal)) return schedule(limits, ownLog)
    return this.#reauthorized(authorization, limits, ownLog, schedule)
  }

  /** Runs a request whose caller's rights are in the log, and so may have been withdrawn. */
  async #reauthorized(
    authorization: Authorization,
    limits: CallLimits,
    log: Log,
    run: (limits: CallLimits, log: LeaderCall['log']) => Promise<Result>,
  ): Promise<Result> {
    const { consensus, identity } = this.#components
    const left = countdown(limits)
    // A new leader has every withdrawal in its log, but may not have applied them yet.
    if (consensus.isLeader && !consensus.inherited) await consensus.readIndex(limits)
    const settling = identity.settling()
    if (settling !== undefined) await waitWithin(left(), settling)
    const check = (): void => {
      if (!consensus.inherited) throw notLeader()
      identity.recheck(authorization)
    }
    check() // also now, so that the request does not wait in a queue first
    let hasProposed = false
    const result = await run(left(), {
      propose: (data, turn) => {
        hasProposed = true
        return log.propose(data, turn, check)
      },
    })
    if (!hasProposed || this.#kind.changesRights) return result
    // A withdrawal may have been in flight ahead of the entry, and the result can contain data from after it.
    try {
      await reauthorize(identity, authorization)
    } catch (error) {
      throw error instanceof DebrosError ? withheld(error) : error
    }
    return result
  }

  #schedule(
    write: Write,
    request: RequestName,
    limits: CallLimits,
    { sharer, leaseId = request.id, ...call }: LeaderCall & Pick<Sender, 'sharer' | 'leaseId'>,
    bytes: number,
  ): Promise<Result> {
    const { admission, writeLeases: { queues } = {} } = this.#components
    const kind = this.#kind
    if (sharer === undefined) admission.noteTrusted()
    const cost = sharer && kind.cost?.(write)
    const namespace = kind.leased?.(write)
    const isLeased = queues !== undefined && namespace !== undefined
    const run = (turn: Turn): Promise<Result> => {
      const running = kind.runOnLeader(write, request, turn, call)
      return isLeased ? queues.track(namespace, running) : running
    }
    const blocked = (left: () => CallLimits): Promise<void> | undefined =>
      isLeased
        ? queues.blocked({ share: namespace, caller: sharer?.caller, id: leaseId, bytes }, left)
        : undefined
    const unscheduled = (turn: CallLimits, left = countdown(turn)): Promise<Result> =>
      blocked(left)?.then(() => unscheduled(left(), left)) ?? run(turn)
    const isHolder = isLeased && queues.isHolder(namespace, request.id)
    const result =
      sharer === undefined || cost === undefined
        ? unscheduled(limits)
        : admission.propose(sharer, { ...cost, bytes }, limits, run, blocked)
    return isHolder ? result.finally(() => queues.release(namespace, request.id)) : result
  }
}

function withheld(cause: DebrosError): DebrosError {
  const message = `${cause.message}; the request was already in the log, and may have been applied`
  return new DebrosError(cause.code, message, { outcome: 'unknown', cause })
}
