export const DEFAULT_RQLITE_VERSION = '10'

/**
 * How many requests per second are rejected immediately under overload. Beyond this rate, the error responses are
 * delayed.
 */
export const REFUSALS_PER_SECOND = 500

/** Bodies with more characters than this are parsed incrementally; see `large-body.ts`. */
export const LARGE_BODY_LENGTH = 256 * 1024

/** The maximum number of statements in a large request body. It equals the database's own limit. */
export const BODY_STATEMENTS_MAX = 50_000

/**
 * The maximum total number of SQL parameters in a large body. Replicating a parameter takes about a microsecond of
 * every node's main thread, so too many would delay heartbeats.
 */
export const BODY_PARAMETERS_MAX = 1_000_000

/** A named parameter counts as this many positional ones against {@link BODY_PARAMETERS_MAX}. */
export const NAMED_PARAMETER_WEIGHT = 4

/** The maximum number of URL query parameters. It is limited because they are parsed before authentication. */
export const PARAMETERS_MAX = 1_000

/** The defaults of `timeout` and `linearizable_timeout`. */
export const DEFAULT_API_TIMEOUT_MS = 30_000
export const DEFAULT_LINEARIZABLE_TIMEOUT_MS = 10_000
