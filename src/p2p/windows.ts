/**
 * Flow-control windows that adapt to latency. A stream carries at most one window per round trip, but any excess over
 * the bandwidth-delay product is queued ahead of heartbeats. So the window is set to the bytes delivered in one round
 * trip plus a slack time. It grows while it is the bottleneck, and the queueing delay settles at the slack on links of
 * any speed. It starts small, because credit cannot be revoked if the link turns out to be slow.
 *
 * Yamux's own tuning is no substitute: it takes every busy stream to the maximum, even on a slow link, and never back.
 */
import type { Connection, Stream } from '@libp2p/interface'
import { MEMBER_WINDOW_BYTES_MAX } from '../wire/index.ts'
import { HOST_DEFAULTS } from './defaults.ts'

const PINGS = 8

/** A quarter of a second at 2 Mbit/s, and twice the credit that a receiver holds back. */
const WINDOW_BYTES_MIN = 64 * 1024

/** With a shorter round trip, `nearBytesMax` carries more than 50 MB/s. */
const ROUND_TRIP_MS_MIN = 10
/** A longer round trip was probably measured during a stall. */
const ROUND_TRIP_MS_MAX = 400

/** Enough for busy nodes, which grant credit late, and far below the default election timeout. */
const SLACK_MS = 200

export interface AdaptiveWindowInit {
  readonly bytesMin: number
  readonly bytesMax: number
  /** The limit for a peer that is not known to be distant. @default bytesMin */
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

/** Private parts of yamux's streams. If a later version has others, yamux sizes the windows. */
interface Internals {
  recvWindow?: number
  maxStreamWindowSize?: number
  handleData?(frame: { readonly header: { readonly length: number } }): void
}

interface MuxerInternals {
  ping(): Promise<number>
  /** From the last ping, including those that keep the connection alive. */
  getRTT(): number
}

/**
 * Starts to measure a connection. The function returns the shortest round trip so far, since the others include queues,
 * or 0 until there are enough samples to tell a distant peer from a busy one.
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
 * Sizes the stream's receive window. Only for members, because a peer can feign any delay, and only for streams that
 * are never paused, because the read buffer does not grow. Senders of all versions use the credit that they get.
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
    // A joining node keeps using this stream after it becomes a member.
    if (window === undefined && !isMember()) return handleData(frame)
    window ??= begin()
    window.delivered(frame.header.length, performance.now())
    inside.recvWindow = window.bytes
    inside.maxStreamWindowSize = inside.recvWindow
    handleData(frame)
  }
}
