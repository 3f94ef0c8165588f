import type { Connection } from '@libp2p/interface'
import { assert, DebrosError, errorMessage, type Logger, toError } from '../../base/index.ts'
import type { Callback, Clock, Message, Transport } from '../../raft/index.ts'
import { MEMBER_WINDOW_BYTES_MAX, SNAPSHOT_CHUNK_BYTES_MAX, SNAPSHOT_WINDOW_BYTES } from '../../wire/index.ts'
import { LINK_TIMINGS, type LinkTimings, SNAPSHOT_BURST_MS } from '../defaults.ts'
import type { PeerHost } from '../host.ts'
import type { MemberPeer, MemberTable } from '../members.ts'
import type { SnapshotTransferStore } from '../types.ts'
import { AppendEncoder, type EntryCodec, encodeControl } from './raft-codec.ts'
import { RaftInbound } from './raft-inbound.ts'
import { RaftLink } from './raft-link.ts'
import type { StreamIdentity } from './raft-stream.ts'
import { SnapshotReceiver } from './snapshot-receiver.ts'
import { BytePacer, sendSnapshot, snapshotNotSent } from './snapshot-sender.ts'

interface RaftTransportComponents {
  readonly host: PeerHost
  /** The member table, shared with the RPC service. `setMembers` replaces its content. */
  readonly members: MemberTable
  readonly codec: EntryCodec
  readonly snapshots: SnapshotTransferStore
  /** Used to pace snapshots and to detect stalled receivers. */
  readonly clock: Clock
  readonly logger: Logger
}

interface RaftTransportInit {
  readonly nodeId: string
  readonly clusterId: string
  /** The Raft group; a 32-bit number, the same on all members. */
  readonly group: number
  /** The total rate for sending snapshots, in bytes per second. 0: no limit. */
  readonly snapshotBytesPerSecond: number
  /** Overrides the link timeouts and intervals, for tests. @default LINK_TIMINGS */
  readonly timings?: LinkTimings
}

/** Per-member counters that are not tied to a particular link or stream. */
class MemberCounts {
  /** The number of messages that were dropped before they could be encoded as frames. */
  unsendable = 0
  /** Snapshots that the member has stored. */
  snapshotsSent = 0
  /** The number of snapshot transfers that resumed an interrupted transfer, whether or not they succeeded. */
  snapshotsResumed = 0
  /** Bytes that did not have to be sent again thanks to resumed transfers. */
  snapshotBytesResumed = 0
  /** Snapshot bytes skipped by delta transfer, because the member's state already contained those blocks. */
  snapshotBytesKnown = 0
}

interface MemberTransportStats extends Readonly<Omit<MemberCounts, 'unsendable'>> {
  readonly id: string
  readonly connected: boolean
  readonly bytesSent: number
  readonly bytesReceived: number
  readonly messagesDropped: number
}

/** Raft's transport over libp2p. It is started before its first use, and stopped with its node. */
export class RaftTransport implements Transport {
  /** Called with each inbound message, after verifying that the sender is a member and uses its own node id. */
  onMessage: ((message: Message) => void) | undefined
  /** Called when a member closes its connection, which usually means that its process died. */
  onConnectionLost: ((id: string) => void) | undefined
  /** Called while bulk data from a member is arriving, which may delay that member's other messages. */
  onDataArriving: ((id: string) => void) | undefined
  readonly #components: RaftTransportComponents
  readonly #init: RaftTransportInit
  readonly #timings: LinkTimings
  readonly #encoder: AppendEncoder
  readonly #inbound: RaftInbound
  readonly #links = new Map<string, RaftLink>()
  /** Members that are receiving a snapshot. */
  readonly #sending = new Map<string, AbortController>()
  readonly #pacer: BytePacer
  readonly #counts = new Map<string, MemberCounts>()
  #running: { removeListener: () => void } | undefined

