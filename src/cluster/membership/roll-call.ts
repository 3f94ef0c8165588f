/**
 * Keeps a rebuilt first machine from bootstrapping a second cluster. Its command has no join address, and it has a new
 * key, so Raft's connections to it fail in the handshake. The leader therefore also calls whoever listens at a silent
 * voter's address, and a node listens for that before it bootstraps a cluster alone.
 *
 * Once a node has a cluster, a call is only a warning. Restored and recovered clusters share their secret with their old
 * members, and one that returns must not stop them.
 */
import { DebrosError, errorMessage, type Logger } from '../../base/index.ts'
import { pause, repeat } from '../../base/system/index.ts'
import { type PeerHost, proofOf, proofsEqual, type Rpc } from '../../p2p/index.ts'
import type { Member } from '../../raft/index.ts'
import { decodeFrame, PeerExchange, RollCallNews } from '../../wire/index.ts'
import type { Consensus } from '../consensus.ts'
import type { DataDir } from '../data-dir.ts'

const METHOD = 'cluster/roll-call'
const PROOF_LABEL = 'debros/roll-call/1'
const INTERVAL_MS = 1_000
const TIMEOUT_MS = 1_500
/** How long `doctor` reports the last call. */
const REPORTED_MS = 60_000

interface RollCallComponents {
  readonly host: PeerHost
  readonly rpc: Rpc
  readonly secret: { readonly value: string | undefined }
  readonly logger: Logger
}

interface Call extends RollCallNews {
  readonly by: string
  readonly atMs: number
}

export class RollCall {
  readonly #components: RollCallComponents
  readonly #heard = new AbortController()
  #last: Call | undefined
  #clusterId: string | undefined

  constructor(components: RollCallComponents) {
    this.#components = components
    components.rpc.handle(METHOD, 'anyone', async (bytes, { peerId }) => {
      this.#receive(peerId, bytes)
      return new Uint8Array()
    })
  }

  /**
   * Throws `BOOTSTRAP_REFUSED` if a cluster calls within `waitMs`. That is remembered, because a supervisor restarts the
   * node until, some day, that cluster has no leader for a moment.
   */
  async checkIsFirst(dataDir: DataDir, waitMs: number, signal: AbortSignal): Promise<void> {
    const { host, logger } = this.#components
    const earlier = await dataDir.readBootstrap()
    if (earlier?.founder === host.peerId) return // the others have already agreed, see bootstrap.ts
    logger.info({ waitMs }, 'listening for a cluster that has this secret, before bootstrapping a new one')
    await pause(waitMs, AbortSignal.any([signal, this.#heard.signal]))
    signal.throwIfAborted()
    const call = this.#last
    const known = call
      ? { clusterId: call.clusterId, founder: call.by, address: call.leaderAddress }
      : earlier
    if (known === undefined) return
    await dataDir.writeBootstrap(known)
    throw new DebrosError(
      'BOOTSTRAP_REFUSED',
      `the cluster ${known.clusterId} has this secret, and expects a member at this address, so this node does not ` +
        `start a second one. To join it, add: --rqlite-join-address ${known.address}${call ? ` --id ${call.nodeId}` : ''}. ` +
        'Only if that cluster is gone for good, add --bootstrap-wait 0',
    )
  }

  /** The leader address of another cluster that has recently called this member. */
  get otherLeader(): string | undefined {
    const call = this.#last
    const isRecent = call !== undefined && performance.now() - call.atMs < REPORTED_MS
    return isRecent && call.clusterId !== this.#clusterId ? call.leaderAddress : undefined
  }

  /** Calls silent voters whenever this node leads, until the signal aborts. */
  async run(consensus: Consensus, self: Member, clusterId: string, signal: AbortSignal): Promise<void> {
    this.#clusterId = clusterId
    this.#last = undefined
    const { host, logger } = this.#components
    await repeat(INTERVAL_MS, signal, async () => {
      const { members, voters } = consensus.config
      const silent = members.filter(
        ({ id, peerId }) =>
          id !== self.id && voters.includes(id) && !(consensus.hears(id) && host.connection(peerId)),
      )
      if (!consensus.isLeader || silent.length === 0) return
      try {
        await consensus.readIndex({ timeoutMs: TIMEOUT_MS, signal })
        if (!consensus.isLeader) return
        const news = { clusterId, leaderAddress: self.address }
        await Promise.allSettled(silent.map((member) => this.#call(member, news, signal)))
      } catch (error) {
        logger.debug({ error: errorMessage(error) }, 'no roll call without a confirmed majority')
      }
    })
  }

  async #call(member: Member, about: Omit<RollCallNews, 'nodeId'>, stopping: AbortSignal): Promise<void> {
    const { host, rpc, secret } = this.#components
    const { address } = member
    const signal = AbortSignal.any([stopping, AbortSignal.timeout(TIMEOUT_MS)])
    const connection = host.connection(member.peerId) ?? (await host.connectAddress(address, { signal }))
    const peerId = connection.remotePeer.toString()
    if (secret.value === undefined) return
    const news = RollCallNews.encode({ ...about, nodeId: member.id })
    const proof = proofOf(secret.value, [PROOF_LABEL, host.peerId, peerId, news])
    await rpc.call({ peerId, address }, METHOD, PeerExchange.encode({ news, proof }), {
      timeoutMs: TIMEOUT_MS,
      signal,
    })
  }

  /** The proof names both ends of the connection, so nobody else can replay it. */
  #receive(by: string, bytes: Uint8Array): void {
    const { host, secret, logger } = this.#components
    const { news, proof } = decodeFrame('roll call', () => PeerExchange.decode(bytes))
    if (secret.value === undefined) return
    if (!proofsEqual(proof, proofOf(secret.value, [PROOF_LABEL, by, host.peerId, news]))) return
    const call = decodeFrame('roll call', () => RollCallNews.decode(news))
    if (call.clusterId === this.#clusterId) return
    if (this.#clusterId !== undefined && this.otherLeader === undefined)
      logger.warn(
        { clusterId: call.clusterId, leader: call.leaderAddress },
        'another cluster with this secret is running, and expects a member at this address; see "debros doctor"',
      )
    this.#last = { ...call, by, atMs: performance.now() }
    this.#heard.abort()
  }
}
