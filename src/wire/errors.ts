import { DebrosError, type Outcome, type SqlErrorDetails, type SqlReason } from '../base/index.ts'
import { type RpcError, type RpcErrorDetails, RpcOutcome } from './generated/rpc.ts'
import { ERROR_MESSAGE_LENGTH_MAX } from './limits.ts'

const CODE_PATTERN = /^[A-Z][A-Z0-9_]{0,63}$/

const OUTCOMES = {
  'not-applied': RpcOutcome.NOT_APPLIED,
  unknown: RpcOutcome.UNKNOWN,
  applied: RpcOutcome.APPLIED,
} as const

/** An error in the form that is sent to another node: without stack and cause. */
export function errorToWire(error: DebrosError): RpcError {
  const { details } = error
  return {
    code: error.code,
    message: error.message.slice(0, ERROR_MESSAGE_LENGTH_MAX),
    retryable: error.retryable,
    outcome: OUTCOMES[error.outcome],
    details: details && errorDetailsToWire(details),
    rolledBackAt: error.rolledBackAt,
  }
}

/** The inverse of `errorToWire`. An error without one of our codes becomes `RPC_INTERNAL`. */
export function errorFromWire(error: RpcError): DebrosError {
  const code = CODE_PATTERN.test(error.code) ? error.code : 'RPC_INTERNAL'
  const { details } = error
  return new DebrosError(code, error.message.slice(0, ERROR_MESSAGE_LENGTH_MAX), {
    retryable: error.retryable,
    outcome: outcomeFromWire(error.outcome),
    details: details && errorDetailsFromWire(details),
    rolledBackAt: error.rolledBackAt,
  })
}

/** Encodes SQL error details, for any message of `proto/` that has these fields. */
export function errorDetailsToWire({
  extendedCode = 0,
  reason,
  foreignKey,
  keptChanges,
}: SqlErrorDetails): RpcErrorDetails {
  return { extendedCode, reason: reason ?? '', keptChanges, ...(foreignKey && { foreignKey }) }
}

/** Decodes SQL error details. `reason` may be an unknown value from a later version. */
export function errorDetailsFromWire({
  extendedCode,
  reason,
  foreignKey,
  keptChanges,
}: RpcErrorDetails): SqlErrorDetails {
  return {
    ...(extendedCode && { extendedCode }),
    ...(reason && { reason: reason as SqlReason }),
    ...(foreignKey && { foreignKey }),
    keptChanges,
  }
}

function outcomeFromWire(outcome: RpcOutcome): Outcome {
  switch (outcome) {
    case RpcOutcome.NOT_APPLIED:
      return 'not-applied'
    case RpcOutcome.APPLIED:
      return 'applied'
    default:
      return 'unknown'
  }
}
