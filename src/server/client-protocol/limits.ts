/**
 * Limits for clients, so that they cannot use up the connections, memory and time that members need. Clients on this
 * machine may use all client connections.
 */
export const CLIENT_LIMITS = Object.freeze({
  /** Fewer than `HOST_DEFAULTS.strangersMax`, so that nodes can still join. */
  connectionsMax: 5_000,
  /**
   * Offices and phone networks share one address, and so does everybody behind a proxy on this machine. The rest is for
   * others.
   */
  connectionsPerHostMax: 300,
  /** Calls in progress per connection. */
  callsMax: 1_024,
  /** Room for a write with 32 MiB of parameters. */
  requestBytesMax: 33 * 1024 * 1024,
  /** Requests being received or handled, per connection and in total. */
  requestsBytesMax: 64 * 1024 * 1024,
  allRequestsBytesMax: 128 * 1024 * 1024,
  /** The same for a connection whose credential has not been verified yet. */
  unknownRequestsBytesMax: 1024 * 1024,
  /** Responses waiting to be sent, per connection and in total. */
  responsesBytesMax: 64 * 1024 * 1024,
  allResponsesBytesMax: 256 * 1024 * 1024,
  /** Requests that arrive in pieces: their total size, and how long one is kept after its last piece. */
  uploadsBytesMax: 128 * 1024 * 1024,
  uploadIdleMs: 300_000,
  /** Time for the first frame, which presents a credential. */
  greetingMs: 10_000,
  /** How long a client may neither read its responses nor complete its requests. */
  stallMs: 30_000,
  /** How long the reader of a large result may pause. */
  readerPauseMs: 1_800_000,
  /** A connection without calls is closed after this time. The client opens another one when it needs it. */
  idleMs: 600_000,
  /**
   * For the storage protocol of the original network: the size of one request, of all at a time, and of a list of keys.
   */
  storageRequestBytesMax: 1536 * 1024,
  storageRequestsMax: 64,
  storageReplyBytesMax: 16 * 1024 * 1024,
  /** How long a stopping node waits for calls in progress. */
  drainMs: 5_000,
})

/** How often the limits on time are checked. */
export const CHECK_INTERVAL_MS = 1_000

export type ClientLimits = { readonly [K in keyof typeof CLIENT_LIMITS]: number }

/** Clients may take four fifths of the connections for peers that are not members, so that nodes can still join. */
export function clientsMax(strangersMax: number): number {
  return Math.max(1, Math.floor(strangersMax * 0.8))
}
