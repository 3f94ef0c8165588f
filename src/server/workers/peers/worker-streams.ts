/** In an I/O worker: the streams of its connections. It relays their bytes, unless it serves their protocol itself. */
import type { MessageStream, Stream, StreamMessageEvent, StreamMuxer } from '@libp2p/interface'
import { toError } from '../../../base/index.ts'
import type { Relay, RelayEnd, RelayListener } from '../../../base/system/index.ts'
import { HOST_DEFAULTS, isUntrustedPage, type Source } from '../../../p2p/index.ts'
import { framePrefix } from '../../../wire/index.ts'
import { pauseReading, resumeReading, takeShortcuts } from '../../../wire/rpc/index.ts'
import { type NewStream, relayIds, type SecuredPeer } from './messages.ts'

/** A protocol whose streams an I/O worker partly serves itself, relaying the rest to the main thread. */
export interface WorkerProtocol {
  readonly name: string
  /**
   * Intercepts a stream in this worker. The client's multistream-select proposal has already been relayed, so the main
   * thread also serves the stream, as usual. Write to `main` to pass data on to the main thread. The returned listener
   * receives the main thread's output, which starts with two multistream-select responses.
   */
  serve(stream: Stream, main: RelayEnd, source: Source): RelayListener
}

interface WorkerStreamsComponents {
  readonly relay: Relay
  readonly post: (message: SecuredPeer | NewStream) => void
  readonly protocol: WorkerProtocol
}

export class WorkerStreams {
  readonly #components: WorkerStreamsComponents
  /**
   * The multistream-select proposal by which the worker recognizes the protocol. If it arrives fragmented, the stream
   * is simply relayed to the main thread.
   */
  readonly #proposal: Buffer
  readonly #muxers = new Map<number, StreamMuxer>()
  readonly #nextId = relayIds('worker')

  constructor(components: WorkerStreamsComponents) {
    this.#components = components
    const lines = ['/multistream/1.0.0', components.protocol.name].map((line) => Buffer.from(`${line}\n`))
    this.#proposal = Buffer.concat(lines.flatMap((line) => [framePrefix(line.length), line]))
  }

  /** Tells the main thread about a connection whose handshake is complete. */
  add(
    connection: MessageStream,
    muxer: StreamMuxer,
    { source, peerId }: { readonly source: Source; readonly peerId: string },
  ): void {
    const { relay, post } = this.#components
    const id = this.#nextId()
    post({
      kind: 'secured',
      id,
      peerId,
      remoteAddress: source.remoteAddr.toString(),
      isUntrustedPage: isUntrustedPage(source),
    })
    const end = relay.open(id, {
      onData: () => {},
      onDrain: () => {},
      onClosed: (error) => {
        if (error !== undefined) connection.abort(error)
        else setImmediate(() => void finish(muxer).then(() => finish(connection))) // let pending writes go first
      },
    })
    this.#muxers.set(id, muxer)
    muxer.addEventListener('stream', ({ detail }) => this.#accept(detail, id, source))
    connection.addEventListener('close', ({ error }) => {
      this.#muxers.delete(id)
      end.close(error)
    })
  }

  /** Opens a stream for the main thread, buffering the bytes that arrive before it is open. */
  open({ id, connection }: NewStream): void {
    const early: ((listener: RelayListener) => void)[] = []
    let listener: RelayListener | undefined
    const end = this.#relay(id, (event) => (listener === undefined ? early.push(event) : event(listener)))
    const opened =
      this.#muxers.get(connection)?.createStream() ?? Promise.reject(new Error('the connection is closed'))
    Promise.resolve(opened).then(
      (stream) => {
        listener = carry(stream, end)
        for (const event of early) event(listener)
      },
      (error: unknown) => end.close(toError(error)),
    )
  }

  /** Waits for the peer's first message, which names the protocol. */
  #accept(stream: Stream, connection: number, source: Source): void {
    const late = setTimeout(
      () => stream.abort(new Error('no protocol was named')),
      HOST_DEFAULTS.negotiationTimeoutMs,
    )
    stream.addEventListener('close', () => clearTimeout(late))
    const begin = ({ data }: StreamMessageEvent): void => {
      clearTimeout(late)
      stream.removeEventListener('message', begin)
      const id = this.#nextId()
      this.#components.post({ kind: 'stream', id, connection })
      const end = this.#relay(id, (event) => event(listener))
      const first = data.subarray()
      const isServed = this.#proposal.equals(first.subarray(0, this.#proposal.length))
      end.write(isServed ? this.#proposal : first)
      const listener = isServed ? this.#components.protocol.serve(stream, end, source) : carry(stream, end)
      if (isServed) stream.unshift(first.subarray(this.#proposal.length))
    }
    stream.addEventListener('message', begin)
  }

  /**
   * Opens this worker's end of a relayed stream. It takes a `deliver` callback instead of a listener to break a
   * circular dependency: creating the listener requires the `RelayEnd` that this method returns.
   */
  #relay(id: number, deliver: (event: (listener: RelayListener) => void) => void): RelayEnd {
    return this.#components.relay.open(id, {
      onData: (bytes) => deliver((listener) => listener.onData(bytes)),
      onDrain: () => deliver((listener) => listener.onDrain()),
      onEnd: () => deliver((listener) => listener.onEnd?.()),
      onClosed: (error) => deliver((listener) => listener.onClosed(error)),
    })
  }
}

/** Passes all bytes on, in both directions. */
function carry(stream: Stream, end: RelayEnd): RelayListener {
  takeShortcuts(stream)
  stream.addEventListener('message', ({ data }) => {
    if (!end.write(data.subarray())) pauseReading(stream)
  })
  // Check the buffer before resuming, because Yamux emits `drain` on every window update, even if data is still
  // buffered.
  const takeMore = (): void => {
    if (stream.writeBufferLength === 0) end.resume()
  }
  stream.addEventListener('drain', takeMore)
  stream.addEventListener('idle', takeMore)
  // Before relaying the end of the stream, flush the bytes buffered while reading was paused. The stream's window
  // bounds their size.
  stream.addEventListener('remoteCloseWrite', () => {
    resumeReading(stream)
    end.end()
  })
  if (stream.remoteWriteStatus === 'closed') end.end() // the peer half-closed in its first frame
  stream.addEventListener('close', ({ error }) => {
    resumeReading(stream)
    end.close(error)
  })
  return {
    onData: (bytes) => {
      try {
        if (!stream.send(bytes)) end.pause()
      } catch (error) {
        stream.abort(toError(error))
      }
    },
    onDrain: () => resumeReading(stream),
    onEnd: () => void finish(stream),
    onClosed: (error) => (error === undefined ? void finish(stream) : stream.abort(error)),
  }
}

async function finish(part: Pick<MessageStream, 'close' | 'abort'>): Promise<void> {
  try {
    await part.close({ signal: AbortSignal.timeout(HOST_DEFAULTS.socketInactivityMs) })
  } catch (error) {
    part.abort(toError(error))
  }
}
