/** Limits and timeouts of the services. */

/** How long a call waits for its response by default. */
export const DEFAULT_TIMEOUT_MS = 10_000

/**
 * Load shedding settings, see load-shedder.ts. `waitMs` is the target queueing delay, not a hard bound. It is chosen so
 * that a small machine still meets it at ten times the callers it can serve. `stallMs` is longer than an election, so
 * that an election, during which no request completes, does not count as a stall.
 */
export const DEFAULT_SHEDDING = Object.freeze({
  waitMs: 100,
  intervalMs: 100,
  inFlightMin: 1_024,
  stallMs: 2_000,
})

/**
 * Admission control slots per node (admission.ts). They limit in-flight requests; trusted callers are exempt. A
 * request takes one slot, plus one per {@link BYTES_PER_PLACE}. Each caller group gets at most half of the slots, so
 * it cannot exhaust the node's limit on forwarded requests.
 */
export const PLACES_MAX = 4_096
export const BYTES_PER_PLACE = 16 * 1024

/**
 * The maximum size of a request in the log, across all its entries. Every node needs several times as much memory until
 * the request is applied.
 */
export const REQUEST_BYTES_MAX = 32 * 1024 * 1024

/** How long a consistency check waits for a member's digest. The member has to read all its data for it. */
export const DIGEST_TIMEOUT_MS = 120_000

/** How long a caller waits for a requested snapshot. The node writes all its data to disk for it. */
export const SNAPSHOT_TIMEOUT_MS = 300_000

/** How long `/nodes` waits for a member. */
export const NODE_INFO_TIMEOUT_MS = 2_000

/** The memory limit for queued writes. Beyond it, new writes get backpressure. */
export const WRITE_QUEUE_BYTES_MAX = 64 * 1024 * 1024

/** How long a stopping node may spend draining its write queue. */
export const WRITE_QUEUE_DRAIN_MS = 10_000
