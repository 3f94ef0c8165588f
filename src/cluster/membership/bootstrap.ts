/**
 * Decides which of several nodes that are started together bootstraps the cluster. Exactly one does, and the others
 * join. In each round, a node asks every address it knows, configured or reported by other nodes:
 *
 *   a member responds                join through it
 *   enough other nodes are waiting   the one with the lowest id claims the bootstrap: it generates a cluster id
 *                                    and asks the others, one after the other, to consent
 *   enough of them have consented    it records on disk that it bootstraps the cluster, and does so
 *
 * Enough means at least the expected number of nodes, and always a majority of the configured addresses. A node
 * counts itself towards the majority only if its own address is configured. So two bootstraps would need the
 * consent of the same node, and a node consents to one at a time. It records its consent on disk, and does not
 * consent while it has a claim of its own. It does not consent to a second claim by the same node either, because
 * the first request may arrive last.
 *
 * The id of a failed claim is never used again. A node that consented to it is free again once the claimer
 * itself, asked after the consent, no longer makes this claim. A claimer that crashes before it has recorded the
 * bootstrap has claimed nothing.
 *
 * If all nodes bootstrapped with a list of members instead, two lists could each find a majority as soon as there are
 * more nodes than expected. And the lowest id alone decides nothing, because it depends on who has been heard.
 */
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Authorizer, Credentials } from '../../api/access/index.ts'
import { assert, DebrosError, errorMessage, formatDuration, type Logger } from '../../base/index.ts'
import type { JoinRequest, WaitingNode } from '../../p2p/index.ts'
import type { FoundingRecord, Member } from '../../raft/index.ts'
import { type Accepted, isHopeless } from './join-cluster.ts'
import { joinNotAuthorized } from './join-responder.ts'
import { whyNotReached } from './reach.ts'

/** The maximum number of addresses to learn from other nodes, in addition to the configured ones. */
const REPORTED_ADDRESSES_MAX = 64

/** How many rounds a node waits for a peer with a lower id to initiate the bootstrap, before initiating it itself. */
const PATIENCE_ROUNDS = 5

/** The response from another node that is waiting to bootstrap. */
export interface Heard {
  /** The peer's key, authenticated by the connection. */
  readonly peerId: string
  readonly waiting: WaitingNode
}

interface Present extends Heard {
  readonly address: string
  /** Whether the address is configured, rather than reported by another node. */
  readonly listed: boolean
}

export type BootstrapQuestion =
  | { readonly founding: 'notify' }
  | { readonly founding: 'claim'; readonly foundingId: string }

interface BootstrapComponents {
  readonly store: {
    readBootstrap(): Promise<FoundingRecord | undefined>
    writeBootstrap(record: FoundingRecord | undefined): Promise<void>
  }
  readonly ask: (address: string, question: BootstrapQuestion) => Promise<Heard>
  /** Joins through members at these addresses. Rejects if that fails. */
  readonly join: (addresses: readonly string[]) => Promise<Accepted>
  readonly authorizer: Authorizer
  readonly logger: Logger
}

interface BootstrapInit {
  readonly self: Member
  /** The credentials that this node presents. @default none */
  readonly credentials?: Credentials | undefined
  /** The addresses of all nodes, looked up again for each round. This node's own may be among them. */
  readonly addresses: () => Promise<readonly string[]>
  readonly expect: number
  readonly timeoutMs: number
  /** The pause between two rounds. */
  readonly roundMs: number
  readonly signal: AbortSignal
  /** Generates a cluster id. @default a random id */
  readonly newId?: () => string
  /** Sleeps between rounds. @default a timer */
  readonly pause?: (ms: number) => Promise<unknown>
}

export type BootstrapOutcome =
  | { readonly type: 'bootstraps'; readonly clusterId: string }
  | { readonly type: 'joined'; readonly accepted: Accepted }

export class Bootstrap {
  readonly #components: BootstrapComponents
  readonly #init: BootstrapInit
  /** The configured addresses, as of this round. */
  #listed: readonly string[] = []
  /** Addresses reported by other waiting nodes. */
  readonly #reported = new Set<string>()
  /** This node's address, and those that resolved to this node in this round. DNS may resolve differently next time. */
  #own = new Set<string>()
  /** The bootstrap that this node has consented to. The object is replaced only when the consent changes. */
  #consent: FoundingRecord | undefined
  #claim: string | undefined
  /** Tail of the promise chain that serializes changes to which bootstrap this node has agreed to. */
  #last: Promise<unknown> = Promise.resolve()
  #roundsWaited = 0
  /** This round's failure reasons, by address. */
  #failures = new Map<string, string>()
  /** The failures already logged, across all rounds. */
  readonly #loggedFailures = new Set<string>()
  /** Why the most recently found member rejected this node's join request. */
  #refusal: string | undefined

  constructor(components: BootstrapComponents, init: BootstrapInit) {
    this.#components = components
    this.#init = init
  }

  /** Reads the consent given before a restart. Call this first. */
  async open(): Promise<void> {
    this.#consent = await this.#components.store.readBootstrap()
  }

