/** Turns connection errors into readable messages. */
import { existsSync } from 'node:fs'
import { errorMessage, hasErrorCode } from '../../base/index.ts'
import { CLUSTER_FILE, currentTunnel } from './tunnel.ts'

const SYSTEM_ERRORS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'connection lost',
  EPIPE: 'connection lost',
  EPROTO: 'it does not speak TLS',
  ENOTFOUND: 'no such host',
  EHOSTUNREACH: 'no route to it',
  ENETUNREACH: 'no route to it',
  ETIMEDOUT: 'it does not answer',
}

export function describeConnectionError(error: unknown): string {
  const reason = rootOf(error)
  for (const [code, text] of Object.entries(SYSTEM_ERRORS)) if (hasErrorCode(reason, code)) return text
  return errorMessage(reason)
}

/** Advice for when nothing listens at any of the addresses. `flag` names other ones. */
export function adviseOnNoListener(flag: string): string {
  const usual = `"debros dev" starts a cluster on this machine; use ${flag} for nodes elsewhere.`
  if (currentTunnel() !== undefined) return 'Run the command again, or choose another member with --on.'
  if (process.env.DEBROS_EXEC_PREFIX) return "If this member's node has stopped, choose another with --on."
  if (!existsSync(CLUSTER_FILE)) return usual
  return `To reach the cluster of ${CLUSTER_FILE}, replace "debros" with "debros cluster tunnel --".\n${usual}`
}

/** Advice for when no node's HTTP API responds. Suggests starting a node only if nothing is listening. */
export function adviseOnApi(errors: readonly unknown[]): string {
  const codes = errors.map(codeOf).filter((code) => !/^(?:ECONNREFUSED|EADDRNOTAVAIL)$/.test(code))
  if (codes.length === 0 || currentTunnel() !== undefined) return adviseOnNoListener('--api')
  if (codes.some((code) => NO_HTTP.test(code)))
    return 'Something else listens there. --api takes the port of the HTTP API (5001 by default), not one between nodes (4001, 7001).'
  if (codes.some((code) => /CERT|SSL|TLS|SIGNATURE|EPROTO/.test(code)))
    return 'A server listens there, but TLS failed: check the scheme of --api, --ca-cert and --client-cert.'
  return 'Check --api, the network, and the logs of the node and of any proxy in front of it.'
}

/** Error codes for a connection that ended without an HTTP response, which suggests another protocol. */
const NO_HTTP = /^(?:ECONNRESET|EPIPE|UND_ERR_\w+(?<!TIMEOUT)|HPE_\w+)$/

/** Whether the response to a TLS handshake was not TLS. `EPROTO` also covers alerts, such as for a missing certificate. */
export function isNotTls(error: unknown): boolean {
  return /wrong version number|packet length too long/.test(errorMessage(rootOf(error)))
}

export function isTimeout(error: unknown): boolean {
  const reason = rootOf(error)
  return reason instanceof Error && reason.name === 'TimeoutError'
}

function codeOf(error: unknown): string {
  const reason = rootOf(error)
  return reason instanceof Error && 'code' in reason ? String(reason.code) : ''
}

/** Unwraps an error to its root cause. If several addresses of a host failed, uses the first error. */
function rootOf(error: unknown): unknown {
  if (error instanceof AggregateError && error.errors.length > 0) return rootOf(error.errors[0])
  return error instanceof Error && error.cause !== undefined ? rootOf(error.cause) : error
}
