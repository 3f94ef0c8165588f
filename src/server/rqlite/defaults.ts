export const DEFAULT_RQLITE_VERSION = '10'

/** The maximum rate of overload rejections. Further rejections are delayed. */
export const REFUSALS_PER_SECOND = 500

/** Longer bodies, in characters, are read in steps; see `large-body.ts`. */
export const LARGE_BODY_LENGTH = 256 * 1024

/** The most statements in a large body, which is also the database's limit. */
export const BODY_STATEMENTS_MAX = 50_000

/**
 * The most parameters of all statements in a large body. Each takes about a microsecond on every replica's
 * main thread when it goes through the log, and delays heartbeats.
 */
export const BODY_PARAMETERS_MAX = 1_000_000

/** A named parameter counts as this many. */
export const NAMED_PARAMETER_WEIGHT = 4

/** The maximum number of query parameters. They are parsed before authentication. */
export const PARAMETERS_MAX = 1_000

/** The defaults of `timeout` and `linearizable_timeout`. */
export const DEFAULT_API_TIMEOUT_MS = 30_000
export const DEFAULT_LINEARIZABLE_TIMEOUT_MS = 10_000
