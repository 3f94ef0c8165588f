/**
 * Verifies that members can dial a node at its advertised address, before that address enters the membership. With an
 * unreachable address, such as 127.0.0.1 on another machine, the cluster would lose the voter as soon as the voter's
 * outbound connections closed.
 */

import http from 'node:http'
import https from 'node:https'
import { networkInterfaces } from 'node:os'
import { isLoopback } from '../../api/access/index.ts'
import {
  CONNECTING,
  DebrosError,
  errorMessage,
  formatDuration,
  hasErrorCode,
  parseHostPort,
} from '../../base/index.ts'
import type { SocksProxy } from '../../base/proxy/index.ts'
import type { PeerHost, RpcContext, RpcService } from '../../p2p/index.ts'
import type { Member } from '../../raft/index.ts'
import { checkName, decodeFrame, ReachRequest } from '../../wire/index.ts'

/** The dial timeout, which leaves time to retransmit two lost packets. */
const DIAL_TIMEOUT_MS = 4_000
const ASK_TIMEOUT_MS = DIAL_TIMEOUT_MS + 1_000

const METHOD = 'member/reach'
const ADDRESS_METHOD = 'member/address'
const ADDRESS_TIMEOUT_MS = 1_000

export interface ReachComponents {
  readonly host: Pick<PeerHost, 'connectAddress'>
  readonly rpc: Pick<RpcService, 'handle' | 'call'>
}

const ITSELF = 'it finds itself there'
const REFUSED = 'connection refused'

type Target = Pick<Member, 'id' | 'peerId' | 'address'>

export class Reach {
  readonly #components: ReachComponents
  readonly #self: Target

  constructor(components: ReachComponents, self: Target) {
    this.#components = components
    this.#self = self
    components.rpc.handle(METHOD, 'member', async (request, { peerId, signal }: RpcContext) => {
      const { nodeId: id, address } = decodeFrame('reach request', () => ReachRequest.decode(request))
      await this.check({ id, peerId, address: checkName(address, 'address') }, signal)
      return new Uint8Array()
    })
    components.rpc.handle(ADDRESS_METHOD, 'member', async () => Buffer.from(self.address))
  }

  /**
   * The address that the process with this member's key advertises, if it responds. The key alone cannot tell a member
   * from a copy of its directory. Nor can dialing, because one process may be reachable at its old and its new address.
   */
  async advertisedBy(member: Target): Promise<string | undefined> {
    try {
      const limits = { timeoutMs: ADDRESS_TIMEOUT_MS }
      const response = await this.#components.rpc.call(member, ADDRESS_METHOD, new Uint8Array(), limits)
      return Buffer.from(response).toString()
    } catch {
      return undefined
    }
  }

  /** Throws `JOIN_ADDRESS_UNREACHABLE` unless the node with this peer id responds at the address. */
  async check({ id, peerId, address }: Target, signal?: AbortSignal): Promise<void> {
    const limit = AbortSignal.timeout(DIAL_TIMEOUT_MS)
    let found: string
    let isCertain = true
    try {
      const options = { signal: signal === undefined ? limit : AbortSignal.any([signal, limit]) }
      const { remotePeer } = await this.#components.host.connectAddress(address, options)
      if (remotePeer.toString() === peerId) return
      found = 'another node responds there'
    } catch (error) {
      signal?.throwIfAborted()
      found = whatHappened(error, limit)
      isCertain = found === ITSELF || found === REFUSED
    }
    const { id: by, address: from } = this.#self
    throw new DebrosError(
      'JOIN_ADDRESS_UNREACHABLE',
      `node ${by} at ${from} cannot reach node ${id} at ${address}: ${found}. Start ${id} with an address at which ` +
        'every member reaches it: --adv-addr (with the flags of rqlited: -raft-addr or -raft-adv-addr)',
      // A definite failure on a loopback address is not retryable: no firewall or DNS change could fix it.
      { retryable: !(isCertain && isLocal(address)) },
    )
  }

  /** Asks other members to check this node's address. Succeeds if none of them can perform the check. */
  async checkSelf(others: readonly Target[], signal: AbortSignal): Promise<void> {
    const { id: nodeId, address } = this.#self
    const request = ReachRequest.encode({ nodeId, address })
    for (const other of others) {
      try {
        await this.#components.rpc.call(other, METHOD, request, { timeoutMs: ASK_TIMEOUT_MS, signal })
        return
      } catch (error) {
        if (error instanceof DebrosError && error.code === 'JOIN_ADDRESS_UNREACHABLE') throw error
      }
    }
  }
}

