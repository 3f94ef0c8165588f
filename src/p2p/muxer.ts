/**
 * Patches yamux for streams whose first data and FIN arrive together. Some libraries, such as go-libp2p, pipeline the
 * protocol name, the request and the FIN. libp2p reads all the data to find the name, then puts the request back into
 * the read buffer for the protocol's handler. If the FIN has already arrived, that fails: libp2p considers the stream
 * fully read, and resets it.
 *
 * Remove this once `unshift` of `AbstractMessageStream` (`@libp2p/utils`) makes a stream readable again.
 */
import { yamux } from '@chainsafe/libp2p-yamux'
import type { Connection, Stream, StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'
import type { Uint8ArrayList } from 'uint8arraylist'
import { grantRarely } from '../wire/rpc/index.ts'
import { YAMUX_OPTIONS } from './defaults.ts'

/** Private members of libp2p's muxer. */
interface Internals {
  _newStream?: (...args: unknown[]) => Stream
  onRemoteStream?: (stream: Stream) => void
  onData?: (data: Uint8Array | Uint8ArrayList) => void
}
type Writable<Type> = { -readonly [Key in keyof Type]: Type[Key] }

export function muxer(): StreamMuxerFactory {
  const factory: StreamMuxerFactory = yamux(YAMUX_OPTIONS)()
  const create = factory.createStreamMuxer.bind(factory)
  factory.createStreamMuxer = (connection) => keepingRequests(startingSmall(create(connection)))
  return factory
}

/**
 * Keeps a stream readable when its request and FIN arrive together (see the file header). If libp2p's internals change,
 * this is a no-op, and only pipelined requests fail.
 */
export function keepingRequests(muxer: StreamMuxer): StreamMuxer {
  const inside = muxer as unknown as Internals
  const onRemoteStream = inside.onRemoteStream?.bind(inside)
  if (onRemoteStream === undefined) return muxer
  inside.onRemoteStream = (stream) => {
    keepRequest(stream)
    onRemoteStream(stream)
  }
  return muxer
}

/**
 * Keeps the windows of new streams small. Otherwise yamux would double the window for each protocol negotiation
 * message, however slow the link is.
 */
function startingSmall(muxer: StreamMuxer): StreamMuxer {
  const inside = muxer as unknown as Internals
  const newStream = inside._newStream?.bind(inside)
  if (newStream === undefined) return muxer
  inside._newStream = (...args) => {
    const stream = newStream(...args)
    grantRarely(stream)
    return stream
  }
  return muxer
}

/** Minimum size of a record that counts as bulk data. Heartbeats and their responses alone never reach it. */
const BULK_BYTES = 4 * 1024

/**
 * Calls `onArrived` whenever a large chunk of data arrives on any stream of the connection, without waiting for a
 * complete message.
 */
export function watchBulkData(connection: Connection, onArrived: () => void): void {
  const { muxer } = connection as unknown as { readonly muxer?: Internals }
  const onData = muxer?.onData?.bind(muxer)
  if (muxer === undefined || onData === undefined) return
  muxer.onData = (data) => {
    if (data.byteLength >= BULK_BYTES) onArrived()
    onData(data)
  }
}

function keepRequest(stream: Writable<Stream>): void {
  const unshift = stream.unshift.bind(stream)
  stream.unshift = (data) => {
    if (stream.status === 'open' && stream.remoteWriteStatus === 'closed') stream.readStatus = 'readable'
    unshift(data)
  }
}
