import type { Connection } from '@libp2p/interface'
import { assert, Backoff, errorMessage, type Logger } from '../../base/index.ts'
import type { StreamReply } from '../../wire/index.ts'
import type { FrameStream } from '../../wire/rpc/index.ts'
import { type LinkTimings, OUTBOUND_BYTES_MAX } from '../defaults.ts'
import type { PeerHost } from '../host.ts'
import type { MemberPeer } from '../members.ts'
import type { OutboundFrame } from './raft-codec.ts'
import { encodePing } from './raft-codec.ts'
import { openRaftStream, RAFT_PROTOCOLS, type StreamIdentity } from './raft-stream.ts'

interface RaftLinkComponents {
  readonly host: PeerHost
  readonly logger: Logger
}

interface RaftLinkInit {
  readonly member: MemberPeer
  readonly identity: StreamIdentity
  readonly timings: LinkTimings
  /** Called whenever open streams are lost. */
  readonly onDown: () => void
}

/** An established link to a member: the connection, with its control and append streams both open. */
interface LinkSession {
  readonly connection: Connection
  readonly control: FrameStream
  readonly append: FrameStream
}

/**
 * This node's outbound link to one member: a stream for control messages and one for entries, opened again
 * whenever they are lost, until the member is removed.
 *
 * ```
 *   connecting --both welcomed--> up --a stream lost--> waiting --delay, or the member connects--+
 *       ^  \------------------failed-------------------^                                        |
 *       +---------------------------------------------------------------------------------------+
 * ```
 *
 * Frames are kept while connecting, up to a bound, and dropped while waiting: by then they are old.
 */
export class RaftLink {
  readonly member: MemberPeer
  /**
   * The snapshot window advertised in the member's last Welcome. 0 if the member's version does not support dedicated
   * snapshot connections.
   */
  snapshotWindowBytes = 0

