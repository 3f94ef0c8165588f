/**
 * Sends the services' requests to the leader: all writes, and SQL reads that the leader serves. A write has an id, so it
 * can be retried after a lost response and is still applied once.
 */
import { countdown, type Sharer, withinLimits } from '../../base/index.ts'
import type { PeerAddress, Rpc } from '../../p2p/index.ts'
import { requestIdFromWire, requestIdToWire } from '../codec/command-codec.ts'
import type { PrincipalFields } from '../codec/principal-codec.ts'
import type { CallLimits, Consensus } from '../consensus.ts'
import type { Admission, Cost, LogSharer, Turn } from './admission.ts'
import { type CallerChecks, checkKey } from './forwarded.ts'
import type { LoadShedder } from './load-shedder.ts'
import { freshRequestId, sinceFirst } from './requests.ts'
import { Attempts, type Router } from './router.ts'
import type { WriteLeases } from './write-leases.ts'

interface ProposerComponents {
  readonly consensus: Consensus
  readonly router: Router
  readonly rpc: Rpc
  readonly admission: Admission
  readonly writeLeases?: Pick<WriteLeases, 'queues'>
  /** Rechecks callers' API keys and tokens. Required if writes are made on behalf of callers. */
  readonly identity?: CallerChecks['identity']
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

/** The leader's side of one kind of request. Released versions use these wire formats, so they must not change. */
export interface LeaderHandler<Write, Result> {
  /** The RPC method that forwards a request to the leader. */
  readonly method: string
  /** Runs on the leader: proposes a write or serves a read, and waits for the result. */
  readonly runOnLeader: (write: Write, request: RequestName, turn: Turn) => Promise<Result>
  /** The cost charged to a caller's fair share. Undefined if the request bypasses scheduling. */
  readonly cost?: (write: Write) => Cost | undefined
  /** The namespace whose write lease the request waits for. Undefined if it changes no database. */
  readonly leased?: (write: Write) => string | undefined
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
  readonly caller?: () => PrincipalFields
  /** The fair share that the request is charged to. @default none: the caller is trusted */
  readonly sharer?: LogSharer | undefined
  /** @default `write` */
  readonly kind?: 'read' | 'write'
}

const NO_HEAD: WriteHead = { requestId: new Uint8Array(), sinceIndex: 0, timeoutMs: 0 }

export class Proposer<Write, Result> {
  readonly #components: ProposerComponents
  readonly #kind: LeaderHandler<Write, Result>

  constructor(components: ProposerComponents, kind: LeaderHandler<Write, Result>) {
    this.#components = components
    this.#kind = kind
    components.rpc.handle(kind.method, 'member', (bytes, { signal }) => this.#serve(bytes, signal))
  }

  /** Runs the request on the leader, with retries. Rejects as {@link Router.backOff} does. */
  submit(write: Write, call: SubmitOptions, limits: CallLimits): Promise<Result> {
    const { sharer } = call
    if (sharer === undefined || call.kind === 'read') return this.#submit(write, call, limits, 0)
    const bytes = this.#kind.encode(write, NO_HEAD).length
    return this.#components.admission.hold(sharer, bytes, () => this.#submit(write, call, limits, bytes))
  }

  async #submit(write: Write, call: SubmitOptions, limits: CallLimits, bytes: number): Promise<Result> {
    const { consensus, router, identity } = this.#components
    const { requestId: id = freshRequestId(), since = sinceFirst(() => consensus.commitIndex) } = call
    const kind = this.#kind
    const attempts = new Attempts(call.kind ?? 'write', limits)
    for (let isRetry = false; ; isRetry = true) {
      let attempt = attempts.next()
      try {
        const leader = router.remoteLeader()
        if (leader === undefined) {
          // Recheck the caller's API key or token. This node may have accepted it before becoming leader, while it was
          // partitioned and unaware of a revocation.
          if ((isRetry || !consensus.inherited) && identity && call.caller) {
            const caller = call.caller()
            await withinLimits<void>(attempt, attempt.mayHaveHappened ? 'unknown' : 'not-applied', (done) => {
              checkKey(identity, caller).then(() => done(undefined), done)
            })
            attempt = attempts.next()
          }
          return await this.#runOnLeader(write, { id, since: since(attempt) }, attempt, call.sharer, bytes)
        }
        const { timeoutMs } = attempt
        const head = {
          requestId: requestIdToWire(id),
          sinceIndex: since(attempt),
          timeoutMs,
          sharer: call.sharer,
          ...call.caller?.(),
        }
        return kind.decodeResult(
          await router.forward(leader, kind.method, kind.encode(write, head), attempt),
          leader,
        )
      } catch (error) {
        await router.backOff(attempts, error)
      }
    }
  }

  /** Handles a request forwarded by a member that believes this node to be the leader. */
  async #serve(bytes: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const kind = this.#kind
    const { write, head } = await kind.receive(bytes)
    const request = { id: requestIdFromWire(head.requestId), since: head.sinceIndex }
    const { timeoutMs, sharer } = head
    const run = () => this.#runOnLeader(write, request, { timeoutMs, signal }, sharer, bytes.length)
    // The lease holder's commit is never shed, because all waiters for the lease depend on it.
    const isHolder = this.#components.writeLeases?.queues.isHolder(kind.leased?.(write) ?? '', request.id)
    const shedder = isHolder ? undefined : kind.shedder?.(write)
    return kind.encodeResult(await (shedder?.run(run, sharer) ?? run()), write)
  }

  #runOnLeader(
    write: Write,
    request: RequestName,
    limits: CallLimits,
    sharer: Sharer | undefined,
    bytes: number,
  ): Promise<Result> {
    const { admission, writeLeases: { queues } = {} } = this.#components
    const kind = this.#kind
    if (sharer === undefined) admission.noteTrusted()
    const cost = sharer && kind.cost?.(write)
    const namespace = kind.leased?.(write)
    const isLeased = queues !== undefined && namespace !== undefined
    const run = (turn: Turn): Promise<Result> => {
      const running = kind.runOnLeader(write, request, turn)
      return isLeased ? queues.track(namespace, running) : running
    }
    const blocked = (left: () => CallLimits): Promise<void> | undefined =>
      isLeased
        ? queues.blocked({ share: namespace, caller: sharer?.caller, id: request.id, bytes }, left)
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
