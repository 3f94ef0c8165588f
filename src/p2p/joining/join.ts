/** Both sides of joining a cluster. join-proof.ts describes the exchange. */
import { randomBytes } from 'node:crypto'
import { DebrosError, type Logger } from '../../base/index.ts'
import {
  decodeFrame,
  JoinChallengeRequest,
  JoinChallengeResponse,
  JoinProofRequest,
  JoinProofResponse,
  malformed,
  JoinResponse as WireJoinResponse,
} from '../../wire/index.ts'
import { JOIN_DEFAULTS } from '../defaults.ts'
import type { RpcService } from '../rpc.ts'
import type { Rpc, RpcContext } from '../types.ts'
import {
  encodeJoinRequest,
  type JoinRequest,
  type JoinResponse,
  joinRequestFromWire,
  joinResponseFromWire,
  joinResponseToWire,
  type WaitingNode,
} from './join-codec.ts'
import {
  type JoinExchange,
  joinerProof,
  memberProof,
  NONCE_BYTES,
  openCredentials,
  proofsEqual,
  sealCredentials,
} from './join-proof.ts'

interface JoinServerComponents {
  readonly rpc: Rpc
  /** This node's own peer id, which is part of every proof. */
  readonly host: { readonly peerId: string }
  readonly logger: Logger
}

interface JoinServerInit {
  /** The cluster's secret, which should be long and random. Undefined while this node does not have it. */
  readonly secret: () => string | undefined
  /**
   * Handles a request whose sender has proven that it knows the secret. Any DebrosError thrown here is returned to the
   * joining node.
   */
  readonly onJoin: (request: JoinRequest, context: RpcContext) => Promise<JoinResponse>
}

const CHALLENGE_METHOD = 'join/challenge'
const REQUEST_METHOD = 'join/request'

/**
 * Serves join requests from nodes that prove knowledge of the secret. A wrong proof fails with `JOIN_SECRET_WRONG`, and
 * too many from one peer or address with `JOIN_RATE_LIMITED`.
 */
export function createJoinServer(components: JoinServerComponents, init: JoinServerInit): void {
  const server = new JoinServer(components, init)
  components.rpc.handle(CHALLENGE_METHOD, 'anyone', (request, context) => server.challenge(request, context))
  components.rpc.handle(REQUEST_METHOD, 'anyone', (request, context) => server.request(request, context))
}

class JoinServer {
  readonly #components: JoinServerComponents
  readonly #init: JoinServerInit
  readonly #challenges = new ChallengeTable({
    lifetimeMs: JOIN_DEFAULTS.challengeLifetimeMs,
    challengesMax: JOIN_DEFAULTS.challengesMax,
    challengesPerHostMax: JOIN_DEFAULTS.challengesPerHostMax,
  })
  readonly #peerFailures = new FailureLimiter({
    failuresMax: JOIN_DEFAULTS.failuresPerPeerMax,
    windowMs: JOIN_DEFAULTS.failureWindowMs,
  })
  readonly #hostFailures = new FailureLimiter({
    failuresMax: JOIN_DEFAULTS.failuresPerHostMax,
    windowMs: JOIN_DEFAULTS.failureWindowMs,
  })

  constructor(components: JoinServerComponents, init: JoinServerInit) {
    this.#components = components
    this.#init = init
  }

  async challenge(bytes: Uint8Array, context: RpcContext): Promise<Uint8Array> {
    this.#checkRate(context)
    const { joinerNonce } = decodeFrame('join challenge', () => JoinChallengeRequest.decode(bytes))
    if (joinerNonce.length !== NONCE_BYTES) throw malformed('the length of a nonce')
    const memberNonce = this.#challenges.issue(context.peerId, context.remoteHost, joinerNonce)
    if (memberNonce === undefined) {
      throw new DebrosError('RPC_BUSY', 'too many nodes are joining', { retryable: true })
    }
    return JoinChallengeResponse.encode({ memberNonce })
  }

  async request(bytes: Uint8Array, context: RpcContext): Promise<Uint8Array> {
    this.#checkRate(context)
    const { joinerNonce, memberNonce, proof, request } = decodeFrame('join proof', () =>
      JoinProofRequest.decode(bytes),
    )
    const secret = this.#init.secret()
    if (secret === undefined) {
      throw new DebrosError(
        'JOIN_SECRET_UNKNOWN',
        'the member that was asked has no valid copy of the cluster secret; see its log',
        { retryable: true },
      )
    }
    const exchange: JoinExchange = {
      joinerNonce,
      memberNonce,
      joinerPeerId: context.peerId,
      memberPeerId: this.#components.host.peerId,
      request,
    }
    if (!this.#challenges.take(context.peerId, joinerNonce, memberNonce)) {
      this.#countFailure(context)
      throw new DebrosError('JOIN_CHALLENGE_EXPIRED', 'the challenge is unknown, used or too old', {
        retryable: true,
      })
    }
    if (!proofsEqual(proof, joinerProof(secret, exchange))) {
      this.#countFailure(context)
      const { peerId, remoteHost } = context
      this.#components.logger.warn(
        { peerId, remoteHost },
        'rejected a join request: wrong cluster secret; give the joining node the secret of this cluster',
      )
      throw new DebrosError(
        'JOIN_SECRET_WRONG',
        'the cluster secret is wrong: copy cluster.secret from the data directory of a member',
      )
    }
    const asked = joinRequestFromWire(request, context.peerId, (sealed) =>
      openCredentials(secret, exchange, sealed),
    )
    const answer = await this.#init.onJoin(asked, context)
    const response = WireJoinResponse.encode(joinResponseToWire(answer))
    return JoinProofResponse.encode({ response, proof: memberProof(secret, exchange, response) })
  }

  #checkRate({ peerId, remoteHost }: RpcContext): void {
    if (!this.#peerFailures.refuses(peerId) && !this.#hostFailures.refuses(remoteHost)) return
    throw new DebrosError('JOIN_RATE_LIMITED', 'too many failed attempts to join; try again later', {
      retryable: true,
    })
  }

  #countFailure({ peerId, remoteHost }: RpcContext): void {
    this.#peerFailures.fail(peerId)
    this.#hostFailures.fail(remoteHost)
  }
}