  constructor(components: RaftTransportComponents, init: RaftTransportInit) {
    this.#components = components
    this.#init = init
    this.#timings = init.timings ?? LINK_TIMINGS
    this.#encoder = new AppendEncoder(components.codec, init)
    const deliver = (message: Message): void => this.#deliver(message)
    const { snapshots: store, clock, logger } = components
    const { snapshotBytesPerSecond: bytesPerSecond } = init
    const burstBytes = Math.max(SNAPSHOT_CHUNK_BYTES_MAX, (bytesPerSecond * SNAPSHOT_BURST_MS) / 1_000)
    this.#pacer = new BytePacer({ clock }, { bytesPerSecond, burstBytes })
    this.#inbound = new RaftInbound(
      { ...components, snapshots: new SnapshotReceiver(store, logger, deliver) },
      { ...init, deliver, helloTimeoutMs: this.#timings.connectTimeoutMs },
    )
  }

  /** Starts accepting Raft streams. May be called before or after the host is started. */
  async start(): Promise<void> {
    if (this.#running !== undefined) return
    const removeListener = this.#components.host.onConnectionEvent((event) => {
      const member = this.#components.members.byPeerId(event.peerId)
      if (member === undefined) return
      if (event.type === 'open') {
        if (event.direction === 'inbound') this.#links.get(member.id)?.peerConnected()
      } else if (event.by === 'them' && event.remaining === 0) {
        this.#connectionLost(member)
      }
    })
    this.#components.host.onBulkData = (peerId, connection) => {
      const member = this.#components.members.byPeerId(peerId)
      if (member === undefined) return
      this.#links.get(member.id)?.heardOn(connection)
      this.onDataArriving?.(member.id)
    }
    this.#running = { removeListener }
    await this.#inbound.start()
    this.#updateLinks()
  }

  /** Closes all links. Later messages are dropped. */
  async stop(): Promise<void> {
    this.#running?.removeListener()
    this.#running = undefined
    this.#updateLinks()
    await this.#inbound.stop()
  }

  setMembers(members: readonly MemberPeer[]): void {
    this.#components.members.replace(members)
    const others = members.filter((member) => member.id !== this.#init.nodeId)
    this.#components.host.setProtectedPeers(others.map((member) => member.peerId))
    this.#inbound.membersChanged()
    this.#updateLinks()
  }

  send(message: Message): void {
    assert(message.type !== 'snapshot', 'snapshots are sent by sendSnapshot')
    const link = this.#links.get(message.to)
    if (link === undefined) return
    if (message.type !== 'append') {
      link.send('control', [encodeControl(message, this.#init.group)])
      return
    }
    try {
      // Empty appends also use the append stream. Otherwise they could overtake earlier entries, and the follower would
      // reject them because of the gap.
      for (const frame of this.#encoder.encode(message)) link.send('append', frame)
    } catch (error) {
      if (!(error instanceof DebrosError)) throw error
      this.#countsOf(message.to).unsendable += 1
      this.#components.logger.error(
        { member: message.to, error: error.message },
        'cannot encode log entries for a member; replication to it is stalled',
      )
    }
  }

  sendSnapshot(message: Extract<Message, { type: 'snapshot' }>, done: Callback): void {
    void this.#sendSnapshot(message).then(
      () => done(undefined, undefined),
      (error: unknown) => done(toError(error), undefined),
    )
  }

  async #sendSnapshot(message: Extract<Message, { type: 'snapshot' }>): Promise<void> {
    const { to } = message
    const link = this.#links.get(to)
    const connection = link?.connection
    if (link === undefined || connection === undefined) throw snapshotNotSent(`there is no link to ${to}`)
    if (this.#sending.has(to)) throw snapshotNotSent(`another snapshot is being sent to ${to}`)
    const abort = new AbortController()
    this.#sending.set(to, abort)
    const counts = this.#countsOf(to)
    const dedicated = await this.#connectForSnapshot(link, abort.signal)
    try {
      const { host, snapshots: store, clock, logger } = this.#components
      await sendSnapshot(
        { host, store, clock, pacer: this.#pacer },
        {
          connection: dedicated ?? connection,
          identity: { ...this.#identity(to), dedicated: dedicated !== undefined },
          windowBytesMax:
            dedicated === undefined
              ? SNAPSHOT_WINDOW_BYTES
              : Math.min(link.snapshotWindowBytes, MEMBER_WINDOW_BYTES_MAX),
          group: this.#init.group,
          message,
          openTimeoutMs: this.#timings.connectTimeoutMs,
          stallMs: this.#timings.snapshotStallMs,
          onOffset: (offset) => {
            logger.info({ to, index: message.snapshot.index, offset }, 'sending a snapshot')
            if (offset === 0) return
            counts.snapshotsResumed += 1
            counts.snapshotBytesResumed += offset
          },
          onKnown: (bytes) => {
            counts.snapshotBytesKnown += bytes
          },
          signal: abort.signal,
        },
      )
      counts.snapshotsSent += 1
    } finally {
      assert(this.#sending.get(to) === abort, 'one snapshot at a time is sent to a member')
      this.#sending.delete(to)
      dedicated?.abort(new Error('the transfer has ended'))
    }
  }

  /**
   * Opens a dedicated connection for a snapshot, to avoid head-of-line blocking: on the link's connection, heartbeats
   * would wait behind snapshot data and its retransmissions. Returns undefined if the transfer must share the link's
   * connection anyway.
   */
  async #connectForSnapshot(link: RaftLink, ended: AbortSignal): Promise<Connection | undefined> {
    if (link.snapshotWindowBytes < SNAPSHOT_WINDOW_BYTES) return undefined
    const { host, logger } = this.#components
    const timeout = AbortSignal.timeout(this.#timings.connectTimeoutMs)
    try {
      return await host.connectDedicated(link.member, { signal: AbortSignal.any([ended, timeout]) })
    } catch (error) {
      if (ended.aborted) return undefined
      logger.warn(
        { to: link.member.id, error: errorMessage(timeout.aborted ? timeout.reason : error) },
        'cannot open a dedicated snapshot connection, so the transfer may be slow; check that this node can dial the member',
      )
      return undefined
    }
  }

  /** Returns each member's transport statistics, for status and metrics. */
  stats(): readonly MemberTransportStats[] {
    return [...this.#links.values()].map((link) => {
      const { unsendable, ...snapshots } = this.#countsOf(link.member.id)
      return {
        id: link.member.id,
        connected: link.connected,
        bytesSent: link.bytesSent,
        bytesReceived: this.#inbound.bytesReceived(link.member.peerId),
        messagesDropped: link.framesDropped + unsendable,
        ...snapshots,
      }
    })
  }

  #countsOf(id: string): MemberCounts {
    let counts = this.#counts.get(id)
    if (counts === undefined) {
      counts = new MemberCounts()
      this.#counts.set(id, counts)
    }
    return counts
  }

  /** Opens links to new members, and closes those to members that are gone or have moved. */
  #updateLinks(): void {
    const { host, logger, members } = this.#components
    const wanted = this.#running === undefined ? [] : members.list()
    const current = new Map(wanted.map((member) => [member.id, member]))
    for (const [id, link] of this.#links) {
      const member = current.get(id)
      if (member?.peerId === link.member.peerId && member.address === link.member.address) continue
      this.#links.delete(id)
      link.close()
      this.#counts.delete(id)
    }
    for (const member of wanted) {
      if (member.id === this.#init.nodeId || this.#links.has(member.id)) continue
      const link = new RaftLink(
        { host, logger },
        {
          member,
          identity: this.#identity(member.id),
          timings: this.#timings,
          // Abort any snapshot transfer too, because it relies on the link's pings to detect a dead member.
          onDown: () => this.#sending.get(member.id)?.abort(),
        },
      )
      this.#links.set(member.id, link)
      link.start()
    }
  }

  #deliver(message: Message): void {
    try {
      this.onMessage?.(message)
    } catch (error) {
      this.#components.logger.error(
        { type: message.type, error: errorMessage(error) },
        'failed to handle a Raft message; closing its stream',
      )
      throw error
    }
  }

  #identity(to: string): StreamIdentity {
    return { clusterId: this.#init.clusterId, from: this.#init.nodeId, to }
  }

  #connectionLost(member: MemberPeer): void {
    // If a test's link filter blocks traffic from this member, ignore the close too: across a real network partition,
    // we would not see it.
    if (!this.#components.host.allows(member.peerId, 'inbound')) return
    this.#components.logger.debug({ member: member.id }, 'a member closed its connection')
    this.onConnectionLost?.(member.id)
  }
}
