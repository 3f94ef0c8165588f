import type { Connection, Stream } from '@libp2p/interface'
import { DebrosError, errorMessage, type Logger } from '../../base/index.ts'
import type { Message } from '../../raft/index.ts'
import {
  APPEND_FRAME_BYTES_MAX,
  CONTROL_FRAME_BYTES_MAX,
  SNAPSHOT_FRAME_BYTES_MAX,
  StreamReply,
} from '../../wire/index.ts'
import { FrameStream } from '../../wire/rpc/index.ts'
import type { PeerHost } from '../host.ts'
import type { MemberTable } from '../members.ts'
import { PeerWarnings } from '../warnings.ts'
import { adaptWindow } from '../windows.ts'
import { decodeAppend, decodeControl, type EntryCodec, type StreamContext } from './raft-codec.ts'
import { decodeHello, encodeWelcome, RAFT_PROTOCOLS, RAFT_STREAM_LIMITS } from './raft-stream.ts'
import type { SnapshotReceiver } from './snapshot-receiver.ts'

interface RaftInboundComponents {
  readonly host: PeerHost
  readonly members: MemberTable
  readonly codec: EntryCodec
  readonly snapshots: SnapshotReceiver
  readonly logger: Logger
}

interface RaftInboundInit {
  readonly nodeId: string
  readonly clusterId: string
  readonly group: number
  readonly helloTimeoutMs: number
  readonly deliver: (message: Message) => void
}

type Kind = keyof typeof RAFT_PROTOCOLS

const FRAME_BYTES_MAX: Readonly<Record<Kind, number>> = Object.freeze({
  control: CONTROL_FRAME_BYTES_MAX,
  append: APPEND_FRAME_BYTES_MAX,
  snapshot: SNAPSHOT_FRAME_BYTES_MAX,
})

/** Limit on buffered pongs that a member has not read yet, in bytes. */
const UNREAD_BYTES_MAX = 64 * 1024

const NEW_MEMBER_MS = 5_000
const STRANGERS_MAX = 256

/** The current streams of one member. */
interface MemberStreams {
  readonly id: string
  readonly byKind: Map<Kind, FrameStream>
}

/**
 * Receives Raft traffic from other members. A stream is accepted only if the peer's key belongs to a current member,
 * and its Hello names that member, our cluster and this node. The stream ends when the member is removed.
 */
export class RaftInbound {
  readonly #components: RaftInboundComponents
  readonly #init: RaftInboundInit
  readonly #warnings: PeerWarnings
  /** All open streams, including those that have not sent a Hello. */
  readonly #open = new Set<FrameStream>()
  /** Each member's active streams, keyed by peer id. A newer stream replaces an older one of the same kind. */
  readonly #inUse = new Map<string, MemberStreams>()
  readonly #firstRejectedMs = new Map<string, number>()
  readonly #earlierBytesReceived = new Map<string, number>()

  constructor(components: RaftInboundComponents, init: RaftInboundInit) {
    this.#components = components
    this.#init = init
    this.#warnings = new PeerWarnings(components)
  }

  async start(): Promise<void> {
    for (const kind of Object.keys(RAFT_PROTOCOLS) as Kind[]) {
      const accept = (stream: Stream, connection: Connection): void => this.#accept(kind, stream, connection)
      await this.#components.host.handle(RAFT_PROTOCOLS[kind], accept, RAFT_STREAM_LIMITS)
    }
  }