  /**
   * Runs rounds until this node bootstraps or joins a cluster. Rejects with `BOOTSTRAP_TIMEOUT`, or immediately on a
   * permanent error.
   */
  async run(): Promise<BootstrapOutcome> {
    const { timeoutMs, roundMs, signal, pause = (ms) => sleep(ms, undefined, { signal }) } = this.#init
    const deadlineMs = performance.now() + timeoutMs
    for (;;) {
      const consent = this.#consent
      this.#listed = await this.#init.addresses()
      const present = await this.#askAll()
      const members = present.filter(({ waiting }) => waiting.member)
      if (members.length > 0) {
        const accepted = await this.#join(members)
        if (accepted !== undefined) return { type: 'joined', accepted }
      } else {
        await this.#release(consent, present)
        const clusterId = await this.#claimIfDue(present)
        if (clusterId !== undefined) return { type: 'bootstraps', clusterId }
      }
      signal.throwIfAborted()
      if (performance.now() > deadlineMs) throw this.#timedOut(present)
      await pause(roundMs)
    }
  }

  /** Handles a request from another node that is waiting to bootstrap. */
  async answer(request: JoinRequest): Promise<WaitingNode> {
    const { credentials, nodeId, address, founding, foundingId } = request
    if (!this.#components.authorizer.allows(credentials, 'join')) {
      throw joinNotAuthorized(nodeId, 'join')
    }
    if (this.#reported.size < REPORTED_ADDRESSES_MAX) this.#reported.add(address)
    if (founding === 'claim' && foundingId !== undefined) {
      await this.#exclusive(() =>
        this.#consentTo({ clusterId: foundingId, founder: request.peerId, address }),
      )
    }
    const id = this.#claim ?? this.#consent?.clusterId
    return { type: 'waiting', nodeId: this.#init.self.id, foundingId: id, member: false }
  }

  async #consentTo(wanted: FoundingRecord): Promise<void> {
    if (this.#claim !== undefined || this.#consent !== undefined) return
    await this.#components.store.writeBootstrap(wanted)
    this.#consent = wanted
  }

  #exclusive<T>(run: () => Promise<T>): Promise<T> {
    const done = this.#last.then(run)
    this.#last = done.catch(() => {})
    return done
  }