interface ChallengeTableInit {
  readonly lifetimeMs: number
  /** The maximum number of outstanding challenges, in total and per address. */
  readonly challengesMax: number
  readonly challengesPerHostMax: number
  /** Monotonic milliseconds. @default performance.now */
  readonly now?: () => number
}

interface Challenge {
  readonly peerId: string
  readonly host: string
  readonly joinerNonce: Uint8Array
  readonly expiresMs: number
}

/**
 * Nonces that were issued but not yet used, bounded to limit the server's memory. Each is single-use, and bound to the
 * peer id and joiner nonce of the request that obtained it.
 */
export class ChallengeTable {
  readonly #init: ChallengeTableInit
  readonly #now: () => number
  /** Outstanding challenges, keyed by nonce, oldest first. */
  readonly #challenges = new Map<string, Challenge>()

  constructor(init: ChallengeTableInit) {
    this.#init = init
    this.#now = init.now ?? (() => performance.now())
  }

  get size(): number {
    return this.#challenges.size
  }

  /**
   * Issues a nonce, or returns undefined if too many are outstanding. If one address requests too many, its oldest
   * nonce is evicted.
   */
  issue(peerId: string, host: string, joinerNonce: Uint8Array): Uint8Array | undefined {
    this.#dropExpired()
    const own = [...this.#challenges].filter(([, challenge]) => challenge.host === host)
    const [oldest] = own
    if (oldest !== undefined && own.length >= this.#init.challengesPerHostMax)
      this.#challenges.delete(oldest[0])
    if (this.#challenges.size >= this.#init.challengesMax) return undefined
    const nonce = randomBytes(NONCE_BYTES)
    const expiresMs = this.#now() + this.#init.lifetimeMs
    this.#challenges.set(nonce.toString('hex'), { peerId, host, joinerNonce, expiresMs })
    return nonce
  }

  /**
   * Consumes a nonce. Returns false if it has expired, was already used, or was not issued for this `peerId` and
   * `joinerNonce`.
   */
  take(peerId: string, joinerNonce: Uint8Array, nonce: Uint8Array): boolean {
    this.#dropExpired()
    const key = Buffer.from(nonce).toString('hex')
    const challenge = this.#challenges.get(key)
    if (challenge === undefined || challenge.peerId !== peerId) return false
    this.#challenges.delete(key)
    return Buffer.from(joinerNonce).equals(challenge.joinerNonce)
  }

  #dropExpired(): void {
    const nowMs = this.#now()
    for (const [key, challenge] of this.#challenges) {
      if (challenge.expiresMs > nowMs) return
      this.#challenges.delete(key)
    }
  }
}

interface FailureLimiterInit {
  readonly failuresMax: number
  readonly windowMs: number
  /** Monotonic milliseconds. @default performance.now */
  readonly now?: () => number
}

const KEYS_MAX = 10_000

/** Rate-limits guesses at the secret: a peer or address with too many failures is rejected until its time window ends. */
export class FailureLimiter {
  readonly #init: FailureLimiterInit
  readonly #now: () => number
  /** The failure count and time window of each peer or address, oldest window first. */
  readonly #windows = new Map<string, { failures: number; readonly endsMs: number }>()

  constructor(init: FailureLimiterInit) {
    this.#init = init
    this.#now = init.now ?? (() => performance.now())
  }

  refuses(key: string): boolean {
    this.#dropEnded()
    return (this.#windows.get(key)?.failures ?? 0) >= this.#init.failuresMax
  }

  fail(key: string): void {
    this.#dropEnded()
    const window = this.#windows.get(key)
    if (window !== undefined) {
      window.failures += 1
      return
    }
    if (this.#windows.size >= KEYS_MAX) this.#windows.delete(this.#windows.keys().next().value ?? '')
    this.#windows.set(key, { failures: 1, endsMs: this.#now() + this.#init.windowMs })
  }

  #dropEnded(): void {
    const nowMs = this.#now()
    for (const [key, window] of this.#windows) {
      if (window.endsMs > nowMs) return
      this.#windows.delete(key)
    }
  }
}

export interface JoinClientComponents {
  readonly rpc: Pick<RpcService, 'call' | 'callAddress'>
  /** This node's own peer id, which is part of every proof. */
  readonly host: { readonly peerId: string }
}

interface JoinOptions {
  /** `host:port` of any member. */
  readonly address: string
  readonly secret: string
  readonly request: Omit<JoinRequest, 'peerId'>
  /** Called with the peer id of each node contacted. The result or error comes from the last one. */
  readonly onAsked?: (peerId: string) => void
  /** Timeout for the whole join, including redirects. */
  readonly timeoutMs: number
  readonly signal?: AbortSignal
}

/**
 * Sends a join request to a member, following redirects to the leader. The responding node must prove that it knows
 * the secret. Joining is idempotent, so both retryable failures and unknown outcomes can be retried.
 *
 * Errors: `JOIN_SECRET_WRONG` (on either side), `JOIN_RATE_LIMITED`, `JOIN_CHALLENGE_EXPIRED`,
 * `JOIN_TOO_MANY_REDIRECTS`, those of the leader's `onJoin`, and those of an RPC call.
 */
export async function requestJoin(
  components: JoinClientComponents,
  options: JoinOptions,
): Promise<Extract<JoinResponse, { type: 'accepted' }>> {
  const deadlineMs = performance.now() + options.timeoutMs
  let target: { readonly address: string; readonly peerId?: string } = { address: options.address }
  for (let redirects = 0; redirects <= JOIN_DEFAULTS.redirectsMax; redirects += 1) {
    const response = await askMember(components, options, target, deadlineMs)
    if (response.type === 'accepted') return response
    if (response.type === 'waiting') throw malformed('a join response that neither accepts nor redirects')
    target = response.leader
  }
  throw new DebrosError('JOIN_TOO_MANY_REDIRECTS', 'the members do not agree on who leads', {
    retryable: true,
  })
}

/**
 * Queries the state of a node that is waiting to bootstrap a cluster. The request must set `founding`. Fails with the
 * same errors as {@link requestJoin}.
 */
export async function askWaiting(
  components: JoinClientComponents,
  options: JoinOptions,
): Promise<WaitingNode> {
  const deadlineMs = performance.now() + options.timeoutMs
  const response = await askMember(components, options, { address: options.address }, deadlineMs)
  if (response.type !== 'waiting') throw malformed('the answer to a node that waits')
  return response
}

async function askMember(
  { rpc, host }: JoinClientComponents,
  options: JoinOptions,
  target: { readonly address: string; readonly peerId?: string },
  deadlineMs: number,
): Promise<JoinResponse> {
  const { address } = target
  const callOptions = (): { timeoutMs: number; signal?: AbortSignal } => ({
    timeoutMs: Math.max(1, Math.ceil(deadlineMs - performance.now())),
    signal: options.signal,
  })
  const joinerNonce = randomBytes(NONCE_BYTES)
  const ask = JoinChallengeRequest.encode({ joinerNonce })
  const challenged =
    target.peerId === undefined
      ? await rpc.callAddress(address, CHALLENGE_METHOD, ask, callOptions())
      : {
          peerId: target.peerId,
          response: await rpc.call({ address, peerId: target.peerId }, CHALLENGE_METHOD, ask, callOptions()),
        }
  const { memberNonce } = decodeFrame('join challenge', () =>
    JoinChallengeResponse.decode(challenged.response),
  )
  if (memberNonce.length !== NONCE_BYTES) throw malformed('the length of a nonce')

  const { peerId } = challenged
  options.onAsked?.(peerId)
  const { secret } = options
  const parties = { joinerNonce, memberNonce, joinerPeerId: host.peerId, memberPeerId: peerId }
  const request = encodeJoinRequest({ ...options.request, peerId: host.peerId }, (credentials) =>
    sealCredentials(secret, parties, credentials),
  )
  const exchange: JoinExchange = { ...parties, request }
  const proof = joinerProof(secret, exchange)
  const bytes = JoinProofRequest.encode({ joinerNonce, memberNonce, proof, request })
  const answer = await rpc.call({ peerId, address }, REQUEST_METHOD, bytes, callOptions())
  const { response, proof: theirProof } = decodeFrame('join proof', () => JoinProofResponse.decode(answer))
  if (!proofsEqual(theirProof, memberProof(secret, exchange, response))) {
    throw new DebrosError(
      'JOIN_SECRET_WRONG',
      `the node at ${address} has another cluster secret: give all nodes the same`,
    )
  }
  return joinResponseFromWire(response)
}
