/** Errors for addresses that the client can never connect to. */
import { DebrosError, errorMessage } from '../../base/index.ts'

export function insecure(address: string): DebrosError {
  return noAddress(address, new Error('from a secure page, browsers connect only to /tls/ws or https://'))
}

export function noAddress(address: string, cause: unknown): DebrosError {
  const message = `${JSON.stringify(address)} is not the address of a node: ${errorMessage(cause)}`
  return new DebrosError('CLIENT_CONFIG_INVALID', message, { cause })
}
