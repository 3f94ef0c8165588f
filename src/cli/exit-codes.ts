/**
 * Exit codes. A usage error has its own code, whether the argument parser, a command or a node detects it, and means
 * that nothing was changed.
 */
import { DebrosError } from '../base/index.ts'

export const EXIT_OK = 0
export const EXIT_FAILURE = 1
export const EXIT_USAGE = 2
/** Nothing failed, but the result is negative: the key does not exist, or its value is not the expected one. */
export const EXIT_NO = 3
/** It is unknown whether a write was applied. */
export const EXIT_UNKNOWN = 4

/** The error codes that count as usage errors: an invalid argument, option, environment variable or settings file. */
const USAGE_ERRORS = new Set([
  'CLIENT_CONFIG_INVALID',
  'CONFIG_INVALID',
  'CONFIG_UNREADABLE',
  'FEED_CURSOR_INVALID',
  'FEED_FILTER_INVALID',
  'GRANT_INVALID',
  'KEY_INVALID',
  'KV_CURSOR_INVALID',
  'KV_KEY_INVALID',
  'KV_LIMIT_INVALID',
  'NAMESPACE_INVALID',
  'P2P_ADDRESS_INVALID',
  'PEER_ID_INVALID',
  'PUBSUB_INVALID',
  'REQUEST_INVALID',
  'WALLET_INVALID',
])

export function exitCodeOf(error: unknown): number {
  return error instanceof DebrosError && USAGE_ERRORS.has(error.code) ? EXIT_USAGE : EXIT_FAILURE
}
