/**
 * Flow-control windows that adapt to latency. Too small a window limits throughput, since only one window of data is
 * sent per round trip. A window above the bandwidth-delay product lets data queue up ahead of heartbeats.
 *
 * So the window is set to `delivery rate * (round-trip time + target queueing delay)`. It grows as long as it is the
 * bottleneck, and the queueing delay settles at the target on links of any speed. Windows start small, because credit
 * cannot be revoked if the link turns out to be slow.
 *
 * Yamux's auto-tuning is no substitute: it grows every busy stream's window to the maximum, even on a slow link, and
 * never shrinks it.
 */
import type { Connection, Stream } from '@libp2p/interface'
import { MEMBER_WINDOW_BYTES_MAX } from '../wire/index.ts'
import { HOST_DEFAULTS } from './defaults.ts'

const PINGS = 8

/**
 * The minimum flow-control window, which holds 250 ms of data at 2 Mbit/s. Receivers grant credit in batches, and this
 * is twice the size of such a batch.
 */
const WINDOW_BYTES_MIN = 64 * 1024

/**
 * Peers whose round-trip time is below this count as nearby. Their window is capped at `nearBytesMax`, which still
 * allows over 50 MB/s.
 */
const ROUND_TRIP_MS_MIN = 10
/** Cap on the measured round-trip time. Longer samples were probably taken during a stall. */
const ROUND_TRIP_MS_MAX = 400

/**
 * The target queueing delay. It is long enough to tolerate busy receivers, which send their window updates late, but
 * far below the default election timeout.
 */
const SLACK_MS = 200

interface AdaptiveWindowInit {
  readonly bytesMin: number
  readonly bytesMax: number
  /** The maximum window for a peer whose round-trip time is short or unknown. @default bytesMin */
  readonly nearBytesMax?: number
  /** The round-trip time without queueing delay. 0 if unknown. */
  readonly roundTripMs: () => number
}

export class AdaptiveWindow {
  readonly #init: AdaptiveWindowInit
  #periodEndsMs = Number.NEGATIVE_INFINITY
  #periodBytes = 0
  #previousBytes = 0

  constructor(init: AdaptiveWindowInit) {
    this.#init = init
  }

  get bytes(): number {
    const { bytesMin, bytesMax, nearBytesMax = bytesMin, roundTripMs } = this.#init
    const limit = roundTripMs() < ROUND_TRIP_MS_MIN ? nearBytesMax : bytesMax
    return Math.max(bytesMin, Math.min(limit, Math.max(this.#periodBytes, this.#previousBytes)))
  }

  delivered(bytes: number, nowMs: number): void {
    if (nowMs >= this.#periodEndsMs) {
      const roundTripMs = Math.min(this.#init.roundTripMs(), ROUND_TRIP_MS_MAX)
      this.#periodEndsMs = nowMs + roundTripMs + SLACK_MS
      this.#previousBytes = this.#periodBytes
      this.#periodBytes = 0
    }
    this.#periodBytes += bytes
  }
}

/** Private members of yamux's streams. If a later version changes them, yamux's own window sizing applies instead. */
interface Internals {
  recvWindow?: number
  maxStreamWindowSize?: number
  handleData?(frame: { readonly header: { readonly length: number } }): void
}

interface MuxerInternals {
  ping(): Promise<number>
  /** The round-trip time of the last ping, including keepalive pings. */
  getRTT(): number
}

/**
 * Starts measuring a connection's round-trip time. The returned function gives the minimum so far, because longer
 * samples include queueing delay. It gives 0 until there are enough samples to tell a distant peer from a busy one.
 */
export function measureRoundTrip(connection: Connection): () => number {
  const { muxer } = connection as unknown as { readonly muxer: MuxerInternals }
  let shortestMs = Number.POSITIVE_INFINITY
  let pings = 0
  const probe = async (): Promise<void> => {
    for (; pings < PINGS; pings++) shortestMs = Math.min(shortestMs, await muxer.ping())
  }
  probe().catch(() => {}) // the connection has ended, or has no such muxer
  return () => {
    if (pings < PINGS) return 0
    shortestMs = Math.min(shortestMs, muxer.getRTT())
    return shortestMs
  }
}

/**
 * Adapts the stream's receive window to latency. Only cluster members get this, because an untrusted peer could fake a
 * long round trip to obtain a large window. Never pause the stream: its read buffer does not grow with the window, and
 * could overflow. Senders need no special support, so older versions benefit too.
 */
export function adaptWindow(stream: Stream, connection: Connection, isMember = () => true): void {
  const inside = stream as Internals
  const handleData = inside.handleData?.bind(inside)
  if (handleData === undefined) return
  const sizes = { bytesMin: WINDOW_BYTES_MIN, nearBytesMax: HOST_DEFAULTS.streamWindowBytesMax }
  const begin = () =>
    new AdaptiveWindow({
      ...sizes,
      bytesMax: MEMBER_WINDOW_BYTES_MAX,
      roundTripMs: measureRoundTrip(connection),
    })
  let window = isMember() ? begin() : undefined
  inside.handleData = (frame) => {
    // Recheck membership on each frame, because a joining node keeps using this stream after it becomes a member.
    if (window === undefined && !isMember()) return handleData(frame)
    window ??= begin()
    window.delivered(frame.header.length, performance.now())
    inside.recvWindow = window.bytes
    inside.maxStreamWindowSize = inside.recvWindow
    handleData(frame)
  }
}
