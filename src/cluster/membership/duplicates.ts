/**
 * Keeps a copy of a member's data directory, such as a restored VM snapshot, from displacing the member. The copy has
 * the member's key, but not its latest votes and entries, so a majority that includes it can lose acknowledged writes.
 *
 * This is best effort: without a leader, a copy looks like a member of a cluster whose addresses have all changed.
 */

import { DebrosError, errorMessage, hasErrorCode, type Logger } from '../../base/index.ts'
import { pause } from '../../base/system/index.ts'
import { type JoinClientComponents, type JoinRequest, requestJoin } from '../../p2p/index.ts'
import { type Member, StaleCopyError } from '../../raft/index.ts'
import type { Consensus } from '../consensus.ts'
import { type DataDir, REJECTED_COPY_FILE_NAME } from '../data-dir.ts'
import type { Reach } from './reach.ts'

const LOOKUP_TIMEOUT_MS = 5_000
const CONFIRM_TIMEOUT_MS = 2_000
const RETRY_MS = 1_000
/** How long `doctor` reports a duplicate after its last attempt. */
const REPORTED_MS = 60_000

interface DuplicatesComponents {
  readonly consensus: Pick<Consensus, 'config' | 'hears' | 'isLeader' | 'leaderId' | 'readIndex'>
  readonly reach: Pick<Reach, 'advertisedBy'>
  /** Whether Raft's streams to a member are open. */
  readonly isLinked: (id: string) => boolean
  readonly logger: Logger
}

/** The cluster's side: rejects duplicates, and remembers them for `doctor`. */
export class Duplicates {
  readonly #components: DuplicatesComponents
  readonly #rejected = new Map<string, { readonly address: string; readonly atMs: number }>()

  constructor(components: DuplicatesComponents) {
    this.#components = components
  }

  /** Throws `JOIN_DUPLICATE` if the request has the key of a member that responds at another address. */
  async check({ nodeId: id, peerId, address }: JoinRequest): Promise<void> {
    const { consensus, reach, isLinked, logger } = this.#components
    // A copy of the leader cannot dial its own key, so the followers decide about it.
    if (!consensus.isLeader && consensus.leaderId !== id) return
    const member = consensus.config.members.find((one) => one.id === id && one.peerId === peerId)
    if (member === undefined || member.address === address) return
    const found = await reach.advertisedBy(member)
    // The original may have stalled.
    // One that has closed its streams has stopped, and waiting for it would cost the leader of two nodes its majority.
    if (found === undefined && consensus.hears(id) && isLinked(id)) throw mayBeRunning(member)
    if (found !== member.address) return
    if (!(await this.#isCurrent(member))) throw mayBeRunning(member)
    const message = `node ${id} is running at ${member.address}, so the node at ${address} has a copy of its data directory`
    if (!this.recent.includes(`${id} ${address}`)) logger.warn({ id, address }, message)
    this.#rejected.set(id, { address, atMs: performance.now() })
    throw new DebrosError('JOIN_DUPLICATE', message, { retryable: true })
  }

  /**
   * Whether the cluster still lists the member at this address. A deposed leader may have missed a move, and would take
   * the copy at the old address for the member, and the member for a copy.
   */
  async #isCurrent({ id, address }: Member): Promise<boolean> {
    const { consensus } = this.#components
    try {
      await consensus.readIndex({ timeoutMs: CONFIRM_TIMEOUT_MS })
    } catch {
      return false
    }
    return consensus.config.members.some((one) => one.id === id && one.address === address)
  }

  /** Each entry is `<node id> <address of the copy>`. */
  get recent(): string[] {
    const { members } = this.#components.consensus.config
    return [...this.#rejected].flatMap(([id, { address, atMs }]) =>
      performance.now() - atMs < REPORTED_MS && !members.some((one) => one.address === address)
        ? `${id} ${address}`
        : [],
    )
  }
}

function mayBeRunning({ id, address }: Member): DebrosError {
  return new DebrosError('JOIN_ID_TAKEN', `node ${id} may still be running at ${address}`, {
    retryable: true,
  })
}

/** The copy's side: keeps a stale directory from starting again, since it stays stale after the original has stopped. */
export class CopyMark {
  readonly #file: DataDir['rejectedCopy']
  readonly #logger: Logger
  #written: Promise<void> | undefined