/**
 * Throws `JOIN_ADDRESS_UNREACHABLE` if the joining node is on another machine, but members advertise loopback
 * addresses, which it could not reach. `remoteHost` is the host that the node connects from.
 */
export function checkMembersReachable(nodeId: string, remoteHost: string, members: readonly Target[]): void {
  if (isOnThisMachine(remoteHost)) return
  const local = members.filter((member) => member.id !== nodeId && isLocal(member.address))
  if (local.length === 0) return
  const list = local.map(({ id, address }) => `${id} (${address})`).join(', ')
  throw new DebrosError(
    'JOIN_ADDRESS_UNREACHABLE',
    `node ${nodeId} at ${remoteHost} could not reach ${list}, because only processes on the same machine can. First ` +
      'restart them with an address that works for all: --adv-addr (with the flags of rqlited: -raft-addr)',
    { retryable: true },
  )
}

/** Describes why a request to another node's address failed. */
export function whyNotReached(address: string, error: unknown): string {
  const isUnreachable = error instanceof DebrosError && error.code === 'PEER_UNREACHABLE'
  if (!isUnreachable || !isRefused(error)) return errorMessage(error)
  const hint = 'If a member runs there, start it with --adv-addr, so that it listens for other machines'
  return `${address}: ${REFUSED}${isLocal(address) ? '' : `. ${hint}`}`
}

function isLocal(address: string): boolean {
  const host = parseHostPort(address)?.host ?? ''
  return host === 'localhost' || isLoopback(host)
}

function isOnThisMachine(host: string): boolean {
  if (isLoopback(host)) return true
  const plain = host.replace(/^::ffff:(?=\d+\.)/i, '')
  return Object.values(networkInterfaces()).some((one) => one?.some(({ address }) => address === plain))
}

function whatHappened(error: unknown, limit: AbortSignal): string {
  if (error instanceof DebrosError && error.code === 'PEER_IS_SELF') return ITSELF
  if (isRefused(error)) return REFUSED
  return limit.aborted ? `no response within ${formatDuration(DIAL_TIMEOUT_MS)}` : errorMessage(error)
}

function isRefused(error: unknown): boolean {
  if (error instanceof AggregateError) return error.errors.every(isRefused)
  return hasErrorCode(error, 'ECONNREFUSED') || (error instanceof Error && isRefused(error.cause))
}

const PROBE_TIMEOUT_MS = 1_000

/** Error codes that only a node-to-node listener returns. */
const PEER_ERROR_CODE = /^(?:JOIN|RAFT|RPC)_/

/**
 * Detects the common mistake of using the HTTP API's address as a join address. Call this after joining has failed with
 * `error`. Throws `JOIN_ADDRESS_IS_HTTP` if the address responds to HTTP.
 */
export async function checkNoHttp(
  address: string,
  error: unknown,
  signal: AbortSignal,
  proxy: SocksProxy | undefined,
): Promise<void> {
  // The probe is too brief for a proxy, and must not bypass it.
  if (proxy?.takes(parseHostPort(address)?.host ?? '')) return
  if (error instanceof DebrosError && PEER_ERROR_CODE.test(error.code)) return
  const answers = await Promise.all([
    answersHttp(address, 'http', signal),
    answersHttp(address, 'https', signal),
  ])
  if (!answers.includes(true)) return
  throw new DebrosError(
    'JOIN_ADDRESS_IS_HTTP',
    `${address} is the address of an HTTP API; give the Raft address of a member, host:port of its node-to-node listener`,
  )
}

function answersHttp(address: string, scheme: 'http' | 'https', signal: AbortSignal): Promise<boolean> {
  const target = parseHostPort(address)
  if (target === undefined) return Promise.resolve(false)
  const limit = AbortSignal.any([signal, AbortSignal.timeout(PROBE_TIMEOUT_MS)])
  return new Promise((resolve) => {
    const options = { ...CONNECTING, ...target, path: '/readyz', signal: limit, agent: false }
    // The server is untrusted, so send it nothing but this probe. A debros node responds to it immediately.
    const request =
      scheme === 'http' ? http.get(options) : https.get({ ...options, rejectUnauthorized: false })
    request.on('response', (response) => {
      response.destroy()
      resolve(true)
    })
    request.on('error', () => resolve(false))
  })
}
