/**
 * The gateway's errors and error responses. Every error body is `{ error, code }`, with extra fields for a failed
 * statement.
 */
import { DebrosError, type DebrosErrorOptions, isRejection, OUTCOME_HEADER } from '../../base/index.ts'
import { HttpError, type ShortReply } from '../http/index.ts'

interface GatewayErrorOptions extends DebrosErrorOptions {
  readonly headers?: Readonly<Record<string, string>>
}

/** An error that carries its HTTP status. */
export class GatewayError extends DebrosError {
  override name = 'GatewayError'
  readonly status: number
  readonly headers: Readonly<Record<string, string>>

  constructor(code: string, status: number, message: string, options: GatewayErrorOptions = {}) {
    super(code, message, options)
    this.status = status
    this.headers = options.headers ?? {}
  }
}

/** Reports SQLite's errors as a 400, because a retry would not help. Other errors stay as they are. */
export function asSqlError(error: unknown): unknown {
  if (!(error instanceof DebrosError) || error.code !== 'SQL_FAILED') return error
  const { message, details, outcome } = error
  return new GatewayError('SQL_ERROR', 400, message, {
    details,
    outcome,
    headers: isRejection(error) ? {} : { [OUTCOME_HEADER]: outcome },
  })
}

export function invalidRequest(message: string): GatewayError {
  return new GatewayError('GATEWAY_REQUEST_INVALID', 400, message)
}

/**
 * The HTTP status for a failed request that may have been applied. It is 520 because clients automatically retry 500 to
 * 504, which could apply the request twice.
 */
const OUTCOME_UNKNOWN = 520

const STATUS: Readonly<Record<string, number>> = {
  AUTH_REQUIRED: 401,
  AUTH_INVALID: 401,
  AUTH_THROTTLED: 429,
  GATEWAY_RATE_EXCEEDED: 429,
  GATEWAY_LIMIT_REACHED: 429,
  NOT_AUTHORIZED: 403,
  NAMESPACE_INVALID: 400,
  NAMESPACE_CLAIMED: 409,
  NAMESPACE_DELETED: 410,
  REQUEST_INVALID: 400,
  SQL_REFUSED: 400,
  SQL_DISALLOWED_PRAGMA: 400,
  SQL_TIMEOUT: 400,
  SQL_TOO_LARGE: 413,
  RAFT_ENTRY_TOO_LARGE: 413,
  RPC_REQUEST_TOO_LARGE: 413,
  P2P_ADDRESS_INVALID: 400,
  PEER_ID_INVALID: 400,
  PEER_IS_SELF: 400,
  PEER_IS_MEMBER: 409,
  PEER_NOT_IN_CLUSTER: 409,
  KEY_INVALID: 400,
  KEY_UNKNOWN: 404,
  KEY_ENDED: 409,
  KEY_LIMIT_REACHED: 409,
  LOCK_TAKEN: 409,
  WALLET_INVALID: 400,
  NONCE_INVALID: 400,
  SIGNATURE_MALFORMED: 400,
  SIGNATURE_UNRECOVERABLE: 401,
  SIGNATURE_MISMATCH: 401,
  LOGIN_MESSAGE_INVALID: 400,
  WALLET_CONTRACT_UNSUPPORTED: 400,
  WALLET_TRANSACTION_UNSUPPORTED: 400,
  REFRESH_TOKEN_INVALID: 401,
  GATEWAY_NOT_ADMITTED: 403,
  GRANT_INVALID: 400,
  GRANT_LIMIT_REACHED: 409,
  APP_INVALID: 400,
  APP_LIMIT_REACHED: 409,
}

const TOO_LARGE = /_TOO_(?:LARGE|LONG)$/

/** Converts an expected error to an HTTP response. Rethrows unexpected errors. */
export function gatewayErrorReply(error: unknown): ShortReply {
  if (error instanceof HttpError || error instanceof GatewayError) {
    return reply(error.status, describeError(error), error.headers)
  }
  if (!(error instanceof DebrosError)) throw error
  const body = describeError(error)
  const { code, message, outcome, retryable } = error
  if (outcome !== 'not-applied') return reply(OUTCOME_UNKNOWN, body)
  // Replace the message, because callers must not learn the nodes' addresses. The original is in the log.
  if (code === 'PEER_UNREACHABLE') return reply(503, { error: 'no node is responding', code })
  if (code === 'DISK_FULL') return reply(507, body)
  if (code === 'LIMIT_EXCEEDED') return reply(retryable ? 429 : 422, body)
  const known = STATUS[code] ?? (TOO_LARGE.test(code) ? 413 : undefined)
  const isInput = /^(?:FEED|KV|PUBSUB)_/.test(code) && !retryable
  const shown = code === 'NOT_AUTHORIZED' ? `forbidden: ${message}` : message
  return reply(known ?? (retryable ? 503 : isInput ? 400 : 500), { ...body, error: shown })
}

export function notConnected(message = 'client not initialized'): GatewayError {
  return new GatewayError('GATEWAY_NOT_CONNECTED', 503, message, { retryable: true })
}

/** Returns the services, or throws a 503 while the node is not open. */
export function connected<Services>(services: Services | undefined): Services {
  if (services === undefined) throw notConnected()
  return services
}

/** The body of an error response. Also used for metrics, and on WebSockets, which have no HTTP status. */
export function describeError(error: unknown): { readonly error: string; readonly code: string } {
  if (error instanceof DebrosError) {
    const { message, code, sqlCode, sqliteCode, sqliteExtendedCode, outcome } = error
    const codes = { sql_code: sqlCode, sqlite_code: sqliteCode, sqlite_extended_code: sqliteExtendedCode }
    const { reason, foreignKey } = error.details ?? {}
    return { error: message, code, ...(sqlCode && { ...codes, reason, foreign_key: foreignKey, outcome }) }
  }
  if (error instanceof HttpError) return { error: error.message, code: codeOf(error.status) }
  return { error: 'internal error', code: 'HTTP_INTERNAL' }
}

function reply(status: number, body: object, headers: Readonly<Record<string, string>> = {}): ShortReply {
  const retry: Record<string, string> = status === 503 || status === 429 ? { 'retry-after': '1' } : {}
  return { status, type: 'json', body: JSON.stringify(body), headers: { ...retry, ...headers } }
}

/**
 * Builds the body of an error that the HTTP server detects itself, on any route. Repeats the text as `message`, which
 * libSQL clients read.
 */
export function errorBody(status: number, message: string): string {
  return JSON.stringify({ error: message, message, code: codeOf(status) })
}

const HTTP_ERRORS = [
  { status: 408, code: 'HTTP_TOO_SLOW' },
  { status: 413, code: 'HTTP_BODY_TOO_LARGE' },
  { status: 431, code: 'HTTP_HEADERS_TOO_LARGE' },
  { status: 500, code: 'HTTP_INTERNAL' },
  { status: 503, code: 'HTTP_BUSY', retryable: true },
]

function codeOf(status: number): string {
  return HTTP_ERRORS.find((one) => one.status === status)?.code ?? 'GATEWAY_REQUEST_INVALID'
}
