/** Limits of the gateway. For the limits of its HTTP server, see `src/server/http/defaults.ts`. */

/** The largest body of a route that needs no credential. */
export const PUBLIC_BODY_BYTES = 256 * 1024
/** Largest value of the key-value store. */
export const KV_VALUE_BYTES = 1024 * 1024
/** Keys per page of a listing: the default and the maximum. */
export const KEYS_LISTED = 100
export const KEYS_LISTED_MAX = 10_000

export const CACHE_LIMITS = {
  /** The maximum number of keys in one `mget`. */
  keysMax: 1_000,
  responseCharsMax: 4 * 1024 * 1024,
  patternCharsMax: 256,
  /** The timeout for matching one page of keys, and how many scans per namespace may be queued. */
  matchMs: 1_000,
  matchesWaitingMax: 32,
  matchingNamespacesMax: 32,
}

/** The maximum number of open connections. Higher than the HTTP server's default, because WebSockets stay open. */
export const GATEWAY_CONNECTIONS = 20_000

/**
 * The maximum number of WebSockets for all end users of one namespace. Below the connection limit, to leave room for
 * other callers.
 */
export const SOCKETS_PER_SHARE = 16_000

/** The maximum size of an incoming WebSocket message. Fits a 1 MiB topic message after base64 encoding. */
export const SOCKET_MESSAGE_BYTES = 1536 * 1024
/**
 * The high-water mark of a WebSocket's send buffer. The buffer may exceed it by one message; further messages stay
 * queued in their subscription.
 */
export const SOCKET_UNSENT_BYTES = 256 * 1024
/** The high-water mark for bytes received from a WebSocket but not yet handled. Beyond it, reading pauses. */
export const SOCKET_UNACCEPTED_BYTES = 1024 * 1024
/** The WebSocket ping interval. A socket that is silent for two intervals is closed. */
export const SOCKET_PING_MS = 30_000
/** Subscriptions per WebSocket. */
export const SOCKET_SUBSCRIPTIONS = 1_000

/**
 * The maximum number and total length of the SQL texts that one Hrana stream or WebSocket may store. Over HTTP, every
 * baton carries all of them.
 */
export const HRANA_STORED_TEXTS = 1_000
export const HRANA_STORED_CHARS = 1024 * 1024
/** Maximum length of a batch's SQL, including any stored SQL that it refers to. */
export const HRANA_BATCH_CHARS = 64 * 1024 * 1024
/** The maximum nesting depth of a batch step's condition. */
export const HRANA_CONDITION_DEPTH = 20
/** Once a pipeline's results exceed this length, its remaining statements fail without running. */
export const HRANA_RESPONSE_CHARS = 64 * 1024 * 1024
export const HRANA_SOCKET_LIMITS = {
  /** How long a WebSocket may stay open without `hello`. */
  helloMs: 10_000,
  /** Maximum open streams. The same limit applies to cursors. */
  streamsMax: 256,
  /** High-water marks for the number and size of in-flight requests. Beyond either, reading from the socket pauses. */
  pendingRequestsMax: 1_024,
  pendingBytesMax: 4 * 1024 * 1024,
}

/** The token bucket per address: burst size and refill rate. Loopback is exempt. */
export const RATE_BURST = 2_000
export const RATE_PER_SECOND = 500
/** How many addresses the rate limiter tracks. */
export const RATE_ADDRESSES = 10_000
/** WebSockets per address. Loopback is exempt. */
export const SOCKETS_PER_ADDRESS = 1_000
/** Lines of the request log that may wait to be written. */
export const LOG_LINES_WAITING = 10_000

/** Limits for proxied requests: body size, total time, redirects and concurrency. */
export const PROXY_BYTES = 10 * 1024 * 1024
export const PROXY_MS = 60_000
export const PROXY_REDIRECTS = 5
export const PROXY_REQUESTS = 32
