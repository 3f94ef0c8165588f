/** Limits and timeouts of the services. */

/** How long a call waits for its response by default. */
export const DEFAULT_TIMEOUT_MS = 10_000

/**
 * Limits for overload, see load-shedder.ts. With ten times as many callers as a small machine can serve, no
 * request waits this long. An election, during which nothing is done, is shorter than `stallMs`.
 */
export const DEFAULT_SHEDDING = Object.freeze({
  waitMs: 100,
  intervalMs: 100,
  inFlightMin: 1_024,
  stallMs: 2_000,
})

/**
 * Places for the requests of fair shares on a node, see admission.ts. A request takes one, and one more for every
 * {@link BYTES_PER_PLACE}. No share gets more than half, which leaves room in what one member may forward to the leader.
 */
export const PLACES_MAX = 4_096
export const BYTES_PER_PLACE = 16 * 1024

/**
 * The most that one request may take in the log, split if it does not fit in one entry. Until it is applied, every node
 * needs several times as much memory.
 */
export const REQUEST_BYTES_MAX = 32 * 1024 * 1024

/** How long a consistency check waits for a member's digest. The member has to read all its data for it. */
export const DIGEST_TIMEOUT_MS = 120_000

/** How long a caller waits for a requested snapshot. The node writes all its data to disk for it. */
export const SNAPSHOT_TIMEOUT_MS = 300_000

/** How long `/nodes` waits for a member. */
export const NODE_INFO_TIMEOUT_MS = 2_000

/** The most memory that queued writes may take. Further ones wait for room. */
export const WRITE_QUEUE_BYTES_MAX = 64 * 1024 * 1024

/** How long a stopping node keeps writing what is queued. */
export const WRITE_QUEUE_DRAIN_MS = 10_000
