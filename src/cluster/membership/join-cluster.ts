/** The client side of joining a cluster: sends join requests, and retries them. */

import { setTimeout as sleep } from 'node:timers/promises'
import { DebrosError, errorMessage, type Logger, silentLogger, timerMs } from '../../base/index.ts'
import { environmentProxy, type SocksProxy } from '../../base/proxy/index.ts'
import {
  createIdentity,
  type JoinClientComponents,
  type JoinRequest,
  type JoinResponse,
  PeerHost,
  RpcService,
  requestJoin,
} from '../../p2p/index.ts'
import type { Member } from '../../raft/index.ts'
import { checkNoHttp, whyNotReached } from './reach.ts'

export type Accepted = Extract<JoinResponse, { type: 'accepted' }>

const JOIN_TIMEOUT_MS = 10_000

/** Failures that retrying will not fix. */
const PERMANENT_ERRORS = new Set([
  'JOIN_ADDRESS_IS_HTTP',
  'JOIN_ADDRESS_UNREACHABLE',
  'JOIN_SECRET_WRONG',
  'JOIN_CLUSTER_MISMATCH',
  'JOIN_CLUSTER_RECOVERED',
  'JOIN_VERSION_TOO_OLD',
  'JOIN_PEER_MISMATCH',
  'RAFT_CONFIG_REJECTED',
  // The other node requires a certificate, and this node has none.
  'RPC_FORBIDDEN',
])

export function isHopeless(error: unknown): boolean {
  return error instanceof DebrosError && PERMANENT_ERRORS.has(error.code) && !error.retryable
}

interface JoinInit {
  /** `host:port` of members, asked in turn and looked up again for each round. */
  readonly addresses: () => Promise<readonly string[]>
  readonly secret: string
  readonly request: Omit<JoinRequest, 'peerId'>
  readonly intervalMs: number
  /** Rounds over all addresses before giving up. */
  readonly attempts: number
  readonly signal: AbortSignal
}

/**
 * Asks until a member lets this node join. Rejects with `JOIN_FAILED` or `JOIN_ADDRESS_IS_HTTP`, or immediately
 * if retrying is pointless.
 */
export async function joinCluster(
  components: JoinClientComponents & { readonly logger: Logger; readonly proxy: SocksProxy | undefined },
  init: JoinInit,
): Promise<Accepted> {
  const { attempts, intervalMs, signal } = init
  let last: unknown
  let addresses: readonly string[] = []
  for (let attempt = 1; attempt <= attempts; attempt++) {
    if (attempt > 1) await sleep(timerMs(intervalMs), undefined, { signal })
    addresses = await init.addresses()
    for (const address of addresses) {
      try {
        return await askOnce(components, init, address)
      } catch (error) {
        last = error
        if (signal.aborted || isHopeless(error)) throw error
        if (attempt === 1) await checkNoHttp(address, error, signal, components.proxy)
        const fields = { address, attempt, error: whyNotReached(address, error) }
        // A first failure is no cause for a warning: nodes that start together often try to join before the first node
        // is up.
        if (attempt === 1) components.logger.info(fields, 'could not join the cluster yet; retrying')
        else
          components.logger.warn(
            fields,
            'could not join the cluster yet; check that a member is running at this address and has a leader',
          )
      }
    }
  }
  const why =
    last === undefined
      ? 'could not join: no node was found to join through'
      : `could not join through ${addresses.join(', ')}: ${whyNotReached(addresses.at(-1) ?? '', last)}. Is a member running there, and has the cluster a leader?`
  throw new DebrosError('JOIN_FAILED', why, { retryable: true, cause: last })
}

/**
 * Throws `JOIN_CLUSTER_OF_ONE` if this node is its cluster's only member, because joining another cluster would discard
 * its data.
 */
export function checkNotAlone(self: Member, members: readonly Member[]): void {
  if (members.length !== 1 || members[0]?.id !== self.id) return
  throw new DebrosError(
    'JOIN_CLUSTER_OF_ONE',
    `node ${self.id} is a cluster of its own and cannot join another one. Start it without addresses to join. ` +
      'To join as a new node instead, move its data directory aside, and keep it: it is the only copy of that data',
  )
}

/** Asks one member, and follows its redirects to the leader. */
export function askOnce(
  components: JoinClientComponents,
  { secret, request, signal }: Pick<JoinInit, 'secret' | 'request' | 'signal'>,
  address: string,
): Promise<Accepted> {
  return requestJoin(components, { address, secret, request, signal, timeoutMs: JOIN_TIMEOUT_MS })
}

/** Where a node may ask to join: configured addresses, and those found by discovery. */
export class JoinAddresses {
  readonly #given: readonly string[]
  readonly #discover: (() => Promise<readonly string[]>) | undefined
  readonly #logger: Logger
  /** The last discovery error, so that a repeated error is logged only once. Discovery runs about every second. */
  #lastFailure: string | undefined

  constructor(
    { logger }: { readonly logger: Logger },
    init: {
      readonly given: readonly string[]
      readonly discover: (() => Promise<readonly string[]>) | undefined
    },
  ) {
    this.#given = init.given
    this.#discover = init.discover
    this.#logger = logger
  }

  /** Whether any join addresses or a discovery method are configured. */
  get exist(): boolean {
    return this.#given.length > 0 || this.#discover !== undefined
  }

  /** The current addresses. If discovery fails, it adds none this time. */
  async now(): Promise<readonly string[]> {
    if (this.#discover === undefined) return this.#given
    try {
      const found = await this.#discover()
      this.#lastFailure = undefined
      return [...new Set([...this.#given, ...found])]
    } catch (error) {
      const reason = errorMessage(error)
      if (reason !== this.#lastFailure)
        this.#logger.warn({ error: reason }, 'node discovery failed; retrying')
      this.#lastFailure = reason
      return this.#given
    }
  }
}

const LOOKUP_TIMEOUT_MS = 5_000

/**
 * Tests whether a stopped node could join: asks the node at this address for the members, using the cluster's secret.
 * Rejects as joining would, for example with
 * `PEER_UNREACHABLE`, `JOIN_SECRET_WRONG` or `JOIN_ADDRESS_IS_HTTP`.
 */
export async function tryMember(
  { address, secret }: { readonly address: string; readonly secret: string },
  { logger = silentLogger }: { readonly logger?: Logger } = {},
): Promise<readonly { readonly id: string; readonly address: string }[]> {
  const identity = await createIdentity()
  const proxy = environmentProxy()
  await using host = new PeerHost(
    { identity, logger, ...(proxy && { proxy }) },
    { listenAddresses: [], nodeAddress: '127.0.0.1:0' },
  )
  await host.start()
  const rpc = new RpcService({ host, members: { has: () => false }, logger })
  const request = {
    nodeId: 'doctor',
    address: host.nodeAddress,
    voter: false,
    lookup: true,
    clusterId: undefined,
  }
  try {
    return (await requestJoin({ host, rpc }, { address, secret, request, timeoutMs: LOOKUP_TIMEOUT_MS }))
      .members
  } catch (error) {
    await checkNoHttp(address, error, new AbortController().signal, proxy)
    throw error
  } finally {
    await rpc.stop()
  }
}