  async #askAll(): Promise<Present[]> {
    const byKey = new Map<string, Present>()
    const self = normal(this.#init.self.address)
    const own = new Set([self])
    const listed = new Set(this.#listed.map(normal))
    // If this node has consented to another node's bootstrap, always poll that node. Only its response can show that
    // the bootstrap was abandoned, or let this node join.
    const founder = this.#consent === undefined ? [] : [this.#consent.address]
    const known = new Set([...this.#listed, ...founder, ...this.#reported])
    const addresses = [...known].filter((address) => normal(address) !== self)
    this.#failures = new Map()
    const asked = addresses.map(async (address) => {
      try {
        const heard = await this.#components.ask(address, { founding: 'notify' })
        if (heard.peerId === this.#init.self.peerId) {
          own.add(normal(address))
          return
        }
        const isListed = listed.has(normal(address))
        if (isListed || !byKey.has(heard.peerId)) {
          byKey.set(heard.peerId, { ...heard, address, listed: isListed })
        }
      } catch (error) {
        this.#init.signal.throwIfAborted()
        this.#throwIfPermanent(error, address)
        this.#recordFailure(address, error)
      }
    })
    await Promise.all(asked)
    this.#own = own
    return [...byKey.values()]
  }

  /**
   * Throws if the error shows that this node is misconfigured, which no retry fixes. Rejected credentials do not count
   * if they are valid in this node's own credentials file, because the peer's file may be the wrong one.
   */
  #throwIfPermanent(error: unknown, address?: string): void {
    const { authorizer } = this.#components
    const { credentials } = this.#init
    const refusal = error instanceof DebrosError && error.code === 'JOIN_FAILED' ? error.cause : error
    const isBarred =
      refusal instanceof DebrosError &&
      refusal.code === 'JOIN_NOT_AUTHORIZED' &&
      !authorizer.allows(credentials, 'join')
    if (!isBarred && !isHopeless(error)) return
    if (address === undefined || !(refusal instanceof DebrosError)) throw refusal
    throw new DebrosError(refusal.code, `${address} responded: ${refusal.message}`, { cause: refusal })
  }

  /** Logs each failure once. A node that is not up yet is normal; any other failure needs an operator. */
  #recordFailure(address: string, error: unknown): void {
    const reason = whyNotReached(address, error)
    this.#failures.set(address, reason)
    const told = `${address} ${reason}`
    if (this.#loggedFailures.has(told)) return
    this.#loggedFailures.add(told)
    const isAbsent = error instanceof DebrosError && error.retryable
    const { logger } = this.#components
    const fields = { address, error: reason }
    if (isAbsent) logger.info(fields, 'waiting for a peer to bootstrap the cluster')
    else
      logger.warn(
        fields,
        'a peer rejected the bootstrap request; retrying. Check the configuration of both nodes',
      )
  }

  async #join(members: readonly Present[]): Promise<Accepted | undefined> {
    try {
      return await this.#components.join(members.map(({ address }) => address))
    } catch (error) {
      this.#init.signal.throwIfAborted()
      this.#throwIfPermanent(error)
      this.#refusal = errorMessage(error)
      this.#components.logger.info({ error: this.#refusal }, 'could not join the cluster yet; retrying')
      return undefined
    }
  }

  /**
   * Withdraws this node's consent to another node's bootstrap, if that node's response shows that it has abandoned the
   * attempt. A response that predates the consent proves nothing, so `before` must be the consent as of before this
   * round's requests. That consent is still in force, because only this method withdraws it.
   */
  async #release(before: FoundingRecord | undefined, present: readonly Present[]): Promise<void> {
    if (before === undefined) return
    const founder = present.find(({ peerId }) => peerId === before.founder)
    if (founder === undefined || founder.waiting.foundingId === before.clusterId) return
    await this.#exclusive(async () => {
      await this.#components.store.writeBootstrap(undefined)
      this.#consent = undefined
    })
  }

  async #claimIfDue(present: readonly Present[]): Promise<string | undefined> {
    const free = present.filter(({ waiting }) => waiting.foundingId === undefined)
    if (this.#consent !== undefined || !this.#isEnough(free)) {
      this.#roundsWaited = 0
      return undefined
    }
    free.sort((a, b) => compare(a.waiting.nodeId, b.waiting.nodeId) || compare(a.peerId, b.peerId))
    const lowest = free[0]?.waiting.nodeId
    const isLowest = lowest === undefined || this.#init.self.id <= lowest
    if (!isLowest && this.#roundsWaited++ < PATIENCE_ROUNDS) return undefined
    this.#roundsWaited = 0
    return await this.#claimBootstrap(free)
  }

  /**
   * Whether `others` plus this node are enough to bootstrap. This node counts toward the majority only if its own
   * address is configured.
   */
  #isEnough(others: readonly Present[]): boolean {
    const given = new Set(this.#listed.map(normal))
    const elsewhere = [...given].filter((address) => !this.#own.has(address)).length
    const itself = given.size > elsewhere ? 1 : 0
    const consenting = others.filter((other) => other.listed).length + itself
    return others.length + 1 >= this.#init.expect && 2 * consenting > elsewhere + itself
  }

  async #claimBootstrap(others: readonly Present[]): Promise<string | undefined> {
    assert(this.#claim === undefined, 'a node makes one claim at a time')
    const { newId = randomUUID, self } = this.#init
    const clusterId = newId()
    const began = await this.#exclusive(async () => {
      if (this.#consent !== undefined) return false
      this.#claim = clusterId
      return true
    })
    if (!began) return undefined
    // If too few nodes consent, this cluster id is abandoned. If writing the bootstrap record fails, the next start
    // goes by whether the record reached the disk.
    const consenting: Present[] = []
    for (const other of others) {
      if (await this.#consents(other, clusterId)) consenting.push(other)
    }
    this.#init.signal.throwIfAborted()
    if (!this.#isEnough(consenting)) {
      this.#claim = undefined
      return undefined
    }
    await this.#components.store.writeBootstrap({ clusterId, founder: self.peerId, address: self.address })
    this.#components.logger.info(
      { clusterId, nodes: consenting.length + 1 },
      'bootstrapping a new cluster, as agreed with the other nodes',
    )
    return clusterId
  }

  async #consents({ address, peerId }: Present, foundingId: string): Promise<boolean> {
    try {
      const answer = await this.#components.ask(address, { founding: 'claim', foundingId })
      return answer.peerId === peerId && answer.waiting.foundingId === foundingId
    } catch (error) {
      this.#components.logger.debug(
        { address, error: errorMessage(error) },
        'bootstrap consent request failed',
      )
      return false
    }
  }

  #timedOut(present: readonly Present[]): DebrosError {
    const { timeoutMs, expect } = this.#init
    const names = present.map(({ waiting }) => waiting.nodeId).sort()
    const waited = `waited ${formatDuration(timeoutMs)} for ${expect} nodes to bootstrap a cluster`
    const heard = names.length === 0 ? 'no other was ready' : `${names.join(', ')} responded`
    const failures = [...this.#failures]
      .map(([address, reason]) => {
        return reason.startsWith(address) ? `; ${reason}` : `; ${address}: ${reason}`
      })
      .join('')
    const member = present.find(({ waiting }) => waiting.member)?.waiting.nodeId
    const refused =
      member === undefined || this.#refusal === undefined
        ? ''
        : `. ${member} is a member of a cluster already, but the cluster did not admit this node: ${this.#refusal}`
    const bound =
      this.#consent === undefined
        ? ''
        : `. This node has consented to a bootstrap by the node with the key ${this.#consent.founder}; if that ` +
          'one is lost for good, move this data directory aside'
    return new DebrosError('BOOTSTRAP_TIMEOUT', `${waited}; ${heard}${failures}${refused}${bound}`, {
      retryable: true,
    })
  }
}

/** Normalizes an address for comparison. */
function normal(address: string): string {
  return address.replace(/^localhost:/i, '127.0.0.1:').toLowerCase()
}

function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}
