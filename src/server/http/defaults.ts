import type { HttpLimits } from './types.ts'

export const DEFAULT_LIMITS: HttpLimits = Object.freeze({
  bodyBytesMax: 64 * 2 ** 20,
  loadBytesMax: 2 * 2 ** 30,
  headerBytesMax: 1_088 * 2 ** 10,
  partialHeadBytesMax: 64 * 2 ** 20,
  connectionsMax: 10_000,
  requestsInFlightMax: 10_000,
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 120_000,
  loadTimeoutMs: 3_600_000,
  bodyIdleTimeoutMs: 60_000,
  keepAliveTimeoutMs: 620_000,
  sendTimeoutMs: 60_000,
  lingerMs: 2_000,
  certificatePollMs: 10_000,
  stopGraceMs: 10_000,
})

/** Larger responses count against the node's memory, and are sent in parts. */
export const LARGE_ANSWER_BYTES = 64 * 1024

/**
 * Request heads larger than this count against the memory budget for request data. Smaller heads are within the normal
 * overhead of a request.
 */
export const LARGE_HEAD_BYTES = 64 * 1024

/** Node's default limit for a head. Up to this size, its parser keeps no more memory than that of any Node server. */
export const ORDINARY_HEAD_BYTES = 16 * 1024

export const HTTP2_LIMITS = {
  streamsPerSession: 128,
  headBytesMax: LARGE_HEAD_BYTES,
  resetsBurst: 1_000,
  resetsPerSecond: 33,
  /** The unread bytes that an upload may hold. It is also all that a client can send per round trip. */
  windowBytes: 256 * 1024,
  /** How many uploads may wait for their handlers to read on. This bounds the memory of all windows. */
  pausedUploadsMax: 512,
}
