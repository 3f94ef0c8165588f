/** Internal limits of topics. The public limits are in `src/api/pubsub.ts`. */

export { PUBSUB_LIMITS } from '../../api/index.ts'

/** Maximum total size of the messages in one batch. */
export const BATCH_BYTES = 256 * 1024

/** No further batch is written while this much is in flight. With the largest batch, it must fit in a stream's buffer. */
export const IN_FLIGHT_BYTES = 2 * BATCH_BYTES

/**
 * How long publishers wait for the stream to another node to drain. After that, they stop waiting for that node until
 * its stream has drained. The node later learns how many messages it has missed.
 */
export const STALL_MS = 500

/** Timeout for a newly connected node to report which topics it subscribes to. */
export const MEETING_MS = 2_000

/** How long presence members on an unreachable node are kept, in case it comes back. */
export const ABSENCE_MS = 2_000

/** How long a stopping node waits for its queued messages to be sent, and then for its streams to end. */
export const STOP_TIMEOUT_MS = 1_000

/** How long a topic without subscribers may be idle before its sender state is evicted. */
export const IDLE_MS = 600_000
