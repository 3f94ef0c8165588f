/** Settings of the peer-to-peer layer that are not configurable. */
import { CONNECTING } from '../base/index.ts'

/** Protocol version in every Hello. Nodes with different versions do not communicate. */
export const PROTOCOL_VERSION = 1

/** Settings for libp2p. The comments give the reasons for values that differ from its defaults. */
export const HOST_DEFAULTS = Object.freeze({
  /** Limit on inbound connections from non-members, which could otherwise lock members out. */
  strangersMax: 6_250,
  /**
   * Limits on concurrent inbound handshakes per port. Up to `handshakesUnpaced` start without queueing. `handshakesMax`
   * caps the total, because the messages of all handshakes may arrive in one turn of the event loop and stall it.
   */
  handshakesUnpaced: 8,
  handshakesMax: 32,
  /** A handshake gives up its concurrency slot after this time, so that silent peers cannot block the port. */
  handshakeSlotMs: 1_000,
  /** The pause between the starts of waiting handshakes. */
  handshakeGapMs: 5,
  parallelDialsMax: 100,
  dialQueueMax: 1_000,
  dialTimeoutMs: 5_000,
  negotiationTimeoutMs: 5_000,
  /** The handshake timeout for inbound connections. Same as libp2p's default. */
  handshakeTimeoutMs: 10_000,
  /**
   * The idle timeout that closes dead connections. Pings keep a live connection active: every second between members,
   * and every 15 s otherwise. Pinging stops when a ping goes unanswered, so a dead peer's socket goes idle. Until this
   * timeout expires, a client whose machine has vanished is still listed as present in its topics.
   */
  socketInactivityMs: 30_000,
  tcpKeepAliveMs: 10_000,
  /** The size limit for a WebSocket message. Clients send at most 128 KiB per message. */
  webMessageBytesMax: 1024 * 1024,
  muxerKeepAliveMs: 15_000,
  muxerStreamsMax: 256,
  /** The flow-control window limit of one stream. Only streams between members may exceed it, see `windows.ts`. */
  streamWindowBytesMax: 1024 * 1024,
  /**
   * A stream's read buffer is larger than its flow-control window, so that a stream without a reader yet does not
   * overflow and get reset.
   */
  streamReadBufferBytesMax: 2 * 1024 * 1024,
  /** A hard limit that ends a stream whose writer ignores backpressure. Well-behaved writers pause earlier. */
  streamWriteBufferBytesMax: 4 * 1024 * 1024,
})

export const YAMUX_PROTOCOL = '/yamux/1.0.0'

export const YAMUX_OPTIONS = Object.freeze({
  keepAliveInterval: HOST_DEFAULTS.muxerKeepAliveMs,
  maxInboundStreams: HOST_DEFAULTS.muxerStreamsMax,
  maxOutboundStreams: HOST_DEFAULTS.muxerStreamsMax,
  streamOptions: {
    maxStreamWindowSize: HOST_DEFAULTS.streamWindowBytesMax,
    maxReadBufferLength: HOST_DEFAULTS.streamReadBufferBytesMax,
    maxWriteBufferLength: HOST_DEFAULTS.streamWriteBufferBytesMax,
  },
})

const SOCKET_OPTIONS = { noDelay: true, keepAlive: true, keepAliveInitialDelay: HOST_DEFAULTS.tcpKeepAliveMs }

export const TCP_OPTIONS = Object.freeze({
  inboundSocketInactivityTimeout: HOST_DEFAULTS.socketInactivityMs,
  outboundSocketInactivityTimeout: HOST_DEFAULTS.socketInactivityMs,
  dialOpts: { ...SOCKET_OPTIONS, ...CONNECTING },
  listenOpts: SOCKET_OPTIONS,
})

/** Timings of the links between members. Tests shorten them. */
export interface LinkTimings {
  /** Timeout for the dial plus the handshake. @default 3_000 */
  readonly connectTimeoutMs: number
  /** How long the peer with the higher id waits for the other to dial, before it dials itself. @default 250 */
  readonly dialHeadStartMs: number
  /** The initial and maximum backoff between attempts. Jitter shortens each wait by up to half. @default 50, 1_000 */
  readonly retryDelayMs: number
  readonly retryDelayMaxMs: number
  /** @default 1_000 */
  readonly pingIntervalMs: number
  /** Unanswered pings after which the connection is closed. @default 5 */
  readonly pingsUnansweredMax: number
  /**
   * A snapshot transfer is abandoned when its receiver has accepted nothing for this long. @default 30_000
   */
  readonly snapshotStallMs: number
}

export const LINK_TIMINGS: LinkTimings = Object.freeze({
  connectTimeoutMs: 3_000,
  dialHeadStartMs: 250,
  retryDelayMs: 50,
  retryDelayMaxMs: 1_000,
  pingIntervalMs: 1_000,
  pingsUnansweredMax: 5,
  snapshotStallMs: 30_000,
})

/**
 * The assumed read speed of a slow disk. It determines how far the stall timeout is extended while a receiver rereads a
 * partly transferred snapshot.
 */
export const SNAPSHOT_REREAD_BYTES_PER_SECOND = 8 * 1024 * 1024

/**
 * The burst size of a rate-limited snapshot transfer, in milliseconds' worth of data. It lets the sender catch up after
 * a pause, so a timer that is late by less than this does not reduce throughput.
 */
export const SNAPSHOT_BURST_MS = 100

/** The most bytes queued for one member, per class of frame. Further frames are dropped, and Raft resends them. */
export const OUTBOUND_BYTES_MAX = Object.freeze({ control: 1024 * 1024, append: 24 * 1024 * 1024 })

export const JOIN_DEFAULTS = Object.freeze({
  /** How long a join challenge is valid. This can be short, because a joining node responds immediately or not at all. */
  challengeLifetimeMs: 30_000,
  challengesMax: 256,
  challengesPerHostMax: 16,
  /** The maximum number of failed join proofs within the window, per peer id and per IP address. */
  failuresPerPeerMax: 5,
  failuresPerHostMax: 20,
  failureWindowMs: 60_000,
  redirectsMax: 5,
})

export const DISCOVERY_LIMITS = Object.freeze({
  /** The most nodes whose addresses are stored. The least recently seen are evicted first. */
  peersMax: 1_000,
  /** Addresses remembered for each node. */
  addressesMax: 4,
  /** The most nodes listed in one discovery response. */
  toldMax: 256,
  /** Nodes dialed at the same time. */
  dialsMax: 8,
  dialTimeoutMs: 5_000,
  /** The initial backoff before an address is retried. Each failure doubles it. */
  retryDelayMs: 1_000,
  retryDelayMaxMs: 60_000,
})