  readonly #components: RaftLinkComponents
  readonly #init: RaftLinkInit
  readonly #queues = {
    control: new OutboundQueue({ bytesMax: OUTBOUND_BYTES_MAX.control }),
    append: new OutboundQueue({ bytesMax: OUTBOUND_BYTES_MAX.append }),
  }
  readonly #closed = new AbortController()
  readonly #backoff: Backoff
  #session: LinkSession | undefined
  #earlierBytesSent = 0
  /** Pings sent so far, and the value of that counter when the member was last heard from in this session. */
  #pingsSent = 0
  #pingsWhenHeard = 0
  /** Ends the current wait for a reconnect early. */
  #wake: (() => void) | undefined

  constructor(components: RaftLinkComponents, init: RaftLinkInit) {
    this.#components = components
    this.#init = init
    this.member = init.member
    this.#backoff = new Backoff({
      delayMs: init.timings.retryDelayMs,
      delayMaxMs: init.timings.retryDelayMaxMs,
    })
  }

  get connected(): boolean {
    return this.#session !== undefined
  }

  /** The connection of the open streams. */
  get connection(): Connection | undefined {
    return this.#session?.connection
  }

  get bytesSent(): number {
    const session = this.#session
    return (
      this.#earlierBytesSent +
      (session === undefined ? 0 : session.control.bytesSent + session.append.bytesSent)
    )
  }

  get framesDropped(): number {
    return this.#queues.control.dropped + this.#queues.append.dropped
  }

  /** Connects, and reconnects until it is closed. */
  start(): void {
    void this.#run()
  }

  send(kind: 'control' | 'append', frame: OutboundFrame): void {
    this.#queues[kind].push(frame)
  }

  /**
   * Call this when the member has just connected to us, so that the link reuses that connection instead of waiting to
   * reconnect.
   */
  peerConnected(): void {
    this.#wake?.()
  }

  /** Call this when bulk data arrives. It counts as a sign of life, because pongs may be queued behind it. */
  heardOn(connection: Connection): void {
    if (connection === this.connection) this.#pingsWhenHeard = this.#pingsSent
  }

  close(): void {
    this.#closed.abort(new Error('the link is closed'))
    this.#wake?.()
  }

  async #run(): Promise<void> {
    while (!this.#closed.signal.aborted) {
      await this.#runOnce()
      if (this.#closed.signal.aborted) return
      await this.#pause(this.#backoff.next())
    }
  }

  /** Makes one connection attempt, and runs the session if it succeeds. */
  async #runOnce(): Promise<void> {
    const { logger } = this.#components
    const ended = Promise.withResolvers<Error | undefined>()
    this.#queues.control.hold()
    this.#queues.append.hold()
    try {
      const session = await this.#openSession(ended.resolve)
      logger.debug({ member: this.member.id }, 'linked to a member')
      const sinceMs = performance.now()
      const reason = await this.#useSession(session, ended.promise)
      // Reset the backoff only if the link stayed up for a while. Otherwise we would keep redialing at full rate when a
      // member accepts the link and drops it immediately.
      if (performance.now() - sinceMs > this.#init.timings.retryDelayMaxMs) this.#backoff.reset()
      logger.debug({ member: this.member.id, reason: reason?.message }, 'lost the link to a member')
    } catch (error) {
      logger.debug({ member: this.member.id, error: errorMessage(error) }, 'could not link to a member')
    } finally {
      this.#queues.control.release()
      this.#queues.append.release()
    }
  }

  async #openSession(onEnded: (reason: Error | undefined) => void): Promise<LinkSession> {
    const { host } = this.#components
    const { timings, identity, member } = this.#init
    if (host.connection(member.peerId) === undefined && host.peerId > member.peerId) {
      await this.#pause(timings.dialHeadStartMs)
    }
    const timeout = AbortSignal.timeout(timings.connectTimeoutMs)
    const signal = AbortSignal.any([this.#closed.signal, timeout])
    signal.throwIfAborted()
    const connection = await this.#connect(signal)
    const open = (kind: 'control' | 'append', onReply: (reply: StreamReply) => void): Promise<FrameStream> =>
      openRaftStream(host, {
        connection,
        protocol: RAFT_PROTOCOLS[kind],
        identity,
        onReply,
        onClosed: onEnded,
        signal,
      })
    const [control, append] = await Promise.allSettled([
      open('control', (reply) => this.#onControlReply(reply)),
      open('append', () => {}),
    ])
    if (control.status === 'fulfilled' && append.status === 'fulfilled') {
      return { connection, control: control.value, append: append.value }
    }
    if (control.status === 'fulfilled') control.value.abort(new Error('the other stream failed'))
    if (append.status === 'fulfilled') append.value.abort(new Error('the other stream failed'))
    // The connection is unresponsive, so treat it as dead even if it looks open.
    if (timeout.aborted) connection.abort(new Error('the member does not answer'))
    // A member that dials a bare address closes the new connection once it turns out to be a duplicate. That is just when
    // this link wakes up, so waiting for the next attempt could miss the lasting connection forever.
    else if (connection.status !== 'open' && (host.connection(member.peerId) ?? connection) !== connection)
      return await this.#openSession(onEnded)
    throw control.status === 'rejected' ? control.reason : (append as PromiseRejectedResult).reason
  }

  /** Dials, unless the member connects to us first. */
  async #connect(signal: AbortSignal): Promise<Connection> {
    const { host } = this.#components
    const dial = new AbortController()
    this.#wake = () => dial.abort(new Error('the member has connected to us'))
    try {
      return await host.connect(this.member, { signal: AbortSignal.any([signal, dial.signal]) })
    } catch (error) {
      if (!dial.signal.aborted || host.connection(this.member.peerId) === undefined) throw error
      return await host.connect(this.member, { signal })
    } finally {
      this.#wake = undefined
    }
  }

  /** Runs a session until either stream ends, then closes both and resolves with the reason. */
  async #useSession(session: LinkSession, ended: Promise<Error | undefined>): Promise<Error | undefined> {
    const { control, append } = session
    control.onBlocked = 'drop'
    append.onBlocked = 'drop'
    this.#session = session
    const endPreference = this.#components.host.prefer(session.connection)
    this.#queues.control.attach(control)
    this.#queues.append.attach(append)
    this.#pingsWhenHeard = this.#pingsSent
    const timer = setInterval(() => this.#ping(session), this.#init.timings.pingIntervalMs)
    const onClosed = (): void => {
      void control.close()
      void append.close()
    }
    this.#closed.signal.addEventListener('abort', onClosed)
    if (this.#closed.signal.aborted) onClosed()
    const reason = await ended
    this.#closed.signal.removeEventListener('abort', onClosed)
    clearInterval(timer)
    endPreference()
    this.#session = undefined
    control.abort(new Error('the other stream ended'))
    append.abort(new Error('the other stream ended'))
    this.#earlierBytesSent += control.bytesSent + append.bytesSent
    this.#init.onDown()
    return reason
  }

  /**
   * Pings the member, because TCP takes many minutes to detect a dead peer. The connection is aborted after too many
   * unanswered pings. A timeout would be unreliable: after a local event loop stall, it could fire while the pongs are
   * still unread in the buffer. Late pongs count too, so that a slow link stays up.
   */
  #ping(session: LinkSession): void {
    if (this.#pingsSent - this.#pingsWhenHeard >= this.#init.timings.pingsUnansweredMax) {
      session.connection.abort(new Error('the member does not answer pings'))
      return
    }
    this.#pingsSent += 1
    this.#queues.control.push([encodePing(this.#pingsSent)])
  }

  #onControlReply(reply: StreamReply): void {
    if (reply.welcome !== undefined) this.snapshotWindowBytes = reply.welcome.snapshotWindowBytes
    if (reply.pong !== undefined) this.#pingsWhenHeard = this.#pingsSent
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer)
        this.#wake = undefined
        resolve()
      }
      const timer = setTimeout(end, delayMs)
      this.#wake = end
      if (this.#closed.signal.aborted) end()
    })
  }
}