  constructor({ rejectedCopy }: Pick<DataDir, 'rejectedCopy'>, logger: Logger) {
    this.#file = rejectedCopy
    this.#logger = logger
  }

  /** Throws `JOIN_DUPLICATE` if the directory is marked. */
  async check(): Promise<void> {
    const reason = await this.#file.read()
    if (reason === undefined) return
    const { message } = new StaleCopyError('JOIN_DUPLICATE', reason)
    const override = `Only to recover a lost majority from it, delete its file ${REJECTED_COPY_FILE_NAME}`
    throw new DebrosError('JOIN_DUPLICATE', `this directory was rejected earlier: ${message}. ${override}`)
  }

  /** Call this with every error that ends the node. Marks the directory immediately, as the shutdown may be cut short. */
  failed(error: unknown): void {
    if (!(error instanceof StaleCopyError)) return
    this.#written ??= this.#file.write(error.reason).catch((cause) => {
      const message =
        'could not mark this data directory as a stale copy; make sure that it never starts again'
      this.#logger.error({ error: errorMessage(cause) }, message)
    })
  }

  /** Resolves once a mark that is being written is durable. */
  async flush(): Promise<void> {
    await this.#written
  }
}

interface MoveComponents extends JoinClientComponents {
  readonly host: JoinClientComponents['host'] & { disconnect(peerId: string): void }
  readonly logger: Logger
}

interface MoveInit {
  readonly self: Member
  /** The members according to this node's log. */
  readonly members: readonly Member[]
  readonly joinAddresses: () => Promise<readonly string[]>
  readonly clusterId: string
  readonly secret: string | undefined
  readonly signal: AbortSignal
}

/** Resolves when a node may start Raft. At a new address, it first asks the leader, if there is one. */
export async function untilMoveAllowed(components: MoveComponents, init: MoveInit): Promise<void> {
  const { self, members, clusterId, secret, signal } = init
  const hasMoved = members.some(({ id, address }) => id === self.id && address !== self.address)
  if (!hasMoved || secret === undefined) return
  const others = members.filter(({ id }) => id !== self.id).map(({ address }) => address)
  const request = { nodeId: self.id, address: self.address, voter: self.voter, clusterId, lookup: true }
  const warned = new Set<string>()
  for (;;) {
    const decided = new AbortController()
    const limits = { timeoutMs: LOOKUP_TIMEOUT_MS, signal: AbortSignal.any([signal, decided.signal]) }
    const asked = new Set<string>()
    let mustWait = false
    let duplicate: string | undefined
    const ask = async (address: string): Promise<void> => {
      let isMember = false
      const onAsked = (peerId: string): void => {
        asked.add(peerId)
        isMember = members.some((member) => member.peerId === peerId)
      }
      try {
        const { confirmed } = await requestJoin(components, { ...limits, secret, request, address, onAsked })
        if (confirmed !== true) return
      } catch (error) {
        const isDuplicate = hasErrorCode(error, 'JOIN_DUPLICATE')
        if (!isDuplicate && !hasErrorCode(error, 'JOIN_ID_TAKEN')) return
        mustWait = true
        const reason = errorMessage(error)
        if (isDuplicate && isMember) duplicate = reason // errors carry no proof of the secret
        if (!warned.has(reason))
          components.logger[isDuplicate ? 'error' : 'info']({ reason }, 'this node stays out of the cluster')
        warned.add(reason)
      }
      decided.abort()
    }
    await Promise.all([...new Set([...others, ...(await init.joinAddresses())])].map(ask))
    if (duplicate !== undefined) throw new StaleCopyError('JOIN_DUPLICATE', duplicate)
    signal.throwIfAborted()
    if (!mustWait) return
    // Members would otherwise use these connections to reach the original, which has the same key.
    for (const { peerId } of members) asked.add(peerId)
    for (const peerId of asked) components.host.disconnect(peerId)
    await pause(RETRY_MS, signal)
  }
}
