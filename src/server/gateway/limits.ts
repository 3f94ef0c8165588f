/** Limits of the gateway. Those of its HTTP server are in `src/server/http/defaults.ts`. */

/** Largest value of the key-value store. */
export const KV_VALUE_BYTES = 1024 * 1024
/** Keys in one list. */
export const KEYS_LISTED = 100
export const KEYS_LISTED_MAX = 10_000

export const CACHE_LIMITS = {
  /** Keys of one `mget`. */
  keysMax: 1_000,
  responseCharsMax: 4 * 1024 * 1024,
  patternCharsMax: 256,
  /** How long a pattern may take for one page of keys, and how many scans of a namespace may wait for that. */
  matchMs: 1_000,
  matchesWaitingMax: 32,
  matchingNamespacesMax: 32,
}

/** Open connections. There are more than the HTTP server's default, because WebSockets stay open. */
export const GATEWAY_CONNECTIONS = 20_000

/** WebSockets of one namespace's end users. The other connections are left for everybody else. */
export const SOCKETS_PER_SHARE = 16_000

/** Largest message from a WebSocket. Topics accept messages of 1 MiB, which are longer in base64. */
export const SOCKET_MESSAGE_BYTES = 1536 * 1024
/** Bytes that may wait to be sent to one WebSocket, besides the last message. Further ones wait in its subscription. */
export const SOCKET_UNSENT_BYTES = 256 * 1024
/** Bytes that a WebSocket may have sent before they are published. */
export const SOCKET_UNACCEPTED_BYTES = 1024 * 1024
/** How often WebSockets are pinged. One that shows no activity for two pings is closed. */
export const SOCKET_PING_MS = 30_000
/** Subscriptions per WebSocket. */
export const SOCKET_SUBSCRIPTIONS = 1_000

/** SQL texts that one Hrana stream or WebSocket may store, and their total length. A baton carries all of them. */
export const HRANA_STORED_TEXTS = 1_000
export const HRANA_STORED_CHARS = 1024 * 1024
/** Length of a batch's SQL, including the stored texts that it refers to. */
export const HRANA_BATCH_CHARS = 64 * 1024 * 1024
/** Nesting of a step's condition. */
export const HRANA_CONDITION_DEPTH = 20
/** Once a pipeline's results are longer, its remaining statements fail without running. */
export const HRANA_RESPONSE_CHARS = 64 * 1024 * 1024
export const HRANA_SOCKET_LIMITS = {
  /** How long a WebSocket may stay open without `hello`. */
  helloMs: 10_000,
  /** Open streams, and as many cursors. */
  streamsMax: 256,
  /** Unanswered requests, and their bytes. Beyond either, reading from the socket pauses. */
  pendingRequestsMax: 1_024,
  pendingBytesMax: 4 * 1024 * 1024,
  /** Unsent responses and the entries of open cursors. Beyond this, the socket is closed. */
  unreadBytesMax: 128 * 1024 * 1024,
}

/** Requests that an address may make in a burst, and regains per second. This machine is not limited. */
export const RATE_BURST = 2_000
export const RATE_PER_SECOND = 500
/** How many addresses are remembered for this limit. */
export const RATE_ADDRESSES = 10_000
/** WebSockets per address. This machine is not limited. */
export const SOCKETS_PER_ADDRESS = 1_000
/** Lines of the request log that may wait to be written. */
export const LOG_LINES_WAITING = 10_000

/** Limits of requests through the proxy: each body, the total time, redirects, and how many at once. */
export const PROXY_BYTES = 10 * 1024 * 1024
export const PROXY_MS = 60_000
export const PROXY_REDIRECTS = 5
export const PROXY_REQUESTS = 32