/**
 * Queues one class of frames (control or append) for one member. While a stream is being opened (`holding`), frames are
 * buffered. If no stream is open or being opened, they are dropped. On overflow the newest frame is dropped, so that no
 * gap appears among the frames already queued.
 */
export class OutboundQueue {
  readonly #bytesMax: number
  #stream: FrameStream | undefined
  #holding = false
  #held: OutboundFrame[] = []
  #heldBytes = 0
  #dropped = 0

  /** `bytesMax` limits the frames that wait while a stream is being opened or applies backpressure. */
  constructor({ bytesMax }: { readonly bytesMax: number }) {
    this.#bytesMax = bytesMax
  }

  /** Frames dropped so far. */
  get dropped(): number {
    return this.#dropped
  }

  push(frame: OutboundFrame): void {
    const bytes = frame.reduce((sum, piece) => sum + piece.length, 0)
    const waitingBytes = this.#stream?.queuedBytes ?? this.#heldBytes
    if (waitingBytes + bytes > this.#bytesMax) {
      this.#dropped += 1
    } else if (this.#stream !== undefined) {
      this.#stream.send(...frame)
    } else if (this.#holding) {
      this.#held.push(frame)
      this.#heldBytes += bytes
    } else {
      this.#dropped += 1
    }
  }

  /** Call this when a stream is being opened. Buffers frames until it is open. */
  hold(): void {
    this.#holding = true
  }

  /** Call this when the stream is open. Flushes the buffered frames to it, and sends later frames directly. */
  attach(stream: FrameStream): void {
    assert(this.#stream === undefined, 'a queue has one stream at a time')
    this.#stream = stream
    for (const frame of this.#held) stream.send(...frame)
    this.#clear()
  }

  /** Call this when there is no stream and none is being opened. Drops frames. */
  release(): void {
    this.#stream = undefined
    this.#dropped += this.#held.length
    this.#clear()
  }

  #clear(): void {
    this.#holding = false
    this.#held = []
    this.#heldBytes = 0
  }
}
