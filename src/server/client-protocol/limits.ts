/**
 * Limits that keep clients from exhausting the connections, memory and time that cluster members need. Clients on this
 * machine are exempt from the per-address connection limit.
 */
export const CLIENT_LIMITS = Object.freeze({
  /**
   * Maximum client connections. Below `HOST_DEFAULTS.strangersMax`, the limit for all non-members, so that new nodes
   * can still join.
   */
  connectionsMax: 5_000,
  /**
   * Maximum connections per address. It is high because many clients can share an address in an office, on a mobile
   * network or behind a local proxy.
   */
  connectionsPerHostMax: 300,
  /** Calls in progress per connection. */
  callsMax: 1_024,
  /** Maximum request size, large enough for a write with 32 MiB of parameters. */
  requestBytesMax: 33 * 1024 * 1024,
  /** Bytes of requests being received or handled, per connection. */
  requestsBytesMax: 64 * 1024 * 1024,
  /** Maximum request bytes on a connection whose credential has not been verified yet. */
  unknownRequestsBytesMax: 1024 * 1024,
  /** Bytes of responses waiting to be sent, per connection. */
  responsesBytesMax: 64 * 1024 * 1024,
  /** How long a chunked upload is kept after its last chunk. */
  uploadIdleMs: 300_000,
  /** Timeout for the first frame, which presents a credential. */
  greetingMs: 10_000,
  /** How long a client may stall, either by not reading its responses or by not finishing a request. */
  stallMs: 30_000,
  /** How long the reader of a large result may pause. */
  readerPauseMs: 1_800_000,
  /** A connection without calls is closed after this time. The client opens another one when it needs it. */
  idleMs: 600_000,
  /** Limits for the original network's storage protocol: request size, concurrent requests, and size of a key listing. */
  storageRequestBytesMax: 1536 * 1024,
  storageRequestsMax: 64,
  storageReplyBytesMax: 16 * 1024 * 1024,
  /** How long a stopping node waits for calls in progress. */
  drainMs: 5_000,
})

/** How often the timeouts are checked. */
export const CHECK_INTERVAL_MS = 1_000

export type ClientLimits = { readonly [K in keyof typeof CLIENT_LIMITS]: number }

/** The client connection limit: 80% of the limit for all non-member peers, so that new nodes can still join. */
export function clientsMax(strangersMax: number): number {
  return Math.max(1, Math.floor(strangersMax * 0.8))
}
