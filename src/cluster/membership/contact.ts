import { setTimeout as sleep } from 'node:timers/promises'
import type { Credentials } from '../../api/access/index.ts'
import type { Detached } from '../../api/index.ts'
import { DebrosError, errorMessage, hasErrorCode, type Logger } from '../../base/index.ts'
import { pause } from '../../base/system/index.ts'
import type { PeerBookStore } from '../../p2p/index.ts'
import { type JoinClientComponents, requestJoin } from '../../p2p/index.ts'
import { type Member, type RaftDriver, StaleCopyError } from '../../raft/index.ts'
import type { Consensus } from '../consensus.ts'
import { type Accepted, askOnce, isHopeless, type JoinAddresses } from './join-cluster.ts'
import type { Reach } from './reach.ts'
import type { ClusterSecret } from './secret.ts'

const POLL_MS = 20
const CHANGE_TIMEOUT_MS = 10_000

/** The most members queried per round. Rounds rotate through the members. */
const ASKED_MAX = 8

/** Multiplies the polling interval once this node knows that it was removed. */
const REMOVED_PAUSE_FACTOR = 5

export interface ContactComponents {
  readonly network: JoinClientComponents
  readonly driver: RaftDriver
  readonly consensus: Consensus
  readonly cluster: { detach(detached: Detached): void }
  readonly reach: Pick<Reach, 'checkSelf'>
  readonly logger: Logger
}

export interface ContactInit {
  /** This node's current member record. The cluster may still list an older address. */
  readonly self: Member
  readonly clusterId: string
  readonly secret: ClusterSecret
  /** The configured join addresses (`host:port`), a fallback for when the known members do not help. */
  readonly joinAddresses: JoinAddresses
  readonly joinIntervalMs: number
  readonly joinCredentials: Credentials | undefined
  readonly electionTimeoutMs: number
  /** Where this node keeps its data, for messages. */
  readonly dataDir: string
  /** A restart asks for the configured role only if that has changed, so that it undoes no promotion or demotion. */
  readonly askedRole: PeerBookStore
  /** Called if this node turns out to be a copy of a running member, or to have been replaced. It must stop. */
  readonly onDuplicate: (error: StaleCopyError) => void
  readonly signal: AbortSignal
}

export class Contact {
  readonly #components: ContactComponents
  readonly #init: ContactInit
  #round = 0
  /** Set while this node is rejoining. During a rejoin, there is no need to report that the node was removed. */
  #rejoining = false
  #isAnnouncing = false
  #keepsRole = true
  readonly #answered = Promise.withResolvers<void>()
  #reported: Detached['reason'] | undefined
  /** The rejections already logged, and the addresses already logged as belonging to another cluster. */
  readonly #warned = new Set<string>()

  constructor(components: ContactComponents, init: ContactInit) {
    this.#components = components
    this.#init = init
  }

  /**
   * Announces this node's current address and voter status to the cluster: directly if it leads, or else through any
   * known member. With `rejoin`, it asks to join even if nothing has changed. Resolves once the cluster is up to date.
   */
  async announce({ rejoin }: { readonly rejoin: boolean }): Promise<void> {
    this.#rejoining = rejoin
    if (!rejoin) this.#answered.resolve()
    this.#isAnnouncing = true
    const { askedRole, self } = this.#init
    const roleOf = ({ voter }: Member): string => (voter ? 'voter\n' : 'non-voter\n')
    const stored = await askedRole.read().catch(() => roleOf(self))
    const before = stored ?? roleOf(this.#known() ?? self)
    this.#keepsRole = !rejoin || before === roleOf(self)
    const asked = (await this.#announce(rejoin)) && rejoin ? roleOf(self) : before
    // If this fails, the next start asks again.
    if (asked !== stored) await askedRole.write(asked).catch(() => {})
    this.#isAnnouncing = false
    this.#answered.resolve()
    this.#rejoining = false
  }

  /**
   * Resolves once the cluster has confirmed whether this node is a member, or immediately if the node is not asking to
   * rejoin.
   */
  get answered(): Promise<void> {
    return this.#answered.promise
  }

  /** Returns whether the cluster has accepted. */
  async #announce(rejoin: boolean): Promise<boolean> {
    const { signal, joinIntervalMs } = this.#init
    let due = rejoin
    while (!signal.aborted && (due || this.#hasMoved())) {
      try {
        await this.#announceOnce(rejoin)
        this.#answered.resolve()
        due = false
        await this.#untilKnown(rejoin)
      } catch (error) {
        const fields = { error: errorMessage(error) }
        if (isFinal(error)) {
          this.#components.logger.warn(
            fields,
            'the cluster rejected the address or role of this node; fix the configuration and restart it',
          )
          return false
        }
        this.#logAnnounceFailure(error)
        await this.#untilLeader(joinIntervalMs)
      }
    }
    return !signal.aborted
  }

  /**
   * Logs a failed announcement. Most failures clear up with the next leader, but a rejected address or key needs an operator,
   * so it is logged once as a warning.
   */
  #logAnnounceFailure(error: unknown): void {
    const fields = { error: errorMessage(error) }
    const { logger } = this.#components
    const isRefusal = error instanceof DebrosError && /^JOIN_(ADDRESS_|DUPLICATE)/.test(error.code)
    if (isRefusal && !this.#warned.has(error.message)) {
      this.#warned.add(error.message)
      logger.warn(fields, 'the cluster has not accepted this node yet; retrying')
    } else logger.debug(fields, 'could not announce this node to the cluster; retrying')
  }

