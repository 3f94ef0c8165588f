import type { Connection } from '@libp2p/interface'
import { DebrosError } from '../../base/index.ts'
import {
  CONTROL_FRAME_BYTES_MAX,
  decodeFrame,
  Hello,
  MEMBER_WINDOW_BYTES_MAX,
  malformed,
  StreamReply,
} from '../../wire/index.ts'
import { FrameStream, type FrameStreamInit } from '../../wire/rpc/index.ts'
import { PROTOCOL_VERSION } from '../defaults.ts'
import type { PeerHost, ProtocolLimits } from '../host.ts'

/** The kinds of stream between members: see proto/raft.proto. */
export const RAFT_PROTOCOLS = Object.freeze({
  control: '/debros/raft/control/1.0.0',
  append: '/debros/raft/append/1.0.0',
  snapshot: '/debros/raft/snapshot/1.0.0',
})

/**
 * Stream limits for each Raft protocol. Only one stream is in use at a time; the rest allow for broken streams that
 * have not been detected yet.
 */
export const RAFT_STREAM_LIMITS: ProtocolLimits = Object.freeze({ streamsMax: 4 })

/** The cluster, and the two nodes that the stream connects. */
export interface StreamIdentity {
  readonly clusterId: string
  readonly from: string
  readonly to: string
  /** Whether the connection carries only this stream. @default false */
  readonly dedicated?: boolean
}

interface OpenRaftStreamInit {
  readonly connection: Connection
  readonly protocol: string
  readonly identity: StreamIdentity
  /** Receives each reply, starting with the Welcome. */
  readonly onReply: (reply: StreamReply) => void
  readonly onClosed: FrameStreamInit['onClosed']
  readonly signal: AbortSignal
}

/**
 * Opens a stream to a member, sends the Hello, and resolves when the Welcome arrives. If opening fails, `onClosed` is
 * not called. Rejects with `P2P_STREAM_REFUSED`, a libp2p error, or the signal's reason.
 */
export async function openRaftStream(host: PeerHost, init: OpenRaftStreamInit): Promise<FrameStream> {
  const { connection, protocol, signal } = init
  const peerId = connection.remotePeer.toString()
  if (!host.allows(peerId, 'outbound') || !host.allows(peerId, 'inbound')) throw refused('the link is cut')
  const stream = await connection.newStream(protocol, {
    signal,
    maxOutboundStreams: RAFT_STREAM_LIMITS.streamsMax,
  })
  const welcomed = Promise.withResolvers<void>()
  let onClosed = (error: Error | undefined): void => welcomed.reject(refused('the stream was ended', error))
  const frames = new FrameStream(
    { stream, allows: (direction) => host.allows(peerId, direction) },
    {
      frameBytesMax: CONTROL_FRAME_BYTES_MAX,
      onFrame: (frame) => {
        const reply = decodeReply(frame)
        if (reply.welcome?.version !== PROTOCOL_VERSION) throw malformed('expected a Welcome')
        frames.onFrame = (next) => init.onReply(decodeReply(next))
        init.onReply(reply)
        onClosed = init.onClosed
        welcomed.resolve()
      },
      onClosed: (error) => onClosed(error),
    },
  )
  const onAbort = (): void => frames.abort(refused('no answer in time'))
  signal.addEventListener('abort', onAbort)
  if (signal.aborted) onAbort()
  try {
    frames.send(Hello.encode({ version: PROTOCOL_VERSION, ...init.identity }))
    await welcomed.promise
    return frames
  } finally {
    signal.removeEventListener('abort', onAbort)
  }
}

/** Reads the first frame of an accepted stream. Throws `WIRE_MALFORMED`. */
export function decodeHello(frame: Uint8Array): StreamIdentity {
  const { version, clusterId, from, to, dedicated } = decodeFrame('Hello', () => Hello.decode(frame))
  if (version !== PROTOCOL_VERSION)
    throw malformed(`protocol version ${version}, expected ${PROTOCOL_VERSION}`)
  return { clusterId, from, to, dedicated }
}

export function encodeWelcome(): Uint8Array {
  return StreamReply.encode({
    welcome: { version: PROTOCOL_VERSION, snapshotWindowBytes: MEMBER_WINDOW_BYTES_MAX },
  })
}

function decodeReply(frame: Uint8Array): StreamReply {
  return decodeFrame('reply', () => StreamReply.decode(frame))
}

function refused(why: string, cause?: Error): DebrosError {
  return new DebrosError('P2P_STREAM_REFUSED', `the member refused the stream: ${why}`, {
    retryable: true,
    cause,
  })
}