  async stop(): Promise<void> {
    for (const protocol of Object.values(RAFT_PROTOCOLS)) await this.#components.host.unhandle(protocol)
    for (const frames of [...this.#open]) frames.abort(new Error('this node stops'))
  }

  /**
   * Call this when the membership has changed. Ends the streams of peers that are no longer members, or whose node id
   * has changed.
   */
  membersChanged(): void {
    const { members } = this.#components
    for (const [peerId, { id, byKind }] of [...this.#inUse]) {
      if (members.byPeerId(peerId)?.id === id) continue
      for (const frames of [...byKind.values()]) frames.abort(new Error('no longer a member'))
      this.#earlierBytesReceived.delete(peerId)
    }
  }

  bytesReceived(peerId: string): number {
    let bytes = this.#earlierBytesReceived.get(peerId) ?? 0
    for (const frames of this.#inUse.get(peerId)?.byKind.values() ?? []) bytes += frames.bytesReceived
    return bytes
  }

  /** Whether the peer was first rejected a while ago. A new member may connect before this node has the entry that adds it. */
  #hasPersisted(peerId: string): boolean {
    if (this.#firstRejectedMs.size >= STRANGERS_MAX) this.#firstRejectedMs.clear()
    const firstMs = this.#firstRejectedMs.get(peerId) ?? performance.now()
    this.#firstRejectedMs.set(peerId, firstMs)
    return performance.now() - firstMs >= NEW_MEMBER_MS
  }

  #accept(kind: Kind, stream: Stream, connection: Connection): void {
    const { host, members } = this.#components
    const peerId = connection.remotePeer.toString()
    if (!members.has(peerId)) {
      // Do not warn while joining: members open streams to this node before it knows the membership, and will retry.
      const isJoining = members.list().length === 0
      if (!isJoining && this.#hasPersisted(peerId))
        this.#warnings.warn(
          peerId,
          { protocol: kind },
          'rejected a Raft stream from a peer that is not a member; if that node was removed, stop it',
        )
      stream.abort(new Error('not a member'))
      return
    }
    if (kind !== 'control') adaptWindow(stream, connection)
    const timer = setTimeout(() => frames.abort(new Error('no Hello')), this.#init.helloTimeoutMs)
    const frames: FrameStream = new FrameStream(
      { stream, allows: (direction) => host.allows(peerId, direction) },
      {
        frameBytesMax: FRAME_BYTES_MAX[kind],
        onFrame: (frame) => {
          clearTimeout(timer)
          this.#welcome(kind, frames, connection, frame)
        },
        onClosed: (error) => {
          clearTimeout(timer)
          this.#open.delete(frames)
          this.#remove(kind, peerId, frames)
          if (error !== undefined) this.#report(peerId, kind, error)
        },
      },
    )
    this.#open.add(frames)
  }

  /** Validates a stream's Hello and accepts the stream. If this throws, the stream is reset. */
  #welcome(kind: Kind, frames: FrameStream, connection: Connection, hello: Uint8Array): void {
    const peerId = connection.remotePeer.toString()
    const { nodeId, clusterId, group } = this.#init
    const identity = decodeHello(hello)
    // Checked again, because the members may have changed since the stream was opened.
    const member = this.#components.members.byPeerId(peerId)
    if (identity.clusterId !== clusterId) throw helloRejected(`it belongs to cluster ${identity.clusterId}`)
    if (identity.from !== member?.id)
      throw helloRejected(`it claims to be ${identity.from}, but has the key of ${member?.id}`)
    if (identity.to !== nodeId) throw helloRejected(`it is for ${identity.to}, and this is ${nodeId}`)
    frames.onFrame = this.#reader(kind, frames, { group, from: member.id, to: nodeId })
    const streams = this.#inUse.get(peerId) ?? { id: member.id, byKind: new Map<Kind, FrameStream>() }
    const previous = streams.byKind.get(kind)
    streams.byKind.set(kind, frames)
    this.#inUse.set(peerId, streams)
    previous?.abort(new Error('replaced by a newer stream'))
    frames.send(encodeWelcome())
    if (kind !== 'snapshot') frames.onBlocked = 'drop'
    else if (identity.dedicated === true) {
      frames.addCloseListener(() => connection.abort(new Error('the transfer has ended')))
      this.#components.host.dedicate(connection)
    }
  }

  #reader(kind: Kind, frames: FrameStream, context: StreamContext): (frame: Uint8Array) => void {
    const { codec, snapshots } = this.#components
    const { deliver } = this.#init
    if (kind === 'append') return (frame) => deliver(decodeAppend(frame, context, codec))
    if (kind === 'snapshot') return snapshots.accept(frames, context)
    return (frame) => {
      const message = decodeControl(frame, context)
      if (!('ping' in message)) {
        deliver(message)
        return
      }
      frames.send(StreamReply.encode({ pong: message.ping }))
      if (frames.queuedBytes > UNREAD_BYTES_MAX) throw new Error('the member does not read its pongs')
    }
  }

  #remove(kind: Kind, peerId: string, frames: FrameStream): void {
    if (this.#components.members.has(peerId)) {
      const earlier = this.#earlierBytesReceived.get(peerId) ?? 0
      this.#earlierBytesReceived.set(peerId, earlier + frames.bytesReceived)
    }
    const streams = this.#inUse.get(peerId)
    if (streams?.byKind.get(kind) === frames) streams.byKind.delete(kind)
    if (streams?.byKind.size === 0) this.#inUse.delete(peerId)
  }

  #report(peerId: string, kind: Kind, error: Error): void {
    const fields = { protocol: kind, error: errorMessage(error) }
    // Only warn about invalid messages. Network failures and restarts are routine.
    const isFault = error instanceof DebrosError && /^(WIRE_|P2P_HELLO_)/.test(error.code)
    if (isFault)
      this.#warnings.warn(
        peerId,
        fields,
        'reset a Raft stream because the peer sent malformed data or a wrong cluster or node id',
      )
    else this.#components.logger.debug({ peerId, ...fields }, 'a Raft stream ended')
  }
}

function helloRejected(why: string): DebrosError {
  return new DebrosError('P2P_HELLO_REFUSED', `the stream is not for this node: ${why}`)
}