  #hasMoved(): boolean {
    const known = this.#known()
    return known !== undefined && known.address !== this.#init.self.address
  }

  /** Waits up to `atMostMs` before the next attempt, returning early if a new leader appears. */
  async #untilLeader(atMostMs: number): Promise<void> {
    const { driver } = this.#components
    const { signal } = this.#init
    const deadlineMs = performance.now() + atMostMs
    const before = driver.leader
    do {
      await pause(POLL_MS, signal)
      if (driver.leader !== undefined && driver.leader !== before) return
    } while (!signal.aborted && performance.now() < deadlineMs)
  }

  /** Waits until the local membership has this node's current address, for at most two election timeouts. */
  async #untilKnown(rejoin: boolean): Promise<void> {
    const { signal, electionTimeoutMs } = this.#init
    const deadlineMs = performance.now() + 2 * electionTimeoutMs
    const isBehind = () => this.#hasMoved() || (rejoin && this.#known() === undefined)
    while (!signal.aborted && isBehind() && performance.now() < deadlineMs) {
      await pause(POLL_MS, signal)
    }
  }

  async #announceOnce(rejoin: boolean): Promise<void> {
    const { consensus } = this.#components
    const { self } = this.#init
    const known = this.#known()
    const member = this.#keepsRole && known !== undefined ? { ...self, voter: known.voter } : self
    if (consensus.isLeader) await this.#changeSelf(member, known)
    // The leader ignores the configured role if it knows this node, and the role is to be kept.
    else await this.#joinThroughAny(rejoin ? self : member, rejoin)
  }

  async #changeSelf(member: Member, known: Member | undefined): Promise<void> {
    const { consensus, reach } = this.#components
    const limits = { timeoutMs: CHANGE_TIMEOUT_MS, signal: this.#init.signal }
    if (!member.voter) {
      // This leader is giving up its vote. A non-voter cannot lead, so transfer leadership and let the successor make
      // the change.
      await consensus.transferLeadership(undefined, limits)
      throw new DebrosError('RAFT_NOT_LEADER', 'it has just handed over', { retryable: true })
    }
    if (known?.address === member.address && known.voter) return
    await reach.checkSelf(
      this.#others().filter(({ id }) => consensus.hears(id)),
      this.#init.signal,
    )
    await consensus.changeMembership([{ type: 'add', member }], limits)
  }

  /** Sends the join request to one member after another. A removed node only does so if `rejoin` is set. */
  async #joinThroughAny(member: Member, rejoin: boolean): Promise<void> {
    const { network, driver } = this.#components
    const { clusterId, signal, joinCredentials: credentials } = this.#init
    const secret = this.#init.secret.required()
    const { id: nodeId, address, voter } = member
    const keepsRole = this.#keepsRole
    const request = { nodeId, address, voter, keepsRole, clusterId, ...(credentials && { credentials }) }
    let failure: unknown = new Error('there is nobody to ask')
    const leader = driver.config.members.find(({ id }) => id === driver.leader)?.address
    const others = await this.#addressesToQuery()
    for (const asked of new Set(leader === undefined ? others : [leader, ...others])) {
      try {
        if (!rejoin && !(await this.#isStillIn(asked))) return
        const { members } = await askOnce(network, { secret, signal, request }, asked)
        if (driver.leader === undefined) driver.learnMembers(members)
        return
      } catch (error) {
        failure = error
        if (rejoin && hasErrorCode(error, 'JOIN_DUPLICATE')) await this.#lookUp(asked, () => {}) // which stops this node
        if (signal.aborted || isFinal(error)) break
      }
    }
    throw failure
  }

  async #isStillIn(asked: string): Promise<boolean> {
    const { members, confirmed } = await this.#lookUp(asked, () => {})
    return confirmed !== true || this.#isIn(members)
  }

  /** Polls the members while there is no leader, until the signal aborts. `now` skips the initial delay. */
  async keepInTouch({ now }: { readonly now: boolean }): Promise<void> {
    const { driver } = this.#components
    const { signal } = this.#init
    if (!now) await this.#pause()
    while (!signal.aborted) {
      if (driver.leader !== undefined) this.#reattached()
      else if (this.#knowsOfRemoval()) this.#detach('removed')
      else await this.#checkMembership()
      await this.#correctAddress().catch((error: unknown) => this.#logAnnounceFailure(error))
      await this.#pause()
    }
  }

  /**
   * A copy of this node may have announced its own address before it was rejected. This avoids a lookup, which would
   * stop this node if the copy still ran.
   */
  async #correctAddress(): Promise<void> {
    const { consensus, driver, network } = this.#components
    if (this.#isAnnouncing || driver.leader === undefined || !this.#hasMoved()) return
    const { self, clusterId, secret, signal } = this.#init
    await consensus.readIndex({ timeoutMs: CHANGE_TIMEOUT_MS, signal }) // a removed node must not add itself
    const known = this.#known()
    const leader = this.#others().find(({ id }) => id === driver.leader)
    if (known === undefined || !this.#hasMoved()) return
    if (leader === undefined) return await this.#changeSelf({ ...self, voter: known.voter }, known)
    const request = { nodeId: self.id, address: self.address, voter: known.voter, keepsRole: true, clusterId }
    await askOnce(network, { secret: secret.required(), signal, request }, leader.address)
  }

  async #pause(): Promise<void> {
    const { electionTimeoutMs, signal } = this.#init
    const pauseMs = 2 * electionTimeoutMs * (this.#components.driver.retired ? REMOVED_PAUSE_FACTOR : 1)
    await pause(pauseMs, signal)
  }

  #known(): Member | undefined {
    return this.#components.driver.config.members.find(({ id }) => id === this.#init.self.id)
  }

  #others(): Member[] {
    return this.#components.driver.config.members.filter(({ id }) => id !== this.#init.self.id)
  }

  /** Whether the local log shows this node's committed removal, as it does on a leader that removed itself. */
  #knowsOfRemoval(): boolean {
    const { driver } = this.#components
    return driver.config.members.length > 0 && driver.configCommitted && !this.#isIn(driver.config.members)
  }

  /**
   * Whether this node is among `members`. The peer id must match too: the same name with another key is a different
   * node.
   */
  #isIn(members: readonly Member[]): boolean {
    const { id, peerId } = this.#init.self
    return members.some((member) => member.id === id && member.peerId === peerId)
  }

  async #checkMembership(): Promise<void> {
    const { driver } = this.#components
    let answer: Accepted | undefined
    let superseded: string | undefined
    const asked = (await this.#addressesToQuery()).map(async (address) => {
      let by: string | undefined
      try {
        const given = await this.#lookUp(address, (peerId) => {
          by = peerId
        })
        if (answer?.confirmed !== true) answer = given
      } catch (error) {
        if (hasErrorCode(error, 'JOIN_CLUSTER_RECOVERED') && this.#hasKeyOfMember(by))
          superseded = errorMessage(error)
        else this.#logLookupFailure(address, error)
      }
    })
    await Promise.all(asked)
    if (this.#init.signal.aborted || driver.leader !== undefined) return
    if (answer !== undefined) driver.learnMembers(answer.members)
    // `superseded` is set if a member reported a forced recovery of the cluster that excluded this node. Ignore the
    // report if the original cluster still has a confirmed leader, because the recovery was then a mistake.
    if (answer?.confirmed === true && !this.#isIn(answer.members)) this.#detach('removed')
    else if (answer?.confirmed !== true && superseded !== undefined) this.#detach('superseded', superseded)
  }

  /** The addresses to ask: a rotating subset of the known members, plus the join addresses. */
  async #addressesToQuery(): Promise<string[]> {
    const others = this.#others().map(({ address }) => address)
    const from = others.length === 0 ? 0 : (this.#round++ * ASKED_MAX) % others.length
    const members = [...others.slice(from), ...others.slice(0, from)].slice(0, ASKED_MAX)
    const { joinAddresses, self } = this.#init
    return [...new Set([...members, ...(await joinAddresses.now())])].filter(
      (address) => address !== self.address,
    )
  }

  /**
   * Whether the peer has the key of a known member. Only such a peer is trusted to report that the cluster was
   * recovered.
   */
  #hasKeyOfMember(peerId: string | undefined): boolean {
    return this.#others().some((member) => member.peerId === peerId)
  }

  /**
   * Logs a failed membership lookup. A missing response may be temporary, but a response from another cluster is a
   * misconfiguration.
   */
  #logLookupFailure(address: string, error: unknown): void {
    const fields = { asked: address, error: errorMessage(error) }
    const message = 'membership lookup failed; retrying. Check that the address belongs to this cluster'
    const isOther = error instanceof DebrosError && error.code.startsWith('JOIN_CLUSTER_')
    if (isOther && !this.#warned.has(address)) this.#components.logger.warn(fields, message)
    else this.#components.logger.debug(fields, message)
    if (isOther) this.#warned.add(address)
  }

  async #lookUp(asked: string, onAsked: (peerId: string) => void): Promise<Accepted> {
    const { self, clusterId, electionTimeoutMs, signal } = this.#init
    const secret = this.#init.secret.required()
    const { id: nodeId, address, voter } = self
    const request = { nodeId, address, voter, clusterId, lookup: true }
    const options = { address: asked, secret, request, timeoutMs: 2 * electionTimeoutMs, signal }
    let isMember = false
    try {
      const answer = await requestJoin(this.#components.network, {
        ...options,
        onAsked: (peerId) => {
          isMember = this.#hasKeyOfMember(peerId)
          onAsked(peerId)
        },
      })
      if (answer.confirmed === true) this.#stopIfReplaced(answer.members)
      return answer
    } catch (error) {
      // Errors carry no proof of the secret, so only a member is believed.
      if (isMember && hasErrorCode(error, 'JOIN_DUPLICATE'))
        this.#init.onDuplicate(new StaleCopyError('JOIN_DUPLICATE', errorMessage(error)))
      throw error
    }
  }

  /** A replaced node must not keep running: with others that were replaced, it could form a majority of its old members. */
  #stopIfReplaced(members: readonly Member[]): void {
    const { self, onDuplicate } = this.#init
    const successor = members.find(({ id, peerId }) => id === self.id && peerId !== self.peerId)
    // If its own log has that key, the directory is the member's, and only needs the right key file.
    if (successor === undefined || successor.peerId === this.#known()?.peerId) return
    const reason = `node ${self.id} was replaced by the node at ${successor.address}`
    onDuplicate(new StaleCopyError('JOIN_DUPLICATE', reason))
  }

  #detach(reason: Detached['reason'], why?: string): void {
    if (reason === 'removed' && this.#rejoining) return
    const { driver, cluster, logger } = this.#components
    const { clusterId, dataDir } = this.#init
    driver.retire(reason === 'removed' ? 'until-called' : 'deaf')
    if (!driver.retired) return
    const message =
      reason === 'removed'
        ? 'this node was removed from its cluster. To rejoin, restart it with the address of a ' +
          `member to join; otherwise decommission it. Its data is in ${dataDir}`
        : `${why ?? 'this cluster was recovered without this node'}. If the recovery was a mistake, stop the recovered ` +
          'nodes and restart this one'
    cluster.detach({ reason, message })
    if (this.#reported === reason) return
    this.#reported = reason
    logger.error({ clusterId }, message)
  }

  #reattached(): void {
    if (this.#reported === undefined) return
    this.#reported = undefined
    this.#components.logger.info({ leader: this.#components.driver.leader }, 'this node is a member again')
  }
}

function isFinal(error: unknown): boolean {
  return isHopeless(error) || hasErrorCode(error, 'JOIN_NOT_AUTHORIZED')
}

/**
 * A node that has restarted becomes ready after this time even if no member has responded to its announcement.
 */
const REJOIN_WAIT_MS = 5_000

/**
 * After a joint bootstrap, how long a node waits for a majority of the participants to become voters. It then becomes
 * ready regardless.
 */
const COMPANY_WAIT_MS = 10_000

interface ReadinessInit {
  readonly electionTimeoutMs: number
  /**
   * The number of nodes that have just bootstrapped the cluster together. 0 if this node bootstrapped alone, or did not
   * bootstrap.
   */
  readonly company: number
  readonly signal: AbortSignal
}

/**
 * Resolves once this node has applied everything that was committed when it started, and the cluster knows its address
 * and voter status. Also resolves when the signal aborts.
 */
export async function untilReady(
  { consensus, contact }: { readonly consensus: Consensus; readonly contact: Contact },
  { electionTimeoutMs, company, signal }: ReadinessInit,
): Promise<void> {
  while (!signal.aborted) {
    try {
      await consensus.readIndex({ timeoutMs: electionTimeoutMs, signal })
      break
    } catch {
      // There is no leader yet, or this node has not caught up: keep waiting.
      await sleep(POLL_MS)
    }
  }
  await Promise.race([contact.answered, pause(REJOIN_WAIT_MS, signal)])
  // Wait until most of the bootstrapping nodes are voters. Before that, writes would have fewer replicas than the
  // operator expects.
  const deadlineMs = performance.now() + COMPANY_WAIT_MS
  const hasCompany = (): boolean => 2 * consensus.config.voters.length > company
  while (!signal.aborted && performance.now() < deadlineMs && !hasCompany()) await pause(POLL_MS, signal)
}
